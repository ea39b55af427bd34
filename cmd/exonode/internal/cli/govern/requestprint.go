package govern

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/about"
	"github.com/exonode/exonode/internal/text/wording"
	"github.com/exonode/exonode/node/server/describe"
)

// print prints three paragraphs: what is decided, where the decision stands, and details for experts.
func (v *requestView) print(p *cli.Page) {
	workspace := v.Workspace
	source := v.Source
	p.Field("request", fmt.Sprint(v.Sequence))
	p.Field("by", v.Actor)
	p.Field("kind", v.Kind)
	if v.Kind == catalog.KindGovernancePermit {
		operation := about.Permitted(v.Subject) // scopes apply to its workspace and source
		workspace = operation.Workspace
		source = operation.Source
		p.Field("allows", subjectOf(&v.Request))
	} else {
		p.Field("subject", v.namedSubject())
	}
	p.Field("workspace", workspace)
	v.printEvent(p)
	v.printIncluded(p)
	v.printDeletion(p)

	p.Printf("\n")
	if v.Outcome != nil {
		v.printEnding(p)
		return
	}
	state := cli.RequestState(&v.Request)
	if len(v.deciders) > 0 {
		state += " (" + wording.Names(v.deciders) + ")"
	}
	p.Field("state", state)
	if v.Veto != 0 {
		p.Field("veto", fmt.Sprintf("by %s, pending as request %d: this request can't take effect until that is decided", v.VetoBy, v.Veto))
	}
	for _, given := range v.Approvals {
		cli.PrintApproval(p, given)
	}
	v.printWhy(p)
	for _, name := range slices.Sorted(maps.Keys(v.Facts)) {
		if v.Facts[name] == "" {
			p.Field("fact", name+" is unknown")
		} else {
			p.Field("fact", name+" = "+v.Facts[name])
		}
	}
	p.Field("opened", v.Opened.Format(time.RFC3339))
	p.Field("expires", v.Expires.Format(time.RFC3339))

	p.Printf("\n")
	p.Field("source", source)
	p.Field("id", v.ID)
	if v.Call != nil {
		p.Field("session", v.Call.Session)
	}
	if v.Gate != gates.GateEventSubmit { // which stands for the policy itself
		p.Field("gate", v.Gate)
	}
	if v.Event != nil {
		for _, d := range describe.Act(v.Workspace, v.Kind, []byte(v.Event.Data)) {
			if d.Name == describe.Data {
				p.Field("reports", d.Value)
			}
		}
		p.Field("effect", v.Event.Effect)
		p.Field("causes", strings.Trim(fmt.Sprint(v.Event.Causes), "[]"))
		p.Field("signed by", v.Event.KeyID)
		p.Field("chain", fmt.Sprintf("%s, epoch %d", v.Event.Chain, v.Event.Epoch))
	}
	p.Field("digest", v.Digest)
}

func (v *requestView) printWhy(p *cli.Page) {
	p.Field("why", v.why)
	for _, finding := range v.Findings {
		p.Field("why", finding)
	}
	if len(v.Findings) > 1 {
		p.Field("", "Each of these rules must be met, but one approval can count for several.")
	}
}

// printEnding prints how a request ended, and what has come of it.
func (v *requestView) printEnding(p *cli.Page) {
	p.Field("state", v.Ending)
	p.Field("repeats", v.Rejection)
	for _, d := range v.Decisions {
		if d.Approved {
			cli.PrintApproval(p, client.Approval{Sequence: d.Sequence, Principal: d.Principal, Reason: d.Reason})
		}
	}
	o := v.Outcome
	if gates.IsPermit(v.Workspace, v.Kind) {
		p.Field("outcome", fmt.Sprintf("%s (entry %d, %s)", o.Text, o.Sequence, o.Time.Format(time.RFC3339)))
	}
	v.printWhy(p)
}

// printDetails prints the lines that describe an act or a call, each in full.
func printDetails(p *cli.Page, details []describe.Detail) {
	for _, d := range details {
		switch {
		case d.Value == "":
		case d.Name == describe.Data, d.Name == describe.Context:
			p.Field(d.Name, "application/json")
			p.Fields(d.Value)
		case d.Name == describe.Script:
			p.Field("runs", "these lines")
			p.Indent(d.Value)
		default:
			p.Field(d.Name, d.Value)
		}
	}
}

// details returns the lines that describe the request's act or call, or nil for other events.
func (v *requestView) details() []describe.Detail {
	switch {
	case v.Call == nil:
		return describe.Act(v.Workspace, v.Kind, []byte(v.Event.Data))
	case v.Call.Lost != 0:
		return describe.LostCall()
	case v.Call.Redacted:
		return describe.Call(nil)
	}
	return describe.Call(&chain.Envelope{Payload: []byte(v.Call.Arguments)})
}

// printEvent prints what an approval would commit.
func (v *requestView) printEvent(p *cli.Page) {
	if v.Event == nil {
		p.Field("unseen", v.Unseen)
		return
	}
	if erases(&v.Request) {
		printDetails(p, v.details())
		v.printErasure(p)
		v.Event.printAttributes(p)
		return
	}
	if v.Refers != nil {
		v.Refers.print(p)
	}
	if details := v.details(); details != nil {
		printDetails(p, append(details, describe.Validity(v.Workspace, v.Kind, []byte(v.Event.Data), v.Opened.UnixNano())))
	} else if v.Amends != nil {
		v.Amends.print(p)
	} else if v.Event.Data != "" {
		p.Field("data", v.Event.ContentType)
		p.Fields(v.Event.Data)
	} else if v.Event.ContentType != "" {
		p.Field("data", v.Event.ContentType+", empty")
	}
	v.Event.printAttributes(p)
}

// printAttributes prints what the submitter may set besides the data. Consumers may act on it too.
func (v *eventView) printAttributes(p *cli.Page) {
	p.Field("schema", v.DataSchema)
	if !v.Time.IsZero() {
		p.Field("time", v.Time.Format(time.RFC3339Nano))
	}
	if v.Priority != 0 {
		p.Field("priority", "elevated")
	}
	for _, name := range slices.Sorted(maps.Keys(v.Extensions)) {
		if name == chain.ActorExtension {
			p.Field("actor", cli.ActorText(fmt.Sprint(v.Extensions[name]), "the requester"))
		} else {
			p.Field("extension", fmt.Sprintf("%s = %#v", name, v.Extensions[name]))
		}
	}
}

func (v *amendsView) print(p *cli.Page) {
	p.Field("reason", v.Reason)
	p.Field("changes", fmt.Sprintf("to policy %d, which is in force", v.Revision))
	if v.From != v.Revision {
		p.Printf("  The amendment was written for policy %d, so it cannot take effect.\n", v.From)
	}
	p.Indent(cli.DifferenceText(v.Changes))
}
