package policyfile

import (
	"errors"
	"strconv"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/text/period"
)

// durationUnits are the units of a duration, largest first.
var durationUnits = []struct {
	name byte
	of   time.Duration
}{{'d', 24 * time.Hour}, {'h', time.Hour}, {'m', time.Minute}, {'s', time.Second}}

var errDuration = errors.New("want a time such as 24h, 7d or 1h30m")

// duration reads a duration such as 1h30m, or a number of seconds, as the canonical form has it.
func (r *reader) duration(n *yaml.Node, path string) time.Duration {
	if n.Kind != yaml.ScalarNode || n.Tag != "!!str" && n.Tag != "!!int" {
		r.problem(n, path, "%v", errDuration)
		return 0
	}
	text := n.Value
	if n.Tag == "!!int" {
		text += "s"
	}
	d, err := ParseDuration(text)
	if err != nil {
		r.problem(n, path, "%v", err)
	}
	return d
}

// ParseDuration reads a time to live or a waiting period, such as the output of FormatDuration.
func ParseDuration(text string) (time.Duration, error) {
	d, err := wholeSeconds(text)
	switch {
	case errors.Is(err, period.ErrSyntax):
		return 0, errDuration
	case errors.Is(err, period.ErrTooLong), d > 10*gates.MaxWait: // far above every limit, and far below an overflow
		return 0, errors.New("is too long: the limit is " + FormatDuration(gates.MaxWait))
	}
	return d, err
}

// wholeSeconds reads a period that a policy can store. Its errors are those of package period.
func wholeSeconds(text string) (time.Duration, error) {
	p, err := period.Parse(text)
	if err != nil {
		return 0, err
	}
	if p.Rest%time.Second != 0 || text == "0" {
		return 0, period.ErrSyntax
	}
	return p.Longest()
}

// FormatDuration writes a time as a document has it: whole seconds with the largest units: "1d", "1d12h", and "1m30s" for 90 s.
func FormatDuration(d time.Duration) string {
	if d == 0 {
		return "0s"
	}
	var b []byte
	for _, unit := range durationUnits {
		if n := d / unit.of; n > 0 {
			b = append(strconv.AppendInt(b, int64(n), 10), unit.name)
			d %= unit.of
		}
	}
	return string(b)
}
