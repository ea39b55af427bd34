package submit

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/text/plural"
)

// linesResult is the summary of a run.
type linesResult struct {
	Run        string  `json:"run"`
	Sealed     uint64  `json:"sealed"`
	Duplicates uint64  `json:"duplicates"`
	Refused    uint64  `json:"refused"`
	Waiting    uint64  `json:"waiting,omitempty"`     // refused events that commit once they are approved
	Erased     uint64  `json:"erased,omitempty"`      // recorded before, and redacted, expired or lost since
	OtherForms int     `json:"other_forms,omitempty"` // duplicates that differ from their entries
	Queued     uint64  `json:"queued,omitempty"`      // by an agent, and not in the chain yet
	Unreadable uint64  `json:"unreadable,omitempty"`  // with --follow
	Resumed    uint64  `json:"resumed_after,omitempty"`
	Unfinished uint64  `json:"unfinished_line,omitempty"`
	Seconds    float64 `json:"seconds"`
	// Histories is set if more than one has acknowledged events.
	Histories []historyView `json:"histories,omitempty"`
	// Export is set if an input was an export.
	Export *exportReport `json:"export,omitempty"`
	covered
}

// refusal returns the error of a run with refused events.
func (s *linesResult) refusal() error {
	if s.Waiting == s.Refused {
		return cli.ErrWaiting
	}
	return cli.ErrSilent
}

// advise prints the notes that depend on the whole input.
func (r *linesRun) advise(result linesResult) {
	if r.eachNote != "" && r.state.Done == 1 {
		r.a.Note("%s", r.eachNote)
	}
	if r.mapping != nil && r.state.Done > result.Resumed+result.Refused {
		if r.mapping.ReadsSubject() && !r.subjects {
			r.a.Note("no record has a subject: check --subject-from")
		}
		if r.mapping.File().ActorFrom != "" && !r.actors {
			r.a.Note("no record has an actor: check --actor-from")
		}
	}
	if r.unfinished > 0 {
		r.a.Note("line %d is not complete yet: the next run submits it", r.unfinished)
	}
}

// finish waits as --wait asks, prints the summary, and returns the error that sets the exit status.
func (r *linesRun) finish(ctx context.Context, result linesResult) (err error) {
	sealed := result.Sealed + result.Duplicates + result.Erased
	if r.f.wait != cli.WaitCommitted && sealed > 0 {
		if result.covered, err = awaitAll(ctx, r.a, r.c, r.f.wait); err != nil {
			r.a.Note("%s in the chain, but not all %s yet", plural.Of(sealed, "event"), r.f.wait)
			return err
		}
	}
	if err := r.summary(result); err != nil {
		return err
	}
	warnOfKinds(ctx, &r.a.Printer, r.c, slices.Collect(maps.Keys(r.kinds))...)
	r.forgetFinished() // as late as possible: after a kill from here on, a repeat records the lines again
	if r.failedFiles > 0 {
		return cli.Failf(cli.CodeInput,
			"when you repeat the command, pass `--run "+cli.Quoted([]string{r.state.Run})+"`: it then skips what is recorded",
			"%d of %s could not be read to the end", r.failedFiles, plural.Of(len(r.f.files), "file"))
	}
	if err := r.exports.missingError(); err != nil {
		return err
	}
	if result.Refused > 0 {
		return result.refusal()
	}
	mayBeEmpty := r.f.resume != "" || r.exports != nil
	if !mayBeEmpty && sealed+result.Queued == 0 {
		return cli.Failf(cli.CodeFailed, "check the program that writes it; with --resume, the input may be empty", "the input has no events")
	}
	return nil
}

// awaitAll waits up to --timeout for a checkpoint that covers the whole chain, with the events of earlier
// runs.
func awaitAll(ctx context.Context, a *cli.App, c *client.Client, wait string) (covered, error) {
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	head, err := c.At(client.Linearizable).Head(ctx)
	if err != nil {
		return covered{}, err
	}
	return awaitCheckpoint(ctx, &a.Printer, c, wait, head.Size)
}

