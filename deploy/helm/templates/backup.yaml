{{- if .Values.backup.enabled -}}
{{- $backup := .Values.backup -}}
{{- $voters := include "exonode.name" . -}}
{{- $name := print $voters "-backup" -}}
{{- $parts := dict "root" . "name" $name "pod" $backup.pod -}}
{{- $location := required "set backup.location, such as s3://BUCKET/PREFIX" $backup.location -}}
{{- if not $backup.recipients -}}
  {{- fail "set backup.recipients to a list of public keys from age-keygen" -}}
{{- end -}}
{{- $tls := include "exonode.tls" . | fromYaml -}}
{{- $settings := dict "addr" (print $tls.host ":7482") "tls-ca" "/etc/exonode/ca/ca.crt" "token-file" "/etc/exonode/client/token" -}}
{{- include "exonode.override" (list $settings $backup.settings) -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels: {{- include "exonode.labels" . | nindent 4 }}
spec:
  replicas: {{ if $backup.paused }}0{{ else }}1{{ end }}
  strategy: {type: Recreate} # some stores can't keep two writers apart
  selector:
    matchLabels: {app.kubernetes.io/name: {{ $name }}}
  template:
    metadata:
      {{- include "exonode.podMetadata" $parts | nindent 6 }}
    spec:
      # To use a cloud role instead of keys, give this pod a service account that the nodes don't use.
      {{- include "exonode.podSpec" $parts | nindent 6 }}
      affinity:
        {{- with $backup.pod.nodeAffinity }}
        nodeAffinity: {{- toYaml . | nindent 10 }}
        {{- end }}
        # Prefer a machine without a node, since an intruder on the machine could read the store's credentials.
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchExpressions:
                    - {key: app.kubernetes.io/name, operator: In, values: [{{ $voters }}, {{ $voters }}-standby]}
      containers:
        - name: backup
          {{- include "exonode.container" $parts | nindent 10 }}
          args:
            - backup
            - follow
            - {{ toJson $location }}
            {{- range $backup.recipients }}
            - {{ print "--recipient=" (trim .) | toJson }}
            {{- end }}
            {{- include "exonode.flags" $settings | trim | nindent 12 }}
          volumeMounts:
            - {name: client, mountPath: /etc/exonode/client, readOnly: true}
            - {name: ca, mountPath: /etc/exonode/ca, readOnly: true}
            - {name: tmp, mountPath: /tmp}
            {{- with $backup.pod.volumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: client
          secret: {secretName: {{ $backup.tokenSecret | default (print $name "-client") | toYaml }}, defaultMode: 0440}
        - name: ca
          secret:
            secretName: {{ toYaml $tls.ca }}
            items: [{key: ca.crt, path: ca.crt}] # without any private key
        - name: tmp
          emptyDir: {}
        {{- with $backup.pod.volumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
{{- end }}
