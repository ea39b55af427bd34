// Package runout makes the one list of everything that runs out: credentials, grants, certificates, the people who
// must approve, and limits. The status, the console, a metric and an alert all read that list.
//
// It is pure: the node gathers the input. To add something that runs out, write a source, and add it to [List].
// docs/decisions/0034-running-out.md explains the rules.
package runout

import (
	"cmp"
	"slices"
	"time"

	"github.com/exonode/exonode/gates"
)

// Kind is the type of thing that runs out. Its values are part of the API, and label the metric.
type Kind string

// The kinds.
const (
	Administrators    Kind = "administrators"
	Approvers         Kind = "approvers"
	NodeCertificate   Kind = "node_certificate"
	Token             Kind = "token"
	ClientCertificate Kind = "client_certificate"
	Grant             Kind = "grant"
	Limit             Kind = "limit"
	Operation         Kind = "operation"
)

// Kinds returns all kinds.
func Kinds() []Kind {
	return []Kind{Administrators, Approvers, NodeCertificate, Token, ClientCertificate, Grant, Limit, Operation}
}

// Item is something that runs out, or has done so. Its message in exonode.proto explains the fields.
type Item struct {
	What                     Kind
	Warning                  bool
	Subject, Principal, Node string
	// An item has either a date, or a remaining amount with its limit.
	Expires         time.Time
	Left, Limit     int
	Problem, Remedy string
}

// Input is what a node knows at one moment.
type Input struct {
	State gates.State
	// Now is the chain's time.
	Now time.Time
	// Tokens are those of State, and the expired ones that it has dropped lately.
	Tokens []gates.Token
	// Use returns what the members have seen of a token.
	Use func(*gates.Token) Use
	// TimeOf returns the time of an entry, or the zero time if it can't be read quickly.
	TimeOf func(sequence uint64) time.Time
	// Superseded reports whether a permit's operation has since been carried out under another permit.
	Superseded func(*gates.OpenPermit) bool
	// Anonymous is the principal that needs no token, or "".
	Anonymous string
	// Nodes has every member. Those that haven't reported have only a name.
	Nodes []Node
}

// Use is what the members have seen of a token.
type Use struct {
	// First and Last are zero if no use is recorded. Later uses may go unrecorded until Unrecorded.
	First, Last, Unrecorded time.Time
	// Succeeded is the latest first use of a later token of the same principal, or zero. That token may be gone.
	Succeeded time.Time
	// Certificate is the validity of the certificate that was last seen with the token's key, or zero.
	Certificate Period
}

// List returns what needs attention now: warnings first, and then by kind and date.
func List(in Input) []Item {
	p := newPeople(&in)
	items := slices.Concat(p.dueDuties(), authorityItems(&in), nodeItems(&in), p.dueCredentials(), p.dueGrants(), fullLimits(&in), undoneOperations(&in))
	rank := func(i Item) int {
		if i.Warning {
			return -1
		}
		return slices.Index(Kinds(), i.What)
	}
	slices.SortStableFunc(items, func(a, b Item) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), a.Expires.Compare(b.Expires))
	})
	return items
}

// namelessProblems describe each kind without names.
var namelessProblems = map[Kind]string{
	Administrators:    "the administrators are locked out, or will be once their tokens expire",
	Approvers:         "too few people can approve some requests, or will be able to once their tokens expire",
	NodeCertificate:   "a node's certificate or its authority must be replaced",
	Token:             "a token that is in use expires soon, or has expired",
	ClientCertificate: "a client certificate that is in use expires soon, or has expired",
	Grant:             "a grant that is in use expires soon",
	Limit:             "one of the cluster's limits is nearly reached",
	Operation:         "an approved change to the cluster hasn't been carried out",
}

// Nameless returns the items for a caller who may not list principals: the first of each kind, without names.
func Nameless(items []Item) (out []Item) {
	for _, i := range items {
		if slices.ContainsFunc(out, func(o Item) bool { return o.What == i.What }) {
			continue
		}
		out = append(out, Item{
			What: i.What, Warning: i.Warning, Expires: i.Expires, Left: i.Left, Limit: i.Limit,
			Problem: namelessProblems[i.What], Remedy: "Tell an operator, whose `exonode status` has the details.",
		})
	}
	return out
}
