package facts

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/exonode/exonode/chain"
)

// MaxCondition is the maximum size of a condition, in bytes.
const MaxCondition = 1024

// token matches an operator, a quoted text, a number or name, or any other character.
var token = regexp.MustCompile(`^(?:&&|\|\||[=!<>]=|'[^']*'|"[^"]*"|[-+.\w]+|.)`)

// Parse reads a condition:
//
//	condition  = both {"||" both}
//	both       = term {"&&" term}
//	term       = "!" term | "(" condition ")" | name | name operator literal
//	           | name "in" "[" literal {"," literal} "]" | name "." search "(" text ")"
//	operator   = "==" | "!=" | "<" | "<=" | ">" | ">="
//	search     = "startsWith" | "endsWith" | "contains"
//	literal    = number | text | "true" | "false"
//
// A name alone means name == true. Only numbers have an order. A text is in single or double quotes,
// and has no escapes. The error names the column.
func Parse(text string) (*Condition, error) { return parse(text, false) }

func parse(text string, search bool) (*Condition, error) {
	if len(text) > MaxCondition || !chain.Printable(text) {
		return nil, fmt.Errorf("want one line of at most %d bytes", MaxCondition)
	}
	p := parser{text: text, search: search}
	p.next()
	c := p.either()
	if p.token != "" {
		p.fail("&& or ||")
	}
	if p.err != nil {
		return nil, p.err
	}
	if n := len(c.Reads()); n > Max {
		return nil, fmt.Errorf("reads %d facts, at most %d", n, Max)
	}
	return c, nil
}

type parser struct {
	text string
	// search enables the additions of ParseSearch.
	search bool
	// token is the current token, which starts at offset at. It is "" at the end, and after an error.
	token string
	at    int
	err   error
}

// next returns the current token, and moves on.
func (p *parser) next() string {
	current := p.token
	if p.err == nil {
		rest := strings.TrimLeft(p.text[p.at+len(current):], " ")
		p.at, p.token = len(p.text)-len(rest), token.FindString(rest)
		if p.search && !strings.HasPrefix(rest, "in[") {
			p.token = cmp.Or(searchName.FindString(rest), p.token)
		}
	}
	return current
}

func (p *parser) accept(want string) bool { return p.token == want && p.next() == want }

func (p *parser) expect(want string) {
	if !p.accept(want) {
		p.fail(want)
	}
}

func (p *parser) fail(want string) {
	if p.err != nil {
		return
	}
	got := "the end"
	if p.token != "" {
		got = "`" + p.token + "`"
	}
	p.err = fmt.Errorf("column %d: want %s, got %s", utf8.RuneCountInString(p.text[:p.at])+1, want, got)
	p.token = ""
}

func join(op string, operands ...*Condition) *Condition {
	return &Condition{op: op, operands: operands}
}

func (p *parser) either() *Condition {
	c := p.both()
	for p.accept("||") {
		c = join("||", c, p.both())
	}
	return c
}

func (p *parser) both() *Condition {
	c := p.term()
	for p.accept("&&") {
		c = join("&&", c, p.term())
	}
	return c
}

func (p *parser) term() *Condition {
	switch {
	case p.accept("!"):
		return join("!", p.term())
	case p.accept("("):
		c := p.either()
		p.expect(")")
		return c
	}
	name, search := p.token, ""
	if dot := strings.LastIndexByte(name, '.'); dot > 0 && searches[name[dot+1:]] != nil {
		name, search = name[:dot], name[dot+1:]
	}
	valid := ValidName(name)
	if p.search {
		valid, name = searchName.MatchString(name), subscript.ReplaceAllString(name, ".$1$2$3")
	}
	if strings.HasPrefix(name, headerPrefix) && !slices.Contains(HeaderNames(), name) {
		p.fail("one of " + strings.Join(HeaderNames(), ", "))
	} else if !strings.HasPrefix(name, headerPrefix) && (!valid || boolean(name)) {
		p.fail("the name of a payload's field, as in amount > 1000")
	}
	p.next()
	switch {
	case search != "":
		p.expect("(")
		c := p.compared(name, search)
		p.expect(")")
		return c
	case p.accept("in"):
		p.expect("[")
		c := p.compared(name, "==")
		for p.accept(",") {
			c = join("||", c, p.compared(name, "=="))
		}
		p.expect("]")
		return c
	case orders[p.token] != nil:
		return p.compared(name, p.next())
	case !slices.Contains([]string{"", "&&", "||", ")"}, p.token):
		p.fail("one of == != < <= > >= in")
	}
	return &Condition{op: "==", name: name, literal: "true"}
}

// compared reads the literal of a comparison.
func (p *parser) compared(name, op string) *Condition {
	c := &Condition{op: op, name: name, literal: p.token}
	isText := len(p.token) > 1 && strings.ContainsAny(p.token[:1], `'"`)
	ordered := op != "==" && op != "!=" && searches[op] == nil
	switch {
	case ordered && isText && p.search:
		if c.literal = p.token[1 : len(p.token)-1]; number(c.literal) == nil {
			c.literal = quote(c.literal)
		}
	case ordered:
		if number(p.token) == nil {
			p.fail("a number, such as 1000 or 99.5")
		}
	case isText:
		c.literal = quote(p.token[1 : len(p.token)-1])
	case searches[op] != nil || strings.HasPrefix(name, headerPrefix):
		p.fail("a text in quotes")
	case number(p.token) == nil && !boolean(p.token):
		p.fail("a number, true, false, or a text in quotes")
	}
	p.next()
	return c
}
