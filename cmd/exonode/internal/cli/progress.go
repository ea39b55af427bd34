package cli

import (
	"os"
	"time"

	"github.com/mattn/go-isatty"
	"github.com/schollz/progressbar/v3"
)

// Progress is a progress bar. Without a terminal, its methods do nothing, unless it is from LongProgress.
type Progress struct {
	bar   *progressbar.ProgressBar
	what  string // set by LongProgress
	lines *progressLines
}

// NewProgress starts a bar on standard error, if that is a terminal. A negative
// total means that the total is unknown.
func (pr *Printer) NewProgress(what string, total int64, inBytes bool) Progress {
	if !IsTerminal(pr.Stderr) || os.Getenv("TERM") == "dumb" {
		return Progress{}
	}
	options := []progressbar.Option{
		progressbar.OptionSetWriter(Unguarded(pr.Stderr)),
		progressbar.OptionSetDescription(what),
		progressbar.OptionShowBytes(inBytes),
		progressbar.OptionShowCount(),
		progressbar.OptionSetPredictTime(true),
		progressbar.OptionThrottle(100 * time.Millisecond),
		progressbar.OptionSetWidth(30),
		progressbar.OptionClearOnFinish(),
	}
	if !inBytes { // a bar of bytes already shows its rate
		options = append(options, progressbar.OptionShowIts(), progressbar.OptionSetItsString("entries"))
	}
	return Progress{bar: progressbar.NewOptions64(total, options...)}
}

// Percentage starts a bar from 0 to 100 on standard error, if that is a terminal.
func (pr *Printer) Percentage(what string) Progress {
	if !IsTerminal(pr.Stderr) || os.Getenv("TERM") == "dumb" {
		return Progress{}
	}
	return Progress{bar: progressbar.NewOptions(100, progressbar.OptionSetWriter(Unguarded(pr.Stderr)), progressbar.OptionSetDescription(what),
		progressbar.OptionSetWidth(30), progressbar.OptionClearOnFinish())}
}

// Set moves the bar. It ignores write errors, which must not fail the command.
func (p Progress) Set(n uint64) {
	if p.bar != nil {
		if p.what != "" && n == uint64(p.bar.GetMax64()) {
			n-- // a full bar disappears, but the indexes may take longer
		}
		if p.what != "" && float64(n) < p.bar.State().CurrentBytes {
			p.bar.Reset() // the rate of the new pass would be negative
		}
		_ = p.bar.Set64(int64(n))
	}
	p.lines.update(func(l *progressLines) {
		if n < l.done {
			l.pass++
		}
		l.done = n
	})
}

// Aside prints something above the bar.
func (p Progress) Aside(print func()) {
	if p.bar != nil {
		_ = p.bar.Clear()
	}
	print()
}

// Done removes the bar.
func (p Progress) Done() {
	if p.bar != nil {
		_ = p.bar.Finish()
	}
}

// IsTerminal reports whether a stream is a terminal.
func IsTerminal(stream any) bool {
	f, ok := stream.(interface{ Fd() uintptr })
	return ok && isatty.IsTerminal(f.Fd())
}
