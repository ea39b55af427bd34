// Package describe puts requests into words for their approvers. The command line calls it with an event
// that it has verified, and the server calls it for DescribeRequest, so both say the same.
//
// It reads no state, and doesn't escape user input: callers must do so for their medium.
package describe

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/about"
	"github.com/exonode/exonode/gates/explain"
	"github.com/exonode/exonode/gates/policyfile"
	"github.com/exonode/exonode/internal/text/wording"
	"github.com/exonode/exonode/node/ledger/losses"
)

// Detail is one line of a description. Lines without a value are not shown.
type Detail struct{ Name, Value string }

// Data names the detail whose value is a payload.
const Data = "data"

// Unreadable names the detail that stands in for Data if the node can't read the payload. Its value says why.
const Unreadable = "unreadable"

// NotVisible completes "the event" for a caller who may not read it.
const NotVisible = "is not visible to you: you need a role that may decide the request, or read access to its workspace or to system"

// NoLongerVisible is NotVisible for a request that has ended.
const NoLongerVisible = "is shown only to those who decided the request, and to readers of its workspace or of system"

// Operation returns what a request is about. For a permit, that is the operation to allow.
func Operation(workspace, kind, subject string) (string, string, string) {
	event := about.Event{Workspace: workspace, Kind: kind, Subject: subject}
	if event.IsPermit() {
		event = event.Operation()
	}
	return event.Workspace, event.Kind, event.Subject
}

// titles has the titles of acts. $1 stands for the first word of the subject, and $2 for the rest.
var titles = map[string]string{
	catalog.KindAuthGrant:           "Grant $1 to $2",
	catalog.KindAuthRevoke:          "Revoke $1 from $2",
	catalog.KindAuthTokenIssue:      "Issue a token to $2",
	catalog.KindAuthTokenRevoke:     "Revoke token $2",
	catalog.KindCatalogRegister:     "Register kind $1 $2",
	catalog.KindChainErase:          "Erase the payloads of $1 $2",
	catalog.KindChainHold:           "Place legal hold $1 $2",
	catalog.KindChainRelease:        "Release legal hold $1 $2",
	catalog.KindChainLoss:           "Record lost data among entries $1",
	catalog.KindClusterPeerAdd:      "Admit node $1 $2",
	catalog.KindClusterPeerRemove:   "Remove node $1 $2",
	catalog.KindGovernanceAmend:     "Amend the policy",
	catalog.KindGovernanceSupersede: "Replace the policy",
	catalog.KindGovernanceVeto:      "Veto request $1",
}

// Title names a request in one line, given the workspace, kind and subject of its event.
func Title(workspace, kind, subject string) string {
	if gates.ActOf(workspace, kind).Redacts {
		return "Redact entry " + subject
	}
	if title, ok := titles[kind]; ok && workspace == catalog.SystemWorkspace {
		first, rest, _ := strings.Cut(subject, " ")
		return strings.TrimSpace(strings.NewReplacer("$1", first, "$2", rest).Replace(title))
	}
	_, kind, subject = Operation(workspace, kind, subject)
	if subject == "" {
		return kind
	}
	return kind + ": " + subject
}

// Held explains why a gate required approval of an event. The verdict may be nil.
func Held(workspace, kind string, v *chain.Verdict) string {
	if v == nil {
		return ""
	}
	if workspace == catalog.SystemWorkspace && !gates.IsPermit(workspace, kind) {
		return explain.Reasons(workspace, v.Reasons)
	}
	text := gates.Explain(v.Reasons)
	if effect := api.FormatEffect(v.Effective); effect != "" {
		text += " (" + effect + ")"
	}
	return text
}

// HeldWith is Held for a request whose Findings are shown too. They say more exactly why a condition was unknown.
func HeldWith(workspace, kind string, v *chain.Verdict, findings []string) string {
	if v == nil || len(findings) == 0 {
		return Held(workspace, kind, v)
	}
	plain := *v
	plain.Reasons = slices.DeleteFunc(slices.Clone(v.Reasons), func(r string) bool { return r == gates.ReasonFactUnknown || r == gates.ReasonProtected })
	plain.Reasons = append(plain.Reasons, gates.ReasonProtected)
	return Held(workspace, kind, &plain)
}

// Why is HeldWith for approvers. An override that is the only reason has required the approval, so it says that.
func Why(workspace, kind string, v *chain.Verdict, findings []string) string {
	if v != nil && len(findings) == 0 && slices.Equal(v.Reasons, []string{gates.ReasonOverride}) {
		plain := *v
		plain.Reasons = []string{gates.ReasonApproval}
		v = &plain
	}
	return HeldWith(workspace, kind, v, findings)
}

