package events

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/files/outfile"
	"github.com/exonode/exonode/node/erasure/erasurereport"
)

// redactView is the output of redact.
type redactView struct {
	// Verdict and Remainders are empty if the node has failed to give them.
	Verdict    *api.ErasureVerdict    `json:"verdict,omitempty"`
	Remainders []api.ErasureRemainder `json:"remainders,omitempty"`
	Redactions []client.Redaction     `json:"redactions"`
	copiesView
}

// maxNamed is the number of entries that one call of Client.Redact may name.
const maxNamed = 1000

// redacting has the flags of redact.
type redacting struct {
	filters         cli.FilterFlags
	from, to        uint64
	erasure, restOf uint64
	reason          string
	confirmation    string
	heading         erasurereport.Heading
	yes, dryRun     bool
	wait            time.Duration
}

func redactCommand(a *cli.App) *cobra.Command {
	var r redacting
	cmd := &cobra.Command{
		Use:   "redact [SEQUENCE...] --reason TEXT",
		Short: "Permanently delete payloads from every node",
		Long: `Permanently delete the payloads of entries. Name the entries, or select them with the filters
of "exonode list". The command also deletes the copies of each payload in requests and
guarded calls. Headers stay, including kind, source and ID, so the chain still verifies.
The actor and the subject stay too, unless the policy had erasable_names when the entry
was written. The command lists what stays, with any facts and results in verdicts.

With filters, the command first shows what matches, and what will remain. There is no
limit, and you must be allowed to read everything that the filters could match. Entries
that arrive later aren't covered. The chain records the entries' numbers and your reason,
but not the filters. So keep personal data out of the reason. For seven days after a
recovery, it keeps the filters in encrypted form, to cover the lost events that senders
restore.

If EXONODE_WORKSPACE or the config file names a workspace, filters select only from that
one, unless you pass --workspace or --all-workspaces.

If redactions need approval, the command opens one request. Once that is approved, the
cluster finishes by itself. --erasure then shows the result.

The command waits until the nodes have deleted the bytes. A node that is down deletes them
when it returns. Until then, the exit status is 4. To check again, use --erasure: filters
no longer find what is erased. If the result has no number, repeat the command. While an
erasure waits for approval, the exit status is 6.

The result begins with a verdict: pending, done, or done with something left. The status
is also 4 if a selected payload is left, as under a legal hold. Other remainders, such as
a name in an ID or a forwarded copy, don't change the status, so read the verdict. After
the release of a hold, --rest-of erases what an earlier erasure had to leave.

If you redact an event that waits for approval, its request ends. You cannot redact:
- entries of the workspace system, except those of requests and guarded calls
- entries under a legal hold
- an event that skipped approval in an emergency, until a judge has closed its review
If you name such an entry, nothing is redacted. If filters select it, it is left out.

See docs/audit/RECORDS.md.`,
		Example: `  exonode redact --subject customer/7 --dry-run
  exonode redact --subject customer/7 --reason 'erasure request 7'
  exonode redact 42 43 --reason 'a password was logged'
  exonode redact --erasure 57 --confirmation erasure-57.html
  exonode redact --rest-of 57 --reason 'erasure request 7'`,
		RunE: func(cmd *cobra.Command, args []string) error { return r.run(a, cmd, args) },
	}
	r.filters.Register(cmd, true)
	cli.ReasonFlag(cmd, &r.reason)
	flags := cmd.Flags()
	flags.Uint64Var(&r.from, "from", 0, "entries from this `sequence` on")
	flags.Uint64Var(&r.to, "to", 0, "entries before this `sequence`")
	flags.BoolVar(&r.dryRun, "dry-run", false, "only show what would be erased")
	flags.Uint64Var(&r.erasure, "erasure", 0, "only show the result of the erasure, or of the request, with this `number`")
	flags.StringVar(&r.confirmation, "confirmation", "", "with --erasure, write a printable HTML page for the person who asked to this `file`")
	flags.StringVar(&r.heading.Title, "title", "", "`text` above the page of --confirmation; the chain doesn't store it")
	flags.StringVar(&r.heading.Reference, "reference", "", "your own `reference` on the page of --confirmation; the chain doesn't store it")
	flags.Uint64Var(&r.restOf, "rest-of", 0, "the entries left by the erasure, or the request, with this `number`")
	flags.DurationVar(&r.wait, "wait", 5*time.Minute, "time to wait for the nodes to delete the bytes")
	cli.YesFlag(cmd, &r.yes)
	return cmd
}

// request returns what the command line asks to erase. It is empty for --erasure.
func (r *redacting) request(cmd *cobra.Command, args []string) (req api.ErasureRequest, _ error) {
	filter, err := r.filters.Selection(cmd, time.Now())
	if err != nil {
		return req, err
	}
	req = api.ErasureRequest{Selection: api.Selection(filter, r.from, r.to), RestOf: r.restOf, Reason: r.reason}
	for _, arg := range args {
		seq, err := cli.ParseSequence(arg)
		if err != nil {
			return req, err
		}
		req.Sequences = append(req.Sequences, seq)
	}
	selects := req.Selection != nil
	names := len(args) > 0
	resumes := cmd.Flags().Changed("rest-of")
	switch result := cmd.Flags().Changed("erasure"); {
	case resumes && (selects || names || result):
		return req, cli.Usagef("--rest-of selects the entries by itself: omit the entries, filters and --erasure")
	case result && (selects || names || r.dryRun):
		return req, cli.Usagef("--erasure only shows a result: omit the entries, filters and --dry-run")
	case r.confirmation == "" && r.heading != erasurereport.Heading{}:
		return req, cli.Usagef("--title and --reference are for the page of --confirmation FILE")
	case max(utf8.RuneCountInString(r.heading.Title), utf8.RuneCountInString(r.heading.Reference)) > erasurereport.MaxHeading:
		return req, cli.Usagef("--title and --reference can each have at most %d characters", erasurereport.MaxHeading)
	case result && r.confirmation != "":
		return req, outfile.CheckWritable(r.confirmation)
	case result:
	case r.confirmation != "":
		return req, cli.Usagef("--confirmation needs --erasure NUMBER: erase first, and then ask for the page")
	case cmd.Flags().Changed("to") && r.to <= r.from:
		return req, cli.Usagef("--to %d is not after --from %d", r.to, r.from)
	case selects && names:
		return req, cli.Usagef("name the entries or use filters, not both")
	case !selects && !names && r.restOf == 0:
		return req, cli.Misuse(cli.CodeUsage, "see `exonode redact --help`", errors.New("say what to redact: name entries, or use filters such as --subject"))
	case r.reason == "" && !r.dryRun:
		return req, cli.MissingReason()
	}
	if selects { // without filters, the workspace alone would select all of a customer's entries
		err = r.filters.Narrow(&filter)
		req.Selection = api.Selection(filter, r.from, r.to)
	}
	return req, err
}

