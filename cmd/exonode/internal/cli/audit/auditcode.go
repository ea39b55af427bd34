package audit

import (
	"cmp"
	"fmt"
	"maps"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/cmd/exonode/audit/gocode"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/text/plural"
)

func auditCodeCommand(a *cli.App) *cobra.Command {
	var f findingFlags
	cmd := &cobra.Command{
		Use:   "code [PACKAGES]",
		Short: "List state changes in Go code that can succeed without a record",
		Long: `Find the places where a Go module can change state without recording the change. State
means files, databases, processes and other systems. PACKAGES are as for go build
(default: ./...). The command doesn't compile or run your code. It sends nothing to a
cluster unless you pass --record.

A call to Exonode's client counts as a record, but only if your function fails when that
call fails. A call to a function that always makes such a record counts too. The client's
method Do records all changes in the function that you pass to it.

Findings are grouped by function. If the analysis can't reach a change, or can't read a
query's statement, it reports that as a finding too. In files that build constraints
exclude, it only searches for the names of calls. To analyse those files fully, set GOOS,
GOARCH or GOFLAGS=-tags=...

To tell the audit what it can't know, put a file audit.yaml next to go.mod:

  witness: ["(*example.com/shop/audit.Log).Record"]   # your own records
  state: [example.com/shop/catalog.Index]             # types whose memory is state
  changes:
  - call: (example.com/shop/billing.Gateway).Refund   # a stub or an SDK
    kind: refund.create                               # the entry that must exist
    permit: true                                      # permission must come first
  exempt:
  - in: ./cache/... ./store.Index ./db/migrations.go  # packages, types, functions or files
    effect: file                                      # default: all effects
    reason: rebuilt at start

To exempt a change, function, variable or file, write the reason above it:

  //exonode:exempt a cache, rebuilt at start

Exit status:
- 0: There are no findings.
- 1: There are findings.
- 2: audit.yaml is invalid.
- 5: There are no findings, but the audit is incomplete because a package has errors.`,
		Example: `  exonode audit code
  exonode audit code --json > known.json
  exonode audit code --against known.json --sarif audit.sarif ./...`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if f.json {
				a.Output = "json"
			}
			debug.SetGCPercent(50) // the analysis of a large module needs memory rather than time
			res, err := analyse(cmd.Context(), &a.Printer, args...)
			if err != nil {
				return err
			}
			r := &assessment{
				auditor: "exonode audit code", scope: res.Module + " " + cmp.Or(strings.Join(args, " "), "./..."), root: res.Root,
				changes: len(res.Changes), result: res, findings: &res.Findings, summary: func(p *cli.Page) string { return summariseCode(p, res) },
			}
			if len(res.Problems) > 0 {
				r.incomplete = cli.Failf(cli.CodeSource, "correct the errors, then run the audit again", "the audit is incomplete: there are errors in %s", plural.Of(len(res.Problems), "package"))
			}
			if err := f.publish(cmd.Context(), a, r); err != nil {
				return err
			}
			return r.status()
		},
	}
	f.register(cmd)
	return cmd
}

func summariseCode(p *cli.Page, res *gocode.Result) string {
	for _, e := range res.Exemptions {
		if e.Reason != "" {
			p.Printf("%s:%d: %s exempt: %s\n", cli.Visible(e.File), e.Line, plural.Of(e.Changes, "change"), cli.Visible(e.Reason))
		}
	}
	printSkipped(p, res.Skipped)
	rules := map[string]gocode.Rule{}
	for _, f := range res.Findings {
		rules[f.ID] = f.Rule
	}
	var recorded, exempt, unanalysed, gaps int
	for _, c := range res.Changes {
		switch {
		case !c.Gap:
			recorded++
		case c.Exempt != "":
			exempt++
		case rules[c.ID] == gocode.Unanalysed:
			unanalysed++
		case rules[c.ID] != "": // or else --against knows it
			gaps++
		}
	}
	summary := fmt.Sprintf("%s can succeed without a record; %d can't", plural.Of(gaps, "change"), recorded)
	if unanalysed > 0 {
		summary += fmt.Sprintf(", %d not analysed", unanalysed)
	}
	if exempt > 0 {
		summary += fmt.Sprintf(", %d exempt", exempt)
	}
	return summary
}

// printSkipped names the files that weren't analysed, in one line per reason.
func printSkipped(p *cli.Page, skipped []gocode.Skipped) {
	files := map[string][]string{}
	for _, s := range skipped {
		files[s.Reason] = append(files[s.Reason], s.File)
	}
	for _, reason := range slices.Sorted(maps.Keys(files)) {
		p.Printf("Not analysed (%s): %s\n", reason, cli.Visible(some(files[reason], 4)))
	}
}
