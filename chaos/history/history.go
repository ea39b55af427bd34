// Package history contains the record of a run: what the clients of a cluster did and saw during
// faults, and the final state of its nodes. The checkers and the report use nothing else.
//
// The package contains only data. Times are durations since the start of the run, measured with one
// monotonic clock in the recording process. The package must not know who records the history: that
// may be a workload against a lab or another cluster, or the simulation.
package history

import (
	"bytes"
	"sync"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
)

// Kind is the kind of an operation.
type Kind string

// The kinds of operations.
const (
	Append Kind = "append" // one event, alone or on a stream
	Head   Kind = "head"   // reads the chain's head
	Lookup Kind = "lookup" // finds the entry with a key
	Get    Kind = "get"    // reads an entry
	Member Kind = "member" // changes the cluster: join, leave, remove, transfer
	// Checkpoint reads the newest final checkpoint. Size and Root are those of the checkpoint.
	Checkpoint Kind = "checkpoint"
	// Erase deletes the payloads of all events with the actor in Names.
	Erase Kind = "erase"

	// The following operations leave an entry in workspace system. Sequence identifies it.

	Redact    Kind = "redact"    // deletes the payload of entry Target
	Hold      Kind = "hold"      // places a legal hold
	Release   Kind = "release"   // releases a legal hold
	Rotate    Kind = "rotate"    // rotates the log's signing key
	Emergency Kind = "emergency" // admits an event that would otherwise wait for approval
	Review    Kind = "review"    // closes the review of an emergency
	Veto      Kind = "veto"      // ends a request
	Amend     Kind = "amend"     // changes the policy
	Revoke    Kind = "revoke"    // revokes a role
)

// Kinds are all kinds.
func Kinds() []Kind {
	return []Kind{Append, Head, Lookup, Get, Checkpoint, Member, Redact, Hold, Release, Rotate, Emergency, Review, Veto, Amend, Revoke, Erase}
}

// Consistency is the requested consistency level of a read.
type Consistency string

// The consistency levels.
const (
	Linearizable Consistency = "linearizable"
	Session      Consistency = "session"
	Stale        Consistency = "stale"
)

// Outcome is the outcome of an operation, as far as its client knows it.
type Outcome string

// The outcomes.
const (
	OK Outcome = "ok"
	// Failed means that the operation certainly had no effect.
	Failed Outcome = "failed"
	// Unknown means that the operation may have had an effect, or may still have one.
	Unknown Outcome = "unknown"
)

// Operator is the Client of operations outside the workload.
const Operator = -1

// Disbelieved is the Code of an operation whose result failed the client's own checks.
const Disbelieved = "disbelieved"

// Op is an operation, as its client saw it.
type Op struct {
	// Client is the number of the client. Its operations follow each other, except for those on a
	// stream, which overlap.
	Client int `json:"client"`
	// Node is the name of the requested node, or "" if the client chose one.
	Node string `json:"node,omitempty"`
	Kind Kind   `json:"kind"`
	// Stream reports that an append was sent on a stream.
	Stream bool `json:"stream,omitempty"`
	// Call is the start of the operation, and Return its end. If it never ended, Return is the end
	// of the run.
	Call    time.Duration `json:"call"`
	Return  time.Duration `json:"return"`
	Outcome Outcome       `json:"outcome"`
	// Code is the API's error code, unless the outcome is OK.
	Code string `json:"code,omitempty"`

	// Key is the event's key for Append and Lookup.
	Key chain.Key `json:"key,omitzero"`
	// Consistency is the level of a read.
	Consistency Consistency `json:"consistency,omitempty"`
	// Found reports whether a Lookup found an entry.
	Found bool `json:"found,omitempty"`
	// Sequence and Hash are those of the entry, for a successful Append, Lookup or Get. Duplicate
	// reports that the event of an Append was already in the chain.
	Sequence  uint64     `json:"sequence,omitempty"`
	Hash      chain.Hash `json:"hash,omitzero"`
	Duplicate bool       `json:"duplicate,omitempty"`
	// SignedBy is the key that signed the event of an Append, or "". Content is the event's
	// ContentOf.
	SignedBy string     `json:"signed_by,omitempty"`
	Content  chain.Hash `json:"content,omitzero"`
	// Target is the entry that a Redact deletes. Redacted reports that a Get returned an entry
	// without its payload.
	Target   uint64 `json:"target,omitempty"`
	Redacted bool   `json:"redacted,omitempty"`
	// Names are those that an Append sent, a Get returned, or an Erase selected.
	Names Names `json:"names,omitzero"`
	// Partial reports that an Erase said that it left payloads, as under a legal hold.
	Partial bool `json:"partial,omitempty"`
	// Size, HeadHash and Root are the result of a Head. Root is zero if it wasn't returned.
	Size     uint64     `json:"size,omitempty"`
	HeadHash chain.Hash `json:"head_hash,omitzero"`
	Root     chain.Hash `json:"root,omitzero"`
}

