package logtime

import (
	"strconv"
	"strings"
	"time"
)

// fileTimeEpoch is the number of seconds from 1601, when Windows' FILETIME starts, to 1970.
const fileTimeEpoch = 11644473600

// number reads a count of seconds, milliseconds, microseconds or nanoseconds since 1970, or a FILETIME. For
// times since 2001, their lengths tell them apart, also from dates such as 20260131.
func number(text string) (stamp, bool) {
	c := cursor{text}
	whole := c.digits()
	fraction := ""
	if c.take(".") {
		fraction = c.digits()
		if fraction == "" {
			return stamp{}, false
		}
	}
	switch n := len(whole); {
	case c.rest != "" || n < 10 || whole[0] == '0':
	case n <= 19 && n%3 == 1:
		return utc(time.Unix(atoi(whole[:10]), int64(nanos(whole[10:]+fraction)))), true
	case n == 18 && whole[0] == '1' && whole[1] >= '2' && fraction == "":
		return utc(time.Unix(atoi(whole[:11])-fileTimeEpoch, int64(nanos(whole[11:])))), true
	}
	return stamp{}, false
}

// float reads a number with an exponent, such as 1.7698608e9.
func float(text string) (stamp, bool) {
	mantissa, _, cut := strings.Cut(text, "E+")
	rounded := cut && len(mantissa) <= 10 // a spreadsheet's 1.76986E+12 has lost digits
	if rounded || !strings.ContainsAny(text, "eE") {
		return stamp{}, false
	}
	f, err := strconv.ParseFloat(text, 64)
	if err != nil {
		return stamp{}, false
	}
	return number(strconv.FormatFloat(f, 'f', -1, 64))
}

// jsonDate reads .NET's /Date(1769860800000+0100)/. The milliseconds are UTC, whatever the offset.
func jsonDate(text string) (stamp, bool) {
	c := cursor{text}
	if !c.take("/Date(") && !c.take(`\/Date(`) {
		return stamp{}, false
	}
	negative := c.take("-")
	digits := c.digits()
	c.offset(new(stamp))
	closed := c.rest == ")/" || c.rest == `)\/`
	if digits == "" || len(digits) > 15 || !closed {
		return stamp{}, false
	}
	if negative {
		return utc(time.UnixMilli(-atoi(digits))), true
	}
	return utc(time.UnixMilli(atoi(digits))), true
}

func utc(t time.Time) stamp {
	t = t.UTC()
	year, month, day := t.Date()
	hour, minute, second := t.Clock()
	return stamp{
		year:      year,
		month:     int(month),
		day:       day,
		hour:      hour,
		minute:    minute,
		second:    second,
		nano:      t.Nanosecond(),
		hasYear:   true,
		hasOffset: true,
	}
}

// atoi returns the value of up to 18 digits.
func atoi(digits string) (n int64) {
	for i := range len(digits) {
		n = n*10 + int64(digits[i]-'0')
	}
	return n
}

// nanos returns the value of a second's decimals.
func nanos(decimals string) int {
	n := int(atoi(decimals[:min(len(decimals), 9)]))
	for range 9 - len(decimals) {
		n *= 10
	}
	return n
}
