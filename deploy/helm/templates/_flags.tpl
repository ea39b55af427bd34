{{/*
Turns a map of settings into items of `args`. As arguments, settings belong to the pod's template. So a change rolls
out pod by pod, and a mistake stops at the first one. A ConfigMap would also reach any other pod that restarts.
*/}}
{{- define "exonode.flags" -}}
{{- range $flag, $setting := . -}}
  {{- if not (regexMatch "^[a-z][-a-z0-9]*$" $flag) -}}
    {{- fail (printf "settings: write %s like a flag without its leading dashes, as in log-level" $flag) -}}
  {{- end -}}
  {{- range $value := ternary $setting (list $setting) (kindIs "slice" $setting) -}}
    {{- if not (kindIs "invalid" $value) -}}
      {{- /* Without toJson, a large number would get an exponent. Kubernetes expands $(NAME), and turns $$ into $. */ -}}
      {{- $text := ternary $value (toJson $value) (kindIs "string" $value) | replace "$" "$$" }}
- {{ printf "--%s=%s" $flag $text | toJson }}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* Refuses a node's settings if they would break its pod. */}}
{{- define "exonode.checkSettings" -}}
{{- range list "api-listen" "cluster" "data-dir" "gossip-listen" "name" "peer-listen" "standby" "tls-cert" "tls-key" -}}
  {{- if hasKey $ . -}}
    {{- fail (printf "settings: remove %s, which the chart controls" .) -}}
  {{- end -}}
{{- end -}}
{{- if kindIs "bool" .archive -}}
  {{- fail "settings: write archive: \"off\" with quotes, or Helm reads it as false" -}}
{{- end -}}
{{- end -}}

{{/* Copies the keys of the second map into the first. Unlike mergeOverwrite, it replaces each value whole. */}}
{{- define "exonode.override" -}}
{{- range $key, $value := last . -}}
  {{- $_ := set (first $) $key $value -}}
{{- end -}}
{{- end -}}
