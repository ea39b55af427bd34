package cli

import (
	"context"
	"sync"
	"time"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/internal/timing/wait"
)

const (
	// sampleAfter is how long a search runs before SampleSearch asks about it. Quicker searches cost nothing more.
	sampleAfter = 2 * time.Second
	// samplePages is more than one, since the first page may spend its time skipping to a period.
	samplePages = 3
)

// NoteLongSearch returns a reader that prints the first notice of a long search. aside makes room for it on the screen.
func (pr *Printer) NoteLongSearch(r client.Reader, aside func(print func())) client.Reader {
	var once sync.Once
	return r.OnNotice(func(text string) {
		note := func() { pr.Note("%s", text) }
		once.Do(func() { aside(note) })
	})
}

// SampleSearch is like NoteLongSearch, for a search without pages: an extract, a watch or an erasure. Their answers
// can't carry a notice, so it lists the first pages of the same search in the background, until stop is called.
func (pr *Printer) SampleSearch(ctx context.Context, r client.Reader, q client.ListQuery, bar Progress) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var sampling sync.WaitGroup
	sampling.Go(func() {
		if !q.ReadsPayloads() {
			return
		}
		if !wait.For(ctx, sampleAfter) {
			return
		}
		pages := 0
		q.PageSize = 1000
		q.Progress = func(_, _ uint64) {
			pages++
			if pages == samplePages {
				cancel()
			}
		}
		noting := pr.NoteLongSearch(r, func(print func()) {
			bar.Aside(print)
			cancel()
		})
		for range noting.List(ctx, q) {
			// The search itself reports errors.
		}
	})
	return func() {
		cancel()
		sampling.Wait()
	}
}
