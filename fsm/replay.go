package fsm

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/sweeproot"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/facts"
	"github.com/exonode/exonode/gates/fields"
)

// Replay checks a chain against its own rules. It folds the governance state from the entries, and
// evaluates each recorded verdict again. Use its Check as chain.VerifyOptions.Check, from entry 0
// on. It keeps only the folded state in memory.
//
// Replay can't tell whether a principal was who it claimed to be. Without Lookup, it can't detect
// an ID that was used twice either, because that takes an index of all IDs.
type Replay struct {
	// Lookup, if not nil, returns the slot of a key at the end of the chain, for example from a
	// ledger's index. Replay compares each entry with it. That reveals a key with two entries, and
	// a denied event that has an entry of its own.
	Lookup func(chain.Key) (Slot, bool, error)
	// RootAt, if not nil, returns the Merkle root over the first size entries. Replay compares
	// recorded checkpoints with it. chain.Verify makes this check by itself.
	RootAt func(size uint64) (chain.Hash, error)
	// Target, if not nil, returns the header of an earlier entry that a redaction names, or nil if it doesn't know it.
	// Replay checks that no hold or review covered that entry. It only calls Target while one is in force.
	Target func(seq uint64) (*chain.Header, error)
	// Request, if not nil, returns the own payload of a request that Target has returned, or nil if it can't be read.
	// Without it, Replay doesn't notice a hold that covered only the request's event.
	Request func(seq uint64) ([]byte, error)
	// Wrong, if not nil, is called for each entry whose verdict doesn't follow from the chain, or
	// whose event should not have been let in, held back or denied. Check then continues with the
	// recorded outcome. If Wrong is nil, Check returns the error instead.
	Wrong func(seq uint64, err error)
	// Tally, if not nil, gets each chain.tally.begin and chain.tally once it is folded. Replay has no counts, so it leaves
	// the check of a tally's root to its caller.
	Tally func(*chain.Header) error
	// SweepRoot is like Tally, for each sweep's root. It also gets the effect of the earlier sweeps.
	SweepRoot func(*chain.Header, *chain.Expiry) error

	state state
	owner *gates.Owner // owns the meter in state
	time  int64        // of the previous entry
	// recovery is set if the previous entry is a chain.recover. It describes the configuration that
	// must come next.
	recovery *recovery
	// suspension is the payload of the suspension that must come next, or nil.
	suspension []byte
	// calls has the arguments that permits are still to be checked against.
	calls calls
	// part is nil unless the chain has gaps.
	part *part
	// report is the result so far.
	report ReplayReport
	// alike contains the workspace, kind and encoded verdict of events that CheckSealed found to be
	// correct in the current state. key is the buffer in which it builds such keys.
	alike map[string]struct{}
	key   []byte
	// submitters contains the workspace, kind, source and principal of events whose principal may
	// submit them at the given governance revision.
	submitters map[string]struct{}
	revision   uint64
	// These fields are reused to save allocations. CheckSealed decodes into entry. last is the
	// previous event, whose strings most events share.
	entry   chain.Entry
	last    gates.Event
	ungated ungatedCache
	// memo and again belong to evaluatedAgain.
	memo  gates.Memo
	again chain.Verdict
}

// ReplayReport counts what a Replay has checked.
type ReplayReport struct {
	// Signatures counts client signatures that were verified with registered keys.
	Signatures uint64
	// Entries counts folded entries.
	Entries uint64
	// Verdicts counts verdicts that follow from the policy in force at their entry.
	Verdicts uint64
	// Unknown counts verdicts that depend on a request, permit or emergency, but whose event can't
	// be compared with it because the payload is redacted. Everything else in them is correct.
	Unknown uint64
	// Cosigned counts the results of conditions whose payload is redacted. They rest on the voters who checked
	// them before they cosigned. A rule on an erasable subject counts as such a condition, here and in Unrecorded.
	Cosigned uint64
	// Unrecorded counts the results whose payload the chain never had, as for a denied event that is not a call.
	// They rest on the leader.
	Unrecorded uint64
	// Given counts the verdicts whose counts were taken as recorded, since they reach into a gap; see Replay.Limit.
	Given uint64
}

// ErrReplay is wrapped by errors about entries that don't follow from the earlier ones. Either the
// leader that sealed them was at fault, or someone rewrote the chain.
var ErrReplay = errors.New("an entry does not follow from the earlier entries")

