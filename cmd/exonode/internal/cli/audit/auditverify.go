package audit

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/export"
	"github.com/exonode/exonode/chain/extract"
	"github.com/exonode/exonode/cmd/exonode/audit/auditreport"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/node/checkpoints"
)

func auditVerifyCommand(a *cli.App) *cobra.Command {
	var policyFile string
	var expect expectFlags
	cmd := &cobra.Command{
		Use:   "verify DIR",
		Short: "Verify a report: compute it again, and compare every byte",
		Long: `Verify a report that "exonode audit report" wrote. The command verifies the report's copy
of the chain, and computes the report again from that copy. If the result differs, it
names each difference and exits with status 1. A file that was replaced by a symbolic
link, a pipe or a device also counts as a difference.

A report has only a part of the chain, unless it was written with --payloads all. The command
replays the period's verdicts, and checks that the period's entries have no gap. It says
whether the earlier changes of rules and access are proven, and what it had to take as
recorded.

A period is complete only if a checkpoint covers an entry after it. Otherwise, the first
line says up to when it is proven. The report's authors choose the period, so state yours
with --expect-from and --expect-to. The command then fails unless the report is about
exactly that period, and is complete.

Anyone can make up a chain and write a correct report about it. To check that the chain
comes from the right cluster, pass --trust. The chain must then be signed by the voters in
the trust file, or by their successors. Get the trust file from someone you trust, not
from the report.

The trust file may be newer than the report, as long as the cluster's voters and keys
haven't changed. The output then says how many entries the chain had gained in between.`,
		Example: "  exonode audit verify q4 --trust trust.txt --expect-from 2026-10-01 --expect-to 2027-01-01",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			expected, err := expect.read(policyFile)
			if err != nil {
				return err
			}
			var policy *checkpoint.Policy
			if policyFile != "" {
				if policy, err = a.ReadTrustPolicy(policyFile); err != nil {
					return err
				}
			}
			v, err := verifyReport(cmd.Context(), a, args[0], policy)
			if err != nil {
				return err
			}
			if v.OK {
				v.Unmet = v.unmet(expected)
				v.OK = v.Unmet == ""
			}
			if err := a.Show(v, v.print); err != nil {
				return err
			}
			if !v.OK {
				return cli.ErrSilent
			}
			return nil
		},
	}
	cli.TrustFlag(cmd, &policyFile)
	cli.AcceptPolicyForTrust(cmd)
	expect.register(cmd)
	return cmd
}

// reportVerification is the outcome of audit verify.
type reportVerification struct {
	OK          bool                     `json:"ok"`
	Directory   string                   `json:"directory"`
	Entries     uint64                   `json:"entries"`
	Exceptions  uint64                   `json:"exceptions"`
	Differences []auditreport.Difference `json:"differences"`
	// From (inclusive) and To (exclusive) are the report's period.
	From time.Time `json:"from,omitzero"`
	To   time.Time `json:"to,omitzero"`
	// Proven is what the trusted checkpoints prove, so it is empty without a policy.
	auditreport.Proven
	// Unmet says why a correct report isn't the expected one.
	Unmet string `json:"unmet,omitempty"`
	// Covered is how many entries are covered by a checkpoint that satisfies the policy; nil without one.
	Covered *uint64 `json:"covered,omitempty"`
	// Newer counts the entries after the report's chain that the policy knows of.
	Newer uint64 `json:"newer_entries,omitempty"`
	// KeysRetired is when the keys were retired, if only retired keys have signed.
	KeysRetired string `json:"keys_retired,omitempty"`
	retired     *checkpoint.Retired
	Format      string `json:"format,omitempty"`
	// Part is nil if the report has the whole chain.
	Part *auditreport.Part `json:"part,omitempty"`
	// Caveats say where a correct report claims more approval than the chain shows.
	Caveats []string `json:"caveats,omitempty"`
	// files are those with the entries.
	files []string
	// reach is like Proven. Without a policy, it is what the report's own checkpoint would prove.
	reach auditreport.Proven
	// saysHowFar is set if report.md says how much of the period is proven.
	saysHowFar bool
}

