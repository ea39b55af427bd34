package audit

import (
	"cmp"
	"errors"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/extract"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/fsm/verifier"
	"github.com/exonode/exonode/internal/text/plural"
	"github.com/exonode/exonode/node/checkpoints"
	"github.com/exonode/exonode/node/datadir"
	"github.com/exonode/exonode/node/ledger"
)

func verifyCommand(a *cli.App) *cobra.Command {
	var t cli.TargetFlags
	var trust cli.TrustFlags
	var expect expectFlags
	var fullCoverage, laterStart, incomplete, noMemory, details bool
	var previous string
	cmd := &cobra.Command{
		Use:   "verify",
		Short: "Verify the chain of a cluster, a stopped node, an export or an extract",
		Long: `To check a customer's log, pass its extract with --file, and the trust file with --trust.
The exit status is 0 only if the log is genuine and nothing is missing, 1 if it was altered,
and 5 if the check is inconclusive. --details says what the result rests on.

A successful check remembers the newest keys and a hash of the log, in exonode/verified in
your configuration directory. Later checks then refuse retired keys and a changed log. They
are inconclusive for an older end, another workspace or another log, unless you ask for it.

For anything but an extract, the command verifies a chain from entry 0. It checks:
- the encodings, hashes, times and payloads of all entries, and the Merkle tree
- that each event ID is unique
- that each verdict follows from the policy that was in force at the time
- that each payload matches its schema, and that each submitter had the necessary role
- the signatures of the checkpoints in the chain

This shows that the chain is consistent, but anyone can make up a consistent chain. To
check that it comes from the right cluster, pass --trust. The checkpoints must then be
signed by the keys in the trust file, or by keys that the chain records as their
successors.

The output says how many entries a signed checkpoint covers. With --full-coverage, the
command fails unless that is every entry. It asks a running node for a new checkpoint. To
prepare a file for this check, run "exonode checkpoint" first. Then export only the
entries that the checkpoint covers, with "exonode export --to".

By default, the command reads the chain from a running node. With --file, it reads an
export. With --data-dir, it reads a stopped node's directory, and also checks the node's
stored Merkle tree and its index of IDs.

The output says which payloads the chain records as lost. If a header or a payload of the
workspace system is lost, the command fails. It then checks only the hashes and links of
the later entries.

The exporter chooses an extract's workspace and period. State what you asked for with the
--expect flags: the command then fails unless the extract proves it. Times are commit
times. Without --expect-from, a complete extract must start with the log. If you asked for
a selection, such as one person's entries, pass --allow-incomplete. With --previous, the
command also checks that no entry of that earlier extract has disappeared.

An extract proves that content has expired, but the provider chooses the periods. To hold
it to a promise, state for how long content must be kept, as in
--expect-kept "13 months" --expect-kept "debug.*=30 days". An event's age runs from its
commit to the extract's checkpoint. A recorded erasure passes, and the output counts it.

With --expect-intact, the command fails on a restore, a recovery, an erasure, a loss, or
absent content for which --expect-kept has no period, unless --previous showed it too.

A long run shows its progress on standard error. Without a terminal, it prints a line now
and then, except with -o json.

The exit status is 1 if anything is wrong. The output names up to 1,000 wrong verdicts,
and counts the others. Verification stops at an unrecoverable error, such as a broken
link.`,
		Example: `  exonode verify --file log.jsonl --trust trust.txt
  exonode verify --data-dir /var/lib/exonode
  exonode verify --file chain.bin -o json
  zcat chain.jsonl.gz | exonode verify --file -
  exonode verify --file chain.bin --trust trust.txt --checkpoint checkpoint.txt --full-coverage`,
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := t.Check(); err != nil {
				return err
			}
			if fullCoverage && trust.Policy == "" {
				return cli.Usagef("--full-coverage is for --trust, which says whose checkpoints count")
			}
			if laterStart && previous == "" {
				return cli.Usagef("--allow-later-start is for --previous")
			}
			expected, err := expect.read(trust.Policy)
			if err != nil {
				return err
			}
			policy, beside, err := trust.Read(a)
			if err != nil {
				return err
			}
			var misuse error // unless the file is an extract
			if cmd.Flags().Changed("previous") {
				misuse = cli.Usagef("--previous takes a file, and needs an extract in --file")
				if previous == "" || t.File == "" {
					return misuse
				}
			} else if expected != (extract.Expect{}) {
				misuse = cli.Usagef("the --expect flags need an extract in --file; for a whole chain, use --checkpoint with --full-coverage")
				if t.File == "" {
					return misuse
				}
			} else if policy != nil {
				misuse = t.Again()
			}
			s, err := a.OpenTarget(cmd.Context(), &t)
			if file, ok := errors.AsType[*cli.ExtractError](err); ok {
				defer file.Close()
				if beside != nil {
					return cli.Usagef("--checkpoint is not for an extract, which has its own: omit it")
				}
				check := extractCheck{previous: previous, details: details}
				if check.memory, err = recall(trust.Policy, policy, noMemory); err != nil {
					return err
				}
				asksForReport := isOfReport(t.File) && !check.memory.expectsLog() // the provider may have chosen the name
				opts := extract.Options{Trust: policy, Expect: expected, AllowLaterStart: laterStart, AllowIncomplete: incomplete || asksForReport}
				return check.run(cmd.Context(), a, file, opts)
			}
			if misuse != nil && err == nil {
				s.Close()
				return misuse
			}
			wantsExtract := previous != "" || expected != extract.Expect{}
			if misuse != nil && !wantsExtract && cmd.Context().Err() == nil {
				return misuse
			}
			if err != nil {
				return badTarget(&a.Printer, &t, err)
			}
			asksOnlyForTrust := t.File != "" && beside == nil && !fullCoverage
			earlier, damaged := recall(trust.Policy, policy, noMemory || !asksOnlyForTrust)
			if policy != nil && !t.Live() {
				s.History = checkpoints.NewHistory(targetOpener(cmd.Context(), a, &t), notesOf(beside)...)
				s.History.Want(earlier.newestLog().Size)
			}
			v, unfinished := a.Verify(cmd.Context(), s)
			if t.Live() {
				defer s.Close()
			} else {
				s.Close()
			}
			switch {
			case v.IsBad():
			case unfinished != nil:
				return unfinished
			case v.Size == 0:
				return noGenesis(s.Ahead)
			case policy != nil:
				if err := checkCoverage(cmd.Context(), a, &t, s, v, policy, beside, fullCoverage); err != nil {
					return err
				}
			}
			if !v.IsBad() {
				if err := cmp.Or(damaged, earlier.checkExport(s.History, v.Size)); err != nil {
					return err
				}
			}
			if err := a.Show(v, v.Print); err != nil {
				return err
			}
			if v.IsBad() && unfinished == nil {
				return cli.ErrSilent
			}
			return unfinished
		},
	}
	t.Register(cmd, a, true)
	cli.TrustFlag(cmd, &trust.Policy)
	cmd.Flags().StringVar(&trust.Checkpoint, "checkpoint", "", "`file` with a checkpoint of the chain; requires --trust")
	cmd.Flags().StringVar(&previous, "previous", "", "the previous extract `file`, which the extract in --file must continue")
	cmd.Flags().BoolVar(&fullCoverage, "full-coverage", false, "fail unless a checkpoint that satisfies the trust file covers all entries")
	cmd.Flags().BoolVar(&laterStart, "allow-later-start", false, "accept an extract that claims to start after entries of --previous, and lacks them")
	cmd.Flags().StringVar(&expect.workspace, "expect-workspace", "", "fail unless the extract is of this `workspace`")
	cmd.Flags().StringArrayVar(&expect.kept, "expect-kept", nil, "fail if an event younger than this `period` lacks its content without a recorded erasure; repeat it as KIND=PERIOD for some kinds")
	cmd.Flags().BoolVar(&expect.intact, "expect-intact", false, "fail on a restore, recovery, erasure or loss, unless --previous showed it too")
	cmd.Flags().BoolVar(&incomplete, "allow-incomplete", false, "accept an extract that is only a selection")
	cmd.Flags().BoolVar(&details, "details", false, "say in full what an extract proves, and what that rests on")
	noMemoryFlag(cmd, &noMemory)
	expect.register(cmd)
	return cmd
}

