package submit

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/cmd/exonode/internal/openruns"
)

// The IDs of lines without one derive from the run's name. So a repeated command takes the name of its interrupted run, but only
// if the files are unchanged: in any other input, an equal line may be a new event. docs/decisions/0042-repeats.md has the reasons.

// runMemory lets a run without --run or --resume be continued.
type runMemory struct {
	// files is nil if the run can't be continued in this way, as with standard input.
	files []*listedFile
	// claim is nil until the run is stored. tried is set once storing it was tried.
	claim *openruns.Claim
	tried bool
	// refusedCaller is set if a line was refused for a reason outside the line, such as an expired token.
	refusedCaller bool
}

// continueInterrupted gives the run the name of an interrupted run with the same settings and files, if there is one. in is the
// result of openOnly.
func (r *linesRun) continueInterrupted(ctx context.Context, in *eventInput) error {
	if r.f.run != "" || r.f.resume != "" {
		return nil
	}
	r.memory.files = r.f.files
	if in.file != nil {
		info, err := in.file.Stat()
		if err != nil {
			return err
		}
		r.memory.files = []*listedFile{{path: r.f.file, info: info}}
	}
	dir, noHome := openruns.UserDir()
	if r.memory.files == nil || noHome != nil {
		return nil
	}
	claims, err := dir.OfCommand(r.f.commandHash())
	if err != nil {
		r.a.Note("warning: can't continue an interrupted run, so its lines may be recorded again: %v", err)
	}
	if len(claims) == 0 {
		return nil
	}
	input := inputHash(ctx, r.memory.files)
	for _, c := range claims {
		switch {
		case ctx.Err() != nil, c.Input == input && r.memory.claim != nil:
			c.Release()
		case c.Input == input:
			r.adopt(c)
		default:
			r.a.Note("the input has changed since run %s was interrupted, so all its lines count as new; for a file that grows, use --resume", c.Name)
			r.forget(c)
		}
	}
	return context.Cause(ctx)
}

func (r *linesRun) adopt(c *openruns.Claim) {
	r.a.Note("continuing the interrupted run %s: the lines that it has recorded count as duplicates", c.Name)
	r.memory.claim = c
	r.memory.tried = true
	r.state.Run = c.Name
	r.state.Source = c.Source
	r.f.source = c.Source // a container has a new host name each time
}

// rememberRun stores the run before the first event whose ID derives from its name. If that fails, the run goes on.
func (r *linesRun) rememberRun(ctx context.Context, h *inputRecord) {
	m := &r.memory
	if m.files == nil || m.tried || !h.hasIDFromRun() {
		return
	}
	m.tried = true
	dir, err := openruns.UserDir()
	if err == nil {
		run := openruns.Run{Command: r.f.commandHash(), Input: inputHash(ctx, m.files), Name: r.state.Run, Source: r.f.source}
		m.claim, err = dir.Begin(ctx, run)
	}
	if err != nil && ctx.Err() == nil {
		r.bar.Aside(func() {
			r.a.Note("warning: can't remember this run (%v): if it is interrupted, repeat it with `--run %s`", err, r.state.Run)
		})
	}
}

// derivedIDLength is that of a result of Record.ID. Checking it spares most other IDs a hash.
const derivedIDLength = 32

// hasIDFromRun reports whether a record's ID derives from the run's name.
func (h *inputRecord) hasIDFromRun() bool {
	id, _, _ := strings.Cut(h.local.ID, "/") // see suffixAcrossFiles
	if h.Err != nil || h.exported != nil || len(id) != derivedIDLength {
		return false
	}
	return id == h.Record.ID(h.from.Stream)
}

// noteRefusal takes the refusal of a line.
func (m *runMemory) noteRefusal(err error) {
	if code := api.CodeOf(err); code == api.Unauthorized || code == api.Internal || code.Retryable() {
		m.refusedCaller = true
	}
}

// forgetFinished forgets a run that has reached the end of its input, unless a repeat could record more of it. The next command
// for the same files then records their lines as new events.
func (r *linesRun) forgetFinished() {
	if r.failedFiles > 0 || r.memory.refusedCaller {
		return
	}
	if c := r.memory.claim; c != nil {
		r.memory.claim = nil
		r.forget(c)
	}
	dir, noHome := openruns.UserDir()
	if r.f.run == "" || noHome != nil {
		return
	}
	claims, _ := dir.Named(r.f.run) // no command can continue the others either
	for _, c := range claims {
		r.forget(c)
	}
}

func (r *linesRun) forget(c *openruns.Claim) {
	if err := c.Forget(); err != nil {
		r.a.Note("warning: %s: delete that file, or the same command may take these lines for duplicates", cli.Visible(err.Error()))
	}
}

// release leaves the run for the next command, unless it was forgotten.
func (m *runMemory) release() {
	if m.claim != nil {
		m.claim.Release()
	}
}

// commandHash covers the paths of --file, and the flags that shape events. It leaves out the address and the credential, which
// a repeat may have to change.
func (f *submitFlags) commandHash() string {
	var paths []string
	for _, path := range f.paths {
		if absolute, err := filepath.Abs(path); err == nil {
			path = absolute
		}
		paths = append(paths, path)
	}
	source := ""
	if f.ownSource {
		source = f.source
	}
	text, _ := json.Marshal([]any{paths, f.workspace, source, f.kind, f.payloads, f.raw}) // can't fail for these types
	sum := sha256.Sum256(text)
	return fmt.Sprintf("%x", sum[:16])
}

// inputHash covers the sizes, times and bytes of files. The time tells a file from a later one with equal lines. The result
// is wrong if ctx has ended.
func inputHash(ctx context.Context, files []*listedFile) string {
	hash := sha256.New()
	for _, file := range files {
		fmt.Fprintf(hash, "%d %d\n", file.info.Size(), file.info.ModTime().UnixNano())
		if err := file.copyTo(ctx, hash); err != nil { // the run reports it
			fmt.Fprintln(hash, "unreadable")
		}
	}
	return fmt.Sprintf("%x", hash.Sum(nil))
}

// copyTo writes as many of a file's bytes as it had when it was listed.
func (file *listedFile) copyTo(ctx context.Context, w io.Writer) error {
	f, err := os.Open(file.path)
	if err != nil {
		return err
	}
	untilCancelled := readerFunc(func(p []byte) (int, error) {
		if err := ctx.Err(); err != nil {
			return 0, err
		}
		return f.Read(p)
	})
	_, err = io.CopyN(w, untilCancelled, file.info.Size())
	return errors.Join(err, f.Close())
}
