# Three nodes. Push the release's image to your registry, set `image` below, and run:
#
#   exonode init --principals
#   kubectl create secret generic exonode-cluster --from-file=cluster.json
#   kubectl create secret tls exonode-tls --cert=tls.crt --key=tls.key   # for Service exonode and localhost
#   kubectl apply -f kubernetes.yaml
#
# The pods need three machines, in three zones if the cluster is to survive the loss of one. Then:
#
# - To upgrade, change `image` and add --hold-rules. Remove the flag once you won't need `kubectl rollout undo`.
# - A pod stays Terminating for up to an hour while the quorum needs it. Repair the pod that isn't ready, or delete that
#   one if it has an earlier, faulty template. To stop a pod regardless, pass --grace-period=30 when you first delete it.
# - Have Prometheus scrape each pod's port 7482 over HTTPS. The DNS name exonode-peers lists them all.
# - After `exonode cluster rotate-secret`, put the new file in Secret exonode-cluster, under the key cluster.json.
# - To reach one node, run `kubectl port-forward exonode-0 7482`. You need this without a quorum, when the Service has no
#   ready pod, and for commands that address one node, such as `exonode cluster leave`.
# - To back up continuously, turn on Deployment exonode-backup, at the end of this file.
# - Run other backups and `exonode verify` in a Job or on your machine. With `kubectl exec`, they share a node's memory.
# - Before you lower `replicas`, remove the last pod's node (`exonode cluster remove`). Then delete its volume claim.

# Nodes find each other through this name. It includes pods that aren't ready, since none is ready
# before the cluster has formed.
apiVersion: v1
kind: Service
metadata:
  name: exonode-peers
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
spec:
  selector: {app.kubernetes.io/name: exonode}
  ports:
    - {name: api, port: 7482}
---
# This limits drains. Rollouts ignore it, and rely on the preStop hook.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: exonode
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: exonode}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: exonode
spec:
  replicas: 3
  serviceName: exonode-peers
  podManagementPolicy: Parallel # the first pod can't become ready alone
  minReadySeconds: 10 # with Parallel, not all versions of Kubernetes wait for this
  selector:
    matchLabels: {app.kubernetes.io/name: exonode}
  template:
    metadata:
      labels: {app.kubernetes.io/name: exonode}
    spec:
      terminationGracePeriodSeconds: 3660 # the hook's --timeout, and a minute for the node
      automountServiceAccountToken: false
      enableServiceLinks: false # they would set variables named EXONODE_*
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        # By default, every mount would open the node's private key to the group, and the node would refuse it.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: exonode}
      # ScheduleAnyway makes this a preference, so that the pods also run on machines without a zone label. If you have
      # three zones, insist on them: write DoNotSchedule, and add `minDomains: 3`. Do so before the first start, since a
      # volume usually ties its pod to a zone. The storage class needs `volumeBindingMode: WaitForFirstConsumer`.
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: exonode}
      containers:
        - name: exonode
          image: exonode:0.4.0-dev
          args:
            - serve
            - --cluster=/etc/exonode/cluster/cluster.json
            - --data-dir=/var/lib/exonode/data
            - --seeds=exonode-peers
            - --bootstrap-expect=3
            - --api-listen=0.0.0.0:7482
            - --tls-cert=/etc/exonode/tls/tls.crt
            - --tls-key=/etc/exonode/tls/tls.key
            - --log-format=json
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
          resources:
            requests: {cpu: 500m, memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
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
---
# A continuous backup to a bucket, off by default. Write its settings to backup.env, without quotes:
#
#   LOCATION=s3://acme-backups/exonode
#   RECIPIENT=age1...
#   AWS_ACCESS_KEY_ID=...
#   AWS_SECRET_ACCESS_KEY=...
#
# RECIPIENT is a public key from age-keygen: see docs/run/back-up.md. The token needs the role auditor, without a scope.
# ca.crt is the certificate of the authority that issued tls.crt, which must contain the name exonode.
#
#   kubectl create secret generic exonode-backup-store --from-env-file=backup.env
#   kubectl create secret generic exonode-backup-client --from-file=token=credentials/auditor.token --from-file=ca.crt
#
# Then set `image` and `replicas: 1` below, and apply this file. Don't use `kubectl scale`: the next apply would undo it.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: exonode-backup
spec:
  replicas: 0
  strategy: {type: Recreate} # some stores can't keep two writers apart
  selector:
    matchLabels: {app.kubernetes.io/name: exonode-backup}
  template:
    metadata:
      labels: {app.kubernetes.io/name: exonode-backup}
    spec:
      # To use a cloud role instead of keys, give this pod its own service account. The nodes use the default one.
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      # Prefer a machine without a node, since an intruder on the machine could read the store's credentials.
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app.kubernetes.io/name: exonode}
      containers:
        - name: backup
          image: exonode:0.4.0-dev
          args:
            - backup
            - follow
            - $(LOCATION)
            - --recipient=$(RECIPIENT)
            - --keep=30d
            - --addr=exonode:7482
            - --tls-ca=/etc/exonode/client/ca.crt
            - --token-file=/etc/exonode/client/token
          envFrom:
            - secretRef: {name: exonode-backup-store}
          resources:
            requests: {cpu: 100m, memory: 256Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: client, mountPath: /etc/exonode/client, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: client
          secret: {secretName: exonode-backup-client, defaultMode: 0440}
        - name: tmp
          emptyDir: {}
