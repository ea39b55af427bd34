package deletion

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/guarded"
	"github.com/exonode/exonode/node/server/internal/limit"
	"github.com/exonode/exonode/node/server/internal/visibility"
)

const (
	// holdCountTime limits the count for all holds of one answer. The search for causes gets half as much again.
	holdCountTime = 2 * time.Second
	// holdSample is how many of the newest entries supply the names that a mistyped one is compared with.
	holdSample = 20_000
)

// holdCount counts the entries that holds cover, and that a caller may read. It shows no entry, so it logs no read.
type holdCount struct {
	reader *guarded.Reader
	v      visibility.Visibility
	size   uint64
	// workspaces and sources are those of the sample, once it has been read.
	workspaces, sources []string
}

// countedHold is a hold with its count so far.
type countedHold struct {
	*gates.Hold
	*exonodev1.HoldCoverage
}

// markInexact notes why the hold may cover more entries than were counted.
func (h countedHold) markInexact(why string) {
	h.Exact = false
	h.Limit = why
}

// holdScan is the rest of a scan, newest first, since older entries may be in a slow archive.
type holdScan struct {
	filter chain.Filter
	to     uint64
	holds  []countedHold
	// index is set if the hold covers all events that match the filter, and the caller may read them.
	index EventCounter
}

func filterOf(h *gates.Hold) chain.Filter {
	return chain.Filter{Workspace: h.Workspace, Source: h.Source, Kind: h.Kind, TimeFrom: h.From, TimeTo: h.To}
}

// coverage returns what each hold covers. It never fails: a count that is cut short says so.
func (s *Service) coverage(ctx context.Context, list ...gates.Hold) (all []*exonodev1.HoldCoverage) {
	var counts []countedHold
	for i, h := range list {
		// A list needs no count: callers who see the hold may read the list in its entry.
		all = append(all, &exonodev1.HoldCoverage{Entries: uint64(h.Listed), Exact: true})
		if h.Listed == 0 {
			counts = append(counts, countedHold{Hold: &list[i], HoldCoverage: all[i]})
		}
	}
	if len(counts) == 0 {
		return all
	}
	limit := min(holdCountTime, limit.AnswerWithin(ctx, 2*holdCountTime)/2)
	ctx, v := s.Reader.Fix(ctx)
	c := holdCount{reader: s.Reader, v: v, size: s.Reader.View().Head().Size}
	scans := c.scansFor(counts, s.Counter)
	c.run(ctx, scans, time.Now().Add(limit))

	ctx, cancel := context.WithTimeout(ctx, limit/2)
	defer cancel()
	for _, h := range counts {
		readsAll := c.v.Covers(filterOf(h.Hold)) && c.v.Docket()
		if !readsAll { // this replaces other limits, which would reveal hidden entries
			h.markInexact("you may not read all entries that it could cover; an auditor can run `exonode hold list`")
		}
		if h.Entries == 0 {
			h.Warning = c.warning(ctx, h)
		}
	}
	return all
}

// scansFor returns the scans that find what holds cover: requests, events, and the arguments of calls.
func (c *holdCount) scansFor(counts []countedHold, index EventCounter) []*holdScan {
	// One scan of the requests serves all holds, since no index has their events.
	requests := chain.Filter{Workspace: catalog.SystemWorkspace, Kind: catalog.KindGovernanceEscalate}
	scans := []*holdScan{{filter: requests, to: c.size, holds: counts}}
	for _, h := range counts {
		f := filterOf(h.Hold)
		if f.Workspace == catalog.SystemWorkspace {
			continue
		}
		events := &holdScan{filter: f, to: c.size, holds: []countedHold{h}}
		if c.v.Covers(f) {
			events.index = index
		}
		scans = append(scans, events)
		if !f.MatchKind(catalog.KindGovernanceCall) {
			f.Kind = catalog.KindGovernanceCall
			scans = append(scans, &holdScan{filter: f, to: c.size, holds: []countedHold{h}})
		}
	}
	return scans
}

// run gives the scans equal turns until a time, so that a long or hanging one doesn't starve the others.
func (c *holdCount) run(ctx context.Context, scans []*holdScan, due time.Time) {
	for len(scans) > 0 {
		left := time.Until(due)
		share := max(left/time.Duration(len(scans)), time.Millisecond/2)
		s := scans[0]
		scans = scans[1:]
		if left <= 0 || ctx.Err() != nil {
			s.abandon("the count ran out of time")
			continue
		}
		turn, cancel := context.WithTimeout(ctx, share)
		err := c.advance(turn, s)
		turnOver := turn.Err() != nil || errors.Is(err, context.DeadlineExceeded)
		cancel()
		switch {
		case err == nil: // the scan is complete
		case turnOver:
			scans = append(scans, s)
		default:
			s.abandon("some entries can't be read; see `exonode status`")
		}
	}
}

// abandon notes in the scan's holds why it can't finish.
func (s *holdScan) abandon(why string) {
	for _, h := range s.holds {
		h.markInexact(why)
	}
}

