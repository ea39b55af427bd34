package node

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/membership"
)

func TestJoinCause(t *testing.T) {
	failure := errors.New("it failed")
	answered := map[string]error{"a:1": nil, "b:1": failure}
	silent := map[string]error{"b:1": failure}
	refused := map[string]error{"a:1": membership.ErrWrongSecret, "b:1": failure}
	for name, test := range map[string]struct {
		facts  joinFacts
		code   health.Code
		detail string
	}{
		"a member":                   {joinFacts{}, "", ""},
		"a member that catches up":   {joinFacts{fetching: true, fetchErr: failure, stalled: time.Second}, "", ""},
		"a member whose fetch fails": {joinFacts{fetching: true, fetchErr: failure, stalled: time.Minute}, health.CodeFetchFailing, "it failed"},
		"a fetch that hangs":         {joinFacts{entering: true, fetching: true, stalled: time.Hour}, health.CodeFetchFailing, "got none for 1h"},
		"a slow fetch":               {joinFacts{entering: true, fetching: true, have: 1, want: 9, stalled: time.Minute}, health.CodeJoining, "1 of 9"},
		"no leader reaches it":       {joinFacts{unheard: time.Minute}, health.CodeNodeCutOff, "no leader"},
		"the first attempt":          {joinFacts{entering: true}, health.CodeJoining, "asking"},
		"no seeds":                   {joinFacts{entering: true, roundErr: failure}, health.CodeJoinUnreachable, "knows no other"},
		"no answer":                  {joinFacts{entering: true, calls: silent, roundErr: failure}, health.CodeJoinUnreachable, "b:1"},
		"a wrong secret":             {joinFacts{entering: true, calls: refused, roundErr: failure}, health.CodeJoinRefused, "a:1 has another secret"},
		"a founder's wrong secret":   {joinFacts{entering: true, calls: refused, formation: "too few"}, health.CodeJoinRefused, "another secret"},
		"too few founders":           {joinFacts{entering: true, calls: answered, formation: "too few"}, health.CodeNotFormed, "too few"},
		"approval":                   {joinFacts{entering: true, calls: answered, fetching: true, request: 7}, health.CodeJoinApproval, "request 7"},
		"approval, then silence":     {joinFacts{entering: true, calls: silent, request: 7}, health.CodeJoinUnreachable, "b:1"},
		"no admission":               {joinFacts{entering: true, calls: answered, roundErr: failure}, health.CodeJoinNotAdmitted, "it failed"},
	} {
		if code, detail := test.facts.cause(); code != test.code || !strings.Contains(detail, test.detail) {
			t.Errorf("%s: got %s (%s), want %s (%s)", name, code, detail, test.code, test.detail)
		}
	}
}
