title: An operator's mistakes with the archive
about: |
  The archive has the only copy of all but the newest few thousand entries. An old copy of the
  cluster runs on it twice, and redacts payloads once. Then an object is damaged, and the archive
  is emptied. No node may lose a payload, or bring a redacted one back.
nodes: 3
length: 75s
args: ["--local-window", "1s"]
workload: {pause: 10ms, watches: 0}
steps:
- {at: 5s, do: snapshot}
- {at: 8s, do: snapshot}
- {at: 20s, do: clone-cluster, for: 5s, expect: no writes}
- {at: 38s, do: rollback, for: 8s, expect: no writes}
- {at: 52s, do: archive damaged, for: 5s}
- {at: 60s, do: archive empty, for: 12s, expect: writes}
limits:
  replicas: 3
