package fsm_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/fsm/verifier"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/ledger/ledgertest"
	"github.com/exonode/exonode/node/ledger/segments"
)

// archived is the store of every replica in these tests. From gates.ArchiveRules on, it fails each read of an entry
// while a command is applied, which halts the replica.
type archived struct {
	*ledgertest.Memory
	down *error
}

var errArchiveDown = &segments.ArchiveError{Err: errors.New("the archive is down")}

func (a archived) Record(seq uint64) (chain.Record, error) {
	if *a.down != nil {
		return chain.Record{}, *a.down
	}
	return a.Memory.Record(seq)
}

func (a archived) StagedHeader(seq uint64) ([]byte, error) {
	if *a.down != nil {
		return nil, *a.down
	}
	return a.Memory.StagedHeader(seq)
}

func (a archived) StagedEnvelope(seq uint64) ([]byte, error) {
	if *a.down != nil {
		return nil, *a.down
	}
	return a.Memory.StagedEnvelope(seq)
}

func (a archived) RedactionOf(seq uint64) (fsm.Redaction, error) {
	record, err := a.Memory.Record(seq)
	return fsm.Redaction{Sequence: seq, Beside: record.Beside != nil}, err
}

// ApplyBatch applies log entries while the archive is down, if the rules in force allow an archive.
func (r *replica) ApplyBatch(logs []*raft.Log) []any {
	if r.View().Rules() >= gates.ArchiveRules {
		r.down = errArchiveDown
	}
	defer func() { r.down = nil }()
	return r.FSM.ApplyBatch(logs)
}

// archiving returns a replica whose chain follows gates.ArchiveRules.
func archiving(t tb, env gates.Environment, governed bool) (*replica, *history) {
	h := newHistory(t)
	h.version, h.governed = gates.ArchiveRules, governed
	return h.begin(env), h
}

// carrying returns a redaction with its target's header. change, if not nil, forges that header.
func (h *history) carrying(r *replica, target uint64, change func(*chain.Header)) fsm.Proposal {
	p, header := h.redact(r.View(), target), r.header(target)
	h.since = nil // rules don't count a refused redaction
	if change != nil {
		change(&header)
	}
	var err error
	if p.Target, err = header.AppendBinary(nil); err != nil {
		h.t.Fatalf("%v", err)
	}
	return p
}

func (h *history) one(r *replica, p fsm.Proposal) fsm.Result {
	h.t.Helper()
	return r.results(h.batch(r.View().Revision(), p))[0]
}

// TestNoActReadsEntries proposes every kind of act twice, with a payload that names earlier entries. Most are refused.
// TestStoriesGovern and TestAllChainsAreIdentical cover valid ones.
func TestNoActReadsEntries(t *testing.T) {
	for _, act := range gates.Acts() {
		r, h := archiving(t, gates.Production, false)
		event, request := h.one(r, h.event("a", `{}`)).Sequence, h.one(r, h.gated(r.View(), "b", 6000)).Sequence
		payload := fmt.Sprintf(`{"target_seq":%d,"request_seq":%d,"request_id":"%[2]d","target":"%[2]d","reason":"r"}`, event, request)
		for range 2 {
			h.since = nil
			p := h.system(r.View(), "act", act.Kind, payload)
			p.Causes = []uint64{event, request}
			h.one(r, p)
		}
	}
}

// TestRetryIsLeftToTheLeader checks each state of a key. The leader's comparison must give the result that Apply gives
// under the earlier rules.
func TestRetryIsLeftToTheLeader(t *testing.T) {
	retry := func(r *replica, h *history) (results []fsm.Result, again []fsm.Proposal) {
		for _, propose := range []func(first bool) fsm.Proposal{
			func(bool) fsm.Proposal { return h.event("same", `{}`) },
			func(first bool) fsm.Proposal { return h.event("other", fmt.Sprintf(`{"first":%t}`, first)) },
			func(bool) fsm.Proposal { return h.gated(r.View(), "pending", 6000) },
			func(bool) fsm.Proposal { return h.gated(r.View(), "denied", 10_000) },
		} {
			h.one(r, propose(true))
			again = append(again, propose(false))
			results = append(results, h.one(r, again[len(again)-1]))
			h.since = nil
		}
		return results, again
	}
	before, _ := retry(begun(t, gates.Production))
	r, h := archiving(t, gates.Production, false)
	results, again := retry(r, h)
	for i, got := range results {
		record, err := r.store.Record(got.Sequence)
		if err != nil || got.Status != fsm.Taken {
			t.Fatalf("%s: %+v, %v", again[i].ID, got, err)
		}
		known, err := fsm.Known(&again[i], fsm.Slot{State: got.Slot, Sequence: got.Sequence}, &record)
		if err != nil || known.Status != before[i].Status || known.Sequence != before[i].Sequence {
			t.Errorf("%s: %+v (%v), want %+v", again[i].ID, known, err, before[i])
		}
	}
	r.verify()
}

