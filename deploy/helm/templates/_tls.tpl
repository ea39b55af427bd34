{{/*
Says where the nodes' certificate comes from, as YAML. It takes the chart's context.

  files     the Secret with tls.crt and tls.key, or "" if the nodes use the cluster's authority
  ca        the Secret with ca.crt
  host      the name by which the chart's own clients reach the voters
  authority the certificate in the cluster file, if the chart is to copy it to the Secret in ca
*/}}
{{- define "exonode.tls" -}}
{{- $name := include "exonode.name" . -}}
{{- $namespace := .Release.Namespace -}}
{{- $secret := .Values.tlsSecret | default (print $name "-tls") -}}
{{- $tls := dict "files" $secret "ca" $secret "host" $name -}}
{{- if not .Values.tlsSecret -}}
  {{- $cluster := include "exonode.clusterSecret" . -}}
  {{- $file := lookup "v1" "Secret" $namespace $cluster | dig "data" "cluster.json" "" | b64dec -}}
  {{- $authority := $file | trimPrefix "\ufeff" | fromJson | default dict | dig "authority" "certificate" "" -}}
  {{- $issued := lookup "v1" "Secret" $namespace $secret | dig "data" "tls.key" "" -}}
  {{- $own := dict "files" "" "host" (print $name "." $namespace ".svc") -}}
  {{- if $file -}}
    {{- if and $authority (not $issued) -}}
      {{- $tls = merge (dict "ca" $secret "authority" $authority) $own -}}
    {{- end -}}
  {{- else if lookup "v1" "Secret" $namespace "" -}}
    {{- fail (print "found no Secret " $cluster " with the key cluster.json. Run `exonode init`, and then:\n"
      "  kubectl create secret generic " $cluster " --namespace " $namespace " --from-file=cluster.json") -}}
  {{- else -}}
    {{- /* Without an API server, as in `helm template` and Argo CD, lookup finds nothing. */ -}}
    {{- $tls = merge (dict "ca" $cluster) $own -}}
  {{- end -}}
{{- end -}}
{{- toYaml $tls -}}
{{- end -}}

{{/* The names of the Services, for certificates from the cluster's authority. It takes the chart's context. */}}
{{- define "exonode.tlsNames" -}}
{{- $name := include "exonode.name" . -}}
{{- /* Every authority covers these short names, but not those of other releases. */ -}}
{{- $hosts := ternary (list "exonode" "exonode-standby") list (eq $name "exonode") -}}
{{- range $service := list $name (print $name "-standby") (print "*." $name "-peers") -}}
  {{- $host := print $service "." $.Release.Namespace ".svc" -}}
  {{- $hosts = concat $hosts (list $host (print $host ".cluster.local")) -}}
{{- end -}}
{{- join "," $hosts -}}
{{- end -}}
