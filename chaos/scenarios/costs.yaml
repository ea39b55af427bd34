title: What each kind of fault may cost
about: |
  Every kind of fault once, alone, and of the leader where it can be, with the least that
  is written under each: a fault under which nothing is written fails.
nodes: 5
length: 118s
args: ["--snapshot-logs", "500", "--write-timeout", "3s"]
# As much as shows what a fault costs: CI has other work for its cores.
workload: {pause: 10ms}
steps:
# The new node votes after ten stable seconds.
- {at: 1s, do: replace follower}
- {at: 18s, do: slow all 30ms 20ms, for: 3s}
- {at: 23s, do: drop any 10%, for: 3s}
- {at: 28s, do: reorder all 30%, for: 3s}
- {at: 33s, do: throttle leader 200000, for: 3s}
- {at: 38s, do: partition minority majority, for: 8s, expect: no writes on minority}
- {at: 48s, do: isolate leader, for: 8s, expect: [new leader, no writes on leader]}
- {at: 58s, do: oneway leader all, for: 8s, expect: [new leader, no writes on leader]}
- {at: 68s, do: kill leader, for: 8s, expect: new leader}
- {at: 78s, do: pause leader, for: 8s, expect: new leader}
- {at: 88s, do: crash leader after-append, for: 8s, expect: new leader}
- {at: 98s, do: transfer follower}
- {at: 102s, do: disk leader hang, for: 8s, expect: new leader}
# Last: until all clocks have come to where the leader's was, no checkpoint is final, and no
# voter goes that signed the one before.
- {at: 112s, do: clock leader 1h, for: 3s}
limits:
  overall: {rate: 50, silence: 12s}
  # No silence may be longer than its fault: where nothing is written until that is mended,
  # the run fails. A lost leader costs under a second, and three leave room for a busy machine;
  # a disk that hangs takes as long as --write-timeout besides.
  fault: {rate: 20, silence: 5s}
  by_kind:
    members: {rate: 50, silence: 3s}
    slow: {rate: 20, silence: 3s}
    drop: {rate: 20, silence: 3s}
    reorder: {rate: 50, silence: 3s}
    throttle: {rate: 20, silence: 3s}
    clock: {rate: 50, silence: 3s}
    partition: {rate: 20, silence: 3s}
    isolate: {rate: 20, silence: 3s}
    oneway: {rate: 20, silence: 3s}
    kill: {rate: 20, silence: 3s}
    pause: {rate: 20, silence: 3s}
    crash: {rate: 20, silence: 3s}
    transfer: {rate: 20, silence: 3s}
    disk: {rate: 10, silence: 8s}
  least: {append: 2000, head: 200, lookup: 100, get: 20, member: 1}
