package search

import (
	"fmt"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates/facts"
	"github.com/exonode/exonode/node/erasure/erasurereport"
	"github.com/exonode/exonode/node/erasure/spelling"
)

// The values of the filter others.
const (
	omitOthers = "omit"
	onlyOthers = "only"
	// IncludeOthers changes no search. An erasure needs it to take entries about someone else.
	IncludeOthers = "include"
)

// personFindings says what each way to name a person means for a search.
var personFindings = [...]facts.Finding{
	spelling.Absent: NoMatch,
	spelling.Part:   {Answer: facts.No, Hint: "person leaves out entries that have the value only within a longer ID or name: to see those too, search by text"},
	spelling.Unsure: {Answer: facts.Unknown, Hint: "undecided entries have the person's name, but don't show where words begin or end: search them by text"},
	spelling.Whole:  isMatch,
}

// These findings are counted, and their hints aren't shown.
var (
	// aboutOther is a match whose subject is someone or something else.
	aboutOther = facts.Finding{Answer: facts.Yes, Hint: countedHint}
	// omitted is an entry that names the person, but that the filter others leaves out.
	omitted = facts.Finding{Answer: facts.No, Hint: countedHint}
	// nearMiss is an entry that has only a similar spelling.
	nearMiss = facts.Finding{Answer: facts.No, Hint: nearMissHint}
)

const (
	countedHint  = "others"
	nearMissHint = "near"
)

// IsAboutOther reports whether a finding is a match of the filter person whose subject is someone or something else.
func IsAboutOther(f facts.Finding) bool { return f == aboutOther }

// personIn checks the filters person and others. It returns nil if there is no person.
func personIn(f *chain.Filter) (*spelling.Person, error) {
	switch {
	case f.Others != "" && f.Others != omitOthers && f.Others != onlyOthers && f.Others != IncludeOthers:
		return nil, &api.Error{Code: api.BadField, Field: "others", Message: fmt.Sprintf("others is %.40q", f.Others), Hint: "use omit, only or include"}
	case f.Others == IncludeOthers && f.Person == "" && f.Actor != "":
		return nil, nil
	case f.Others != "" && f.Person == "":
		return nil, &api.Error{Code: api.BadField, Field: "person", Message: "the filter others needs the filter person", Hint: "name the person"}
	case f.Person == "":
		return nil, nil
	}
	person, err := spelling.NewPerson(strings.Split(f.Person, "\n"))
	if err != nil {
		return nil, &api.Error{Code: api.BadField, Field: "person", Message: "person: " + err.Error(), Hint: "give an ID, a name or an email address"}
	}
	return person, nil
}

// findPerson applies the filters person and others.
func (s *Search) findPerson(h *chain.Header, payloads [][]byte) facts.Finding {
	if s.person == nil {
		return isMatch
	}
	names := [...]string{h.Actor(), h.OperationSubject(), erasurereport.LongSubject(h)}
	if best := bestMatch(s.person, names[:], payloads); best != spelling.Whole {
		return personFindings[best]
	}
	other := erasurereport.AboutOther(s.person, h)
	if n := s.numbers; n != nil {
		subject := erasurereport.Subject(h)
		if !n.name(append(names[:], subject), payloads) {
			return onlyNumber
		}
		other = subject != "" && !n.name([]string{subject}, nil)
	}
	switch {
	case other && s.Filter.Others == omitOthers, !other && s.Filter.Others == onlyOthers:
		return omitted
	case other:
		return aboutOther
	}
	return isMatch
}

// bestMatch returns how well an entry's names or payloads name a person.
func bestMatch(person *spelling.Person, names []string, payloads [][]byte) (best spelling.Match) {
	for _, name := range names {
		best = max(best, person.In([]byte(name)))
	}
	for _, payload := range payloads {
		best = max(best, person.In(payload))
	}
	return best
}
