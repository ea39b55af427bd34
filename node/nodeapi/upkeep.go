package nodeapi

import (
	"context"
	"crypto/x509"
	"slices"
	"strings"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/operations"
	"github.com/exonode/exonode/node/upkeep/runout"
	"github.com/exonode/exonode/node/upkeep/undelivered"
)

// Upkeeper is a node that knows what runs out, and which events weren't delivered. Its methods are safe for concurrent use.
type Upkeeper interface {
	// NoteUndelivered counts a refusal. It never blocks.
	NoteUndelivered(undelivered.Refusal)
	// NoteCertificate records the dates of a client certificate that is being registered.
	NoteCertificate(*x509.Certificate)
	// Consequences returns the duties that have come into danger between two states.
	Consequences(ctx context.Context, before, after gates.State) []runout.Item
	// Roster returns who can approve requests in a state now.
	Roster(gates.State) runout.Roster
	// RevokeExpired revokes a token that has expired, and that an auth.token.revoke entry can no longer name. It returns
	// the entry that records that. If it knows no such token that the caller may revoke, it returns 0 and no error.
	RevokeExpired(ctx context.Context, caller Caller, id string) (uint64, error)
}

// Upkeep has the lists of its message in exonode.proto.
type Upkeep struct {
	RunningOut  []runout.Item
	Undelivered []undelivered.Report
	PolicyGaps  []operations.Gap
	Keeping     []KeepingProblem
}

// KeepingProblem is as its message in exonode.proto.
type KeepingProblem struct {
	Code, Hold      string
	Warning         bool
	Problem, Remedy string
}

// Nameless returns the lists for a caller who may not list tokens.
func (u *Upkeep) Nameless() *Upkeep {
	keeping := slices.Clone(u.Keeping)
	for i := range keeping {
		keeping[i].Hold = ""
	}
	return &Upkeep{runout.Nameless(u.RunningOut), undelivered.Nameless(u.Undelivered), u.PolicyGaps, slices.Compact(keeping)}
}

// upkeepToProto returns u as a message, and nil for nil.
func upkeepToProto(u *Upkeep) *exonodev1.Upkeep {
	if u == nil {
		return nil
	}
	out := &exonodev1.Upkeep{Enforcement: new(exonodev1.Enforcement)}
	for _, g := range u.PolicyGaps {
		out.Enforcement.Gaps = append(out.Enforcement.Gaps, &exonodev1.PolicyGap{Name: g.Name, Problem: g.Problem, Remedy: g.Remedy})
	}
	for _, k := range u.Keeping {
		out.Keeping = append(out.Keeping, &exonodev1.KeepingProblem{Code: k.Code, Hold: k.Hold, Warning: k.Warning, Problem: k.Problem, Remedy: k.Remedy})
	}
	for _, i := range u.RunningOut {
		out.RunningOut = append(out.RunningOut, &exonodev1.RunningOut{
			What: string(i.What), Warning: i.Warning, Subject: validText(i.Subject), Principal: i.Principal, Node: validText(i.Node),
			Expires: optionalTime(i.Expires), Left: uint64(i.Left), Limit: uint64(i.Limit), Problem: validText(i.Problem), Remedy: validText(i.Remedy),
		})
	}
	for _, r := range u.Undelivered {
		out.Undelivered = append(out.Undelivered, &exonodev1.Undelivered{
			Principal: r.Principal, Hook: r.Hook, Reason: string(r.Reason), Slowed: r.Reason.Outcome() == undelivered.Slowed,
			Events: r.Events, Requests: r.Requests, First: optionalTime(r.First), Last: optionalTime(r.Last), Problem: r.Problem, Remedy: r.Remedy,
			Accepted: optionalTime(r.Accepted), Ongoing: r.Ongoing > 0,
		})
	}
	return out
}

// validText repairs a text with a file's name, which need not be UTF-8.
func validText(s string) string { return strings.ToValidUTF8(s, "\uFFFD") }
