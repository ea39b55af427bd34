{{- if .Values.standby.enabled -}}
{{- $voters := include "exonode.name" . -}}
{{- $name := print $voters "-standby" -}}

{{- $settings := dict "log-format" "json" "seeds" (print $voters "-peers") -}}
{{- include "exonode.override" (list $settings .Values.settings) -}}
{{- $settings = omit $settings "bootstrap-expect" "archive" "archive-lock" "local-window" -}}
{{- include "exonode.override" (list $settings .Values.standby.settings) -}}

{{- $storage := deepCopy .Values.storage -}}
{{- include "exonode.override" (list $storage .Values.standby.storage) -}}

{{- $pod := include "exonode.standbyPod" . | fromYaml -}}

{{ include "exonode.nodes" (dict "root" . "name" $name "service" $name "standby" true "replicas" 1
  "settings" $settings "storage" $storage "pod" $pod) }}
{{- end }}
