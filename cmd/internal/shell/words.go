package shell

import (
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"mvdan.cc/sh/v3/syntax"
)

const (
	// unknown stands for a command's output. If a script holds it, it reads as the output of the program ellipsis.
	unknown  = "$(" + ellipsis + ")"
	ellipsis = "…"
	// substituted stands for <(command).
	substituted = "/dev/fd/63"
	blanks      = " \t\n"
)

// vague reports whether a word has a wildcard, or a part that isn't known.
func vague(word string) bool { return strings.ContainsAny(word, "$*?") }

// splitter collects the fields that words expand to.
type splitter struct {
	fields  []string
	current strings.Builder
	// open says that current is a field, even if it is empty.
	open bool
}

func (s *splitter) add(text string) {
	s.current.WriteString(text)
	s.open = true
}

func (s *splitter) end() {
	if s.open {
		s.fields = append(s.fields, s.current.String())
		s.current.Reset()
		s.open = false
	}
}

// fields expands words as the arguments of a command.
func (r *reader) fields(words ...*syntax.Word) []string {
	var s splitter
	for _, w := range words {
		if w == nil {
			continue
		}
		word := *w // SplitBraces changes it
		if r.spend(literalSize(w)) {
			syntax.SplitBraces(&word)
			r.braces(nil, word.Parts, func(parts []syntax.WordPart) {
				r.expand(&s, r.tilde(&s, parts), unquoted)
				s.end()
			})
		}
	}
	return s.fields
}

func literalSize(w *syntax.Word) (n int) {
	for _, part := range w.Parts {
		if lit, ok := part.(*syntax.Lit); ok {
			n += len(lit.Value)
		}
	}
	return n + len(w.Parts)
}

// text expands a word without splitting it.
func (r *reader) text(w *syntax.Word) string {
	if w == nil {
		return ""
	}
	var s splitter
	r.expand(&s, r.tilde(&s, w.Parts), unsplit)
	s.end()
	return strings.Join(s.fields, " ")
}

