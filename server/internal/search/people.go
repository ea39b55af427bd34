package search

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates/facts"
	"github.com/exonode/exonode/internal/helpers/plural"
	"github.com/exonode/exonode/internal/nodeapi"
	"github.com/exonode/exonode/internal/records/erasurereport"
	"github.com/exonode/exonode/internal/search/spelling"
)

// maxNearMisses is the most spellings that a preview names.
const maxNearMisses = 20

// peopleSeen collects whom a search by person reaches, and whom it nearly does. An entry may be examined twice, so it
// keeps sets of sequences. A nil peopleSeen collects nothing.
type peopleSeen struct {
	near *spelling.Near
	// others has the subjects of the matches that are about someone or something else.
	others  map[uint64]string
	omitted map[uint64]bool
	// missed has the entries of each near miss. more is set if there are further spellings.
	missed map[string]map[uint64]bool
	more   bool
}

// CollectPeople makes a search by person note whom it reaches, for AddPeopleTo. The search is then unsafe for concurrent use.
func (s *Search) CollectPeople() {
	if s.person == nil {
		return
	}
	s.people = &peopleSeen{near: s.person.Near(), others: map[uint64]string{}, omitted: map[uint64]bool{}, missed: map[string]map[uint64]bool{}}
}

// nearMisses returns the similar spellings in an entry, unless that names the person.
func (p *peopleSeen) nearMisses(person facts.Finding, h *chain.Header, payloads [][]byte) []string {
	if p == nil || person.Answer == facts.Yes || person == omitted {
		return nil
	}
	found := slices.Concat(p.near.In([]byte(h.Actor())), p.near.In([]byte(erasurereport.Subject(h))))
	for _, payload := range payloads {
		found = append(found, p.near.In(payload)...)
	}
	return found
}

// note takes an entry that passes all other filters.
func (p *peopleSeen) note(h *chain.Header, person facts.Finding, near []string) {
	if p == nil {
		return
	}
	switch person {
	case aboutOther:
		p.others[h.Sequence] = erasurereport.Subject(h)
	case omitted:
		p.omitted[h.Sequence] = true
	}
	for _, written := range near {
		switch {
		case p.missed[written] != nil:
			p.missed[written][h.Sequence] = true
		case len(p.missed) < maxNearMisses:
			p.missed[written] = map[uint64]bool{h.Sequence: true}
		default:
			p.more = true
		}
	}
}

// AddPeopleTo adds what CollectPeople has noted to the targets of the search.
func (s *Search) AddPeopleTo(t *nodeapi.Targets) {
	p := s.people
	if p == nil {
		return
	}
	t.Others = p.others
	t.Omitted = len(p.omitted)
	t.NearMisses = slices.SortedFunc(maps.Keys(p.missed), func(a, b string) int {
		return cmp.Or(len(p.missed[b])-len(p.missed[a]), strings.Compare(a, b))
	})
	var listed []string
	for _, written := range t.NearMisses {
		listed = append(listed, fmt.Sprintf(`"%s" (%s)`, written, plural.Long(len(p.missed[written]), "entry")))
	}
	if p.more {
		listed = append(listed, "and more")
	}
	if len(listed) > 0 {
		t.Hints = append(t.Hints, "the search misses these similar spellings, so add those that mean the same person: "+strings.Join(listed, ", "))
	}
}