func replayError(format string, args ...any) error {
	return fmt.Errorf("fsm: %w: "+format, append([]any{ErrReplay}, args...)...)
}

// NewReplay returns a Replay that starts at entry 0.
func NewReplay() *Replay { return &Replay{state: newState(), owner: new(gates.Owner)} }

// Report returns what has been checked so far.
func (r *Replay) Report() ReplayReport { return r.report }

// StateDigest returns the digest of the folded state, as in manifests.
func (r *Replay) StateDigest() (chain.Hash, error) { return r.state.digest() }

// Check checks and folds the next entry.
func (r *Replay) Check(e *chain.Entry) error {
	h := &e.Header
	payload := payloadIn(e)
	if n := len(h.Causes); n > 0 && h.Causes[n-1] >= h.Sequence {
		return replayError("entry %d names entry %d as a cause", h.Sequence, h.Causes[n-1])
	}
	if err := checkFirst(h); err != nil {
		return err
	}
	if err := checkReserved(h); err != nil {
		return err
	}
	about, err := subjectOf(h, payload)
	if err != nil {
		return replayError("entry %d: %w", h.Sequence, err)
	}
	if r.part != nil {
		if err := r.checkRevision(h); err != nil {
			return err
		}
		if !r.part.contains(h.Sequence) {
			return r.foldOutside(e, about)
		}
	}
	wrong := r.checkEvent(e, about, payload)
	if wrong != nil && r.Wrong == nil {
		return wrong
	}
	if err := r.fold(e, about, payload); err != nil {
		return cmp.Or(wrong, err)
	}
	if wrong != nil {
		r.Wrong(h.Sequence, wrong)
	}
	r.follow(h, about)
	r.calls.follow(e)
	r.report.Entries++
	r.time = h.Time
	return nil
}

// fold checks what the state depends on, and folds the entry.
func (r *Replay) fold(e *chain.Entry, about subject, payload []byte) error {
	h := &e.Header
	if err := r.checkSealed(h, payload); err != nil {
		return err
	}
	if err := r.checkSlot(h, about); err != nil {
		return err
	}
	if err := r.foldPart(fact{header: h, hash: e.Hash, payload: payload, owner: r.owner}); err != nil {
		return err
	}
	if r.Tally != nil && isOfTally(h) {
		return r.Tally(h)
	}
	if r.SweepRoot != nil && sweeproot.Is(h) {
		return r.SweepRoot(h, r.state.gates.Expiry())
	}
	return r.checkRoot(h, payload)
}

// maxAlike and maxSubmitters limit the sizes of Replay.alike and Replay.submitters.
const (
	maxAlike      = 1 << 10
	maxSubmitters = 1 << 14
)

// CheckSealed is like Check, for a record whose bytes were already verified, as in a node's own ledger. Most events have
// the same verdict as others of their kind. Once such a verdict was found to be correct, CheckSealed doesn't evaluate it
// again until the state changes. It doesn't parse the header if the layout from its sealing says where the fields are.
func (r *Replay) CheckSealed(rec *chain.Record, layout *chain.Layout) error {
	o, ordinary := layout.Outline(rec.Header)
	// Check handles the first entries, and all that a recovery, a suspension, Lookup or Wrong
	// requires.
	ordinary = ordinary && string(o.Workspace) != catalog.SystemWorkspace && r.report.Entries > 2 && r.recovery == nil && r.suspension == nil && r.Lookup == nil && r.Wrong == nil
	ordinary = ordinary && string(o.Kind) != catalog.KindGovernanceCall
	ordinary = ordinary && r.submitted(&o) && r.namesInPlace(rec, &o) // if not, Check returns the reason
	// With a gate, rules and permits may depend on more of the event than the key below contains.
	if ordinary && o.Verdict != nil && !r.state.gates.Plain() {
		ordinary = false
		if r.evaluatedAgain(&o) {
			return nil
		}
	}
	if ordinary {
		// Workspaces and kinds contain no zero bytes.
		r.key = append(append(append(append(append(r.key[:0], o.Workspace...), 0), o.Kind...), 0), o.Verdict...)
		if _, found := r.alike[string(r.key)]; found {
			r.report.Entries++
			if o.Verdict != nil {
				r.report.Verdicts++
			}
			r.time = o.Time
			return nil
		}
	}
	var err error
	if r.entry, err = decodeFor(rec); err != nil {
		return err
	}
	unknown := r.report.Unknown
	e := &r.entry
	if err := r.Check(e); err != nil {
		return err
	}
	switch {
	case e.Header.Workspace == catalog.SystemWorkspace, len(r.alike) == maxAlike:
		clear(r.alike)
	case ordinary && r.report.Unknown == unknown && gates.BasisOf(e.Header.Verdict) == (gates.Basis{}):
		if r.alike == nil {
			r.alike = make(map[string]struct{})
		}
		r.alike[string(r.key)] = struct{}{}
	}
	return nil
}

