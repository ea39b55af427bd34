package index

import (
	"math"
	"slices"
	"strings"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/seek"
)

// MaxPostingLists is the maximum number of posting lists that a search follows at once.
const MaxPostingLists = 1024

// postingLists are the lists that a search follows for one field. An entry must be in one of them.
type postingLists struct {
	cursors []*cursor
	// untested is the filter without the condition that the lists cover.
	untested chain.Filter
}

func (p *postingLists) hasMore() bool { return slices.ContainsFunc(p.cursors, (*cursor).hasMore) }

func (p *postingLists) mayHave(part span) bool {
	return slices.ContainsFunc(p.cursors, func(c *cursor) bool { return c.mayHave(part) })
}

// Search prepares a search of the entries that the chain has now. It ignores the filter's conditions on payloads.
func (r Reader) Search(q seek.Query) (*Search, error) {
	if err := r.source.Read(func() error { return nil }); err != nil { // the store may be closed
		return nil, err
	}
	q.Filter.Text = ""
	q.Filter.Where = ""
	q.Filter.Person = ""
	q.Filter.Others = ""
	if q.Filter.Kind == "*" {
		q.Filter.Kind = ""
	}
	size := r.index.store.Size()
	s := &Search{
		reader:     r,
		query:      q,
		chainSize:  size,
		stored:     r.index.summaries(),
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
func (s *Search) newCursor(list PostingList) *cursor {
	if s.query.Reverse {
		return &cursor{list: list, reverse: true, pos: s.unexamined.to, end: s.unexamined.from}
	}
	return &cursor{list: list, pos: s.unexamined.from, end: s.unexamined.to}
}

// followHashes adds a cursor for each of the query's values that the index has hashes of.
func (s *Search) followHashes() {
	f := &s.query.Filter
	if f.HasCause {
		s.followHash(columnCause, causeHash(f.Cause))
	}
	s.followText(columnSubject, f.Subject)
	s.followText(columnActor, f.Actor)
	s.followText(columnCalled, s.query.Call.Subject)
	s.followText(columnSession, s.query.Call.Session)
}

func (s *Search) followText(c column, text string) {
	if text != "" {
		s.followHash(c, textHash([]byte(text)))
	}
}

func (s *Search) followHash(c column, hash uint64) {
	hashes := s.newCursor(PostingList{})
	hashes.column = c
	hashes.hash = hash
	if c.isName() && s.reader.index.names.all() != nil {
		hashes.erasable = new(nameLookup)
	}
	s.hashes = append(s.hashes, hashes)
}

// postingChoice is a field whose posting lists cover one condition of a query.
type postingChoice struct {
	field    Field
	values   []string
	untested chain.Filter
}

// choosePostings selects the posting lists that leave the fewest entries.
func (s *Search) choosePostings() error {
	choices, err := s.postingChoices()
	if err != nil {
		return err
	}
	least := math.Inf(1)
	for _, choice := range choices {
		if len(choice.values) > MaxPostingLists {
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

func (s *Search) postingChoices() (choices []postingChoice, _ error) {
	f := s.query.Filter
	if f.Source != "" {
		untested := f
		untested.Source = ""
		choices = append(choices, postingChoice{BySource, []string{f.Source}, untested})
	}
	kinds, usable, err := s.kindsToFollow()
	if err != nil {
		return nil, err
	}
	if usable {
		untested := f
		untested.Kind = ""
		choices = append(choices, postingChoice{ByKind, kinds, untested})
	}
	if f.Principal != "" {
		untested := f
		untested.Principal = ""
		choices = append(choices, postingChoice{ByPrincipal, []string{f.Principal}, untested})
	}
	if f.Workspace != "" {
		untested := f
		untested.Workspace = ""
		choices = append(choices, postingChoice{ByWorkspace, []string{f.Workspace}, untested})
	} else if s.query.Workspaces != nil {
		choices = append(choices, postingChoice{ByWorkspace, s.query.Workspaces, f})
	}
	return choices, nil
}

// kindsToFollow returns the kinds that the filter selects, if their posting lists are worth following.
func (s *Search) kindsToFollow() (kinds []string, usable bool, err error) {
	f := &s.query.Filter
	prefix, isFamily := strings.CutSuffix(f.Kind, "*")
	if !isFamily {
		return []string{f.Kind}, f.Kind != "", nil
	}
	if f.Source != "" || f.Principal != "" { // following many kinds costs more than that one list
		return nil, false, nil
	}
	kinds, err = s.reader.source.Kinds(prefix)
	return kinds, true, err
}

// openPostings reads the first postings of some lists. From those, it estimates which share of the entries they have.
func (s *Search) openPostings(choice postingChoice) (_ *postingLists, density float64, _ error) {
	lists := &postingLists{untested: choice.untested}
	for _, value := range choice.values {
		c := s.newCursor(PostingList{choice.field, value})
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
