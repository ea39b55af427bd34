package node

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/about"
	"github.com/exonode/exonode/internal/text/wording"
	"github.com/exonode/exonode/node/acts"
	"github.com/exonode/exonode/node/forward/webhook"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/reads"
	"github.com/exonode/exonode/node/server/console"
	"github.com/exonode/exonode/node/server/describe"
	"github.com/exonode/exonode/node/upkeep/runout"
)

// webhookDocket implements webhook.Docket.
type webhookDocket struct {
	*reader
	storage *storage
	acts    *acts.Acts
	console func() string
	upkeep  *upkeep
}

// consoleURL returns the address of the console for links.
func (n *Node) consoleURL() string {
	scheme := "http://"
	if n.cfg.API.TLS != nil {
		scheme = "https://"
	}
	return cmp.Or(n.cfg.ConsoleURL, scheme+linkedAddr(n.operator.memberList(n.id), n.net.APIAddr())+console.Prefix)
}

// linkedAddr returns the API address of the first voter by name that answers the leader. own is the leader's address.
// A browser keeps tokens and keys per address, so links must not change with each election.
func linkedAddr(members []nodeapi.Member, own string) string {
	local := func(addr string) bool {
		host, _, _ := net.SplitHostPort(addr)
		return host == "localhost" || net.ParseIP(host).IsLoopback()
	}
	slices.SortFunc(members, func(a, b nodeapi.Member) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.NodeID, b.NodeID))
	})
	for _, m := range members {
		answers := m.LastContact == 0 && (m.Gossip == "alive" || m.Gossip == "unknown")
		if m.Leader || answers && m.Suffrage == "voter" && !m.Removing && m.APIAddr != "" && (local(own) || !local(m.APIAddr)) {
			return m.APIAddr
		}
	}
	return own
}

// webhookFailure returns why a sender's messages don't arrive, or nil.
func webhookFailure(s *webhook.Sender) *nodeapi.WebhookFailure {
	f := s.Failing()
	if f == nil {
		return nil
	}
	return &nodeapi.WebhookFailure{Origin: f.Origin, Cause: f.Cause, Remedy: f.Remedy, Duration: time.Since(f.Since)}
}

func (d webhookDocket) Pending() (epoch, size uint64, requests []uint64) {
	view := d.View()
	for _, r := range view.Gates().Requests() {
		requests = append(requests, r.Sequence)
	}
	return view.Epoch(), view.Head().Size, requests
}

func (d webhookDocket) Opened(ctx context.Context, from, to uint64) (requests []uint64, _ error) {
	filter := chain.Filter{Workspace: catalog.SystemWorkspace, Kind: catalog.KindGovernanceEscalate}
	for r, err := range reads.ScanAround(d.storage.read(ctx), filter, from, to, false, nil) {
		if err != nil {
			return nil, err
		}
		requests = append(requests, r.Sequence)
	}
	return requests, nil
}

func (d webhookDocket) Describe(ctx context.Context, request uint64) (r webhook.Request, err error) {
	record, err := d.Record(ctx, request)
	if err != nil {
		return r, err
	}
	e, err := record.Decode()
	if err != nil {
		return r, err
	}
	var asked catalog.GovernanceEscalate
	if err := json.Unmarshal(e.Envelope.Payload, &asked); err != nil {
		return r, err
	}
	event, err := about.SubmittedIn(&e)
	if err != nil {
		return r, err
	}
	view := d.View()
	r = webhook.Request{
		Cluster:    view.Genesis().ClusterName,
		Sequence:   request,
		Hash:       chain.HeaderHash(record.Header),
		Permit:     event.IsPermit(),
		Actor:      e.Header.Principal,
		Opened:     time.Unix(0, e.Header.Time).UTC(),
		Expires:    time.Unix(0, asked.ExpiresAt).UTC(),
		Directions: webhook.Directions{URL: fmt.Sprintf("%s#inbox/%d", d.console(), request)},
	}
	r.Workspace, r.Kind, r.Subject = describe.Operation(event.Workspace, event.Kind, event.Subject)
	if p, err := fsm.Requested(&record); err == nil {
		if named := describe.Subject(p.Workspace, p.Kind, p.Subject, p.Payload); named != p.Subject {
			r.Node = named
		}
	}
	if pending, ok := view.Gates().Request(request); ok {
		describeNeeds(&r, view.Gates(), &pending, d.upkeep.Roster(view.Gates()))
		return r, nil
	}
	err = d.describeEnd(ctx, &r, chain.Key{Workspace: asked.Workspace, Source: asked.Source, ID: asked.ID})
	return r, err
}

