package api

import (
	"time"

	"github.com/exonode/exonode/internal/text/plural"
)

// ErasureOutcome is the state that every view of an erasure begins with.
type ErasureOutcome string

// The outcomes of an erasure.
const (
	OutcomePending       ErasureOutcome = "pending"        // it waits or runs, or a member hasn't confirmed the deletion
	OutcomeDone          ErasureOutcome = "done"           // all members have confirmed it, and it has no remainder
	OutcomeSomethingLeft ErasureOutcome = "something_left" // all members have confirmed it, but it has a remainder
)

// ErasureVerdict says what an erasure has achieved so far. Its texts name no person, hold or machine.
type ErasureVerdict struct {
	Outcome ErasureOutcome `json:"outcome"`
	// Title is the outcome in words, and Summary has the counts.
	Title   string `json:"title"`
	Summary string `json:"summary"`
	// Deleted is when the last member had deleted the payloads. It is zero while the outcome is pending, and if no record
	// of that time is left. Summary then says when the erasure ran.
	Deleted time.Time `json:"deleted,omitzero"`
	// ConfirmedIn is the entry that has recorded the members' confirmation, or 0. With it, the outcome is pending again
	// only while a later request erases the rest of the entries.
	ConfirmedIn uint64 `json:"confirmed_in,omitempty"`
	// BackupsUntil is when the last reported backup with the payloads is due for deletion, or zero if that is unknown.
	// Backups says so in words. Both are empty while the outcome is pending.
	BackupsUntil time.Time `json:"backups_until,omitzero"`
	Backups      string    `json:"backups,omitempty"`
}

// ErasureRemainder is something that an erasure leaves.
type ErasureRemainder struct {
	// Code is for programs. docs/audit/RECORDS.md lists the codes, and later releases may add some.
	Code string `json:"code"`
	// Count is the number of entries concerned, or 0 if that is unknown.
	Count int    `json:"count,omitempty"`
	Text  string `json:"text"`
}

// ErasureSearch has what only the search for an erasure's entries could find out. The chain records these counts, since
// it must not record what was searched for.
type ErasureSearch struct {
	// Others counts the selected entries that still have payloads, and whose subject isn't the searched person, and OtherSubjects their different subjects.
	Others        int `json:"others,omitempty"`
	OtherSubjects int `json:"other_subjects,omitempty"`
	// Omitted counts the entries that name the person and have a payload, but that other filters left out.
	Omitted int `json:"omitted,omitempty"`
	// Undecided counts the entries that the filters couldn't decide.
	Undecided int `json:"undecided,omitempty"`
	// NearMisses counts the similar spellings that the search didn't match.
	NearMisses int `json:"near_misses,omitempty"`
	// InHeaders counts the entries that have a part of a searched name in a field that stays, apart from the actor and the
	// subject. InFields names those fields, as in "ID or source".
	InHeaders int    `json:"in_headers,omitempty"`
	InFields  string `json:"in_fields,omitempty"`
	// Partial is set if not all entries that could name the person were searched, so that Omitted may be too low.
	Partial bool `json:"partial,omitempty"`
	// InReason is 1 if the erasure's reason has a part of a searched name.
	InReason int `json:"in_reason,omitempty"`
}

// OthersUnchosen returns the error for an erasure that would take entries about someone else, without saying so.
func OthersUnchosen(s ErasureSearch) *Error {
	return &Error{
		Code: BadField, Field: "others",
		Message: "nothing was erased: the selection has " + plural.Long(s.Others, "entry") + " about someone or something else",
		Hint:    "set the filter others to include, to erase those too; or select by person, with others set to omit",
	}
}

// ErasureConfirmation is the answer of ErasuresPath/NUMBER/confirmation.
type ErasureConfirmation struct {
	// HTML is a printable page for the person who asked for the erasure.
	HTML string `json:"html"`
}
