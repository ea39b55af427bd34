package events

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// filterFlags select entries. The node checks them, so that all its clients get the same rules.
type filterFlags struct {
	workspace, kind, source, principal string
	subject, verdict, idPrefix, cause  string
	text, where                        string
	fromTime, toTime                   string
	fromEventTime, toEventTime         string
}

// onceFlag is a text flag that can be set once. A second value would silently replace the first.
type onceFlag struct {
	value *string
	set   bool
}

// Set implements pflag.Value.
func (f *onceFlag) Set(text string) error {
	if f.set {
		return fmt.Errorf("the flag is already set to %q; run the command once for each value", *f.value)
	}
	*f.value, f.set = text, true
	return nil
}

// String implements pflag.Value.
func (f *onceFlag) String() string {
	if f.value == nil {
		return ""
	}
	return *f.value
}

// Type implements pflag.Value.
func (*onceFlag) Type() string { return "string" }

func (f *filterFlags) register(cmd *cobra.Command, times bool) {
	flags := cmd.Flags()
	once := func(value *string, name, usage string) { flags.Var(&onceFlag{value: value}, name, usage) }
	once(&f.workspace, "workspace", "entries of this `workspace`; the cluster's own entries are in the workspace system")
	once(&f.kind, "kind", "entries of this `kind`; a pattern such as \"agent.*\" selects all kinds with that prefix")
	once(&f.source, "source", "entries from this `source`")
	once(&f.principal, "principal", "entries submitted by this `principal`")
	once(&f.subject, "subject", "entries about this `subject`")
	once(&f.verdict, "verdict", "entries with this `decision`: permit, warn, escalate (or waits), deny or emergency")
	once(&f.idPrefix, "id-prefix", "entries whose ID starts with this `text`")
	once(&f.cause, "cause", "entries that name this `sequence` among their causes")
	once(&f.text, "text", "entries whose payload contains this `text`, in upper or lower case")
	once(&f.where, "where", "entries whose payload satisfies this `condition`, such as 'data.order == 4711'")
	once(&f.fromEventTime, "from-event-time", "events that occurred at this `time` or later: RFC 3339, or an age (90s, 2h, 7d)")
	once(&f.toEventTime, "to-event-time", "events that occurred before this `time`")
	if times {
		once(&f.fromTime, "from-time", "entries committed at this `time` or later: RFC 3339, or an age (90s, 2h, 7d)")
		once(&f.toTime, "to-time", "entries committed before this `time`")
	}
	cli.CompleteFlag(cmd, "kind", cli.KindNames)
}

func (f *filterFlags) filter(now time.Time) (out chain.Filter, err error) {
	out = chain.Filter{
		Workspace: f.workspace, Kind: f.kind, Source: f.source, Principal: f.principal,
		Subject: f.subject, IDPrefix: f.idPrefix, Text: f.text, Where: f.where, HasCause: f.cause != "",
	}
	for _, limit := range []struct {
		flag, text string
		ns         *int64
	}{
		{"--from-time", f.fromTime, &out.TimeFrom}, {"--to-time", f.toTime, &out.TimeTo},
		{"--from-event-time", f.fromEventTime, &out.EventTimeFrom}, {"--to-event-time", f.toEventTime, &out.EventTimeTo},
	} {
		t, err := parseTime(limit.text, now)
		switch {
		case limit.text == "":
		case err != nil:
			return out, cli.Usagef("%s: %w", limit.flag, err)
		case !time.Unix(0, t.UnixNano()).Equal(t):
			return out, cli.Usagef("%s is %s: use a time between the years 1678 and 2262", limit.flag, limit.text)
		default:
			*limit.ns = cmp.Or(t.UnixNano(), -1) // 0 would mean no limit
		}
	}
	if out.Cause, err = strconv.ParseUint(cmp.Or(f.cause, "0"), 10, 64); err != nil {
		return out, cli.Usagef("--cause is %q: want a whole number from 0", f.cause)
	}
	out.Verdict, err = api.ParseVerdict(f.verdict)
	return out, f.refused(err)
}

// refused turns the cluster's refusal of a filter into a usage error.
func (f *filterFlags) refused(err error) error {
	if e := api.AsError(err); e != nil && e.Code == api.BadField {
		return cli.Misuse(cli.CodeUsage, e.Hint, errors.New(e.Message))
	}
	return err
}
