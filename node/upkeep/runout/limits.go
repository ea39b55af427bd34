package runout

import (
	"fmt"
	"strings"

	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/text/plural"
)

// newCluster is the remedy for a limit of which nothing is ever given back.
const newCluster = "Plan to move to a new cluster: see docs/run/retire.md."

// limitRemedies has the remedy for each limit. PRINCIPAL stands for the principal that the limit applies to.
var limitRemedies = map[gates.Limit]string{
	gates.LimitTokens:       "Revoke those that are no longer used (`exonode token revoke ID`). `exonode token list` shows the last use.",
	gates.LimitTokensEach:   "Revoke those that PRINCIPAL has issued and that are no longer used (`exonode token revoke ID`). `exonode token list` shows the issuer and the last use.",
	gates.LimitSessions:     "Shorten the ttl of the policy's sign_in items, or let jobs sign in less often.",
	gates.LimitGrants:       "Revoke those that are no longer needed (`exonode grant revoke NAME ROLE`). `exonode grant list` shows them.",
	gates.LimitGrantsEach:   "Revoke those that PRINCIPAL has made and that are no longer needed (`exonode grant revoke NAME ROLE`). `exonode grant list` shows them.",
	gates.LimitKeys:         "Revoked keys count too. Beyond this number, only judges can register keys, and only 1,000 more. " + newCluster,
	gates.LimitKeysEach:     "Revoked keys count too. Rotate them less often, or add PRINCIPAL again under a new name.",
	gates.LimitSuspensions:  "Revoke the tokens and grants of people who have left, and then lift their suspensions (`exonode principal restore NAME`).",
	gates.LimitRequests:     "Have them decided, or withdrawn: `exonode request list` shows them. At the limit, events that need approval are refused.",
	gates.LimitRequestsEach: "Have them decided, or withdrawn: `exonode request list` shows them. At the limit, PRINCIPAL's events that need approval are refused.",
	gates.LimitPermits:      "Make the programs report the outcomes of their calls, or ask for shorter permits. `exonode permit list` shows them.",
	gates.LimitPermitsEach:  "Make PRINCIPAL report the outcomes of its calls, or ask for shorter permits. `exonode permit list` shows them.",
	gates.LimitHolds:        "Ask a judge to release those of closed cases (`exonode hold release ID --reason TEXT`). `exonode hold list` shows them. Beyond 512, only judges can place holds.",
	gates.LimitListed:       "Ask a judge to release the holds of closed cases (`exonode hold release ID --reason TEXT`), or hold by workspace, source or kind instead.",
	gates.LimitKeptEntries:  "From now on, hold by workspace, source or kind, instead of listing entries.",
	gates.LimitKeptBytes:    "From now on, hold by workspace, source or kind, instead of listing entries.",
	gates.LimitKinds:        "Retired kinds count too. From now on, register patterns, such as order.*: see docs/apps/kinds-by-pattern.md.",
	gates.LimitSchemaBytes:  "Retire the kinds that are no longer used (`exonode catalog retire KIND`), or register them with smaller schemas.",
	gates.LimitLostRanges:   newCluster,
}

// nearlyFull reports whether the last quarter of a limit has begun.
func nearlyFull(used, limit int) bool { return 4*used >= 3*limit }

// fullLimits returns the limits of the folded state that are nearly reached.
func fullLimits(in *Input) (items []Item) {
	for _, a := range in.State.Amounts(in.Now.UnixNano()) {
		if !nearlyFull(a.Used, a.Max) {
			continue
		}
		name := string(a.Limit)
		if a.Principal != "" {
			name += " (" + a.Principal + ")"
		}
		items = append(items, Item{
			What: Limit, Subject: string(a.Limit), Principal: a.Principal, Left: max(a.Max-a.Used, 0), Limit: a.Max,
			Problem: fmt.Sprintf("the limit on %s is %s, and %s are used", name, plural.Grouped(a.Max), plural.Grouped(a.Used)),
			Remedy:  strings.ReplaceAll(limitRemedies[a.Limit], "PRINCIPAL", a.Principal),
		})
	}
	return items
}
