package api

import (
	"cmp"
	"time"
)

const (
	// ErasuresPath is the route that erases a selection, and lists erasures. With "/" and the number of an erasure or of its
	// request, it reports on that erasure.
	ErasuresPath = "/v1/erasures"
	// ErasurePreviewPath is the route that says what an erasure would do.
	ErasurePreviewPath = "/v1/erasure-preview"
)

// ErasureRequest says which payloads to erase. Set one of Selection, Sequences and RestOf.
type ErasureRequest struct {
	// Selection has the filters of GET /v1/entries, and its parameters from and to, by name. They are in the body
	// because proxies log URLs, and a search text may be personal data.
	Selection map[string]string `json:"selection,omitempty"`
	// AllWorkspaces makes the Go client leave out its Config.Workspace, which otherwise narrows a Selection without a
	// workspace.
	AllWorkspaces bool `json:"-"`
	// Sequences names entries. If one of them can't be erased, none is.
	Sequences []uint64 `json:"sequences,omitempty"`
	// RestOf is the number of an erasure that is done, or of its request. It selects the entries that the erasure had to
	// leave, as under a legal hold.
	RestOf uint64 `json:"rest_of,omitempty"`
	// AtMost, if set, refuses the erasure if it has more entries to erase. Set it to the ToErase of the preview.
	AtMost *int `json:"at_most,omitempty"`
	// Remember lets an erasure with an AtMost of 0 remember its selector. Set it if the preview had a SelectorUntil.
	Remember bool `json:"remember,omitempty"`
	// Reason is recorded in the chain. A preview needs none.
	Reason string `json:"reason,omitempty"`
}

// ErasureState is how far an erasure has come.
type ErasureState string

// The states of an erasure.
const (
	ErasurePreview ErasureState = "preview" // it has not been requested
	ErasureWaiting ErasureState = "waiting" // it waits for approval
	ErasureRefused ErasureState = "refused" // its request has ended without it
	ErasureRunning ErasureState = "running" // the leader is redacting its entries
	ErasureDone    ErasureState = "done"    // the leader has redacted all that it could; nodes may still be deleting bytes
)

// Erasure describes the entries of an erasure or a selection, with the requests and calls that have copies of their payloads.
// While an erasure runs, Kinds, Stays and Left are empty.
type Erasure struct {
	// Verdict is nil for a refused request, and for a preview that has entries to erase or none at all.
	Verdict *ErasureVerdict `json:"verdict,omitempty"`
	// Remainders says what is left, or will be, in words that name no person, hold or machine.
	Remainders []ErasureRemainder `json:"remainders,omitempty"`
	// Search is zero if the entries were named, or if an older node began the erasure.
	Search ErasureSearch `json:"search,omitzero"`
	// NearMisses are spellings that the filter person doesn't match, but that may mean the same person. Only a preview has them.
	NearMisses []string `json:"near_misses,omitempty"`
	// CommonSubjects has the most frequent subjects of Search.Others. Only a preview has them.
	CommonSubjects []string `json:"common_subjects,omitempty"`
	// NameWarning is set if the reason, which is permanent, has a part of a searched name.
	NameWarning string `json:"name_warning,omitempty"`

	State ErasureState `json:"state"`
	// Request is the request for approval, and Sequence the chain.erase entry. Each is 0 if there is none.
	Request  uint64 `json:"request,omitempty"`
	Sequence uint64 `json:"sequence,omitempty"`
	Reason   string `json:"reason,omitempty"`
	// ReasonIsPrivate reports whether customers see a fixed text in their redactions, rather than Reason.
	ReasonIsPrivate bool `json:"reason_is_private,omitempty"`
	// SelectorUntil is set in the days after a recovery. Until then, the members can read the erasure's filters, and record
	// matching events that senders restore without their payloads and names.
	SelectorUntil time.Time `json:"selector_until,omitzero"`
	// Problem says why an erasure that is running can't go on for now, or is "".
	Problem string `json:"problem,omitempty"`
	// Size is the number of entries that the chain had. To erase exactly what a preview showed, set the selection's "to" to it.
	Size uint64 `json:"chain_size"`
	// Entries is the number of entries. Erased of them are redacted, and ToErase are to be. Left has the others.
	Entries int `json:"entries"`
	Erased  int `json:"erased"`
	ToErase int `json:"to_erase"`
	// Kinds counts the entries by workspace and kind, most frequent first.
	Kinds []ErasureKind `json:"kinds"`
	// Stays says what headers keep of the events, such as "the subject; the fact amount".
	Stays []ErasureNote `json:"stays"`
	// ErasableNames is set if a policy of the chain has made actors and subjects erasable. KeptNames then counts the entries
	// whose actor or subject stays anyway: those from a time without that setting, and permits, calls and acts.
	ErasableNames bool `json:"erasable_names,omitempty"`
	KeptNames     int  `json:"kept_names,omitempty"`
	// Left says which payloads remain, and why.
	Left []ErasureNote `json:"left"`
	// Retained says how long the policy would have kept the entries that are to be erased.
	Retained []ErasureNote `json:"retained,omitempty"`
	// Undecided counts the entries that a selection's condition couldn't decide. They aren't erased.
	Undecided int `json:"undecided,omitempty"`
	// Hints say why a selection may not be what was meant.
	Hints []string `json:"hints,omitempty"`
	// Rest counts the entries that an erasure has left, and that can be erased now: see ErasureRequest.RestOf.
	Rest int `json:"rest,omitempty"`
	// Own counts the cluster's own entries that match the selection, such as denials. They stay, but have no event's payload.
	Own int `json:"own,omitempty"`
	// FirstErased is the first redacted entry, and LastRedaction the newest of their redactions. Both are 0 if Erased is.
	FirstErased   uint64 `json:"first_erased,omitempty"`
	LastRedaction uint64 `json:"last_redaction,omitempty"`
	// Later counts the erased entries that were redacted after the erasure had ended. OwnRedaction is the newest redaction
	// of the others, or 0.
	Later        int    `json:"later,omitempty"`
	OwnRedaction uint64 `json:"own_redaction,omitempty"`
	// Redacted is the time of OwnRedaction. Only the report on an erasure has it. Once that is done, it never changes.
	Redacted time.Time `json:"redacted,omitzero"`
}

