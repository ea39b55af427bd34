package gates

import (
	"maps"
	"slices"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/internal/statecodec"
)

// Limit names a limit that the state approaches over time.
type Limit string

// The limits. Those that end in Each apply to one principal.
const (
	LimitTokens       Limit = "tokens"
	LimitTokensEach   Limit = "tokens of a scoped operator"
	LimitSessions     Limit = "sessions"
	LimitGrants       Limit = "grants"
	LimitGrantsEach   Limit = "grants of a scoped operator"
	LimitKeys         Limit = "keys"
	LimitKeysEach     Limit = "keys of a principal"
	LimitSuspensions  Limit = "suspensions"
	LimitRequests     Limit = "pending requests"
	LimitRequestsEach Limit = "pending requests of a principal"
	LimitPermits      Limit = "open permits"
	LimitPermitsEach  Limit = "open permits of a principal"
	LimitHolds        Limit = "legal holds"
	LimitListed       Limit = "entries that holds list"
	LimitKeptEntries  Limit = "entries in kept sweeps"
	LimitKeptBytes    Limit = "bytes of kept sweeps"
	LimitKinds        Limit = "registered kinds"
	LimitSchemaBytes  Limit = "bytes of schemas"
	LimitLostRanges   Limit = "lost ranges"
)

// Amount is how much of a limit is used. If judges may go beyond a limit, Max is what applies to everyone else.
type Amount struct {
	Limit Limit
	// Principal is set if the limit applies to one principal.
	Principal string
	Used, Max int
}

// Amounts returns the use of all limits at a time, in Unix nanoseconds. Expired tokens and permits don't count, since
// the cluster makes room in their place.
func (s State) Amounts(now int64) []Amount {
	return slices.Concat(s.peopleAmounts(now), s.docketAmounts(now), s.holdAmounts(), s.catalogAmounts(),
		[]Amount{{Limit: LimitLostRanges, Used: len(s.losses), Max: maxLosses}})
}

func (s *State) peopleAmounts(now int64) []Amount {
	var tokens, sessions int
	issued := make(map[string]int)
	for i := range s.people.tokens {
		t := &s.people.tokens[i]
		if !t.good(now) {
			continue
		}
		tokens++
		issued[t.By]++
		if t.IsSession() {
			sessions++
		}
	}
	granted := make(map[string]int)
	for _, g := range s.people.grants {
		granted[g.By]++
	}
	isNotScoped := func(by string, _ int) bool { return !s.people.Has(by, Operator) || s.gives(by, Scope{}) }
	maps.DeleteFunc(issued, isNotScoped)
	maps.DeleteFunc(granted, isNotScoped)
	keys := make(map[string]int)
	for _, k := range s.people.keys {
		keys[k.Principal]++
	}
	overall := []Amount{
		{Limit: LimitTokens, Used: tokens, Max: MaxTokens},
		{Limit: LimitSessions, Used: sessions, Max: MaxSessions},
		{Limit: LimitGrants, Used: len(s.people.grants), Max: MaxGrants},
		{Limit: LimitKeys, Used: len(s.people.keys), Max: MaxKeysAlone},
		{Limit: LimitSuspensions, Used: len(s.Suspensions()), Max: MaxSuspensions},
	}
	return slices.Concat(overall, each(LimitTokensEach, issued, MaxScoped), each(LimitGrantsEach, granted, MaxScoped), each(LimitKeysEach, keys, MaxKeysEach))
}

// docketAmounts counts requests by their fullest room.
func (s *State) docketAmounts(now int64) []Amount {
	type place struct {
		room  room
		actor string
	}
	var inRoom [rooms]int
	inPlace := make(map[place]int)
	requests := make(map[string]int)
	for _, r := range s.docket.requests {
		at := place{roomOf(r.Workspace, r.Kind), r.Actor}
		inRoom[at.room]++
		inPlace[at]++
		requests[r.Actor] = max(requests[r.Actor], inPlace[at])
	}
	open := 0
	permits := make(map[string]int)
	for _, p := range s.docket.permits {
		if !p.Emergency && p.Expires > now {
			open++
			permits[p.Principal]++
		}
	}
	overall := []Amount{
		{Limit: LimitRequests, Used: slices.Max(inRoom[:]), Max: MaxOpen},
		{Limit: LimitPermits, Used: open, Max: MaxOpen},
	}
	if s.Open() {
		return overall
	}
	return slices.Concat(overall, each(LimitRequestsEach, requests, MaxOpenEach), each(LimitPermitsEach, permits, MaxOpenEach))
}

func (s *State) holdAmounts() []Amount {
	holds := Amount{Limit: LimitHolds, Used: len(s.legalHolds), Max: MaxOperatorsHolds}
	listed := Amount{Limit: LimitListed, Max: MaxOperatorsListed}
	if s.Open() { // every caller is a judge
		holds.Max = MaxHolds
		listed.Max = MaxListed
	}
	for _, l := range s.heldLists {
		listed.Used += len(l.entries)
	}
	entries := Amount{Limit: LimitKeptEntries, Max: maxKeptOpen}
	bytes := Amount{Limit: LimitKeptBytes, Max: maxKeptBytes}
	if s.retention.listed {
		entries.Used, bytes.Used = s.retention.kept()
	}
	return []Amount{holds, listed, entries, bytes}
}

// kept returns the number of open entries in the state's sweeps, and the size of their encoding.
func (r *retention) kept() (open, size int) {
	for _, sweep := range r.expiry.Sweeps() {
		open += len(sweep.Open)
	}
	return open, len(statecodec.Encode(nil, statecodec.Compact, r.code))
}

func (s *State) catalogAmounts() []Amount {
	kinds := Amount{Limit: LimitKinds, Max: catalog.MaxAdditions}
	schemas := Amount{Limit: LimitSchemaBytes, Max: catalog.MaxSchemas}
	for _, a := range s.catalog.Additions() {
		kinds.Used++
		schemas.Used += len(a.Schema)
	}
	return []Amount{kinds, schemas}
}

// each returns an amount for each principal, sorted by name.
func each(limit Limit, used map[string]int, most int) (list []Amount) {
	for _, principal := range slices.Sorted(maps.Keys(used)) {
		list = append(list, Amount{Limit: limit, Principal: principal, Used: used[principal], Max: most})
	}
	return list
}
