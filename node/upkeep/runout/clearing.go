package runout

import (
	"slices"
	"time"

	"github.com/exonode/exonode/gates"
)

// listedFor is how long an expired token stays in the folded state, unless it is in the way. Until then, people can
// list and revoke it like any other.
const listedFor = 30 * day

// ClearingDeadline returns the time up to which the leader should let deadlines pass, in Unix nanoseconds, or 0. The next
// act about people then drops the tokens that had expired by that time. The fold has always done that, but deadlines pass
// only if the leader records checkpoints.
func ClearingDeadline(state gates.State, now time.Time) int64 {
	var expired []*gates.Token
	issued := make(map[string]int)
	valid := make(map[string]bool)
	tokens := state.Tokens()
	for i := range tokens {
		t := &tokens[i]
		issued[t.By]++
		switch {
		case t.Expires == 0 || t.Expires > now.UnixNano():
			valid[t.Principal] = true
		case t.Expires > state.Covered():
			expired = append(expired, t)
		}
	}
	inTheWay := func(t *gates.Token) bool {
		if t.IsSession() { // each sign-in drops those
			return nearlyFull(len(tokens), gates.MaxTokens)
		}
		crowded := 2*len(tokens) >= gates.MaxTokens || 2*issued[t.By] >= gates.MaxScoped
		// A branch has a say in its members' new tokens for as long as one of them seems to have a token.
		blocksSuccessor := !valid[t.Principal] && slices.ContainsFunc(gates.Branches(), func(b gates.Branch) bool { return state.Acts(t.Principal, b) })
		return crowded || blocksSuccessor || now.Sub(time.Unix(0, t.Expires)) >= listedFor
	}
	if !slices.ContainsFunc(expired, inTheWay) {
		return 0
	}
	var deadline int64
	for _, t := range expired {
		deadline = max(deadline, t.Expires)
	}
	return deadline
}
