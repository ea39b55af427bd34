package extract

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/entryjson"
	"github.com/exonode/exonode/chain/origins"
)

// history is what an extract shows about its log's epochs.
type history struct {
	// epochs has those that headers and origins prove.
	epochs map[uint64]epochTimes
	// began is the time of entry 0, or 0 if it is unknown. firstEpoch is that entry's epoch.
	began      int64
	firstEpoch uint64
	// current is the origin's epoch. It is 0 if the origin has none.
	current uint64
	claims  []BreakClaim
}

// epochTimes has the times of the first and the last known entry of an epoch. Both are 0 if there is none.
type epochTimes struct{ first, last int64 }

func newHistory() *history { return &history{epochs: make(map[uint64]epochTimes)} }

func (h *history) add(header *chain.Header) {
	h.widen(header.Epoch, epochTimes{header.Time, header.Time})
	if header.Sequence == 0 {
		h.began = header.Time
		h.firstEpoch = header.Epoch
	}
}

func (h *history) widen(epoch uint64, more epochTimes) {
	times := h.epochs[epoch]
	times.first = earlier(times.first, more.first)
	times.last = max(times.last, more.last)
	h.epochs[epoch] = times
}

// earlier returns the earlier of two times, of which 0 is unknown.
func earlier(a, b int64) int64 { return min(cmp.Or(a, b), cmp.Or(b, a)) }

// end takes what follows the entries.
func (h *history) end(end *End) {
	if end.genesis != nil {
		h.add(end.genesis)
	}
	if _, epoch, ok := origins.Split(end.Note.Checkpoint.Origin); ok {
		h.current = epoch
		h.widen(epoch, epochTimes{})
	}
	h.claims = end.Claims
}

// merge adds what an earlier extract proves. The log must continue that one's.
func (h *history) merge(old *history) {
	for epoch, times := range old.epochs {
		h.widen(epoch, times)
	}
	h.began = cmp.Or(h.began, old.began)
}

// oldest returns the earliest time of any entry, or 0.
func (h *history) oldest() (oldest int64) {
	for _, times := range h.epochs {
		oldest = earlier(oldest, times.first)
	}
	return oldest
}

