package fsm

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/about"
	"github.com/exonode/exonode/gates/facts"
)

// evaluated returns the event and payload that conditions read for a proposal, whose event is e.
func (p *Proposal) evaluated(e *gates.Event) (*gates.Event, []byte) {
	if p.Arguments == nil {
		return e, p.Payload
	}
	operation := e.About()
	return &operation, p.Arguments
}

// Findings returns the items of the protect list that led to a proposal's verdict, or nil if the policy has been
// amended since.
func (v *View) Findings(p *Proposal, verdict *chain.Verdict) []gates.Finding {
	if verdict == nil || verdict.PolicyHash != v.state.gates.PolicyHash() {
		return nil
	}
	e := v.state.eventToEvaluate(p, 0)
	e.Facts = facts.Of(verdict)
	operation, payload := p.evaluated(&e)
	return v.state.gates.Findings(*operation, payload)
}

// Limits of the calls that wait for their verdict in a replay. A leader proposes the verdict as soon as the
// arguments are in the chain, so only those of interrupted calls stay for long.
const (
	maxCalls     = 4096
	maxCallBytes = 64 << 20
)

// calls has the arguments of the calls whose verdict hasn't come yet, for those who read a chain in order.
type calls struct {
	waiting []call // oldest first
	bytes   int
}

// call is the entry with a call's arguments. They are nil if it is redacted.
type call struct {
	sequence           uint64
	principal, subject string // the subject is that of its permit
	arguments          []byte
}

// follow takes note of an entry, after evaluated has seen it.
func (c *calls) follow(e *chain.Entry) {
	h := &e.Header
	if !gates.IsCall(h.Workspace, h.Kind) {
		if i := c.causeOf(h); i >= 0 && h.Workspace == catalog.SystemWorkspace && h.Verdict != nil {
			c.drop(i)
		}
		return
	}
	kind, subject := about.Called(h.Subject)
	next := call{sequence: h.Sequence, principal: h.Principal, subject: gates.PermitSubject(h.Workspace, kind, h.Source, subject)}
	if e.Envelope != nil {
		next.arguments = bytes.Clone(e.Envelope.Payload)
	}
	c.waiting = append(c.waiting, next)
	c.bytes += len(next.arguments)
	for len(c.waiting) > maxCalls || c.bytes > maxCallBytes {
		c.drop(0)
	}
}

// causeOf returns the position of the call that is an entry's only cause, or -1.
func (c *calls) causeOf(h *chain.Header) int {
	for i := len(c.waiting) - 1; len(h.Causes) == 1 && i >= 0 && c.waiting[i].sequence >= h.Causes[0]; i-- {
		if c.waiting[i].sequence == h.Causes[0] {
			return i
		}
	}
	return -1
}

func (c *calls) drop(i int) {
	c.bytes -= len(c.waiting[i].arguments)
	c.waiting = slices.Delete(c.waiting, i, i+1)
}

// evaluation is what the conditions of a verdict have read. The payload is nil if it isn't at hand.
type evaluation struct {
	event   *gates.Event
	payload []byte
	// redacted is set if the chain had the payload once. It never has that of a denied event, or the data of a
	// permit that needed no approval, unless they belong to a call.
	redacted bool
}

// checkLink returns an error if a permit, or the request for one, shows people the arguments of one entry, while its
// conditions are checked against another, or against none.
func checkLink(entry *chain.Entry, judged subject) error {
	envelope := entry.Envelope
	if judged.state != Sealed {
		envelope = entry.Beside
	}
	if envelope == nil {
		return nil
	}
	if seq, link := gates.CallOf(gates.ArgsOf(envelope.Payload)); link && !slices.Equal(entry.Header.Causes, []uint64{seq}) {
		return fmt.Errorf("it is for the arguments in entry %d, which is not its only cause", seq)
	}
	return nil
}

// evaluated returns what an entry's verdict took its facts and results from. e is the verdict's event.
func (c *calls) evaluated(entry *chain.Entry, judged subject, e *gates.Event, rules uint64) (evaluation, error) {
	h := &entry.Header
	permit := gates.IsPermit(e.Workspace, e.Kind)
	if permit && rules >= gates.CallRules && h.Verdict.Request == 0 { // before, callers could choose any args_hash
		if err := checkLink(entry, judged); err != nil {
			return evaluation{}, err
		}
	}
	if permit && len(h.Causes) > 0 {
		i := c.causeOf(h)
		if i < 0 {
			return evaluation{}, nil
		}
		of := &c.waiting[i]
		operation := e.About()
		if of.principal != e.Principal || of.subject != e.Subject {
			return evaluation{}, fmt.Errorf("its cause, entry %d, has the arguments of another call", of.sequence)
		}
		return evaluation{&operation, of.arguments, of.arguments == nil}, nil
	}
	var envelope *chain.Envelope
	switch {
	case judged.state == Pending:
		envelope = entry.Beside
	case judged.state == Sealed && !permit:
		envelope = entry.Envelope
	default:
		return evaluation{}, nil
	}
	if envelope == nil {
		return evaluation{redacted: true}, nil
	}
	if envelope.Payload == nil {
		return evaluation{event: e, payload: []byte{}}, nil
	}
	return evaluation{event: e, payload: envelope.Payload}, nil
}
