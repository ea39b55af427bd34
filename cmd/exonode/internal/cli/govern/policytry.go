package govern

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/fsm/verifier"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/policyfile"
	"github.com/exonode/exonode/internal/text/plural"
)

func policyTryCommand(a *cli.App) *cobra.Command {
	var t cli.TargetFlags
	var from, to uint64
	cmd := &cobra.Command{
		Use:   "try [FILE]",
		Short: "Replay past verdicts under another policy",
		Long: `Show what the policy in FILE would have decided. The command evaluates past events again
under that policy, and lists those whose verdict would differ. It changes nothing in the
cluster. If the policy has a retain list, the command also shows, for each item, how many
payloads would expire now. It points out imported events that are older than their
period, and shows how to erase them.

Without FILE, the command tries the current policy's rules that are in shadow mode, and so
not enforced yet. It lists the verdicts that those rules would have changed since the
policy took effect.

--from and --to select the verdicts to compare. The command still reads the whole chain,
because a verdict depends on earlier entries. An export (--file) must therefore start at
entry 0. See docs/govern/change-policy.md.`,
		Example: `  exonode policy try policy.yaml --from 5000 --to 9000 -o json`,
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := t.Check(); err != nil {
				return err
			}
			tried := fsm.NewShadowTrial
			var expiry *expiryTrial
			var document []byte
			if len(args) == 1 {
				p, text, err := a.ReadPolicyText(args[0])
				if err != nil {
					return err
				}
				document = text
				tried = func(from, to uint64) *fsm.Trial { return fsm.NewTrial(p, from, to) }
				if len(p.Retain) > 0 {
					if expiry, err = newExpiryTrial(p, time.Now()); err != nil {
						return fmt.Errorf("%w: %w", verifier.ErrTemporary, err)
					}
					defer expiry.file.Close()
				}
			}
			s, err := a.OpenTarget(cmd.Context(), &t)
			if err != nil {
				return err
			}
			defer s.Close()
			size := s.Source.Size()
			if s.From() != 0 {
				return cli.Usagef("%s begins at entry %d, but verdicts depend on all earlier entries", t.File, s.From())
			}
			if !cmd.Flags().Changed("to") {
				to = size
			}
			if from > to || to > size {
				return cli.Usagef("--from %d and --to %d: the chain has %d entries", from, to, size)
			}
			trial := tried(from, to)
			bar := a.NewProgress("trying on "+s.Name, int64(size), false)
			read, err := chain.Verify(cmd.Context(), s.Source, chain.VerifyOptions{
				Check: func(e *chain.Entry) error {
					if expiry != nil {
						expiry.add(e) // it needs the holds at the end of the chain
					} else if e.Header.Sequence >= to {
						return nil // still read: it may redact earlier entries
					}
					return trial.Check(e)
				},
				Progress: func(p chain.Progress) { bar.Set(p.Done) }, Scratch: verifier.Scratch,
			})
			bar.Done()
			if err != nil {
				return err
			}
			v := newTrialView(trial.From, to, trial.Report())
			if expiry != nil {
				if err := checkChainTime(time.Unix(0, read.Head.Time), time.Now()); err != nil {
					return err
				}
				if v.Expiry, err = expiry.report(trial.View().Gates()); err != nil {
					return fmt.Errorf("%w: %w", verifier.ErrTemporary, err)
				}
				now := trial.View().Gates().Policy()
				if t.Live() {
					v.askNode(cmd.Context(), a, now, expiry.policy)
				}
				warnOfMinutes(&a.Printer, cli.DeletionPreview{Deletion: v.Deletion}, policyfile.MinutesWarnings(now, expiry.policy, document))
			}
			return a.Show(v, v.print)
		},
	}
	t.Register(cmd, a, true)
	cmd.Flags().Uint64Var(&from, "from", 0, "start at this `sequence`")
	cmd.Flags().Uint64Var(&to, "to", 0, "stop before this `sequence` (default: the end of the chain)")
	return cmd
}

// trialView is the outcome of policy try.
type trialView struct {
	From     uint64       `json:"from"`
	To       uint64       `json:"to"`
	Verdicts uint64       `json:"verdicts"`
	Differ   uint64       `json:"differ"`
	Changes  []changeView `json:"changes"`
	// Expiry has a row for each item of the retain list.
	Expiry []expiryView `json:"expiry,omitempty"`
	// Deletion is the node's preview of a change of periods, which approvers would see too.
	Deletion *api.Deletion `json:"deletion,omitempty"`
	// Offers are the node's offers to erase old events, if no period changes.
	Offers []api.ErasureOffer `json:"offers,omitempty"`
}

// askNode adds what a node says about the periods. If it can't answer, the trial's own count remains.
func (v *trialView) askNode(ctx context.Context, a *cli.App, now, next *gates.Policy) {
	if !slices.Equal(now.Retain, next.Retain) {
		v.Deletion = previewAmendment(ctx, a, now, next).Deletion
		return
	}
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	c, err := a.Connect(ctx)
	if err != nil {
		return
	}
	defer c.Close()
	if retention, err := c.Retention(ctx); err == nil {
		v.Offers = retention.Offers
	}
}

// changeView is a group of verdicts that would differ.
type changeView struct {
	Gate     string   `json:"gate"`
	Kind     string   `json:"kind"`
	Was      string   `json:"was"`
	Would    string   `json:"would"`
	Count    uint64   `json:"count"`
	Examples []uint64 `json:"examples"`
	Reasons  []string `json:"reasons,omitempty"`
}

func newTrialView(from, to uint64, r fsm.TrialReport) *trialView {
	v := &trialView{From: from, To: to, Verdicts: r.Verdicts, Changes: []changeView{}}
	for _, c := range r.Changes {
		v.Differ += c.Count
		was, would := c.Words()
		v.Changes = append(v.Changes, changeView{
			Gate: c.Gate, Kind: c.Kind, Was: was, Would: would,
			Count: c.Count, Examples: c.Examples, Reasons: c.Reasons,
		})
	}
	return v
}

func (v *trialView) print(p *cli.Page) {
	p.Printf("%d of %s of entries %d to %d would differ\n", v.Differ, plural.Of(v.Verdicts, "verdict"), v.From, v.To)
	if v.Differ > 0 {
		v.printChanges(p)
	}
	if v.Deletion != nil {
		p.Printf("\n")
		cli.DeletionPreview{Deletion: v.Deletion}.Print(p)
	} else if len(v.Expiry) > 0 {
		printExpiry(p, v.Expiry)
		cli.PrintOffers(p, v.Offers)
	}
}

func (v *trialView) printChanges(p *cli.Page) {
	rows := [][]string{{"COUNT", "GATE", "KIND", "WAS", "WOULD BE", "BECAUSE", "SUCH AS ENTRY"}}
	for _, c := range v.Changes {
		rows = append(rows, []string{
			fmt.Sprint(c.Count), cli.OrDash(c.Gate), c.Kind, c.Was, c.Would, cli.OrDash(strings.Join(c.Reasons, ", ")),
			strings.Trim(strings.ReplaceAll(fmt.Sprint(c.Examples), " ", ", "), "[]"),
		})
	}
	p.Table(rows)
}
