package govern

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/entryjson"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/text/plural"
	"github.com/exonode/exonode/node/server/describe"
)

// refersView describes what a request's event identifies only by a number or an ID. Approvers must
// see what they delete, revoke or end. One field is set.
type refersView struct {
	Entry   *referredEntry  `json:"entry,omitempty"`
	Request *client.Request `json:"request,omitempty"`
	Token   *referredToken  `json:"token,omitempty"`
	Hold    *client.Hold    `json:"hold,omitempty"`
	// Covers says how many entries a new hold would cover.
	Covers string `json:"covers,omitempty"`
	// First has the first entries of an erasure. It ends with one that is not shown.
	First []*refersView `json:"first_entries,omitempty"`
	// Unreadable is the node's description of the entries, if it can't read a payload.
	Unreadable []client.Detail `json:"unreadable_entry,omitempty"`
	// Unseen explains why the others are missing.
	Unseen string `json:"unseen,omitempty"`
}

type referredEntry struct {
	Sequence  uint64 `json:"sequence"`
	Kind      string `json:"kind"`
	Workspace string `json:"workspace"`
	Source    string `json:"source"`
	ID        string `json:"id"`
	Subject   string `json:"subject,omitempty"`
	Principal string `json:"principal"`
	// Waits is set if the entry is a request whose event isn't committed. If it is, Committed is
	// the event's own entry.
	Waits     bool              `json:"waits,omitempty"`
	Committed uint64            `json:"committed,omitempty"`
	Payload   entryjson.Payload `json:"payload"`
}

type referredToken struct {
	Principal string `json:"principal"`
	client.Token
}

// refers finds what an event refers to. It returns nil if the event shows everything itself.
func refers(ctx context.Context, c *client.Client, request uint64, kind string, payload []byte) *refersView {
	if targets := describe.Targets(kind, payload); targets != nil {
		entries := referredEntries(ctx, c, request, targets)
		if kind == catalog.KindChainErase {
			return &refersView{First: entries}
		}
		return entries[0]
	}
	return cmp.Or(
		referring(kind, payload, func(p catalog.AuthTokenRevoke) (*refersView, error) {
			if err := cli.CheckRole(ctx, c, gates.SystemReaders()); err != nil {
				return nil, err
			}
			all, err := c.Principals(ctx, nil)
			for _, owner := range all {
				if i := slices.IndexFunc(owner.Tokens, func(t client.Token) bool { return t.ID == p.TokenID }); i >= 0 {
					return &refersView{Token: &referredToken{owner.Name, owner.Tokens[i]}}, nil
				}
			}
			return nil, cmp.Or(err, fmt.Errorf("token %s does not exist any more", p.TokenID))
		}),
		referring(kind, payload, func(p catalog.ChainRelease) (*refersView, error) {
			if err := cli.CheckRole(ctx, c, gates.SystemReaders()); err != nil {
				return nil, err
			}
			all, err := c.Holds(ctx)
			if i := slices.IndexFunc(all, func(h client.Hold) bool { return h.ID == p.HoldID }); i >= 0 {
				return &refersView{Hold: &all[i]}, nil
			}
			return nil, cmp.Or(err, fmt.Errorf("hold %s does not exist any more", p.HoldID))
		}),
		referring(kind, payload, func(catalog.ChainHold) (*refersView, error) {
			d, err := c.DescribeRequest(ctx, request)
			if err != nil || len(d.Target) == 0 {
				return nil, nil //nolint:nilerr // the request itself says what the hold selects
			}
			return &refersView{Covers: d.Target[0].Value}, nil
		}),
		referring(kind, payload, func(p catalog.GovernanceVeto) (*refersView, error) {
			seq, err := strconv.ParseUint(p.Target, 10, 64)
			if err != nil {
				return nil, err
			}
			r, err := c.Request(ctx, seq)
			return &refersView{Request: &r}, err
		}),
	)
}

// referring calls find if P is the payload of the event's kind. Otherwise it returns nil.
func referring[P any](kind string, payload []byte, find func(P) (*refersView, error)) (v *refersView) {
	var p P
	if catalog.KindOf(p) != kind {
		return nil
	}
	err := json.Unmarshal(payload, &p)
	if err == nil {
		v, err = find(p)
	}
	if err != nil {
		return &refersView{Unseen: err.Error()}
	}
	return v
}

// referredEntries describes the entries that a request would redact. It stops at the first that it can't show, since
// the chain records each refusal.
func referredEntries(ctx context.Context, c *client.Client, request uint64, targets []uint64) (views []*refersView) {
	if err := cli.CheckRole(ctx, c, cli.EntryReaders()); err != nil {
		return []*refersView{{Unseen: err.Error()}}
	}
	// Get would retry until the command's time is up.
	d, _ := c.DescribeRequest(ctx, request)
	if slices.ContainsFunc(d.Target, func(line client.Detail) bool { return line.Name == describe.Unreadable }) {
		return []*refersView{{Unreadable: d.Target}}
	}
	for _, seq := range targets {
		entry, err := referredTo(ctx, c, seq)
		if err != nil {
			return append(views, &refersView{Unseen: err.Error()})
		}
		views = append(views, &refersView{Entry: entry})
	}
	return views
}

