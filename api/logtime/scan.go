package logtime

import "strings"

// scan reads a time by its form. Apart from numbers, all forms are a date, a time of day and a zone, in
// that order, except that the year may come late.
func scan(text string) (stamp, bool) {
	if s, ok := number(text); ok {
		return s, true
	}
	c := cursor{text}
	if len(text) > 2 && text[0] == '[' && text[len(text)-1] == ']' {
		c.rest = text[1 : len(text)-1]
	}
	var s stamp
	if c.dateAndTime(&s) {
		return s, true
	}
	if s, ok := jsonDate(text); ok {
		return s, true
	}
	return float(text)
}

// The methods in this file leave the cursor anywhere if they fail.

// dateAndTime reads all of the text. A date may stand alone if it has a year.
func (c *cursor) dateAndTime(s *stamp) bool {
	if !c.date(s) {
		return false
	}
	if c.rest == "" && s.hasYear {
		return true
	}
	return c.clock(s) && c.ending(s)
}

func (c *cursor) date(s *stamp) bool {
	if c.name(weekdays) != 0 {
		c.take(",")
		c.spaces()
	}
	s.month = c.name(months)
	if s.month != 0 { // Jan 31, 2026
		c.oneOf(".-/")
		c.spaces()
		return c.number(&s.day, 1, 2) && c.year(s, "-/")
	}
	level := c.oneOf("IWEF") // klog's I0131
	start := *c
	first := c.digits()
	switch n := len(first); {
	case n == 4 && c.spaces():
		s.month = c.name(months)
		if s.month != 0 { // 2026 Jan 31
			s.year = int(atoi(first))
			s.hasYear = true
			return c.spaces() && c.number(&s.day, 1, 2)
		}
		*c = start
		return c.number(&s.month, 2, 2) && c.number(&s.day, 2, 2)
	case n == 8 && c.rest != "" || n == 14 && first[0] == '2': // 20260131T120000, 20260131120000
		*c = start
		s.hasYear = true
		return c.number(&s.year, 4, 4) && c.number(&s.month, 2, 2) && c.number(&s.day, 2, 2)
	case level != 0:
		return false
	case n == 4: // 2026-01-31, 2026-Jan-31
		s.year = int(atoi(first))
		s.hasYear = true
		separator := c.oneOf("-/.")
		s.month = c.name(months)
		if separator == 0 {
			return false
		}
		if s.month == 0 && !c.number(&s.month, 1, 2) {
			return false
		}
		return c.oneOf("-/.") == separator && c.number(&s.day, 1, 2)
	case n == 1 || n == 2:
		return c.yearLast(s, int(atoi(first)))
	}
	return false
}

// yearLast reads the rest of a date that starts with a day or a month.
func (c *cursor) yearLast(s *stamp, first int) bool {
	separator := c.oneOf("-/.")
	c.spaces()
	s.month = c.name(months)
	if s.month != 0 { // 31/Jan/2026, 31 January 2026
		s.day = first
		return c.year(s, "-/.")
	}
	s.month = first
	s.order = either
	if separator == 0 || !c.number(&s.day, 1, 2) {
		return false
	}
	switch year := c.after(string(separator)); len(year) {
	case 0:
		return strings.HasPrefix(c.rest, " ")
	case 2:
		s.year = century(int(atoi(year)))
		s.order = shortYear
	case 4:
		s.year = int(atoi(year))
		if separator == '.' {
			s.order = dotted
		}
	default:
		return false
	}
	s.hasYear = true
	return true
}

// year reads the year after a day and a month's name, if there is one.
func (c *cursor) year(s *stamp, separators string) bool {
	year := c.after(separators)
	if year == "" {
		ahead := *c
		ahead.take(",")
		ahead.spaces()
		year = ahead.digits()
		switch len(year) {
		case 4:
		case 2: // they are an hour, unless the time of day follows
			spaced := ahead.spaces()
			if !spaced || ahead.rest == "" || !isDigit(ahead.rest[0]) {
				return true
			}
		default:
			return true
		}
		*c = ahead
	}
	s.year = int(atoi(year))
	s.hasYear = true
	if len(year) == 2 {
		s.year = century(s.year)
	}
	return len(year) == 2 || len(year) == 4
}

// century completes a year of two digits, as POSIX does.
func century(year int) int {
	if year >= 69 {
		return 1900 + year
	}
	return 2000 + year
}

// clock reads the time of day, with what separates it from the date.
func (c *cursor) clock(s *stamp) bool {
	c.oneOf("Tt:,_")
	if c.spaces() && (c.take("at") || c.take("@") || c.take("- ")) {
		c.spaces()
	}
	hour := c.digits()
	if len(hour) == 6 { // 120000
		s.hour = int(atoi(hour[:2]))
		s.minute = int(atoi(hour[2:4]))
		s.second = int(atoi(hour[4:]))
		s.nano = nanos(c.after(".,"))
		return true
	}
	separator := c.oneOf(":.")
	if hour == "" || len(hour) > 2 || separator == 0 || !c.number(&s.minute, 2, 2) {
		return false
	}
	s.hour = int(atoi(hour))
	if second := c.after(string(separator)); second != "" {
		if len(second) != 2 {
			return false
		}
		decimals := c.after(".,")
		// After decimals, this is auditd's serial number. Otherwise it is milliseconds.
		more := c.after(":")
		if decimals == "" && more != "" {
			decimals = more
			if len(more) != 3 {
				return false
			}
		}
		s.second = int(atoi(second))
		s.nano = nanos(decimals)
	}
	c.spaces()
	if len(c.rest) < 2 || !isLetter(c.rest[0]) {
		return true
	}
	hours, ok := c.amPM()
	return !ok || s.applyAMPM(hours)
}

// applyAMPM applies AM or PM. Some programs write 14:00 PM.
func (s *stamp) applyAMPM(hours int) bool {
	if s.hour > 12 {
		return hours == 12
	}
	s.hour = s.hour%12 + hours
	return true
}

// ending reads what follows the time of day: the zone, a late year, and remarks on an offset.
func (c *cursor) ending(s *stamp) bool {
	for c.spaces(); c.rest != ""; c.spaces() {
		switch {
		case !s.hasYear && c.number(&s.year, 4, 4):
			s.hasYear = true
		case s.hasOffset:
			if !c.remark() {
				return false
			}
		case s.zone != "":
			return false
		case c.take("("): // (UTC+01:00)
			if !c.zone(s) || !c.take(")") {
				return false
			}
		case !c.zone(s):
			return false
		}
	}
	return true
}

// remark skips something that adds nothing to an offset.
func (c *cursor) remark() bool {
	var ok bool
	switch {
	case c.take("["): // [Europe/Paris]
		_, c.rest, ok = strings.Cut(c.rest, "]")
	case c.take("("): // (Central European Time)
		_, c.rest, ok = strings.Cut(c.rest, ")")
	case c.take("m="): // Go's monotonic clock
		ok = c.after("+-") != "" && c.after(".") != ""
	default: // the zone's abbreviation, which may be +03
		ok = c.span(func(b byte) bool { return 'A' <= b && b <= 'Z' }) != "" || c.after("+-") != ""
	}
	return ok
}
