// Package erasuretracker knows which envelopes are gone, and whether copies of them remain. An envelope is *gone* once it is
// redacted or has expired. It is *erased* once no file and no object has it.
//
// Silence means "not yet erased". A redacted envelope stays on record until the segments have shown that they lack
// it. After a sweep, each place that keeps copies must report a complete check that began later. So a forgotten case
// delays an erasure, but can't confirm one.
package erasuretracker

import (
	"errors"
	"sync"
	"sync/atomic"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/ledger/segments"
)

// Tracker follows the erasures of one ledger. It is safe for concurrent use. It stores nothing: the ledger has a row
// for each redaction that isn't done, and the folded state has the expiry.
type Tracker struct {
	// Segments stands for the files on this node's disk. Archive stands for the objects in the bucket.
	Segments, Archive *Copies
	// Names stands for the hashes of erasable names in the search index. It counts from the first RecheckNames on.
	Names *Copies

	hasArchive bool
	redacted   atomic.Pointer[Set]
	expiry     atomic.Pointer[chain.Expiry]
	losses     atomic.Pointer[chain.Losses]
	// redactions counts the calls of NoteRedaction.
	redactions atomic.Uint64
	// mu guards changes of expiry, the checks of all Copies, and hasNames.
	mu       sync.Mutex
	hasNames bool
}

// NewTracker returns a tracker that knows no erasure yet. But an archive needs a check, since the previous run may
// have left an erasure unfinished there.
func NewTracker(hasArchive bool) *Tracker {
	t := &Tracker{hasArchive: hasArchive}
	t.Segments = &Copies{tracker: t, wake: make(chan struct{}, 1)}
	t.Archive = &Copies{tracker: t, wake: make(chan struct{}, 1), due: 1}
	t.Names = &Copies{tracker: t, wake: make(chan struct{}, 1)}
	return t
}

// Gone reports whether an envelope is redacted or has expired, although it may still be stored.
func (t *Tracker) Gone(e *chain.Erasable) bool {
	return t.Redacted().Has(segments.ErasablePlace(e)) || t.Expiry().Covers(*e)
}

// Pending reports whether an envelope that is gone may still be stored. If waiting won't remove it, obstacle says why.
func (t *Tracker) Pending() (pending bool, obstacle error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.Redacted()) > 0 || t.Segments.unverified() {
		pending = true
		obstacle = t.Segments.obstacle
	}
	if t.hasArchive && t.Archive.unverified() {
		pending = true
		obstacle = errors.Join(obstacle, t.Archive.obstacle)
	}
	if t.hasNames && t.Names.unverified() {
		pending = true
		obstacle = errors.Join(obstacle, t.Names.obstacle)
	}
	return pending, obstacle
}

// Redacted returns the redacted envelopes that a segment or a stub may still have. Callers must not change the set.
func (t *Tracker) Redacted() Set {
	if set := t.redacted.Load(); set != nil {
		return *set
	}
	return nil
}

// SetRedacted replaces that set. The ledger calls it with its writer's lock held, after it has tried to erase them.
func (t *Tracker) SetRedacted(set Set) { t.redacted.Store(&set) }

// NoteRedaction tells the background work about a redaction that may concern a closed segment, and so the archive.
func (t *Tracker) NoteRedaction() {
	t.redactions.Add(1)
	t.Recheck()
}

// Recheck requires another check of the archive, and wakes all background work.
func (t *Tracker) Recheck() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.Archive.require()
	t.Segments.Wake()
}

// RecheckNames requires another check of the hashes of names.
func (t *Tracker) RecheckNames() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.hasNames = true
	t.Names.require()
}

// Expiry returns what has expired.
func (t *Tracker) Expiry() *chain.Expiry { return t.expiry.Load() }

// SetExpiry requires another check of all copies, unless the expiry is the same as before.
func (t *Tracker) SetExpiry(x *chain.Expiry) {
	if t.Expiry() == x {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.expiry.Store(x)
	t.Segments.require()
	t.Names.require()
	t.Archive.require()
}

// Losses returns what is recorded as lost. A lost envelope isn't gone: nothing erases it.
func (t *Tracker) Losses() chain.Losses {
	if list := t.losses.Load(); list != nil {
		return *list
	}
	return nil
}

// SetLosses replaces the losses, and wakes the archiver if there are new ones. Hashes must not outlive lost names.
func (t *Tracker) SetLosses(list chain.Losses) {
	if len(list) == len(t.Losses()) {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.losses.Store(&list)
	t.Archive.Wake()
	t.Names.require()
}

// Copies is one place that keeps copies of envelopes. One goroutine checks that place, and removes those that are gone.
type Copies struct {
	tracker *Tracker
	wake    chan struct{}
	// handled is what Tracker.redactions was when the goroutine last began to work on redactions.
	handled atomic.Uint64

	// due counts the erasures that concern the place, and verified those that a check has covered.
	due, verified uint64
	obstacle      error
}

func (c *Copies) unverified() bool { return c.verified != c.due }

func (c *Copies) require() {
	c.due++
	c.Wake()
}

// Wake tells the goroutine that there is work.
func (c *Copies) Wake() { wait.Wake(c.wake, struct{}{}) }

// Woken returns the channel on which the goroutine learns that.
func (c *Copies) Woken() <-chan struct{} { return c.wake }

// Check is one pass over a place. It covers the erasures that came before it began.
type Check struct {
	// Expiry is what had expired by then. Needed is set if an earlier check hasn't covered all of these erasures.
	Expiry *chain.Expiry
	Needed bool

	copies *Copies
	due    uint64
}

// Begin begins a check.
func (c *Copies) Begin() Check {
	c.tracker.mu.Lock()
	defer c.tracker.mu.Unlock()
	return Check{Expiry: c.tracker.Expiry(), Needed: c.unverified(), copies: c, due: c.due}
}

// Verified reports that the check has seen every copy, and that none has an envelope that is gone.
func (k Check) Verified() {
	k.copies.tracker.mu.Lock()
	defer k.copies.tracker.mu.Unlock()
	k.copies.verified = k.due
}

// Obstacle returns why the last check left work undone, or nil.
func (c *Copies) Obstacle() error {
	c.tracker.mu.Lock()
	defer c.tracker.mu.Unlock()
	return c.obstacle
}

// SetObstacle sets that error.
func (c *Copies) SetObstacle(err error) {
	c.tracker.mu.Lock()
	defer c.tracker.mu.Unlock()
	c.obstacle = err
}

// Urgent reports whether a redaction waits for the goroutine, which then shouldn't rest.
func (c *Copies) Urgent() bool { return c.handled.Load() != c.tracker.redactions.Load() }

// BeginRedactions begins work on the redactions so far. They stop being urgent when done is called, whatever the result.
func (c *Copies) BeginRedactions() (done func()) {
	redactions := c.tracker.redactions.Load()
	return func() { c.handled.Store(redactions) }
}
