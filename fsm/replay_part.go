package fsm

import (
	"math"
	"slices"
	"strconv"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/about"
)

// part is what a Replay of a chain with gaps keeps.
type part struct {
	first, end uint64
	// since is the time of the entry before first. The meter knows every later entry.
	since int64
	// withheld has the unused permits whose payload is withheld, as far as their headers describe them.
	withheld map[uint64]*gates.OpenPermit
}

// Limit lets a new Replay take a chain with gaps. It checks the entries from first up to end, which must all come. It only
// folds the others, and compares the revision in their verdicts with its own. That reveals a missing act that raises the
// revision. A permit may lack its payload.
func (r *Replay) Limit(first, end uint64) {
	r.part = &part{first: first, end: end, withheld: make(map[uint64]*gates.OpenPermit)}
}

// contains reports whether an entry is one of those to check in full.
func (p *part) contains(seq uint64) bool { return p.first <= seq && seq < p.end }

// checkRevision returns an error if the revision in an entry's verdict shows that an earlier act is missing.
func (r *Replay) checkRevision(h *chain.Header) error {
	counted := r.state.gates.Revision()
	if h.Verdict == nil || h.Verdict.Revision == counted {
		return nil
	}
	return replayError("entry %d has a verdict of revision %d, but the acts before it lead to revision %d: "+
		"an earlier change of rules or access is missing",
		h.Sequence, h.Verdict.Revision, counted)
}

// foldOutside folds an entry before or after the part, without checking it.
func (r *Replay) foldOutside(e *chain.Entry, judged subject) error {
	h := &e.Header
	if h.Sequence < r.part.first {
		r.part.since = h.Time
	} else if err := r.dropPermits(); err != nil {
		return err
	}
	if err := r.foldPart(fact{header: h, hash: e.Hash, payload: payloadIn(e), owner: r.owner}); err != nil {
		return err
	}
	r.suspension = nil
	r.time = h.Time
	r.follow(h, judged)
	return nil
}

// dropPermits closes the permits of operations. After the part, the entries that close them may be missing.
func (r *Replay) dropPermits() (err error) {
	for _, p := range r.state.gates.Permits() {
		if p.Emergency {
			continue
		}
		r.state.gates, err = r.state.gates.Fold(gates.Fact{Basis: gates.Basis{Permit: p.Sequence}})
		if err != nil {
			return err
		}
	}
	return nil
}

// foldPart folds an entry. If the chain has gaps, the state may lack the permit that the entry needs.
func (r *Replay) foldPart(f fact) error {
	if r.part == nil {
		_, err := r.state.fold(f)
		return err
	}
	h := f.header
	if isOfTally(h) { // earlier tallies may be in a gap, and nothing else depends on them
		return nil
	}
	permit := gates.BasisOf(h.Verdict).Permit
	starts := isAct(h, catalog.KindGovernanceStart)
	if starts || isAct(h, catalog.KindGovernanceForgo) {
		permit, _ = strconv.ParseUint(h.Subject, 10, 64)
	}
	if r.lacksPermit(h, permit) {
		if !starts {
			delete(r.part.withheld, permit)
		}
		return nil
	}
	asWithheld := f.payload == nil || h.Sequence >= r.part.end
	if asWithheld && gates.IsPermit(h.Workspace, h.Kind) {
		r.part.withhold(h)
		// With this header, the entry only uses up its basis.
		f.header = &chain.Header{Sequence: h.Sequence, Time: h.Time, Principal: h.Principal, Verdict: h.Verdict}
	}
	_, err := r.state.fold(f)
	return err
}

// lacksPermit reports whether the state lacks the permit that an entry names, because it is withheld or in a gap.
func (r *Replay) lacksPermit(h *chain.Header, permit uint64) bool {
	withheld := r.part.withheld[permit]
	if withheld != nil && withheld.Principal == h.Principal {
		return true
	}
	return permit != 0 && !r.part.contains(h.Sequence) && r.state.gates.Permit(permit) == nil
}

// withhold remembers a permit as far as its header describes it.
func (p *part) withhold(h *chain.Header) {
	operation := about.Permitted(h.Subject)
	p.withheld[h.Sequence] = &gates.OpenPermit{
		Sequence:  h.Sequence,
		Principal: h.Principal,
		Workspace: operation.Workspace,
		Source:    operation.Source,
		Kind:      operation.Kind,
		Subject:   operation.Subject,
	}
}

// withheldPermit returns a permit without a payload if it fits an event, or nil. Its arguments and its deadline are unknown.
func (p *part) withheldPermit(v *chain.Verdict, e *gates.Event) *gates.OpenPermit {
	open := p.withheld[v.Permit]
	if open == nil || open.Principal != e.Principal {
		return nil
	}
	sameSubject := open.Subject == e.Subject || e.WithoutSubject != nil
	sameOperation := open.Workspace == e.Workspace && open.Source == e.Source && open.Kind == e.Kind && sameSubject
	if !sameOperation {
		return nil
	}
	open.Expires = math.MaxInt64
	if slices.Contains(v.Reasons, gates.ReasonPermitExpired) {
		open.Expires = 0
	}
	return open
}

// stateFor returns the state in which to evaluate an entry's verdict again.
func (r *Replay) stateFor(h *chain.Header) *gates.State {
	if r.part != nil && r.part.first > 0 {
		if s, given := r.state.gates.Given(h.Verdict.Counts, r.part.since, h.Time); given {
			r.report.Given++
			return &s
		}
	}
	return &r.state.gates
}
