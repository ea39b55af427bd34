title: Clones and a rollback of single nodes, with partitions
about: |
  A clone of the leader is refused. A clone of a node that is cut off takes its seat, and the
  original is refused once it is back. A node is reverted to a snapshot while it is cut off from
  one peer, and rejoins under a new ID.
nodes: 3
length: 53s
workload: {pause: 10ms}
steps:
- {at: 1s, do: snapshot n1}
- {at: 2s, do: clone leader}
- {at: 7s, do: "partition n1,n2 n3", for: 12s, expect: [writes, no writes on n3]}
- {at: 10s, do: clone n3}
- {at: 27s, do: partition n1 n2, for: 4s}
- {at: 28s, do: rollback n1}
limits:
  replicas: 3
