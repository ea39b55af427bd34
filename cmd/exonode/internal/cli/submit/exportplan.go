package submit

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/seqlist"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/about"
)

// omission is the reason why an exported entry isn't submitted. Its value appears in JSON output.
type omission string

const (
	notOmitted     omission = ""
	omitAct        omission = "act"
	omitSystem     omission = "system"
	omitDecision   omission = "decision"
	omitDenied     omission = "denied"
	omitUnapproved omission = "unapproved"
	omitCall       omission = "call"
	omitErased     omission = "erased"
	omitExpired    omission = "expired"
	omitLost       omission = "lost"
	omitAbsent     omission = "absent"
	omitMissing    omission = "missing"
)

// decisions are the acts that concern one request, permit or review, besides vetoes. They can't be repeated in another history.
var decisions = []string{
	catalog.KindGovernanceApprove, catalog.KindGovernanceReject, catalog.KindGovernanceWithdraw,
	catalog.KindGovernanceRetract, catalog.KindGovernancePermit, catalog.KindGovernanceWarn, catalog.KindGovernanceStart,
	catalog.KindGovernanceForgo, catalog.KindGovernanceReviewClose, catalog.KindChainEmergency,
}

// exportPlan decides what becomes of each entry of an export. Later entries affect earlier ones, so it must see the whole file
// first. It keeps about one bit per redacted entry and per settled request.
type exportPlan struct {
	// extract is set if the file is one. It may withhold a payload, or lack the entry that has removed it.
	extract bool
	// shared is the number of entries that the export's history has in common with the cluster's chain.
	shared uint64
	// settled has the requests whose event was committed or denied.
	settled sequences
	// A payload can still be in the file, although the entries below remove it.
	redacted sequences
	erasures map[uint64]seqlist.List // those in progress, by their sequences
	expiry   *chain.Expiry
	losses   chain.Losses
}

func newExportPlan() *exportPlan {
	return &exportPlan{settled: make(sequences), redacted: make(sequences), erasures: make(map[uint64]seqlist.List)}
}

// sequences is a set, with 64 neighbours in each word.
type sequences map[uint64]uint64

func (s sequences) add(seq uint64)      { s[seq/64] |= 1 << (seq % 64) }
func (s sequences) has(seq uint64) bool { return s[seq/64]&(1<<(seq%64)) != 0 }

// learn takes the file's next entry.
func (p *exportPlan) learn(e *chain.Entry) error {
	h := &e.Header
	if h.Verdict != nil && h.Verdict.Request != 0 {
		p.settled.add(h.Verdict.Request)
	}
	if h.Workspace != catalog.SystemWorkspace {
		return nil
	}
	if e.Envelope == nil {
		return fmt.Errorf("entry %d lacks its payload, which is never erased in the workspace system", h.Sequence)
	}
	if err := p.learnRemoval(e); err != nil {
		return fmt.Errorf("entry %d: %w", h.Sequence, err)
	}
	return nil
}

// learnRemoval takes an act, which may remove payloads.
func (p *exportPlan) learnRemoval(e *chain.Entry) error {
	if target, ok := e.Redacts(); ok {
		p.redacted.add(target)
	}
	switch e.Header.Kind {
	case catalog.KindChainErase:
		var erasure catalog.ChainErase
		if err := json.Unmarshal(e.Envelope.Payload, &erasure); err != nil {
			return err
		}
		list, err := seqlist.Parse(erasure.Entries, e.Header.Sequence)
		if err != nil {
			return err
		}
		p.erasures[e.Header.Sequence] = list
	case catalog.KindChainEraseEnd: // each listed entry has its redaction, or had to stay
		var end catalog.ChainEraseEnd
		if err := json.Unmarshal(e.Envelope.Payload, &end); err != nil {
			return err
		}
		delete(p.erasures, uint64(end.Erasure))
	case catalog.KindChainExpire:
		sweep, err := e.Sweep()
		if err != nil {
			return err
		}
		p.expiry = p.expiry.With(sweep)
	case catalog.KindChainLoss:
		losses, err := e.Losses()
		if err != nil {
			return err
		}
		p.losses = p.losses.With(losses, p.expiry)
	}
	return nil
}

// omission returns the reason to leave an entry out, or notOmitted.
func (p *exportPlan) omission(e *chain.Entry) omission {
	h := &e.Header
	switch {
	case h.Workspace == catalog.SystemWorkspace:
		return p.actOmission(h)
	case gates.IsCall(h.Workspace, h.Kind):
		return omitCall
	case p.erased(h.Sequence):
		return omitErased
	case p.expiry.CoversRecord(&e.Record):
		return omitExpired
	case e.Envelope != nil:
		return notOmitted
	}
	if _, lost := p.losses.Of(h.Sequence, false); lost {
		return omitLost
	}
	if p.extract {
		return omitAbsent
	}
	return omitMissing
}

// actOmission is omission for the workspace system.
func (p *exportPlan) actOmission(h *chain.Header) omission {
	act := gates.ActOf(h.Workspace, h.Kind)
	unknown := act.Kind == "" // a later release may have added it
	byCaller := (unknown || act.By&gates.Caller != 0) && !gates.IsNode(h.Principal)
	switch {
	case about.IsDenial(h):
		return omitDenied
	case about.IsRequest(h) && !p.settled.has(h.Sequence):
		return omitUnapproved
	case h.Sequence < p.shared || !byCaller:
		return omitSystem
	case slices.Contains(decisions, h.Kind) || gates.IsVeto(h.Workspace, h.Kind):
		return omitDecision
	}
	return omitAct
}

func (p *exportPlan) erased(seq uint64) bool {
	for _, list := range p.erasures {
		if list.Has(seq) {
			return true
		}
	}
	return p.redacted.has(seq)
}

// event returns the event of an entry that isn't left out. It keeps only the causes that mean the same entry in the
// cluster's chain. It has no signature, since that is valid only for its principal, chain and causes.
func (p *exportPlan) event(e *chain.Entry) chain.Event {
	h := &e.Header
	sharedCauses, _ := slices.BinarySearch(h.Causes, p.shared)
	ev := chain.Event{
		Workspace:   h.Workspace,
		Source:      h.Source,
		ID:          h.ID,
		Kind:        h.Kind,
		Subject:     h.Subject,
		Payload:     e.Envelope.Payload,
		ContentType: h.Envelope.ContentType,
		DataSchema:  h.Envelope.DataSchema,
		Causes:      h.Causes[:sharedCauses],
		Priority:    h.Priority,
		ClientTime:  h.ClientTime,
		Traceparent: h.Traceparent,
		Extensions:  h.Extensions,
	}
	if h.Verdict != nil {
		ev.DeclaredEffect = h.Verdict.Declared
	}
	return ev
}
