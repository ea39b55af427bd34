package describe

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/about"
	"github.com/exonode/exonode/internal/text/wording"
	"github.com/exonode/exonode/node/calls"
	"github.com/exonode/exonode/node/ledger/seek"
)

// Called returns the kind and subject of a guarded call, if an entry holds the arguments of one.
func Called(h *chain.Header) (kind, subject string, ok bool) {
	kind, subject = about.Called(h.Subject)
	return kind, subject, about.Own(h).IsCall()
}

// Session returns the session of a call's entry, or "".
func Session(h *chain.Header) string { return seek.Session(h) }

// Linked returns the entry that a permit names as holding its arguments. Check that entry with Belongs.
func Linked(e *chain.Event) (seq uint64, ok bool) { return calls.Linked(e) }

// Belongs reports whether an entry holds the arguments for a permit that a principal requested. Otherwise, a
// requester could show approvers a harmless call, or an entry that they may not read.
func Belongs(call *chain.Header, permit *chain.Event, principal string) bool {
	seq, linked := Linked(permit)
	kind, subject, ok := Called(call)
	return linked && ok && call.Sequence == seq && call.Principal == principal && PermitID(call) == permit.ID &&
		permit.Subject == gates.PermitSubject(call.Workspace, kind, call.Source, subject)
}

// PermitID returns the ID of the permit that a call's entry asks for: call-2/ann/pay asks for permit-2/ann/pay.
func PermitID(call *chain.Header) string { return calls.PermitKeyOf(call).ID }

// Script names the detail whose value is a command of several lines, and Context the one with a call's context.
const (
	Script  = "script"
	Context = "context"
)

// LostCall is Call for arguments that are recorded as lost.
func LostCall() []Detail { return []Detail{{"runs", "unknown: the call's arguments are lost"}} }

// Call is like Act for the permit of a guarded call. arguments is the envelope of the call's entry, or nil if that
// is redacted.
func Call(arguments *chain.Envelope) []Detail {
	if arguments == nil {
		return []Detail{{"runs", "unknown: the call's arguments were redacted"}}
	}
	command, others, context := Arguments(arguments.Payload)
	first := Detail{"runs", command}
	if strings.Contains(command, "\n") {
		first.Name = Script
	} else if command == "" && others == "" {
		first.Value = "a call without arguments"
	}
	return []Detail{first, {Data, others}, {Context, context}}
}

// takeCommand removes the command from a call's arguments. If they have both forms, the other one stays among the data.
func takeCommand(list *[]member) string {
	var words []string
	isWords := func(value json.RawMessage) bool { return json.Unmarshal(value, &words) == nil && len(words) > 0 }
	hasText := slices.ContainsFunc(*list, func(m member) bool { return m.name == "command" })
	if !hasText && take(list, api.PermitCommand, isWords) != nil {
		return wording.Command(words)
	}
	return plain(take(list, "command", isText))
}

func isLink(argsHash string) bool {
	_, ok := gates.CallOf(argsHash)
	return ok
}
