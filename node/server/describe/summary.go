package describe

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/text/wording"
)

// The most characters of a summary, and of each value in it other than a command.
const (
	maxSummary = wording.MaxSummary
	maxValue   = 120
)

// Redacted is the summary of arguments or a payload that were redacted. Programs may compare it, so only the console rewords it.
const Redacted = "(redacted)"

// Expired is the summary of arguments or a payload that have expired.
const Expired = "(expired)"

// Lost is the summary of arguments or a payload that are recorded as lost.
const Lost = "(lost)"

// member is a member of a JSON object.
type member struct {
	name  string
	value json.RawMessage
}

// members returns the members of a JSON object in their order, with repeated names. It returns false for other text.
func members(text []byte) (list []member, ok bool) {
	d := json.NewDecoder(bytes.NewReader(text))
	if open, _ := d.Token(); open != json.Delim('{') || !utf8.Valid(text) || !json.Valid(text) {
		return nil, false
	}
	for d.More() {
		name, _ := d.Token()
		m := member{name: fmt.Sprint(name)}
		if d.Decode(&m.value) != nil {
			return nil, false
		}
		list = append(list, m)
	}
	return list, true
}

// take removes a member and returns its value, unless the name is absent or repeated.
func take(list *[]member, name string, fits func(json.RawMessage) bool) json.RawMessage {
	named := func(m member) bool { return m.name == name }
	i := slices.IndexFunc(*list, named)
	if i < 0 || slices.ContainsFunc((*list)[i+1:], named) || !fits((*list)[i].value) {
		return nil
	}
	value := (*list)[i].value
	*list = slices.Delete(*list, i, i+1)
	return value
}

func isObject(value json.RawMessage) bool { return value[0] == '{' }

func isScalar(value json.RawMessage) bool { return value[0] != '{' && value[0] != '[' }

// isText reports whether a value is a string that isn't empty, and that decodes without loss.
func isText(value json.RawMessage) bool {
	return value[0] == '"' && len(value) > 2 && !strings.ContainsRune(plain(value), utf8.RuneError)
}

// plain returns a string's text, and the JSON of other values.
func plain(value json.RawMessage) string {
	var text string
	if len(value) == 0 || value[0] != '"' || json.Unmarshal(value, &text) != nil {
		return string(value)
	}
	return text
}

// Arguments splits the payload of a call's entry for display, and drops nothing. It returns the member command if that
// is a text, and the other arguments and the context as JSON objects. Each may be "".
func Arguments(payload []byte) (command, others, context string) {
	list, ok := members(payload)
	if !ok {
		return "", string(payload), ""
	}
	command = takeCommand(&list)
	context = string(take(&list, api.CallContext, isObject))
	texts := make([]string, len(list))
	for i, m := range list {
		name, _ := json.Marshal(m.name) // strings always encode
		texts[i] = string(name) + ":" + string(m.value)
	}
	if len(list) > 0 {
		others = "{" + strings.Join(texts, ",") + "}"
	}
	return command, others, context
}

// Summary says briefly what an event would do. It returns "" for most acts, whose titles say that.
func Summary(e *chain.Event) string {
	if e.Workspace != catalog.SystemWorkspace {
		return Summarise(e.Payload)
	}
	if _, ok := Payload[catalog.ChainErase](e.Kind, e.Payload); ok {
		return "irreversible; headers stay; reason: " + shorten(erasureReason(e.Payload), maxValue)
	}
	p, ok := Payload[catalog.GovernancePermit](e.Kind, e.Payload)
	if !ok || catalog.ArgsHash(p.Command, p.Data) != p.ArgsHash {
		return ""
	}
	list, _ := members([]byte(p.Data))
	return summary(wording.Command(p.Command), list)
}

// Summarise returns the amount and the command in a payload. If there is no command, it adds the other fields, such
// as "amount: 1500 EUR, payee: ACME". Of an agent's tool call, it shows the input.
func Summarise(payload []byte) string {
	list, ok := members(payload)
	if !ok {
		return shorten(Text(payload), maxValue)
	}
	return summary(plain(take(&list, "command", isText)), list)
}

func summary(command string, list []member) string {
	take(&list, api.CallContext, isObject)
	if slices.ContainsFunc(list, func(m member) bool { return m.name == "tool" }) {
		if input, _ := members(take(&list, "input", isObject)); len(input) > 0 {
			list = input
			slices.SortStableFunc(list, func(a, b member) int { // a file's path before its content
				return cmp.Compare(rank(a), rank(b))
			})
		}
	}
	var parts []string
	if amount := take(&list, "amount", isScalar); amount != nil {
		parts = append(parts, "amount: "+shorten(strings.TrimSpace(plain(amount)+" "+plain(take(&list, "currency", isText))), maxValue))
	}
	if command != "" {
		parts = append(parts, command)
		list = nil
	}
	for _, m := range list {
		parts = append(parts, m.name+": "+shorten(plain(m.value), maxValue))
	}
	return shorten(strings.Join(parts, ", "), maxSummary)
}

// rank orders a tool's input: what it acts on, other short values, and then long ones.
func rank(m member) int {
	switch {
	case strings.HasSuffix(m.name, "path") || m.name == "url":
		return 0
	case len(m.value) <= maxValue:
		return 1
	}
	return 2
}

// shorten cuts a text after some characters, and says how many it left out.
func shorten(text string, limit int) string {
	n := 0
	for i := range text {
		n++
		if n > limit {
			if rest := utf8.RuneCountInString(text[i:]); rest > 24 { // otherwise, the note would be longer
				return fmt.Sprintf("%s… (%d more characters)", text[:i], rest)
			}
			break
		}
	}
	return text
}
