package client

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
)

// Redaction is the redaction of one entry.
type Redaction struct {
	// Target is the redacted entry. Sequence is that of the redaction entry.
	Target   uint64 `json:"target"`
	Sequence uint64 `json:"sequence"`
	// Kept is the permit for the operation that the target reports, or 0. It contains the command
	// or data that people approved, and can't be redacted.
	Kept uint64 `json:"kept,omitempty"`
	// Stays names what the chain keeps of the event's content, as in "the subject; the fact amount". It is for people.
	Stays string `json:"stays,omitempty"`
}

// Redact permanently deletes the payloads of entries on every member. The chain records the reason.
// If one of the entries can't be redacted, none of them is. Any entry of a guarded call stands for all
// entries with its arguments.
//
// When Redact returns, the payloads can no longer be read. Purged reports when their bytes are gone
// from the disks. Redacting the same entries again has no effect, so the call is retried if its
// outcome is unknown.
func (c *Client) Redact(ctx context.Context, reason string, seqs ...uint64) ([]Redaction, error) {
	res, err := invoke(ctx, c.Reader, idempotent, (*services).Redact, &exonodev1.RedactRequest{Sequences: seqs, Reason: reason})
	return listOf(res.GetRedactions(), err, func(p *exonodev1.Redaction) Redaction {
		return Redaction{Target: p.GetTarget(), Sequence: p.GetSequence(), Kept: p.GetKept(), Stays: p.GetStays()}
	})
}

// Purge is a member's progress in deleting redacted payloads from its disk.
type Purge struct {
	NodeID string `json:"node_id"`
	Name   string `json:"name,omitempty"`
	// Answers is false if the member is unreachable. It deletes the payloads when it is back.
	Answers bool `json:"answers"`
	// Gone is the latest time by which the payloads were gone from the disk, or zero if they
	// aren't.
	Gone time.Time `json:"gone,omitzero"`
	// Problem is what prevents the deletion, or "".
	Problem string `json:"problem,omitempty"`
}

// Purged asks every member whether the payloads that were redacted up to a redaction entry are
// gone from its disk.
func (r Reader) Purged(ctx context.Context, sequence uint64) ([]Purge, error) {
	copies, err := r.Copies(ctx, 0, sequence)
	return copies.Members, err
}

// Copies says which copies of redacted payloads are gone, and which remain.
type Copies struct {
	Members []Purge `json:"members"`
	// Searched is false if the caller may not read workspace system. The other fields are then empty, although such
	// copies may exist.
	Searched bool           `json:"searched"`
	Archives []ArchivePurge `json:"archives"`
	// OutOfReach describes the copies that the cluster has made or sent, and can't delete. It is for people.
	OutOfReach []string `json:"out_of_reach"`
}

// ArchivePurge is the progress in deleting redacted payloads from an archive.
type ArchivePurge struct {
	Location string `json:"location"`
	Done     bool   `json:"done"`
	// Problem says why it isn't done.
	Problem string `json:"problem,omitempty"`
}

// Copies is like Purged, but also looks for other copies. first is the oldest of the redacted entries. It can take
// seconds, so poll with Purged.
func (r Reader) Copies(ctx context.Context, first, sequence uint64) (Copies, error) {
	res, err := invoke(ctx, r, repeatable, (*services).GetPurge, &exonodev1.GetPurgeRequest{Sequence: sequence, FirstErased: first})
	c := Copies{Searched: res.GetSearched(), OutOfReach: res.GetOutOfReach()}
	for _, a := range res.GetArchives() {
		c.Archives = append(c.Archives, ArchivePurge{Location: a.GetLocation(), Done: a.GetDone(), Problem: a.GetProblem()})
	}
	c.Members, err = listOf(res.GetMembers(), err, func(p *exonodev1.MemberPurge) Purge {
		return Purge{NodeID: p.GetNodeId(), Name: p.GetName(), Answers: p.GetAnswers(), Gone: timeOf(p.GetGone()), Problem: p.GetProblem()}
	})
	return c, err
}

// Hold is a legal hold. While it is in force, entries that match all its fields can't be redacted.
// An empty field matches every entry.
type Hold struct {
	// ID identifies the hold permanently. AddHold generates one if it is "".
	ID        string `json:"id"`
	Workspace string `json:"workspace,omitempty"`
	Source    string `json:"source,omitempty"`
	Kind      string `json:"kind,omitempty"`
	// From (inclusive) and To (exclusive) limit the times at which the entries were committed. An event's own time
	// doesn't count.
	From   time.Time `json:"from,omitzero"`
	To     time.Time `json:"to,omitzero"`
	Reason string    `json:"reason"`
	// Listed is the number of entries that the hold lists, or 0; see PlaceHold. A hold with a list covers only those
	// entries. Its To is in 1970, so that its fields match no entry.
	Listed uint64 `json:"listed,omitempty"`
	// AllWorkspaces confirms a hold without a workspace. Only a client with a Config.Workspace needs that.
	AllWorkspaces bool `json:"-"`
}

// CountedHold is a hold with what it covers.
type CountedHold struct {
	Hold
	Covers HoldCoverage `json:"covers"`
}