func (r *redacting) run(a *cli.App, cmd *cobra.Command, args []string) error {
	req, err := r.request(cmd, args)
	if err != nil {
		return err
	}
	r.filters.NoteWorkspace(&a.Printer)
	few := len(args) > 0 && len(args) <= maxNamed && !r.dryRun // nodes of every release can do this
	if few {
		if err := r.confirmNamed(a, cmd, req); err != nil {
			return err
		}
	}
	return a.WithClient(cmd, func(ctx context.Context, c *client.Client) error {
		if few {
			return redact(ctx, a, cmd, c, r.reason, req.Sequences, r.wait)
		}
		if _, err := c.Head(ctx); err != nil { // without a node, fail within --timeout
			return err
		}
		x := erasing{a, c, r.wait, r.confirmation, r.heading}
		if !cmd.Flags().Changed("erasure") {
			filter, _ := r.filters.Filter(time.Now()) // request has checked it
			search := client.ListQuery{Filter: filter, From: r.from, To: r.to}
			err := x.erase(cmd.Context(), req, search, r.yes, r.dryRun)
			return r.filters.Refused(err)
		}
		e, err := x.get(cmd.Context(), r.erasure)
		if err != nil {
			return err
		}
		return x.finish(cmd.Context(), e, req)
	})
}

// confirmNamed asks before a few named entries are redacted. It first says how long the policy would keep them.
func (r *redacting) confirmNamed(a *cli.App, cmd *cobra.Command, req api.ErasureRequest) error {
	if !r.yes && cli.IsTerminal(a.Stdin) {
		err := a.WithClient(cmd, func(ctx context.Context, c *client.Client) error {
			e, err := c.PreviewErasure(ctx, req)
			fmt.Fprint(a.Stderr, cli.Render(func(p *cli.Page) { printRetained(p, &e) }))
			if e.NameWarning != "" {
				a.Note("warning: %s", cli.Visible(e.NameWarning))
			}
			return err
		})
		if err != nil { // a failed preview must not prevent the redaction
			a.Note("there is no preview: %s", cli.Visible(err.Error()))
		}
	}
	return a.Confirm(r.yes, "Permanently delete the payloads of these entries (%d)?", len(req.Sequences))
}

func redact(ctx context.Context, a *cli.App, cmd *cobra.Command, c *client.Client, reason string, seqs []uint64, wait time.Duration) error {
	done, err := c.Redact(ctx, reason, seqs...)
	if err != nil {
		return err
	}
	v := redactView{Redactions: done}
	first := uint64(math.MaxUint64)
	var newest uint64
	var kept []string
	for _, r := range done {
		a.Note("entry %d is redacted by entry %d", r.Target, r.Sequence)
		first = min(first, r.Target)
		newest = max(newest, r.Sequence)
		if r.Kept != 0 {
			kept = append(kept, fmt.Sprintf("permit %d, which keeps the approved command and data of entry %d", r.Kept, r.Target))
		}
	}
	waiting, cancelWait := context.WithTimeout(cmd.Context(), wait)
	defer cancelWait()
	if v.copiesView, err = awaitCopies(waiting, a, c, first, newest, kept); err != nil {
		return err
	}
	var judged api.Erasure
	x := erasing{App: a, client: c, wait: wait}
	x.judgeAgain(cmd.Context(), &judged, api.ErasureRequest{Sequences: seqs})
	v.Verdict = judged.Verdict
	v.Remainders = judged.Remainders
	v.fitTimesTo(v.Verdict)
	if err := a.Show(v, v.print); err != nil || v.Complete {
		return err
	}
	return cli.WithStatus(cli.ExitPending, cli.ErrSilent)
}

func (v *redactView) print(p *cli.Page) {
	printVerdict(p, v.Verdict, v.Remainders)
	v.printCopies(p, staying(v.Redactions))
}

// staying says what the chain keeps of redacted events, with one line for all that keep the same.
func staying(redactions []client.Redaction) (lines []string) {
	entries := make(map[string][]string)
	for _, r := range redactions {
		if r.Stays != "" && entries[r.Stays] == nil {
			lines = append(lines, r.Stays)
		}
		entries[r.Stays] = append(entries[r.Stays], fmt.Sprint(r.Target))
	}
	for i, stays := range lines {
		noun := "entry"
		if len(entries[stays]) > 1 {
			noun = "entries"
		}
		lines[i] = fmt.Sprintf("of %s %s: %s", noun, strings.Join(entries[stays], ", "), stays)
	}
	return lines
}
