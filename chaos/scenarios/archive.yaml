title: An archive that is down, slow or full, or has a changed or missing object
about: |
  Nodes compress their entries, upload them, and delete their own copies of all but the
  newest few thousand. Writes must continue through each fault, and through a change of leader.
nodes: 3
length: 40s
args: ["--local-window", "1s"]
workload: {pause: 10ms}
steps:
- {at: 3s, do: archive full, for: 4s, expect: writes}
- {at: 9s, do: archive slow 300ms, for: 5s, expect: writes}
- {at: 11s, do: kill leader, for: 3s}
- {at: 17s, do: archive changed, for: 5s, expect: writes}
- {at: 24s, do: archive missing, for: 5s, expect: writes}
- {at: 31s, do: archive down, for: 7s, expect: writes}
- {at: 33s, do: kill leader, for: 3s}
limits:
  replicas: 3