func (r *linesRun) summary(s linesResult) error {
	s.OtherForms = r.otherForms
	if s.OtherForms > 0 {
		defer r.a.Note("%s came in another form, with other settings or from another principal before: the entries stay as they are", plural.Of(s.OtherForms, "duplicate"))
	}
	if r.a.Output == "json" {
		s.Histories = r.histories()
		s.Export = r.exports
		return r.a.EmitLine(s)
	}
	total := s.Sealed + s.Duplicates + s.Erased + s.Refused + s.Queued + s.Unreadable
	took := "nothing was left to do"
	if total > s.Resumed {
		took = fmt.Sprintf("in %.1f s (%.0f events/s)", s.Seconds, float64(total-s.Resumed)/max(s.Seconds, 1e-6))
	}
	if total > 0 && total == s.Resumed {
		took = "all by earlier runs: " + took
	}
	if s.Queued > 0 {
		took += fmt.Sprintf("; %d queued by the relay, and not in the chain yet", s.Queued)
	}
	if s.Unreadable > 0 {
		took += fmt.Sprintf("; %d unreadable", s.Unreadable)
	}
	if s.Final > 0 {
		took += fmt.Sprintf("; all final %s", s.text())
	}
	if hidden := r.hiddenRefusals(); hidden > 0 {
		r.a.Note("%s not shown: -o json lists them all", plural.Of(hidden, "more refused line"))
	}
	repeats := plural.Of(s.Duplicates, "duplicate")
	if s.Erased > 0 {
		repeats += fmt.Sprintf(", %d erased or expired", s.Erased)
	}
	_, err := fmt.Fprintf(r.a.Stdout, "%s: %d sealed, %s, %d refused, %s\n",
		plural.Of(total, "event"), s.Sealed, repeats, s.Refused, took)
	if err != nil {
		return err
	}
	if s.Waiting > 0 {
		r.a.Note("%s will commit once approved: see `exonode request list`", plural.Of(s.Waiting, "refused event"))
	}
	if r.f.follow || s.Refused <= s.Waiting+r.erasedConflicts {
		return nil
	}
	mapsIDs := r.mapping != nil && r.mapping.File().IDFrom != ""
	if r.exports != nil {
		r.a.Note("once the cluster can accept the refused events, run %s: it skips the others", r.repeatCommand())
	} else if s.Refused < total && !r.otherFlag {
		r.a.Note("correct the refused lines in place, then run %s: it skips the others", r.repeatCommand())
	} else if s.Sealed > 0 && !mapsIDs {
		r.a.Note("if you repeat the command with other flags, add `--run %s`: otherwise it records the sealed lines again", cli.Quoted([]string{s.Run}))
	}
	return nil
}

func (r *linesRun) noteHowToContinue(f *submitFlags) {
	if f.resume != "" {
		r.a.Note("%s done: run the same command to continue", plural.Of(r.state.Done, "event"))
		return
	}
	if r.memory.claim != nil {
		r.a.Note("%s done: run the same command to continue without duplicates; if you change the input first, run %s",
			plural.Of(r.state.Done, "event"), r.repeatCommand())
		return
	}
	r.a.Note("%s done: run %s to continue without duplicates", plural.Of(r.state.Done, "event"), r.repeatCommand())
}

// repeatCommand returns the command that submits the input once more. Lines with the same number and text get the
// same ids, and are duplicates.
func (r *linesRun) repeatCommand() string {
	files := r.f.paths
	if r.f.follow && r.input != nil {
		files = []string{r.input.file.Name()}
	}
	command := r.f.command + " --run " + cli.Quoted([]string{r.state.stream()})
	if r.f.file == "" || r.f.file == "-" {
		return "`" + command + "` with the same input"
	}
	return "`" + command + " --file " + cli.Quoted(files) + "`"
}
