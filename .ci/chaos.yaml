title: A sample of all faults, without limits on pauses and rates
about: |
  .ci/nightly plays this with a fixed seed. A slow machine must not fail it, so it only
  requires that one operation of each basic kind succeeds. .ci/nightly checks the
  limits of the scenarios ci and costs.
nodes: 5
length: 45s
args: ["--snapshot-logs", "500", "--write-timeout", "3s"]
workload: {pause: 10ms}
random:
  every: 6s
  for: 4s
limits:
  overall: {rate: 0, silence: 1h}
  fault: {rate: 0, silence: 1h}
