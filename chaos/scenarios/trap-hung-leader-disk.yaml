title: The leader's disk hangs while its heartbeats go on
about: |
  Followers see a leader that is well, and nothing is written. The leader ends once a
  write of its log is over its deadline, and another goes on.
nodes: 3
length: 25s
args: ["--write-timeout", "2s"]
steps:
- {at: 2s, every: 12s, do: disk leader hang raft-log, for: 7s, expect: [new leader, writes]}
limits:
  overall: {silence: 15s}
  least: {append: 100, head: 10}