// verifyReport computes a report again from the chain that it contains.
func verifyReport(ctx context.Context, a *cli.App, dir string, policy *checkpoint.Policy) (_ *reportVerification, err error) {
	defer func() { // folder's paths lack the directory, which the hint for a permission error needs
		if e, ok := errors.AsType[*os.PathError](err); ok && !filepath.IsAbs(e.Path) {
			e.Path = filepath.Join(dir, e.Path)
		}
	}()
	v := &reportVerification{Directory: dir, Differences: []auditreport.Difference{}}
	folder := os.DirFS(dir)
	in, err := auditreport.Load(folder)
	switch {
	case v.differs(err):
		return v, nil
	case errors.Is(err, auditreport.ErrParameters):
		return nil, cli.Misuse(cli.CodeFile, "use the release of exonode that wrote the report", err)
	case err != nil:
		const hint = "name the directory that `exonode audit report` wrote, with all of its files"
		return nil, cli.Misuse(cli.CodeFile, hint, fmt.Errorf("%s is not a complete report: %w", dir, err))
	}
	v.Format = in.Format
	v.files = []string{auditreport.ChainFile}
	if in.Payloads != "" {
		v.files = []string{auditreport.EntriesFile, auditreport.PermitsFile}
	}
	comparison := auditreport.NewComparison(folder)
	bar := a.LongProgress("computing the report again", 0)
	in.Progress = bar.Follow
	report, err := auditreport.Write(ctx, *in, comparison)
	bar.Done()
	if v.differs(err) {
		return v, nil
	}
	if err != nil {
		return nil, reportFailed(err)
	}
	signed := report.Covered
	if policy != nil { // whose chain it is matters more than any difference
		if err := v.cover(ctx, a, in, policy); err != nil {
			return nil, err
		}
		signed = *v.Covered
	}
	if v.reach, err = report.ProvenBy(ctx, in, signed); err != nil {
		return nil, err
	}
	found, err := comparison.Differences(v.files...)
	if err != nil {
		return nil, err
	}
	v.Differences = append(v.Differences, found...)
	v.OK = len(found) == 0
	v.Entries = report.Count()
	v.Exceptions = report.Exceptions
	v.From = report.From
	v.To = report.To
	if v.OK && policy != nil {
		v.Proven = v.reach
	}
	v.saysHowFar = report.Proven != nil
	v.Part = report.Part
	v.Caveats = report.Caveats
	return v, nil
}

// unmet says why a correct report isn't the expected one, or returns "".
func (v *reportVerification) unmet(x extract.Expect) string {
	otherStart := x.From != nil && !x.From.Equal(v.From)
	otherEnd := x.To != nil && !x.To.Equal(v.To)
	switch {
	case otherStart || otherEnd:
		return "the report is about another period: " + v.period()
	case x != extract.Expect{} && !v.Complete:
		return shortfall(v.Proven)
	}
	return ""
}

func (v *reportVerification) period() string {
	return v.From.Format(time.RFC3339Nano) + " up to, but not including, " + v.To.Format(time.RFC3339Nano)
}

// shortfall describes a period that isn't proven complete.
func shortfall(p auditreport.Proven) string {
	if p.Until == nil {
		return "no part of the period is proven complete"
	}
	return "the period is proven only up to " + p.Until.Format(time.RFC3339Nano)
}

// differs adds a difference if an error says that the files in verify/ are damaged.
func (v *reportVerification) differs(err error) bool {
	d, _ := errors.AsType[*auditreport.Difference](err)
	switch bad, isBad := errors.AsType[*chain.BadEntryError](err); {
	case d != nil:
	case errors.Is(err, auditreport.ErrCheckpoint):
		if isBad {
			err = bad.Err
		}
		d = auditreport.Damaged(auditreport.CheckpointFile, cli.PlainText(err))
	case errors.Is(err, auditreport.ErrEmpty) && v.files[0] == auditreport.EntriesFile:
		d = auditreport.Damaged(v.files[0], "it has no entry of the period")
	case isBad:
		why := strings.TrimPrefix(cli.PlainText(bad.Err), cli.PlainText(export.ErrFormat)+": ")
		what := "altered or missing"
		if bad.Part == chain.PartCheck { // its hashes are right, but it breaks a rule
			what = "invalid"
		}
		d = auditreport.Damaged(v.files[0], fmt.Sprintf("entry %d is %s: %s", bad.Sequence, what, why))
	default:
		return false
	}
	v.Differences = append(v.Differences, *d)
	return true
}

