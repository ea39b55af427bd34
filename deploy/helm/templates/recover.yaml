{{- if .Values.standby.enabled -}}
{{- $name := print (include "exonode.name" .) "-recover" -}}
# The pod that lets the standby take over. It is only text here, so that no upgrade can start it.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "exonode.labels" . | nindent 4 }}
data:
  pod: |
    {{- include "exonode.recoverPod" (dict "root" . "name" $name "pod" (include "exonode.standbyPod" . | fromYaml)) | nindent 4 }}
{{- end }}

{{- define "exonode.recoverPod" -}}
apiVersion: v1
kind: Pod
metadata:
  name: {{ .name }}
  namespace: {{ toYaml .root.Release.Namespace }}
  {{- include "exonode.podMetadata" . | nindent 2 }}
spec:
  restartPolicy: Never
  {{- include "exonode.podSpec" . | nindent 2 }}
  {{- with .pod.nodeAffinity }}
  affinity:
    nodeAffinity: {{- toYaml . | nindent 6 }}
  {{- end }}
  containers:
    - name: recover
      {{- include "exonode.container" . | nindent 6 }}
      args: [cluster, recover, --data-dir=/var/lib/exonode/data, --reason=first site lost, --yes]
      volumeMounts:
        - {name: data, mountPath: /var/lib/exonode}
        - {name: tmp, mountPath: /tmp}
  volumes:
    - name: data
      persistentVolumeClaim: {claimName: data-{{ include "exonode.name" .root }}-standby-0}
    - name: tmp
      emptyDir: {}
{{- end }}
