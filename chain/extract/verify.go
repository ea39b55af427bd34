package extract

import (
	"fmt"
	"io"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/entryjson"
)

// Options are the optional inputs of Verify.
type Options struct {
	// Trust has the keys that must have signed the checkpoint.
	Trust *checkpoint.Policy
	// Previous is an earlier extract, which this one must continue.
	Previous io.Reader
	// AllowLaterStart accepts an extract that lacks the oldest entries of Previous, if it claims to start after them.
	AllowLaterStart bool
	// AllowIncomplete says that the caller has asked for a selection, which can't be proven complete.
	AllowIncomplete bool
	// Memory has the marks of earlier checks with this trust file. Each must have passed its Check.
	Memory []Mark
	// Expect is what the extract must prove. It must have passed its Check.
	Expect Expect
	// Now is the verifier's clock. The zero value is the current time.
	Now time.Time
	// Each gets each entry, before anything is proved. Its error ends the verification.
	Each func(*Entry) error
}

// Result is what a valid extract proves. docs/FORMAT.md defines its members.
type Result struct {
	Info
	// Inconclusive is empty only if the check is a success. Otherwise, something may be missing or forged.
	Inconclusive []Doubt    `json:"inconclusive,omitempty"`
	Origin       string     `json:"origin"`
	Size         uint64     `json:"size"`
	Root         chain.Hash `json:"root"`
	// Trusted is set if the checkpoint satisfies Options.Trust.
	Trusted bool `json:"trusted"`
	Keys
	// Entries counts the entries, except those that Explanations counts: the entries with the mark Explains.
	Entries      uint64 `json:"entries"`
	Explanations uint64 `json:"explanations"`
	// Unbroken is the range from which nothing was left out, or nil.
	Unbroken *Range `json:"unbroken"`
	// Proven is the period from which nothing was left out, or nil. Like all else, it holds only if Trusted is set.
	Proven *Span `json:"proven"`
	// Tallied is set if tallies prove that period.
	Tallied bool `json:"tallied,omitempty"`
	Absent
	// NoContent describes the events without content or an erasure, except those for which Expect.Kept has a period.
	NoContent NoContent `json:"no_content,omitzero"`
	// Restored is set if a new epoch is known to have begun since the extract's start, or since the previous extract.
	Restored bool `json:"restored,omitempty"`
	// Breaks describes those epochs, oldest first.
	Breaks []Break `json:"breaks,omitempty"`
	// If Proven starts with the log, Began is the time of entry 0. If that is unknown, BeganBy is the time of the oldest known entry.
	Began   string `json:"began,omitempty"`
	BeganBy string `json:"began_by,omitempty"`
	// NoViews is set if the entries of a complete extract lack their readable form.
	NoViews bool `json:"no_views,omitempty"`
	// Previous, New and Known are set if Options.Previous is. Known has the findings that it showed too, and New the others.
	Previous *Continued `json:"previous"`
	New      *Findings  `json:"new,omitempty"`
	Known    *Findings  `json:"known,omitempty"`
	// Mark is what to add to Options.Memory for the next check. It is nil if there is nothing to remember.
	Mark *Mark `json:"mark,omitempty"`

	End *End                 `json:"-"`
	By  checkpoint.Judgement `json:"-"`

	// met is the caller's expectation.
	met Expect
	// early describes the events that lack their content within the expected period.
	early NoContent
	// doubts explains each item of Inconclusive.
	doubts []string
	// since is nil unless the extract is complete, and Options.Memory has an earlier check of its workspace.
	since *progress
}

// Range includes both its ends.
type Range struct {
	First uint64 `json:"first"`
	Last  uint64 `json:"last"`
}

// Verify reads an extract to its end, and checks all that docs/FORMAT.md requires. A valid extract may still lack something, so
// look at Result.Inconclusive too.
func Verify(in io.Reader, opts Options) (*Result, error) {
	periods, err := parseKept(opts.Expect.Kept)
	if err != nil {
		return nil, err
	}
	if opts.Now.IsZero() {
		opts.Now = time.Now()
	}
	r, err := NewReader(in)
	if err != nil {
		return nil, err
	}
	var previous *comparison
	if opts.Previous != nil {
		if previous, err = compare(opts.Previous, &r.Selection); err != nil {
			return nil, err
		}
	}
	t := review{result: Result{Info: r.Info}, history: newHistory(), memory: newRecollection(opts.Memory)}
	if r.complete != nil {
		t.census = &census{Complete: r.complete, selection: &r.Selection}
	}
	for e, err := range r.Entries() {
		if err != nil {
			return nil, err
		}
		if err := t.add(e); err != nil {
			return nil, err
		}
		t.memory.add(e, r.tree)
		if previous != nil {
			if err := previous.add(e); err != nil {
				return nil, err
			}
		}
		if opts.Each != nil {
			if err := opts.Each(e); err != nil {
				return nil, err
			}
		}
	}
	if err := t.finish(r.End, r.views); err != nil {
		return nil, err
	}
	out := &t.result
	if err := t.checkSigners(opts.Trust); err != nil {
		return nil, err
	}
	if previous != nil {
		mayStartLater := opts.AllowLaterStart || opts.Expect.From != nil
		if out.Previous, err = previous.finish(r, t.history, mayStartLater); err != nil {
			return nil, err
		}
		if err := out.continues(opts.Trust, previous.old.End.Steps); err != nil {
			return nil, err
		}
	}
	if err := t.addFindings(previous, periods, signedAt(&out.By, t.newest, opts.Now)); err != nil {
		return nil, err
	}
	if problem := opts.Expect.unmet(out); problem != "" {
		return nil, fmt.Errorf("%w: %s", ErrExpected, problem)
	}
	out.met = opts.Expect
	if err := t.conclude(&opts, periods, r.views); err != nil {
		return nil, err
	}
	return out, nil
}

