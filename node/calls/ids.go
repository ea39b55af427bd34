// Package calls owns the IDs of a guarded call's entries, and derives the state of a call or request from the chain.
// node/acts writes these entries, and server shows them. The package writes nothing, and checks no rights.
//
// A call named pay by the principal ann has these entries. N is the sequence of its permit.
//
//	call/ann/pay    its arguments, in the caller's workspace
//	permit/ann/pay  its permit, request or denial
//	start/N         the attempt that took a permit which needed approval
//	forgo/N         the return of an unused permit
//	pay             its outcome, in the caller's workspace
//
// If the call is asked again, the next round has call-2/ann/pay and permit-2/ann/pay. Chains keep these IDs forever,
// so they must not change.
package calls

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/about"
)

// Source is the source of the acts that the API writes for a caller.
const Source = "exonode:api"

const callPrefix, permitPrefix = "call", "permit"

// ActKey returns the key of an act that the API writes for a caller.
func ActKey(id string) chain.Key {
	return chain.Key{Workspace: catalog.SystemWorkspace, Source: Source, ID: id}
}

func roundID(prefix string, round int, principal, name string) string {
	if round > 1 {
		prefix += fmt.Sprintf("-%d", round)
	}
	return prefix + "/" + principal + "/" + name
}

// ArgumentsID returns the ID of the entry with a call's arguments. Rounds start at 1.
func ArgumentsID(round int, principal, name string) string {
	return roundID(callPrefix, round, principal, name)
}

// PermitKey returns the key of a call's permit, request or denial.
func PermitKey(round int, principal, name string) chain.Key {
	return ActKey(roundID(permitPrefix, round, principal, name))
}

// PermitKeyOf is PermitKey for the entry with a call's arguments.
func PermitKeyOf(call *chain.Header) chain.Key {
	return ActKey(permitPrefix + strings.TrimPrefix(call.ID, callPrefix))
}

// StartKey returns the key of the act that gives an approved permit to one attempt.
func StartKey(permit uint64) chain.Key { return ActKey(fmt.Sprint("start/", permit)) }

// ForgoKey returns the key of the act that gives a permit back.
func ForgoKey(permit uint64) chain.Key { return ActKey(fmt.Sprint("forgo/", permit)) }

// RetractKey returns the key of the act that takes back the rejection of a request.
func RetractKey(request uint64) chain.Key { return ActKey(fmt.Sprint("retract/", request)) }

// Name returns the call's name in the ID of a principal's arguments or permit.
func Name(id, principal string) string {
	_, rest, _ := strings.Cut(id, "/")
	return strings.TrimPrefix(rest, principal+"/")
}

// OutcomeKey returns the key of the event that reports a call, given the entry with its arguments.
func OutcomeKey(call *chain.Header) chain.Key {
	return chain.Key{Workspace: call.Workspace, Source: call.Source, ID: Name(call.ID, call.Principal)}
}

// outcomeKeyOfPermit is OutcomeKey for a permit. If the permit's ID names no principal, all of it is the name.
func outcomeKeyOfPermit(permit *chain.Header) chain.Key {
	operation := about.Permitted(permit.Subject)
	_, name, _ := strings.Cut(permit.ID, "/"+permit.Principal+"/")
	return chain.Key{Workspace: operation.Workspace, Source: operation.Source, ID: cmp.Or(name, permit.ID)}
}

// Linked returns the entry that a permit names as holding its arguments.
func Linked(e *chain.Event) (seq uint64, ok bool) {
	if !gates.IsPermit(e.Workspace, e.Kind) {
		return 0, false
	}
	seq, ok = gates.CallOf(gates.ArgsOf(e.Payload))
	return seq, ok && slices.Contains(e.Causes, seq)
}

// AttemptExtension is the extension that names the attempt which recorded a call's arguments.
const AttemptExtension = "attempt"

// Attempt returns the value of AttemptExtension. It is "" for the arguments of a permit that isn't a guarded call's.
func Attempt(extensions []chain.Extension) string {
	for _, x := range extensions {
		if text, ok := x.Value.(string); ok && x.Name == AttemptExtension {
			return text
		}
	}
	return ""
}
