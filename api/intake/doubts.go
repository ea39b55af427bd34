package intake

import (
	"encoding/json"
	"fmt"
	"maps"
	"mime"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/exonode/exonode/api"
)

// HeadSize is how much of an input decides its format.
const HeadSize = 4 << 10

// NameFor returns a file name that stands for a content type. Senders call anything JSON or plain text, so
// only tables have one.
func NameFor(contentType string) string {
	if media, _, _ := mime.ParseMediaType(contentType); media == "text/csv" || media == "text/tab-separated-values" {
		return "body.csv"
	}
	return ""
}

var (
	// dataOnly matches what no column is named: a time, an address, or a UUID.
	dataOnly = regexp.MustCompile(`\d[ T:]\d\d?:\d\d|\dT\d{6}|^1\d{9}|^\d+\.\d+\.\d+\.\d+(:\d+)?$|^[[:xdigit:]]*:[[:xdigit:]:]*:[[:xdigit:]]+$|^\S+@\S+\.\w+$|^[[:xdigit:]]{8}(-[[:xdigit:]]{4}){3}-`)
	// numeric matches numbers and dates. They can name the columns of a pivot table, but then not the first one.
	numeric = regexp.MustCompile(`^-?\d[\d.,/-]*$`)
	// varying matches the parts in which values of one type differ: digits, truth values, URLs and paths.
	varying = regexp.MustCompile(`\d+|(?i)^(true|false)$|^(https?:/)?/.*`)
	wording = regexp.MustCompile(`^\pL[\pL _]*$`)
)

// checkHeader refuses a table's first row if it looks like data, unless the settings say that it is a header.
func (s *Source) checkHeader(names, next []string) error {
	f := s.Mapping.File()
	paths := f.KindFrom + f.IDFrom + f.SubjectFrom + f.ActorFrom + f.TimeFrom
	usedInPath := func(name string) bool { return len(name) > 1 && strings.Contains(paths, "."+name) }
	if f.Header != "" || slices.ContainsFunc(names, usedInPath) {
		return nil
	}
	second := make([]string, len(names))
	titled := false // a word stands above a number or a time
	for i := range min(len(names), len(next)) {
		second[i] = strings.TrimSpace(next[i])
		if wording.MatchString(names[i]) && (numeric.MatchString(second[i]) || dataOnly.MatchString(second[i])) {
			titled = true
		}
	}
	for i, name := range names {
		below := second[i]
		inSeries := isInSeries(names, i)
		dataBelow := below == "" || below == "-" || dataOnly.MatchString(below)
		isData := dataOnly.MatchString(name) && dataBelow
		likeBelow := !titled && !inSeries && !slices.Equal(names, next) && sameType(name, below, i == 0)
		numberFirst := i == 0 && !inSeries && numeric.MatchString(name) && (next == nil || numeric.MatchString(below))
		if isData || likeBelow || numberFirst {
			return &api.Error{
				Code:    api.Malformed,
				Message: fmt.Sprintf("the first row looks like data, not like the names of columns: it has %.60q", name),
				Hint:    "if it is data, pass --columns with the names, or --header no; if it names the columns, pass --header yes",
			}
		}
	}
	return nil
}

// sameType reports whether a cell of the first row has the type of the one below it, as have.
func sameType(name, below string, first bool) bool {
	if numeric.MatchString(name) && numeric.MatchString(below) {
		namesPeriod := isYear(name) || isDate(name) && !isDate(below) // as the columns of a pivot table do
		return first || !namesPeriod
	}
	return name != "" && numeric.MatchString(name) == numeric.MatchString(below) &&
		varying.ReplaceAllString(name, "\x00") == varying.ReplaceAllString(below, "\x00")
}

// isInSeries reports whether a name continues or begins a series such as 0, 1, 2.
func isInSeries(names []string, i int) bool {
	n, err := strconv.Atoi(names[i])
	if err != nil {
		return false
	}
	continues := i > 0 && names[i-1] == strconv.Itoa(n-1)
	begins := i+1 < len(names) && names[i+1] == strconv.Itoa(n+1)
	return continues || begins
}

var (
	isYear = regexp.MustCompile(`^(19|20)\d\d$`).MatchString
	isDate = regexp.MustCompile(`^\d+[-/]\d+([-/]\d+)?$`).MatchString
)

var (
	// lists are the names under which exports and APIs put their records.
	lists = regexp.MustCompile(`(?i)^(value|items|entries|data|logs|results?|rows|hits)$|(records|events)$`)
	// paging matches the other members of such an object, by whole words: totalCount, but not account.
	paging = regexp.MustCompile(`(?i)^@|(^|[_.-])(next|pages?|paging|pagination|cursor|token|count|total|more|links?|offset|limit)($|[_.-]|(?-i:[A-Z]))|` +
		`(?-i:[a-z](Next|Pages?|Cursor|Token|Count|Total|More|Links?|Offset|Limit)($|[A-Z]))|^(kind|apiVersion|meta|metadata|etag|object|url|ok|success|errors?|result_info|response_metadata)$`)
)

// Holds returns the path of the largest array of objects in a record, and their number. sure is set if the
// record has nothing else to say, like a page of an API's answer.
func Holds(record []byte) (path string, count int, sure bool) {
	var members map[string]json.RawMessage
	if json.Unmarshal(record, &members) != nil {
		return "", 0, false
	}
	names := slices.Sorted(maps.Keys(members))
	for _, name := range names {
		value := members[name]
		if 2*len(value) < len(record) && len(names) > 1 && !lists.MatchString(name) {
			continue
		}
		var objects []map[string]json.RawMessage
		inner := ""
		n := 0
		only := true
		if json.Unmarshal(value, &objects) == nil {
			n = len(objects)
		} else if len(value) > 0 && value[0] == '{' && lists.MatchString(name) {
			inner, n, only = holdsBelow(value)
		}
		if n > count {
			path = "." + name + inner
			count = n
			isList := lists.MatchString(name) || len(names) == 1 && n > 1
			saysMore := func(other string) bool { return other != name && !paging.MatchString(other) }
			sure = only && isList && !slices.ContainsFunc(names, saysMore)
		}
	}
	return path, count, sure
}

// holdsBelow is like Holds for a member, but goes no deeper.
func holdsBelow(object []byte) (path string, count int, sure bool) {
	var members map[string]json.RawMessage
	_ = json.Unmarshal(object, &members) // it is part of a valid record
	for _, name := range slices.Sorted(maps.Keys(members)) {
		var objects []map[string]json.RawMessage
		if lists.MatchString(name) && json.Unmarshal(members[name], &objects) == nil && len(objects) > count {
			path = "." + name
			count = len(objects)
		}
	}
	return path, count, len(members) == 1
}
