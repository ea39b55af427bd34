package cli

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
)

// A job that keeps failing repeats its error after firstReminder, and then at intervals of nextReminder.
const firstReminder, nextReminder = time.Minute, 5 * time.Minute

// JobConfig describes the work of a command that keeps running after errors.
type JobConfig struct {
	// Undone starts each reminder, as in "nothing verified".
	Undone string
	// Resumed is printed when the job works again, unless it is "".
	Resumed string
	// Announce prints a new problem. It is nil if the command does that itself. It must not use the job.
	Announce func(error)
	// Patience delays reminders until this long after the last success. Set it if an error may not affect the work.
	Patience time.Duration
}

// Job keeps a command that can't do its work from looking alive. It repeats the error until the work succeeds, and
// is silent otherwise. It is safe for concurrent use.
type Job struct {
	printer *Printer
	cfg     JobConfig

	mu sync.Mutex // guards the fields below, and orders the messages
	// worked is the time of the last success, or of the start.
	worked  time.Time
	failure *jobFailure // nil while the job works
}

// jobFailure is a series of errors without a success.
type jobFailure struct {
	cause error
	// announced has the codes that were printed. Texts would differ in details, such as a port.
	announced []string
	reminder  *time.Timer
	reminded  bool
}

// NewJob returns a job that begins now. The caller must stop it.
func (pr *Printer) NewJob(cfg JobConfig) *Job {
	return &Job{printer: pr, cfg: cfg, worked: time.Now()}
}

// Record takes the outcome of an attempt, which is nil for a success.
func (j *Job) Record(err error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if err == nil {
		j.succeed()
	} else {
		j.fail(err)
	}
}

// Stop ends the reminders. Don't call Record afterwards.
func (j *Job) Stop() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.clear()
}

func (j *Job) clear() {
	if j.failure != nil {
		j.failure.reminder.Stop()
	}
	j.failure = nil
}

func (j *Job) succeed() {
	switch {
	case j.failure == nil || j.cfg.Resumed == "":
	case j.failure.reminded:
		j.printer.Note("%s, after %v", j.cfg.Resumed, j.idle())
	default:
		j.printer.Note("%s", j.cfg.Resumed)
	}
	j.clear()
	j.worked = time.Now()
}

func (j *Job) fail(err error) {
	if j.failure == nil {
		f := new(jobFailure)
		patience := max(j.cfg.Patience-time.Since(j.worked), 0)
		f.reminder = time.AfterFunc(patience+firstReminder, func() { j.remind(f) })
		j.failure = f
	}
	f := j.failure
	code := CodeOf(err)
	// A node throttles a host that it has often refused. The refusal is still what the user must fix.
	throttledForRefusals := code == string(api.QueueFull) && f.cause != nil && CodeOf(f.cause) == string(api.Unauthorized)
	if throttledForRefusals {
		return
	}
	f.cause = err
	if j.cfg.Announce == nil || slices.Contains(f.announced, code) {
		return
	}
	f.announced = append(f.announced, code)
	j.cfg.Announce(err)
}

// remind prints a failure's newest error again, unless the failure has ended.
func (j *Job) remind(f *jobFailure) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.failure != f {
		return
	}
	text, hint := j.printer.Describe(f.cause)
	if proxy := j.printer.hintForNetwork(f.cause); proxy != "" {
		hint = strings.TrimPrefix(hint+"; "+proxy, "; ")
	}
	text = fmt.Sprintf("%s for %v, since %s: %s", j.cfg.Undone, j.idle(), j.worked.UTC().Format(time.RFC3339), Visible(text))
	j.printer.NoteError(Failf(Code(CodeOf(f.cause)), hint, "%s", text))
	f.reminded = true
	f.reminder.Reset(nextReminder)
}

// idle returns the time since the last success.
func (j *Job) idle() time.Duration { return time.Since(j.worked).Round(time.Second) }

// NoteError prints an error after which the command continues.
func (pr *Printer) NoteError(err error) { pr.Note("%s", pr.Explain(err)) }

// RemindOfOutages is WarnOfOutages for a watch without an end. It repeats the warning until the caller calls stop.
func (pr *Printer) RemindOfOutages(r client.Reader) (_ client.Reader, stop func()) {
	job := pr.NewJob(JobConfig{Undone: "nothing received", Resumed: connectedAgain, Announce: pr.warnOfOutage})
	return r.OnOutage(func(err error) {
		if err != nil {
			job.Record(nil) // the reader only reports changes, so it has worked until now
		}
		job.Record(err)
	}), job.Stop
}
