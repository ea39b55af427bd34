package audit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/export"
	"github.com/exonode/exonode/cmd/exonode/audit/auditreport"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/cmd/exonode/internal/livechain"
	"github.com/exonode/exonode/fsm/verifier"
	"github.com/exonode/exonode/internal/files/outfile"
	"github.com/exonode/exonode/internal/text/plural"
)

// payloadsAll is the value of --payloads for a report with the whole chain.
const payloadsAll = "all"

var payloadChoices = []string{auditreport.PayloadsPeriod, auditreport.PayloadsNone, payloadsAll}

// reporting has the flags of audit report.
type reporting struct {
	target                          cli.TargetFlags
	from, to, out, checkpoint, wait string
	sample                          int
	word, payloads                  string
}

func auditReportCommand(a *cli.App) *cobra.Command {
	var r reporting
	cmd := &cobra.Command{
		Use:   "report --from DATE --to DATE --out DIR",
		Short: "Report the changes of a period to an auditor",
		Long: `Write a report about a period to a new directory. The report shows:
- what changed, who requested it, and who else approved it
- emergencies and their reviews
- who could approve what, and when
- whose access was granted or removed
- attempts that were refused

The report includes entries of the chain, so that anyone can check it with "exonode audit
verify". --payloads says how much the auditor gets:
- period (the default): the period's entries, and the other acts that its rules and access
  lists need. No application's payload from outside the period.
- none: the same without the period's payloads, except those of the samples.
- all: the whole chain, with the payloads of all time.

A date means midnight in UTC. For another time zone, write a time with its offset, such as
2026-10-01T00:00+02:00. The period ends just before --to. An entry belongs to the period
if it was committed during the period. So imported events belong to the day of the import.
To select them by their own times, use "exonode export --from-event-time".

With --sample 25, the report shows 25 entries of each type of change in full, with their
receipts. Approved changes are sampled separately, and so are emergencies. The choice of
entries depends only on the period's last entry and on --word, which the auditor chooses.
Auditors don't need the cluster for this: they can draw samples from a report's entries,
as in the second example. The new report then has the same payloads as that one. With
--payloads none, they give you the word instead.

The report needs a checkpoint of the chain. A running cluster makes a new one. If you read
the chain from --file or --data-dir, pass a checkpoint with --checkpoint.`,
		Example: `  exonode audit report --from 2026-10-01 --to 2027-01-01 --out q4
  exonode audit report --from 2026-10-01 --to 2027-01-01 --out q4-samples \
    --sample 25 --word Lisbon --file q4/verify/entries.jsonl`,
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if cmd.Flags().Changed("payloads") && !slices.Contains(payloadChoices, r.payloads) {
				return cli.Usagef("--payloads is %q: want period, none or all", r.payloads)
			}
			p, err := r.parameters()
			if err != nil {
				return err
			}
			return writeReport(cmd.Context(), a, &r, p)
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&r.from, "from", "", "start of the period: a `date` in UTC, or an RFC 3339 time")
	flags.StringVar(&r.to, "to", "", "end of the period, exclusive: a `date` in UTC, or an RFC 3339 time")
	flags.StringVar(&r.out, "out", "", "new `directory` for the report")
	flags.StringVar(&r.payloads, "payloads", "", "`which` payloads of applications to include: period, none but the samples', or all (default: period)")
	r.target.Register(cmd, a, true)
	flags.StringVar(&r.checkpoint, "checkpoint", "", "`file` with a checkpoint of the chain in --file or --data-dir")
	flags.StringVar(&r.wait, "wait", cli.WaitFinal, "wait until the cluster's checkpoint has this `state`: final, or witnessed (also cosigned by a quorum of outside witnesses)")
	flags.IntVar(&r.sample, "sample", 0, "`number` of samples of each type of change")
	flags.StringVar(&r.word, "word", "", "`word` from the auditor that decides which samples are drawn")
	_ = cmd.RegisterFlagCompletionFunc("wait", cobra.FixedCompletions([]string{cli.WaitFinal, cli.WaitWitnessed}, cobra.ShellCompDirectiveNoFileComp))
	_ = cmd.RegisterFlagCompletionFunc("payloads", cobra.FixedCompletions(payloadChoices, cobra.ShellCompDirectiveNoFileComp))
	return cmd
}

