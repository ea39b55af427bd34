package audit

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain/entryjson"
	"github.com/exonode/exonode/chain/extract"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/files/outfile"
)

// extractFlags are the flags that make export write an extract.
type extractFlags struct {
	filter   cli.FilterFlags
	previous string
	always   bool
	complete bool
	steps    bool
	wait     string
}

func (f *extractFlags) register(cmd *cobra.Command) {
	f.filter.Register(cmd, true)
	cmd.Flags().BoolVar(&f.always, "extract", false, "write an extract even without a filter")
	cmd.Flags().BoolVar(&f.complete, "complete", false, "fail unless the extract proves that it has every event of its --workspace; =false omits that proof")
	cmd.Flags().BoolVar(&f.steps, "steps", true, "add the changes of keys, the log's restores and the proofs of expiry to an extract")
	cmd.Flags().StringVar(&f.wait, "wait", cli.WaitFinal, "wait until an extract's checkpoint has this `state`: final, or witnessed (also cosigned by a quorum of outside witnesses)")
	_ = cmd.RegisterFlagCompletionFunc("wait", cobra.FixedCompletions([]string{cli.WaitFinal, cli.WaitWitnessed}, cobra.ShellCompDirectiveNoFileComp))
	cmd.Flags().StringVar(&f.previous, "previous", "", "the previous extract `file`; the new one proves that the log has only grown")
}

// wanted reports whether the command line asks for an extract. It refuses the flags that extracts don't support.
func (f *extractFlags) wanted(cmd *cobra.Command, format string) (bool, error) {
	flags := cmd.Flags()
	if f.wait != cli.WaitFinal && f.wait != cli.WaitWitnessed {
		return false, cli.Usagef("--wait is %q: want %s or %s", f.wait, cli.WaitFinal, cli.WaitWitnessed)
	}
	asked := f.always || f.complete || f.steps && flags.Changed("steps") || flags.Changed("previous") || cli.FilterText(flags) != ""
	if !asked && f.wait != cli.WaitFinal {
		return false, cli.Usagef("--wait is for an extract: add a filter, or --extract")
	}
	if !asked {
		return false, nil
	}
	const why = "filters, --previous, --steps and --extract write an extract, which "
	for _, name := range []string{"data-dir", "archive", "tiles"} {
		if flags.Changed(name) {
			return false, cli.Usagef(why+"is one file with a checkpoint of a running cluster: omit --%s", name)
		}
	}
	if format == "binary" {
		return false, cli.Usagef(why + "has no binary format: omit --format, and compress the file with gzip")
	}
	return true, nil
}

// requireChoice refuses an export without filters if a workspace is configured. It must neither shrink in silence, nor hand
// over other customers' entries.
func (f *extractFlags) requireChoice(cmd *cobra.Command) error {
	if f.complete || cli.FilterText(cmd.Flags()) != "" {
		return nil
	}
	return f.filter.RequireChoice("the export")
}

// export downloads an extract to a file, and verifies it on the way.
func (f *extractFlags) export(cmd *cobra.Command, a *cli.App, node, trust string, result exportResult) (err error) {
	ctx := cmd.Context()
	began := time.Now()
	q := client.ExtractQuery{From: result.From, To: result.To, Complete: f.complete, Steps: f.steps, NoSteps: !f.steps, Witnessed: f.wait == cli.WaitWitnessed}
	q.NoProof = !f.complete && cmd.Flags().Changed("complete")
	if q.Filter, err = f.filter.Selection(cmd, began); err != nil {
		return err
	}
	if err := f.filter.Narrow(&q.Filter); err != nil {
		return err
	}
	f.filter.NoteWorkspace(&a.Printer)
	opts := extract.Options{AllowLaterStart: true, AllowIncomplete: true, Now: a.Now()} // the caller chooses the selection
	if opts.Trust, _, err = (&cli.TrustFlags{Policy: trust}).Read(a); err != nil {
		return err
	}
	if cmd.Flags().Changed("previous") {
		previous, err := openPrevious(a, f.previous)
		if err != nil {
			return err
		}
		defer previous.Close()
		was, err := continueFrom(previous, &q)
		if err != nil {
			return cli.Misuse(cli.CodeFile, "", fmt.Errorf("--previous %s: %w", f.previous, err))
		}
		if f.filter.Narrowed() && was.Filter["workspace"] == "" {
			return cli.Usagef("the previous extract is of all workspaces: add --all-workspaces, or omit --previous")
		}
		if err := keepsFilters(cmd, was.Filter, extract.Claim(api.Selection(q.Filter, 0, 0))); err != nil {
			return err
		}
		opts.Previous = previous
	}
	c, err := a.NodeClient(ctx, node)
	if err != nil {
		return err
	}
	defer c.Close()
	if q.Witnessed {
		if err := awaitWitnesses(cmd, a, c); err != nil {
			return err
		}
	}
	var doubts cli.Doubts
	body, err := c.OnDoubts(doubts.Add).Extract(ctx, q)
	if err != nil {
		return f.filter.Refused(err)
	}
	defer body.Close()
	bar := a.NewProgress("exporting", -1, false)
	stop := a.SampleSearch(ctx, c.Reader, client.ListQuery{Filter: q.Filter, From: q.From, To: q.To}, bar)
	r, err := saveExtract(ctx, bar, result.File, body, opts)
	stop()
	bar.Done()
	if err != nil {
		return exportFailed(err)
	}
	if r.Tallied && q.Filter.TimeTo != 0 && r.Proven.To < entryjson.Time(q.Filter.TimeTo) {
		a.Note("warning: the period hasn't ended, so the extract is complete only up to %s", r.Proven.To)
	}
	if r.Tallied && (q.Filter.TimeFrom != 0 || q.Filter.TimeTo != 0) && !f.complete {
		a.Note("note: to prove that it is complete, the extract may have events from before and after the period; --complete=false leaves them out")
	}
	return showExtract(&a.Printer, result.File, r, doubts, began)
}

