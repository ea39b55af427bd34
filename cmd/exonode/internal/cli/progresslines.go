package cli

import (
	"cmp"
	"fmt"
	"math"
	"runtime/debug"
	"sync"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/host/hostinfo"
	"github.com/exonode/exonode/internal/text/plural"
)

const (
	// The pause before each line of progress is twice the previous one, from firstLinePause up to longestLinePause.
	firstLinePause   = 2 * time.Second
	longestLinePause = 30 * time.Second
	// minEntriesForLines keeps a command that waits for a few entries from printing lines.
	minEntriesForLines = 1000
)

// progressLines is the progress of a command whose standard error is a log.
type progressLines struct {
	printer *Printer
	what    string

	mu          sync.Mutex
	done, total uint64
	pass        int
	indexes     string
	pause       time.Duration
	next        time.Time
}

// ballast makes the garbage collector run less often. Reading a chain makes much garbage, and keeps little. The bytes are
// never touched, so they take no memory themselves.
var ballast = sync.OnceValue(func() []byte {
	runtimeLimit := uint64(debug.SetMemoryLimit(-1)) // -1 only reads it
	hostLimit := cmp.Or(hostinfo.MemoryLimit(), math.MaxUint64)
	limit := min(runtimeLimit, hostLimit)
	return make([]byte, min(32<<20, limit/16))
})

// LongProgress is NewProgress for a command that may read entries for hours. Without a terminal, it prints a line now
// and then. It doesn't with -o json, since programs then read errors from standard error. total is 0 if it is unknown.
func (pr *Printer) LongProgress(what string, total uint64) Progress {
	ballast()
	if int64(total) <= 0 { // a stream has the largest size until its end
		total = 0
	}
	p := pr.NewProgress(what, cmp.Or(int64(total), -1), false)
	p.what = what
	if p.bar == nil && pr.Output != "json" {
		p.lines = &progressLines{
			printer: pr,
			what:    what,
			total:   total,
			pass:    1,
			pause:   firstLinePause,
			next:    time.Now().Add(firstLinePause),
		}
	}
	return p
}

// Follow is like Set, but also takes a total that isn't 0.
func (p Progress) Follow(at chain.Progress) {
	if at.Total > 0 {
		if p.bar != nil && p.bar.State().Max != int64(at.Total) {
			p.bar.Reset()
			p.bar.ChangeMax64(int64(at.Total))
		}
		p.lines.update(func(l *progressLines) { l.total = at.Total })
	}
	p.Set(at.Done)
}

// Counter returns a function that counts the entries that it is called with.
func (p Progress) Counter() func(*chain.Record) {
	var n uint64
	return func(*chain.Record) {
		n++
		if n%chain.TileWidth == 0 {
			p.Set(n)
		}
	}
}

// Indexes shows how far the check of a store's indexes has come. It is safe for concurrent use, also with Set.
func (p Progress) Indexes(percent int) {
	text := fmt.Sprintf(", indexes %d%%", percent)
	if p.bar != nil {
		p.bar.Describe(p.what + text)
	}
	p.lines.update(func(l *progressLines) { l.indexes = text })
}

// update makes a change, and prints a line if one is due. l may be nil.
func (l *progressLines) update(change func(*progressLines)) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	change(l)
	if max(l.done, l.total) < minEntriesForLines || time.Now().Before(l.next) {
		return
	}
	l.pause = min(2*l.pause, longestLinePause)
	l.next = time.Now().Add(l.pause)
	text := plural.Of(l.done, "entry")
	if l.done <= l.total {
		text = fmt.Sprintf("%d of %d entries (%d%%)", l.done, l.total, 100*l.done/l.total)
	}
	if l.pass > 1 {
		text = fmt.Sprintf("pass %d, %s", l.pass, text)
	}
	l.printer.Note("%s: %s%s", l.what, text, l.indexes)
}
