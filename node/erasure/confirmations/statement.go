// Package confirmations says whether every member has carried out a redaction, and when. The leader states that in the
// chain, so that the answer no longer depends on the members. Decision 32 has the reasons. Package node calls it.
package confirmations

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/erasure/backupreports"
	"github.com/exonode/exonode/node/nodeapi"
)

const (
	source  = "exonode:redaction"
	subject = "erased"
)

var (
	statements = chain.Filter{Workspace: catalog.SystemWorkspace, Kind: catalog.KindChainVerify, Source: source, Subject: subject}
	redactions = chain.Filter{Workspace: catalog.SystemWorkspace, Kind: chain.RedactKind}
)

// Statement is what the members have answered about some redactions. FORMAT.md describes it, under Erasures.
type Statement struct {
	// Entry has recorded the statement. It is 0 for answers that the chain lacks, which may be incomplete.
	Entry uint64 `json:"-"`
	// Unread is set if Deleted is unknown only because the chain can't be read now.
	Unread bool `json:"-"`
	// Deleted is zero unless all members are done, and some of them know when that was.
	Deleted time.Time `json:"deleted,omitzero"`
	Members []Member  `json:"members"`
	// Others are the IDs of nodes that were in touch, but no members. They may have fetched entries in order to join.
	Others  []string            `json:"others,omitempty"`
	Backups backupreports.Known `json:"backups,omitzero"`
}

// Member is one member's answer.
type Member struct {
	NodeID string `json:"node_id"`
	Name   string `json:"name,omitempty"`
	// Gone is a time by which it had deleted the payloads, or zero.
	Gone time.Time `json:"deleted"`
	// Late is set if Gone says nothing about the erasure, as when the member joined afterwards.
	Late    bool   `json:"late,omitempty"`
	Archive string `json:"archive,omitempty"`
	// Aside is set if it had set a previous state aside, and Uploads if its archive may have had unfinished uploads.
	Aside   bool `json:"aside,omitempty"`
	Uploads bool `json:"uploads,omitempty"`

	// The chain doesn't record these. Vague is as in purge.State.
	ServerID string `json:"-"`
	Silent   bool   `json:"-"`
	Vague    bool   `json:"-"`
	Problem  string `json:"-"`
}

// Purge converts the answer for the server.
func (m *Member) Purge() nodeapi.MemberPurge {
	return nodeapi.MemberPurge{NodeID: m.NodeID, Name: m.Name, Answers: !m.Silent, Gone: m.Gone, Problem: m.Problem}
}

// Complete reports whether every member has deleted the payloads.
func (s *Statement) Complete() bool {
	return len(s.Members) > 0 && !slices.ContainsFunc(s.Members, func(m Member) bool { return m.Gone.IsZero() })
}

// Member returns a member's answer, or the zero value.
func (s *Statement) Member(nodeID string) Member {
	if i := slices.IndexFunc(s.Members, func(m Member) bool { return m.NodeID == nodeID }); i >= 0 {
		return s.Members[i]
	}
	return Member{}
}

// Clears reports whether the disk that a node had at an entry is known to lack the payloads. The node had confirmed that, or
// has since got its entries from nodes that had.
func (s *Statement) Clears(nodeID string, at uint64) bool {
	return s.Entry != 0 && at > s.Entry && !s.Member(nodeID).Aside && !slices.Contains(s.Others, nodeID)
}

// payload is that of a chain.verify. Release 0.4.0 knows the kind, and ignores Erased.
type payload struct {
	catalog.ChainVerify
	Erased *Statement `json:"erased"`
}

// firstStatement returns the first statement among [from, to) that is wanted, in the order of the scan. Its Erased is nil if
// there is none.
func firstStatement(ctx context.Context, c Chain, from, to uint64, reverse bool, wanted func(*payload) bool) (payload, error) {
	for record, err := range c.Scan(ctx, statements, min(from, to), to, reverse) {
		if err != nil {
			return payload{}, err
		}
		e, err := record.Decode()
		if err != nil {
			return payload{}, fmt.Errorf("entry %d: %w", record.Sequence, err)
		}
		p, ok := statementIn(&e)
		if !ok || !wanted(&p) {
			continue
		}
		// A recovery may have renumbered the entries that the statement is about.
		last, _, err := firstEntry(ctx, c, chain.Filter{}, uint64(p.ToSeq), uint64(p.ToSeq)+1, false)
		if err != nil {
			return payload{}, err
		}
		if last.Hash.String() == p.HeadHash {
			return p, nil
		}
	}
	return payload{}, ctx.Err()
}

// statementIn decodes a statement. It counts only if a node has written it, about earlier entries.
func statementIn(e *chain.Entry) (p payload, ok bool) {
	if !gates.IsNode(e.Header.Principal) || e.Envelope == nil {
		return p, false
	}
	if json.Unmarshal(e.Envelope.Payload, &p) != nil || p.Erased == nil {
		return p, false
	}
	p.Erased.Entry = e.Header.Sequence
	return p, p.Erased.Complete() && uint64(p.ToSeq) < e.Header.Sequence
}

// firstEntry returns the first entry among [from, to) that matches, in the order of the scan. ok is false if there is none.
func firstEntry(ctx context.Context, c Chain, f chain.Filter, from, to uint64, reverse bool) (e chain.Entry, ok bool, _ error) {
	for record, err := range c.Scan(ctx, f, min(from, to), to, reverse) {
		if err != nil {
			return e, false, err
		}
		e, err = record.Decode()
		return e, err == nil, err
	}
	return e, false, ctx.Err()
}
