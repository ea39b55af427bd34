title: Erasable actors and subjects, beside erasures and expiry
about: |
  The policy makes names erasable, and decides by the subject. An operator erases one actor
  after another, and a third of the events expire after a minute. Meanwhile, leaders are
  killed, the archive fails, and a new node fetches a chain from which names are gone.
nodes: 3
length: 110s
args: ["--local-window", "1s", "--snapshot-logs", "500"]
workload: {erasable_names: true, writers: 6, streams: 1, readers: 6, pause: 30ms}
steps:
- {at: 8s, every: 30s, do: kill leader, for: 4s}
- {at: 20s, do: isolate leader, for: 5s, expect: [new leader, no writes on leader]}
- {at: 28s, do: archive down, for: 5s}
- {at: 48s, do: kill follower, for: 12s, expect: writes}
- {at: 80s, do: join}
limits:
  replicas: 4
  least: {append: 1000, get: 50, erase: 10, redact: 5, hold: 3, emergency: 3, amend: 3}
