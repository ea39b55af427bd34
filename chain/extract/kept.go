package extract

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

const (
	day  = 24 * time.Hour
	year = 365 * day
	// forever exceeds every age. Longer periods count as this one.
	forever = 200 * year
)

// keptFor has the periods for which content must be kept. Its keys are kinds, families such as "app.*", and "*".
type keptFor map[string]time.Duration

var (
	kindPattern   = regexp.MustCompile(`^(\*|[a-z0-9_-]+(\.[a-z0-9_-]+)*\.(\*|[a-z0-9_-]+))$`)
	periodPattern = regexp.MustCompile(`^(\d{1,9} *[a-z]+ *)+$`)
	periodPart    = regexp.MustCompile(`(\d+) *([a-z]+)`)
)

// periodUnits lacks m, which could mean minutes or months. Months and years are short, so that a provider who keeps its
// promise passes, however it counts them.
var periodUnits = map[string]time.Duration{
	"y": year, "year": year, "years": year,
	"mo": 30 * day, "month": 30 * day, "months": 30 * day,
	"w": 7 * day, "week": 7 * day, "weeks": 7 * day,
	"d": day, "day": day, "days": day,
	"h": time.Hour, "hour": time.Hour, "hours": time.Hour,
	"min": time.Minute, "minute": time.Minute, "minutes": time.Minute,
	"s": time.Second, "second": time.Second, "seconds": time.Second,
}

// parseKept reads Expect.Kept.
func parseKept(text string) (keptFor, error) {
	if text == "" {
		return nil, nil
	}
	periods := make(keptFor)
	for item := range strings.SplitSeq(text, ",") {
		kinds, words, hasKinds := strings.Cut(item, "=")
		if !hasKinds {
			kinds = "*"
			words = item
		}
		kinds = strings.TrimSpace(kinds)
		period, ok := parsePeriod(strings.ToLower(strings.TrimSpace(words)))
		if !ok || !kindPattern.MatchString(kinds) {
			return nil, fmt.Errorf(`%.80q is no period for content: want one such as "13 months", "90d", "5min" or "forever", or "debug.*=30 days" for some kinds`, item)
		}
		if _, twice := periods[kinds]; twice {
			return nil, fmt.Errorf("there are two periods for the content of the kinds %s", kinds)
		}
		periods[kinds] = period
	}
	return periods, nil
}

func parsePeriod(text string) (sum time.Duration, ok bool) {
	if text == "forever" {
		return forever, true
	}
	if !periodPattern.MatchString(text) {
		return 0, false
	}
	for _, part := range periodPart.FindAllStringSubmatch(text, -1) {
		unit, known := periodUnits[part[2]]
		if !known {
			return 0, false
		}
		n, _ := strconv.ParseInt(part[1], 10, 64) // it has at most nine digits
		sum += min(time.Duration(n), (forever-sum)/unit) * unit
	}
	return sum, true
}

// of returns the period of the narrowest key that includes a kind.
func (k keptFor) of(kind string) (period time.Duration, stated bool) {
	if period, stated = k[kind]; stated {
		return period, true
	}
	for end := strings.LastIndex(kind, "."); end >= 0; end = strings.LastIndex(kind[:end], ".") {
		if period, stated = k[kind[:end]+".*"]; stated {
			return period, true
		}
	}
	period, stated = k["*"]
	return period, stated
}
