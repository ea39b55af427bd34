{{- $tls := include "exonode.tls" . | fromYaml -}}
{{- if $tls.authority -}}
# The certificate that clients trust. The authority's key is only in the cluster file.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $tls.ca }}
  labels: {{- include "exonode.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep # like the volumes
data:
  ca.crt: {{ b64enc $tls.authority }}
{{- else if and $tls.files (not .Values.tlsSecret) -}}
{{- /* The cluster file has no authority, or the chart has issued a certificate before it had one. */ -}}
{{- $name := include "exonode.name" . -}}
{{- $namespace := .Release.Namespace -}}
{{- $secret := $tls.files -}}
{{- $data := (lookup "v1" "Secret" $namespace $secret).data -}}
{{- if not (get ($data | default dict) "tls.key") -}}
  {{- $hosts := list "localhost" -}}
  {{- range $service := list $name (print $name "-standby") (print "*." $name "-peers") -}}
    {{- $host := print $service "." $namespace -}}
    {{- $hosts = concat $hosts (list $service $host (print $host ".svc") (print $host ".svc.cluster.local")) -}}
  {{- end -}}
  {{- /* The authority's key is discarded, so it can sign nothing else. */ -}}
  {{- $authority := genCA (print $name " authority") 3650 -}}
  {{- $pair := genSignedCert $name (list "127.0.0.1" "::1") $hosts 3650 $authority -}}
  {{- $data = dict "ca.crt" (b64enc $authority.Cert) "tls.crt" (b64enc $pair.Cert) "tls.key" (b64enc $pair.Key) -}}
{{- end -}}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $secret }}
  labels: {{- include "exonode.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep # like the volumes
type: kubernetes.io/tls
data: {{- toYaml $data | nindent 2 }}
{{- end }}
