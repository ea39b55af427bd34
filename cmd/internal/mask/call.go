package mask

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"path"
	"slices"
	"strings"
)

// text is one string in a JSON object.
type text struct {
	// start and end are its place in the JSON, with its quotation marks.
	start, end int
	// field has the keys that lead to it, such as ".commands.args". It is empty for a key.
	field, value string
	// before stands for what precedes it in the JSON.
	before string
	found  []span
}

// texts returns the strings of a compact JSON object, and finds their secrets. A key, or an argument before it, can
// mark a string as secret.
func texts(b []byte) (all []text) {
	fields := []string{""}
	key := ""
	program := ""
	first := 0 // the index in all of the first string after the last bracket
	for i := 0; i < len(b); i++ {
		switch b[i] {
		case '{', '[':
			fields = append(fields, field(fields, key))
			key = ""
			first = len(all)
		case '}', ']':
			fields = fields[:len(fields)-1]
			key = ""
			first = len(all)
		case ',':
			key = ""
		case '"':
			t := stringAt(b, i)
			i = t.end - 1
			if b[t.end] == ':' {
				key = t.value
			} else {
				t.field = field(fields, key)
				t.before = precedingText(all[first:], key, program)
			}
			if t.field == ".commands.program" {
				program = tail(t.value)
			} else if t.field == ".commands.args" && slices.Contains(prompters, t.value) { // as in docker exec db psql
				program = tail(program + " " + t.value)
			}
			all = append(all, t)
		}
	}
	findInAll(all)
	return all
}

