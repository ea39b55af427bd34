package extract

import (
	"fmt"
	"slices"
	"strings"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/entryjson"
	"github.com/exonode/exonode/chain/tally"
	"github.com/exonode/exonode/internal/text/plural"
)

// CompleteFormat replaces Format in an extract that has a Complete.
const CompleteFormat = "exonode-extract/2"

const (
	maxPath    = 64
	maxTallies = 3
)

// Complete has a workspace's counts at the two ends of an extract's selection.
type Complete struct {
	// Start is nil if the selection starts at entry 0.
	Start *Count `json:"start,omitempty"`
	End   Count  `json:"end"`
}

// Count proves a workspace's number of entries in one tally.
type Count struct {
	Count uint64     `json:"count"`
	Salt  chain.Hash `json:"salt"`
	Path  Hashes     `json:"path,omitempty"`
}

// checkComplete checks that a first line has counts if and only if its format says so, and that its selection suits them.
func (l *firstLine) checkComplete() error {
	c := l.Complete
	s := &l.Selection
	workspace := s.Filter["workspace"]
	switch {
	case l.Format != ExpiryFormat && (c != nil) != strings.HasPrefix(l.Format, CompleteFormat):
		return fmt.Errorf("%w: its first line doesn't fit its format", ErrFormat)
	case c == nil:
		return nil
	case len(s.Filter) != 1 || workspace == "" || workspace == system || s.Partial:
		return fmt.Errorf("%w: only all entries of one workspace can be proven complete", ErrFormat)
	case (c.Start == nil) != (s.From == 0):
		return fmt.Errorf("%w: its counts don't fit its range", ErrFormat)
	}
	return nil
}

// tallyEntry is a chain.tally of an extract.
type tallyEntry struct {
	tally.Statement
	epoch uint64
}

// census compares a complete extract's entries with its counts.
type census struct {
	*Complete
	selection *Selection
	tallies   []tallyEntry
	entries   uint64
}

// add takes an entry that a Reader has compared with the filter.
func (c *census) add(e *Entry) error {
	h := &e.Header
	if tally.Is(h) {
		return c.addTally(h)
	}
	if e.Explains {
		return nil
	}
	if h.Sequence < c.selection.From || h.Sequence >= c.selection.To {
		return fmt.Errorf("%w: entry %d is not between its tallies", ErrEntry, h.Sequence)
	}
	c.entries++
	return nil
}

func (c *census) addTally(h *chain.Header) error {
	s, err := tally.Parse(h.Subject)
	if err != nil || h.Source != tally.Source || s.Size >= h.Sequence || s.Time >= h.Time {
		return fmt.Errorf("%w: entry %d is not a valid tally", ErrEntry, h.Sequence)
	}
	if len(c.tallies) == maxTallies {
		return fmt.Errorf("%w: it has more than %d tallies", ErrEntry, maxTallies)
	}
	c.tallies = append(c.tallies, tallyEntry{s, h.Epoch})
	return nil
}

// finish returns the period for which the extract is complete. origin is that of its checkpoint.
func (c *census) finish(origin string) (*Span, error) {
	end, err := c.find(c.selection.To, &c.End)
	if err != nil {
		return nil, err
	}
	span := &Span{Workspace: c.selection.Filter["workspace"], To: entryjson.Time(end.Time)}
	var before uint64
	if c.Start != nil {
		start, err := c.find(c.selection.From, c.Start)
		if err != nil {
			return nil, err
		}
		span.From = entryjson.Time(start.Time)
		before = c.Start.Count
	}
	last := c.tallies[len(c.tallies)-1]
	switch {
	case before > c.End.Count || span.From >= span.To:
		return nil, fmt.Errorf("%w: its tallies enclose no period", ErrEntry)
	case c.entries != c.End.Count-before:
		return nil, fmt.Errorf("%w: it is incomplete: the log counts %s of the workspace, but it has %d",
			ErrEntry, plural.Of(c.End.Count-before, "entry"), c.entries)
	case !strings.HasSuffix(origin, fmt.Sprint("/", last.epoch)) || last.Series != end.Series:
		return nil, fmt.Errorf("%w: a recovery may have set the log's time back since its closing tally", ErrEntry)
	}
	return span, nil
}

// find returns the tally of a size that has a count.
func (c *census) find(size uint64, count *Count) (tallyEntry, error) {
	workspace := c.selection.Filter["workspace"]
	root := tally.Proof{Count: count.Count, Salt: count.Salt, Path: count.Path}.Root(workspace)
	for _, t := range c.tallies {
		if t.Size == size && t.Root == root && len(count.Path) <= maxPath {
			return t, nil
		}
	}
	return tallyEntry{}, fmt.Errorf("%w: no tally confirms its count of the workspace %q before entry %d", chain.ErrProof, workspace, size)
}

// Completeness says how far tallies prove that the extract is complete, after any caveats. It is "" unless they do.
func (r *Result) Completeness() string {
	if !r.Tallied || !r.Trusted {
		return ""
	}
	caveats, _ := r.caveats()
	return strings.Join(slices.Concat(r.retiredLines(), caveats, []string{r.completeSentence()}), " ")
}

// completeSentence is Completeness without the caveats.
func (r *Result) completeSentence() string {
	opening := "This extract is complete"
	if _, lacks := r.caveats(); lacks {
		opening = "Apart from that, this extract is complete"
	}
	content := plural.Of(len(r.Unexplained), "payload") + " absent without an explanation"
	if r.met.Kept != "" && r.NoContent.Events == 0 {
		content = "its content for as long as you expect"
	}
	return fmt.Sprintf("%s: it has every event of the workspace %q that the log holds %s, with %s; "+
		"denials and requests for approval aren't covered.", opening, r.Proven.Workspace, r.provenText(), content)
}

// stillTrusted says on whom a complete extract rests.
const stillTrusted = "You still trust a quorum of the signing nodes. A false count would be in the log, where any full verification finds it. " +
	"They could also cut the log back, or sign a second one for you. Only a receipt, an earlier extract or an outside monitor can show that."
