{{- if not .Values.tlsSecret -}}
{{- $name := include "exonode.name" . -}}
{{- $namespace := .Release.Namespace -}}
{{- $secret := include "exonode.tlsSecret" . -}}

{{- /*
Without an API server, lookup finds nothing, so each rendering would replace the authority that clients trust.
The cluster's Secret must exist anyway, so it shows whether lookup works.
*/ -}}
{{- $cluster := include "exonode.clusterSecret" . -}}
{{- if not (lookup "v1" "Secret" $namespace $cluster | dig "data" "cluster.json" "") -}}
  {{- fail (print "found no Secret " $cluster " with the key cluster.json. Run `exonode init`, and then:\n"
    "  kubectl create secret generic " $cluster " --namespace " $namespace " --from-file=cluster.json\n"
    "If Helm can't read Secrets, as in `helm template` or Argo CD, set tlsSecret to a Secret with your own certificate.\n"
    "For a preview, pass --dry-run=server.") -}}
{{- end -}}

{{- $data := (lookup "v1" "Secret" $namespace $secret).data -}}
{{- if not $data -}}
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
