package check_test

import (
	"encoding/binary"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"pgregory.net/rapid"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/check"
	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/test/kit/property"
)

// The log in these tests behaves like a correct cluster. Each operation takes effect at some moment
// between its call and its return. Failed operations are retried or abandoned.

func hashOf(seq uint64) (h chain.Hash) {
	binary.BigEndian.PutUint64(h[:], seq+1)
	return h
}

func rootOf(size uint64) (h chain.Hash) {
	h[0] = 0xff
	binary.BigEndian.PutUint64(h[8:], size)
	return h
}

// contentOf returns the content of the event with a key.
func contentOf(k chain.Key) chain.Hash { return history.ContentOf(chain.Event{ID: k.ID, Kind: "note"}) }

func keyOf(n int) chain.Key {
	return chain.Key{Workspace: "w", Source: "s", ID: fmt.Sprint("e", n)}
}

// want is an operation in progress. It takes effect in one of the steps between its call and its
// return or, if its client gave up, afterwards.
type want struct {
	op   history.Op
	done bool
}

// machine generates histories.
type machine struct {
	draw    func(n int) int // returns a number below n
	now     time.Duration
	h       history.History
	f       history.Final
	keys    int
	busy    []*want // by client
	seen    []uint64
	loose   []*want // abandoned, but still to take effect
	retries []chain.Key
	places  map[chain.Key]uint64
	next    uint64 // the next entry for the watch
}

const clients = 4

func newMachine(draw func(n int) int) *machine {
	m := &machine{draw: draw, busy: make([]*want, clients), seen: make([]uint64, clients), places: map[chain.Key]uint64{}}
	m.seal(chain.Key{Workspace: "system", Source: "exonode", ID: "genesis"})
	return m
}

func (m *machine) seal(k chain.Key) uint64 {
	seq := uint64(len(m.f.Entries))
	m.f.Entries = append(m.f.Entries, history.Entry{Sequence: seq, Hash: hashOf(seq), Key: k, Kind: "note", Content: contentOf(k)})
	m.places[k] = seq
	return seq
}

// run takes the given number of steps, and ends the history.
func (m *machine) run(steps int) (*history.History, *history.Final) {
	gone := granted(1, 1)
	gone.Redacted = true
	for _, e := range []history.Entry{
		held(1, 1), approved(1, "ann"), gone, permitted(), reported(2, 4),
		keeps(catalog.ChainHold{HoldID: "h", Source: "kept"}), redacts(3),
	} {
		m.f.Entries = append(m.f.Entries, numbered(uint64(len(m.f.Entries)), e))
	}
	for range steps {
		m.now += time.Duration(m.draw(3)) * 10 * time.Millisecond // often zero, so that operations share an instant
		m.step()
	}
	for c, w := range m.busy {
		if w != nil {
			m.end(c, history.Unknown)
		}
	}
	return m.finish()
}

func (m *machine) finish() (*history.History, *history.Final) {
	for ; m.next < uint64(len(m.f.Entries)); m.next++ {
		m.deliver()
	}
	m.h.Watches = []history.Watch{{ID: 1, From: 0, Until: uint64(len(m.f.Entries))}}
	m.h.Length = m.now + time.Millisecond
	f := &m.f
	f.Size = uint64(len(f.Entries))
	f.RootAt = func(n uint64) (chain.Hash, error) { return rootOf(n), nil }
	for _, node := range []string{"n1", "n2", "n3"} {
		f.Replicas = append(f.Replicas, history.Replica{Node: node, Size: f.Size, Hash: hashOf(f.Size - 1), Root: rootOf(f.Size), Digest: chain.Hash{7}, Verdicts: 3})
	}
	return &m.h, f
}

func (m *machine) deliver() {
	m.h.Deliveries = append(m.h.Deliveries, history.Delivery{Watch: 1, At: m.now, Sequence: m.next, Hash: hashOf(m.next)})
}

func (m *machine) step() {
	switch m.draw(12) {
	case 0:
		m.seal(chain.Key{Workspace: "system", Source: "exonode", ID: fmt.Sprint(m.now, len(m.f.Entries))})
		return
	case 1:
		if m.next < uint64(len(m.f.Entries)) {
			m.deliver()
			m.next++
		}
		return
	case 2:
		if len(m.loose) > 0 {
			m.apply(m.loose[0])
			m.loose = m.loose[1:]
		}
		return
	}
	c := m.draw(clients)
	w := m.busy[c]
	switch {
	case w == nil:
		m.busy[c] = m.begin(c)
	case !w.done:
		if w.op.Kind != history.Append || m.draw(5) > 0 {
			m.apply(w)
			return
		}
		if m.draw(2) == 0 {
			m.end(c, history.Failed)
			return
		}
		m.loose = append(m.loose, w)
		m.end(c, history.Unknown)
	case w.op.Kind == history.Append && m.draw(6) == 0:
		m.end(c, history.Unknown) // it took effect, but the client got no answer
	default:
		m.end(c, history.OK)
	}
}