// awaitWitnesses waits until outside witnesses have cosigned the chain's head. Unlike the request for an extract, this one tells
// the node its deadline, so the error names the witnesses that are missing.
func awaitWitnesses(cmd *cobra.Command, a *cli.App, c *client.Client) error {
	ctx, cancel := a.WithTimeout(cmd)
	defer cancel()
	head, err := c.Head(ctx)
	if err != nil {
		return err
	}
	_, err = c.Witnessed().Checkpoint(ctx, head.Size)
	return err
}

// showExtract prints the result of an export that wrote an extract.
func showExtract(pr *cli.Printer, file string, r *extract.Result, doubts cli.Doubts, began time.Time) error {
	if r.Entries == 0 && r.Tallied {
		pr.Note("warning: the workspace has no entries in this period; if you expected some, check its name; %s", importedHint)
	} else if r.Entries == 0 {
		pr.Note("warning: no entry matches, so the extract is empty; check the filters with `exonode list`")
	}
	if r.Selection.Partial {
		pr.NoteNarrowed("entries")
	}
	pr.NoteDoubts(doubts.Undecided, doubts.Hints)
	r.Mark = nil // only verify remembers
	v := struct {
		File   string `json:"file"`
		Format string `json:"format"`
		From   uint64 `json:"from"`
		To     uint64 `json:"to"`
		*extract.Result
		cli.Doubts
		Seconds float64 `json:"seconds"`
	}{file, "extract", r.Selection.From, r.Selection.To, r, doubts, time.Since(began).Seconds()}
	return pr.Show(v, func(p *cli.Page) {
		p.Printf("wrote %s: an extract, verified\n", file)
		printExtract(p, r)
	})
}

// continueFrom adds what the node must know about the previous extract to a query, and rewinds the file.
func continueFrom(previous *os.File, q *client.ExtractQuery) (*extract.Selection, error) {
	searchesPayloads := q.Filter.ReadsPayloads()
	searchesNames := q.Filter.Subject != "" || q.Filter.Actor != ""
	r, err := extract.Verify(previous, extract.Options{Each: func(e *extract.Entry) error {
		mayLoseMatch := searchesPayloads || searchesNames && (e.Header.ErasableNames || !e.Header.HasNames())
		if mayLoseMatch && !e.Explains {
			q.Keep = append(q.Keep, e.Header.Sequence)
		}
		return nil
	}})
	if err != nil {
		return nil, err
	}
	q.PreviousSize = r.Size
	if _, err := previous.Seek(0, io.SeekStart); err != nil {
		return nil, fmt.Errorf("it is read twice, so give a file instead of a pipe: %w", err)
	}
	return &r.Selection, nil
}

// keepsFilters refuses to drop or change a filter of the previous extract, since its recipient would get others' entries.
func keepsFilters(cmd *cobra.Command, was, is map[string]string) error {
	kept := make(map[string]string)
	same := true
	for _, name := range slices.Sorted(maps.Keys(was)) {
		if slices.Contains(extract.TimeFilters, name) {
			continue
		}
		if cmd.Flags().Lookup(cli.FlagOfFilter(name)) == nil {
			return cli.Usagef("the previous extract has the filter %q, which has no flag: use GET /v1/extract, or omit --previous", name)
		}
		kept[name] = was[name]
		same = same && was[name] == is[name]
	}
	if same {
		return nil
	}
	return cli.Usagef("the previous extract has other filters: use %s, or omit --previous", cli.SelectionText(kept))
}

func saveExtract(ctx context.Context, bar cli.Progress, path string, body io.Reader, opts extract.Options) (r *extract.Result, _ error) {
	var count uint64
	opts.Each = func(*extract.Entry) error {
		count++
		bar.Set(count)
		return nil
	}
	err := outfile.Write(ctx, path, 0o600, func(f *os.File) (err error) {
		r, err = extract.Verify(io.TeeReader(nodeBody{body}, f), opts)
		return err
	})
	if failed, ok := errors.AsType[*extract.ExporterError](err); ok {
		var line struct{ Error api.ErrorJSON }
		if err := json.Unmarshal(failed.Line, &line); err == nil && line.Error.Code != "" {
			e := &line.Error
			return nil, &api.Error{Code: e.Code, Reason: e.Reason, Message: e.Message, Hint: e.Hint}
		}
	}
	switch {
	case errors.Is(err, extract.ErrMissing):
		return nil, cli.Failf("", "use the filters and rights with which the previous extract was written, or omit --previous", "%w", err)
	case errors.Is(err, extract.ErrPrevious):
		return nil, cli.Failf("", "if the previous extract is from this cluster, a restore or recovery has dropped entries: "+
			"keep that extract as evidence, and omit --previous", "%w", err)
	}
	return r, err
}

// nodeBody tells a broken connection from a damaged extract.
type nodeBody struct{ io.Reader }

// Read implements io.Reader.
func (b nodeBody) Read(p []byte) (int, error) {
	n, err := b.Reader.Read(p)
	if err != nil && err != io.EOF && !errors.Is(err, context.Canceled) {
		err = &api.Error{Code: api.NotReady, Message: "the download broke off: " + err.Error(), Hint: "run the command again"}
	}
	return n, err
}