// conclude decides whether the check of a valid extract is a success, and what to remember of it.
func (t *review) conclude(opts *Options, periods keptFor, views bool) error {
	out := &t.result
	if out.Trusted {
		if err := t.memory.compare(out); err != nil {
			return err
		}
		out.doubtKeys(t.memory, opts.Now)
		out.doubtExtent(t.memory, opts)
	}
	// Anyone can make a file look like a report's, so that matters only if the caller doesn't ask for everything.
	mayWithhold := !out.Tallied && (opts.AllowIncomplete || !out.Trusted)
	if !mayWithhold || !out.looksLikeReport(views) {
		out.doubtContent(t.absent.unexcused(out.Unexplained, out.Tallied, periods))
	}
	if !out.Trusted || out.Inconclusive != nil {
		return nil
	}
	out.Mark = t.memory.mark(out, &t.absent)
	if !out.Tallied {
		return nil
	}
	if last := latest(t.memory.of(out.Origin), out.Proven.Workspace); last != nil && last.To <= out.Proven.To {
		out.since = &progress{last: last, events: t.memory.eventsSince(last)}
		// An exporter could have held an erasure back, behind a later one. All of them then count as new.
		sawEarlier := t.absent.erasuresHash(last.Erasure) == last.Erasures
		t.absent.describeErasures(&out.since.erased, func(e erasure) bool { return !sawEarlier || e.sequence > last.Erasure })
	}
	return nil
}

// looksLikeReport reports whether an extract has the form of a period report's, which withholds payloads on purpose.
func (r *Result) looksLikeReport(views bool) bool { return r.Withheld > 0 && !views }

// review compares the entries with the exporter's claims.
type review struct {
	result  Result
	absent  absences
	history *history
	memory  *recollection
	census  *census // nil unless the extract claims to be complete
	// selected spans the unmarked entries in the selection's range, and count is their number.
	selected Range
	count    uint64
	// firstTime and lastTime are the commit times at the ends of selected.
	firstTime, lastTime int64
	// tail is the first entry after the newest gap.
	tail uint64
	// newest is the latest commit time of any entry.
	newest int64
	// firstEpoch is that of the first entry, or nil.
	firstEpoch *uint64
}

func (t *review) add(e *Entry) error {
	seq := e.Header.Sequence
	s := &t.result.Selection
	if t.firstEpoch == nil {
		t.firstEpoch = new(e.Header.Epoch)
	}
	t.newest = max(t.newest, e.Header.Time)
	t.history.add(&e.Header)
	if len(e.Gap) > 0 {
		t.tail = seq
	}
	if e.Explains {
		t.result.Explanations++
	} else {
		t.result.Entries++
	}
	if !e.Explains && s.From <= seq && seq < s.To {
		t.count++
		if t.count == 1 {
			t.selected.First = seq
			t.firstTime = e.Header.Time
		}
		t.selected.Last = seq
		t.lastTime = e.Header.Time
	}
	if err := t.absent.add(e); err != nil {
		return fmt.Errorf("%w: entry %d: %w", ErrEntry, seq, err)
	}
	if t.census != nil {
		return t.census.add(e)
	}
	return nil
}

func (t *review) finish(end *End, views bool) (err error) {
	out := &t.result
	s := &t.result.Selection
	c := &end.Note.Checkpoint
	out.Origin = c.Origin
	out.Size = c.Size
	out.Root = c.Root
	out.End = end
	if err := t.absent.proven.finish(s.Filter["workspace"], end.Shares); err != nil {
		return err
	}
	out.Absent = t.absent.result()
	t.history.end(end)
	if err := t.history.checkClaims(); err != nil {
		return err
	}
	if len(s.Filter) == 0 && !s.Partial && t.count != s.To-s.From {
		return fmt.Errorf("%w: it claims to have all of the entries %d to %d, but lacks %d", ErrEntry, s.From, s.To-1, s.To-s.From-t.count)
	}
	if n := len(out.Unexplained); n > 0 && !out.looksLikeReport(views) {
		last := out.Unexplained[n-1]
		hasAllLater := len(end.Gap) == 0 && last >= t.tail
		if hasAllLater {
			return fmt.Errorf("%w: entry %d lacks its payload, although no later entry of the chain erases it", ErrEntry, last)
		}
	}
	if t.unbroken() {
		out.Unbroken = &t.selected
		out.Proven = t.span()
	}
	if t.census != nil {
		out.Tallied = true
		out.Proven, err = t.census.finish(c.Origin)
		out.NoViews = out.Entries > 0 && !views
	}
	return err
}

// span returns the period between the ends of an unbroken range, or nil if no time lies between them. Only the entries' own
// times count, since the exporter chooses those of the filter.
func (t *review) span() *Span {
	switch {
	case t.selected.First == 0:
		return &Span{To: entryjson.Time(t.lastTime)}
	case t.firstTime < t.lastTime:
		return &Span{From: entryjson.Time(t.firstTime), To: entryjson.Time(t.lastTime)}
	}
	return nil
}

// unbroken reports whether the selected entries are consecutive, and were selected only by sequence or by the log's time.
func (t *review) unbroken() bool {
	s := &t.result.Selection
	for name := range s.Filter {
		if name != "time_from" && name != "time_to" {
			return false
		}
	}
	return !s.Partial && t.count == t.selected.Last-t.selected.First+1
}
