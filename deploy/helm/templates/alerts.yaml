{{- if .Values.alerts.enabled -}}
{{- $alerts := .Values.alerts -}}
{{- $name := include "exonode.name" . -}}
{{- $tls := include "exonode.tls" . | fromYaml -}}
{{- $labels := merge (dict) ($alerts.labels | default dict) (include "exonode.labels" . | fromYaml) -}}
{{- if and (get (.Values.settings | default dict) "private-metrics") (not $alerts.tokenSecret) -}}
  {{- fail "set alerts.tokenSecret, since the nodes have the setting private-metrics" -}}
{{- end -}}

{{- /* The rules compare the nodes of a job, so each release needs its own. */ -}}
{{- $job := print .Release.Namespace "/" $name -}}
{{- $text := .Files.Get "alerts.yaml" | replace `job="exonode"` (printf "job=%q" $job) | replace "named exonode" (print "named " $job) -}}
{{- $rules := list -}}
{{- $unknown := $alerts.omit | default list -}}
{{- range (fromYaml $text).groups -}}
  {{- range .rules -}}
    {{- $unknown = without $unknown .alert -}}
    {{- if not (has .alert $alerts.omit) -}}
      {{- /* Some expressions drop these labels, by which Alertmanager routes alerts and tells them apart. */ -}}
      {{- $_ := merge .labels (dict "job" $job "namespace" $.Release.Namespace) -}}
      {{- $rules = append $rules . -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- range $unknown -}}
  {{- fail (print "alerts.omit: no alert is called " .) -}}
{{- end -}}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  labels: {{- toYaml $labels | nindent 4 }}
spec:
  groups:
    - name: {{ $job }}
      rules: {{- toYaml $rules | nindent 8 }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $name }}
  labels: {{- toYaml $labels | nindent 4 }}
spec:
  selector:
    matchExpressions:
      - {key: app.kubernetes.io/name, operator: In, values: [{{ $name }}, {{ $name }}-standby]}
  podMetricsEndpoints:
    - port: api
      scheme: https
      tlsConfig:
        serverName: {{ $tls.host }}
        ca:
          secret: {name: {{ toYaml $tls.ca }}, key: ca.crt}
      {{- with $alerts.tokenSecret }}
      authorization:
        credentials: {name: {{ toYaml . }}, key: token}
      {{- end }}
      relabelings:
        - {action: replace, targetLabel: job, replacement: {{ $job }}}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]} # addresses change
{{- end }}
