package search

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates/facts"
	"github.com/exonode/exonode/internal/text/plural"
	"github.com/exonode/exonode/node/erasure/erasurereport"
	"github.com/exonode/exonode/node/nodeapi"
)

// maxNearMisses is the most spellings that a search names.
const maxNearMisses = 20

// peopleSeen collects whom a search by person reaches, and whom it nearly does. An entry may be examined twice, so it
// keeps sets of sequences. A nil peopleSeen collects nothing.
type peopleSeen struct {
	// others has the subjects of the matches that are about someone or something else. If it is nil, acted is too.
	others map[uint64]string
	// acted says for each of others whether the person is its actor.
	acted map[uint64]bool
	// missed has the entries of each near miss. more is set if there are further spellings.
	missed map[string]map[uint64]bool
	more   bool
}

// CollectSpellings makes a search by person note its near misses, for SpellingHint. The search is then unsafe for concurrent use.
func (s *Search) CollectSpellings() {
	if s.person == nil {
		return
	}
	s.near = s.person.Near()
	s.people = &peopleSeen{missed: map[string]map[uint64]bool{}}
}

// CollectPeople is like CollectSpellings, but also notes whom the search reaches, for AddPeopleTo.
func (s *Search) CollectPeople() {
	s.CollectSpellings()
	if s.people != nil {
		s.people.others = map[uint64]string{}
		s.people.acted = map[uint64]bool{}
	}
}

// nearMisses returns the similar spellings in an entry, unless that names the person.
func (s *Search) nearMisses(person facts.Finding, h *chain.Header, payloads [][]byte) []string {
	if s.near == nil || person.Answer == facts.Yes || person == omitted {
		return nil
	}
	found := slices.Concat(s.near.In([]byte(h.Actor())), s.near.In([]byte(erasurereport.Subject(h))))
	for _, payload := range payloads {
		found = append(found, s.near.In(payload)...)
	}
	return found
}

// note takes an entry that passes all other filters.
func (s *Search) note(h *chain.Header, person facts.Finding, near []string) {
	p := s.people
	if p == nil {
		return
	}
	if p.others != nil && person == aboutOther {
		p.others[h.Sequence] = erasurereport.Subject(h)
		p.acted[h.Sequence] = erasurereport.ActedBy(s.person, h)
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
	var listed []string
	for _, missed := range p.spellings(Range{To: math.MaxUint64}) {
		t.NearMisses = append(t.NearMisses, missed.Name)
		listed = append(listed, fmt.Sprintf(`"%s" (%s)`, missed.Name, plural.Long(int(missed.Count), "entry")))
	}
	if len(listed) > 0 {
		t.Hints = append(t.Hints, p.hint(listed))
	}
}

// SpellingHint names the near misses so far, or returns "". It has no counts, so the pages of one listing often repeat it exactly.
func (s *Search) SpellingHint() string {
	if s.people == nil || len(s.people.missed) == 0 {
		return ""
	}
	var listed []string
	for _, written := range slices.Sorted(maps.Keys(s.people.missed)) {
		listed = append(listed, `"`+written+`"`)
	}
	return s.people.hint(listed)
}

func (p *peopleSeen) hint(spellings []string) string {
	if p.more {
		spellings = append(spellings, "and more")
	}
	return "the search misses these similar spellings, so add those that mean the same person: " + strings.Join(spellings, ", ")
}

// spellings counts the near misses within a range. A page may have examined the entry after its end.
func (p *peopleSeen) spellings(within Range) []nameCountJSON {
	counts := nameCounts{}
	for written, entries := range p.missed {
		for sequence := range entries {
			if within.From <= sequence && sequence < within.To {
				counts.add([]byte(written), 1)
			}
		}
	}
	return counts.top()
}

// otherSubjects counts the subjects within a range that may be the person's own IDs.
func (p *peopleSeen) otherSubjects(within Range) []nameCountJSON {
	counts := nameCounts{}
	for sequence, subject := range p.others {
		if within.From <= sequence && sequence < within.To && !p.acted[sequence] {
			counts.add([]byte(subject), 1)
		}
	}
	return counts.top()
}
