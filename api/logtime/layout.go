package logtime

import (
	"fmt"
	"strings"
	"time"

	"github.com/exonode/exonode/api"
)

// isPattern reports whether a layout describes a whole time.
func isPattern(layout string) bool { return layout != "" && layout != "dmy" && layout != "mdy" }

// directives are the letters that may follow a percent sign, once shorthands are spelt out.
const directives = "YymdejbBhaAHkIlMSfNLpPzZs%"

var (
	shorthands = strings.NewReplacer("%%", "%%", "%F", "%Y-%m-%d", "%T", "%H:%M:%S", "%D", "%m/%d/%y", "%R", "%H:%M", "%r", "%I:%M:%S %p",
		"%:z", "%z", "%-", "%", "%_", "%", "%3N", "%N", "%6N", "%N", "%9N", "%N")
	fromGo = func() *strings.Replacer {
		var pairs []string
		for n := 9; n > 0; n-- {
			for _, decimals := range []string{strings.Repeat("0", n), strings.Repeat("9", n)} {
				pairs = append(pairs, "05."+decimals, "%S", "05,"+decimals, "%S")
			}
		}
		return strings.NewReplacer(append(pairs, "January", "%b", "Jan", "%b", "Monday", "%a", "Mon", "%a", "MST", "%Z", "PM", "%p", "pm", "%p",
			"Z07:00", "%z", "Z0700", "%z", "Z07", "%z", "-07:00", "%z", "-0700", "%z", "-07", "%z", "_2006", "_%Y", "2006", "%Y", "002", "%j",
			"01", "%m", "02", "%d", "_2", "%d", "03", "%I", "04", "%M", "05", "%S", "06", "%y", "15", "%H",
			"1", "%m", "2", "%d", "3", "%I", "4", "%M", "5", "%S")...)
	}()
)

// strftime returns a layout with only the simple directives.
func strftime(layout string) string {
	if strings.Contains(layout, "%") {
		return shorthands.Replace(layout)
	}
	return fromGo.Replace(layout)
}

// CheckLayout returns an *api.Error if a text can't be Options.Layout.
func CheckLayout(layout string) error {
	if !isPattern(layout) {
		return nil
	}
	bad := func(problem string) error {
		return &api.Error{
			Code: api.BadField, Field: "time-layout", Message: fmt.Sprintf("the layout %.60q %s", layout, problem),
			Hint: "set --time-layout, or time-layout in a hook, to dmy, mdy or a layout such as '%d/%m/%Y %H:%M:%S'",
		}
	}
	var used string
	for rest := strftime(layout); strings.Contains(rest, "%"); rest = rest[1:] {
		_, rest, _ = strings.Cut(rest, "%")
		if rest == "" || !strings.Contains(directives, rest[:1]) {
			return bad(fmt.Sprintf("has the unknown directive %%%.1s", rest))
		}
		if rest[0] != '%' && strings.Contains(used, rest[:1]) {
			return bad(fmt.Sprintf("has %%%.1s twice: %%m is the month, and %%M the minute", rest))
		}
		used += rest[:1]
	}
	has := func(letters string) bool { return strings.ContainsAny(used, letters) }
	switch {
	case has("j") && !has("Yy"):
		return bad("has a day of the year, but no year")
	case !has("sj") && (!has("mbBh") || !has("de")):
		return bad("needs a month (%m or %b) and a day (%d)")
	case has("Il") && !has("pP"):
		return bad("has an hour from 1 to 12, but no AM or PM: add %p, or use %H")
	}
	return nil
}

// match reads a text with a result of strftime.
func match(text, layout string) (s stamp, ok bool) {
	c := cursor{text}
	l := cursor{strings.TrimSpace(layout)}
	half := -1
	yearDay := -1
	unix := ""
	for l.rest != "" {
		if l.spaces() {
			c.spaces()
			continue
		}
		if !l.take("%") || l.rest == "" || l.rest[0] == '%' {
			if l.rest == "" || !c.take(l.rest[:1]) {
				return s, false
			}
			l.rest = l.rest[1:]
			continue
		}
		switch directive := l.oneOf(directives); directive {
		case 'Y':
			ok = c.number(&s.year, 4, 4)
			s.hasYear = true
		case 'y':
			ok = c.number(&s.year, 2, 2)
			s.hasYear = true
			s.year = century(s.year)
		case 'm':
			ok = c.number(&s.month, 1, 2)
		case 'b', 'B', 'h':
			s.month = c.name(months)
			ok = s.month != 0
		case 'd', 'e':
			c.spaces()
			ok = c.number(&s.day, 1, 2)
		case 'j':
			ok = c.number(&yearDay, 1, 3)
		case 'a', 'A':
			ok = c.name(weekdays) != 0
		case 'H', 'k', 'I', 'l':
			c.spaces()
			ok = c.number(&s.hour, 1, 2)
		case 'M':
			ok = c.number(&s.minute, 1, 2)
		case 'S', 's':
			if directive == 's' {
				unix = c.digits()
				ok = unix != "" && len(unix) <= 10
			} else {
				ok = c.number(&s.second, 1, 2)
			}
			ahead := l
			layoutHasDecimals := ahead.oneOf(".,") != 0
			if !layoutHasDecimals {
				s.nano = nanos(c.after(".,"))
			}
		case 'f', 'N', 'L':
			decimals := c.digits()
			s.nano = nanos(decimals)
			ok = decimals != ""
		case 'p', 'P':
			half, ok = c.amPM()
		case 'z', 'Z':
			if s.hasOffset {
				ok = c.remark()
			} else {
				ok = c.zone(&s)
			}
		default:
			ok = false
		}
		if !ok {
			return s, false
		}
	}
	if unix != "" {
		s = utc(time.Unix(atoi(unix), int64(s.nano)))
	}
	if yearDay >= 0 {
		if t := time.Date(s.year, 1, yearDay, 0, 0, 0, 0, time.UTC); t.Year() == s.year {
			s.month = int(t.Month())
			s.day = t.Day()
		}
	}
	if c.rest != "" {
		return s, false
	}
	if half >= 0 {
		ok = s.applyAMPM(half)
		return s, ok
	}
	return s, true
}
