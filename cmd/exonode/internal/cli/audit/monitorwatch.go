package audit

import (
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client/monitor"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/text/plural"
)

// verifiedView is a verified checkpoint as the monitor prints it.
type verifiedView struct {
	Time     string     `json:"time"`
	Origin   string     `json:"origin"`
	Size     uint64     `json:"size"`
	From     uint64     `json:"from"`
	Root     chain.Hash `json:"root"`
	Headers  bool       `json:"headers"`
	Cosigned []string   `json:"cosigned"`
	Epochs   []uint64   `json:"epochs,omitempty"`
	Dropped  uint64     `json:"dropped,omitempty"`
}

// watch prints a monitor's results. It is not safe for concurrent use.
type watch struct {
	*cli.App
	log     *outsideLog
	job     *cli.Job
	health  *monitorHealth
	bar     cli.Progress
	total   uint64 // of bar; 0 if there is none
	printed bool   // a checkpoint was printed since the last error
	failed  error  // error of standard output
}

// newWatch returns the watch of a monitor with a given interval. The caller must stop its job.
func newWatch(a *cli.App, log *outsideLog, interval time.Duration) *watch {
	job := newLogJob(&a.Printer, "nothing verified", "verifying again")
	return &watch{App: a, log: log, job: job, health: &monitorHealth{interval: interval}}
}

// progress shows a bar if there is much to read.
func (w *watch) progress(done, total uint64) {
	if w.total == 0 && total > 10*chain.TileWidth {
		w.bar = w.App.NewProgress("entries", int64(total), false)
		w.total = total
	}
	if w.total > 0 {
		w.bar.Set(done)
	}
}

func (w *watch) end() {
	if w.total > 0 {
		w.bar.Done()
	}
	w.total = 0
}

// report takes the outcome of a round, and gives the same verdict to the job and to the health checks.
func (w *watch) report(r *monitor.Result, err error) {
	w.end()
	if err != nil {
		w.job.Record(readFailure(w.App, err))
		w.printed = false
		return
	}
	outdated := w.log.outdated()
	w.job.Record(outdated)
	if outdated == nil {
		w.health.record(r.Note.Checkpoint.Size)
	}
	news := !w.printed || r.From != r.Note.Checkpoint.Size || len(r.Epochs) > 0
	if w.failed == nil && news {
		w.failed = w.verified(r)
	}
}

func (w *watch) verified(r *monitor.Result) error {
	w.printed = true
	c := &r.Note.Checkpoint
	v := verifiedView{
		Time: time.Now().UTC().Format(time.RFC3339), Origin: c.Origin, Size: c.Size, From: r.From, Root: c.Root,
		Headers: r.Headers, Cosigned: []string{}, Epochs: r.Epochs, Dropped: r.Dropped,
	}
	for _, by := range r.By.Cosigned {
		v.Cosigned = append(v.Cosigned, by.Witness)
	}
	if w.Output == "json" {
		return w.EmitLine(v)
	}
	what := "opaque leaves"
	if v.Headers {
		what = "headers"
	}
	return w.Show(v, func(p *cli.Page) {
		p.Printf("%s verified %s of %s (%d new, %s), root %s, %s\n",
			v.Time, plural.Of(v.Size, "entry"), v.Origin, v.Size-(v.From-v.Dropped), what, v.Root, plural.Of(len(v.Cosigned), "cosignature"))
		for _, e := range v.Epochs {
			p.Printf("  epoch %d began: the chain declares a recovery from quorum loss\n", e)
		}
		if v.Dropped > 0 {
			p.Printf("  the recovery left %s behind that had been signed and verified\n", plural.Of(v.Dropped, "entry"))
		}
	})
}
