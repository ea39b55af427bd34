package submit

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math"
	"net"
	"os"
	"time"
)

const (
	// sampleRecords is how many records are searched for a time that needs a setting. While a setting fits none of
	// them, the search goes on to the end of a file, or through samplePipe bytes of a pipe.
	sampleRecords, samplePipe = 100_000, 32 << 20
	// pipePatience is how long a pipe is read on after all settings fit.
	pipePatience = time.Second
)

// checkSettings returns an error if a run that has submitted nothing has a setting that is missing, or that fits no record of a file.
// Afterwards, in still yields all its bytes.
func (r *linesRun) checkSettings(ctx context.Context, in *eventInput) error {
	if r.mapping == nil || r.state.Done > 0 {
		return nil
	}
	var f fit
	_ = r.eachInput(ctx, in, func(in *eventInput) error {
		_ = r.sampleInput(ctx, in, &f, 0) // reading again reports an error of the input
		return nil
	})
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return f.verdict
}

// sampleInput samples one of the run's inputs on its own. f keeps the first records and the first verdict of all of them.
func (r *linesRun) sampleInput(ctx context.Context, in *eventInput, f *fit, keep int) error {
	if f.verdict != nil {
		return nil
	}
	if form := r.exportForm(in); form != noExport {
		return r.sampleExport(ctx, in, form, f, keep)
	}
	*f = fit{first: f.first, earlier: f.earlier + f.records}
	err := r.sample(ctx, in, f, keep)
	f.verdict = r.verdict(f)
	return err
}

// sampleExport keeps the first records of an export in f. It reads on, so that the report on the export is complete.
func (r *linesRun) sampleExport(ctx context.Context, in *eventInput, form exportForm, f *fit, keep int) error {
	records, err := r.readExport(ctx, in, form)
	if err != nil {
		return err
	}
	for h, err := range records {
		if err != nil || ctx.Err() != nil {
			return err
		}
		if len(f.first) < keep {
			f.first = append(f.first, h)
		}
	}
	return nil
}

// sample adds the first records of an input to f, and keeps some of them there.
func (r *linesRun) sample(ctx context.Context, in *eventInput, f *fit, keep int) error {
	ahead, startDeadline := in.ahead()
	r.input = ahead
	text, err := r.remainingText(ahead)
	if err != nil {
		return err
	}
	idle := time.AfterFunc(math.MaxInt64, func() {
		r.a.Note("the records so far don't fit all settings: nothing is submitted until one does")
	})
	defer idle.Stop()
	grows := r.state.path != ""
	isPipe := in.size < 0
	for h, err := range r.read(text, grows) {
		beingWritten := h.Err != nil && h.Unfinished && grows
		if errors.Is(err, os.ErrDeadlineExceeded) || beingWritten {
			break
		}
		if err != nil || ctx.Err() != nil {
			return err
		}
		if len(f.first) < keep {
			f.first = append(f.first, h)
		}
		if r.mapping != nil {
			r.addToFit(f, h)
		}
		fits := r.mapping == nil || f.fits() || f.needs != nil
		f.cut = isPipe && ahead.n > samplePipe
		switch {
		case f.cut:
			return nil
		case !fits:
			if isPipe && f.records == 1 {
				idle.Reset(2 * pipePatience)
			}
		case len(f.first) >= keep && r.timesSampled(f) && f.columns.sampled():
			return nil
		case startDeadline != nil:
			idle.Stop()
			startDeadline()
			startDeadline = nil
		}
	}
	return nil
}

// timesSampled reports whether the search for a time that needs a setting is over.
func (r *linesRun) timesSampled(f *fit) bool {
	if r.mapping == nil || r.mapping.File().TimeFrom == "" {
		return true
	}
	return f.needs != nil || f.earlier+f.records >= sampleRecords
}

// ahead returns a second reader of the input, which must not be used once in is. For a pipe, it also returns a function
// that makes that reader fail with os.ErrDeadlineExceeded after pipePatience.
func (in *eventInput) ahead() (_ *eventInput, startDeadline func()) {
	second := &eventInput{file: in.file, size: in.size}
	if file, ok := in.r.(io.ReaderAt); ok && in.size >= 0 {
		second.r = io.NewSectionReader(file, 0, in.size)
		return second, nil
	}
	// Only net.Pipe has deadlines, and only io.Pipe passes an error on.
	near, far := net.Pipe()
	end, fail := io.Pipe()
	go func(pipe io.Reader) { // ends with the pipe, or with the process
		_, err := io.Copy(far, pipe)
		fail.CloseWithError(errors.Join(err, far.Close()))
	}(in.r)
	kept := new(bytes.Buffer)
	second.r = io.MultiReader(io.TeeReader(near, kept), end)
	in.r = io.MultiReader(kept, readerFunc(func(p []byte) (int, error) {
		_ = near.SetReadDeadline(time.Time{}) // it fails only at the pipe's end
		return near.Read(p)
	}), end)
	return second, func() { _ = near.SetReadDeadline(time.Now().Add(pipePatience)) }
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }
