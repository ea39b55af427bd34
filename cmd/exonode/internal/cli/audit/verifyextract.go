package audit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/extract"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/text/plural"
)

// extractVerification is the outcome of verify for an extract.
type extractVerification struct {
	OK     bool   `json:"ok"`
	Source string `json:"source"`
	Format string `json:"format"`
	*extract.Result
	Summary []string `json:"summary"`
	Details []string `json:"details,omitempty"`
	Bad     struct {
		Part    string `json:"part"`
		Problem string `json:"problem"`
	} `json:"bad,omitzero"`
}

// extractCheck has what the check of an extract needs besides extract.Options.
type extractCheck struct {
	// previous is the name of a file, or "".
	previous string
	memory   memory
	details  bool
}

// isOfReport reports whether the user has named the extract in a period report, which is a selection.
func isOfReport(path string) bool {
	_, err := os.Stat(filepath.Join(filepath.Dir(path), "parameters.json"))
	return err == nil && filepath.Base(path) == "entries.jsonl"
}

func (c *extractCheck) run(ctx context.Context, a *cli.App, file *cli.ExtractError, opts extract.Options) error {
	opts.Memory = c.memory.marks
	opts.Now = a.Now()
	if c.previous != "" {
		f, err := openPrevious(a, c.previous)
		if err != nil {
			return err
		}
		in, closeFile := cli.Interruptible(ctx, f)
		defer closeFile()
		opts.Previous = in
	}
	r, err := extract.Verify(file.Text, opts)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if cli.Is[*fs.PathError](err) {
		return cli.Failf(cli.CodeFile, "", "%w", err)
	}
	v := extractVerification{Source: file.Name, Format: "extract", Result: r}
	if err != nil {
		return v.showFailure(a, err)
	}
	v.OK = r.Inconclusive == nil
	v.Summary = r.Summary()
	v.Details = r.Details()
	err = a.Show(v, func(p *cli.Page) {
		p.Printf("%s\n", strings.Join(v.Summary, "\n"))
		if c.details {
			p.Printf("\n%s\n\nchecked    %s\n", strings.Join(v.Details, "\n"), v.Source)
			printExtract(p, r)
		}
	})
	if err != nil {
		return err
	}
	if !v.OK {
		return cli.WithStatus(cli.ExitIncomplete, cli.ErrSilent)
	}
	c.memory.keep(ctx, &a.Printer, r.Mark)
	return nil
}

// showFailure prints why an extract is invalid, and returns the command's error.
func (v extractVerification) showFailure(a *cli.App, err error) error {
	v.Summary = []string{"Don't rely on this extract: it failed the check below."}
	v.Bad.Part = "extract"
	v.Bad.Problem = err.Error()
	switch other, isOther := errors.AsType[*extract.OtherLogError](err); {
	case isOther:
		v.Summary = []string{"Don't rely on this extract: " + cli.Visible(other.Finding) + "."}
	case errors.Is(err, checkpoint.ErrRetired):
		v.Summary = []string{"Don't rely on this extract: retired keys have signed it.", "Keep your trust file, and keep this extract as evidence."}
	case errors.Is(err, extract.ErrMemory):
		v.Summary = []string{"Don't rely on this extract: it contradicts one that you have checked before.", "Keep both files as evidence."}
	case errors.Is(err, extract.ErrExpected):
		v.Summary = []string{"Don't rely on this file: " + cli.Visible(err.Error()) + "."}
		v.Bad.Part = "expected"
	case errors.Is(err, extract.ErrLaterStart):
		v.Summary = append(v.Summary, "If you asked for the later start, pass --allow-later-start. Otherwise, keep both files as evidence.")
	case errors.Is(err, extract.ErrPrevious):
		v.Summary = append(v.Summary, "Keep both files as evidence, unless this one was only exported without --previous.")
	}
	shown := a.Show(v, func(p *cli.Page) {
		p.Printf("%s\n\nNOT VERIFIED  %s\n  problem    %s\n", strings.Join(v.Summary, "\n"), v.Source, cli.Visible(v.Bad.Problem))
	})
	return cmp.Or(shown, cli.ErrSilent)
}

func openPrevious(a *cli.App, path string) (*os.File, error) {
	if path == "" {
		return nil, cli.Usagef("--previous is empty: give it a file, or omit it")
	}
	f, err := a.OpenFile(path)
	if err != nil {
		return nil, cli.Misuse(cli.CodeFile, "", fmt.Errorf("open --previous: %w", err))
	}
	return f, nil
}

func printExtract(p *cli.Page, r *extract.Result) {
	p.Printf("  entries    %d", r.Entries)
	if r.Tallied {
		p.Printf(", and %d to count them or to explain absent payloads", r.Explanations)
	} else if r.Explanations > 0 {
		p.Printf(", and %d to explain absent payloads", r.Explanations)
	}
	if n := len(r.Unexplained); n > 0 && r.NoContent.Events > 0 {
		p.Printf("; %s unexplained", plural.Of(n, "absent payload"))
	}
	p.Printf("\n  selection  %s (as the exporter says)\n", cli.Visible(r.Selection.String()))
	if r.Tallied {
		p.Printf("  tallied    %v\n", r.Proven)
	}
	p.Printf("  log        %s, %s\n  root       %s\n", cli.Visible(r.Origin), plural.Of(r.Size, "entry"), r.Root)
	if r.Previous != nil {
		p.Printf("  previous   a log of %s; %d kept, %d not compared (before the claimed start)\n", plural.Of(r.Previous.Size, "entry"), r.Previous.Kept, r.Previous.Earlier)
	}
}