// Number returns the number by which people know the erasure: that of its request, if it had one. It is 0 if there is none.
func (e *Erasure) Number() uint64 { return cmp.Or(e.Request, e.Sequence) }

// ErasureKind counts the entries of one workspace and kind. If the caller may not read them, it has only Count.
type ErasureKind struct {
	Workspace string `json:"workspace,omitempty"`
	Kind      string `json:"kind,omitempty"`
	Count     int    `json:"count"`
	// First and Last are the times of the oldest and the newest entry.
	First time.Time `json:"first,omitzero"`
	Last  time.Time `json:"last,omitzero"`
	// FirstHappened and LastHappened are the earliest and the latest of the events' own times. Only erasures have them.
	FirstHappened time.Time `json:"first_happened,omitzero"`
	LastHappened  time.Time `json:"last_happened,omitzero"`
	// Erased counts the entries that are redacted.
	Erased int `json:"erased,omitempty"`
}

// ErasureNote says something about some entries. Its text is for people.
type ErasureNote struct {
	Text  string `json:"text"`
	Count int    `json:"count"`
	// Sequences has the first 100 of the entries.
	Sequences []uint64 `json:"sequences"`
}

// ErasureList is a page of erasures, newest first. The first page begins with those that wait for approval.
type ErasureList struct {
	Erasures []ErasureSummary `json:"erasures"`
	// Next is the parameter "to" for the next page, or 0 after the last one.
	Next uint64 `json:"next,omitempty"`
}

// ErasureSummary is an erasure in a list.
type ErasureSummary struct {
	// Verdict is nil after the first page, and if it would have taken long. The report on the erasure has it.
	Verdict *ErasureVerdict `json:"verdict,omitempty"`
	State   ErasureState    `json:"state"`
	// Request is the request for approval, and Sequence the chain.erase entry. Each is 0 if there is none.
	Request  uint64 `json:"request,omitempty"`
	Sequence uint64 `json:"sequence,omitempty"`
	Reason   string `json:"reason"`
	// Time is that of the chain.erase entry, or of the request while it waits.
	Time time.Time `json:"time"`
	// Entries counts the selected entries. Once the erasure is done, Remaining counts those that still aren't redacted.
	Entries   int `json:"entries"`
	Remaining int `json:"remaining"`
}
