package period

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strconv"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/fsm/verifier"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/about"
)

// signerKinds are the acts that change who signs checkpoints.
var signerKinds = []string{
	catalog.KindChainGenesis, catalog.KindClusterConfig, catalog.KindClusterPeerRemove, catalog.KindClusterPeerKeys,
	catalog.KindChainRotate, catalog.KindChainRecover,
}

// folded are the other acts that the fold or the pages need, although they don't raise the revision. TestEveryAct accounts for the rest.
var folded = []string{
	catalog.KindGovernanceEscalate, catalog.KindChainErase, catalog.KindChainEraseEnd, catalog.KindChainLoss, catalog.KindChainExpireResume,
	catalog.KindClusterPeerAdd, catalog.KindClusterPromote, catalog.KindClusterDemote, catalog.KindClusterPeerState, catalog.KindBootNetwork,
	catalog.KindChainCheckpoint, catalog.KindChainExpire,
}

func acts(kind string) chain.Filter {
	return chain.Filter{Workspace: catalog.SystemWorkspace, Kind: kind}
}

// payloadFields are the fields of acts' payloads that decide which entries a report needs.
type payloadFields struct {
	To, Entries string
	ExpiresAt   int64  `json:"expires_at"`
	Until       int64  `json:"until"`
	TreeSize    uint64 `json:"tree_size"`
}

func payloadFieldsOf(e *chain.Entry) (m payloadFields) {
	if e.Envelope != nil {
		_ = json.Unmarshal(e.Envelope.Payload, &m) // a field that is missing or has another type stays empty
	}
	return m
}

// want asks for entries. It ignores those beyond the chain, such as the one before entry 0.
func (p *Period) want(entries ...uint64) {
	for _, seq := range entries {
		if seq < p.size && !p.has(seq) {
			p.wanted = append(p.wanted, seq)
		}
	}
}

// keep adds an entry, which may be nil or in the period.
func (p *Period) keep(e *chain.Entry, spare bool) {
	if e == nil || p.has(e.Header.Sequence) {
		return
	}
	if a := p.outside[e.Header.Sequence]; a != nil {
		a.spare = a.spare && spare
		return
	}
	p.outside[e.Header.Sequence] = &act{Entry: *e, spare: spare}
	p.follow(e)
}

// ends returns the request that an act ends, the entry that it redacts, or 0.
func ends(e *chain.Entry) uint64 {
	h := &e.Header
	if a := gates.ActOf(h.Workspace, h.Kind); a.Ends() && e.Envelope != nil {
		target, _ := a.Target(e.Envelope.Payload) // the replay reports errors
		return target
	}
	return 0
}

// closes returns the permit or the emergency that an entry uses or gives back, or 0.
func closes(h *chain.Header) uint64 {
	if h.Workspace == catalog.SystemWorkspace && h.Kind == catalog.KindGovernanceForgo {
		permit, _ := strconv.ParseUint(h.Subject, 10, 64) // the replay reports errors
		return permit
	}
	basis := gates.BasisOf(h.Verdict)
	return cmp.Or(basis.Permit, basis.Emergency)
}

// follow notes what an entry of the report needs beside it.
func (p *Period) follow(e *chain.Entry) {
	h := &e.Header
	basis := gates.BasisOf(e.Header.Verdict)
	if h.Verdict != nil && h.Sequence >= p.First {
		p.decided = true
	}
	target, redaction := e.Redacts()
	for _, seq := range []uint64{basis.Request, closes(h), ends(e)} {
		redacted := redaction && seq == target // a redaction may come after a request's end
		if seq != 0 && !redacted {
			p.ended[seq] = cmp.Or(p.ended[seq], h.Sequence)
		}
	}
	if p.has(h.Sequence) && basis.Permit != 0 {
		p.want(basis.Permit)
	}
	if h.Workspace != catalog.SystemWorkspace {
		return
	}
	switch kind := h.Kind; {
	case kind == catalog.KindChainRecover:
		p.want(h.Sequence - 1)
	case gates.IsPermit(h.Workspace, kind), kind == catalog.KindChainEmergency, kind == catalog.KindGovernanceEscalate:
		p.unchecked = append(p.unchecked, e)
	case p.has(h.Sequence):
		if named, err := strconv.ParseUint(h.Subject, 10, 64); err == nil && needsSubject(e) {
			p.want(named)
		}
	}
}

// needsSubject reports whether an act in the period needs the entry whose sequence is its subject.
func needsSubject(e *chain.Entry) bool {
	kind := e.Header.Kind
	return kind == catalog.KindGovernanceStart || kind == catalog.KindGovernanceForgo || redacts(e)
}

// redacts reports whether an act is a redaction, or is about one.
func redacts(e *chain.Entry) bool {
	if e.Header.Kind == chain.RedactKind {
		return true
	}
	if e.Envelope == nil {
		return false
	}
	named, _ := about.Named(e.Envelope.Payload) // an unknown event has no kind
	return named.Kind == chain.RedactKind
}

