package submit

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"strings"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/cmd/exonode/internal/logfollow"
)

// followEvery is the time between two polls of a followed log.
const followEvery = 200 * time.Millisecond

// follow submits what the log gains until ctx ends, and then returns nil. It waits for a cluster that is
// unavailable.
func (r *linesRun) follow(ctx context.Context) error {
	files := r.state.Follow
	outage := newOutage(&r.a.Printer)
	defer outage.job.Stop()
	submit := func(log *logfollow.Reader, file *logfollow.File, grows bool) error {
		return r.submitFollowed(ctx, log, file, grows)
	}
	follower := logfollow.New(files, submit, r.a.Note)
	tick := time.NewTicker(followEvery)
	defer tick.Stop()
	retried := false
	for {
		begun := files.Begun
		var err error
		if !retried {
			err = r.retryUnrecorded(ctx)
			retried = err == nil
		}
		if retried {
			err = follower.Poll(r.f.file)
			r.unattended = true
		}
		if !begun && files.Begun {
			if err := r.state.save(); err != nil {
				return err
			}
		}
		if ctx.Err() != nil {
			return nil
		}
		if err := outage.filter(err); err != nil {
			return err
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}
}

// submitFollowed is the logfollow.SubmitFunc of the run.
func (r *linesRun) submitFollowed(ctx context.Context, log *logfollow.Reader, file *logfollow.File, grows bool) error {
	s := r.state
	s.Follow.Current = file
	r.reading = log.Name()
	s.Header = cmp.Or(s.Last.Header, s.Header)
	s.Rotations = file.Number
	s.Last = file.Last
	s.LastID = file.LastID
	if err := s.save(); err != nil {
		return err
	}
	text := log.Content()
	in := &eventInput{countingReader: countingReader{r: text}, file: log.File, size: text.Size(), Closer: log}
	err := r.checkSettings(ctx, in)
	if err == nil {
		return r.submit(ctx, in, grows)
	}
	// A log that was empty at first may begin with a banner. The command runs unattended, so it must not exit.
	mayWait := grows && r.unattended && ctx.Err() == nil
	if !mayWait {
		return err
	}
	r.misfitNote.Do(func() {
		text, hint := r.a.Describe(err)
		text = strings.TrimSuffix(text, nothingSubmitted)
		r.a.Note("warning: so far, %s; the lines wait until one fits\n  %s", cli.Visible(text), cli.Visible(hint))
	})
	return nil
}

// outage tracks whether the cluster is unavailable.
type outage struct{ job *cli.Job }

func newOutage(pr *cli.Printer) outage {
	announce := func(err error) { pr.Note("the cluster is unavailable (%s): retrying", cli.CodeOf(err)) }
	return outage{pr.NewJob(cli.JobConfig{Undone: "nothing submitted", Resumed: "the cluster is available again", Announce: announce})}
}

// filter returns the error of a poll, unless a later poll can succeed. It reports an outage until it ends.
func (o outage) filter(err error) error {
	path, isPath := errors.AsType[*fs.PathError](err)
	switch {
	case api.CodeOf(err) == api.Unauthorized: // a refused call also leaves its events incomplete
		return err
	case isPath && errors.Is(err, logfollow.ErrNotRegular):
		return cli.Usagef("--follow needs a regular file, which %s is not", path.Path)
	case err == nil, cli.Is[*client.IncompleteError](err), api.CodeOf(err).Retryable():
		o.job.Record(err)
	case !errors.Is(err, logfollow.ErrTruncated):
		return err
	}
	return nil
}