// Delivery is an entry that a watch delivered.
type Delivery struct {
	Watch    int           `json:"watch"`
	At       time.Duration `json:"at"`
	Sequence uint64        `json:"sequence"`
	Hash     chain.Hash    `json:"hash"`
}

// Watch is a watch of all entries. It remains the same watch if it is resumed after a failure.
type Watch struct {
	ID int `json:"id"`
	// From is the first requested sequence. The watch was stopped after it had delivered all
	// entries before Until.
	From, Until uint64
	// Disbelieved describes the first few messages that failed the client's own checks.
	Disbelieved []string `json:"disbelieved,omitempty"`
}

// Fault is an injected fault or a repair.
type Fault struct {
	At time.Duration `json:"at"`
	// Kind is the name in scenarios: partition, kill, disk and so on. heal is a repair.
	Kind string `json:"kind"`
	// Text describes the fault for people: "n1 and n2 cut from n3, n4 and n5".
	Text string `json:"text"`
	// Nodes are the affected nodes.
	Nodes []string `json:"nodes,omitempty"`
	// ID numbers the faults from 1, if it is recorded when they are healed. Mends is the ID of the
	// fault that a heal ends, or 0 if it ends all.
	ID    int `json:"id,omitempty"`
	Mends int `json:"mends,omitempty"`
	// Moment marks an instantaneous fault, such as a transfer of leadership.
	Moment bool `json:"moment,omitempty"`
	// Effect is nil if the fault needs no measurement, like a kill.
	Effect *Effect `json:"effect,omitempty"`
}

// Missed is a planned fault that didn't happen.
type Missed struct {
	At time.Duration `json:"at"`
	// Text is the action as in the scenario. Why is what prevented it.
	Text string `json:"text"`
	Why  string `json:"why"`
	// Reason is the reason for programs.
	Reason Reason `json:"reason"`
}

// Reason is why a planned fault didn't happen.
type Reason string

// The reasons.
const (
	NotDone Reason = "not-done" // it could not be carried out
	// NeverReached means that no node reached the crash point.
	NeverReached Reason = "never-reached"
	// Busy means that another fault, a repair or a membership change was in the way.
	Busy Reason = "busy"
)

// Sample is the state of the cluster at one moment.
type Sample struct {
	At time.Duration `json:"at"`
	// Nodes are the nodes of the lab, in order.
	Nodes []NodeSample `json:"nodes"`
	// Cut maps each node to the nodes that don't receive what it sends, as far as the lab has measured. Here and in Bad, "app"
	// stands for the clients of the API.
	Cut map[string][]string `json:"cut,omitempty"`
	// Bad maps each node to the nodes that receive what it sends late, out of order or slowly.
	Bad map[string][]string `json:"bad,omitempty"`
}

// NodeSample is the state of a node in a Sample.
type NodeSample struct {
	Name string `json:"name"`
	// Up reports that the process is running and not paused.
	Up bool `json:"up"`
	// Paused reports that the process is paused.
	Paused bool `json:"paused,omitempty"`
	// Answered reports that the node returned the other fields in time.
	Answered bool `json:"answered,omitempty"`
	// Leads reports that the node claims to be the leader.
	Leads   bool   `json:"leads,omitempty"`
	Leader  string `json:"leader,omitempty"` // its name in the lab
	Term    uint64 `json:"term,omitempty"`
	Size    uint64 `json:"size,omitempty"`
	Applied uint64 `json:"applied,omitempty"`
	// NotReady says why the node isn't ready, and Warning is a problem that it reports. Each may be "".
	NotReady string `json:"not_ready,omitempty"`
	Warning  string `json:"warning,omitempty"`
}

// Entry is an entry of the final chain.
type Entry struct {
	Sequence uint64     `json:"sequence"`
	Hash     chain.Hash `json:"hash"`
	Key      chain.Key  `json:"key"`
	Kind     string     `json:"kind"`
	Time     int64      `json:"time"` // Unix nanoseconds
	// Verdict is the verdict of an entry that a gate held back, or that a request, a permit or an
	// emergency admitted. It is nil for other entries.
	Verdict *chain.Verdict `json:"verdict,omitempty"`
	// SignedBy is the key of the client's signature, or "".
	SignedBy string `json:"signed_by,omitempty"`
	// Redacted reports that the payload was deleted.
	Redacted bool `json:"redacted,omitempty"`
	// Content is the ContentOf of the entry's event. It is zero if the payload is missing.
	Content chain.Hash `json:"content,omitzero"`
	// Names are those that a reader gets. NameInHeader reports that the header's bytes contain NameMark.
	Names        Names `json:"names,omitzero"`
	NameInHeader bool  `json:"name_in_header,omitempty"`
	// Payload is nil outside workspace system.
	Payload []byte `json:"payload,omitempty"`
}

// EntryOf returns the parts of a decoded record that checkers use. A run has millions of entries.
func EntryOf(r *chain.Record, h *chain.Header, hash chain.Hash, payload []byte) Entry {
	e := Entry{Sequence: h.Sequence, Hash: hash, Key: h.Key(), Kind: h.Kind, Time: h.Time, SignedBy: h.ClientKeyID}
	if v := h.Verdict; v != nil && (v.Decision == chain.Escalate || v.Request|v.Permit|v.Emergency != 0) {
		e.Verdict = v
	}
	e.Redacted = Redacted(r, h)
	e.Names = NamesIn(h)
	e.NameInHeader = bytes.Contains(r.Header, []byte(NameMark))
	if r.Envelope != nil {
		e.Content = ContentOf(eventOf(h, payload))
	}
	if h.Workspace == catalog.SystemWorkspace {
		e.Payload = payload
	}
	return e
}

// ContentOf returns a digest of everything that a client sets in its event, except for the
// signature. An entry with another digest contains another event.
func ContentOf(e chain.Event) chain.Hash {
	e.SetDefaults()
	e.Salt = new([chain.SaltSize]byte)
	e.ClientKeyID = ""
	digest, _ := chain.EventDigest(chain.ID{}, 0, &e) // it has a salt
	return digest
}

// eventOf returns the event in an entry.
func eventOf(h *chain.Header, payload []byte) chain.Event {
	e := chain.Event{
		Workspace: h.Workspace, Source: h.Source, ID: h.ID, Kind: h.Kind, Subject: h.Subject,
		Payload: payload, ContentType: h.Envelope.ContentType, DataSchema: h.Envelope.DataSchema,
		Causes: h.Causes, Priority: h.Priority, ClientTime: h.ClientTime, Extensions: h.Extensions,
	}
	if h.Verdict != nil {
		e.DeclaredEffect = h.Verdict.Declared
	}
	return e
}

// Redacted reports whether an entry's payload was deleted. For a request, this is the payload of
// the pending event.
func Redacted(r *chain.Record, h *chain.Header) bool {
	if h.Workspace == catalog.SystemWorkspace && h.Kind == catalog.KindGovernanceEscalate {
		return r.Beside == nil
	}
	return r.Envelope == nil
}

// Replica is the final state of a node.
type Replica struct {
	Node string `json:"node"`
	Size uint64 `json:"size"`
	// Hash and Root are those at the size that was compared for all nodes.
	Hash chain.Hash `json:"hash"`
	Root chain.Hash `json:"root"`
	// Digest covers all headers and envelopes up to that size.
	Digest chain.Hash `json:"digest"`
	// Verdicts is the number of verdicts that were evaluated again.
	Verdicts uint64 `json:"verdicts"`
	// Problems are the findings of the verification.
	Problems []string `json:"problems,omitempty"`
	// Inspected reports that the node's files were verified after it had stopped. Damage are the findings.
	Inspected bool     `json:"inspected,omitempty"`
	Damage    []string `json:"damage,omitempty"`
}

// Final is the state of the nodes after everything was healed.
type Final struct {
	// Size is the compared size of all replicas.
	Size     uint64    `json:"size"`
	Replicas []Replica `json:"replicas"`
	// Members are the nodes in the cluster's own configuration. All of them must be among the
	// replicas.
	Members []string `json:"members,omitempty"`
	// Troubles are problems after everything was healed, such as nodes that don't serve again or a
	// last event that isn't accepted. The other fields then contain what could still be read.
	Troubles []string `json:"troubles,omitempty"`
	// Overwritten lists the objects in the archive that a clone or a rolled-back cluster wrote, although the archive had a
	// checkpoint that it lacked.
	Overwritten []string `json:"overwritten,omitempty"`
	// Unchecked lists what could not be checked, by the name of the checker. Its verdict contains
	// these notes.
	Unchecked map[string][]string `json:"unchecked,omitempty"`
	// Entries are the entries below Size, in order, as read from one node.
	Entries []Entry `json:"-"`
	// RootAt returns the root over the first n entries.
	RootAt func(n uint64) (chain.Hash, error) `json:"-"`
}

