package main

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/text/period"
)

// textPeriods has the flags that take a period as text, with the rest of a command line. Their commands read them.
var textPeriods = map[string]string{
	"backup follow --every": "store",
	"backup follow --keep":  "store",
	"grant add --for":       "dan reader",
	"serve --archive-lock":  "--data-dir data --cluster c.json",
	"serve --local-window":  "--data-dir data --cluster c.json",
	"serve --segment-age":   "--data-dir data --cluster c.json",
}

// TestPeriodsHaveOneParser fails for a flag with a period that package period doesn't read.
func TestPeriodsHaveOneParser(t *testing.T) {
	inEmptyDirectory(t)
	t.Setenv("EXONODE_ADDR", listenOn(t, http.NotFoundHandler()))
	if status := run(t.Context(), strings.Fields("init --environment development --out c.json"), nil, new(strings.Builder), new(strings.Builder)); status != 0 {
		t.Fatalf("init: status %d", status)
	}
	const day = 24 * time.Hour
	durations := 0
	eachCommand(newApp(nil, nil, nil).Root(), func(c *cobra.Command, words string) {
		for _, f := range append(flagsOf(c.LocalFlags()), flagsOf(c.InheritedFlags())...) {
			input := words + " --" + f.Name
			kind, usage := pflag.UnquoteUsage(f)
			isPeriod := slices.Contains([]string{"duration", "period", "age", "interval"}, kind) || strings.Contains(usage, "beyond this age")
			switch {
			case f.Value.Type() == "duration":
				durations++
				for text, want := range map[string]time.Duration{"1y": 366 * day, "3 months": 92 * day, "2w": 14 * day, "1d12h": 36 * time.Hour, "90m": 90 * time.Minute} {
					if err := f.Value.Set(text); err != nil || f.Value.String() != want.String() {
						t.Errorf("%s %s is %s (%v)", input, text, f.Value, err)
					}
				}
			case !isPeriod, words == "check": // check has the flags of serve
			case f.Name == "expect-kept": // three verifiers share its rules, by which a month is short
			case textPeriods[input] == "":
				t.Errorf("%s takes a period: make it a duration, or add it to textPeriods", input)
			default:
				expectAmbiguous(t, input+" 1y6m "+textPeriods[input])
			}
		}
	})
	if durations < 20 {
		t.Errorf("found only %d durations", durations)
	}
	expectAmbiguous(t, "token issue ci --ttl 1y6m")
	expectAmbiguous(t, "list --from-time 1y6m")
}

// expectAmbiguous checks that a command line is refused with an error of package period.
func expectAmbiguous(t *testing.T, line string) {
	t.Helper()
	var out strings.Builder
	if status := run(t.Context(), strings.Fields(line), nil, &out, &out); status != cli.ExitUsage || !strings.Contains(out.String(), period.ErrAmbiguous.Error()) {
		t.Errorf("%s: status %d: %s", line, status, &out)
	}
}
