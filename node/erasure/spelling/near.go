package spelling

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
)

const (
	// maxRotated is the most words of a name that are tried in other orders.
	maxRotated = 6
	// maxCandidates limits the different spellings that are checked in one text, since each check reads all of it.
	maxCandidates = 8
)

// Near finds spellings that a Person doesn't match, but that may mean the same person: those in another case, without
// accents, with a +tag, or with the surname first. It is safe for concurrent use.
type Near struct{ patterns []nearPattern }

// nearPattern matches in a loose text. Each match contains anchor, which is much faster to look for.
type nearPattern struct {
	anchor []byte
	form   *regexp.Regexp
}

// Near prepares the search for the person's near misses.
func (p *Person) Near() *Near {
	n := new(Near)
	for _, v := range slices.Concat(p.ids, p.names) {
		n.patterns = append(n.patterns, v.nearPattern())
	}
	return n
}

func (v *value) nearPattern() nearPattern {
	anchor := looseText(v.given)
	form := regexp.QuoteMeta(anchor)
	parts := words(anchor)
	switch {
	case emailForm.MatchString(v.given):
		local, domain, _ := strings.Cut(anchor, "@")
		anchor, _, _ = strings.Cut(local, "+")
		form = regexp.QuoteMeta(anchor) + `(\+[\pL\d._+=-]{0,64})?@` + regexp.QuoteMeta(domain)
	case (v.fullName || v.word) && len(parts) > 1 && len(parts) <= maxRotated:
		anchor = parts[0]
		form = strings.Join(nameForms(parts), "|")
	}
	return nearPattern{[]byte(anchor), regexp.MustCompile(form)}
}

// nameForms returns patterns for a name in other orders, with a middle initial, and with fewer words. Each has the first word.
func nameForms(parts []string) (forms []string) {
	const gap = `[ ,.'_^-]{0,3}`
	for i := range parts {
		forms = append(forms, strings.Join(slices.Concat(parts[i:], parts[:i]), gap))
	}
	first := parts[0]
	for _, other := range parts[1:] {
		if !identifiesNoOne(first) && !identifiesNoOne(other) {
			forms = append(forms, first+`( \pL\.?)? `+other, other+", ?"+first)
		}
	}
	return forms
}

// In returns the spellings in a text that the person doesn't match. A Person with any one of them matches the text.
func (n *Near) In(text []byte) []string {
	var found []string
	for _, reading := range readings(text) {
		loose := loosen(reading, nil)
		for _, p := range n.patterns {
			if bytes.Contains(loose, p.anchor) {
				found = p.appendMatches(found, reading)
			}
		}
	}
	return slices.DeleteFunc(found, func(candidate string) bool {
		p, err := NewPerson([]string{candidate})
		return err != nil || p.In(text) != Whole
	})
}

// appendMatches adds the matches that are new, as the reading spells them.
func (p nearPattern) appendMatches(found []string, reading []byte) []string {
	var origins []int
	for _, at := range p.form.FindAllIndex(loosen(reading, &origins), -1) {
		written := string(reading[origins[at[0]]:origins[at[1]]])
		written = strings.Join(strings.Fields(written), " ") // in a filter, a newline separates values
		if len(found) < maxCandidates && !slices.Contains(found, written) {
			found = append(found, written)
		}
	}
	return found
}
