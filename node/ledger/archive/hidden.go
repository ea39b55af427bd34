package archive

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/node/ledger/segments"
)

// If an operator moves a leftover out of a bucket with versions, a delete marker only hides it. Its payloads stay, so
// erasures wait until the operator has deleted its versions. No node deletes them: they may be the only copy of their entries.

const (
	// searchAgain is the shortest pause before a search that has failed, or has found something, is repeated.
	searchAgain = 5 * time.Second
	// searchTimeout limits a whole search, which takes a request per 500 packs.
	searchTimeout = 2 * time.Minute
)

// hiddenSearch looks for hidden payloads after a start, and whenever payloads leave the listing. Only an archive that was
// handed over can have had leftovers, so any other costs no request.
type hiddenSearch struct {
	// listing is the one that the result holds for, or nil.
	listing *Listing
	found   []string
	err     error
	// next is when a search with findings or an error is repeated.
	next time.Time
}

// update returns the names of the hidden objects with payloads.
func (h *hiddenSearch) update(ctx context.Context, b Bucket, listing *Listing) ([]string, error) {
	hider, hides := b.Bucket.(bucket.Hider)
	if !hides || listing.Owners < 2 {
		return nil, nil
	}
	began := time.Now()
	unsettled := len(h.found) > 0 || h.err != nil
	due := h.listing == nil || lostPayloads(h.listing, listing) || unsettled && !began.Before(h.next)
	h.listing = listing
	if !due {
		return h.found, h.err
	}
	ctx, _, stop := limitSilence(ctx, b.Bucket, searchTimeout)
	defer stop()
	hidden, err := hider.Hidden(ctx, b.packFolder())
	h.found = nil
	h.err = nil
	if err != nil {
		h.err = cmp.Or(context.Cause(ctx), err)
	}
	for _, object := range hidden {
		if strings.HasSuffix(object.Name, ".payloads") {
			h.found = append(h.found, object.Name)
		}
	}
	pause := min(listRest*time.Since(began), LongestPause)
	h.next = time.Now().Add(max(searchAgain, pause))
	return h.found, h.err
}

// lostPayloads reports whether a listing lacks an object with payloads that an earlier one had.
func lostPayloads(earlier, later *Listing) bool {
	if earlier == later {
		return false
	}
	listed := make(map[string]bool, len(later.Packs))
	for _, p := range later.Packs {
		listed[p.Payloads.Name] = true
	}
	return slices.ContainsFunc(earlier.Packs, func(p Pack) bool { return p.Payloads.Name != "" && !listed[p.Payloads.Name] })
}

// hiddenLeftovers leaves out the packs that have a stub or are back, since their own checks cover their versions.
func (s *snapshot) hiddenLeftovers() []string {
	if len(s.hidden) == 0 {
		return nil
	}
	checked := map[string]bool{}
	for _, p := range s.packs {
		checked[p.Object(segments.Envelope)] = p.stub != nil || p.Payloads.Name != ""
	}
	return slices.DeleteFunc(slices.Clone(s.hidden), func(name string) bool { return checked[name] })
}

// mayAdviseDeletion reports whether this node knows that the chain needs no hidden leftover. A follower may only be behind.
func (s *snapshot) mayAdviseDeletion() bool { return s.leads && !s.disagrees() }

// hiddenProblem says what to do about hidden leftovers. It returns nil if there are none.
func hiddenProblem(names []string) error {
	if len(names) == 0 {
		return nil
	}
	return fmt.Errorf("the bucket keeps versions of deleted objects, which redactions and sweeps don't reach: %s; "+
		"check that you have saved each object, and then delete all its versions", firstOf(names))
}
