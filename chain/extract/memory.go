package extract

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/entryjson"
)

// ErrMemory means that the extract contradicts a Mark. One of the two extracts is forged, so keep both.
var ErrMemory = errors.New("the extract contradicts one that you have checked before")

// Mark is what a verifier remembers of a successful check: keys and hashes, but nothing of any event. docs/FORMAT.md defines
// its members.
type Mark struct {
	Origin string     `json:"origin"`
	Size   uint64     `json:"size"`
	Root   chain.Hash `json:"root"`
	// Steps are the changes of keys that the check has proven, and that no earlier mark had.
	Steps []string `json:"steps,omitempty"`
	// Log is nil unless the extract was complete.
	Log *MarkedLog `json:"log,omitempty"`
}

// MarkedLog describes a workspace's log.
type MarkedLog struct {
	Span
	// Next is the sequence after the newest event, or 0. Root is the root of the entries before Next. Every later extract with
	// that event yields the same root, so it needs no consistency proof.
	Next uint64     `json:"next"`
	Root chain.Hash `json:"root"`
	// Erasure is the sequence of the newest redaction that explains an absence, or 0. Erasures is a hash of all those sequences.
	Erasure  uint64     `json:"erasure"`
	Erasures chain.Hash `json:"erasures"`
	Expired  uint64     `json:"expired"`
}

// Check returns an error if a stored mark is damaged.
func (m *Mark) Check() error {
	for _, text := range m.Steps {
		if _, err := checkpoint.ParseStep([]byte(text)); err != nil {
			return err
		}
	}
	if m.Origin == "" || m.Log != nil && (m.Log.Workspace == "" || !isTime(m.Log.To)) {
		return errors.New("it lacks its log or its time")
	}
	return nil
}

// recollection compares an extract's entries with the marks of earlier checks.
type recollection struct {
	marks []Mark
	// seen has an item for each Next of a mark. ahead has the ascending ones that no event has reached yet.
	seen  map[uint64]*sighting
	ahead []uint64
	// events counts the extract's events. newest is the tree up to the last one, which ends at next.
	events uint64
	newest span
	next   uint64
}

// sighting is what the extract has around a mark's newest event.
type sighting struct {
	// root is that of the entries up to the event, if the extract has an entry in its place.
	root *chain.Hash
	// later is the time of the first later event, or "". earlier counts the events before that one.
	later   string
	earlier uint64
}

func newRecollection(marks []Mark) *recollection {
	c := &recollection{marks: marks, seen: make(map[uint64]*sighting)}
	for _, m := range marks {
		if m.Log != nil && c.seen[m.Log.Next] == nil {
			c.seen[m.Log.Next] = new(sighting)
			c.ahead = append(c.ahead, m.Log.Next)
		}
	}
	slices.Sort(c.ahead)
	return c
}

// add takes the next entry, and the tree that ends with it.
func (c *recollection) add(e *Entry, tree span) {
	seq := e.Header.Sequence
	if s := c.seen[seq+1]; s != nil {
		s.root = new(tree.root())
	}
	if e.Explains {
		return
	}
	for len(c.ahead) > 0 && c.ahead[0] <= seq {
		s := c.seen[c.ahead[0]]
		s.later = entryjson.Time(e.Header.Time)
		s.earlier = c.events
		c.ahead = c.ahead[1:]
	}
	c.events++
	c.newest = append(c.newest[:0], tree...)
	c.next = seq + 1
}

// of returns the marks of a log.
func (c *recollection) of(origin string) []Mark {
	return slices.DeleteFunc(slices.Clone(c.marks), func(m Mark) bool { return m.Origin != origin })
}

// stepsIn returns the steps in some marks, oldest first.
func stepsIn(marks []Mark) (steps []*checkpoint.Step) {
	for _, m := range marks {
		for _, text := range m.Steps {
			step, _ := checkpoint.ParseStep([]byte(text)) // the mark has passed its Check
			steps = append(steps, step)
		}
	}
	slices.SortStableFunc(steps, func(a, b *checkpoint.Step) int { return cmp.Compare(a.Size, b.Size) })
	return steps
}

// compare returns an error if a valid extract contradicts a mark of its log.
func (c *recollection) compare(r *Result) error {
	for _, m := range c.of(r.Origin) {
		if m.Size == r.Size && m.Root != r.Root {
			return fmt.Errorf("%w: the first %d entries of the log have changed", ErrMemory, m.Size)
		}
		if m.Log == nil {
			continue
		}
		if problem := c.seen[m.Log.Next].contradiction(m.Log, r); problem != "" {
			return fmt.Errorf("%w: the log up to %s %s", ErrMemory, minuteOf(m.Log.To), problem)
		}
	}
	return nil
}

// contradiction says how a marked log has changed, or returns "".
func (s *sighting) contradiction(m *MarkedLog, r *Result) string {
	if s.root != nil && *s.root != m.Root {
		return "has changed"
	}
	if !r.Tallied || r.Proven.Workspace != m.Workspace {
		return ""
	}
	includesEvent := m.Next > r.Selection.From && (m.Next <= r.Selection.To || r.Proven.To >= m.To)
	knowsNewest := m.Next > 0 || m.From == ""
	switch {
	case includesEvent && s.root == nil:
		return "has lost an event"
	case knowsNewest && s.later != "" && s.later < m.To:
		return "has gained an event"
	}
	return ""
}

// latest returns the marked log of a workspace that reaches furthest, or nil.
func latest(marks []Mark, workspace string) (found *MarkedLog) {
	for _, m := range marks {
		if m.Log == nil || m.Log.Workspace != workspace {
			continue
		}
		if found == nil || cmp.Or(cmp.Compare(m.Log.To, found.To), cmp.Compare(m.Log.Erasure, found.Erasure), cmp.Compare(m.Log.Expired, found.Expired)) > 0 {
			found = m.Log
		}
	}
	return found
}

// eventsSince counts the extract's events after a marked log.
func (c *recollection) eventsSince(m *MarkedLog) uint64 {
	if s := c.seen[m.Next]; s.later != "" {
		return c.events - s.earlier
	}
	return 0
}

// mark returns what to remember of a successful check, or nil if the marks have that already.
func (c *recollection) mark(r *Result, absent *absences) *Mark {
	m := &Mark{Origin: r.Origin, Size: r.Size, Root: r.Root}
	for _, step := range r.Taken[r.recalled:] {
		m.Steps = append(m.Steps, string(step.Bytes()))
	}
	if r.Tallied {
		m.Log = &MarkedLog{Span: *r.Proven, Next: c.next, Root: c.newest.root(), Erasure: absent.newestErasure(), Expired: r.Expired}
		m.Log.Erasures = absent.erasuresHash(m.Log.Erasure)
	}
	hasAll := func(old Mark) bool {
		return old.Size == m.Size && (m.Log == nil || old.Log != nil && *old.Log == *m.Log)
	}
	if m.Steps == nil && slices.ContainsFunc(c.of(r.Origin), hasAll) {
		return nil
	}
	return m
}

// Recall returns the steps of some marks that lead on from a trust file, oldest first.
func Recall(trust *checkpoint.Policy, marks []Mark) []*checkpoint.Step {
	return recall(trust, stepsIn(marks)).Taken
}