// stringAt returns the JSON string that begins at start.
func stringAt(b []byte, start int) text {
	i := start + 1
	for b[i] != '"' {
		if b[i] == '\\' {
			i++
		}
		i++
	}
	t := text{start: start, end: i + 1, value: string(b[start+1 : i])}
	if strings.Contains(t.value, `\`) {
		_ = json.Unmarshal(b[t.start:t.end], &t.value) // it is valid
	}
	return t
}

// precedingText returns text.before for a value. siblings are the strings between the last bracket and the value.
func precedingText(siblings []text, key, program string) string {
	n := len(siblings)
	switch {
	case (key == "value" || key == "text") && namesPasswordField(siblings):
		return "password:" + valueQuote
	case key == "value" && n > 1: // as in {"name":"DB_PASSWORD","value":"x"}
		return tail(siblings[n-2].value) + ",value:" + valueQuote
	case key != "":
		return tail(key) + ":" + valueQuote
	case n > 0 && strings.HasPrefix(siblings[n-1].value, "-"): // the value of a flag
		return program + " " + tail(siblings[0].value) + ", " + tail(siblings[n-1].value) + " " + valueQuote
	}
	return program + " "
}

// namesPasswordField reports whether an object's last few members say that a browser's tool types into a password field.
func namesPasswordField(members []text) bool {
	for i := max(1, len(members)-10); i < len(members); i++ {
		label := strings.ToLower(tail(members[i].value))
		switch members[i-1].value {
		case "element", "selector":
			if strings.Contains(label, "password") {
				return true
			}
		case "name", "label":
			if slices.Contains(strings.Fields(label), "password") {
				return true
			}
		}
	}
	return false
}

// hasSecret reports whether a text has a secret. In a JSON object, escapes can hide one, and other members can give one away.
func hasSecret(b []byte) bool {
	if len(find(string(b), true)) > 0 {
		return true
	}
	var object bytes.Buffer
	if !bytes.HasPrefix(b, []byte("{")) || json.Compact(&object, b) != nil {
		return false
	}
	return slices.ContainsFunc(texts(object.Bytes()), func(t text) bool { return len(t.found) > 0 })
}

// findInAll sets the field found of each text.
func findInAll(all []text) {
	otherFile := func(t text) bool {
		return t.field == ".paths" && !strings.HasPrefix(path.Base(t.value), ".env") && !strings.HasSuffix(t.value, ".env")
	}
	env := writes(all) && !slices.ContainsFunc(all, otherFile)
	for i, t := range all {
		for _, at := range find(t.before+t.value, env) {
			if n := len(t.before); at.start >= n {
				all[i].found = append(all[i].found, span{at.start - n, at.end - n, at.name})
			}
		}
	}
}

// writes reports whether a call only writes files.
func writes(all []text) bool {
	return slices.ContainsFunc(all, func(t text) bool { return t.field == ".action" && t.value == "write" })
}

// field returns the field of a value. Only the first two keys matter.
func field(open []string, key string) string {
	parent := open[len(open)-1]
	if key == "" || len(open) > 4 {
		return parent
	}
	return parent + "." + tail(key)
}

func tail(s string) string { return s[max(0, len(s)-64):] }

// The fields of guard.Tool that need care. Fixed ones say what runs, and where. In paths, only tokens with a known
// prefix are masked. Derived ones repeat a command's arguments without the flags that mark them as secret.
var (
	fixedFields   = strings.Fields(".tool .action .server .change .cwd .commands.program")
	pathFields    = strings.Fields(".paths .commands.paths")
	derivedFields = strings.Fields(".commands.words .commands.subcommand .commands.files")
)

// secrets is the set of a call's secrets. Those that are true are masked wherever they occur, and the others only where
// they were found.
type secrets map[string]bool

// finder returns a function that finds the true secrets as words of a text.
func (set secrets) finder() func(s string) []span {
	var firsts [256]bool
	distinct := map[int]bool{}
	for secret, everywhere := range set {
		if everywhere {
			firsts[secret[0]] = true
			distinct[len(secret)] = true
		}
	}
	lengths := slices.Collect(maps.Keys(distinct))
	return func(s string) (found []span) {
		for i := 0; i < len(s) && len(lengths) > 0; i++ {
			if !firsts[s[i]] || withinWord(s, i) {
				continue
			}
			for _, n := range lengths {
				end := i + n
				endsWord := end == len(s) || end < len(s) && !alnum(s[end])
				if endsWord && set[s[i:end]] {
					found = append(found, span{start: i, end: end})
				}
			}
		}
		return found
	}
}

// withinWord reports whether s[i] continues a word. It doesn't in -pWORD and \nWORD.
func withinWord(s string, i int) bool {
	if i == 0 || !alnum(s[i-1]) || !alnum(s[i]) {
		return false
	}
	return i == 1 || !among(s[i-2], `-\`)
}

// JSON masks the secrets in compact JSON objects. The first is a call's arguments, and depends on no other. Its secrets
// are also masked in the others. All bytes outside the strings with secrets stay.
func (m *Masker) JSON(objects ...*json.RawMessage) error {
	if m == nil {
		return nil
	}
	set := secrets{}
	for _, object := range objects {
		all := texts(*object)
		if slices.ContainsFunc(all, func(t text) bool { return len(t.found) > 0 }) {
			for secret, everywhere := range choose(all) {
				set[secret] = set[secret] || everywhere
			}
		}
		if len(set) == 0 {
			continue
		}
		key, err := m.load()
		if err != nil {
			return err
		}
		locate(all, set)
		*object = replace(*object, all, key)
	}
	return nil
}

// locate sets the field found of each text to the parts that will be masked.
func locate(all []text, set secrets) {
	occurrences := set.finder()
	for i, t := range all {
		spans := slices.DeleteFunc(t.found, func(at span) bool {
			_, chosen := set[t.value[at.start:at.end]]
			return !chosen
		})
		if t.field != "" {
			spans = append(spans, occurrences(t.value)...)
		}
		if slices.Contains(pathFields, t.field) {
			spans = slices.DeleteFunc(spans, func(at span) bool { return prefixOf(t.value[at.start:at.end]) == "" })
		}
		all[i].found = spans
	}
	addPieces(all)
}

func replace(b []byte, all []text, key []byte) []byte {
	var out bytes.Buffer
	e := json.NewEncoder(&out)
	e.SetEscapeHTML(false)
	flags := spelledFlags(all)
	copied := 0
	for i, t := range all {
		value := maskSpans(t.value, t.found, key)
		if secret, ok := flags[i]; ok { // a mask per letter would still spell it
			value = "-" + masked(key, secret)
		}
		if value == t.value || slices.Contains(fixedFields, t.field) {
			continue
		}
		out.Write(b[copied:t.start])
		_ = e.Encode(value)         // a string has a JSON form
		out.Truncate(out.Len() - 1) // the encoder's line break
		copied = t.end
	}
	return append(out.Bytes(), b[copied:]...)
}

// maskSpans returns a text with its spans masked. They may overlap, and maskSpans sorts them.
func maskSpans(value string, spans []span, key []byte) string {
	slices.SortFunc(spans, func(a, b span) int { return cmp.Or(a.start-b.start, b.end-a.end) })
	var s strings.Builder
	done := 0
	for _, at := range spans {
		start := max(at.start, done)
		if at.end > done {
			s.WriteString(value[done:start] + masked(key, value[start:at.end]))
			done = at.end
		}
	}
	return s.String() + value[done:]
}
