package audit

import (
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/chain/extract"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// expectFlags say what the person who verifies has asked for.
type expectFlags struct {
	workspace, from, to string
	complete, intact    bool
	kept                []string
}

// register adds the flags that extracts and reports share.
func (f *expectFlags) register(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.BoolVar(&f.complete, "expect-complete", false, "fail unless it is proven that no entry is missing")
	flags.StringVar(&f.from, "expect-from", "", "`time` at which the expected period starts: a date in UTC, RFC 3339, or an age; implies --expect-complete")
	flags.StringVar(&f.to, "expect-to", "", "`time` before which the expected period ends; implies --expect-complete")
}

// read returns the expectation. trustFile is the value of --trust.
func (f *expectFlags) read(trustFile string) (x extract.Expect, err error) {
	x = extract.Expect{Workspace: f.workspace, Complete: f.complete, Intact: f.intact, Kept: strings.Join(f.kept, ",")}
	if slices.Contains(f.kept, "") {
		return x, cli.Usagef("--expect-kept is empty: give it a period, or omit it")
	}
	if x.From, err = expectedTime("--expect-from", f.from); err != nil {
		return x, err
	}
	if x.To, err = expectedTime("--expect-to", f.to); err != nil {
		return x, err
	}
	if err := x.Check(); err != nil {
		return x, cli.Usagef("%w", err)
	}
	if x != (extract.Expect{}) && trustFile == "" {
		return x, cli.Usagef("the --expect flags need --trust: without a trust file, nothing is proven")
	}
	return x, nil
}

// expectedTime returns nil for an empty text.
func expectedTime(flag, text string) (*time.Time, error) {
	if text == "" {
		return nil, nil
	}
	if t, err := cli.ParseDate(text); err == nil {
		return &t, nil
	}
	t, err := cli.ParseTime(text, time.Now())
	if err != nil {
		return nil, cli.Usagef("%s: %w", flag, err)
	}
	return &t, nil
}
