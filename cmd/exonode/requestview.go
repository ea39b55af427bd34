package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/policyfile"
)

// requestView is a request together with its event.
type requestView struct {
	client.Request
	Event *eventView `json:"event,omitempty"`
	// Held explains why the gate required approval.
	Held string `json:"held,omitempty"`
	// Amends is what an amendment changes; nil if the request is for something else, or the
	// policies can't be compared.
	Amends *amendsView `json:"amends,omitempty"`
	// Refers is what the event names only by a number or an ID; nil if there is nothing.
	Refers *refersView `json:"refers_to,omitempty"`
	// Unseen explains why Event is missing.
	Unseen string `json:"unseen,omitempty"`
	unseen *api.Error
}

// hide records why the event is missing.
func (v *requestView) hide(code api.Code, why string) *requestView {
	v.Unseen = "the event " + why
	v.unseen = &api.Error{Code: code, Message: fmt.Sprintf("request %d was not approved: %s", v.Sequence, v.Unseen)}
	return v
}

type eventView struct {
	ContentType string   `json:"content_type"`
	Data        string   `json:"data"`
	Causes      []uint64 `json:"causes,omitempty"`
	Effect      string   `json:"declared_effect,omitempty"`
}

// waitingRequest returns a request with its event, whose digest is the one that an
// approver signs.
func waitingRequest(ctx context.Context, c *client.Client, seq uint64) (*requestView, error) {
	r, err := c.Request(ctx, seq)
	if err != nil {
		return nil, err
	}
	v := &requestView{Request: r}
	e, err := c.Requested(ctx, seq)
	if api.CodeOf(err) == api.Unauthorized {
		return v.hide(api.Unauthorized, "is not visible to you: you need a role that may decide the request, or read access to its workspace or to system"), nil
	}
	if err != nil {
		return nil, err
	}
	p, err := fsm.Requested(&e.Record)
	if errors.Is(err, fsm.ErrRedacted) {
		return v.hide(api.Precondition, "was redacted"), nil
	}
	if err != nil {
		return nil, err
	}
	digest, err := chain.EventDigest(e.Header.ChainID, e.Header.Epoch, &p.Event)
	if err != nil {
		return nil, fmt.Errorf("request %d: %w", seq, err)
	}
	if digest.String() != r.Digest || p.Workspace != r.Workspace || p.Kind != r.Kind || p.Subject != r.Subject || p.Principal != r.Actor {
		return nil, failf(codeNotVerified, "check that node with `exonode verify`", "request %d does not match the event in its entry", seq)
	}
	v.Event = &eventView{ContentType: p.ContentType, Data: string(p.Payload), Causes: p.Causes}
	if p.DeclaredEffect != nil {
		v.Event.Effect = api.FormatEffect(*p.DeclaredEffect)
	}
	v.Held = heldBy(e.Header.Verdict)
	if p.Kind == catalog.KindGovernanceAmend {
		v.Amends = amends(ctx, c, p.Payload)
	}
	if p.Workspace == catalog.SystemWorkspace {
		v.Refers = refers(ctx, c, p.Kind, p.Payload)
	}
	return v, nil
}

// amendsView compares an amendment with the policy in force.
type amendsView struct {
	// Revision is the policy in force; From is the one that the amendment was made from.
	Revision uint64                  `json:"revision"`
	From     uint64                  `json:"from_revision"`
	Changes  []policyfile.Difference `json:"changes"`
	Reason   string                  `json:"reason,omitempty"`
}

// amends compares an amendment with the policy in force; nil if that can't be done.
func amends(ctx context.Context, c *client.Client, payload []byte) *amendsView {
	var p catalog.GovernanceAmend
	if json.Unmarshal(payload, &p) != nil {
		return nil
	}
	next, err := gates.DecodePolicy([]byte(p.Policy))
	if err != nil {
		return nil
	}
	now, policy, err := policyAt(ctx, c, 0, false)
	if err != nil {
		return nil
	}
	return &amendsView{now.Revision, uint64(p.FromRevision), policyfile.Compare(policy, &next), p.Reason}
}