// referredTo returns the event of an entry. For a request, that is the event that needed approval.
func referredTo(ctx context.Context, c *client.Client, seq uint64) (*referredEntry, error) {
	e, err := c.Get(ctx, seq)
	if err != nil {
		return nil, err
	}
	v, err := cli.EntryView(&e)
	if err != nil {
		return nil, err
	}
	entry := &referredEntry{
		Sequence: v.Sequence, Kind: v.Kind, Workspace: v.Workspace, Source: v.Source, ID: v.ID,
		Subject: v.Subject, Principal: v.Principal, Payload: v.Payload,
	}
	if v.Workspace != catalog.SystemWorkspace || v.Kind != catalog.KindGovernanceEscalate {
		return entry, nil
	}
	p, err := fsm.Requested(&e.Record)
	if err != nil {
		return nil, err
	}
	*entry = referredEntry{
		Sequence: v.Sequence, Kind: p.Kind, Workspace: p.Workspace, Source: p.Source, ID: p.ID,
		Subject: p.Subject, Principal: p.Principal,
		Payload: entryjson.Payload{ContentType: p.ContentType, DataSchema: p.DataSchema, Size: uint64(len(p.Payload))},
	}
	if v.Beside != nil {
		entry.Payload.Data = *v.Beside
	}
	// An approver who can't read the event's workspace doesn't learn what became of it.
	switch l, err := c.Lookup(ctx, chain.Key{Workspace: p.Workspace, Source: p.Source, ID: p.ID}); {
	case err != nil || l.State == client.Unknown:
	case l.State == client.Sealed:
		entry.Committed = l.Entry.Sequence
	default:
		entry.Waits = true
	}
	return entry, nil
}

// print indents everything, so that no value looks like a line of the request.
func (v *refersView) print(p *cli.Page) {
	var lines cli.Page
	line := func(name, value string) {
		if value != "-" { // no time
			lines.Field(name, value)
		}
	}
	switch {
	case v.Entry != nil:
		e := v.Entry
		what := fmt.Sprintf("the event of entry %d", e.Sequence)
		switch {
		case e.Waits:
			what = fmt.Sprintf("the event of request %d, which is not committed", e.Sequence)
		case e.Committed != 0:
			what = fmt.Sprintf("the copy in request %d of the event of entry %d", e.Sequence, e.Committed)
		}
		p.Printf("%-10s %s:\n", "deletes", what)
		line("kind", e.Kind)
		line("workspace", e.Workspace)
		line("source", e.Source)
		line("id", e.ID)
		line("subject", e.Subject)
		line("by", e.Principal)
		if e.Payload.Lost != 0 {
			line("data", "is lost")
		} else if e.Payload.Expired {
			line("data", "has expired already")
		} else if e.Payload.Redacted {
			line("data", "is absent")
		} else {
			line("data", e.Payload.ContentType)
			cli.PrintData(&lines, e.Payload.Data)
		}
	case v.Unreadable != nil:
		for _, d := range v.Unreadable {
			if d.Name == "deletes" {
				p.Printf("%-10s %s:\n", d.Name, cli.Visible(d.Value))
			} else {
				p.Indent(cli.Render(func(p *cli.Page) { p.Field(d.Name, d.Value) }))
			}
		}
	case v.Covers != "":
		p.Field("covers", v.Covers)
	case v.First != nil:
		for _, entry := range v.First {
			entry.print(p)
		}
	case v.Token != nil:
		t := v.Token
		p.Printf("%-10s a token of %s:\n", "revokes", cli.Visible(t.Principal))
		line("name", t.Name)
		line("id", t.ID)
		line("issued by", t.By)
		line("expires", cli.TimeText(t.Expires))
	case v.Hold != nil:
		h := v.Hold
		p.Printf("%-10s hold %s:\n", "releases", cli.Visible(h.ID))
		line("workspace", h.Workspace)
		line("source", h.Source)
		line("kind", h.Kind)
		line("from", cli.TimeText(h.From))
		if h.Listed > 0 {
			line("lists", plural.Long(h.Listed, "entry"))
		} else {
			line("to", cli.TimeText(h.To))
		}
		line("reason", h.Reason)
	case v.Request != nil:
		r := v.Request
		p.Printf("%-10s request %d:\n", "vetoes", r.Sequence)
		line("kind", r.Kind)
		line("subject", subjectOf(r))
		line("by", r.Actor)
		line("workspace", r.Workspace)
		line("id", r.ID)
	default:
		p.Printf("%-10s not shown: %s\n", "target", cli.Visible(v.Unseen))
	}
	p.Indent(lines.String())
}
