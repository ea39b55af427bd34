package spelling

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"
)

const (
	// maxRotated is the most words of a name that are tried in other orders.
	maxRotated = 6
	// maxCandidates limits the different spellings that are checked in one text, since each check reads all of it.
	maxCandidates = 8
	// maxTag is the most characters of the +tag in an email address.
	maxTag = 64
	// maxGap is the most bytes between two words in nameForms: a middle initial, with its dot and two spaces.
	maxGap = utf8.UTFMax + len(" . ")
)

// Near finds spellings that a Person doesn't match, but that may mean the same person: those in another case, without
// accents, with a +tag, or with the surname first. It is safe for concurrent use.
type Near struct{ patterns []nearPattern }

// nearPattern matches in a loose text. The expression is slow, so it only runs on the passages that the other fields select.
type nearPattern struct {
	form *regexp.Regexp
	// Each match contains anchor, and one of companions.
	anchor     []byte
	companions [][]byte
	// reach is the most bytes that a match has on either side of its anchor.
	reach int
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
	loose := looseText(v.given)
	parts := words(loose)
	switch {
	case emailForm.MatchString(v.given):
		local, domain, _ := strings.Cut(loose, "@")
		local, _, _ = strings.Cut(local, "+")
		form := regexp.QuoteMeta(local) + fmt.Sprintf(`(\+[\pL\d._+=-]{0,%d})?@`, maxTag) + regexp.QuoteMeta(domain)
		return newNearPattern(form, local, []string{local + "@" + domain, local + "+"}, len(loose)+len("+@")+maxTag*utf8.UTFMax)
	case (v.fullName || v.word) && len(parts) > 1 && len(parts) <= maxRotated:
		return newNearPattern(strings.Join(nameForms(parts), "|"), parts[0], parts[1:], len(loose)+len(parts)*maxGap)
	}
	return newNearPattern(regexp.QuoteMeta(loose), loose, []string{loose}, 0)
}

func newNearPattern(form, anchor string, companions []string, reach int) nearPattern {
	p := nearPattern{form: regexp.MustCompile(form), anchor: []byte(anchor), reach: reach}
	for _, companion := range companions {
		p.companions = append(p.companions, []byte(companion))
	}
	return p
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
		for i := range n.patterns {
			found = appendSpellings(found, reading, n.patterns[i].matches(loose))
		}
	}
	return slices.DeleteFunc(found, func(candidate string) bool {
		p, err := NewPerson([]string{candidate})
		return err != nil || p.In(text) != Whole
	})
}

// matches returns what form.FindAllIndex does for a loose text.
func (p *nearPattern) matches(loose []byte) (all [][]int) {
	for from, to := p.passage(loose, 0); from < to; from, to = p.passage(loose, to) {
		passage := loose[from:to]
		if !slices.ContainsFunc(p.companions, func(companion []byte) bool { return bytes.Contains(passage, companion) }) {
			continue
		}
		for _, at := range p.form.FindAllIndex(passage, -1) {
			all = append(all, []int{from + at[0], from + at[1]})
		}
	}
	return all
}

// passage returns the range within reach of the first anchor from start on, or an empty range. Passages that overlap count as
// one, so no match crosses the border of a passage.
func (p *nearPattern) passage(loose []byte, start int) (from, to int) {
	at := bytes.Index(loose[start:], p.anchor)
	if at < 0 {
		return 0, 0
	}
	at += start
	from = max(start, at-p.reach)
	for {
		to = min(len(loose), at+len(p.anchor)+p.reach)
		if to == len(loose) {
			return from, to
		}
		next := bytes.Index(loose[at+1:], p.anchor)
		at += 1 + next
		if next < 0 || at-p.reach > to {
			return from, to
		}
	}
}

// appendSpellings adds the matches that are new, as the reading spells them. They are ranges in its loose form.
func appendSpellings(found []string, reading []byte, matches [][]int) []string {
	if len(matches) == 0 {
		return found
	}
	origins := make([]int, 0, len(reading)+1)
	loosen(reading, &origins)
	for _, at := range matches {
		written := string(reading[origins[at[0]]:origins[at[1]]])
		written = strings.Join(strings.Fields(written), " ") // in a filter, a newline separates values
		if len(found) < maxCandidates && !slices.Contains(found, written) {
			found = append(found, written)
		}
	}
	return found
}