// warnOfAhead warns if a stopped node's ledger may lack acknowledged entries.
func warnOfAhead(pr *cli.Printer, t *cli.Target) {
	if t.Ahead != nil && t.Ahead.Commands > 0 {
		pr.Note("warning: the newest entries may be missing: Raft's log has %s that the ledger lacks. Start the node, stop it with SIGTERM, and try again. "+
			"If the node can't serve, run `exonode cluster recover` on it without --yes instead",
			plural.Of(t.Ahead.Commands, "command"))
	}
}

// noGenesis is cli.ErrNoGenesis, or a better error if Raft's log has commands.
func noGenesis(ahead *datadir.LogAhead) error {
	if ahead == nil || ahead.Commands == 0 {
		return cli.ErrNoGenesis
	}
	return cli.Failf(cli.CodeNoGenesis, "start the node, which applies committed commands, then try again",
		"the ledger is empty, but Raft's log still has %s", plural.Of(ahead.Commands, "command"))
}

// badTarget turns damage that is found when the target is opened into a verdict.
func badTarget(pr *cli.Printer, t *cli.TargetFlags, err error) error {
	var c *ledger.CorruptError
	if !errors.As(err, &c) {
		return err
	}
	problem := verifier.Problem{Part: chain.Part(c.Part), Err: err}
	if c.HasSequence {
		problem.Sequence = &c.Sequence
	}
	v := &cli.Verification{Source: t.Data}
	v.SetResult(&verifier.Result{Problems: []verifier.Problem{problem}})
	if err := pr.Show(v, v.Print); err != nil {
		return err
	}
	return cli.ErrSilent
}
