package ledger

import (
	"math"
	"slices"
	"strings"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/search/seek"
)

// maxIndexed is the maximum number of posting lists that a search follows at once.
const maxIndexed = 1024

// postingLists are the lists that a search follows in one table. An entry must be in one of them.
type postingLists struct {
	cursors []*cursor
	// untested is the filter without the condition that the lists cover.
	untested chain.Filter
}

func (p *postingLists) hasMore() bool { return slices.ContainsFunc(p.cursors, (*cursor).hasMore) }

func (p *postingLists) mayHave(part span) bool {
	return slices.ContainsFunc(p.cursors, func(c *cursor) bool { return c.mayHave(part) })
}

// newSearch prepares a search of the entries that the chain has now.
func (r Reader) newSearch(q seek.Query) (*search, error) {
	if err := r.reading(func() error { return nil }); err != nil { // the store may be closed
		return nil, err
	}
	q.Filter.Text = ""
	q.Filter.Where = ""
	q.Filter.Person = ""
	if q.Filter.Kind == "*" {
		q.Filter.Kind = ""
	}
	size := r.store.Meta().Head.Size
	s := &search{
		reader:     r,
		query:      q,
		chainSize:  size,
		stored:     r.store.summaries(),
		unexamined: span{q.From, min(q.To, size)},
		runLimit:   1,
	}
	if s.unexamined.empty() {
		return s, nil
	}
	s.followHashes()
	return s, s.choosePostings()
}

// newCursor returns a cursor over the unexamined entries.
func (s *search) newCursor(t table, value string) *cursor {
	if s.query.Reverse {
		return &cursor{table: t, value: value, reverse: true, pos: s.unexamined.to, end: s.unexamined.from}
	}
	return &cursor{table: t, value: value, pos: s.unexamined.from, end: s.unexamined.to}
}

// followHashes adds a cursor for each of the query's values that the index has hashes of.
func (s *search) followHashes() {
	f := &s.query.Filter
	if f.HasCause {
		s.followHash(columnCause, causeHash(f.Cause))
	}
	s.followText(columnSubject, f.Subject)
	s.followText(columnActor, f.Actor)
	s.followText(columnCalled, s.query.Call.Subject)
	s.followText(columnSession, s.query.Call.Session)
}

func (s *search) followText(c column, text string) {
	if text != "" {
		s.followHash(c, textHash([]byte(text)))
	}
}

func (s *search) followHash(c column, hash uint64) {
	hashes := s.newCursor(tableTile, "")
	hashes.column = c
	hashes.hash = hash
	if c.isName() && s.reader.store.names.all() != nil {
		hashes.erasable = new(nameLookup)
	}
	s.hashes = append(s.hashes, hashes)
}

// postingChoice is a table whose posting lists cover one condition of a query.
type postingChoice struct {
	table    table
	values   []string
	untested chain.Filter
}

// choosePostings selects the posting lists that leave the fewest entries.
func (s *search) choosePostings() error {
	choices, err := s.postingChoices()
	if err != nil {
		return err
	}
	least := math.Inf(1)
	for _, choice := range choices {
		if len(choice.values) > maxIndexed {
			continue
		}
		lists, density, err := s.openPostings(choice)
		if err != nil {
			return err
		}
		if density < least {
			least = density
			s.postings = lists
		}
	}
	return nil
}

func (s *search) postingChoices() (choices []postingChoice, _ error) {
	f := s.query.Filter
	if f.Source != "" {
		untested := f
		untested.Source = ""
		choices = append(choices, postingChoice{tableSource, []string{f.Source}, untested})
	}
	kinds, usable, err := s.kindsToFollow()
	if err != nil {
		return nil, err
	}
	if usable {
		untested := f
		untested.Kind = ""
		choices = append(choices, postingChoice{tableKind, kinds, untested})
	}
	if f.Principal != "" {
		untested := f
		untested.Principal = ""
		choices = append(choices, postingChoice{tablePrincipal, []string{f.Principal}, untested})
	}
	if f.Workspace != "" {
		untested := f
		untested.Workspace = ""
		choices = append(choices, postingChoice{tableWorkspace, []string{f.Workspace}, untested})
	} else if s.query.Workspaces != nil {
		choices = append(choices, postingChoice{tableWorkspace, s.query.Workspaces, f})
	}
	return choices, nil
}

// kindsToFollow returns the kinds that the filter selects, if their posting lists are worth following.
func (s *search) kindsToFollow() (kinds []string, usable bool, err error) {
	f := &s.query.Filter
	prefix, isFamily := strings.CutSuffix(f.Kind, "*")
	if !isFamily {
		return []string{f.Kind}, f.Kind != "", nil
	}
	if f.Source != "" || f.Principal != "" { // following many kinds costs more than that one list
		return nil, false, nil
	}
	kinds, err = s.reader.Kinds(prefix)
	return kinds, true, err
}

// openPostings reads the first postings of some lists. From those, it estimates which share of the entries they have.
func (s *search) openPostings(choice postingChoice) (_ *postingLists, density float64, _ error) {
	lists := &postingLists{untested: choice.untested}
	for _, value := range choice.values {
		c := s.newCursor(choice.table, value)
		start := c.pos
		if err := s.reader.fill(c); err != nil {
			return nil, 0, err
		}
		if len(c.seqs) > 0 {
			lists.cursors = append(lists.cursors, c)
			density += float64(len(c.seqs)) / float64(distance(start, c.pos))
		}
	}
	return lists, density, nil
}

func distance(a, b uint64) uint64 { return max(a, b) - min(a, b) }
