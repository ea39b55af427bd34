package logtime_test

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/cloudevents"
)

var (
	// unixTime matches seconds, milliseconds, microseconds and nanoseconds since 2001. Their lengths
	// tell them apart, also from dates such as 20260131.
	unixTime = regexp.MustCompile(`^([1-9]\d{9}(?:\d{3}){0,3})(?:\.(\d+))?$`)
	// isoTime matches RFC 3339, and the variants that databases and loggers write.
	isoTime = regexp.MustCompile(`^(\d{4}-\d\d-\d\d)[Tt ](\d\d:\d\d)(:\d\d(?:[.,]\d+)?)? ?(?:([+-]\d\d):?(\d\d)?(?: [A-Z]+| [+-]\d+)?(?:\[[\w/+-]+\])?|([Zz]|UTC|GMT)(?:\[[\w/]+\])?)?$`)
)

// respellings turn other unambiguous forms into those of isoTime. Dates with slashes and the year last are
// ambiguous.
var respellings = []struct {
	from *regexp.Regexp
	to   string
}{
	{regexp.MustCompile(`^(\d{4})/(\d\d)/(\d\d)`), "$1-$2-$3"},
	{regexp.MustCompile(`^(\d\d)\.(\d\d)\.(\d{4})`), "$3-$2-$1"},
	{regexp.MustCompile(`^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)`), "$1-$2-$3 $4:$5:$6"},
	{regexp.MustCompile(`^\d{4}-\d\d-\d\d$`), "$0 00:00"},
}

// monthLayouts are those of web servers' logs, HTTP and mail.
var monthLayouts = []string{"02/Jan/2006:15:04:05 -0700", "Mon, 2 Jan 2006 15:04:05 GMT", "Mon, 2 Jan 2006 15:04:05 -0700"}

// respelt returns a time in a form of unixTime or isoTime, if it has one.
func respelt(text string) string {
	if unixTime.MatchString(text) || isoTime.MatchString(text) {
		return text
	}
	if f, err := strconv.ParseFloat(text, 64); err == nil && strings.ContainsAny(text, "eE") {
		// A spreadsheet's 1.76986E+12 has lost digits.
		if mantissa, _, _ := strings.Cut(text, "E+"); len(mantissa) == len(text) || len(mantissa) > 10 {
			return strconv.FormatFloat(f, 'f', -1, 64)
		}
	}
	for _, layout := range monthLayouts {
		if t, err := time.Parse(layout, text); err == nil {
			return t.Format(time.RFC3339Nano)
		}
	}
	for _, r := range respellings {
		text = r.from.ReplaceAllString(text, r.to)
	}
	return text
}

// released is the reader of 79cdd75. Repeated imports are duplicates only while Parse agrees with it.
func released(text string, zone *time.Location) (int64, error) {
	bad := func(problem, hint string) (int64, error) {
		return 0, &api.Error{Code: api.BadField, Field: "time", Message: fmt.Sprintf("the time %.60q %s", text, problem), Hint: hint}
	}
	const forms = "use a form such as 2026-01-31T12:00:00Z, or Unix time"
	plain := respelt(strings.TrimSpace(text))
	if m := unixTime.FindStringSubmatch(plain); m != nil {
		nanos, err := strconv.ParseInt((m[1] + m[2] + "000000000")[:19], 10, 64)
		if err != nil {
			return bad("is out of range", forms)
		}
		return nanos, nil
	}
	m := isoTime.FindStringSubmatch(plain)
	if m == nil {
		return bad("has an unknown form", forms)
	}
	local := m[1] + "T" + m[2] + m[3]
	if m[3] == "" {
		local += ":00"
	}
	rfc3339 := strings.Replace(local, ",", ".", 1) + "Z"
	switch {
	case m[1] == "0001-01-01": // Go programs write this for "no time"
		return 0, nil
	case m[4] != "":
		rfc3339 = strings.TrimSuffix(rfc3339, "Z") + m[4] + ":" + (m[5] + "00")[:2]
	case m[6] != "":
	case zone == nil:
		return bad("has no time zone", "set --time-zone, or time-zone in a hook, to a zone such as UTC or Europe/London")
	default:
		t, err := time.ParseInLocation("2006-01-02T15:04:05", local, zone)
		if err != nil {
			return bad("does not exist", forms)
		}
		rfc3339 = t.UTC().Format(time.RFC3339Nano)
	}
	nanos, err := cloudevents.ParseTime(rfc3339)
	if err != nil {
		return bad("is not valid: "+err.Error(), forms)
	}
	return nanos, nil
}