func (p *Period) readPeriod(ctx context.Context) error {
	return p.all(ctx, chain.Filter{}, p.First, p.End, func(e *chain.Entry) {
		p.follow(e)
		p.id = e.Header.ChainID
		p.named = p.named || e.Header.ErasableNames
		if e.Lacks() {
			p.absent[e.Header.Sequence], _, _ = chain.ErasableOf(&e.Record) // the verifier reports errors
		}
	})
}

// readActs reads the acts that every report needs.
func (p *Period) readActs(ctx context.Context) error {
	var changes, sizes []uint64 // the acts that change signers, and the sizes of checkpoints
	for _, a := range gates.Acts() {
		if !a.Bumps && !slices.Contains(signerKinds, a.Kind) && !slices.Contains(folded, a.Kind) {
			continue
		}
		err := p.all(ctx, acts(a.Kind), 0, p.size, func(e *chain.Entry) {
			sweep, _ := e.Sweep() // the verifier reports errors
			losses, _ := e.Losses()
			isCheckpoint := a.Kind == catalog.KindChainCheckpoint
			switch {
			case losses != nil:
				p.losses = append(p.losses, losses...)
			case sweep != nil:
				p.expiry = p.expiry.With(sweep)
			case slices.Contains(signerKinds, a.Kind):
				changes = append(changes, e.Header.Sequence)
			case isCheckpoint:
				sizes = append(sizes, payloadFieldsOf(e).TreeSize)
			}
			if a.Kind != catalog.KindClusterPeerState || payloadFieldsOf(e).To == "replaced" {
				spare := sweep != nil || isCheckpoint
				p.keep(e, spare)
			}
		})
		if err != nil {
			return err
		}
	}
	// To follow the signers, a verifier needs the root of the first checkpoint that covers each change. The tree's last entry gives it.
	for _, seq := range changes {
		if i := slices.IndexFunc(sizes, func(size uint64) bool { return size > seq }); i >= 0 {
			p.confirming[sizes[i]] = true
			p.want(sizes[i] - 1)
		}
	}
	return nil
}

// readPermits reads the permits that were still valid and unused when the period began.
func (p *Period) readPermits(ctx context.Context) error {
	open := make(map[uint64]*chain.Entry)
	closers := make(map[chain.Filter][]uint64) // the sorts of entry that may close them
	for _, kind := range []string{catalog.KindGovernancePermit, catalog.KindGovernanceWarn} {
		recent := acts(kind)
		recent.TimeFrom = max(p.from-int64(gates.MaxPermitTime), 1)
		err := p.all(ctx, recent, 0, p.First, func(e *chain.Entry) {
			h := &e.Header
			mayBeValid := verifier.Private(h) || payloadFieldsOf(e).ExpiresAt >= p.from // an approval moves the deadline
			if !mayBeValid {
				return
			}
			open[h.Sequence] = e
			operation := about.Permitted(h.Subject)
			reports := chain.Filter{Workspace: operation.Workspace, Kind: operation.Kind}
			for _, f := range []chain.Filter{reports, acts(catalog.KindGovernanceForgo)} {
				closers[f] = append(closers[f], h.Sequence)
			}
		})
		if err != nil {
			return err
		}
	}
	for f, permits := range closers {
		left := near * len(permits)
		err := p.each(ctx, f, slices.Min(permits), p.First, min(left, longPage), func(e *chain.Entry) bool {
			delete(open, closes(&e.Header))
			left--
			return left > 0
		})
		if err != nil {
			return err
		}
	}
	for _, seq := range slices.Sorted(maps.Keys(open)) {
		closer, err := p.closer(ctx, seq, p.First)
		if err != nil {
			return err
		}
		if closer == nil {
			p.keep(open[seq], false)
		}
	}
	return nil
}

// closer returns the entry before end that closes a permit or an emergency, or nil.
func (p *Period) closer(ctx context.Context, permit, end uint64) (*chain.Entry, error) {
	effects := chain.Filter{Cause: permit, HasCause: true}
	closesIt := func(e *chain.Entry) bool { return closes(&e.Header) == permit }
	return p.first(ctx, effects, permit+1, end, closesIt)
}

// readVerdict finds a later verdict if the report has none in or after the period. Its revision counts the earlier acts.
func (p *Period) readVerdict(ctx context.Context) error {
	for _, d := range []chain.Decision{chain.Permit, chain.Warn, chain.Deny} { // the other decisions are in acts that the report has
		if p.decided || p.First == 0 {
			break
		}
		e, err := p.first(ctx, chain.Filter{Verdict: d}, p.End, p.size, nil)
		if err != nil {
			return err
		}
		p.keep(e, false)
	}
	return nil
}

