package logtime

import "strings"

// cursor consumes a text from the left. A method that reports false has consumed nothing.
type cursor struct{ rest string }

func isDigit(b byte) bool  { return '0' <= b && b <= '9' }
func isLetter(b byte) bool { return 'a' <= b|0x20 && b|0x20 <= 'z' }

func (c *cursor) take(prefix string) (ok bool) {
	c.rest, ok = strings.CutPrefix(c.rest, prefix)
	return ok
}

// oneOf consumes one of some bytes, and returns it or 0.
func (c *cursor) oneOf(set string) byte {
	if c.rest == "" || strings.IndexByte(set, c.rest[0]) < 0 {
		return 0
	}
	b := c.rest[0]
	c.rest = c.rest[1:]
	return b
}

func (c *cursor) span(in func(byte) bool) string {
	n := 0
	for n < len(c.rest) && in(c.rest[n]) {
		n++
	}
	s := c.rest[:n]
	c.rest = c.rest[n:]
	return s
}

func (c *cursor) digits() string  { return c.span(isDigit) }
func (c *cursor) letters() string { return c.span(isLetter) }

// spaces consumes spaces, including the no-break ones that .NET and Java write before PM.
func (c *cursor) spaces() (found bool) {
	for c.take(" ") || c.take("\t") || c.take("\u202f") || c.take("\u00a0") {
		found = true
	}
	return found
}

// number consumes between least and most digits.
func (c *cursor) number(to *int, least, most int) bool {
	n := 0
	for n < most && n < len(c.rest) && isDigit(c.rest[n]) {
		n++
	}
	if n < least {
		return false
	}
	*to = int(atoi(c.rest[:n]))
	c.rest = c.rest[n:]
	return true
}

// after consumes a separator and the digits that follow it.
func (c *cursor) after(separators string) (digits string) {
	ahead := *c
	if ahead.oneOf(separators) != 0 {
		digits = ahead.digits()
		if digits != "" {
			*c = ahead
		}
	}
	return digits
}

var (
	months   = []string{"January", "February", "March", "April", "May", "June", "July", "August", "September", "October", "November", "December"}
	weekdays = []string{"Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"}
)

// name consumes at least three letters of one of names, and returns its position from 1, or 0.
func (c *cursor) name(names []string) int {
	ahead := *c
	if word := ahead.letters(); len(word) >= 3 {
		for i, name := range names {
			if len(word) <= len(name) && strings.EqualFold(word, name[:len(word)]) {
				*c = ahead
				return i + 1
			}
		}
	}
	return 0
}

// amPM consumes AM or PM, and returns the hours that it adds.
func (c *cursor) amPM() (hours int, ok bool) {
	for i, form := range []string{"am", "pm", "a.m.", "p.m."} {
		n := len(form)
		if len(c.rest) < n || !strings.EqualFold(c.rest[:n], form) {
			continue
		}
		if len(c.rest) == n || !isLetter(c.rest[n]) {
			c.rest = c.rest[n:]
			return i % 2 * 12, true
		}
	}
	return 0, false
}

// offset consumes an offset: +01:00, +0100, +01 or +1.
func (c *cursor) offset(s *stamp) bool {
	ahead := *c
	var hours, minutes int
	sign := ahead.oneOf("+-")
	if sign == 0 || !ahead.number(&hours, 1, 2) {
		return false
	}
	ahead.take(":")
	ahead.number(&minutes, 2, 2)
	if hours > 24 || minutes > 60 { // the limits of package time
		return false
	}
	s.offset = hours*3600 + minutes*60
	s.hasOffset = true
	if sign == '-' {
		s.offset = -s.offset
	}
	*c = ahead
	return true
}

// zone consumes an offset, a name of UTC with or without an offset, or an abbreviation.
func (c *cursor) zone(s *stamp) bool {
	if c.offset(s) {
		return true
	}
	ahead := *c
	switch word := ahead.letters(); {
	case word == "Z" || word == "z":
		s.hasOffset = true
	case word == "UTC" || word == "GMT" || word == "UT" || word == "UCT" || word == "utc":
		s.hasOffset = true
		spaced := cursor{strings.TrimPrefix(ahead.rest, " ")}
		if spaced.offset(s) {
			ahead = spaced
		}
	case len(word) >= 3 && len(word) <= 5 && word == strings.ToUpper(word):
		s.zone = word
	default:
		return false
	}
	*c = ahead
	return true
}
