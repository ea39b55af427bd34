title: The faults that an application must survive
about: |
  The default of `exonode chaos test`. From the first event on, answers are slow, and some get lost
  after the commit. The nodes then refuse requests with 503 and 429, hold back all answers, and let
  new connections hang. Later, the leader dies, and its successor is cut off. With --restart, the
  lab also kills the program while it waits for an answer.
nodes: 3
length: 34s
steps:
# The delay and the short gaps make even a program with 20 events last until most faults have begun.
# A single event is done before the first refusal.
- {at: 0s, do: lose-answers all}
- {at: 0s, do: slow app all 100ms}
- {at: 1500ms, do: refuse all 503, for: 1500ms}
- {at: 3500ms, do: refuse all 429, for: 1500ms}
# The kill comes late, so that a timeout of five seconds expires first.
- {at: 6s, do: oneway all app, for: 7s}
- {at: 12500ms, do: kill app}
- {at: 14s, do: hang-connects all, for: 6s}
- {at: 20500ms, do: kill leader, for: 2s}
- {at: 24s, do: slow app all 1500ms, for: 3s}
- {at: 28s, do: reset app any, for: 1s}
- {at: 29s, do: isolate leader, for: 3s}
