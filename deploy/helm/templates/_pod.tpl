{{/* The parts that all pods share. Each takes a map with root (the chart's context), name, and pod (its values). */}}

{{- define "exonode.podMetadata" -}}
{{- $labels := include "exonode.labels" .root | fromYaml -}}
labels:
  {{- merge (dict "app.kubernetes.io/name" .name) $labels (.pod.labels | default dict) | toYaml | nindent 2 }}
{{- include "exonode.nonEmpty" (pick .pod "annotations") }}
{{- end -}}

{{- define "exonode.podSpec" -}}
automountServiceAccountToken: {{ .pod.automountServiceAccountToken | default false }}
enableServiceLinks: false # they would set variables named EXONODE_*
{{- $security := deepCopy (.root.Values.podSecurityContext | default dict) }}
{{- if .root.Values.platformAssignsIDs }}
{{- $security = omit $security "runAsUser" "runAsGroup" "fsGroup" }}
{{- end }}
{{- include "exonode.nonEmpty" (dict "securityContext" $security "imagePullSecrets" .root.Values.imagePullSecrets) }}
{{- include "exonode.nonEmpty" (pick .pod "nodeSelector" "tolerations" "priorityClassName" "serviceAccountName") }}
{{- end -}}

{{- define "exonode.container" -}}
image: {{ toYaml .root.Values.image }}
{{- include "exonode.nonEmpty" (pick .pod "env" "envFrom" "resources") }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end -}}

{{/* The values of the standby's pod, as YAML. It takes the chart's context. */}}
{{- define "exonode.standbyPod" -}}
{{- $pod := omit .Values.pod "nodeSelector" "nodeAffinity" -}}
{{- include "exonode.override" (list $pod .Values.standby.pod) -}}
{{- toYaml $pod -}}
{{- end -}}

{{/* Prints the fields of a map that aren't empty, each on a new line. */}}
{{- define "exonode.nonEmpty" -}}
{{- range $key, $value := . }}
{{- if $value }}
{{ dict $key $value | toYaml }}
{{- end }}
{{- end }}
{{- end -}}