// submitted reports whether the principal of an ordinary event may submit it, and remembers if so.
// A principal can't lose this right without a new governance revision: until then, suspensions can
// only expire.
func (r *Replay) submitted(o *chain.Outline) bool {
	if len(o.OnBehalfOf) > 0 {
		return false
	}
	if r.state.gates.Open() {
		return true
	}
	if now := r.state.gates.Revision(); r.revision != now || len(r.submitters) == maxSubmitters {
		r.submitters = make(map[string]struct{})
		r.revision = now
	}
	r.key = r.key[:0]
	for _, text := range [...][]byte{o.Workspace, o.Kind, o.Source, o.Principal} { // none contains a zero byte
		r.key = append(append(r.key, text...), 0)
	}
	if _, found := r.submitters[string(r.key)]; found {
		return true
	}
	e := gates.Event{Workspace: string(o.Workspace), Kind: string(o.Kind), Source: string(o.Source), Principal: string(o.Principal)}
	if r.state.gates.Submitted(&e) != nil {
		return false
	}
	r.submitters[string(r.key)] = struct{}{}
	return true
}

// evaluatedAgain evaluates an ordinary event again, without decoding the rest of its entry. It returns
// false and changes nothing if the result differs from the recorded verdict, or if the verdict
// has facts or affects more than the meter. Check then handles the entry.
func (r *Replay) evaluatedAgain(o *chain.Outline) bool {
	e := &r.last
	for _, f := range [...]struct {
		text *string
		now  []byte
	}{
		{&e.Workspace, o.Workspace}, {&e.Source, o.Source}, {&e.Kind, o.Kind}, {&e.Subject, o.Subject},
		{&e.Principal, o.Principal}, {&e.Credential, o.Credential},
	} {
		if *f.text != string(f.now) {
			*f.text = string(f.now)
		}
	}
	e.Declared = o.Declared
	e.Time = o.Time
	e.ErasableSubject = r.state.policyErasesNames()
	v := &r.again
	gated, err := r.memo.Verdict(&r.state.gates, e, v)
	if err != nil || !gated || v.Decision > chain.Warn || facts.Of(v) != "" || r.state.gates.MustSign(*e) || hasCriticalRule(v) {
		return false
	}
	if !v.Matches(o.Verdict) {
		return false
	}
	r.state.count(r.owner, e.Workspace, e.Principal, v, o.Time)
	r.report.Entries++
	r.report.Verdicts++
	r.time = o.Time
	return true
}

// decodeFor decodes the parts of a record that a replay needs. It skips the payload unless the
// entry is in workspace system, is signed, has facts, erasable names or a call's arguments, or was let in by a request, permit or emergency.
func decodeFor(rec *chain.Record) (chain.Entry, error) {
	e := chain.Entry{Record: *rec}
	if err := e.Header.UnmarshalBinary(rec.Header); err != nil {
		return e, err
	}
	if e.Header.Workspace != catalog.SystemWorkspace && e.Header.ClientKeyID == "" && gates.BasisOf(e.Header.Verdict) == (gates.Basis{}) &&
		facts.Of(e.Header.Verdict) == "" && e.Header.Kind != catalog.KindGovernanceCall && !rec.HasNames() {
		return e, nil
	}
	return rec.Check()
}

// isAct reports whether an entry is an act of a kind.
func isAct(h *chain.Header, kind string) bool {
	return h.Workspace == catalog.SystemWorkspace && h.Kind == kind
}

// isOfTally reports whether an entry is one of the two of a tally.
func isOfTally(h *chain.Header) bool {
	return isAct(h, catalog.KindChainTallyBegin) || isAct(h, catalog.KindChainTally)
}