// known returns the epochs that are proven or claimed, and some more, in ascending order. Each implies its base.
func (h *history) known(more ...uint64) []uint64 {
	named := slices.AppendSeq(slices.Clone(more), maps.Keys(h.epochs))
	for _, c := range h.claims {
		named = append(named, c.From, c.Epoch)
	}
	var all []uint64
	for _, epoch := range named {
		all = append(all, origins.Base(epoch), epoch)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// checkClaims compares the claims with each other, and with the headers and origins.
func (h *history) checkClaims() error {
	known := h.known()
	reached := h.firstEpoch
	for _, c := range h.claims {
		at, _ := slices.BinarySearch(known, c.Epoch)
		last := h.epochs[c.From].last
		first := h.epochs[c.Epoch].first
		keptLess := last != 0 && c.KeptTo < entryjson.Time(last)
		keptMore := first != 0 && c.KeptTo >= entryjson.Time(first)
		backwards := c.Time != "" && c.Time <= c.KeptTo
		problem := ""
		switch {
		case c.From < reached || c.Epoch > h.current || at == 0 || known[at-1] != c.From:
			problem = "epochs"
		case (c.Kind == Restore) != (KindOf(c.Epoch) == Restore):
			problem = "kind"
		case c.KeptTo != "" && (keptLess || keptMore || backwards):
			problem = "times"
		}
		if problem != "" {
			return fmt.Errorf("%w: the log contradicts the %s that it claims for the break into epoch %d", ErrEntry, problem, c.Epoch)
		}
		reached = c.Epoch
	}
	return nil
}

// breaks returns the breaks after an epoch, oldest first. more are further epochs that the log is known to have had.
func (h *history) breaks(since uint64, more ...uint64) []Break {
	known := h.known(more...)
	all := make([]Break, len(known))
	var after, before int64
	for i, epoch := range known {
		all[i] = Break{Epoch: epoch, Kind: KindOf(epoch), After: timeOrEmpty(after)}
		after = cmp.Or(h.epochs[epoch].last, after)
	}
	for i, epoch := range slices.Backward(known) {
		before = cmp.Or(h.epochs[epoch].first, before)
		all[i].Before = timeOrEmpty(before)
	}
	for _, c := range h.claims {
		at, _ := slices.BinarySearch(known, c.Epoch)
		all[at].Claim = &c
	}
	var later []Break
	for i, b := range all {
		if i > 0 && b.Epoch > since { // the ledger may have begun with the lowest epoch
			later = append(later, b)
		}
	}
	return later
}

func timeOrEmpty(time int64) string {
	if time == 0 {
		return ""
	}
	return entryjson.Time(time)
}

// otherEpoch reports whether two origins are those of one ledger's name in different epochs.
func otherEpoch(a, b string) bool {
	name, _, _ := origins.Split(a)
	other, _, _ := origins.Split(b)
	return a != b && name == other
}

// start says when the log began, as far as the extract shows that.
func (h *history) start() string {
	switch oldest := h.oldest(); {
	case h.began != 0:
		return "the extract's log began at " + toSecond(entryjson.Time(h.began))
	case oldest != 0:
		return "the extract shows nothing older than " + toSecond(entryjson.Time(oldest))
	}
	return "the extract doesn't show when its log began"
}

// change says what separates the extract from another epoch of the same name. A ledger that begins anew with the same
// cluster file has the chain ID of the old one, and an epoch like that of a restore.
func (h *history) change(other uint64) string {
	if h.began != 0 && h.firstEpoch > other {
		return "this is another ledger: " + h.start()
	}
	text := describeBreaks(h.breaks(min(other, h.current), other))
	sharesPast := origins.Base(other) == origins.Base(h.current)
	for epoch := range h.epochs {
		sharesPast = sharesPast || other < h.current && origins.Base(epoch) <= other
	}
	if sharesPast {
		return text
	}
	return text + "; or this is another ledger: " + h.start()
}

// OtherLogError means that an extract is of another epoch or ledger than the trust file, or than a previous extract whose
// entries it lacks. It wraps checkpoint.ErrQuorum or ErrPrevious.
type OtherLogError struct {
	// Finding says what separates the two.
	Finding string
	advice  string
	err     error
}

// Error implements error.
func (e *OtherLogError) Error() string { return fmt.Sprintf("%s; %s (%v)", e.Finding, e.advice, e.err) }

// Unwrap returns the error of the check that failed.
func (e *OtherLogError) Unwrap() error { return e.err }

// explainTrust adds the likely cause to the error of a checkpoint that lacks a trust file's signatures.
func (t *review) explainTrust(err error, trust *checkpoint.Policy) error {
	r := &t.result
	switch fit, epoch := origins.Compare(trust, r.Origin); fit {
	case origins.OtherLedger:
		const advice = "if the provider has replaced its ledger, events may have been lost or changed, so ask what happened before you accept new keys"
		return &OtherLogError{origins.Mismatch(trust, r.Origin) + ", and " + t.history.start(), advice, err}
	case origins.OtherEpoch:
		const advice = "a restore looks like a forgery, so keep your trust file, and ask the provider what happened before you accept new keys"
		return &OtherLogError{"the trust file is from another epoch, and going by the unverified extract, " + t.history.change(epoch), advice, err}
	}
	voters := *trust
	voters.Quorum = checkpoint.VotersGroup
	if _, lacks := voters.Verify(r.End.Note); lacks == nil {
		return fmt.Errorf("%w; your outside witnesses have not cosigned it, so ask for an extract from `exonode export --wait witnessed`", err)
	}
	advice := "it has no steps, so if the cluster's keys have changed, ask for a new extract; " + mayBeForged(trust)
	if r.WithSteps {
		advice = "no steps lead to its keys; " + mayBeForged(trust)
	}
	if !namesChain(r.Origin) {
		advice += "; it may also be of another ledger with the same name"
	}
	return fmt.Errorf("%w; %s", err, advice)
}

// namesChain reports whether an origin has the default form, with the chain's ID.
func namesChain(origin string) bool { return strings.HasPrefix(origin, "exonode/") }