// parameters checks the flags.
func (r *reporting) parameters() (auditreport.Parameters, error) {
	p := auditreport.Parameters{Format: auditreport.Format5, Sample: r.sample, Word: r.word}
	for _, t := range []struct {
		flag, text string
		into       *time.Time
	}{{"--from", r.from, &p.From}, {"--to", r.to, &p.To}} {
		if t.text == "" {
			return p, cli.Usagef("%s is missing: give a date, such as 2026-10-01", t.flag)
		}
		var err error
		if *t.into, err = cli.ParseDate(t.text); err != nil {
			return p, cli.Usagef("%s: %w", t.flag, err)
		}
	}
	payloads := r.payloads
	if payloads == "" {
		payloads = r.defaultPayloads(&p)
	}
	if payloads != payloadsAll {
		p.Format = auditreport.FormatPeriod3
		p.Payloads = payloads
	}
	switch _, again := r.otherReport(); {
	case r.out == "":
		return p, cli.Usagef("--out is missing: name a new directory for the report")
	case r.wait != cli.WaitFinal && r.wait != cli.WaitWitnessed:
		return p, cli.Usagef("--wait is %q: want %s or %s", r.wait, cli.WaitFinal, cli.WaitWitnessed)
	case r.checkpoint != "" && r.target.Live():
		return p, cli.Usagef("--checkpoint is for --file and --data-dir: a running cluster makes a new one")
	case again && payloads == payloadsAll:
		return p, cli.Usagef("--file has only a part of the chain: omit --payloads, to keep that of its report")
	case !again && payloads != payloadsAll && r.checkpoint == "" && !r.target.Live():
		const hint = "get one with `exonode checkpoint`, or pass --payloads all to hand over the whole chain, with the payloads of all time"
		return p, cli.Misuse(cli.CodeUsage, hint, errors.New("--checkpoint is missing: the report proves the period's entries against one"))
	case r.sample > 0 && r.word == "":
		return p, cli.Usagef("--word is missing: ask the auditor for a word, so that neither side can choose the samples")
	case r.word != "" && r.sample == 0:
		return p, cli.Usagef("--word is for --sample: say how many samples to draw")
	}
	if err := p.Check(); err != nil {
		return p, cli.Misuse(cli.CodeUsage, "", err)
	}
	return p, r.target.Check()
}

// defaultPayloads returns the choice of payloads if --payloads is omitted. That is the period's, unless the command
// writes another report again. Only a draw of samples for the same period keeps a whole chain: old reports print
// that command without the flag.
func (r *reporting) defaultPayloads(p *auditreport.Parameters) string {
	if r.target.File == "" {
		return auditreport.PayloadsPeriod
	}
	dir, hasPart := r.otherReport()
	other, err := auditreport.Load(os.DirFS(dir))
	if err != nil { // the file is in no report, or copyPeriod names the damage
		return auditreport.PayloadsPeriod
	}
	if hasPart {
		return cmp.Or(other.Payloads, auditreport.PayloadsPeriod)
	}
	isCopy := other.Payloads == "" && filepath.Base(r.target.File) == filepath.Base(auditreport.ChainFile)
	samePeriod := other.From.Unix() == p.From.Unix() && other.To.Unix() == p.To.Unix() // the printed command has whole seconds
	if isCopy && samePeriod && p.Sample > 0 {
		return payloadsAll
	}
	return auditreport.PayloadsPeriod
}

// writeReport writes a report. If it fails, nothing remains of it.
func writeReport(ctx context.Context, a *cli.App, r *reporting, p auditreport.Parameters) error {
	var report *auditreport.Report
	began := false
	err := outfile.WriteDir(ctx, r.out, func(dir string) (err error) {
		began = true
		if err := os.Mkdir(filepath.Join(dir, filepath.Dir(auditreport.ChainFile)), 0o700); err != nil {
			return cli.Misuse(cli.CodeFile, "", err)
		}
		in := auditreport.Input{Parameters: p, Open: openExport(filepath.Join(dir, auditreport.ChainFile)), Dir: os.DirFS(dir)}
		if p.Payloads != "" {
			err = savePeriod(ctx, a, r, dir, &in)
		} else {
			in.Checkpoint, err = saveChain(ctx, a, r, dir)
		}
		if err != nil {
			return err
		}
		bar := a.LongProgress("computing the report", 0)
		defer bar.Done()
		in.Progress = bar.Follow
		report, err = auditreport.Write(ctx, in, directory(dir))
		return reportFailed(err)
	})
	switch {
	case errors.Is(err, outfile.ErrNotEmpty):
		return cli.Misuse(cli.CodeFile, "choose a new directory, so that the report has no files of another one", fmt.Errorf("--out %w", err))
	case err != nil && !began:
		return cli.Misuse(cli.CodeFile, "", fmt.Errorf("create the report's directory: %w", err))
	case err != nil:
		return err
	}
	out := struct {
		Directory  string            `json:"directory"`
		From       string            `json:"from"`
		To         string            `json:"to"`
		Entries    uint64            `json:"entries"`
		Exceptions uint64            `json:"exceptions"`
		Others     uint64            `json:"payloads_outside_period"`
		Part       *auditreport.Part `json:"part,omitempty"`
		Caveats    []string          `json:"caveats,omitempty"`
		*auditreport.Proven
	}{r.out, p.From.UTC().Format(time.RFC3339), p.To.UTC().Format(time.RFC3339), report.Count(), report.Exceptions, report.Others, report.Part, report.Caveats, report.Proven}
	for _, text := range report.Caveats {
		a.Note("warning: %s", cli.Visible(text))
	}
	if !report.Complete {
		a.Note("warning: %s; the section Scope of report.md says why", shortfall(*report.Proven))
	}
	contents := fmt.Sprintf("the whole chain, with %s from outside the period", plural.Long(report.Others, "payload"))
	if part := report.Part; part != nil {
		contents = "no payload from outside the period; of the period's, " + part.Payloads()
		if !part.Complete {
			a.Note("warning: %s; to record one, run `exonode exec -- true`, and then write the report again", part.Acts)
		}
	}
	return a.Say(out, "wrote %s: %s, %s\n  period  %s up to, but not including, %s\n  has     %s\n  read    %s first\n", r.out, plural.Of(report.Count(), "entry"),
		plural.Of(report.Exceptions, "exception"), out.From, out.To, contents, filepath.Join(r.out, "report.md"))
}

