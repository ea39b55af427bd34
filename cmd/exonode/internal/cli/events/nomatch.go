package events

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/gates/facts"
)

// emptySearch is a search that found nothing.
type emptySearch struct {
	reader client.Reader
	query  client.ListQuery
	// confined limits suggestions to the filter's workspace.
	confined bool
	// partial says that the caller may not read all entries that could match.
	partial bool
	took    time.Duration
}

// noActors returns a hint if the search is for an actor, and none of the newest events has one.
func (s emptySearch) noActors(ctx context.Context) string {
	if s.query.Filter.Actor == "" {
		return ""
	}
	query := client.ListQuery{Filter: chain.Filter{Workspace: s.query.Filter.Workspace}, Reverse: true, PageSize: few}
	n := 0
	for e, err := range s.reader.List(ctx, query) {
		if err != nil || e.Header.Actor() != "" {
			return ""
		}
		n++
		if n == similarEntries {
			break
		}
	}
	return "the newest events have no actor: a CloudEvent needs the attribute authid, and an import --actor-from; try --subject or --text"
}

// explain tells the user that no entry matches, with the causes that the entries show. These are a
// courtesy, so errors are ignored, and each reads only a sample of the payloads.
func (s emptySearch) explain(ctx context.Context, pr *cli.Printer) {
	ctx, cancel := context.WithTimeout(ctx, similarTimeout+s.took/4)
	defer cancel()
	within := ""
	if s.confined {
		within = s.query.Workspace
	}
	if s.partial { // a hidden entry may have the name, so none is suggested
		pr.Note("no entry that you may read matches, but you may not read all")
	} else if meant := similar(ctx, s.reader, s.query.Filter, within); meant != "" {
		pr.Note("no entry matches; did you mean %s?", meant)
		return
	} else {
		pr.Note("no entry matches")
	}
	for _, cause := range []func(context.Context) string{s.jsonInText, s.textPayloads, s.otherClock, s.noEventTime, s.noActors} {
		if text := cause(ctx); text != "" {
			pr.Note("%s", text)
		}
	}
}

const (
	// few is how many entries are enough to find an example.
	few = 20
	// sampleSize is the most payloads that a hint reads. The search has read all of them, so a second pass would double its cost.
	sampleSize = 2000
)

// newest returns the newest entry that matches a query and satisfies ok, or nil. It reads at most limit
// entries. It skips the cluster's own entries, which are never imported.
func (s emptySearch) newest(ctx context.Context, q client.ListQuery, limit int, ok func(*client.Entry) bool) *client.Entry {
	q.Reverse = true
	q.PageSize = limit
	for e, err := range s.reader.List(ctx, q) {
		if err != nil {
			break
		}
		if e.Header.Workspace != catalog.SystemWorkspace && (ok == nil || ok(&e)) {
			return &e
		}
		limit--
		if limit == 0 {
			break
		}
	}
	return nil
}

// first returns the first entry of a listing, or nil.
func first(ctx context.Context, r client.Reader, q client.ListQuery) *client.Entry {
	q.PageSize = 1
	for e, err := range r.List(ctx, q) {
		if err == nil {
			return &e
		}
	}
	return nil
}

// within returns the query for a filter in the search's range.
func (s emptySearch) within(f chain.Filter) client.ListQuery {
	return client.ListQuery{Filter: f, From: s.query.From, To: s.query.To}
}

// sample is within, but reads at most sampleSize payloads. Its range ends at the newest entry that satisfies the other conditions.
func (s emptySearch) sample(ctx context.Context, f chain.Filter) (q client.ListQuery, ok bool) {
	q = s.within(f)
	if !f.ReadsPayloads() {
		return q, true
	}
	candidates := s.within(onHeaders(f))
	candidates.Reverse = true
	e := first(ctx, s.reader, candidates)
	if e == nil {
		return q, false
	}
	q.To = e.Sequence + 1
	q.From = max(q.From, q.To-min(q.To, sampleSize))
	return q, true
}

// onHeaders returns a filter without its conditions on payloads.
func onHeaders(f chain.Filter) chain.Filter {
	f.Text = ""
	f.Where = ""
	f.Person = ""
	f.Others = ""
	return f
}

// example returns the newest entry in the sample that matches a filter, or nil.
func (s emptySearch) example(ctx context.Context, f chain.Filter) *client.Entry {
	q, ok := s.sample(ctx, f)
	if !ok {
		return nil
	}
	return s.newest(ctx, q, few, nil)
}

// overlooked returns an entry that satisfies ok, and that a search with another filter may find. Before the sample, only its
// header must match, so say nothing about its payload.
func (s emptySearch) overlooked(ctx context.Context, f chain.Filter, limit int, ok func(*client.Entry) bool) *client.Entry {
	q, exists := s.sample(ctx, f)
	if !exists {
		return nil
	}
	if e := s.newest(ctx, q, limit, ok); e != nil || q.From == s.query.From {
		return e
	}
	return s.newest(ctx, client.ListQuery{Filter: onHeaders(f), From: s.query.From, To: q.From}, limit, ok)
}

