package undelivered

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/internal/host/diskspace"
	"github.com/exonode/exonode/internal/text/plural"
)

// texts has each reason's cause and remedy. The words in braces stand for the fields of a Refusal.
var texts = map[Reason]struct{ cause, remedy string }{
	CredentialExpired: {
		"its credential {token} has expired",
		"Give it a new token (`exonode token issue {principal} --ttl DURATION --out FILE`), or have it sign in again. " +
			"If it should no longer send, revoke the old one (`exonode token revoke {token}`).",
	},
	HookToken: {
		"the hook's token is unknown or revoked",
		"On every node, put a submitter's token in the hook's token-file, or remove the hook.",
	},
	NotAllowed: {
		"it lacks the role",
		"The sender's error names the role. If it should send, grant that (usually `exonode grant add {principal} submitter`), with a --scope that covers its events. Otherwise, stop it, or revoke its token.",
	},
	UnknownKind: {
		"the kind is not registered, or is retired",
		"Register the kind (`exonode catalog register {kind}`), or correct the sender.",
	},
	Invalid: {
		"the input is malformed, or doesn't fit the kind's schema",
		"Correct the sender or the schema. The sender's error names the field.",
	},
	TooLarge: {
		"the input is too large",
		"Make it send smaller events or batches, or raise --max-payload on all nodes: see docs/LIMITS.md.",
	},
	Conflict: {
		"another event already has the same ID",
		"Make it give each event an ID of its own, and send the same content when it retries.",
	},
	Precondition: {
		"a condition wasn't met, such as a signature, a permit or room for another request",
		"The sender's error names the condition. `exonode list --workspace system --kind auth.decision` shows it too.",
	},
	Unavailable: {
		"it couldn't record anything at that moment",
		"Some senders never retry, so look for failed deliveries there.",
	},
	WorkspaceRate: {
		"the workspace exceeded --workspace-rate",
		"Our clients wait and retry, but other senders may not. If the load is intended, raise --workspace-rate.",
	},
	ResendLater: {
		"the events that it restores must wait for a rule on rates, or until it is clear whether their payloads may return",
		"The sender retries by itself. Decide the pending erasures and amendments in `exonode request list`, and resume expiry if it is paused.",
	},
	QueueFull: {
		"a node's queue was full",
		"Our clients wait and retry, but other senders may not. If this goes on, see docs/run/size.md.",
	},
}

// describe sets the report's texts.
func (r *Report) describe(now time.Time) {
	text := texts[r.Reason]
	fill := strings.NewReplacer("{principal}", cmp.Or(r.Principal, "NAME"), "{token}", cmp.Or(r.Token, "ID"), "{kind}", cmp.Or(r.Kind, "KIND")).Replace
	r.Problem = fmt.Sprintf("the cluster %s %s from %s, because %s%s; %s",
		r.verb(), r.count(), r.sender(), fill(cmp.Or(text.cause, "of "+string(r.Reason))), r.topic(), r.when(now))
	r.Remedy = fill(r.remedy())
	if r.Reason.Outcome() == Refused {
		r.Remedy += " Then have the missing events sent again, unless the sender queues them, as a relay does."
	}
}

func (r *Report) remedy() string {
	switch {
	case r.Reason == CredentialExpired && r.Signed:
		return "Issue a new token (`exonode token issue {principal} --ttl DURATION --out FILE`), and put it in the hook's token-file on every node."
	case r.Reason == CredentialExpired && isCertificate.MatchString(r.Token):
		return "Renew its certificate. If that has a new key, or if the registration has expired, run `exonode token register {principal} FILE`. " +
			"If it should no longer send, run `exonode token revoke {token}`."
	}
	return texts[r.Reason].remedy
}

// isCertificate matches the IDs of gates.CertificateToken.
var isCertificate = regexp.MustCompile(`^cert[0-9a-f]{16}$`)

func (r *Report) verb() string {
	if r.Reason.Outcome() == Slowed {
		return "slowed down"
	}
	return "refused"
}

// count returns a phrase such as "40 events". A request that is refused as a whole may have any number of them.
func (r *Report) count() string {
	var parts []string
	if r.Events > 0 {
		parts = append(parts, plural.Long(r.Events, "event"))
	}
	if r.Requests > 0 {
		parts = append(parts, plural.Long(r.Requests, "request")+" to record events")
	}
	return strings.Join(parts, " and ")
}

func (r *Report) sender() string {
	switch {
	case r.Hook == "":
		return r.Principal
	case r.Principal == "":
		return "hook " + r.Hook
	}
	return fmt.Sprintf("hook %s (%s)", r.Hook, r.Principal)
}

func (r *Report) topic() string {
	switch {
	case r.Workspace == "":
		return ""
	case r.Kind == "":
		return fmt.Sprintf(" (lately in workspace %s)", r.Workspace)
	}
	return fmt.Sprintf(" (lately %s in workspace %s)", r.Kind, r.Workspace)
}

func (r *Report) when(now time.Time) string {
	last := "just now"
	if ago := now.Sub(r.Last); ago >= time.Second {
		last = diskspace.Roughly(ago) + " ago"
	}
	return fmt.Sprintf("that counts all attempts since %s, and the last was %s", r.First.UTC().Format(time.RFC3339), last)
}

// Nameless returns the reports for a caller who may not list principals: the latest open one of each outcome, without names or counts.
func Nameless(reports []Report) (out []Report) {
	for _, r := range reports {
		if !r.Accepted.IsZero() || slices.ContainsFunc(out, func(o Report) bool { return o.Reason.Outcome() == r.Reason.Outcome() }) {
			continue
		}
		out = append(out, Report{
			Refusal: Refusal{Reason: r.Reason}, First: r.First, Last: r.Last,
			Problem: fmt.Sprintf("the cluster %s a sender's events within the last week", r.verb()),
			Remedy:  "Tell an operator, whose `exonode status` has the details.",
		})
	}
	return out
}
