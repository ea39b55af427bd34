# Generated from deploy/helm by `make manifest`. Use that chart, or edit a copy of this file. See docs/run/kubernetes.md.
#
# Three nodes. Get a certificate for the names exonode and localhost, and its authority's certificate, ca.crt.
# Push the release's image to your registry, set both `image` fields below, and run:
#
#   exonode init --people ann,bob,cho --kinds 'order.*'
#   kubectl create secret generic exonode-cluster --from-file=cluster.json
#   kubectl create secret generic exonode-tls --from-file=tls.crt --from-file=tls.key --from-file=ca.crt
#   kubectl apply -f kubernetes.yaml
#
# - The pods need three machines, and prefer three zones. To insist on zones, replace ScheduleAnyway with DoNotSchedule,
#   and add `minDomains: 3`, before the first start. The storage class needs `volumeBindingMode: WaitForFirstConsumer`.
# - To upgrade, change both images and add --hold-rules. Remove the flag once you won't need `kubectl rollout undo`.
# - Have Prometheus scrape each pod's port 7482 over HTTPS. The DNS name exonode-peers lists them all.
#
# Deployment exonode-backup backs up to a bucket, and is off by default. Write its settings to backup.env, without quotes:
#
#   LOCATION=s3://acme-backups/exonode
#   RECIPIENT=age1...
#   AWS_ACCESS_KEY_ID=...
#   AWS_SECRET_ACCESS_KEY=...
#
# RECIPIENT is a public key from age-keygen: see docs/run/back-up.md. The token needs the role auditor, without a scope.
# Secret exonode-tls must have the key ca.crt.
#
#   kubectl create secret generic exonode-backup-store --from-env-file=backup.env
#   kubectl create secret generic exonode-backup-client --from-file=token=credentials/auditor.token
#
# Then give it `replicas: 1`, and apply this file. Don't use `kubectl scale`: the next apply would undo it.
---
# This limits drains. Rollouts ignore it, and rely on the preStop hook.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: exonode
  labels:
    app.kubernetes.io/instance: exonode
    app.kubernetes.io/part-of: exonode
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: exonode}
---
# Nodes find each other through this name. It includes pods that aren't ready, since none is ready
# before the cluster has formed.
apiVersion: v1
kind: Service
metadata:
  name: exonode-peers
  labels:
    app.kubernetes.io/instance: exonode
    app.kubernetes.io/part-of: exonode
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: exonode}
  ports:
    - {name: peer, port: 7480}
---
apiVersion: v1
kind: Service
metadata:
  name: exonode
  labels:
    app.kubernetes.io/instance: exonode
    app.kubernetes.io/part-of: exonode
spec:
  selector: {app.kubernetes.io/name: exonode}
  ports:
    - {name: api, port: 7482}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: exonode-backup
  labels:
    app.kubernetes.io/instance: exonode
    app.kubernetes.io/part-of: exonode
spec:
  replicas: 0
  strategy: {type: Recreate} # some stores can't keep two writers apart
  selector:
    matchLabels: {app.kubernetes.io/name: exonode-backup}
  template:
    metadata:
      labels:
        app.kubernetes.io/instance: exonode
        app.kubernetes.io/name: exonode-backup
        app.kubernetes.io/part-of: exonode
    spec:
      # To use a cloud role instead of keys, give this pod a service account that the nodes don't use.
      automountServiceAccountToken: false
      enableServiceLinks: false # they would set variables named EXONODE_*
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      affinity:
        # Prefer a machine without a node, since an intruder on the machine could read the store's credentials.
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchExpressions:
                    - {key: app.kubernetes.io/name, operator: In, values: [exonode, exonode-standby]}
      containers:
        - name: backup
          image: exonode:0.6.0-dev
          envFrom:
          - secretRef:
              name: exonode-backup-store
          resources:
            requests:
              cpu: 100m
              memory: 256Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          args:
            - backup
            - follow
            - "$(LOCATION)"
            - "--recipient=$(RECIPIENT)"
            - "--addr=exonode:7482"
            - "--keep=30d"
            - "--tls-ca=/etc/exonode/ca/ca.crt"
            - "--token-file=/etc/exonode/client/token"
          volumeMounts:
            - {name: client, mountPath: /etc/exonode/client, readOnly: true}
            - {name: ca, mountPath: /etc/exonode/ca, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: client
          secret: {secretName: exonode-backup-client, defaultMode: 0440}
        - name: ca
          secret:
            secretName: exonode-tls
            items: [{key: ca.crt, path: ca.crt}] # without any private key
        - name: tmp
          emptyDir: {}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: exonode
  labels:
    app.kubernetes.io/instance: exonode
    app.kubernetes.io/part-of: exonode
spec:
  replicas: 3
  serviceName: exonode-peers
  podManagementPolicy: Parallel # the first pod can't become ready alone
  minReadySeconds: 10 # with Parallel, not all versions of Kubernetes wait for this
  selector:
    matchLabels: {app.kubernetes.io/name: exonode}
  template:
    metadata:
      labels:
        app.kubernetes.io/instance: exonode
        app.kubernetes.io/name: exonode
        app.kubernetes.io/part-of: exonode
    spec:
      terminationGracePeriodSeconds: 3660 # the hook's --timeout, and a minute for the node
      automountServiceAccountToken: false
      enableServiceLinks: false # they would set variables named EXONODE_*
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: exonode}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway # so that the pods also run on machines without a zone label
          labelSelector:
            matchLabels: {app.kubernetes.io/name: exonode}
      containers:
        - name: exonode
          image: exonode:0.6.0-dev
          resources:
            requests:
              cpu: 500m
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          args:
            - serve
            - --cluster=/etc/exonode/cluster/cluster.json
            - --data-dir=/var/lib/exonode/data
            - --api-listen=0.0.0.0:7482
            - --tls-cert=/etc/exonode/tls/tls.crt
            - --tls-key=/etc/exonode/tls/tls.key
            - --tls-ca=/etc/exonode/tls/ca.crt # shows which certificates clients need; the file may be missing
            - "--bootstrap-expect=3"
            - "--log-format=json"
            - "--seeds=exonode-peers"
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
            - {name: tls, mountPath: /etc/exonode/tls, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: cluster
          secret: {secretName: exonode-cluster, defaultMode: 0440}
        - name: tls
          secret: {secretName: exonode-tls, defaultMode: 0440}
        - name: tmp
          emptyDir: {} # on disk: with `medium: Memory`, it would count as the node's memory
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi}