// readRedactions finds the redactions of the period's payloads. It needs none for a payload that has expired.
// Redactions come in runs, so it looks one up, and reads on until many in a row are about other entries.
func (p *Period) readRedactions(ctx context.Context) error {
	open := make(map[uint64]bool)
	lost := make(map[uint64]bool)
	for seq, e := range p.absent {
		if _, ok := p.losses.Of(seq, false); ok { // a redaction may have come first
			open[seq] = true
			lost[seq] = true
		} else if !p.expiry.Covers(e) {
			open[seq] = true
		}
	}
	scannedAll := false
	if len(lost) > 0 { // most of them have no redaction, which one scan can show
		var err error
		scannedAll, err = p.scanRedactions(ctx, open, p.First, near*len(lost))
		if err != nil {
			return err
		}
	}
	for _, seq := range slices.Sorted(maps.Keys(open)) {
		if open[seq] && !scannedAll {
			if err := p.findRedaction(ctx, open, seq); err != nil {
				return err
			}
		}
		if open[seq] && !lost[seq] {
			return ErasedError(seq)
		}
	}
	return nil
}

// findRedaction looks up the redaction of an entry. If there is one, it scans the redactions from there on.
func (p *Period) findRedaction(ctx context.Context, open map[uint64]bool, seq uint64) error {
	f := acts(chain.RedactKind)
	f.Subject = strconv.FormatUint(seq, 10)
	e, err := p.first(ctx, f, seq, p.size, nil)
	if e == nil {
		return err
	}
	_, err = p.scanRedactions(ctx, open, e.Header.Sequence, redactionPage)
	return err
}

// scanRedactions keeps the redactions of the entries in open, and deletes those entries from it. It gives up after
// maxMisses other redactions in a row. It reports whether it finished without giving up.
func (p *Period) scanRedactions(ctx context.Context, open map[uint64]bool, from uint64, maxMisses int) (finished bool, _ error) {
	misses := 0
	err := p.each(ctx, acts(chain.RedactKind), from, p.size, redactionPage, func(e *chain.Entry) bool {
		misses++
		if target, ok := e.Redacts(); ok && open[target] {
			misses = 0
			delete(open, target)
			p.keep(e, false)
		}
		return len(open) > 0 && misses < maxMisses
	})
	return misses < maxMisses, err
}

// complete adds entries until the report has all that its entries need.
func (p *Period) complete(ctx context.Context) error {
	for len(p.wanted)+len(p.unchecked) > 0 {
		unchecked := p.unchecked
		p.unchecked = nil
		for _, e := range unchecked {
			if err := p.readEnd(ctx, e); err != nil {
				return err
			}
		}
		if err := p.readWanted(ctx); err != nil {
			return err
		}
	}
	return nil
}

// readEnd finds the entry that ended a request, a permit or an emergency.
func (p *Period) readEnd(ctx context.Context, e *chain.Entry) error {
	h := &e.Header
	seq := h.Sequence
	permit := gates.IsPermit(h.Workspace, h.Kind)
	withheld := permit && verifier.Private(h)
	if withheld {
		p.want(seq-1, seq+1) // withheld permits must fill their gap
	}
	if h.Kind == catalog.KindGovernanceEscalate {
		return p.readDecision(ctx, e)
	}
	afterPeriod := permit && seq >= p.End
	expiredBefore := withheld && h.Time < p.from-int64(gates.MaxPermitTime)
	if p.ended[seq] != 0 || afterPeriod || expiredBefore {
		return nil
	}
	end, err := p.closer(ctx, seq, p.size)
	p.keep(end, false)
	return err
}

// readDecision finds the entry that ended a request.
func (p *Period) readDecision(ctx context.Context, e *chain.Entry) error {
	seq := e.Header.Sequence
	end := p.ended[seq]
	pendingInPeriod := seq < p.End && (end == 0 || end >= p.First)
	if target, err := strconv.ParseUint(e.Header.Subject, 10, 64); err == nil && pendingInPeriod && redacts(e) {
		p.want(target) // the pages describe it
	}
	if end != 0 {
		return nil
	}
	key, err := fsm.KeyOf(&e.Record)
	if err != nil {
		return err
	}
	end, err = p.src.Decision(ctx, seq, key)
	if end > seq {
		p.want(end)
	}
	return err
}

// readWanted reads the wanted entries. It reads those that are close to each other in one scan.
func (p *Period) readWanted(ctx context.Context) error {
	slices.Sort(p.wanted)
	var list []uint64
	for _, seq := range slices.Compact(p.wanted) {
		if a := p.outside[seq]; a != nil {
			a.spare = false
		} else {
			list = append(list, seq)
		}
	}
	p.wanted = nil
	for len(list) > 0 {
		n := 1
		for n < len(list) && list[n]-list[n-1] <= near {
			n++
		}
		err := p.all(ctx, chain.Filter{}, list[0], list[n-1]+1, func(e *chain.Entry) {
			if _, wanted := slices.BinarySearch(list, e.Header.Sequence); wanted {
				p.keep(e, false)
			}
		})
		if err != nil {
			return err
		}
		list = list[n:]
	}
	return nil
}
