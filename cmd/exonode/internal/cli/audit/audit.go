package audit

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/cmd/exonode/audit/gocode"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/files/outfile"
)

// auditCommand groups the commands that find changes without a record, and report the recorded ones.
func auditCommand(a *cli.App) *cobra.Command {
	return cli.Parent("audit", "Write and verify reports for auditors, or find changes that Go code doesn't record",
		auditCodeCommand(a), auditRunCommand(a), testBinaryCommand(a), auditReportCommand(a), auditVerifyCommand(a))
}

// findingFlags are the flags of the commands that list findings.
type findingFlags struct {
	json, record   bool
	sarif, against string
}

func (f *findingFlags) register(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.json, "json", false, "print JSON, as -o json does")
	cmd.Flags().StringVar(&f.sarif, "sarif", "", "also write the findings to this `file` as SARIF, for code scanning")
	cmd.Flags().StringVar(&f.against, "against", "", "`file` with the --json output of an earlier run; only new findings are listed")
	cmd.Flags().BoolVar(&f.record, "record", false, "also record the result and all findings in the cluster, as events of the kinds assess.*")
}

// fresh returns the findings that the result in --against lacks.
func (f *findingFlags) fresh(findings []gocode.Finding) ([]gocode.Finding, error) {
	if f.against == "" {
		return findings, nil
	}
	text, err := os.ReadFile(f.against)
	if err != nil {
		return nil, cli.Failf(cli.CodeFile, "create it with `--json > "+f.against+"`", "read the earlier result: %w", err)
	}
	var earlier struct {
		Findings *[]gocode.Finding `json:"findings"`
	}
	if err := json.Unmarshal(text, &earlier); err != nil || earlier.Findings == nil {
		return nil, cli.Failf(cli.CodeFile, "create it with `--json > "+f.against+"`", "%s is not the result of an earlier audit", f.against)
	}
	return gocode.New(findings, *earlier.Findings), nil
}

// inRepository returns a directory's path in its Git repository, since code scanning expects paths from there.
func inRepository(dir string) string {
	for top := dir; ; top = filepath.Dir(top) {
		if _, err := os.Stat(filepath.Join(top, ".git")); err == nil {
			rel, _ := filepath.Rel(top, dir)
			return filepath.ToSlash(rel)
		}
		if top == filepath.Dir(top) {
			return ""
		}
	}
}

// assessment is the result of an audit.
type assessment struct {
	auditor, scope string                 // the command, and what it examined
	root           string                 // the module's directory
	changes        int                    // that it examined
	result         any                    // for JSON
	findings       *[]gocode.Finding      // in result
	summary        func(*cli.Page) string // prints details, and returns the last line
	incomplete     error                  // if it didn't examine everything
}

// publish leaves only the new findings in a result, saves and prints it, and records all findings.
func (f *findingFlags) publish(ctx context.Context, a *cli.App, r *assessment) (err error) {
	all := *r.findings
	if *r.findings, err = f.fresh(all); err != nil {
		return err
	}
	if f.sarif != "" {
		var text bytes.Buffer
		if err := gocode.WriteSARIF(&text, inRepository(r.root), a.Version, *r.findings); err != nil {
			return err
		}
		if err := outfile.WriteBytes(ctx, f.sarif, 0o666, text.Bytes()); err != nil {
			return cli.Failf(cli.CodeFile, "", "write the findings: %w", err)
		}
	}
	err = a.Show(r.result, func(p *cli.Page) {
		printFindings(p, *r.findings)
		summary := r.summary(p)
		if known := len(all) - len(*r.findings); known > 0 {
			summary += fmt.Sprintf(", %d known", known)
		}
		p.Printf("%s.\n", summary)
	})
	if err != nil || !f.record {
		return err
	}
	return r.record(ctx, a, all)
}

// status returns the error that sets the exit status of a published assessment.
func (r *assessment) status() error {
	switch {
	case len(*r.findings) > 0:
		return cli.ErrSilent
	case r.incomplete != nil:
		return cli.WithStatus(cli.ExitIncomplete, r.incomplete)
	}
	return nil
}

// analyse analyses the module in the working directory, and warns about packages with errors.
func analyse(ctx context.Context, pr *cli.Printer, patterns ...string) (*gocode.Result, error) {
	res, err := gocode.Analyse(ctx, gocode.Config{Patterns: patterns})
	if err != nil {
		return nil, explainSource(err)
	}
	for _, p := range res.Problems {
		pr.Note("warning: %s", cli.Visible(p.Message))
	}
	return res, nil
}

// explainSource adds to an error of the analysis what to do about it.
func explainSource(err error) error {
	var newer *gocode.NewerGoError

	switch {
	case errors.As(err, &newer):
		hint := fmt.Sprintf("build Exonode with that version, in your clone of it:\n  GOTOOLCHAIN=go%s go install ./cmd/...", newer.Want)
		return cli.Failf(cli.CodeSource, hint, "%w", err)
	case cli.Is[*gocode.ConfigError](err):
		return cli.Misuse(cli.CodeConfiguration, "see `exonode audit code --help`", err)
	case errors.Is(err, gocode.ErrNoGo):
		return cli.Failf(cli.CodeSource, "install Go from https://go.dev/dl: it lists the module's packages", "%w", err)
	case errors.Is(err, gocode.ErrNoModule):
		return cli.Failf(cli.CodeSource, "change to the directory of the module to audit", "%w", err)
	case errors.Is(err, fs.ErrPermission):
		return cli.Failf(cli.CodeFile, "", "%w", err)
	case errors.Is(err, context.Canceled):
		return err
	}
	return cli.Failf(cli.CodeSource, "", "%w", err)
}
