title: Leaders are cut off with entries that nobody else has, and come back far behind
about: |
  The log that they come back with ends in entries of a leader that was deposed, and what
  they lack is in nobody's log any more: a snapshot is installed over it.
nodes: 3
length: 30s
args: ["--snapshot-logs", "200"]
workload: {writers: 20, streams: 2, readers: 6, watches: 2, pause: 1ms}
steps:
- {at: 1s, every: 10s, do: isolate leader, for: 5s, expect: [new leader, no writes on leader]}
- {at: 7s, every: 10s, do: crash follower after-apply 5, for: 2s}
limits:
  overall: {silence: 15s}
  least: {append: 100, head: 10}
