package search

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/gates/facts"
)

var (
	wildcard = regexp.MustCompile(`\*|^%|%$`)
	// severalValues matches IDs or addresses with a separator between them, but not "Lee, Ann".
	severalValues = regexp.MustCompile(`[0-9/@].*[,;|].*[0-9/@]`)
	inQuotes      = regexp.MustCompile(`^["'“‘„].*["'”’“]$`)
	codeEscape    = regexp.MustCompile(`\\u[[:xdigit:]]{4}`)
	shortNumber   = regexp.MustCompile(`^[0-9]{1,6}$`)
)

// literalFilters are the filters that take any text as it is, with what to use in place of a wildcard.
var literalFilters = map[string]string{
	"subject":   `for a prefix, use where with event.subject.startsWith("…")`,
	"source":    `for a prefix, use where with event.source.startsWith("…")`,
	"principal": `for a prefix, use where with event.principal.startsWith("…")`,
	"actor":     "give the whole actor",
	"id_prefix": "give only the start of the ID",
	"text":      "give only a part of the text",
	"person":    "give each whole ID or name, or search by text",
}

// Hints returns what the filter itself suggests that its user didn't mean. If entries have matched, an odd value was
// probably meant, unless it can match too much.
func (s *Search) Hints(matched bool) (hints []string) {
	if s.where != nil {
		hints = conditionHints(s.where, matched)
	}
	for value := range strings.SplitSeq(s.Filter.Person, "\n") {
		if shortNumber.MatchString(value) {
			hints = append(hints, fmt.Sprintf("person %s also matches amounts and other IDs with that number: add the ID's prefix, or use where", value))
		}
	}
	for _, field := range api.FilterFields() {
		if literalFilters[field.Name] == "" {
			continue
		}
		values := []string{*field.Value(&s.Filter).(*string)}
		if field.Repeats {
			values = strings.Split(values[0], "\n")
		}
		if matched && len(values) == 1 {
			continue
		}
		for _, value := range values {
			if hint := valueHint(field, value); hint != "" {
				hints = append(hints, fmt.Sprintf("%s %.80q %s", field.Name, value, hint))
			}
		}
	}
	return hints
}

// valueHint returns what is odd about a value of one of literalFilters, or "".
func valueHint(field api.FilterField, value string) string {
	switch {
	case wildcard.MatchString(value):
		return "is taken literally, without wildcards: " + literalFilters[field.Name]
	case inQuotes.MatchString(value):
		return "is taken with its quotes: leave them out"
	case severalValues.MatchString(value):
		return "is taken as one value: for any of several IDs, give person once for each"
	case value != strings.TrimSpace(value) && !field.Repeats:
		return "is taken with the space at its start or end: leave that out"
	}
	return ""
}

func conditionHints(where *facts.Condition, matched bool) (hints []string) {
	for _, text := range where.Texts() {
		if wildcard.MatchString(text) && strings.Trim(text, "*%") != "" {
			hints = append(hints, fmt.Sprintf("where takes %.80q literally, without wildcards: use startsWith, contains or matches", text))
		}
		if codeEscape.MatchString(text) {
			hints = append(hints, fmt.Sprintf("where takes %s literally: write the character itself", codeEscape.FindString(text)))
		}
	}
	if matched {
		return hints
	}
	for _, name := range where.Reads() {
		if slices.Contains(facts.HeaderNames(), "event."+name) {
			hints = append(hints, fmt.Sprintf("in where, %s means a field of the payload: for the entry's own, write event.%[1]s", name))
		}
	}
	return hints
}
