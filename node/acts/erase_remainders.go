package acts

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates/about"
	"github.com/exonode/exonode/node/erasure/erasurereport"
	"github.com/exonode/exonode/node/erasure/spelling"
	"github.com/exonode/exonode/node/nodeapi"
)

// sampledIDs is how many IDs of a source decide whether an ambiguous one is a digest.
const sampledIDs = 4

// remainders counts whom an erasure reaches, and what its entries' headers keep.
type remainders struct {
	acts *Acts
	of   nodeapi.Targets
	// parts are those of the searched names.
	parts spelling.Parts

	counts map[erasurereport.Remainder]int
	others int
	// omitted has the person's entries that aren't targets, and fields the names of the header's fields with a part of the name.
	omitted  map[uint64]bool
	fields   map[string]bool
	subjects map[string]int
	// derives says which sources have digests as IDs.
	derives map[[2]string]bool
}

func (a *Acts) newRemainders(of nodeapi.Targets) (*remainders, error) {
	related, err := a.unredacted(of.Related)
	if err != nil {
		return nil, err
	}
	omitted := make(map[uint64]bool, len(related))
	for _, seq := range related {
		omitted[seq] = true
	}
	return &remainders{
		acts: a, of: of, parts: spelling.NewParts(of.Names), omitted: omitted, fields: map[string]bool{},
		counts: map[erasurereport.Remainder]int{}, subjects: map[string]int{}, derives: map[[2]string]bool{},
	}, nil
}

// add takes a target.
func (r *remainders) add(ctx context.Context, t *target) {
	h := &t.entry.Header
	delete(r.omitted, h.Sequence)
	if subject, ok := r.of.Others[h.Sequence]; ok && t.redaction == 0 { // a held one would go with the rest
		r.others++
		r.subjects[subject]++
	}
	event := *h
	if about.IsRequest(h) { // its own payload keeps the event's ID and source
		event, _ = about.AsOperation(t.entry)
	}
	permanent := h.Permanent()
	r.count(erasurereport.Names, erasurereport.Subject(&permanent) != "" || permanent.Actor() != "" || keepsNames(h))
	r.count(erasurereport.Facts, keepsFacts(h) || slices.ContainsFunc(t.decisions, keepsFacts))
	if len(r.of.Names) > 0 {
		fields := erasurereport.InHeader(r.parts, &event, t.decisions)
		r.count(erasurereport.InHeaders, len(fields) > 0)
		for _, name := range fields {
			r.fields[name] = true
		}
	}
	r.count(erasurereport.DerivedID, r.hasDerivedID(ctx, &event))
}

func (r *remainders) count(which erasurereport.Remainder, applies bool) {
	if applies {
		r.counts[which]++
	}
}

// keepsFacts reports whether an entry's verdict has values from a payload.
func keepsFacts(h *chain.Header) bool {
	if h.Verdict == nil {
		return false
	}
	for _, c := range h.Verdict.Counts {
		if _, value, ok := c.Fact(); ok && value != "" {
			return true
		}
	}
	return false
}

// hasDerivedID reports whether an event's ID may be a digest of its content.
func (r *remainders) hasDerivedID(ctx context.Context, h *chain.Header) bool {
	if form := erasurereport.FormOf(h.Source, h.ID); form != erasurereport.Ambiguous {
		return form == erasurereport.Derived
	}
	key := [2]string{h.Workspace, h.Source}
	if _, known := r.derives[key]; !known {
		r.derives[key] = r.digestsAmong(ctx, h, 0, h.Sequence) || r.digestsAmong(ctx, h, h.Sequence+1, r.acts.chain.View().Head().Size)
	}
	return r.derives[key]
}

// digestsAmong looks for derived IDs among the entries of h's source that are nearest to it. One that can't be read counts as such.
func (r *remainders) digestsAmong(ctx context.Context, h *chain.Header, from, to uint64) bool {
	source := chain.Filter{Workspace: h.Workspace, Source: h.Source}
	backwards := to <= h.Sequence
	seen := 0
	for record, err := range r.acts.chain.Scan(nodeapi.WithBrief(ctx), source, from, to, backwards) {
		other, decodeErr := chain.DecodeHeader(record.Header)
		if err != nil || decodeErr != nil || erasurereport.FormOf(other.Source, other.ID) == erasurereport.Derived {
			return true
		}
		seen++
		if seen == sampledIDs {
			break
		}
	}
	return false
}

// addTo sets the search and the remainders of an erasure whose other fields are complete.
func (r *remainders) addTo(e *api.Erasure) {
	e.Search = api.ErasureSearch{
		Others: r.others, OtherSubjects: len(r.subjects), Omitted: len(r.omitted), Undecided: r.of.Undecided,
		NearMisses: len(r.of.NearMisses), InHeaders: r.counts[erasurereport.InHeaders],
		InFields: erasurereport.FieldList(r.fields), Partial: r.of.Partial,
	}
	common := slices.SortedFunc(maps.Keys(r.subjects), func(a, b string) int {
		return cmp.Or(r.subjects[b]-r.subjects[a], cmp.Compare(a, b))
	})
	e.CommonSubjects = common[:min(len(common), 3)]
	if r.of.Recorded != nil {
		e.Search = *r.of.Recorded
	}
	if r.of.InReason {
		e.Search.InReason = 1
	}
	r.counts[erasurereport.Omitted] = e.Search.Omitted
	r.counts[erasurereport.Undecided] = e.Search.Undecided
	r.counts[erasurereport.NearMisses] = e.Search.NearMisses
	r.counts[erasurereport.InHeaders] = e.Search.InHeaders
	for _, note := range e.Left {
		r.counts[erasurereport.Payloads] += note.Count
	}
	e.Remainders = erasurereport.InChain(r.counts, e.Search.InFields)
	if e.Search.Partial {
		e.Remainders = append(e.Remainders, erasurereport.Unsearched.Uncounted())
	}
	if e.Search.InReason > 0 {
		e.Remainders = append(e.Remainders, erasurereport.InReason.Uncounted())
	}
}
