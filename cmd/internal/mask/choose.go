package mask

import (
	"maps"
	"path"
	"slices"
	"strings"
)

// choice is the state of choose.
type choice struct {
	set secrets

	parsed  bool // the call has commands that the shell parser has read
	shell   bool // it has a command line
	defines bool // it changes a tool's definition
	runs    bool // it does more than write files

	variables map[string]bool   // the numbered secrets that may be a variable's value
	names     map[string]string // what the call calls each secret
	programs  map[string]bool   // the programs that the call runs
	expanded  map[string]bool   // the variables that may become a word of a command, in lower case
	started   map[string]bool   // the variables that a setting uses as its program, in lower case
}

// choose returns the secrets that can be masked without hiding what the call does.
func choose(all []text) secrets {
	has := func(field string) bool {
		return slices.ContainsFunc(all, func(t text) bool { return t.field == field })
	}
	c := choice{
		set:       secrets{},
		parsed:    has(".commands.program"),
		shell:     has(".command"),
		defines:   has(".change"),
		runs:      !writes(all),
		variables: map[string]bool{},
		names:     map[string]string{},
		programs:  map[string]bool{},
		expanded:  map[string]bool{},
		started:   map[string]bool{},
	}
	for _, t := range all {
		c.collect(t)
	}
	occurrences := maps.Clone(c.set).finder()
	args := ""
	for i, t := range all {
		c.dropCommandWords(t)
		if t.field == ".commands.args" && all[i-1].field == "" { // code begins with the arguments
			args = joinFirstField(all[i:])
		}
		if t.field != "" && !slices.Contains(derivedFields, t.field) {
			c.restrict(t, occurrences(t.value), args)
		}
	}
	maps.DeleteFunc(c.set, func(secret string, _ bool) bool { return c.namesProgram(secret) })
	return c.set
}

// collect adds a text's secrets, program and variables.
func (c *choice) collect(t text) {
	for _, at := range t.found {
		secret := t.value[at.start:at.end]
		c.set[secret] = c.parsed || certain(secret) || opaque(secret) || numbered(secret)
		if at.name != "" {
			c.names[secret] = at.name
		}
		inVariable := at.name != "" && at.name[0] != '-'
		if numbered(secret) && (!c.shell || inVariable) {
			c.variables[secret] = true
		}
	}
	if t.field == ".commands.program" {
		name, _, _ := strings.Cut(t.value, ".")
		c.programs[t.value] = true
		c.programs[name] = true
	}
	for _, program := range launched(t.before + t.value) {
		for part := range strings.SplitSeq(strings.ToLower(program), "/") {
			if variable, ok := strings.CutPrefix(part, "$"); ok {
				c.started[strings.Trim(variable, "{}")] = true
			} else if part != "" {
				c.programs[part] = true
			}
		}
	}
	if c.parsed && t.field == ".command" { // the parser has replaced the variables that it knows
		return
	}
	for i := range len(t.value) {
		if t.value[i] == '$' && (i == 0 || !among(t.value[i-1], "=:")) {
			start := skip(t.value, i+1, func(b byte) bool { return b == '{' })
			end := skip(t.value, start, func(b byte) bool { return inWord[b] })
			c.expanded[strings.ToLower(t.value[start:end])] = true
		}
	}
}

// dropCommandWords removes those of a text's secrets that may instead say what the call does.
func (c *choice) dropCommandWords(t text) {
	for _, at := range t.found {
		secret := t.value[at.start:at.end]
		if at.name != "" && c.started[strings.ToLower(at.name)] {
			delete(c.set, secret)
		}
		if certain(secret) {
			continue
		}
		// The flag in "npm --password publish" takes no value.
		operand := t.field == ".commands.args" && secret == t.value && len(secret) < 12 && strings.Trim(secret, letters+":-") == ""
		mayRun := c.runs && !numbered(secret) && at.name != "" && c.expanded[strings.ToLower(at.name)]
		// A model reads a definition, so its approver must see every word.
		if operand || mayRun || c.defines {
			delete(c.set, secret)
		}
	}
}

// joinFirstField returns the values of the first texts that have the same field, one per line.
func joinFirstField(all []text) string {
	var list []string
	for _, t := range all {
		if t.field != all[0].field {
			break
		}
		list = append(list, t.value)
	}
	return strings.TrimSpace(strings.Join(list, "\n"))
}

// restrict looks at the occurrences of secrets in a text. If one must stay visible, its secret is removed from the set.
// In a call without a command line, it is still masked where it was found. args has the arguments of the last command.
func (c *choice) restrict(t text, occurrences []span, args string) {
	found := map[int]bool{}
	for _, at := range t.found {
		found[at.start] = true
	}
	isPath := t.value != "" && among(t.value[0], "/.~") && !strings.ContainsAny(t.value, " \n?=")
	for _, at := range occurrences {
		repeats := t.field == ".commands.code" && at.end <= len(args) && strings.HasPrefix(t.value, args[:min(len(args), maxLength)])
		secret := t.value[at.start:at.end]
		// A numbered password may reach the arguments through its variable. Typed again, it may be a name.
		viaVariable := c.variables[secret] && t.field != ".command"
		// The parser's arguments have lost the quotes that showed where a password ends.
		unquoted := c.parsed && t.field != ".command" && (likePassword(secret) || c.followsName(t.value[:at.start], secret))
		word := !found[at.start] && !repeats && !certain(secret) && !opaque(secret) && !viaVariable && !unquoted
		inPath := slices.Contains(pathFields, t.field) || isPath && at.start > 0
		namesFile := inPath && prefixOf(secret) == ""
		mustStay := word || namesFile || slices.Contains(fixedFields, t.field)
		if !mustStay {
			continue
		}
		if _, chosen := c.set[secret]; chosen && !c.shell {
			c.set[secret] = false
		} else {
			delete(c.set, secret)
		}
	}
}

// followsName reports whether the text before a secret assigns it to its name, or is the flag in -pWORD.
func (c *choice) followsName(before, secret string) bool {
	name := c.names[secret]
	return before == "-p" || name != "" && (strings.HasSuffix(before, name+"=") || before == name+": ")
}

// namesProgram reports whether one of a secret's words is a program that the call runs.
func (c *choice) namesProgram(secret string) bool {
	if certain(secret) && !strings.ContainsAny(secret, "&(`") { // it is one word, so only its end can be a program
		return c.programs[strings.ToLower(path.Base(secret))]
	}
	words := strings.FieldsFunc(strings.ToLower(secret), func(r rune) bool { return strings.ContainsRune(" /;&|()<>`", r) })
	return slices.ContainsFunc(words, func(word string) bool { return c.programs[word] })
}

// certain reports whether a secret is one wherever it occurs. Any other may also be a word of a command.
func certain(secret string) bool {
	if prefixOf(secret) != "" {
		return true
	}
	return opaque(secret) && !strings.ContainsAny(secret, ";|<>")
}

// numbered reports whether a secret is a word with a number, such as winter82632, and so hardly a word of a command.
func numbered(secret string) bool {
	return len(secret) >= 7 && skip(secret, 0, alnum) == len(secret) && strings.ContainsAny(secret, digits)
}
