title: A leader on the smaller side is asked for reads
about: |
  It is refused: for as long as it believes to lead, another may have been elected, and
  have acknowledged what it does not know of.
nodes: 5
length: 25s
workload: {writers: 10, readers: 20, watches: 2, pause: 2ms}
steps:
- {at: 2s, every: 8s, do: isolate leader, for: 4s, expect: no writes on leader}
- {at: 6s, every: 8s, do: oneway all leader, for: 2s, expect: no writes on leader}
limits:
  overall: {silence: 12s}
  least: {append: 100, head: 10}
