package main

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/server/describe"
)

// print prints three paragraphs: what is decided, where the decision stands, and details for experts.
func (v *requestView) print(p *page) {
	workspace, source := v.Workspace, v.Source
	p.field("request", fmt.Sprint(v.Sequence))
	p.field("by", v.Actor)
	p.field("kind", v.Kind)
	if v.Kind == catalog.KindGovernancePermit {
		workspace, _, source, _ = gates.ParsePermitSubject(v.Subject) // scopes apply to those of the operation
		p.field("allows", subjectOf(&v.Request))
	} else {
		p.field("subject", v.Subject)
	}
	p.field("workspace", workspace)
	v.printEvent(p)

	p.printf("\n")
	p.field("state", standing(&v.Request))
	for _, given := range v.Approvals {
		printApproval(p, given)
	}
	p.field("held", v.Held)
	for _, name := range slices.Sorted(maps.Keys(v.Facts)) {
		if v.Facts[name] == "" {
			p.field("fact", name+" is unknown")
		} else {
			p.field("fact", name+" = "+v.Facts[name])
		}
	}
	p.field("opened", v.Opened.Format(time.RFC3339))
	p.field("expires", v.Expires.Format(time.RFC3339))

	p.printf("\n")
	p.field("source", source)
	p.field("id", v.ID)
	if v.Gate != gates.GateEventSubmit { // which stands for the policy itself
		p.field("gate", v.Gate)
	}
	if v.Event != nil {
		for _, d := range describe.Act(v.Workspace, v.Kind, []byte(v.Event.Data)) {
			if d.Name == describe.Data {
				p.field("reports", d.Value)
			}
		}
		p.field("effect", v.Event.Effect)
		p.field("causes", strings.Trim(fmt.Sprint(v.Event.Causes), "[]"))
		p.field("signed by", v.Event.KeyID)
		p.field("chain", fmt.Sprintf("%s, epoch %d", v.Event.Chain, v.Event.Epoch))
	}
	p.field("digest", v.Digest)
}

// printEvent prints what an approval would commit.
func (v *requestView) printEvent(p *page) {
	if v.Event == nil {
		p.field("unseen", v.Unseen)
		return
	}
	if v.Refers != nil {
		v.Refers.print(p)
	}
	if details := describe.Act(v.Workspace, v.Kind, []byte(v.Event.Data)); details != nil {
		for _, d := range details {
			if d.Name == describe.Data {
				p.field(d.Name, "application/json")
				p.fields(d.Value)
			} else {
				p.field(d.Name, d.Value)
			}
		}
	} else if v.Amends != nil {
		v.Amends.print(p)
	} else if v.Event.Data != "" {
		p.field("data", v.Event.ContentType)
		p.fields(v.Event.Data)
	} else if v.Event.ContentType != "" {
		p.field("data", v.Event.ContentType+", empty")
	}
	v.Event.printAttributes(p)
}

// printAttributes prints what the submitter may set besides the data. Consumers may act on it too.
func (v *eventView) printAttributes(p *page) {
	p.field("schema", v.DataSchema)
	if !v.Time.IsZero() {
		p.field("time", v.Time.Format(time.RFC3339Nano))
	}
	if v.Priority != 0 {
		p.field("priority", "elevated")
	}
	for _, name := range slices.Sorted(maps.Keys(v.Extensions)) {
		p.field("extension", fmt.Sprintf("%s = %#v", name, v.Extensions[name]))
	}
}

func printApproval(p *page, given client.Approval) {
	by := given.Principal
	if given.Branch != "" {
		by += ", " + given.Branch
	}
	if given.Self {
		by += ", the requester"
	}
	if given.Void {
		by += ", which no longer counts"
	}
	p.field("approved", fmt.Sprintf("by %s: entry %d", by, given.Sequence))
	p.field("  reason", given.Reason)
}

func (v *amendsView) print(p *page) {
	p.field("reason", v.Reason)
	p.field("changes", fmt.Sprintf("to policy %d, which is in force", v.Revision))
	if v.From != v.Revision {
		p.printf("  The amendment was written for policy %d, so it cannot take effect.\n", v.From)
	}
	p.indent(differenceText(v.Changes))
}

// printApprovers prints the approvals of an entry or of its permit, as far as the caller may read them.
func printApprovers(ctx context.Context, p *page, c *client.Client, h *chain.Header) {
	if seq := gates.BasisOf(h.Verdict).Permit; seq != 0 {
		p.field("permit", fmt.Sprint("entry ", seq))
		if permit, err := c.Get(ctx, seq); err == nil {
			h = &permit.Header
		}
	}
	request := gates.BasisOf(h.Verdict).Request
	if request == 0 {
		return
	}
	p.field("request", fmt.Sprint(request))
	approvals := client.ListQuery{Filter: chain.Filter{Workspace: catalog.SystemWorkspace, Kind: catalog.KindGovernanceApprove}, From: request, To: h.Sequence}
	for e, err := range c.List(ctx, approvals) {
		var given struct{ Reason string }
		if err != nil {
			p.field("approved", "unknown: "+err.Error())
		} else if e.Header.Subject == fmt.Sprint(request) && e.Envelope != nil && json.Unmarshal(e.Envelope.Payload, &given) == nil {
			printApproval(p, client.Approval{Sequence: e.Sequence, Principal: e.Header.Principal, Reason: given.Reason})
		}
	}
}
