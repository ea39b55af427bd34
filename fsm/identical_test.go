package fsm_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/raft"
	"pgregory.net/rapid"

	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/ledger/ledgertest"
	"github.com/exonode/exonode/test/kit/property"
)

// story is a random raft log as a leader creates it, with the responses of a replica that applied
// it entry by entry. In place of each recovery's forced configuration, logs contains nil.
type story struct {
	logs      []*raft.Log
	responses []any
	// recoveries maps indexes in logs to recoveries.
	recoveries map[int]fsm.Recovery
	leader     *replica
	manifests  []manifestAt
}

type manifestAt struct {
	data  []byte
	index uint64
	// logs is the number of log entries that the manifest covers.
	logs int
}

// tell creates a story. It has configurations before and after genesis, a second genesis, no-ops,
// redactions and recoveries. Its batches have duplicates, conflicts, denials, escalations, stale
// evaluations and entries that change the state. If the chain names principals, they also govern
// it.
func tell(t *rapid.T) *story {
	s := &story{leader: newReplica(t, ledgertest.NewMemory()), recoveries: map[int]fsm.Recovery{}}
	h := newHistory(t)
	h.rules = []gates.Rule{
		{ID: "test.often", Branch: gates.Executive, Severity: gates.Warning, When: "rate(3) >= 2 || rate_all(1) > 4"},
		{ID: "test.flood", Branch: gates.Executive, Severity: gates.Blocking, When: "gate == 'tool.execute' && rate(2) * risk >= 9000"},
		{ID: "test.odd", Branch: gates.Judicial, Severity: gates.Critical, When: "1 / (minute % 5) > 0 && first_time && risk > 3000"},
	}
	h.version = rapid.SampledFrom([]uint64{0, gates.ArchiveRules}).Draw(t, "rules version")
	h.governed = rapid.Bool().Draw(t, "governed")
	h.protected = h.governed && rapid.Bool().Draw(t, "protected")
	env := rapid.SampledFrom([]gates.Environment{gates.Development, gates.Staging, gates.Production}).Draw(t, "environment")
	add := func(l *raft.Log) {
		s.logs = append(s.logs, l)
		if l == nil {
			s.responses = append(s.responses, nil)
			s.leader.recover(s.recoveries[len(s.logs)-1])
		} else {
			s.responses = append(s.responses, s.leader.apply(l)...)
		}
		if rapid.IntRange(0, 9).Draw(t, "snapshot") == 0 {
			for range rapid.IntRange(0, 2).Draw(t, "no-ops") {
				h.skip()
			}
			s.manifests = append(s.manifests, manifestAt{s.leader.snapshot(), h.index, len(s.logs)})
		}
	}
	nodes := []string{"n1"}
	add(h.servers(nodes...))
	begins := rapid.IntRange(0, 4).Draw(t, "begins")
	for i := range rapid.IntRange(8, 30).Draw(t, "length") {
		if i == begins {
			add(h.genesis(env))
			continue
		}
		switch rapid.IntRange(0, 10).Draw(t, "log") {
		case 10:
			if s.leader.store.Meta().Head.Size == 0 {
				continue
			}
			if rapid.Bool().Draw(t, "a no-op before a recovery") {
				h.skip()
			}
			var tail [][]byte
			for range rapid.IntRange(0, 2).Draw(t, "in flight") {
				tail = append(tail, batchOf(t, h, s.leader).Data)
			}
			how := h.recovery(rapid.SampledFrom([]string{"", "both \"discs\" died"}).Draw(t, "reason"))
			how.Tail = tail
			s.recoveries[len(s.logs)] = how
			nodes = []string{"n1"}
			add(nil)
		case 0:
			nodes = slices.Clone(nodes)
			if n := fmt.Sprint("n", 2+rapid.IntRange(0, 3).Draw(t, "node")); slices.Contains(nodes, n) {
				nodes = slices.DeleteFunc(nodes, func(s string) bool { return s == n })
			} else if i := slices.Index(nodes, "-"+n); i >= 0 {
				nodes[i] = n
			} else {
				nodes = append(nodes, "-"+n)
			}
			add(h.servers(nodes...))
		case 1:
			h.skip()
		case 2:
			add(h.genesis(env))
		default:
			add(batchOf(t, h, s.leader))
		}
	}
	return s
}

