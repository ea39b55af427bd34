package search

import (
	"cmp"
	"slices"
	"time"

	"github.com/exonode/exonode/chain"
)

const (
	// maxTop is the most names in each list of a response.
	maxTop = 50
	// The count by name ends after topTime of reading the index, or at about maxTopNames names. The histogram then goes on
	// at its full speed.
	topTime     = PageTime / 5
	maxTopNames = 50_000
)

// topJSON has the most frequent names among a histogram's matches.
type topJSON struct {
	Kinds      []nameCountJSON `json:"kinds"`
	Workspaces []nameCountJSON `json:"workspaces"`
	// Actors has the name "" for the matches without an actor.
	Actors []nameCountJSON `json:"actors,omitzero"`
	// Complete is false if only the newest of the matches were counted.
	Complete bool `json:"complete"`
}

type nameCountJSON struct {
	Name  string `json:"name"`
	Count uint64 `json:"count"`
}

// topCounter is a seek.NameCounter with limits.
type topCounter struct {
	kinds, workspaces nameCounts
	actors            nameCounts // may be nil
	due               time.Time
	stopped           bool
}

func newTopCounter(byActor bool) *topCounter {
	c := &topCounter{kinds: nameCounts{}, workspaces: nameCounts{}}
	if byActor {
		c.actors = nameCounts{}
	}
	return c
}

// Wanted implements seek.NameCounter.
func (c *topCounter) Wanted() bool {
	now := time.Now()
	if c.due.IsZero() {
		c.due = now.Add(topTime)
	}
	if now.After(c.due) || c.full() {
		c.stopped = true
	}
	return !c.stopped
}

func (c *topCounter) full() bool { return len(c.kinds)+len(c.workspaces)+len(c.actors) >= maxTopNames }

// AddKind implements seek.NameCounter.
func (c *topCounter) AddKind(name []byte, n uint64) { c.kinds.add(name, n) }

// AddWorkspace implements seek.NameCounter.
func (c *topCounter) AddWorkspace(name []byte, n uint64) { c.workspaces.add(name, n) }

// addEntry counts an entry that the search has read anyway, so topTime doesn't apply.
func (c *topCounter) addEntry(h *chain.Header) {
	if c.stopped || c.full() {
		c.stopped = true
		return
	}
	c.kinds.add([]byte(h.Kind), 1)
	c.workspaces.add([]byte(h.Workspace), 1)
	if c.actors != nil {
		c.actors.add([]byte(h.Actor()), 1)
	}
}

// result returns nil if c is nil.
func (c *topCounter) result() *topJSON {
	if c == nil {
		return nil
	}
	top := &topJSON{Kinds: c.kinds.top(), Workspaces: c.workspaces.top(), Complete: !c.stopped}
	if c.actors != nil {
		top.Actors = c.actors.top()
	}
	return top
}

// nameCounts has pointers, so that adding to a known name allocates nothing.
type nameCounts map[string]*uint64

func (c nameCounts) add(name []byte, n uint64) {
	count := c[string(name)]
	if count == nil {
		count = new(uint64)
		c[string(name)] = count
	}
	*count += n
}

func (c nameCounts) top() []nameCountJSON {
	list := make([]nameCountJSON, 0, len(c))
	for name, count := range c {
		list = append(list, nameCountJSON{name, *count})
	}
	slices.SortFunc(list, func(a, b nameCountJSON) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.Name, b.Name))
	})
	return list[:min(len(list), maxTop)]
}
