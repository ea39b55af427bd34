package describe

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates"
)

// A request for a token can include earlier requests for roles, so that approvers see and decide them together. Each
// remains a request of its own, with its own signatures. The token's event names the others in its ID. The ID is part
// of what approvers sign, so nothing can be added to a request after they have read it.

// MaxIncluded limits the requests that one request includes.
const MaxIncluded = 8

const includesPrefix = "includes/"

// IncludingID returns the ID of an event that includes requests. unique must not contain a slash.
func IncludingID(requests []uint64, unique string) string {
	var numbers []string
	for _, seq := range slices.Compact(slices.Sorted(slices.Values(requests))) {
		numbers = append(numbers, fmt.Sprint(seq))
	}
	return includesPrefix + strings.Join(numbers, ",") + "/" + unique
}

// Asked has the fields of a request that decide whether it includes another.
type Asked struct {
	Sequence                            uint64
	Workspace, Kind, ID, Subject, Actor string
}

// Named returns the earlier requests that a request names. It includes only those for which Includes is true.
func (r Asked) Named() (requests []uint64) {
	rest, includes := strings.CutPrefix(r.ID, includesPrefix)
	if !includes || r.Workspace != catalog.SystemWorkspace || r.Kind != catalog.KindAuthTokenIssue {
		return nil
	}
	numbers, _, _ := strings.Cut(rest, "/")
	for number := range strings.SplitSeq(numbers, ",") {
		if seq, err := strconv.ParseUint(number, 10, 64); err == nil && seq < r.Sequence {
			requests = append(requests, seq)
		}
	}
	return requests
}

// Includes reports whether a request includes another: it names that one, which has the same requester, and gives the
// token's principal a service's role.
func (r Asked) Includes(other Asked) bool {
	role, principal, _ := strings.Cut(other.Subject, " ")
	isGrant := other.Workspace == catalog.SystemWorkspace && other.Kind == catalog.KindAuthGrant
	fits := other.Actor == r.Actor && r.Subject == gates.TokenSubject(principal) && slices.Contains(ServiceRoles(), gates.Role(role))
	return isGrant && fits && slices.Contains(r.Named(), other.Sequence)
}

// ServiceRoles returns the roles that a token's request can include. They belong to no branch, so the token and the
// role need the same approvals in whichever order they take effect.
func ServiceRoles() []gates.Role { return []gates.Role{gates.Submitter, gates.Reader, gates.Auditor} }

// WithRoles completes the title of a request that includes grants, given their subjects.
func WithRoles(subjects []string) string {
	var roles []string
	for _, subject := range subjects {
		role, _, _ := strings.Cut(subject, " ")
		roles = append(roles, role)
	}
	switch len(roles) {
	case 0:
		return ""
	case 1:
		return ", with the role " + roles[0]
	}
	return ", with the roles " + strings.Join(roles, " and ")
}