// Validity says how long a permit lasts, given when its request was opened. The value is "" for other events.
func Validity(workspace, kind string, payload []byte, opened int64) Detail {
	p, ok := Payload[catalog.GovernancePermit](kind, payload)
	if !ok || workspace != catalog.SystemWorkspace {
		return Detail{}
	}
	// The node computed the expiry a moment before the request was opened.
	lasts := max(time.Duration(p.ExpiresAt-opened).Round(time.Second), time.Second)
	if lasts >= 10*time.Minute {
		lasts = lasts.Round(time.Minute)
	}
	return Detail{"start", "within " + policyfile.FormatDuration(lasts) + " of the approval"}
}

// Act says what a permit, grant, revocation, token, erasure, listed hold or loss would do. It returns nil for other events,
// whose payloads speak for themselves.
func Act(workspace, kind string, payload []byte) []Detail {
	if workspace != catalog.SystemWorkspace {
		return nil
	}
	if p, ok := Payload[catalog.GovernancePermit](kind, payload); ok {
		return allows(&p)
	}
	if g, ok := Payload[catalog.AuthGrant](kind, payload); ok {
		return []Detail{{"grants", fmt.Sprintf("%s to %s, %s", role(g.Role, g.Scope), g.Principal, lasting(g.TTLSecs))}}
	}
	if g, ok := Payload[catalog.AuthRevoke](kind, payload); ok {
		return []Detail{{"revokes", fmt.Sprintf("%s from %s", role(g.Role, g.Scope), g.Principal)}}
	}
	if t, ok := Payload[catalog.AuthTokenIssue](kind, payload); ok {
		issues := fmt.Sprintf("token %s, whose holder acts as %s, %s", t.TokenID, t.AgentID, lasting(t.TTLSecs))
		return []Detail{{"issues", issues}, {"purpose", t.CredentialName}, {"hash", t.TokenHash}}
	}
	if e, ok := Erasure(kind, payload); ok {
		return erases(&e, payload)
	}
	if h, ok := Payload[catalog.ChainHold](kind, payload); ok && h.Entries != "" {
		return lists(&h)
	}
	if l, ok := Payload[catalog.ChainLoss](kind, payload); ok {
		var list []Detail
		ranges, _ := chain.ParseLosses(payload, math.MaxUint64) // the leader has checked them
		for _, r := range ranges {
			r.Entry = 0
			list = append(list, Detail{"lost", losses.Describe(r)})
		}
		return append(list, Detail{"reason", l.Reason}, Detail{"effect", losses.Consequences(ranges)})
	}
	return nil
}

// Payload decodes the payload of an act, if P is the payload of its kind.
func Payload[P any](kind string, payload []byte) (p P, ok bool) {
	ok = kind == catalog.KindOf(p) && json.Unmarshal(payload, &p) == nil
	return p, ok
}

// Amendment decodes the payload of an amendment, or of a supersession, which has the same fields.
func Amendment(workspace, kind string, payload []byte) (catalog.GovernanceAmend, bool) {
	if kind == catalog.KindGovernanceSupersede {
		kind = catalog.KindGovernanceAmend
	}
	p, ok := Payload[catalog.GovernanceAmend](kind, payload)
	return p, ok && workspace == catalog.SystemWorkspace
}

// Text returns a payload as text. One that isn't UTF-8 is quoted, with escapes.
func Text(payload []byte) string {
	if utf8.Valid(payload) {
		return string(payload)
	}
	return fmt.Sprintf("%+q", payload)
}

// allows describes what a permit would allow: the command, and the known fields of its report.
func allows(p *catalog.GovernancePermit) []Detail {
	untold := len(p.Command) == 0 && p.Data == ""
	switch {
	case untold && p.ArgsHash == "":
		return []Detail{{"runs", "anything of this kind and subject: the request names no arguments"}}
	case untold && isLink(p.ArgsHash):
		return []Detail{{"runs", "unknown arguments: the request names " + p.ArgsHash + ", which is not its own call"}}
	case untold:
		return []Detail{{"runs", "unknown arguments with the hash " + p.ArgsHash}}
	case catalog.ArgsHash(p.Command, p.Data) != p.ArgsHash:
		return []Detail{{"runs", "an unknown command: the one in the request does not match its hash"}}
	case p.Data == "":
		return []Detail{{"runs", wording.Command(p.Command)}}
	}
	return []Detail{{"runs", wording.Command(p.Command)}, {Data, p.Data}}
}

func role(name, scope string) string {
	if team := gates.Role(name).Team(); team != "" {
		return "membership of team " + team
	}
	return fmt.Sprintf("role %s (scope: %s)", name, cmp.Or(scope, "everything"))
}

func lasting(seconds int64) string {
	if seconds == 0 {
		return "until revoked"
	}
	return "for " + policyfile.FormatDuration(time.Duration(seconds)*time.Second)
}