// History is the record of a run.
type History struct {
	// Length is the duration of the run, without the final checks.
	Length     time.Duration `json:"length"`
	Ops        []Op          `json:"-"`
	Watches    []Watch       `json:"watches"`
	Deliveries []Delivery    `json:"-"`
	Faults     []Fault       `json:"faults"`
	// Planned is the number of faults in the schedule, or 0 without a schedule. Missed are those
	// that didn't happen.
	Planned int      `json:"planned,omitempty"`
	Missed  []Missed `json:"missed,omitempty"`
	// Expectations are what the scenario demands of its faults.
	Expectations []Expectation `json:"expectations,omitempty"`
	// Idle lists the checkers that may have no data, since the workload produced none for them.
	Idle    []string `json:"idle,omitempty"`
	Samples []Sample `json:"-"`
	// Site is nil unless the run has lost its site.
	Site *SiteLoss `json:"site,omitempty"`
}

// Recorder records a History. Its methods are safe for concurrent use.
type Recorder struct {
	began time.Time

	mu sync.Mutex // guards h
	h  History
}

// NewRecorder starts a history at the current time.
func NewRecorder() *Recorder { return &Recorder{began: time.Now()} }

// Now returns the time since the start of the run.
func (r *Recorder) Now() time.Duration { return time.Since(r.began) }

func (r *Recorder) locked(change func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change()
}

// Op adds an operation that has ended, or whose client has stopped waiting.
func (r *Recorder) Op(op Op) { r.locked(func() { r.h.Ops = append(r.h.Ops, op) }) }

// Watched adds a watch that has ended.
func (r *Recorder) Watched(w Watch) { r.locked(func() { r.h.Watches = append(r.h.Watches, w) }) }

// Delivered adds an entry that a watch delivered now.
func (r *Recorder) Delivered(watch int, sequence uint64, hash chain.Hash) {
	at := r.Now()
	r.locked(func() {
		r.h.Deliveries = append(r.h.Deliveries, Delivery{Watch: watch, At: at, Sequence: sequence, Hash: hash})
	})
}

// Fault adds a fault or repair at the current time. It returns the fault's ID, which it sets unless
// the fault is instantaneous or a repair.
func (r *Recorder) Fault(f Fault) int {
	f.At = r.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	if !f.Moment && f.Mends == 0 {
		f.ID = len(r.h.Faults) + 1
	}
	r.h.Faults = append(r.h.Faults, f)
	return f.ID
}

// Plan records the number of planned faults.
func (r *Recorder) Plan(faults int) { r.locked(func() { r.h.Planned = faults }) }

// Idle records the checkers for which the workload produces no data.
func (r *Recorder) Idle(checkers []string) { r.locked(func() { r.h.Idle = checkers }) }

// Missed adds a planned fault that didn't happen.
func (r *Recorder) Missed(m Missed) {
	m.At = r.Now()
	r.locked(func() { r.h.Missed = append(r.h.Missed, m) })
}

// Sample adds the state of the cluster.
func (r *Recorder) Sample(s Sample) { r.locked(func() { r.h.Samples = append(r.h.Samples, s) }) }

// Peek returns the operations so far. The caller must not change them.
func (r *Recorder) Peek() []Op {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.h.Ops
}

// End returns the history. Don't add anything afterwards.
func (r *Recorder) End() *History {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.h.Length = r.Now()
	return &r.h
}

// Verdict is the result of a checker.
type Verdict struct {
	// Name is the name of the checker.
	Name string `json:"name"`
	// Claim is the promise that it checks, in a sentence.
	Claim string `json:"claim"`
	OK    bool   `json:"ok"`
	// Inconclusive means that the verdict isn't OK only because the run proves nothing.
	Inconclusive bool `json:"inconclusive,omitempty"`
	// Checked is the number of checked items. A checker without any proves nothing, and isn't OK.
	Checked int `json:"checked"`
	// Evidence describes each problem in a line, with operations, sequences and times.
	Evidence []string `json:"evidence,omitempty"`
	// Notes are statistics for people.
	Notes []string `json:"notes,omitempty"`
}

// Result is a complete run, as shown in the report.
type Result struct {
	// Title is that of the scenario, Command repeats the run, and Seed is the seed of the schedule.
	Title   string    `json:"title"`
	Command string    `json:"command"`
	Seed    uint64    `json:"seed"`
	Version string    `json:"version"`
	Began   time.Time `json:"began"`
	Nodes   []string  `json:"nodes"`
	// Joined is the number of nodes that joined during the run. They are the last ones in Nodes.
	Joined   int       `json:"joined,omitempty"`
	History  *History  `json:"history"`
	Final    *Final    `json:"final"`
	Verdicts []Verdict `json:"verdicts"`
	// Pictures are HTML pages that checkers drew, by name.
	Pictures map[string][]byte `json:"-"`
}

// Held reports whether all checkers passed.
func (r *Result) Held() bool {
	for _, v := range r.Verdicts {
		if !v.OK {
			return false
		}
	}
	return len(r.Verdicts) > 0
}
