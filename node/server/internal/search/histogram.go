package search

import (
	"maps"
	"math"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/entryjson"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/query"
)

// maxBuckets is the most intervals between the first and the last bucket of a histogram.
const maxBuckets = 72

// intervals are the lengths of buckets, in seconds. Each divides the next, so buckets can be merged without a second
// scan. The console merges pages with the same list.
var intervals = []int64{1, 5, 10, 30, 60, 300, 600, 1800, 3600, 3 * 3600, 6 * 3600, 12 * 3600, day, 7 * day, 28 * day, 364 * day}

// HistogramJSON is the response of GET /v1/histogram.
type HistogramJSON struct {
	IntervalSeconds int64        `json:"interval_seconds"`
	Buckets         []bucketJSON `json:"buckets"`
	Top             *topJSON     `json:"top,omitempty"`
	// From and To are the sequences that were searched. To is exclusive.
	From      uint64   `json:"from"`
	To        uint64   `json:"to"`
	ChainSize uint64   `json:"chain_size"`
	Complete  bool     `json:"complete"`
	Partial   bool     `json:"partial,omitempty"`
	Notice    string   `json:"notice,omitempty"`
	Others    uint64   `json:"others,omitempty"`
	Undecided uint64   `json:"undecided,omitempty"`
	Hints     []string `json:"hints,omitempty"`
	// NearMisses and OtherSubjects are nil unless the search is by person.
	NearMisses    []nameCountJSON `json:"near_misses,omitzero"`
	OtherSubjects []nameCountJSON `json:"other_subjects,omitzero"`
}

type bucketJSON struct {
	Start string `json:"start"`
	Count uint64 `json:"count"`
}

// Histogram counts the matches of a search by their time, from the newest back. It takes as long as a page of
// entries, and ends where such a page would, so that its progress doesn't reveal hidden entries: see pager.
func (s *Service) Histogram(r *http.Request) (any, error) {
	ctx := r.Context()
	q := query.FromRequest(r)
	filter := q.Filter()
	usersOnly := q.UserEvents()
	c := q.Consistency()
	list := Listing{Reverse: true}
	list.From, list.To = q.Sequences()
	h := histogram{calendar: calendarOf(q), events: eventClock(q, "clock"), counts: make(map[int64]uint64)}
	top := q.Bool("top")
	byActor := q.Bool("actors")
	if top || byActor {
		h.top = newTopCounter(byActor)
	}
	if err := q.Done(); err != nil {
		return nil, err
	}
	search, err := New(filter)
	if err != nil {
		return nil, err
	}
	search.UsersOnly = usersOnly
	search.CollectPeople()
	size, err := s.reader.AwaitConsistency(ctx, c)
	if err != nil {
		return nil, err
	}
	if search.ReadsPayloads() || byActor {
		end, err := s.counting.Take(ctx)
		if err != nil {
			return nil, err
		}
		defer end()
	}
	all := list.Rest(list.first(size))
	fixed, v := s.reader.Fix(ctx)
	all.From = min(all.From, all.To)
	began := time.Now()
	p := pager{search: search, count: &h, Cursor: Cursor{Rest: all, Reverse: true, Due: pageDue(ctx)}}
	if err := p.fill(fixed, s.reader); err != nil {
		return nil, err
	}
	p.doubts.AddHints(search.Hints(len(h.counts) > 0)...)
	res := HistogramJSON{
		IntervalSeconds: intervals[h.level], Buckets: h.buckets(), Top: h.top.result(), From: p.Rest.To, To: all.To, ChainSize: size,
		Complete: p.Rest.Size() == 0, Partial: !v.Covers(search.Filter), Notice: p.notice(began, all.Size()),
		Others: p.doubts.others, Undecided: p.doubts.Undecided, Hints: p.doubts.Hints,
	}
	if people := search.people; people != nil {
		searched := Range{From: res.From, To: res.To}
		res.NearMisses = people.spellings(searched)
		res.OtherSubjects = people.otherSubjects(searched)
	}
	return res, nil
}

// histogram counts times in the shortest intervals that need at most maxBuckets.
type histogram struct {
	calendar calendar
	events   bool // it counts the times of events, and not those of entries
	level    int  // an index of intervals
	// counts is by the start of the bucket. first and last are its least and greatest key.
	counts      map[int64]uint64
	first, last int64
	// waiting is the number of times that counts doesn't have yet. They are in the bucket [recent, recentEnd).
	waiting           uint64
	recent, recentEnd int64
	// top is nil unless the caller wants counts by name.
	top *topCounter
}

func (h *histogram) start(t int64) int64 { return h.calendar.start(t, intervals[h.level]) }

// byActor reports whether the histogram must read its matches. The index has only hashes of actors.
func (h *histogram) byActor() bool { return h.top != nil && h.top.actors != nil }

func (h *histogram) header(r *chain.Record) (chain.Header, error) {
	if h.byActor() {
		return r.NamedHeader()
	}
	return chain.DecodeHeader(r.Header)
}

func (h *histogram) add(r *chain.Record) error {
	header, err := h.header(r)
	if err != nil {
		return nodeapi.StoreError(err)
	}
	if h.events {
		header.Time = header.EventTime()
	}
	h.Add(header.Time, 1)
	if h.top != nil {
		h.top.addEntry(&header)
	}
	return nil
}

// Together implements seek.Counter. Intervals only grow, and each divides the next.
func (h *histogram) Together(first, last int64) bool { return h.start(first/1e9) == h.start(last/1e9) }

// Add implements seek.Counter.
func (h *histogram) Add(t int64, n uint64) {
	t /= 1e9
	if t < h.recent || t >= h.recentEnd || len(h.counts) == 0 {
		h.flush()
		h.note(t, n)
		h.recent = h.start(t)
		h.recentEnd = h.calendar.end(t, intervals[h.level])
	} else {
		h.waiting += n
	}
}

func (h *histogram) flush() {
	if h.waiting > 0 {
		h.counts[h.recent] += h.waiting
		h.waiting = 0
	}
}

func (h *histogram) note(t int64, n uint64) {
	if len(h.counts) == 0 {
		h.first = math.MaxInt64
		h.last = math.MinInt64
	}
	t = h.start(t)
	h.counts[t] += n
	h.first = min(h.first, t)
	h.last = max(h.last, t)
	for (h.last-h.first)/intervals[h.level] >= maxBuckets && h.level < len(intervals)-1 {
		h.level++
		merged := make(map[int64]uint64)
		for t, n := range h.counts {
			merged[h.start(t)] += n
		}
		h.counts = merged
		h.first = h.start(h.first)
		h.last = h.start(h.last)
	}
}

// buckets returns those that aren't empty, oldest first.
func (h *histogram) buckets() []bucketJSON {
	h.flush()
	list := []bucketJSON{}
	for _, t := range slices.Sorted(maps.Keys(h.counts)) {
		list = append(list, bucketJSON{entryjson.Time(t * int64(time.Second)), h.counts[t]})
	}
	return list
}

// eventClock reports whether a histogram counts the times of events.
func eventClock(q *query.Params, name string) bool {
	switch text := q.Text(name); text {
	case "event":
		return true
	case "", "entry":
	default:
		q.Fail(name, "is "+strconv.Quote(text), "use entry for the time of the commit, or event for the time at which the event happened")
	}
	return false
}