// payloadIn returns an entry's payload, or nil if it is redacted.
func payloadIn(e *chain.Entry) []byte {
	if e.Envelope == nil {
		return nil
	}
	return e.Envelope.Payload
}

// checkFirst checks that the chain starts with the right kinds of entries.
func checkFirst(h *chain.Header) error {
	first := []string{catalog.KindChainGenesis, catalog.KindClusterConfig, catalog.KindGovernanceGenesis}
	if h.Sequence < uint64(len(first)) && !isAct(h, first[h.Sequence]) {
		return replayError("entry %d is %s, want %s", h.Sequence, h.Kind, first[h.Sequence])
	}
	return nil
}

// checkReserved checks that entries which only the state machine seals have its sources, and that
// no other entries do. Someone who rewrites the chain controls every field, so a source proves
// nothing. The checks for each of these kinds verify the rest of the entry.
func checkReserved(h *chain.Header) error {
	act := gates.ActOf(h.Workspace, h.Kind)
	if h.Workspace == catalog.SystemWorkspace && h.Source != act.Source && (act.By == gates.Machine || reserved(h.Source, h.Kind)) {
		return replayError("entry %d is a %s from source %s: %w", h.Sequence, h.Kind, h.Source, ErrSealedHere)
	}
	return nil
}

// subject is the event that an entry's verdict is about.
type subject struct {
	key  chain.Key
	kind string
	// state is the state that the entry gives the key.
	state SlotState
}

func subjectOf(h *chain.Header, payload []byte) (subject, error) {
	s := subject{key: h.Key(), kind: h.Kind, state: Sealed}
	switch {
	case isAct(h, catalog.KindGovernanceDeny):
		s.state = Denied
	case isAct(h, catalog.KindGovernanceEscalate):
		s.state = Pending
	default:
		return s, nil
	}
	m := fields.Read(payload)
	s.key = chain.Key{Workspace: m.Text("workspace"), Source: m.Text("source"), ID: m.Text("id")}
	s.kind = m.Text("kind")
	return s, m.Err
}

// checkSubmitter checks that an event's principal was allowed to submit it. It skips approved
// events that were denied because they could no longer be let in.
func (r *Replay) checkSubmitter(h *chain.Header, about subject) error {
	if h.OnBehalfOf != "" {
		return replayError("entry %d: %w", h.Sequence, errOnBehalf)
	}
	if about.state == Denied && gates.BasisOf(h.Verdict).Request != 0 {
		return nil
	}
	e := eventOf(h, about)
	if err := r.state.gates.Submitted(&e); err != nil {
		return replayError("entry %d: %w", h.Sequence, err)
	}
	return nil
}

