package extract

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"math"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/entryjson"
	"github.com/exonode/exonode/internal/text/plural"
)

// Continued says how an extract continues the previous one.
type Continued struct {
	// Size is that of the previous checkpoint.
	Size uint64 `json:"size"`
	// Kept counts the previous entries that are in the new extract.
	Kept uint64 `json:"kept"`
	// Earlier counts those that aren't, because its selection claims to start after them.
	Earlier uint64 `json:"earlier"`
}

// comparison reads the previous extract in step with the new one.
type comparison struct {
	old       *Reader
	entry     *Entry     // the next entry of old; nil at its end
	selection *Selection // of the new extract
	result    Continued
	// history and absent describe the previous extract.
	history *history
	absent  absences
	// missing counts the entries that have disappeared, from first on.
	missing, first uint64
	// replaced counts the entries whose sequence has another entry in the new extract. That can be so after a restore.
	replaced uint64
	// begun is set after the new extract's first entry.
	begun bool
	// contradicted is set if an entry of the new extract lies before its claimed start.
	contradicted bool
}

func compare(previous io.Reader, s *Selection) (*comparison, error) {
	old, err := NewReader(previous)
	if err != nil {
		return nil, fmt.Errorf("the previous extract: %w", err)
	}
	c := &comparison{old: old, selection: s, history: newHistory()}
	return c, c.read()
}

func (c *comparison) read() error {
	if err := c.advance(); err != nil {
		return fmt.Errorf("the previous extract: %w", err)
	}
	return nil
}

// advance takes the previous extract's next entry, or its end.
func (c *comparison) advance() (err error) {
	if c.entry, err = c.old.next(); err != nil {
		return err
	}
	if c.entry == nil {
		c.history.end(c.old.End)
		return c.history.checkClaims()
	}
	c.history.add(&c.entry.Header)
	_ = c.absent.add(c.entry) // a malformed sweep or loss explains nothing
	return nil
}

// before reports whether an entry lies before the new selection's start, in the log's order and by its event time.
func (c *comparison) before(h *chain.Header) (inLog, byEventTime bool) {
	s := c.selection // times in this form sort as texts
	inLog = h.Sequence < s.From || entryjson.Time(h.Time) < s.Filter["time_from"]
	byEventTime = entryjson.Time(h.EventTime()) < s.Filter["event_time_from"]
	return inLog, byEventTime
}

// add takes the new extract's next entry.
func (c *comparison) add(e *Entry) error {
	err := c.reach(e.Header.Sequence, e.Hash)
	inLog, byEventTime := c.before(&e.Header)
	c.begun = true
	if !e.Explains && (inLog || byEventTime) {
		c.contradicted = true
	}
	return err
}

// reach reads the previous extract up to an entry of the new one, and counts its entries as kept, earlier or missing.
func (c *comparison) reach(seq uint64, hash chain.Hash) error {
	for c.entry != nil && c.entry.Header.Sequence <= seq {
		h := &c.entry.Header
		switch inLog, byEventTime := c.before(h); {
		case c.entry.Explains:
		case h.Sequence == seq && c.entry.Hash != hash:
			c.replaced++ // no consistency proof can exist then
		case h.Sequence == seq:
			c.result.Kept++
		case inLog && !c.begun, byEventTime:
			c.result.Earlier++
		default:
			c.missing++
			if c.missing == 1 {
				c.first = h.Sequence
			}
		}
		if err := c.read(); err != nil {
			return err
		}
	}
	return nil
}

// isNextPeriod reports whether the new period starts exactly where the previous one ended. The caller's own file then
// sets the boundary.
func (c *comparison) isNextPeriod() bool {
	for _, clock := range []string{"time", "event_time"} {
		if end, ok := c.old.Selection.Filter[clock+"_to"]; ok && end == c.selection.Filter[clock+"_from"] {
			return true
		}
	}
	return false
}

// finish takes the new extract and its history, once it is verified. mayStartLater is set if the caller has agreed to its start.
func (c *comparison) finish(r *Reader, h *history, mayStartLater bool) (*Continued, error) {
	if err := c.reach(math.MaxUint64, chain.Hash{}); err != nil {
		return nil, err
	}
	was := &c.old.End.Note.Checkpoint
	is := &r.End.Note.Checkpoint
	proved := Consistency{Size: is.Size, Root: is.Root}
	if r.End.Previous != nil && is.Size != was.Size {
		proved = *r.End.Previous
	}
	kind := ErrPrevious
	problem := ""
	switch {
	case c.old.Chain != r.Chain:
		problem = fmt.Sprintf("it is of another ledger, with chain %v instead of %v, and %s", r.Chain, c.old.Chain, h.start())
	case is.Size < was.Size:
		problem = fmt.Sprintf("its log has %d entries, and the previous one had %d: the files are swapped, or the log has shrunk", is.Size, was.Size)
	case proved.Size != was.Size:
		problem = fmt.Sprintf("it has no consistency proof from size %d; ask for one that was exported with this previous extract", was.Size)
	case proved.Root != was.Root:
		problem = fmt.Sprintf("the first %d entries of the log have changed", was.Size)
	case c.missing > 0:
		kind = ErrMissing
		problem = fmt.Sprintf("entry %d has disappeared (%d in all)", c.first, c.missing)
		if !maps.Equal(c.old.Selection.Filter, r.Selection.Filter) || r.Selection.To < c.old.Selection.To {
			problem += "; the two have different selections"
		}
	case c.contradicted && c.result.Earlier > 0:
		kind = ErrMissing
		problem = fmt.Sprintf("entries have disappeared (%d in all), and its own entries contradict its later start", c.result.Earlier)
	case c.result.Earlier > 0 && !mayStartLater && !c.isNextPeriod():
		kind = ErrLaterStart
		problem = fmt.Sprintf("entries have disappeared (%d in all), and its later start is only the exporter's claim", c.result.Earlier)
	default:
		c.result.Size = was.Size
		return &c.result, nil
	}
	if c.old.Chain != r.Chain || !otherEpoch(was.Origin, is.Origin) {
		return nil, fmt.Errorf("%w: %s", kind, problem)
	}
	const startAgain = "keep the previous one as evidence, and compare later extracts with this one"
	epochs := "the two are from different epochs: " + h.change(c.history.current)
	switch gone := c.missing + c.replaced; {
	case errors.Is(kind, ErrMissing): // the log has only grown
		return nil, fmt.Errorf("%w: %s; %s", kind, problem, epochs)
	case gone > 0:
		return nil, &OtherLogError{fmt.Sprintf("it lacks %s of the previous extract, and %s", plural.Of(gone, "entry"), epochs), startAgain, kind}
	}
	return nil, fmt.Errorf("%w: %s; %s; if the provider can't prove that the log has grown, %s", kind, problem, epochs, startAgain)
}