// HoldCoverage says how many entries a hold covers now, of those that the caller may read. It includes requests, but
// not the permanent entries of workspace system.
type HoldCoverage struct {
	Entries uint64 `json:"entries"`
	// Exact is false if the hold may cover more. Limit then says why, for people.
	Exact bool   `json:"exact"`
	Limit string `json:"limit,omitempty"`
	// Warning is set if the node found no entry. It has the likely cause, for people.
	Warning string `json:"warning,omitempty"`
}

func coverageOf(p *exonodev1.HoldCoverage) HoldCoverage {
	return HoldCoverage{Entries: p.GetEntries(), Exact: p.GetExact(), Limit: p.GetLimit(), Warning: p.GetWarning()}
}

// AddHold adds a legal hold, and returns its id and the sequence of the chain.hold entry.
func (c *Client) AddHold(ctx context.Context, h Hold) (id string, sequence uint64, err error) {
	added, sequence, err := c.addHold(ctx, h, false)
	return added.ID, sequence, err
}

// AddCountedHold is like AddHold, but also counts what the hold covers, which can take seconds. If the hold waits for
// approval, the error's hint has the count.
func (c *Client) AddCountedHold(ctx context.Context, h Hold) (_ CountedHold, sequence uint64, _ error) {
	return c.addHold(ctx, h, true)
}

func newHoldID() string {
	var b [6]byte
	rand.Read(b[:]) // never fails
	return "hold-" + hex.EncodeToString(b[:])
}

func (c *Client) addHold(ctx context.Context, h Hold, count bool) (CountedHold, uint64, error) {
	if err := c.narrowing.checkHold(h.Workspace != "", h.AllWorkspaces); err != nil {
		return CountedHold{Hold: h}, 0, err
	}
	if h.ID == "" {
		h.ID = newHoldID()
	}
	req := &exonodev1.Hold{Id: h.ID, Workspace: h.Workspace, Source: h.Source, Kind: h.Kind, Reason: h.Reason, Listed: h.Listed}
	if !h.From.IsZero() {
		req.From = timestamppb.New(h.From)
	}
	if !h.To.IsZero() {
		req.To = timestamppb.New(h.To)
	}
	res, err := invoke(ctx, c.Reader, idempotent, (*services).AddHold, &exonodev1.AddHoldRequest{Hold: req, SkipCoverage: !count})
	if err != nil {
		return CountedHold{Hold: h}, 0, err
	}
	return CountedHold{h, coverageOf(res.GetCoverage())}, res.GetSequence(), nil
}

// ReleaseHold releases a legal hold, and returns the sequence of the chain.release entry. The chain
// records the reason. The caller needs the judge role.
func (c *Client) ReleaseHold(ctx context.Context, id, reason string) (uint64, error) {
	return sequenceOf(invoke(ctx, c.Reader, idempotent, (*services).ReleaseHold, &exonodev1.ReleaseHoldRequest{Id: id, Reason: reason}))
}

// Holds returns the legal holds in force, sorted by id.
func (r Reader) Holds(ctx context.Context) ([]Hold, error) {
	res, err := invoke(ctx, r, repeatable, (*services).ListHolds, &exonodev1.ListHoldsRequest{SkipCoverage: true})
	return listOf(res.GetHolds(), err, holdOf)
}

// CountedHolds is like Holds, but also counts what each hold covers, which can take seconds.
func (r Reader) CountedHolds(ctx context.Context) ([]CountedHold, error) {
	res, err := invoke(ctx, r, repeatable, (*services).ListHolds, &exonodev1.ListHoldsRequest{})
	holds, err := listOf(res.GetHolds(), err, func(p *exonodev1.Hold) CountedHold { return CountedHold{Hold: holdOf(p)} })
	for i := range min(len(holds), len(res.GetCoverage())) {
		holds[i].Covers = coverageOf(res.GetCoverage()[i])
	}
	return holds, err
}

func holdOf(p *exonodev1.Hold) Hold {
	return Hold{
		ID:        p.GetId(),
		Workspace: p.GetWorkspace(),
		Source:    p.GetSource(),
		Kind:      p.GetKind(),
		From:      timeOf(p.GetFrom()),
		To:        timeOf(p.GetTo()),
		Reason:    p.GetReason(),
		Listed:    p.GetListed(),
	}
}

// ResumeExpiry lets payloads expire again after the chain's time has jumped, and returns the sequence of the
// chain.expire.resume entry. The chain records the reason. The caller needs the operator role.
func (c *Client) ResumeExpiry(ctx context.Context, reason string) (uint64, error) {
	return sequenceOf(invoke(ctx, c.Reader, once, (*services).ResumeExpiry, &exonodev1.ResumeExpiryRequest{Reason: reason}))
}

// RecordLoss records that the data of archived entries is lost for good, and returns the sequence of the chain.loss
// entry. The ranges are in ascending order, and their Entry is ignored. It needs the same role and approval as Redact,
// but erases nothing. Nodes refuse entries that none of them reports as a fault of the archive, or that one still has.
func (c *Client) RecordLoss(ctx context.Context, reason string, ranges ...chain.Loss) (uint64, error) {
	req := &exonodev1.RecordLossRequest{Reason: reason}
	for _, r := range ranges {
		req.Ranges = append(req.Ranges, &exonodev1.LostRange{First: r.First, Last: r.Last, Headers: r.Headers})
	}
	return sequenceOf(invoke(ctx, c.Reader, idempotent, (*services).RecordLoss, req))
}