// document returns the text of a here-document.
func (r *reader) document(redirect *syntax.Redirect) string {
	if redirect.Hdoc == nil {
		return ""
	}
	if end := redirect.Word.Lit(); end == "" || strings.Contains(end, `\`) {
		r.spend(literalSize(redirect.Hdoc))
		return redirect.Hdoc.Lit()
	}
	var s splitter
	r.expand(&s, redirect.Hdoc.Parts, inDocument)
	s.end()
	return strings.Join(s.fields, " ")
}

// braces calls yield for each word that done, followed by rest, expands to.
func (r *reader) braces(done, rest []syntax.WordPart, yield func([]syntax.WordPart)) {
	if !r.spend(workPerStep*(len(done)+len(rest))) || !r.enter() {
		return
	}
	defer r.leave()
	for i, part := range rest {
		if b, ok := part.(*syntax.BraceExp); ok {
			done = slices.Concat(done, rest[:i])
			for _, element := range elements(b) {
				if r.work >= 0 {
					r.braces(done, slices.Concat(element.Parts, rest[i+1:]), yield)
				}
			}
			return
		}
	}
	yield(slices.Concat(done, rest))
}

// elements returns the alternatives in braces. A sequence, such as {1..500}, becomes a wildcard.
func elements(b *syntax.BraceExp) []*syntax.Word {
	if b.Sequence {
		return []*syntax.Word{{Parts: []syntax.WordPart{&syntax.Lit{Value: "*"}}}}
	}
	return b.Elems
}

// tilde adds the home folder that a word starts with, and returns the remaining parts.
func (r *reader) tilde(s *splitter, parts []syntax.WordPart) []syntax.WordPart {
	if len(parts) == 0 {
		return nil
	}
	lit, ok := parts[0].(*syntax.Lit)
	if !ok || !strings.HasPrefix(lit.Value, "~") {
		return parts
	}
	user, _, _ := strings.Cut(lit.Value[1:], "/")
	dir := "/home/" + user
	switch user {
	case "":
		dir = r.first("HOME")
	case "+":
		dir = r.dir
	}
	if r.spend(len(dir)) {
		s.add(dir)
	}
	return append([]syntax.WordPart{&syntax.Lit{Value: lit.Value[1+len(user):]}}, parts[1:]...)
}

type quoting int

const (
	unquoted quoting = iota
	unsplit
	inQuotes
	inDocument
)

func (r *reader) expand(s *splitter, parts []syntax.WordPart, q quoting) {
	if !r.enter() {
		return
	}
	defer r.leave()
	for _, part := range parts {
		var values []string
		split := false
		switch p := part.(type) {
		case *syntax.Lit:
			if p.Value != "" {
				values = []string{unescape(p.Value, q)}
			}
		case *syntax.SglQuoted:
			values = []string{p.Value}
			if p.Dollar && r.spend(len(p.Value)) {
				values[0], _, _ = strings.Cut(unescapeC(p.Value), "\x00")
			}
		case *syntax.DblQuoted:
			s.open = s.open || len(p.Parts) == 0
			r.expand(s, p.Parts, inQuotes)
		case *syntax.ParamExp:
			values = r.parameter(p)
			split = q == unquoted
		case *syntax.CmdSubst:
			values = []string{unknown}
			split = q == unquoted
			r.subshell(func() {
				if output := r.statements(p.Stmts, stream{}); output != "" {
					values[0] = strings.TrimRight(output, "\n")
				}
			})
		case *syntax.ProcSubst:
			r.subshell(func() { r.statements(p.Stmts, stream{piped: p.Op == syntax.CmdOut}) })
			values = []string{substituted}
		case *syntax.ExtGlob:
			values = []string{"*"}
		default:
			r.within(p, stream{})
			values = []string{unknown}
		}
		if !r.spend(0) {
			return
		}
		for i, value := range values {
			if i > 0 {
				s.end()
			}
			if !r.spend(len(value)) {
				return
			}
			if split {
				r.split(s, value)
			} else {
				s.add(value)
			}
		}
	}
}

// split adds the value of an unquoted expansion.
func (r *reader) split(s *splitter, value string) {
	separators := blanks
	if ifs := r.variables["IFS"]; len(ifs) == 1 && len(ifs[0]) <= workPerStep {
		separators = ifs[0]
	}
	for value != "" && r.spend(0) {
		i := strings.IndexAny(value, separators)
		if i < 0 {
			s.add(value)
			return
		}
		if i > 0 {
			s.add(value[:i])
		}
		s.end()
		value = value[i+1:]
	}
}

// lookup returns the elements of a variable, or its name after a dollar sign.
func (r *reader) lookup(name string) []string {
	r.spend(len(name))
	if name == "*" {
		name = "@"
	}
	if value := r.variables[name]; value != nil {
		return value
	}
	args := r.variables["@"]
	switch n, _ := strconv.Atoi(name); {
	case name == "PWD":
		return []string{r.dir}
	case name == "$" || name == "RANDOM": // any number will do in a file's name
		return []string{"0"}
	case n > 0 && n <= len(args):
		return args[n-1 : n]
	case n > 0 && args != nil && !slices.ContainsFunc(args[:min(len(args), 9)], vague):
		return []string{""}
	}
	return []string{"$" + name}
}

// first returns the value of a variable, or the first element of an array.
func (r *reader) first(name string) string {
	if value := r.lookup(name); len(value) > 0 {
		return value[0]
	}
	return ""
}

// parameter expands a variable. It takes one that the script doesn't set for unset, if there is a default.
func (r *reader) parameter(p *syntax.ParamExp) []string {
	if p.Param == nil || p.Excl || p.Length || p.Slice != nil || p.Repl != nil {
		r.within(p, stream{})
		return []string{unknown}
	}
	name := p.Param.Value
	value := []string{r.first(name)}
	if index, ok := p.Index.(*syntax.Word); name == "@" || name == "*" || ok && (index.Lit() == "@" || index.Lit() == "*") {
		value = r.lookup(name)
	} else if p.Index != nil {
		r.within(p.Index, stream{})
		value = []string{unknown}
	}
	if p.Exp == nil {
		return value
	}
	word := r.text(p.Exp.Word)
	switch p.Exp.Op {
	case syntax.ErrorUnset, syntax.ErrorUnsetOrNull:
		return value
	case syntax.AssignUnset, syntax.AssignUnsetOrNull, syntax.DefaultUnset, syntax.DefaultUnsetOrNull:
		if _, assigned := r.variables[name]; word != "" && (len(value) == 0 || value[0] == "" || !assigned && value[0] == "$"+name) {
			return []string{word}
		}
		return value
	}
	return []string{unknown}
}

// unescape removes the backslashes that quote a character.
func unescape(text string, q quoting) string {
	if !strings.Contains(text, `\`) {
		return text
	}
	var b strings.Builder
	for i := 0; i < len(text); i++ {
		if text[i] == '\\' && i+1 < len(text) {
			if next := text[i+1]; q <= unsplit || next == '$' || next == '`' || next == '\\' || next == '"' && q == inQuotes {
				i++
			}
		}
		b.WriteByte(text[i])
	}
	return b.String()
}

// unescapeC reads the escapes of $'…' and printf.
func unescapeC(text string) string {
	var b []byte
	for i := 0; i < len(text); i++ {
		if text[i] != '\\' || i+1 == len(text) {
			b = append(b, text[i])
			continue
		}
		if k := strings.IndexByte(`abefnrtv\'"?`, text[i+1]); k >= 0 {
			b = append(b, "\a\b\x1b\f\n\r\t\v\\'\"?"[k])
			i++
			continue
		}
		start := i + 1
		base := 8
		most := 3
		digits := "01234567"
		if k := strings.IndexByte("xuU", text[i+1]); k >= 0 {
			start = i + 2
			base = 16
			most = 2 << k
			digits = "0123456789abcdefABCDEF"
		}
		end := start
		for end < min(len(text), start+most) && strings.IndexByte(digits, text[end]) >= 0 {
			end++
		}
		switch n, err := strconv.ParseUint(text[start:end], base, 32); {
		case err != nil:
			b = append(b, '\\')
		case most > 3:
			b = utf8.AppendRune(b, rune(n))
			i = end - 1
		default:
			b = append(b, byte(n))
			i = end - 1
		}
	}
	return string(b)
}