// jsonInText explains a path that leads into a string which holds JSON. It adds an example to the node's own hint, which covers
// all entries.
func (s emptySearch) jsonInText(ctx context.Context) string {
	where, err := facts.ParseSearch(s.query.Where)
	if err != nil {
		return ""
	}
	// One search tests all steps of all paths, or as many as fit into a condition.
	f := s.query.Filter
	f.Where = ""
	var tests []*facts.Condition
	var parents [][]string
	for _, name := range where.Reads() {
		steps := strings.Split(strings.TrimPrefix(name, "data."), ".")
		for i, step := range steps {
			text := fmt.Sprintf(`%[1]s.contains('"%[2]s')&&%[1]s.contains('{')`, pathOf(steps[:i]), step)
			if strings.Trim(step, "0123456789") == "" {
				text = pathOf(steps[:i]) + ".startsWith('[')"
			}
			test, err := facts.ParseSearch(text)
			joined := strings.TrimPrefix(f.Where+"||"+text, "||")
			if _, tooLong := facts.ParseSearch(joined); err == nil && tooLong == nil {
				f.Where = joined
				tests = append(tests, test)
				parents = append(parents, steps[:i])
			}
		}
	}
	if tests == nil {
		return ""
	}
	e := s.example(ctx, f)
	for i, test := range tests {
		if e == nil || e.Envelope == nil || !test.Finds(new(facts.Header), e.Envelope.Payload) {
			continue
		}
		path := cli.Visible(pathOf(parents[i]))
		text := fmt.Sprintf("in entry %d, %s is a string that holds JSON, and --where doesn't look into strings: use --text, or %[2]s.contains(\"…\")", e.Sequence, path)
		if len(parents[i]) == 1 {
			text += fmt.Sprintf("\nto make these fields searchable, import CSV with --json-columns %s, or Microsoft 365's with --mapping m365", cli.Visible(cli.Quoted(parents[i])))
		}
		return text
	}
	return ""
}

var plainStep = regexp.MustCompile(`^[A-Za-z_]\w*$`)

// pathOf writes the path of a payload's field as in a condition.
func pathOf(steps []string) string {
	path := "data"
	for _, step := range steps {
		if plainStep.MatchString(step) {
			path += "." + step
		} else {
			path += `["` + step + `"]`
		}
	}
	return path
}

// textPayloads explains a condition on fields that meets lines of text.
func (s emptySearch) textPayloads(ctx context.Context) string {
	f := s.query.Filter
	if where, err := facts.ParseSearch(f.Where); err != nil || len(where.Reads()) == 0 {
		return ""
	}
	f.Where = ""
	e := s.example(ctx, f)
	if e == nil || !strings.HasPrefix(e.Header.Envelope.ContentType, "text/plain") || e.Envelope == nil || json.Valid(e.Envelope.Payload) {
		return ""
	}
	return fmt.Sprintf("entry %d is plain text, which has no fields for --where: use --text, or import such lines with --mapping or --pattern", e.Sequence)
}

// otherClock explains a search by the time of the entry for events that were imported later.
func (s emptySearch) otherClock(ctx context.Context) string {
	f := s.query.Filter
	if f.TimeTo == 0 || f.EventTimeFrom != 0 || f.EventTimeTo != 0 {
		return ""
	}
	f.EventTimeFrom = f.TimeFrom
	f.EventTimeTo = f.TimeTo
	f.TimeFrom = 0
	f.TimeTo = 0
	e := s.overlooked(ctx, f, few, func(e *client.Entry) bool { return e.Header.Time < f.EventTimeFrom || e.Header.Time >= f.EventTimeTo })
	if e == nil {
		return ""
	}
	return fmt.Sprintf("entry %d occurred in this period, but was committed outside it: use --from-event-time and --to-event-time", e.Sequence)
}

// noEventTime explains a search by the time of the event that meets entries without one. Only those that
// were committed after the period can have occurred in it.
func (s emptySearch) noEventTime(ctx context.Context) string {
	f := s.query.Filter
	if f.EventTimeTo == 0 {
		return ""
	}
	f.TimeFrom = max(f.TimeFrom, f.EventTimeTo)
	f.EventTimeFrom = 0
	f.EventTimeTo = 0
	oldest := first(ctx, s.reader, s.within(onHeaders(f)))
	if oldest == nil {
		return ""
	}
	f.EventTimeFrom = oldest.Header.Time // skips imported events: without a time of its own, an event has that of its commit
	e := s.overlooked(ctx, f, 10*few, func(e *client.Entry) bool { return e.Header.ClientTime == 0 })
	if e == nil {
		return ""
	}
	return fmt.Sprintf("entry %d (%s) has no event time, so the time of its commit counts: search such entries with --text or --where\n"+
		"to give records their own time, import them with --mapping or --time-from", e.Sequence, e.Header.Kind)
}
