title: Machines lose their disks
about: |
  A node loses its disk and is back at once, with the same name and addresses. The cluster
  replaces the lost voter, and then bears the loss of another node.
nodes: 3
length: 1m40s
steps:
- {at: 1s, do: lose-disk follower}
- {at: 45s, do: lose-disk leader}
- {at: 90s, do: kill leader, for: 5s, expect: [new leader, writes]}