func (m *machine) begin(c int) *want {
	w := &want{op: history.Op{Client: c, Call: m.now}}
	op := &w.op
	op.Kind = []history.Kind{history.Append, history.Append, history.Append, history.Head, history.Lookup, history.Get}[m.draw(6)]
	if op.Kind == history.Append {
		if len(m.retries) > 0 && m.draw(2) == 0 {
			op.Key, m.retries = m.retries[0], m.retries[1:]
		} else {
			m.keys++
			op.Key = keyOf(m.keys)
		}
		op.Content = contentOf(op.Key)
		return w
	}
	op.Consistency = []history.Consistency{history.Linearizable, history.Linearizable, history.Session, history.Stale}[m.draw(4)]
	op.Key = keyOf(1 + m.draw(m.keys+1))
	op.Sequence = uint64(m.draw(len(m.f.Entries) + 2))
	return w
}

// apply makes an operation take effect now.
func (m *machine) apply(w *want) {
	w.done = true
	op := &w.op
	size := uint64(len(m.f.Entries))
	if op.Kind == history.Append {
		seq, known := m.places[op.Key]
		if !known {
			seq = m.seal(op.Key)
		}
		op.Sequence, op.Hash, op.Duplicate = seq, hashOf(seq), known
		return
	}
	// Reads that aren't linearizable may return an earlier state. A session never returns an
	// earlier one than its client has seen.
	switch op.Consistency {
	case history.Session:
		size = m.seen[op.Client] + uint64(m.draw(int(size-m.seen[op.Client])+1))
	case history.Stale:
		size = uint64(m.draw(int(size) + 1))
	}
	switch op.Kind {
	case history.Head:
		op.Key, op.Sequence, op.Size = chain.Key{}, 0, size
		if size > 0 {
			op.HeadHash, op.Root = hashOf(size-1), rootOf(size)
		}
	case history.Lookup:
		op.Sequence = 0
		if seq, known := m.places[op.Key]; known && seq < size {
			op.Found, op.Sequence, op.Hash = true, seq, hashOf(seq)
		}
	case history.Get:
		op.Key = chain.Key{}
		if op.Sequence < size {
			op.Hash = hashOf(op.Sequence)
		} else {
			op.Code = "not_found"
		}
	}
}

// end returns an operation's result to its client.
func (m *machine) end(c int, as history.Outcome) {
	op := m.busy[c].op
	m.busy[c] = nil
	op.Outcome, op.Return = as, m.now
	if as != history.OK {
		op.Sequence, op.Hash, op.Duplicate, op.Found, op.Size, op.HeadHash, op.Root, op.Code = 0, chain.Hash{}, false, false, 0, chain.Hash{}, chain.Hash{}, ""
		if op.Kind == history.Append {
			m.retries = append(m.retries, op.Key)
		}
	} else {
		switch {
		case op.Code == "not_found":
			op.Outcome = history.Failed
		case op.Kind == history.Head:
			m.seen[c] = max(m.seen[c], op.Size)
		case op.Kind == history.Append || op.Kind == history.Get || op.Found:
			m.seen[c] = max(m.seen[c], op.Sequence+1)
		}
	}
	m.h.Ops = append(m.h.Ops, op)
}

// random generates a correct history from rapid's numbers.
func random(t *rapid.T, steps int) (*history.History, *history.Final) {
	n := rapid.IntRange(0, 1<<20)
	return newMachine(func(k int) int { return n.Draw(t, "n") % k }).run(steps)
}

// small has low minimums, so that short histories pass.
var small = check.Limits{Least: map[history.Kind]int{}}

// failed returns the names of the failed verdicts, except those that had nothing to check.
func failed(vs []history.Verdict) (names []string) {
	for _, v := range vs {
		if !v.OK && (v.Checked > 0 || len(v.Evidence) > 1) {
			names = append(names, v.Name)
		}
	}
	return names
}

func TestCorrectHistoriesPass(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		h, f := random(t, rapid.IntRange(1, 400).Draw(t, "steps"))
		for _, v := range check.All(h, f, small) {
			if !v.OK && v.Checked > 0 && v.Name != check.Progress {
				t.Errorf("%s: %v", v.Name, v.Evidence)
			}
		}
	})
}

func TestPorcupineAgrees(t *testing.T) {
	outcomes := make(map[porcupine.CheckResult]int)
	property.Check(t, func(t *rapid.T) {
		h, f := random(t, rapid.IntRange(40, 160).Draw(t, "steps"))
		h.Deliveries = nil // Porcupine doesn't get them
		n := rapid.IntRange(0, 1<<20)
		for range n.Draw(t, "changes") % 12 {
			if len(h.Ops) == 0 {
				return
			}
			op := &h.Ops[n.Draw(t, "which")%len(h.Ops)]
			by := time.Duration(n.Draw(t, "by")%30) * 10 * time.Millisecond
			switch n.Draw(t, "how") % 4 {
			case 0:
				if op.Kind == history.Head {
					op.Size = uint64(n.Draw(t, "size") % (len(f.Entries) + 1))
				}
			case 1:
				op.Found = false
			case 2:
				op.Call += by
				op.Return += by
			case 3:
				op.Call = max(0, op.Call-by)
				op.Return = max(op.Call, op.Return-by)
			}
		}
		slices.SortStableFunc(h.Ops, func(a, b history.Op) int { return int(a.Return - b.Return) })
		ours, theirs := check.Linearizability(h, f)
		outcomes[theirs]++
		if ours != (theirs == porcupine.Ok) {
			t.Fatalf("we say %v, Porcupine says %v", ours, theirs)
		}
	})
	if outcomes[porcupine.Ok] == 0 || outcomes[porcupine.Illegal] == 0 {
		t.Errorf("all histories are alike: %v", outcomes)
	}
	t.Log(outcomes)
}
