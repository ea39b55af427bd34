package policyfile

import (
	"fmt"
	"regexp"
	"slices"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/text/plural"
)

var (
	onlyMinutes = regexp.MustCompile(`^\d+m$`)
	// speltMinutes matches a period whose unit can't be taken for months.
	speltMinutes = regexp.MustCompile(`(?i)min`)
)

// MinutesWarning returns a warning if a period is in minutes, since its author may have meant months. Otherwise, it
// returns "". written is the period as its author wrote it, or "" if that is unknown. Only that tells 120m from 2h, and
// 2m from 2 minutes.
func MinutesWarning(x gates.Retention, written string) string {
	hasMinutes := x.For < day && x.For%time.Hour != 0
	if !hasMinutes && !onlyMinutes.MatchString(written) || speltMinutes.MatchString(written) {
		return ""
	}
	if x.For%time.Minute != 0 {
		return fmt.Sprintf("payloads of %s are erased after only %s", x.What, PeriodInWords(x.For))
	}
	n := int(x.For / time.Minute)
	warning := fmt.Sprintf("payloads of %s are erased after only %s", x.What, plural.Of(n, "minute"))
	if written == "" {
		return warning
	}
	return fmt.Sprintf("%s: m is not months, so write %q if you mean that", warning, plural.Of(n, "month"))
}

// MinutesWarnings returns the MinutesWarning of each period that next adds or changes. now is nil for a new cluster.
// document is the file from which next was read, or nil.
func MinutesWarnings(now, next *gates.Policy, document []byte) []string {
	var file struct{ Retain []struct{ What, For string } }
	_ = yaml.Unmarshal(document, &file) // without the text, the length of a period decides
	written := make(map[string]string)
	for _, x := range file.Retain {
		written[x.What] = x.For
	}
	var warnings []string
	for _, x := range next.Retain {
		if now != nil && slices.Contains(now.Retain, x) {
			continue
		}
		if warning := MinutesWarning(x, written[x.What]); warning != "" {
			warnings = append(warnings, warning)
		}
	}
	return warnings
}
