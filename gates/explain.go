package gates

import (
	"cmp"
	"slices"
	"strings"

	"github.com/exonode/exonode/internal/text/plural"
)

// Explain describes the reason codes of a verdict for people. If a score denies the event, the reasons
// that would only have required approval are left out.
func Explain(reasons []string) string {
	denied := slices.ContainsFunc(reasons, func(r string) bool { return strings.HasSuffix(r, ">reject") || r == ReasonForbidden })
	var why []string
	for _, reason := range reasons {
		score, limit, _ := strings.Cut(reason, ">")
		switch {
		case denied && (limit == "elevate" || slices.Contains([]string{ReasonApproval, ReasonProtected, ReasonFactUnknown, ReasonEmpowers}, reason)):
			continue
		case limit == "reject":
			reason = score + " is above what the policy permits, even with approval"
		case reason == ReasonNorm:
			reason = "the effect as a whole is above what passes without approval"
		case limit == "elevate":
			reason = score + " is above what passes without approval"
		case reason == ReasonOverride:
			reason = "the policy has a special rule, an override, for this kind"
		case reason == ReasonApproval:
			reason = "the policy requires approval of this kind"
		case reason == ReasonProtected:
			reason = "the policy protects this event"
		case reason == ReasonFactUnknown:
			reason = "a field that the policy reads is missing from the payload, or has another type"
		case reason == ReasonForbidden:
			reason = "the policy forbids this event"
		case reason == ReasonEmpowers:
			reason = "it gives someone a say in protected events"
		case reason == ReasonBranch:
			reason = "the role's branch decides about it"
		case reason == ReasonGateUnknown:
			reason = "the policy does not contain this gate"
		case reason == ReasonKindUnknown:
			reason = "the kind is unknown or retired"
		case reason == ReasonUnsigned:
			reason = "the submitter must sign the event"
		case reason == ReasonNoGate:
			reason = "an override needs a gate, and the kind has none"
		case strings.Contains(reason, "."):
			reason = "rule " + reason
		}
		why = append(why, reason)
	}
	return strings.Join(why, "; ")
}

// Describe says what an item does, such as "2 approvals by finance" or "deny: use staging".
func (x *Protection) Describe() string {
	if x.Deny != "" {
		return "deny: " + x.Deny
	}
	return TeamNeed{Count: x.Approvals, Teams: x.By}.Describe()
}

// Describe says who must approve, such as "2 approvals by finance".
func (n *Needs) Describe() string {
	var parts []string
	if n.Count > 0 {
		text := plural.Of(n.Count, "approval") + " by " + joinNames(n.Roles, " or ")
		if len(n.Branches) > 0 {
			text += " (branches: " + joinNames(n.Branches, ", ") + ")"
		}
		parts = append(parts, text)
	}
	for _, t := range n.Teams {
		parts = append(parts, t.Describe())
	}
	return strings.Join(parts, ", and ")
}

// Describe says who must approve.
func (n TeamNeed) Describe() string {
	return plural.Of(n.Count, "approval") + " by " + cmp.Or(strings.Join(n.Teams, " or "), "any approver or team member")
}

func joinNames[T ~string](names []T, separator string) string {
	texts := make([]string, len(names))
	for i, name := range names {
		texts[i] = string(name)
	}
	return strings.Join(texts, separator)
}
