# The guide is docs/run/kubernetes.md. Below, NAME is the release's name, with "-exonode" added unless it contains that word.

# Use this as NAME instead.
fullnameOverride: ""

# No image is published. Push the one from `make release` to your registry, and name it here, with a tag or a digest.
image: exonode:0.6.0-dev
imagePullSecrets: [] # such as [{name: registry}]

# Your Secret with the key cluster.json, from `exonode init`. The default is NAME-cluster. The chart never changes it.
clusterSecret: ""

# Your Secret with tls.crt and tls.key, for the DNS name NAME. The backup and the alerts also need ca.crt in it.
# By default, the nodes issue their own certificates from the cluster's authority, whose ca.crt the chart copies to NAME-tls.
tlsSecret: ""

# The number of voters. Before you lower it, remove the last pods' nodes with `exonode cluster remove`.
replicas: 3

# The voters always prefer different zones. This says what they insist on:
#   zones     a machine each, in at least three zones
#   machines  a machine each
#   none      nothing, for a trial on one machine
# Choose before the first start, since a volume usually ties its pod to a zone.
spread: machines

# Flags of `exonode serve`, without their dashes: see "Node settings" in docs/CLI.md. A list repeats its flag.
# The chart sets bootstrap-expect, seeds and `log-format: json`, unless you do. $(VARIABLE) is not expanded here.
# Your own seeds must include the standby. Otherwise, voters that have all lost their volumes begin an empty ledger.
settings: {}

# Each node's volume. The class needs `volumeBindingMode: WaitForFirstConsumer`. Kubernetes refuses later changes to
# these values, so enlarge the volume claims themselves.
storage:
  size: 20Gi
  className: "" # empty for the default class

# The nodes' pods. Each key has the same meaning as in a pod or its container.
pod:
  resources:
    requests: {cpu: 500m, memory: 1Gi}
  labels: {}
  annotations: {}
  env: []
  envFrom: []
  volumes: []
  volumeMounts: []
  nodeSelector: {}
  nodeAffinity: {}
  tolerations: []
  priorityClassName: ""
  serviceAccountName: ""
  automountServiceAccountToken: false

# Leaves runAsUser, runAsGroup and fsGroup out of all pods, as OpenShift requires.
platformAssignsIDs: false

# For all pods.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  # By default, every mount would open the node's private key to the group, and the node would refuse it.
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}

# The Service NAME, which leads clients to the voters.
service:
  type: ClusterIP
  annotations: {}

# Runs `exonode backup follow`.
backup:
  enabled: false
  paused: false # keeps the Deployment, but without a pod
  # In these two, $(VARIABLE) stands for a variable of the pod.
  location: "" # s3://BUCKET/PREFIX, or a directory that the pod mounts
  recipients: [] # public keys from age-keygen
  # Your Secret with the key token, for the role auditor without a scope. The default is NAME-backup-client.
  tokenSecret: ""
  # Further flags of the command.
  settings:
    keep: 30d
  # Takes the same keys as `pod` above, and inherits none of them.
  pod:
    resources:
      requests: {cpu: 100m, memory: 256Mi}

# A node at another site, which has every entry but no vote. It inherits `settings`, `storage` and `pod`, and each key
# that you give here replaces the inherited one.
standby:
  enabled: false
  settings: {} # doesn't inherit archive, archive-lock and local-window, since the archive may be lost with the voters
  storage: {}
  pod: {} # doesn't inherit nodeSelector and nodeAffinity

# A PodMonitor and a PrometheusRule, for the Prometheus Operator.
alerts:
  enabled: false
  labels: {} # by which your Prometheus selects both
  omit: [] # names of alerts, such as ExonodeBackupOverdue
  tokenSecret: "" # your Secret with the key token, for alerts that name destinations; the setting private-metrics requires it