// advance continues a scan. Unless the index can answer, the rule that enforces holds decides about each entry.
func (c *holdCount) advance(ctx context.Context, s *holdScan) error {
	if s.index != nil {
		n, rest, err := s.index.CountEvents(ctx, s.filter, s.to)
		s.holds[0].Entries += n
		s.to = rest
		return err
	}
	for target, err := range c.reader.HoldTargets(ctx, s.filter, s.to, s.filter.Workspace == catalog.SystemWorkspace) {
		if i, ok := errors.AsType[*nodeapi.Interrupted](err); ok {
			s.to = i.Next
		}
		if err := cmp.Or(err, target.Err); err != nil {
			return err
		}
		for _, h := range s.holds {
			covered := func(n gates.Scope) bool { return h.Covers(n.Workspace, n.Source, n.Kind, target.Time) }
			if slices.ContainsFunc(target.Names, covered) {
				h.Entries++
			}
		}
		s.to = target.Sequence
	}
	return nil
}

// warning says that no entry was found for a hold, and gives the likely cause. It returns "" if the count only ended
// too early.
func (c *holdCount) warning(ctx context.Context, h countedHold) string {
	text := "it covers no entry yet"
	if !h.Exact {
		text = "it may cover no entry"
	}
	f := filterOf(h.Hold)
	timeless := f
	timeless.TimeFrom = 0
	timeless.TimeTo = 0
	occurred := timeless
	occurred.EventTimeFrom = h.From
	occurred.EventTimeTo = h.To
	const period = "a hold's period means the time of the commit, not the event's own time"
	switch {
	case strings.ContainsAny(h.Source, "*?"):
		return text + ": a hold's source must match exactly, and takes no pattern"
	case !h.Exact && c.mayExist(ctx, f):
		return ""
	case h.Workspace == catalog.SystemWorkspace:
		return text + ": in workspace system, only requests can be held, and all other entries are permanent"
	case f != timeless && c.finds(ctx, occurred):
		return text + ": " + period + ", and the events that occurred then were committed at another time"
	case f != timeless && c.finds(ctx, timeless):
		return text + ": the matching entries were committed outside its period; " + period
	}
	if c.workspaces == nil {
		c.sample(ctx)
	}
	if h.Workspace != "" && c.isUnused(ctx, h.Workspace, c.workspaces, chain.Filter{Workspace: h.Workspace}) {
		return typoWarning(text, "workspace", h.Workspace, c.workspaces)
	}
	if h.Source != "" && c.isUnused(ctx, h.Source, c.sources, chain.Filter{Source: h.Source}) {
		return typoWarning(text, "source", h.Source, c.sources)
	}
	if !h.Exact { // a correct hold would get the same warning
		return ""
	}
	return text + ": check its workspace, source and kind, which must all match"
}

// isUnused reports whether no event has a workspace or source. known has those of the sample, and f selects the name.
func (c *holdCount) isUnused(ctx context.Context, name string, known []string, f chain.Filter) bool {
	if len(known) == 0 || slices.Contains(known, name) {
		return false
	}
	return !c.mayExist(ctx, f)
}

// typoWarning adds to a warning that a hold's workspace or source may be mistyped.
func typoWarning(text, field, name string, known []string) string {
	return fmt.Sprintf("%s: found none with the %s %q; the nearest is %q", text, field, name, gates.Nearest(name, known))
}

// visit passes the events that match a filter, and that the caller may see, to more until that returns false. It looks
// at no more than holdSample entries, newest first, and stops at an error.
func (c *holdCount) visit(ctx context.Context, f chain.Filter, more func(*guarded.HoldTarget) bool) {
	if ctx.Err() != nil {
		return
	}
	seen := 0
	for target, err := range c.reader.HoldTargets(ctx, f, c.size, false) {
		seen++
		if err != nil || seen > holdSample {
			return
		}
		if target.Names == nil {
			continue
		}
		if !more(&target) {
			return
		}
	}
}

// finds reports whether visit finds an event that matches a filter.
func (c *holdCount) finds(ctx context.Context, f chain.Filter) (found bool) {
	c.visit(ctx, f, func(*guarded.HoldTarget) bool {
		found = true
		return false
	})
	return found
}

// mayExist is like finds, but also true if the time ran out.
func (c *holdCount) mayExist(ctx context.Context, f chain.Filter) bool {
	found := c.finds(ctx, f)
	return found || ctx.Err() != nil
}

// sample collects the workspaces and sources of the newest events.
func (c *holdCount) sample(ctx context.Context) {
	workspaces := []string{}
	sources := []string{}
	c.visit(ctx, chain.Filter{}, func(h *guarded.HoldTarget) bool {
		workspaces = append(workspaces, h.Workspace)
		sources = append(sources, h.Source)
		return true
	})
	slices.Sort(workspaces)
	slices.Sort(sources)
	c.workspaces = slices.Compact(workspaces)
	c.sources = slices.Compact(sources)
}