// importedHint explains why a period has none of the events that were imported for it.
const importedHint = "periods go by commit time, so for imported events, choose the days of the import, " +
	"or run `exonode export --from-event-time TIME --to-event-time TIME --out FILE`"

// reportFailed gives a report's errors their codes and hints.
func reportFailed(err error) error {
	var bad *chain.BadEntryError
	switch {
	case cli.Is[*cli.Failure](err):
	case errors.Is(err, auditreport.ErrCheckpoint):
		return cli.Failf(cli.CodeNotVerified, "use a checkpoint of the same cluster that is older than the export; if two signed roots differ for the same size, keep both as evidence", "%w", err)
	case errors.As(err, &bad), cli.Is[*auditreport.Difference](err):
		return cli.Failf(cli.CodeNotVerified, "run `exonode verify` for details, and get the chain from another source", "the chain does not verify, so there is no report: %w", err)
	case errors.Is(err, auditreport.ErrEmpty):
		return cli.Misuse(cli.CodeUsage, "check the dates and their time zone; "+importedHint, err)
	case errors.Is(err, auditreport.ErrPartial):
		return cli.Misuse(cli.CodeExport, "export the chain again without --from", err)
	}
	return err
}

// open opens the chain, and returns the checkpoint that covers it, or nil. The caller must close the target.
func (r *reporting) open(ctx context.Context, a *cli.App) (s *cli.Target, note *checkpoint.Note, err error) {
	if r.checkpoint != "" {
		if note, err = a.ReadCheckpoint(r.checkpoint); err != nil {
			return nil, nil, err
		}
	}
	if s, err = a.OpenTarget(ctx, &r.target); err != nil {
		return nil, nil, badTarget(&a.Printer, &r.target, err)
	}
	warnOfAhead(&a.Printer, s)
	if node, live := s.Source.(livechain.Source); live {
		if r.wait == cli.WaitWitnessed {
			node.Reader = node.Reader.Witnessed()
		}
		within, cancel := context.WithTimeout(ctx, a.Timeout)
		defer cancel()
		if note, err = node.Reader.Checkpoint(within, node.End); err != nil {
			s.Close()
			return nil, nil, fmt.Errorf("get a checkpoint that covers all %d entries: %w", node.End, err)
		}
		c := &note.Checkpoint
		s.Source = livechain.Source{Reader: node.Reader, End: c.Size}
		s.Head = nil
		s.Root = &c.Root
	}
	switch {
	case s.From() > 0:
		err = reportFailed(auditreport.ErrPartial)
	case s.Source.Size() == 0:
		err = noGenesis(s.Ahead)
	}
	if err != nil {
		s.Close()
	}
	return s, note, err
}

// saveChain saves the chain in the report, and returns the checkpoint that covers it.
func saveChain(ctx context.Context, a *cli.App, r *reporting, dir string) (*checkpoint.Note, error) {
	s, note, err := r.open(ctx, a)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	bar := a.LongProgress("copying "+s.Name, s.Source.Size())
	s.IndexProgress = bar.Indexes
	err = outfile.Write(ctx, filepath.Join(dir, auditreport.ChainFile), 0o600, func(f *os.File) error {
		return verifier.Copy(ctx, f, s.Chain, func(p chain.Progress) { bar.Set(p.Done) })
	})
	bar.Done()
	return note, reportFailed(err)
}

// openExport returns a function that opens an export.
func openExport(path string) func() (*export.Reader, io.Closer, error) {
	return func() (*export.Reader, io.Closer, error) {
		f, err := os.Open(path)
		if err != nil {
			return nil, nil, err
		}
		r, err := export.NewReader(f)
		if err != nil {
			return nil, nil, errors.Join(err, f.Close())
		}
		return r, f, nil
	}
}

// directory is a directory to which a report is written.
type directory string

// Create implements evidence.Output.
func (d directory) Create(name string) (io.WriteCloser, error) {
	path := filepath.Join(string(d), filepath.FromSlash(name))
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return nil, err
	}
	return os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
}
