package search

import (
	"regexp"
	"slices"
	"strings"

	"github.com/exonode/exonode/gates/facts"
	"github.com/exonode/exonode/node/erasure/spelling"
)

// bareNumber matches an ID that could as well be an amount, a house number or another table's key.
var bareNumber = regexp.MustCompile(`^[0-9]{1,9}$`)

// onlyNumber is an entry that has a person's number, but not as its actor or subject.
var onlyNumber = facts.Finding{
	Answer: facts.Unknown,
	Hint: "a number alone names the person only as a whole actor or subject, since elsewhere it may be an amount or another ID; " +
		"to select more, add a value such as user/17, or search by a condition such as data.user == 17",
}

// bareNumbers splits a person's values into such numbers and the rest.
type bareNumbers struct {
	numbers []string
	rest    *spelling.Person // may be nil
}

// DoubtNumbers makes a search by person leave the entries undecided that have only a number of that person, and not as
// their actor or subject. An erasure needs that. A listing or a hold had better find too much.
func (s *Search) DoubtNumbers() {
	var n bareNumbers
	var rest []string
	for value := range strings.SplitSeq(s.Filter.Person, "\n") {
		if number := strings.TrimSpace(value); bareNumber.MatchString(number) {
			n.numbers = append(n.numbers, number)
		} else {
			rest = append(rest, value)
		}
	}
	if len(n.numbers) == 0 {
		return
	}
	if len(rest) > 0 {
		n.rest, _ = spelling.NewPerson(rest) // New has checked each value
	}
	s.numbers = &n
}

// name reports whether an entry's names or payloads surely name the person.
func (n *bareNumbers) name(names []string, payloads [][]byte) bool {
	if slices.ContainsFunc(names, func(name string) bool { return slices.Contains(n.numbers, name) }) {
		return true
	}
	return n.rest != nil && bestMatch(n.rest, names, payloads) == spelling.Whole
}
