{{- $name := include "exonode.name" . -}}
{{- $peers := print $name "-peers" -}}
{{- $seeds := list $peers -}}
{{- if .Values.standby.enabled -}}
  {{- /* Voters without data then find the standby's ledger, and don't begin an empty one. */ -}}
  {{- $seeds = append $seeds (print $name "-standby") -}}
{{- end -}}
{{- $settings := dict "log-format" "json" "seeds" $seeds "bootstrap-expect" .Values.replicas -}}
{{- include "exonode.override" (list $settings .Values.settings) -}}
{{ include "exonode.nodes" (dict "root" . "name" $name "service" $peers "standby" false "replicas" .Values.replicas
  "settings" $settings "storage" .Values.storage "pod" .Values.pod) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "exonode.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- /* Without a type, `kubectl apply` keeps one that was set by hand. */}}
  {{- if ne .Values.service.type "ClusterIP" }}
  type: {{ .Values.service.type }}
  {{- end }}
  selector: {app.kubernetes.io/name: {{ $name }}}
  ports:
    - {name: api, port: 7482}
---
# This limits drains. Rollouts ignore it, and rely on the preStop hook.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{- include "exonode.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: {{ $name }}}