// cover finds out how many entries of a report's chain the signers in a policy vouch for.
func (v *reportVerification) cover(ctx context.Context, a *cli.App, in *auditreport.Input, policy *checkpoint.Policy) error {
	var notes []*checkpoint.Note
	if in.Checkpoint != nil {
		notes = append(notes, in.Checkpoint)
	}
	open := func() (r chain.Source, _ func(), err error) {
		var file io.Closer
		if in.Payloads != "" {
			r, file, err = in.OpenPart()
		} else {
			r, file, err = in.Open()
		}
		if err != nil {
			return nil, nil, err
		}
		return r, func() { _ = file.Close() }, nil // it was only read
	}
	f, err := a.FollowCopy(ctx, checkpoints.NewHistory(open, notes...), policy)
	if err == nil {
		v.Covered = &f.Signed
		v.Newer = f.Newer
		v.retired = f.Retired
		v.KeysRetired = f.RetiredTime()
	}
	return err
}

func (v *reportVerification) print(p *cli.Page) {
	if v.Unmet != "" {
		p.Printf("NOT VERIFIED  %s: %s\n", cli.Visible(v.Directory), v.Unmet)
		return
	}
	if !v.OK {
		p.Printf("NOT VERIFIED  %s\n", cli.Visible(v.Directory))
		for i := range v.Differences[:min(len(v.Differences), cli.MaxBad)] {
			p.Printf("  %s\n", cli.Visible(v.Differences[i].String()))
		}
		if n := len(v.Differences); n > cli.MaxBad {
			p.Printf("  and %d more: -o json names them\n", n-cli.MaxBad)
		}
		return
	}
	if v.retired != nil {
		p.Printf("%s\n\n", v.retired.Warning())
	}
	p.Printf("verified   %s: it is what the chain says, byte for byte", cli.Visible(v.Directory))
	if !v.reach.Complete {
		p.Printf(", but %s", shortfall(v.reach))
	}
	p.Printf("\n  period     %s\n  entries    %d in the period\n  exceptions %d\n", v.period(), v.Entries, v.Exceptions)
	switch {
	case v.Covered == nil:
		p.Printf("  signed     not checked: pass --trust FILE, from `exonode trust export`\n")
	case v.Complete:
		p.Printf("  signed     a checkpoint that satisfies the trust file covers the whole period\n")
	case v.SetBack != 0:
		p.Printf("  signed     the first %d entries, but the recovery in entry %d set the time back before the period's end\n", *v.Covered, v.SetBack)
	default:
		p.Printf("  signed     a checkpoint that satisfies the trust file covers the first %d entries, but no entry after the period\n", *v.Covered)
	}
	if !v.reach.Complete && !v.saysHowFar {
		p.Printf("  caution    report.md is from an earlier release: don't rely on it if it says that nothing is missing\n")
	}
	for _, text := range v.Caveats {
		p.Printf("  caution    %s\n", cli.Visible(text))
	}
	if part := v.Part; part != nil {
		p.Printf("  payloads   %s; none from outside the period\n", part.Payloads())
		for _, r := range part.Rules {
			p.Printf("  expired    %d by the rule for %s, after %s\n", r.Payloads, cli.Visible(r.What), r.After)
		}
		p.Printf("  earlier    %s\n  taken as recorded:\n", part.Acts)
		for _, text := range part.Recorded {
			p.Printf("    - %s\n", text)
		}
	}
	if v.Newer > 0 {
		p.Printf("  newer      %s\n", cli.NewerText(v.Newer, "report"))
	}
	if v.Format == auditreport.Format {
		p.Printf("  format     that of an earlier release, without an access review: for one, run `exonode audit report` with --payloads all --file %s\n", auditreport.ChainFile)
	}
}
