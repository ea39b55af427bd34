title: Everything that can go wrong, with bounds on what it may cost
about: |
  The mix for two minutes, with the least that a busy machine of two cores does
  meanwhile: a run in which nothing ran fails.
nodes: 5
length: 2m
args: ["--snapshot-logs", "500", "--write-timeout", "3s"]
# As much as shows what a fault costs: CI has other work for its cores.
workload: {pause: 10ms}
random:
  # All kinds but corrupt: the time of a repair depends on the file. Scenario damage covers it.
  faults: [clock, crash, disk, drop, kill, members, oneway, partition, pause, reorder, slow, throttle, transfer]
  every: 6s
  for: 4s
limits:
  overall: {rate: 20, silence: 30s}
  # None for a kind: faults overlap, all nodes killed among them, so that what is silent
  # under one may be another's doing.
  least:
    {append: 5000, head: 500, lookup: 200, get: 50, checkpoint: 50, redact: 5, hold: 5, release: 5, rotate: 5, emergency: 5, review: 5, amend: 3, revoke: 3}
