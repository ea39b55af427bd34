package fsm_test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/ledger/ledgertest"
)

var testID = chain.ID{0xc0, 1: 0xff, 15: 0xee}

// tb is the interface that testing.T, testing.B and rapid.T share.
type tb interface {
	Helper()
	Fatalf(format string, args ...any)
	Errorf(format string, args ...any)
}

// replica is a state machine over an in-memory store.
type replica struct {
	layouts map[uint64]chain.Layout
	t       tb
	store   *ledgertest.Memory
	*fsm.FSM
	catchup *fsm.Catchup
	fetcher *peerFetcher
	fatal   error
	// down is set while reads of entries fail; see archived.
	down error
}

// layoutKeeper keeps the layouts of committed entries, as a node does for its replay.
type layoutKeeper struct {
	fsm.Store
	layouts map[uint64]chain.Layout
}

func (k layoutKeeper) Commit(u *chain.Update) error {
	for i := range u.Entries {
		k.layouts[u.Entries[i].Sequence] = u.Entries[i].Layout
	}
	return k.Store.Commit(u)
}

func newReplica(t tb, store *ledgertest.Memory) *replica {
	t.Helper()
	r := &replica{t: t, store: store, fetcher: &peerFetcher{}, layouts: map[uint64]chain.Layout{}}
	var err error
	r.FSM, err = fsm.New(fsm.Config{
		Store: layoutKeeper{archived{store, &r.down}, r.layouts}, Staging: archived{store, &r.down}, ChainID: testID, NodeID: "n1",
		Fatal:  func(err error) { r.fatal = err },
		Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatalf("new: %v", err)
	}
	if r.catchup, err = fsm.NewCatchup(r.FSM, r.fetcher); err != nil {
		t.Fatalf("new catch-up: %v", err)
	}
	return r
}

// crash returns the replica after a crash that kept the given number of unsynced steps.
func (r *replica) crash(unsynced int) *replica {
	n := newReplica(r.t, r.store.Crash(unsynced))
	n.fetcher.peer = r.fetcher.peer
	return n
}

// apply applies log entries in one batch.
func (r *replica) apply(logs ...*raft.Log) []any {
	r.t.Helper()
	responses := r.ApplyBatch(logs)
	if r.fatal != nil {
		r.t.Fatalf("apply: %v", r.fatal)
	}
	return responses
}

// results applies a single batch and returns its results.
func (r *replica) results(l *raft.Log) []fsm.Result {
	r.t.Helper()
	response := r.apply(l)[0]
	b, ok := response.(*fsm.BatchResult)
	if !ok {
		r.t.Fatalf("index %d is answered with %T %+v", l.Index, response, response)
	}
	return b.Results
}

func (r *replica) header(seq uint64) chain.Header {
	r.t.Helper()
	rec, err := r.store.Record(seq)
	if err != nil {
		r.t.Fatalf("entry %d: %v", seq, err)
	}
	h, err := chain.DecodeHeader(rec.Header)
	if err != nil {
		r.t.Fatalf("entry %d: %v", seq, err)
	}
	return h
}

// request implements fsm.Replay.Request.
func (r *replica) request(seq uint64) ([]byte, error) {
	record, err := r.store.Record(seq)
	own, _ := chain.DecodeEnvelope(record.Envelope)
	return own.Payload, err
}

// target implements fsm.Replay.Target.
func (r *replica) target(seq uint64) (*chain.Header, error) { return new(r.header(seq)), nil }

func (r *replica) payload(seq uint64) map[string]any {
	r.t.Helper()
	rec, err := r.store.Record(seq)
	if err != nil {
		r.t.Fatalf("entry %d: %v", seq, err)
	}
	e, err := chain.DecodeEnvelope(rec.Envelope)
	if err != nil {
		r.t.Fatalf("entry %d: %v", seq, err)
	}
	var m map[string]any
	if err := json.Unmarshal(e.Payload, &m); err != nil {
		r.t.Fatalf("entry %d: %v", seq, err)
	}
	return m
}

// everything returns all bytes of a replica's chain, with state and meta, as text. Tests compare it
// to check that two replicas are identical.
func (r *replica) everything() string {
	r.t.Helper()
	var b bytes.Buffer
	meta := r.store.Meta()
	folded, err := r.View().EncodeState()
	if err != nil {
		r.t.Fatalf("state: %v", err)
	}
	// The store's copy of the state may lag behind. What counts is the state after a restart.
	again, err := newReplica(r.t, r.store).View().EncodeState()
	if err != nil {
		r.t.Fatalf("state: %v", err)
	}
	fmt.Fprintf(&b, "%+v\nview %x\nafter a restart %x\n", meta, folded, again)
	for seq := range meta.Head.Size {
		rec, err := r.store.Record(seq)
		if err != nil {
			r.t.Fatalf("entry %d: %v", seq, err)
		}
		h := r.header(seq)
		slot, found, err := r.store.Find(h.Key())
		fmt.Fprintf(&b, "%d %x\n\t%x\n\t%x\n\t%v %v %v\n", seq, rec.Header, rec.Envelope, rec.Beside, slot, found, err)
		if h.Kind == "governance.deny" || h.Kind == "governance.escalate" {
			p := r.payload(seq)
			key := chain.Key{Workspace: p["workspace"].(string), Source: p["source"].(string), ID: p["id"].(string)}
			slot, found, err := r.store.Find(key)
			fmt.Fprintf(&b, "\t%v: %v %v %v\n", key, slot, found, err)
		}
	}
	return b.String()
}

// snapshot returns the manifest that a snapshot of the replica persists.
func (r *replica) snapshot() []byte {
	r.t.Helper()
	s, err := r.Snapshot()
	if err != nil {
		r.t.Fatalf("snapshot: %v", err)
	}
	sink := &sink{}
	if err := s.Persist(sink); err != nil {
		r.t.Fatalf("persist: %v", err)
	}
	s.Release()
	if !sink.closed || !sink.local {
		r.t.Fatalf("sink was closed: %v, was said to be local: %v", sink.closed, sink.local)
	}
	return sink.Bytes()
}

// sink is an in-memory raft.SnapshotSink.
type sink struct {
	bytes.Buffer
	closed, local bool
}

func (s *sink) ID() string    { return "test" }
func (s *sink) Cancel() error { return nil }
func (s *sink) Close() error  { s.closed = true; return nil }
func (s *sink) Local()        { s.local = true }

// received is a manifest that raft has made durable and passes to Restore.
type received struct {
	*bytes.Reader
	confirmed int
}

func receive(manifest []byte) *received { return &received{Reader: bytes.NewReader(manifest)} }

func (r *received) Close() error   { return nil }
func (r *received) Confirm() error { r.confirmed++; return nil }

// wrapped stands in for the wrapper that raft puts around a reader.
type wrapped struct{ io.ReadCloser }

func (w wrapped) WrappedReadCloser() io.ReadCloser { return w.ReadCloser }

var errPeerDied = errors.New("the peer died")

// peerFetcher fetches from another replica's store.
type peerFetcher struct {
	peer *ledgertest.Memory
	// dieAfter, if positive, makes the peer die once, at that record.
	dieAfter int
	// change, if not nil, forges records.
	change func(*chain.Record)
	// calls lists the requested ranges.
	calls [][2]uint64
}

func (f *peerFetcher) Fetch(ctx context.Context, from, to uint64) iter.Seq2[chain.Record, error] {
	f.calls = append(f.calls, [2]uint64{from, to})
	return func(yield func(chain.Record, error) bool) {
		for seq := from; seq < to; seq++ {
			if f.dieAfter > 0 {
				if f.dieAfter--; f.dieAfter == 0 {
					yield(chain.Record{}, errPeerDied)
					return
				}
			}
			rec, err := f.peer.Record(seq)
			if err == nil && f.change != nil {
				f.change(&rec)
			}
			if !yield(rec, err) || err != nil {
				return
			}
		}
	}
}

// history creates log entries as raft would.
type history struct {
	t     tb
	index uint64
	stamp int64
	salts uint64
	// version is the rules version that the chain starts with; 0 means the first.
	version uint64
	// recoveries counts the recoveries. In each of them, n1 is the survivor and gets a new server
	// ID.
	recoveries int
	// rules are in force in addition to those of the environment. governed is set if the chain
	// names principals.
	rules    []gates.Rule
	governed bool
	// protected is set if events whose payload has a above 1, and grants of approvers, need approval.
	protected bool
	// approvals are in force in addition to those of the environment.
	approvals []gates.Approval
	// retain is the policy's retain list.
	retain []gates.Retention
	who    string // the principal who submits events
	// ahead is the forecast for the view in since, with the proposals judged against it so far.
	ahead *fsm.Forecast
	since *fsm.View
	// urgent is the event for which the newest emergency was declared.
	urgent fsm.Proposal
}

func newHistory(t tb) *history { return &history{t: t, stamp: 1_700_000_000_000_000_000, who: "local"} }

// recovery returns a recovery in which n1 continues alone after the log so far.
func (h *history) recovery(reason string) fsm.Recovery {
	term := 1 + h.index/50
	h.index++
	h.recoveries++
	return fsm.Recovery{
		Index: h.index, Term: term, Reason: reason,
		Survivor: fsm.Server{ID: fmt.Sprint("n1.i", 1+h.recoveries), Address: "n1", Voter: true},
	}
}

// skip leaves an index for a no-op or barrier, which the state machine never sees.
func (h *history) skip() { h.index++ }

func (h *history) log(typ raft.LogType, data []byte) *raft.Log {
	h.index++
	return &raft.Log{Index: h.index, Term: 1 + h.index/50, Type: typ, Data: data}
}

// servers logs a configuration: "n1" is a voter, "-n1" a non-voter.
func (h *history) servers(nodes ...string) *raft.Log {
	var c raft.Configuration
	for _, n := range nodes {
		s := raft.Server{Suffrage: raft.Voter}
		if n[0] == '-' {
			n, s.Suffrage = n[1:], raft.Nonvoter
		}
		s.ID, s.Address = raft.ServerID(n+".i1"), raft.ServerAddress(n)
		if n == "n1" {
			s.ID = raft.ServerID(fmt.Sprint("n1.i", 1+h.recoveries))
		}
		c.Servers = append(c.Servers, s)
	}
	return h.log(raft.LogConfiguration, raft.EncodeConfiguration(c))
}

func (h *history) command(c fsm.Command) *raft.Log {
	h.t.Helper()
	data, err := c.AppendBinary(nil)
	if err != nil {
		h.t.Fatalf("encode a command: %v", err)
	}
	return h.log(raft.LogCommand, data)
}

func (h *history) genesis(env gates.Environment) *raft.Log {
	h.t.Helper()
	g := testGenesis(h.t, env, h.rules...)
	if h.governed {
		people(h.t, g)
	}
	if len(h.approvals) > 0 || h.protected || h.retain != nil {
		policy, err := gates.DecodePolicy(g.Policy)
		if err != nil {
			h.t.Fatalf("policy: %v", err)
		}
		policy.Approvals, policy.Retain = append(policy.Approvals, h.approvals...), h.retain
		if h.protected {
			policy.Protect, policy.Teams = []gates.Protection{{What: "agent.exit", If: "a > 1", Approvals: 1}}, []gates.Team{{Name: "sre", Members: []string{"luis"}}}
		}
		policy.SortGovernment()
		g.Policy = policy.Encode()
	}
	document, err := g.Encode()
	if err != nil {
		h.t.Fatalf("genesis: %v", err)
	}
	return h.command(fsm.Command{Genesis: &fsm.GenesisCommand{Rules: h.version, Stamp: h.stamp, Node: "n1", Document: document, LogKey: [32]byte{1, 2, 3}}})
}

func testGenesis(t tb, env gates.Environment, rules ...gates.Rule) *fsm.Genesis {
	t.Helper()
	policy, err := gates.BuiltIn(env)
	if err != nil {
		t.Fatalf("policy: %v", err)
	}
	policy.Rules = append(policy.Rules, rules...)
	// These tests are about the effects of a redaction. Package node tests that a redaction needs
	// approval in production.
	policy.Overrides = slices.DeleteFunc(policy.Overrides, func(o gates.Override) bool { return o.Kind == catalog.KindChainRedact })
	policy.SortGovernment()
	return &fsm.Genesis{
		Format: fsm.GenesisFormat, ChainID: testID, ClusterName: "test",
		Created: time.Unix(1_700_000_000, 0), Environment: string(env), Policy: policy.Encode(),
	}
}

func testDocument(t tb, env gates.Environment, rules ...gates.Rule) []byte {
	t.Helper()
	document, err := testGenesis(t, env, rules...).Encode()
	if err != nil {
		t.Fatalf("genesis: %v", err)
	}
	return document
}

// next returns the stamp of the next batch. Like a leader, tests must evaluate events at the stamp
// of their command, because the counts that rules read may change with the next minute.
func (h *history) next() int64 { return h.stamp + 1000 }

// batch logs events that were evaluated at the given revision.
func (h *history) batch(revision uint64, events ...fsm.Proposal) *raft.Log {
	h.t.Helper()
	h.stamp = h.next()
	return h.command(fsm.Command{Batch: &fsm.Batch{Rules: h.version, Stamp: h.stamp, Node: "n1", Revision: revision, Events: events}})
}

func (h *history) salt() *[chain.SaltSize]byte {
	h.salts++
	return &[chain.SaltSize]byte{byte(h.salts), byte(h.salts >> 8), byte(h.salts >> 16), 7}
}

// judge evaluates a proposal as a leader does: after everything that was applied or proposed so
// far.
func (h *history) judge(v *fsm.View, p *fsm.Proposal) {
	if h.since != v {
		h.ahead, h.since = v.Forecast(nil), v
	}
	p.Verdict = h.ahead.Evaluate(p, h.next())
	h.ahead.Expect(p, h.next())
}

// event returns an event of a kind without a gate.
func (h *history) event(id, payload string) fsm.Proposal {
	return fsm.Proposal{
		Event: chain.Event{
			Workspace: "app", Source: "test:source", ID: id, Kind: "agent.exit", SchemaVersion: 1,
			Payload: []byte(payload), ContentType: "application/json", Salt: h.salt(),
		},
		Principal: h.who,
	}
}

// system returns an event in workspace system, as a node writes it.
func (h *history) system(v *fsm.View, id, kind, payload string) fsm.Proposal {
	p := h.event(id, payload)
	p.Workspace, p.Source, p.Kind, p.Principal = "system", "exonode:test", kind, "n1"
	h.judge(v, &p)
	return p
}

// gated returns an event of a gated kind, with a declared risk and a verdict.
func (h *history) gated(v *fsm.View, id string, risk uint16) fsm.Proposal {
	p := h.event(id, `{"tool":"t"}`)
	p.Kind = "tool.execute"
	if risk > 0 {
		p.DeclaredEffect = &chain.Effect{risk}
	}
	h.judge(v, &p)
	return p
}

// begun returns a replica whose chain has its first three entries.
func begun(t tb, env gates.Environment, rules ...gates.Rule) (*replica, *history) {
	t.Helper()
	h := newHistory(t)
	h.rules = rules
	return h.begin(env), h
}

// begin returns a replica with the first entries of a history.
func (h *history) begin(env gates.Environment) *replica {
	h.t.Helper()
	r := newReplica(h.t, ledgertest.NewMemory())
	r.apply(h.servers("n1"))
	h.skip()
	g, ok := r.apply(h.genesis(env))[0].(*fsm.GenesisResult)
	if !ok || !g.Began || g.Err != nil {
		h.t.Fatalf("genesis: %+v", g)
	}
	return r
}

// verify verifies a replica's chain, and replays its verdicts.
func (r *replica) verify() fsm.ReplayReport {
	r.t.Helper()
	meta := r.store.Meta()
	replay := fsm.NewReplay()
	replay.Lookup, replay.Target, replay.Request = r.store.Find, r.target, r.request
	id, used := testID, make(map[fsm.Use]uint64)
	check := func(e *chain.Entry) error {
		own, about, err := fsm.UsesOf(e)
		for _, use := range slices.Compact([]fsm.Use{own, about}) {
			if first, again := used[use]; again {
				return fmt.Errorf("%+v is used by entry %d", use, first)
			}
			used[use] = e.Header.Sequence
		}
		return cmp.Or(err, replay.Check(e))
	}
	_, err := chain.Verify(context.Background(), source{r.store}, chain.VerifyOptions{
		ChainID: &id, Head: &meta.Head, Root: &meta.Root, Check: check,
	})
	if err != nil {
		r.t.Fatalf("verify: %v", err)
	}
	state, err := r.View().EncodeState()
	if err != nil {
		r.t.Fatalf("state: %v", err)
	}
	if digest, err := replay.StateDigest(); err != nil || digest != chain.StateDigest(state) {
		r.t.Fatalf("the replayed state has digest %v (%v), the node's %v", digest, err, chain.StateDigest(state))
	}
	r.sameByRecords(replay, false)
	r.sameByRecords(replay, true)
	return replay.Report()
}

// sameByRecords compares a full replay with that of a voter, which checks the records in its own
// ledger. If stopped is set, the voter stops every few entries, and resumes.
func (r *replica) sameByRecords(want *fsm.Replay, stopped bool) {
	r.t.Helper()
	replay := fsm.NewReplay()
	for seq := range r.store.Meta().Head.Size {
		rec, err := r.store.Record(seq)
		layout := r.layouts[seq]
		if err == nil && !stopped {
			err = replay.CheckSealed(&rec, &layout)
		} else if err == nil {
			err = replay.CheckSealed(&rec, new(chain.Layout))
		}
		if err == nil && stopped && seq%5 == 0 {
			replay, err = resumed(replay, chain.Head{Size: seq + 1, Hash: chain.HeaderHash(rec.Header), Time: r.header(seq).Time})
		}
		if err != nil {
			r.t.Fatalf("entry %d as a record: %v", seq, err)
		}
	}
	a, errA := replay.StateDigest()
	b, errB := want.StateDigest()
	got, full := replay.Report(), want.Report()
	if stopped { // a resumed replay doesn't count what it checked before
		got, full = fsm.ReplayReport{Entries: got.Entries}, fsm.ReplayReport{Entries: full.Entries}
	}
	if got != full || a != b || errA != nil || errB != nil {
		r.t.Fatalf("by records %+v, state %v (%v), want %+v, %v (%v)", got, a, errA, full, b, errB)
	}
}

// resumed saves a replay and resumes it from the saved copy. If it can't be saved at this entry,
// resumed returns it unchanged.
func resumed(replay *fsm.Replay, head chain.Head) (*fsm.Replay, error) {
	m, err := replay.Manifest(head)
	if errors.Is(err, fsm.ErrUnfinished) {
		return replay, nil
	}
	if err != nil {
		return nil, err
	}
	b, err := m.AppendBinary(nil)
	if err != nil {
		return nil, err
	}
	next, at, err := fsm.ResumeReplay(b)
	if err == nil && at != head {
		err = fmt.Errorf("resumed at %+v, saved at %+v", at, head)
	}
	return next, err
}

// source adapts a store for chain.Verify.
type source struct{ *ledgertest.Memory }

func (s source) Size() uint64 { return s.Meta().Head.Size }

func (s source) Records(_ context.Context, from, to uint64) iter.Seq2[chain.Record, error] {
	return func(yield func(chain.Record, error) bool) {
		for seq := from; seq < to; seq++ {
			if rec, err := s.Record(seq); !yield(rec, err) || err != nil {
				return
			}
		}
	}
}

func testLogger() *slog.Logger { return slog.New(slog.DiscardHandler) }

var testContext = context.Background()

// bubbleSecond waits for a second on the synctest bubble's clock.
func bubbleSecond() { <-time.After(time.Second) }
