package acts

import (
	"fmt"
	"slices"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/fields"
)

// checkMemberToken returns an error if an operator with a scope would issue a token to a team's member who has no role. The
// fold compares only roles, but the token would show that team's requests, which may be another customer's.
func checkMemberToken(state gates.State, p *fsm.Proposal) error {
	if p.Kind != catalog.KindAuthTokenIssue {
		return nil
	}
	member := fields.Read(p.Payload).Text("agent_id")
	hasRole := slices.ContainsFunc(state.Grants(), func(g gates.Grant) bool { return g.Principal == member })
	if hasRole || state.TeamsOf(member) == nil {
		return nil
	}
	isUnrestricted := state.Holds(p.Principal, gates.Operator, "", "", "")
	isJudge := state.Holds(p.Principal, gates.Judge, catalog.SystemWorkspace, p.Kind, "")
	if isUnrestricted || isJudge {
		return nil
	}
	return fmt.Errorf("%w: only an operator without a scope can issue a token to %.80s", gates.ErrNotAllowed, member)
}