// TestApprovedEventIsComparedWithTheState checks that a request lets in only its own event.
func TestApprovedEventIsComparedWithTheState(t *testing.T) {
	r, h := archiving(t, gates.Production, true)
	h.who = "sven"
	request := h.one(r, h.gated(r.View(), "deploy", 6000)).Sequence
	h.one(r, h.approve(r.View(), request))
	for name, change := range map[string]func(*fsm.Proposal){
		"payload":   func(p *fsm.Proposal) { p.Payload = []byte(`{"tool":"u"}`) },
		"salt":      func(p *fsm.Proposal) { p.Salt = h.salt() },
		"principal": func(p *fsm.Proposal) { p.Principal = "nina" },
	} {
		p := h.granted(r, request)
		change(&p)
		if got := h.one(r, p); got.Status != fsm.Taken {
			t.Errorf("another %s: %+v", name, got)
		}
	}
	if got := h.one(r, h.granted(r, request)); got.Status != fsm.Appended {
		t.Errorf("as approved: %+v", got)
	}
	r.verify()
}

// TestForgedTarget checks that every node refuses a header that the index of keys contradicts.
func TestForgedTarget(t *testing.T) {
	r, h := archiving(t, gates.Development, false)
	event := h.one(r, h.event("a", `{}`)).Sequence
	other := h.one(r, h.event("b", `{}`)).Sequence
	without := h.carrying(r, event, nil)
	without.Target = nil
	for name, p := range map[string]fsm.Proposal{
		"no header":          without,
		"another entry's":    h.carrying(r, event, func(x *chain.Header) { *x = r.header(other) }),
		"another ID":         h.carrying(r, event, func(x *chain.Header) { x.ID = "b" }),
		"another workspace":  h.carrying(r, event, func(x *chain.Header) { x.Workspace = "free" }),
		"an act as an event": h.carrying(r, 2, func(x *chain.Header) { x.Workspace = "app" }),
		"an act as request":  h.carrying(r, 2, func(x *chain.Header) { x.Kind = catalog.KindGovernanceEscalate }),
	} {
		if got := h.one(r, p); got.Status != fsm.Refused || !errors.Is(got.Err, fsm.ErrTarget) {
			t.Errorf("%s: %+v", name, got)
		}
	}
	if got := h.one(r, h.carrying(r, event, nil)); got.Status != fsm.Appended {
		t.Errorf("the true header: %+v", got)
	}
	if record, err := r.store.Record(event); err != nil || record.Envelope != nil {
		t.Errorf("the payload is still there (%v)", err)
	}
	r.verify()
}

// TestForgedTargetIsCaughtLater has a leader lie about a held entry's kind, which the index doesn't have.
func TestForgedTargetIsCaughtLater(t *testing.T) {
	r, h := archiving(t, gates.Development, false)
	event := h.one(r, h.event("a", `{}`)).Sequence
	h.one(r, h.system(r.View(), "hold", "chain.hold", `{"hold_id":"case","scope":"kind agent.exit","reason":"r","kind":"agent.exit"}`))
	if got := h.one(r, h.carrying(r, event, nil)); !errors.Is(got.Err, fsm.ErrHeld) {
		t.Fatalf("the true header: %+v", got)
	}
	if got := h.one(r, h.carrying(r, event, func(x *chain.Header) { x.Kind = "agent.spawn" })); got.Status != fsm.Appended {
		t.Fatalf("the forged header: %+v", got)
	}
	if err := r.vote(); !errors.Is(err, fsm.ErrReplay) || !errors.Is(err, fsm.ErrHeld) {
		t.Errorf("replay: %v", err)
	}
	result, err := verifier.Verify(t.Context(), verifier.Chain{Source: source{r.store}}, verifier.Observer{})
	if err != nil || !slices.ContainsFunc(result.Problems, func(p verifier.Problem) bool { return errors.Is(p.Err, fsm.ErrHeld) }) {
		t.Errorf("verifier: %+v, %v", result.Problems, err)
	}
	late := newReplica(t, ledgertest.NewMemory())
	late.fetcher.peer = r.store
	_ = late.Restore(receive(r.snapshot())) // starts catch-up
	if err := late.catchup.Attempt(testContext); !errors.Is(err, fsm.ErrHeld) {
		t.Errorf("catch-up: %v", err)
	}
}

// TestTargetNeedsItsRules checks that no node writes or reads a command that older builds would halt on.
func TestTargetNeedsItsRules(t *testing.T) {
	p := newHistory(t).event("a", `{}`)
	p.Target = []byte{1}
	c := fsm.Command{Batch: &fsm.Batch{Rules: gates.FirstRules, Events: []fsm.Proposal{p}}}
	if _, err := c.MarshalBinary(); err == nil {
		t.Error("it was encoded under the first rules")
	}
	c.Batch.Rules = gates.ArchiveRules
	b, err := c.MarshalBinary()
	if err := errors.Join(err, c.UnmarshalBinary(b)); err != nil || len(c.Batch.Events[0].Target) != 1 {
		t.Fatalf("%+v, %v", c.Batch, err)
	}
	b[2] = gates.FirstRules // the first value of the map
	if err := c.UnmarshalBinary(b); !errors.Is(err, fsm.ErrCommand) {
		t.Errorf("decoded under the first rules: %v", err)
	}
}