// describeNeeds adds what a pending request lacks, and who can approve it.
func describeNeeds(r *webhook.Request, state gates.State, pending *gates.Request, roster runout.Roster) {
	p := nodeapi.RequestToProto(state, pending)
	nodeapi.NarrowRequest(p, state, pending, roster)
	r.Facts = p.GetFacts()
	if p.GetState() != "open" {
		return
	}
	for _, t := range p.GetTeams() {
		r.Teams = append(r.Teams, wording.Team{Teams: t.GetTeams(), Missing: int(t.GetMissing()), Who: t.GetWho(), SignsIn: t.GetSignsIn()})
	}
	r.Lacks = wording.Needs{Missing: int(p.GetMissing()), Roles: p.GetRoles(), Branches: p.GetMissingBranches(), Teams: r.Teams, Stuck: p.GetStuck()}.String()
	r.Reasons = reasons(state, pending)
	r.Approvers = roster.Able(pending, approvers(state, pending))
	first := ""
	if len(r.Approvers) > 0 {
		first = r.Approvers[0]
	}
	r.Command = wording.Approve(r.Sequence, first)
	if first != "" && state.OnlySignsIn(first) || first == "" && slices.ContainsFunc(r.Teams, func(t wording.Team) bool { return t.SignsIn }) {
		r.Command = wording.ApproveSignedIn(r.Sequence, first)
	}
}

// reasons returns the descriptions of the policy's items that hold a request.
func reasons(state gates.State, r *gates.Request) (list []string) {
	event := gates.Event{Workspace: r.Workspace, Source: r.Source, Kind: r.Kind, Subject: r.Subject, Principal: r.Actor, Facts: r.Facts}
	for _, f := range state.Findings(event, nil) {
		switch {
		case f.Description == "":
		case f.Doubt != "":
			list = append(list, f.Description+" (can't be ruled out)")
		default:
			list = append(list, f.Description)
		}
	}
	return list
}

// approvers returns the principals, other than the requester, whose approval a request can still use.
func approvers(state gates.State, r *gates.Request) (names []string) {
	for _, k := range state.Keys() {
		if !k.Revoked { // an approval needs a signature
			names = append(names, k.Principal)
		}
	}
	slices.Sort(names)
	m := state.Missing(r)
	anyRole := len(m.Roles) > 0 && m.Approvals > len(m.Branches)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool {
		branch, err := state.BranchFor(r, name)
		wanted := anyRole || slices.Contains(m.Branches, branch) ||
			slices.ContainsFunc(m.Teams, func(t gates.MissingTeam) bool { return slices.Contains(t.Who, name) })
		return err != nil || !wanted || name == r.Actor || slices.ContainsFunc(r.Approvals, func(a gates.Given) bool {
			return a.Principal == name && state.ApprovalCounts(r, &a)
		})
	})
}

// describeEnd adds how the request for an event ended.
func (d webhookDocket) describeEnd(ctx context.Context, r *webhook.Request, event chain.Key) (err error) {
	if _, r.Outcome, err = d.acts.Ended(ctx, r.Sequence); err != nil {
		return err
	}
	found, err := d.Lookup(ctx, event)
	if err != nil {
		return err
	}
	record, err := d.Record(ctx, found.Sequence)
	if err != nil {
		return err
	}
	h, err := chain.DecodeHeader(record.Header)
	r.Entry = found.Sequence
	r.State = found.State
	r.Ended = time.Unix(0, h.Time).UTC()
	return err
}
