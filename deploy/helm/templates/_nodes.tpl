{{/*
The StatefulSet of the voters or the standby, and its headless Service. It takes a map with root, name, service,
standby, replicas, settings, storage and pod.
*/}}
{{- define "exonode.nodes" -}}
{{- $voters := include "exonode.name" .root -}}
{{- $spread := .root.Values.spread -}}
{{- $tls := include "exonode.tls" .root | fromYaml -}}
{{- include "exonode.checkSettings" .settings -}}
# Nodes find each other through this name. It includes pods that aren't ready, since none is ready
# before the cluster has formed.
apiVersion: v1
kind: Service
metadata:
  name: {{ .service }}
  labels: {{- include "exonode.labels" .root | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: {{ .name }}}
  ports:
    - {name: peer, port: 7480}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .name }}
  labels: {{- include "exonode.labels" .root | nindent 4 }}
spec:
  replicas: {{ .replicas }}
  serviceName: {{ .service }}
  podManagementPolicy: Parallel # the first pod can't become ready alone
  minReadySeconds: 10 # with Parallel, not all versions of Kubernetes wait for this
  selector:
    matchLabels: {app.kubernetes.io/name: {{ .name }}}
  template:
    metadata:
      {{- include "exonode.podMetadata" . | nindent 6 }}
    spec:
      terminationGracePeriodSeconds: 3660 # the hook's --timeout, and a minute for the node
      {{- include "exonode.podSpec" . | nindent 6 }}
      {{- if or .pod.nodeAffinity (ne $spread "none") }}
      affinity:
        {{- with .pod.nodeAffinity }}
        nodeAffinity: {{- toYaml . | nindent 10 }}
        {{- end }}
        {{- if ne $spread "none" }}
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: {{ $voters }}}
        {{- end }}
      {{- end }}
      {{- if not .standby }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          {{- if eq $spread "zones" }}
          whenUnsatisfiable: DoNotSchedule
          minDomains: 3
          {{- else }}
          whenUnsatisfiable: ScheduleAnyway # so that the pods also run on machines without a zone label
          {{- end }}
          labelSelector:
            matchLabels: {app.kubernetes.io/name: {{ .name }}}
      {{- end }}
      containers:
        - name: exonode
          {{- include "exonode.container" . | nindent 10 }}
          args:
            - serve
            {{- if .standby }}
            - --standby
            {{- end }}
            - --cluster=/etc/exonode/cluster/cluster.json
            - --data-dir=/var/lib/exonode/data
            - --api-listen=0.0.0.0:7482
            {{- if $tls.files }}
            - --tls-cert=/etc/exonode/tls/tls.crt
            - --tls-key=/etc/exonode/tls/tls.key
            - --tls-ca=/etc/exonode/tls/ca.crt # shows which certificates clients need; the file may be missing
            {{- else }}
            - {{ print "--tls-names=" (include "exonode.tlsNames" .root) | toJson }}
            {{- end }}
            {{- include "exonode.flags" .settings | trim | nindent 12 }}
          ports:
            - {name: peer, containerPort: 7480}
            - {name: gossip, containerPort: 7481}
            - {name: gossip-udp, containerPort: 7481, protocol: UDP}
            - {name: api, containerPort: 7482}
          lifecycle:
            # A rollout deletes the last pod even if another one is down, so wait until the quorum can spare this node.
            # In any case, keep serving until the Service has stopped sending new connections.
            preStop:
              exec:
                command: [exonode, ready, --to-stop, --wait, --timeout=1h, --delay=10s]
          startupProbe: # the first start after an upgrade may read the whole chain
            httpGet: {path: /livez, port: api, scheme: HTTPS}
            periodSeconds: 5
            failureThreshold: 720
            terminationGracePeriodSeconds: 30
          livenessProbe:
            httpGet: {path: /livez, port: api, scheme: HTTPS}
            timeoutSeconds: 5
            terminationGracePeriodSeconds: 30
          readinessProbe:
            httpGet: {path: /readyz, port: api, scheme: HTTPS}
            periodSeconds: 2
            timeoutSeconds: 2
          volumeMounts:
            - {name: data, mountPath: /var/lib/exonode}
            - {name: cluster, mountPath: /etc/exonode/cluster, readOnly: true}
            {{- if $tls.files }}
            - {name: tls, mountPath: /etc/exonode/tls, readOnly: true}
            {{- end }}
            - {name: tmp, mountPath: /tmp}
            {{- with .pod.volumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: cluster
          secret: {secretName: {{ include "exonode.clusterSecret" .root | toYaml }}, defaultMode: 0440}
        {{- with $tls.files }}
        - name: tls
          secret: {secretName: {{ toYaml . }}, defaultMode: 0440}
        {{- end }}
        - name: tmp
          emptyDir: {} # on disk: with `medium: Memory`, it would count as the node's memory
        {{- with .pod.volumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .storage.className }}
        storageClassName: {{ toYaml . }}
        {{- end }}
        resources:
          requests: {storage: {{ required "set storage.size" .storage.size }}}
{{- end -}}
