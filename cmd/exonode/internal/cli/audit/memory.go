package audit

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/extract"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/cmd/exonode/internal/verified"
	"github.com/exonode/exonode/internal/text/plural"
	"github.com/exonode/exonode/node/checkpoints"
)

// memory is what earlier checks with a trust file have left. The zero value has nothing, and keeps nothing.
type memory struct {
	marks []extract.Mark
	store *verified.Memory
	// unusable is why there is no store, unless the user has chosen that.
	unusable error
}

// recall reads the memory for a trust file. policy may be nil.
func recall(trustFile string, policy *checkpoint.Policy, ignore bool) (memory, error) {
	if policy == nil || ignore {
		return memory{}, nil
	}
	store, err := verified.Open(trustFile, policy)
	if err != nil {
		return memory{unusable: err}, nil //nolint:nilerr // keep reports it
	}
	marks, err := store.Marks()
	if errors.Is(err, verified.ErrDamaged) {
		return memory{}, inconclusive("put that file back from a backup, or run `exonode trust forget`", "%w", err)
	}
	if err != nil {
		return memory{unusable: err}, nil //nolint:nilerr // keep reports it
	}
	return memory{marks: marks, store: store}, nil
}

// keep stores a mark, unless that is nil. A failure is only a note, since the check itself has passed.
func (m memory) keep(ctx context.Context, pr *cli.Printer, mark *extract.Mark) {
	if mark == nil {
		return
	}
	err := m.unusable
	if m.store != nil {
		err = m.store.Add(ctx, mark)
	}
	if err != nil {
		pr.Note("note: this check can't be remembered, so later ones won't be compared with it: %v", err)
	}
}

// expectsLog reports whether an earlier check was of a workspace's log.
func (m memory) expectsLog() bool {
	return slices.ContainsFunc(m.marks, func(mark extract.Mark) bool { return mark.Log != nil })
}

// newestLog returns the mark of the newest complete extract that was checked, or the zero Mark.
func (m memory) newestLog() (newest extract.Mark) {
	for _, mark := range m.marks {
		if mark.Log != nil && mark.Size > newest.Size {
			newest = mark
		}
	}
	return newest
}

// checkExport compares a chain's export with newestLog. Otherwise, a provider could hand a customer the chain's first entries
// in place of their log. The history must have wanted that size.
func (m memory) checkExport(history *checkpoints.History, size uint64) error {
	newest := m.newestLog()
	if newest.Log == nil || size >= newest.Size && history.Root(newest.Size) == newest.Root {
		return nil
	}
	return inconclusive("ask for an extract of your workspace; if you did ask for this export, pass --no-memory",
		"this is the export of a chain, and it lacks entries of the extract that you have checked before")
}

func inconclusive(hint, format string, args ...any) error {
	return cli.WithStatus(cli.ExitIncomplete, cli.Failf(cli.CodeNotVerified, hint, "inconclusive: "+format, args...))
}

func noMemoryFlag(cmd *cobra.Command, ignore *bool) {
	cmd.Flags().BoolVar(ignore, "no-memory", false, "neither use nor add to what earlier checks of extracts have remembered")
}

func trustForgetCommand(a *cli.App) *cobra.Command {
	var policyFile string
	cmd := &cobra.Command{
		Use:   "forget",
		Short: "Forget the earlier checks of extracts, to accept a new log",
		Long: `Delete what "exonode verify" remembers for a trust file: the newest keys, and the hashes of
the logs that it has checked. The trust file stays as it is.

A restore, a recovery and a takeover each start a new log. So does a forger. Run this only
once the provider has explained what happened, and has given you the new trust file in a way
that you trust. Keep your last extract: it is your evidence of the old log.`,
		Example: `  exonode trust forget --trust trust.txt`,
		Args:    cli.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			policy, err := a.ReadTrustPolicy(policyFile)
			if err != nil {
				return err
			}
			forgotten := 0
			store, err := verified.Open(policyFile, policy)
			if err == nil {
				forgotten, err = store.Forget()
			}
			if err != nil {
				return cli.Failf(cli.CodeFile, "", "%w", fmt.Errorf("forget the earlier checks: %w", err))
			}
			return a.Say(map[string]int{"forgotten": forgotten}, "forgot %s\n", plural.Of(forgotten, "check"))
		},
	}
	cli.TrustFlag(cmd, &policyFile)
	return cmd
}
