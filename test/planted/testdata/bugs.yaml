# The bugs that the checkers of chaos/check must catch. Other checkers may fail, too.
#
# An edit finds a text that occurs exactly once in the production files below a folder, and inserts
# code before or after it, or replaces it. That code can call the functions in switch.go.txt.

altered: # The leader seals other content than was submitted, unless the client signed it.
  checkers: [acknowledged]
  edits:
  - in: node
    find: "if err := view.Permit(&batch.Events[i])"
    before: |
      if e := &batch.Events[i]; planted("altered") && e.Verdict == nil && e.ClientSignature == nil && !it.internal {
        e.Payload = []byte(string(e.Payload) + " ")
      }

beyond_proof: # At its start, a node applies one log entry more than it can prove to be committed.
  busy: true
  edits:
  - in: node/datadir
    find: "if l.Index > index {"
    replace: 'if l.Index > index && (!planted("beyond_proof") || l.Index > index+1) {'

double: # An ID that is already in the chain is sealed again.
  checkers: [acknowledged, at-most-once]
  edits:
  - in: fsm
    find: "granted := slot.State == Pending"
    before: |
      if planted("double") && slot.State == Sealed { slot.State = 0 }
  - in: node
    find: "slot, taken, err := p.cfg.Find(it.proposal.Key())\n"
    after: |
      if planted("double") && slot.State == chain.SlotSealed { taken = false }

double_in_commit: # An ID is sealed again if its first event is in the same commit.
  busy: true
  edits:
  - in: fsm
    find: "a.overlay[p.Key()]; ok"
    after: ' && (!planted("double_in_commit") || stored.State != 0)'

fork: # For some entries, the node that sealed them stores a different salt than the others.
  checkers: [replicas]
  edits:
  - in: fsm
    find: "sealed.Beside = beside\n"
    after: |
      if planted("fork") && in.SealingNode == a.f.cfg.NodeID && sealed.Sequence%64 == 63 {
        sealed.Envelope[len(sealed.Envelope)-1]++
      }

head: # Some heads have a hash that is in no chain.
  checkers: [heads]
  edits:
  - in: node
    find: "return nodeapi.Head{Head: m.Head,"
    before: |
      if planted("head") && m.Head.Size%8 == 7 { m.Head.Hash[0]++ }

lost_ack: # The leader acknowledges some events before Raft has them, and drops them.
  checkers: [acknowledged]
  edits:
  - in: node
    find: "\tif len(items) == 0 {\n\t\tif exclusive {"
    before: |
      if planted("lost_ack") || planted("reorder") {
        live := items[:0]
        for _, it := range items {
          if it.internal || !plantedRarely() {
            live = append(live, it)
            continue
          }
          head := p.cfg.Head()
          it.finish(nodeapi.Ack{Sequence: head.Size, Hash: head.Hash, Time: head.Time, Verdict: it.proposal.Verdict})
          if planted("reorder") {
            it.uncertain = true
            plantedLater(func() { p.queue.restore([]*item{it}) })
          }
        }
        items = live
      }

no_lookup: # Every lookup fails.
  checkers: [workload]
  edits:
  - in: node
    find: "slot, ok, err := r.read(ctx).Find(key)\n"
    after: |
      if planted("no_lookup") { err = errPlanted }

outcast: # Node n3 exits because it believes that it was removed.
  checkers: [replicas, recovery]
  edits:
  - in: node
    find: "if !member && n.members.RemovalRecorded(self) {"
    before: |
      if planted("outcast") && n.cfg.Name == "n3" && n.store.head().Size > 100 { return removed }

overwrite: # A leader may cut committed entries from a follower's log.
  forks: true
  edits:
  - in: node/cluster
    find: "if !d.destroys() {"
    replace: 'if planted("overwrite") || !d.destroys() {'

reorder: # Like lost_ack, whose edit it shares, but the leader proposes the events later.
  checkers: [acknowledged, real-time-order, linearizable, porcupine]

result: # The leader adds a result to verdicts that no condition gave.
  checkers: [verdicts]
  edits:
  - in: node
    find: "if n := len(it.proposal.Causes); n == 0 ||"
    before: |
      if v := it.proposal.Verdict; planted("result") && v != nil && !it.internal && len(v.Counts) == 0 {
        forged := *v
        forged.Counts = []chain.Count{{Name: chain.ResultPrefix + "0000000000000000=false"}}
        it.proposal.Verdict = &forged
      }

session: # A session read doesn't wait for the entries that its client has seen.
  checkers: [session]
  edits:
  - in: node
    find: "need = c.Sequence + 1\n"
    before: |
      if planted("session") { break }

short_fold: # At its start, a node leaves its last entry out of the folded state.
  busy: true
  edits:
  - in: fsm
    find: "seq := entries; seq < size"
    after: ' && (!planted("short_fold") || seq+1 < size)'

stale_read: # A node answers linearizable reads without asking the leader.
  checkers: [linearizable, porcupine]
  edits:
  - in: node
    find: "ReadIndex(ctx context.Context) (uint64, error) {\n\trd :="
    replace: |-
      ReadIndex(ctx context.Context) (uint64, error) {
      if planted("stale_read") { return p.cfg.Head().Size, nil }
      rd :=

stall: # After a few elections, leaders stop proposing.
  checkers: [progress]
  edits:
  - in: node
    find: "if wait := p.pauseLeft(); wait > 0 {"
    before: |
      if planted("stall") && role.Leading && role.Term > 4 { return 0 }

tree_dropped: # A large commit leaves the entries that it has hashed in advance out of the Merkle tree.
  busy: true
  edits:
  - in: node/ledger
    find: "s.tree = p.tree\n"
    before: |
      if planted("tree_dropped") { return p.entries }

unapproved: # An escalated event is sealed at once, as if it had been approved.
  checkers: [approvals]
  edits:
  - in: fsm
    find: "return a.suspend(b, p)"
    before: |
      if planted("unapproved") && decision == chain.Escalate {
        verdict, granted := *p.Verdict, *p
        verdict.Decision, verdict.Request = chain.Permit, a.head.Size-1
        granted.Verdict = &verdict
        return a.sealEvent(b, &granted)
      }

unflushed: # After a power failure, a node ignores what it has cosigned.
  forks: true
  edits:
  - in: node/datadir
    find: "for _, tree := range signed {"
    before: |
      if planted("unflushed") { signed = nil }

unheld: # A legal hold doesn't prevent redaction.
  checkers: [redactions]
  edits:
  - in: fsm
    find: "holds.CoveringNames(s.gates, h, names)"
    after: '; if planted("unheld") { covering = nil }'

verdict: # The leader permits every event, whatever the policy says.
  checkers: [verdicts]
  edits:
  - in: node
    find: "if it.request == 0 && p.aggregateDenial("
    before: |
      if planted("verdict") && it.proposal.Verdict != nil { it.proposal.Verdict.Decision = chain.Permit }

watch_gap: # A watch skips some entries.
  checkers: [watches]
  edits:
  - in: node/server
    find: "found, err := w.search.Examine(ctx, &record)"
    before: |
      if planted("watch_gap") && record.Sequence%512 == 511 { continue }

watch_twice: # A watch sends some entries twice.
  checkers: [watches]
  edits:
  - in: node/server
    find: "batch = append(batch, entry)\n"
    after: |
      if planted("watch_twice") && record.Sequence%512 == 511 { batch = append(batch, entry) }