func batchOf(t *rapid.T, h *history, leader *replica) *raft.Log {
	v := leader.View()
	h.stamp += rapid.SampledFrom([]int64{-5000, 0, 5000, 20e9, 90e9}).Draw(t, "clock")
	var events []fsm.Proposal
	if h.governed && v.Gates().Policy() != nil {
		h.who = rapid.SampledFrom([]string{"sven", "anna", "nina"}).Draw(t, "who")
		events = h.governs(t, leader)
	}
	for range rapid.IntRange(0, 6).Draw(t, "events") {
		id := fmt.Sprint(rapid.IntRange(0, 25).Draw(t, "id"))
		switch rapid.IntRange(0, 12).Draw(t, "event") {
		case 10:
			events = append(events, h.asks(t, v, id))
		case 11, 12:
			events = append(events, h.report(t, v, id))
		case 0:
			node := fmt.Sprint("n", 2+rapid.IntRange(0, 3).Draw(t, "node"))
			kind := rapid.SampledFrom([]string{
				"cluster.peer.add", "cluster.peer.remove", "cluster.promote", "cluster.demote", "boot.network",
			}).Draw(t, "kind")
			p := h.system(v, id, kind, peer(node))
			if kind == "boot.network" {
				p.Principal = fsm.NodePrincipal(node)
			}
			events = append(events, p)
		case 1:
			kind := rapid.SampledFrom([]string{"git.commit", "git.tag"}).Draw(t, "kind")
			change := rapid.SampledFrom([]string{"catalog.register", "catalog.retire"}).Draw(t, "change")
			events = append(events, h.system(v, id, change, fmt.Sprintf(`{"kind":%q,"schema":{},"gate":"","reason":"r"}`, kind)))
		case 2, 3:
			events = append(events, h.gated(v, id, uint16(rapid.SampledFrom([]int{0, 6_000, 9_000}).Draw(t, "risk"))))
		case 4:
			if size := v.Head().Size; size > 3 {
				target := rapid.Uint64Range(0, size+2).Draw(t, "target")
				events = append(events, h.system(v, id, "chain.redact", fmt.Sprintf(`{"target_seq":%d}`, target)))
			}
		default:
			p := h.event(id, rapid.SampledFrom([]string{`{"a":1}`, `{"a":2}`, ""}).Draw(t, "payload"))
			if size := v.Head().Size; size > 0 && rapid.Bool().Draw(t, "with a cause") {
				p.Causes = []uint64{rapid.Uint64Range(0, size+1).Draw(t, "cause")}
			}
			if h.protected {
				h.judge(v, &p)
			}
			events = append(events, p)
		}
	}
	for i := range events {
		p := &events[i]
		if act := gates.ActOf(p.Workspace, p.Kind); act.Redacts && h.version >= gates.ArchiveRules {
			target, _ := act.Target(p.Payload)
			record, _ := leader.store.Record(target) // it may not exist
			p.Target = record.Header
		}
	}
	revision := v.Revision()
	if rapid.IntRange(0, 9).Draw(t, "stale") == 0 {
		revision++
	}
	return h.batch(revision, events...)
}

// live applies a story to a replica, with random batches, crashes that lose unsynced steps, and
// installs of manifests with peers that die. It returns the resulting replica.
func (s *story) live(t *rapid.T) *replica {
	r := newReplica(t, ledgertest.NewMemory())
	r.fetcher.peer = s.leader.store
	next := 0 // index in s.logs of the next entry that raft applies
	for next < len(s.logs) {
		switch rapid.IntRange(0, 9).Draw(t, "step") {
		case 0:
			r = r.crash(rapid.IntRange(0, r.store.Unsynced()).Draw(t, "kept"))
			// Raft starts from a snapshot that the node knows to be durable, or from the beginning.
			next = 0
			if rapid.Bool().Draw(t, "skips what is applied") {
				applied := r.store.Meta().Applied
				next = 0
				for next < len(s.logs) && s.index(next) <= applied {
					next++
				}
			}
		case 1:
			r.snapshot()
		case 2:
			if len(s.manifests) == 0 {
				continue
			}
			m := rapid.SampledFrom(s.manifests).Draw(t, "manifest")
			if s.install(t, r, m) {
				next = max(next, m.logs)
			}
		default:
			if s.logs[next] == nil {
				// If a crash loses the recovery, the next attempt creates the same entries.
				if s.index(next) > r.store.Meta().Applied {
					r.recover(s.recoveries[next])
				}
				next++
				continue
			}
			most := slices.Index(s.logs[next:], nil)
			if most < 0 {
				most = len(s.logs) - next
			}
			n := rapid.IntRange(1, min(8, most)).Draw(t, "batch")
			for i, got := range r.apply(s.logs[next : next+n]...) {
				if _, skipped := got.(*fsm.Skipped); skipped {
					continue
				}
				want := allowRedacted(s.responses[next+i], got)
				if diff := cmp.Diff(want, got, byText); diff != "" {
					t.Fatalf("log entry %d is answered otherwise: %s", s.logs[next+i].Index, diff)
				}
			}
			next += n
		}
	}
	return r
}

