package auditreport

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/operations"
)

// caveats finds where a report's lists claim more approval than the chain shows. From Format5 on, the texts are among
// a report's verified bytes. That includes the problems from operations.Gaps, which TestCaveatsAreFrozen compares.
type caveats struct {
	// policy is the hash of the latest policy whose gaps are in gaps.
	policy [32]byte
	gaps   []string
	// started counts the operations that started permits allow, and that no record has claimed yet.
	started map[attempt]int
	// latest has the resource of each attempt's latest record, since a repeated command can record it again.
	latest      map[attempt]string
	unpermitted []string
	// unused has the period's approved requests, by their permits, while those have no outcome.
	unused map[uint64]uint64
}

// attempt is a principal's use of a guarded operation.
type attempt struct{ principal, name string }

func newCaveats() *caveats {
	return &caveats{started: make(map[attempt]int), latest: make(map[attempt]string), unused: make(map[uint64]uint64)}
}

// noteCaveats processes an entry, after govern.
func (c *collector) noteCaveats(e *chain.Entry) {
	h := &e.Header
	inPeriod := c.has(h.Sequence)
	if h.Verdict != nil && h.Verdict.Permit != 0 {
		delete(c.caveats.unused, h.Verdict.Permit)
	}
	if h.Workspace != catalog.SystemWorkspace {
		return
	}
	if seq, ok := givenBack(h); ok && c.format.fifth {
		delete(c.caveats.unused, seq)
	}
	if inPeriod {
		c.caveats.noteGaps(c.state.View().Gates())
	}
	isPermit := gates.IsPermit(h.Workspace, h.Kind) && h.Verdict != nil
	switch {
	case isPermit && h.Verdict.Request == 0: // it has no separate start
		c.caveats.start(c.permits[h.Sequence])
	case isPermit && inPeriod:
		c.caveats.unused[h.Sequence] = h.Verdict.Request
	case h.Kind == catalog.KindGovernanceStart:
		for _, seq := range h.Causes {
			c.caveats.start(c.permits[seq])
		}
	case h.Kind == catalog.KindAuthDecision:
		if text := c.caveats.perform(e, c.before.Policy()); text != "" && inPeriod {
			c.caveats.unpermitted = append(c.caveats.unpermitted, text)
		}
	}
}

func (x *caveats) noteGaps(s gates.State) {
	if s.Policy() == nil || s.PolicyHash() == x.policy {
		return
	}
	x.policy = s.PolicyHash()
	x.addGaps(s.Policy())
}

func (x *caveats) addGaps(p *gates.Policy) {
	for _, gap := range operations.Gaps(p) {
		if !gap.Guess && !slices.Contains(x.gaps, gap.Problem) {
			x.gaps = append(x.gaps, gap.Problem)
		}
	}
}

func (x *caveats) start(p permit) {
	if operations.OfNodes(p.about.Workspace, p.about.Source) {
		x.started[attempt{p.principal, p.about.Kind}] += operations.Covered(p.about.Kind, p.about.Subject)
	}
}

// perform describes the operation that an auth.decision records, if a policy protects it and it had no permit.
// New keys that a node makes by itself have no such record.
func (x *caveats) perform(e *chain.Entry, policy *gates.Policy) string {
	var record catalog.AuthDecision
	if json.Unmarshal(payloadOf(e), &record) != nil || !record.Allowed {
		return ""
	}
	o := operations.RecordedAs(record.Method)
	if o.Name == "" {
		return ""
	}
	by := attempt{record.Principal, o.Name}
	repeated := o.Name != operations.NodeKeys && x.latest[by] == record.Resource
	x.latest[by] = record.Resource
	if repeated {
		return ""
	}
	times := int(max(record.Count, 1))
	permitted := min(times, x.started[by])
	x.started[by] -= permitted
	if permitted == times || !operations.Guards(policy, o.Name) {
		return ""
	}
	return fmt.Sprintf("%s by %s (entry %d)", o.Name, record.Principal, e.Header.Sequence)
}

func (x *caveats) texts(f *format) (all []string) {
	if x.unpermitted != nil {
		all = append(all, "the report counts no exception for these protected operations, which were recorded without a permit: "+
			strings.Join(firstOf(x.unpermitted), ", "))
	}
	for _, problem := range x.gaps {
		all = append(all, `approvers.csv and "Who could approve" overstate a policy of the period, in which `+problem)
	}
	var requests []string
	for _, seq := range sorted(x.unused) {
		requests = append(requests, number(x.unused[seq]))
	}
	if requests == nil {
		return all
	}
	claim := `requests.csv says "approved and carried out" for these requests`
	if f.fifth {
		claim = "these requests were approved"
	}
	return append(all, claim+", but the report has a permit and no outcome for each: "+strings.Join(firstOf(requests), ", "))
}
