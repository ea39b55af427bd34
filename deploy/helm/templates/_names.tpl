{{/*
The name of the voters, and the prefix of all other names. Selectors can't change, and deploy/kubernetes.yaml selects
by app.kubernetes.io/name alone. So that label has this name too, which keeps releases apart.
*/}}
{{- define "exonode.name" -}}
{{- $name := .Release.Name -}}
{{- if not (contains "exonode" $name) -}}
  {{- $name = print $name "-exonode" -}}
{{- end -}}
{{- $name = .Values.fullnameOverride | default $name -}}
{{- /* A StatefulSet's name can have 52 characters, including "-standby". */ -}}
{{- if not (regexMatch "^[a-z]([-a-z0-9]{0,42}[a-z0-9])?$" $name) -}}
  {{- fail (printf "the name %s must begin with a letter, and have at most 44 lower-case letters, digits and dashes: set fullnameOverride" $name) -}}
{{- end -}}
{{- $name -}}
{{- end -}}

{{- define "exonode.clusterSecret" -}}
{{- .Values.clusterSecret | default (print (include "exonode.name" .) "-cluster") -}}
{{- end -}}

{{/* The labels of every object. They have no version, so that a new chart alone restarts no pod. */}}
{{- define "exonode.labels" -}}
app.kubernetes.io/instance: {{ toYaml .Release.Name }}
app.kubernetes.io/part-of: exonode
{{- end -}}