// index returns the raft index of position i in the log.
func (s *story) index(i int) uint64 {
	if l := s.logs[i]; l != nil {
		return l.Index
	}
	return s.recoveries[i].Index
}

// allowRedacted returns want, but accepts that an event can't be compared if got says so. A replica
// that caught up from a peer ahead of it may lack an envelope before it applies the redaction.
// Clients never notice, because a node that answers them has applied all earlier entries.
func allowRedacted(want, got any) any {
	w, ok := want.(*fsm.BatchResult)
	g, same := got.(*fsm.BatchResult)
	if !ok || !same || len(w.Results) != len(g.Results) {
		return want
	}
	allowed := *w
	allowed.Results = slices.Clone(w.Results)
	for i := range allowed.Results {
		r := &allowed.Results[i]
		if g.Results[i].Status == fsm.NotComparable && (r.Status == fsm.Duplicate || r.Status == fsm.Conflict || r.Status == fsm.StillPending) {
			r.Status, r.Kind = fsm.NotComparable, g.Results[i].Kind
		}
	}
	return &allowed
}

// byText compares errors by their text, because two replicas return different values.
var byText = cmp.Comparer(func(a, b error) bool { return a == b || a != nil && b != nil && a.Error() == b.Error() })

// install does what the transport and raft do with an InstallSnapshot request. It reports whether
// the manifest was restored.
func (s *story) install(t *rapid.T, r *replica, m manifestAt) bool {
	for {
		decision, err := install(r, m.data, m.index)
		switch decision {
		case fsm.AlreadyApplied:
			return false
		case fsm.ReadyToInstall:
			if err := r.Restore(receive(m.data)); err != nil {
				t.Fatalf("restore: %v", err)
			}
			return true
		}
		if _, _, ok := r.catchup.Progress(); !ok {
			of, derr := fsm.DecodeManifest(m.data)
			if derr == nil && of.RaftEpoch < r.store.Meta().RaftEpoch && errors.Is(err, fsm.ErrGoingBack) {
				return false // the manifest predates a recovery
			}
			t.Fatalf("admit: %v", err)
		}
		if rapid.IntRange(0, 5).Draw(t, "gives up") == 0 {
			return false
		}
		r.fetcher.dieAfter = rapid.IntRange(0, 40).Draw(t, "dies after")
		if err := r.catchup.Attempt(testContext); err != nil && r.fetcher.dieAfter > 0 {
			return false
		}
	}
}

// TestAllChainsAreIdentical checks that all replicas have the same chain and the same state, byte
// for byte, however they received the log entries.
func TestAllChainsAreIdentical(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		s := tell(t)
		for range 2 {
			r := s.live(t)
			if got, want := r.everything(), s.leader.everything(); got != want {
				t.Fatalf("a replica differs: %s", cmp.Diff(want, got))
			}
		}
		if s.leader.store.Meta().Head.Size > 0 {
			s.leader.verify()
		}
	})
}

// TestStateEncoding checks that a state doesn't change when it is decoded and encoded again.
func TestStateEncoding(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		s := tell(t)
		state, err := s.leader.View().EncodeState()
		if err != nil {
			t.Fatal(err)
		}
		again, err := fsm.RecodeState(state)
		if err != nil || string(again) != string(state) {
			t.Fatalf("%x came back as %x (%v)", state, again, err)
		}
		if len(state) > 0 {
			if _, err := fsm.RecodeState(state[:rapid.IntRange(0, len(state)-1).Draw(t, "cut")]); err == nil {
				t.Fatal("a cut state decodes")
			}
		}
	})
}