// heldBy explains why a gate required approval.
func heldBy(v *chain.Verdict) string {
	if v == nil {
		return ""
	}
	text := gates.Explain(v.Reasons)
	if effect := api.FormatEffect(v.Effective); effect != "" {
		text += " (" + effect + ")"
	}
	return text
}

func (v *requestView) print(w io.Writer) error {
	var b strings.Builder
	line := func(name, value string) {
		if value != "" {
			fmt.Fprintf(&b, "%-10s %s\n", name, visible(value))
		}
	}
	line("request", fmt.Sprint(v.Sequence))
	line("state", standing(&v.Request))
	line("kind", v.Kind)
	workspace, source := v.Workspace, v.Source
	if v.Kind == catalog.KindGovernancePermit {
		workspace, _, source, _ = gates.ParsePermitSubject(v.Subject) // scopes apply to those of the operation
		line("allows", subjectOf(&v.Request))
	} else {
		line("subject", v.Subject)
	}
	runs, reports := v.allows()
	line("runs", runs)
	line("reports", reports)
	line("gate", v.Gate)
	line("held", v.Held)
	line("by", v.Actor)
	line("workspace", workspace)
	line("source", source)
	line("id", v.ID)
	line("opened", v.Opened.Format(time.RFC3339))
	line("expires", v.Expires.Format(time.RFC3339))
	for _, given := range v.Approvals {
		branch := given.Branch
		if branch != "" {
			branch = ", " + branch
		}
		if given.Self {
			branch += ", the requester"
		}
		if given.Void {
			branch += ", which no longer counts"
		}
		line("approved", fmt.Sprintf("by %s%s: entry %d", given.Principal, branch, given.Sequence))
	}
	line("digest", v.Digest)
	if v.Event != nil {
		line("effect", v.Event.Effect)
		line("causes", strings.Trim(fmt.Sprint(v.Event.Causes), "[]"))
		if v.Amends != nil {
			v.Amends.print(&b)
		} else if v.Event.Data != "" {
			line("data", v.Event.ContentType)
			printText(&b, v.Event.Data)
		}
		if v.Refers != nil {
			v.Refers.print(&b)
		}
	}
	line("unseen", v.Unseen)
	_, err := io.WriteString(w, b.String())
	return err
}

func (v *amendsView) print(b *strings.Builder) {
	if v.Reason != "" {
		fmt.Fprintf(b, "%-10s %s\n", "reason", visible(v.Reason))
	}
	fmt.Fprintf(b, "%-10s to policy %d, which is in force\n", "changes", v.Revision)
	if v.From != v.Revision {
		fmt.Fprintf(b, "  The amendment was written for policy %d, so it cannot take effect.\n", v.From)
	}
	var changes strings.Builder
	_ = printDifferences(&changes, v.Changes) // a Builder takes everything
	printLines(b, changes.String())
}

// allows describes what a requested permit would allow: the command, and the known fields of its
// report. Both are "" if the request is for something else, or its event is missing.
func (v *requestView) allows() (runs, reports string) {
	var p catalog.GovernancePermit
	if v.Kind != catalog.KindGovernancePermit || v.Event == nil || json.Unmarshal([]byte(v.Event.Data), &p) != nil {
		return "", ""
	}
	switch {
	case len(p.Command) == 0 && p.Data == "" && p.ArgsHash == "":
		return "anything of this kind and subject: the request names no arguments", ""
	case len(p.Command) == 0 && p.Data == "":
		return "unknown arguments with the hash " + p.ArgsHash, ""
	case catalog.ArgsHash(p.Command, p.Data) != p.ArgsHash:
		return "an unknown command: the one in the request does not match its hash", ""
	}
	return quoted(p.Command), p.Data
}

// subjectOf returns the subject of a request. For a permit, that is the operation to allow.
func subjectOf(r *client.Request) string {
	if r.Kind != catalog.KindGovernancePermit {
		return visible(r.Subject)
	}
	_, kind, _, subject := gates.ParsePermitSubject(r.Subject)
	return visible(strings.TrimSuffix(kind+", "+subject, ", "))
}
