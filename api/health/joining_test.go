package health

import (
	"regexp"
	"slices"
	"testing"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
)

// heard adds a node's report to an answer.
func heard(id string, code Code) change {
	return func(s *exonodev1.StatusResponse) {
		s.Joiners = append(s.Joiners, &exonodev1.Joiner{NodeId: id, Name: "n" + id, ApiAddr: "10.0.0." + id + ":7482", Code: string(code), Detail: "why"})
	}
}

func codesOf(r Report) (codes []Code) {
	for _, p := range r.Problems {
		codes = append(codes, p.Code)
	}
	return codes
}

func TestJoiners(t *testing.T) {
	leader := func(changes ...change) Answer { return said("A", "A", "ABC", "ABC", changes...) }
	notReady := func(name string) Answer {
		return Answer{Address: "10.0.0." + name + ":7482", Err: "can't check tokens yet", NotReady: true}
	}
	for name, test := range map[string]struct {
		answers []Answer
		want    []Code
	}{
		"only the members know":          {[]Answer{leader(heard("x", CodeJoinApproval))}, []Code{CodeJoinApproval}},
		"its own answer is newer":        {[]Answer{leader(heard("x", CodeJoining)), said("x", "", "", "", heard("x", CodeJoinNotAdmitted))}, []Code{CodeJoinNotAdmitted}},
		"it can't check tokens":          {[]Answer{leader(heard("x", CodeFetchFailing)), notReady("x")}, []Code{CodeFetchFailing}},
		"it has another address here":    {[]Answer{leader(heard("x", CodeJoining)), notReady("y")}, []Code{CodeJoining}},
		"it has told no member":          {[]Answer{leader(), notReady("x")}, []Code{CodeJoinUnreachable}},
		"it has joined since its report": {[]Answer{leader(heard("C", CodeJoining))}, nil},
		"a member's fetch fails":         {[]Answer{leader(heard("C", CodeFetchFailing))}, []Code{CodeFetchFailing}},
		"the leader doesn't reach it":    {[]Answer{said("A", "A", "ABC", "ABCd", heard("d", CodeNodeCutOff)), notReady("d")}, []Code{CodeNodeCutOff}},
		"an older build":                 {[]Answer{leader(), said("x", "", "", "")}, []Code{CodeNotAMember}},
	} {
		if got := codesOf(Judge(test.answers)); !slices.Equal(got, test.want) {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}

// TestNoNodeCanJoin combines each obstacle with each problem whose remedy relies on a new node.
func TestNoNodeCanJoin(t *testing.T) {
	archive := func(a *exonodev1.ArchiveStatus) change {
		return func(s *exonodev1.StatusResponse) {
			s.Storage = &exonodev1.StorageStatus{Usage: &exonodev1.DiskUsage{Archived: &exonodev1.Tier{Entries: 5}, Archive: a}}
		}
	}
	obstacles := map[Code]change{
		CodeJoinImpossible: func(s *exonodev1.StatusResponse) {
			s.BlockingLoss = &exonodev1.BlockingLoss{Description: "entries", ReadableFrom: 5}
		},
		CodeDamagedEntries: func(s *exonodev1.StatusResponse) { s.Storage = &exonodev1.StorageStatus{Unrepaired: 1} },
		CodeFinalityStalled: func(s *exonodev1.StatusResponse) {
			s.OtherWarning = "nothing has become final for over a minute"
			s.OtherWarningCode = string(CodeFinalityStalled)
		},
		CodeArchiveUnavailable: archive(&exonodev1.ArchiveStatus{Problems: []*exonodev1.ArchiveProblem{{Kind: api.ArchiveUnavailable}}}),
		CodeArchiveObject: archive(&exonodev1.ArchiveStatus{
			Problems: []*exonodev1.ArchiveProblem{{Kind: api.ArchiveObject}}, Faults: []*exonodev1.ArchiveFault{{Last: 4}},
		}),
	}
	futile := regexp.MustCompile(`Wait|wait:|add \d|start a new node|becomes a member|can join again|cluster join`)
	for code, obstacle := range obstacles {
		for name, answers := range map[string][]Answer{
			"one voter":     {said("A", "A", "A", "A", obstacle)},
			"a dead voter":  {said("A", "A", "AB", "ABC", obstacle)},
			"a new node":    {said("A", "A", "ABC", "ABC", obstacle, heard("x", CodeJoining))},
			"an older node": {said("A", "A", "ABC", "ABC", obstacle), said("x", "", "", "")},
		} {
			r := Judge(answers)
			if r.State != Degraded || !slices.Contains(codesOf(r), code) {
				t.Errorf("%s and %s: %+v", code, name, r)
			}
			for _, p := range r.Problems {
				if futile.MatchString(p.Remedy) {
					t.Errorf("%s and %s: %s advises: %s", code, name, p.Code, p.Remedy)
				}
			}
		}
	}
}
