title: The whole site is lost, and a standby takes over
about: |
  A standby follows over a link that takes 80 ms each way, while clients send about 1,000
  events per second. Then all voters are destroyed. The standby is recovered, and new nodes
  join it. The check "site" says how many acknowledged events were lost.
nodes: 3
length: 15s
workload: {writers: 4, streams: 3, readers: 3, watches: 1, pause: 2ms}
steps:
- {at: 0s, do: standby}
- {at: 3s, do: slow n4 80ms, for: 11s, expect: writes}
- {at: 13s, do: lose-site}