// checkVerdict evaluates an event again, in the state before its entry. This is correct even though
// the leader evaluated it earlier: if the governance revision had changed since, the event would
// have been stale.
func (r *Replay) checkVerdict(entry *chain.Entry, about subject) error {
	h := &entry.Header
	v := entry.Header.Verdict
	if v == nil && h.Workspace != catalog.SystemWorkspace && r.ungated.has(&r.state.gates, h.Workspace, h.Kind) {
		return nil
	}
	e := eventOf(h, about)
	if v == nil {
		if gate := r.state.gates.GateOf(e); about.state != Sealed || gate != "" {
			return replayError("entry %d has no verdict, though %s requires one from gate %s", h.Sequence, about.kind, gate)
		}
		return nil
	}
	wanted := map[SlotState]bool{
		Sealed:  v.Decision == chain.Permit || v.Decision == chain.Warn || v.Decision == chain.Emergency,
		Denied:  v.Decision == chain.Deny,
		Pending: v.Decision == chain.Escalate,
	}
	if !wanted[about.state] {
		return replayError("entry %d is %s with decision %d", h.Sequence, h.Kind, v.Decision)
	}
	switch v.Profile {
	case gates.Profile, gates.RulesProfile, gates.PermitProfile:
	default:
		// Don't skip unknown profiles: a leader could seal anything under a name that nobody knows.
		return replayError("entry %d has a verdict of profile %q, which this version does not know", h.Sequence, v.Profile)
	}
	e.Declared = v.Declared
	e.ErasableSubject = r.state.gates.ErasesNames(e.Workspace, e.Kind)
	if r.subjectGone(entry, about) {
		e.WithoutSubject = v
		r.countRulesOnSubject(v, about)
	}
	read, err := r.calls.evaluated(entry, about, &e, r.state.gates.Rules())
	if err != nil {
		return replayError("entry %d: %w", h.Sequence, err)
	}
	if read.payload != nil {
		e.Facts = r.state.gates.FactsOf(read.event, read.payload)
	} else if v.Request == 0 && read.redacted { // otherwise, they are the request's
		r.report.Cosigned += uint64(e.Facts.Results())
	} else if v.Request == 0 {
		r.report.Unrecorded += uint64(e.Facts.Results())
	}
	var again chain.Verdict
	gated := true
	state := r.stateFor(h)
	if v.Request != 0 {
		again, err = state.Grant(e, v.Request)
	} else {
		again, gated, err = state.Verdict(e, r.permitOf(entry, &e))
	}
	switch {
	case err != nil:
		return replayError("entry %d: %w", h.Sequence, err)
	case !gated:
		return replayError("entry %d has a verdict, though %s has no gate", h.Sequence, about.kind)
	}
	want := &again
	if v.Request != 0 && about.state == Denied && want.Decision != chain.Deny {
		want = refused(want) // the event had no effect, so the reason isn't checked
	}
	if !sameVerdict(want, v) {
		return replayError("entry %d has a verdict that does not follow from the policy: %s", h.Sequence, differences(verdictText(v), verdictText(want)))
	}
	if gates.IsPermit(h.Workspace, h.Kind) && h.Kind != permitKind(v) {
		return replayError("entry %d is a %s, but its verdict requires a %s", h.Sequence, h.Kind, permitKind(v))
	}
	payloadGone := entry.Envelope == nil && gates.BasisOf(v) != (gates.Basis{})
	permitWithheld := r.part != nil && r.part.withheld[v.Permit] != nil
	if payloadGone || permitWithheld {
		r.report.Unknown++
		return nil
	}
	r.report.Verdicts++
	return nil
}

// permitOf returns the permit that an entry's verdict names, or nil if its event may not use it. If
// the verdict names none, the policy alone decided. It doesn't matter whether the event could have
// used a permit.
func (r *Replay) permitOf(entry *chain.Entry, e *gates.Event) *gates.OpenPermit {
	h := &entry.Header
	b := gates.BasisOf(entry.Header.Verdict)
	seq := max(b.Permit, b.Emergency)
	if seq == 0 || !slices.Contains(h.Causes, seq) {
		return nil
	}
	p := r.state.gates.PermitOf(seq, e)
	if p == nil && r.part != nil {
		return r.part.withheldPermit(h.Verdict, e)
	}
	if p == nil || entry.Envelope == nil {
		return p
	}
	event, err := eventIn(entry, subject{state: Sealed})
	if err != nil || !r.state.binds(p, &event) {
		return nil
	}
	return p
}

// eventOf returns the event that an entry's verdict is about, in the form that gates evaluate. The
// declared effect is left out.
func eventOf(h *chain.Header, about subject) gates.Event {
	return gates.Event{
		Workspace: about.key.Workspace, Source: about.key.Source, ID: about.key.ID, Kind: about.kind, Subject: h.Subject,
		Principal: h.Principal, Credential: h.Credential, SignedBy: h.ClientKeyID, Time: h.Time, Facts: facts.Of(h.Verdict),
	}
}

func sameVerdict(a, b *chain.Verdict) bool {
	return a.Gate == b.Gate && a.Decision == b.Decision && a.Revision == b.Revision &&
		a.PolicyHash == b.PolicyHash && sameEffect(a.Declared, b.Declared) && a.Effective == b.Effective &&
		slices.Equal(a.Rules, b.Rules) && slices.Equal(a.Counts, b.Counts) && a.Profile == b.Profile &&
		slices.Equal(a.Reasons, b.Reasons) && gates.BasisOf(a) == gates.BasisOf(b)
}

