package audit

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/audit/evidence"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/export"
	"github.com/exonode/exonode/internal/cli"
	"github.com/exonode/exonode/internal/smallfile"
)

func auditVerifyCommand(a *cli.App) *cobra.Command {
	var policyFile string
	cmd := &cobra.Command{
		Use:   "verify DIR",
		Short: "Verify a report: compute it again, and compare every byte",
		Long: `Verify a report that "exonode audit report" wrote. The command verifies the copy of the
chain in the report, computes the report again, and names every difference. The exit
status is 1 if there is one.

Anyone can create a chain and a correct report about it. With --policy, the chain must be
that of the voters in the policy, or of their successors. Get the policy from someone you
trust, not from the report.`,
		Example: "  exonode audit verify q4 --policy policy.txt",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			var policy *checkpoint.Policy
			if policyFile != "" {
				var err error
				if policy, err = a.ReadTrustPolicy(policyFile); err != nil {
					return err
				}
			}
			v, err := verifyReport(cmd.Context(), a, args[0], policy)
			if err != nil {
				return err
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
	cmd.Flags().StringVar(&policyFile, "policy", "", "trust policy `file`, from exonode trust export")
	return cmd
}

// reportVerification is the outcome of audit verify.
type reportVerification struct {
	OK          bool                  `json:"ok"`
	Directory   string                `json:"directory"`
	Entries     uint64                `json:"entries"`
	Exceptions  uint64                `json:"exceptions"`
	Differences []evidence.Difference `json:"differences"`
	// Covered is how many entries are covered by a checkpoint that satisfies the policy; nil without one.
	Covered *uint64 `json:"covered,omitempty"`
	// last is the last entry in the period.
	last uint64
}

// verifyReport computes a report again from the chain that it contains.
func verifyReport(ctx context.Context, a *cli.App, dir string, policy *checkpoint.Policy) (*reportVerification, error) {
	v := &reportVerification{Directory: dir, Differences: []evidence.Difference{}}
	in, err := openReport(a, dir)
	if err != nil {
		return nil, err
	}
	for _, name := range []string{evidence.ChainFile, evidence.CheckpointFile} {
		_, err := os.Stat(filepath.Join(dir, name))
		if needed := name == evidence.ChainFile || in.Covered > 0; needed && errors.Is(err, os.ErrNotExist) {
			v.Differences = append(v.Differences, evidence.Difference{File: name, Problem: "the file is missing, so nothing can be verified"})
			return v, nil
		}
	}
	if in.Covered > 0 {
		if in.Checkpoint, err = a.ReadCheckpoint(filepath.Join(dir, evidence.CheckpointFile)); err != nil {
			return nil, err
		}
	}
	comparison := evidence.NewComparison(os.DirFS(dir))
	bar := a.NewProgress("computing the report again", 0, false)
	in.Progress = func(p chain.Progress) { bar.Set(p.Done) }
	report, err := evidence.Write(ctx, *in, comparison)
	bar.Done()
	if errors.Is(err, evidence.ErrCheckpoint) {
		if bad, ok := errors.AsType[*chain.BadEntryError](err); ok {
			err = bad.Err
		}
		v.Differences = append(v.Differences, evidence.Difference{File: evidence.CheckpointFile, Problem: cli.PlainText(err)})
		return v, nil
	}
	if bad, ok := errors.AsType[*chain.BadEntryError](err); ok {
		why := strings.TrimPrefix(cli.PlainText(bad.Err), cli.PlainText(export.ErrFormat)+": ")
		what := "altered or missing"
		if bad.Part == chain.PartCheck { // its hashes are right, but it breaks a rule
			what = "invalid"
		}
		v.Differences = append(v.Differences, evidence.Difference{File: evidence.ChainFile, Problem: fmt.Sprintf("entry %d is %s: %s", bad.Sequence, what, why)})
		return v, nil
	}
	if err != nil {
		return nil, reportFailed(err)
	}
	if policy != nil { // whose chain it is matters more than any difference
		covered, err := reportCoverage(ctx, a, in, policy)
		if err != nil {
			return nil, err
		}
		v.Covered = &covered
	}
	found, err := comparison.Differences(evidence.ChainFile)
	if err != nil {
		return nil, err
	}
	v.Differences = append(v.Differences, found...)
	v.OK, v.Entries, v.Exceptions, v.last = len(found) == 0, report.Count(), report.Exceptions, report.Last
	return v, nil
}

// openReport reads the parameters of a report.
func openReport(a *cli.App, dir string) (*evidence.Input, error) {
	const hint = "name the directory that `exonode audit report` wrote, with all of its files"
	path := filepath.Join(dir, evidence.ParametersFile)
	b, err := smallfile.Text(path, smallfile.Secret)
	if err != nil {
		return nil, cli.Misuse(cli.CodeFile, hint, fmt.Errorf("%s is not a complete report: %w", dir, err))
	}
	in := &evidence.Input{Open: openExport(filepath.Join(dir, evidence.ChainFile))}
	if err := json.Unmarshal(b, &in.Parameters); err != nil {
		return nil, cli.Misuse(cli.CodeFile, hint, fmt.Errorf("%s: %w", path, err))
	}
	if in.Format != evidence.Format {
		hint := "use the release of exonode that wrote the report"
		return nil, cli.Misuse(cli.CodeFile, hint, fmt.Errorf("the report has format %.40q, this version verifies %s", in.Format, evidence.Format))
	}
	if err := in.Check(); err != nil {
		return nil, cli.Misuse(cli.CodeFile, hint, fmt.Errorf("%s: %w", path, err))
	}
	return in, nil
}

// reportCoverage returns how many entries of a report's chain the signers in a policy vouch for.
func reportCoverage(ctx context.Context, a *cli.App, in *evidence.Input, policy *checkpoint.Policy) (uint64, error) {
	var notes []*checkpoint.Note
	if in.Checkpoint != nil {
		notes = append(notes, in.Checkpoint)
	}
	open := func() (chain.Source, func(), error) {
		r, file, err := in.Open()
		if err != nil {
			return nil, nil, err
		}
		return r, func() { _ = file.Close() }, nil // it was only read
	}
	f, err := a.FollowFrom(ctx, open, policy, notes)
	if err != nil {
		return 0, err
	}
	return f.Signed, nil
}

func (v *reportVerification) print(p *cli.Page) {
	if !v.OK {
		p.Printf("NOT VERIFIED  %s\n", v.Directory)
		for i := range v.Differences[:min(len(v.Differences), cli.MaxBad)] {
			p.Printf("  %s\n", cli.Visible(v.Differences[i].String()))
		}
		if n := len(v.Differences); n > cli.MaxBad {
			p.Printf("  and %d more: -o json names all\n", n-cli.MaxBad)
		}
		return
	}
	p.Printf("verified   %s: it is what the chain says, byte for byte\n  entries    %d in the period\n  exceptions %d\n", v.Directory, v.Entries, v.Exceptions)
	switch {
	case v.Covered == nil:
		p.Printf("  owner      not checked: pass --policy FILE, from `exonode trust export`\n")
	case *v.Covered > v.last:
		p.Printf("  owner      a checkpoint that satisfies the policy covers the whole period\n")
	default:
		p.Printf("  owner      a checkpoint that satisfies the policy covers the first %d entries, but the period ends with entry %d\n", *v.Covered, v.last)
	}
}
