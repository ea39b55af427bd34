package archive

import (
	"context"
	"math/rand/v2"
)

// scrubFailures is the number of downloads in a row that may fail before the archive counts as down.
const scrubFailures = 3

// Scrubbed is the result of a scrub.
type Scrubbed struct {
	// Read and Skipped count entries. Replaced counts the wrong packs that were put right.
	Read, Skipped, Replaced uint64
}

// Scrub downloads up to n packs, and compares them with their stubs. It continues where the previous call has ended. Only
// the leader reads any. When it returns, Status has the faults that remain.
//
// It calls step after each block. Only one goroutine may call it, but rounds may run meanwhile. a may be nil.
func (a *Archiver) Scrub(ctx context.Context, n int, step func() error) (result Scrubbed, err error) {
	if a == nil {
		return result, nil
	}
	stubs, err := a.Files.Stubs()
	for _, stub := range stubs {
		result.Skipped += stub.To - stub.From
	}
	n = min(n, len(stubs))
	if n == 0 || !a.Leads(ctx) {
		return result, err
	}
	if a.scrubbed == 0 { // a node that often restarts must not always read the same ones
		a.scrubbed = rand.IntN(len(stubs))
	}
	before := a.replaced.Load()
	failures := 0
	found := false
	for ; n > 0 && failures < scrubFailures && ctx.Err() == nil; n-- {
		a.scrubbed++
		stub := stubs[a.scrubbed%len(stubs)]
		report, err := a.recall(stub.Range, step)
		if err != nil {
			failures++
			continue
		}
		failures = 0
		result.Read += stub.To - stub.From
		result.Skipped -= stub.To - stub.From
		if report.Err != nil {
			a.suspects.add(stub.Range)
			found = true
		}
	}
	if found {
		a.Round(ctx)
	}
	result.Replaced = a.replaced.Load() - before
	return result, ctx.Err()
}