// checkSealed checks configurations and recoveries, which the state machine seals by itself.
func (r *Replay) checkSealed(h *chain.Header, payload []byte) error {
	forced := r.recovery
	r.recovery = nil
	switch {
	case isAct(h, catalog.KindClusterConfig):
		return r.checkConfig(h, payload, forced)
	case forced != nil:
		return replayError("entry %d is %s, but a %s must be followed by the configuration that it forces", h.Sequence, h.Kind, catalog.KindChainRecover)
	case isAct(h, catalog.KindChainRecover):
		return r.checkRecover(h, payload)
	}
	return nil
}

// checkUnsubmitted checks the fields of an entry that no node submitted. back is how far the entry sets the
// time back.
func (r *Replay) checkUnsubmitted(h *chain.Header, back int64) error {
	switch {
	case h.SealingNode != "" || h.Principal != gates.ClusterPrincipal || h.Source != gates.SourceCluster || h.RaftIndex == 0:
		return replayError("entry %d: a node submitted a %s, which only the cluster itself writes", h.Sequence, h.Kind)
	case h.Time != r.time+1-back:
		return replayError("entry %d: its time does not follow from the time of the previous entry", h.Sequence)
	}
	return nil
}

func (r *Replay) checkConfig(h *chain.Header, payload []byte, forced *recovery) error {
	c, flagged, err := parseConfigPayload(payload)
	if err != nil {
		return replayError("entry %d: %w", h.Sequence, err)
	}
	if err := r.checkUnsubmitted(h, 0); err != nil {
		return err
	}
	causes, wantFlagged := r.state.explain(&c)
	if !slices.Equal(causes, h.Causes) || flagged != wantFlagged {
		return replayError("entry %d: its causes are entries %v (flagged: %v), want %v (%v)",
			h.Sequence, h.Causes, flagged, causes, wantFlagged)
	}
	if forced != nil && (c.RaftIndex != forced.index || len(c.Servers) != 1 || !c.Servers[0].Voter || NodeID(c.Servers[0].ID) != forced.survivor) {
		return replayError("entry %d: the recovery before it leaves node %s as the only voter, but it has %v", h.Sequence, forced.survivor, c.Servers)
	}
	return nil
}

// recovery is what a chain.recover entry says about the configuration that comes next.
type recovery struct {
	index    uint64
	survivor string
}

// checkRecover checks that a recovery may start its epoch, and that it gives up all nodes but one, or
// all of them for a restore.
func (r *Replay) checkRecover(h *chain.Header, payload []byte) error {
	recovered, err := ReadRecovered(h, payload)
	if err != nil {
		return replayError("entry %d: %w", h.Sequence, err)
	}
	if err := r.checkUnsubmitted(h, recovered.Ahead.By); err != nil {
		return err
	}
	survivors := r.state.config.nodes()
	err = r.state.checkEpoch(h.Epoch)
	if recovered.Founder != "" {
		survivors = []string{recovered.Founder}
		err = r.state.checkRestore(recovered.Founder, h.Epoch, recovered.LogKey)
	}
	if err != nil {
		return replayError("entry %d: %w", h.Sequence, err)
	}
	if h.ID != recoverID(h.Epoch) {
		return replayError("entry %d: a recovery that starts epoch %d has the wrong id %s", h.Sequence, h.Epoch, h.ID)
	}
	for _, id := range survivors {
		if slices.Equal(recovered.Lost, r.state.config.Others(id)) {
			r.recovery = &recovery{h.RaftIndex, id}
			return nil
		}
	}
	return replayError("entry %d: a recovery drops nodes %v of %v, want all but one", h.Sequence, recovered.Lost, r.state.config.nodes())
}

// checkSlot compares an entry with the index of keys.
func (r *Replay) checkSlot(h *chain.Header, about subject) error {
	if r.Lookup == nil {
		return nil
	}
	keys := []subject{{key: h.Key(), state: Sealed}, about}
	if about.key == h.Key() {
		keys = keys[1:]
	}
	for _, k := range keys {
		want := k.state
		slot, found, err := r.Lookup(k.key)
		if err != nil {
			return fmt.Errorf("fsm: look up the key of entry %d: %w", h.Sequence, err)
		}
		if found && want == Pending && slot.Sequence > h.Sequence {
			continue // the request was decided later
		}
		if !found || slot.State != want || slot.Sequence != h.Sequence {
			return replayError("entry %d: the index has its key, or the key of its event, at entry %d in state %d",
				h.Sequence, slot.Sequence, slot.State)
		}
	}
	return nil
}
