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
)

// This file decides whose time is that of an erasure. A node that joins later reports when it caught up.

// prompt is how soon after a redaction a time must be, if the member may have forgotten an earlier one.
const prompt = time.Hour

// moment is what the chain says about the time of a redaction.
type moment struct {
	committed time.Time
	// seats are the server IDs of the members. A node that comes back with an empty disk gets another one.
	seats []string
	// timeless is set if the rules were older than gates.PurgeTimesRules.
	timeless bool
}

// date returns the members' answers with the time of the erasure, if they have one.
func (at *moment) date(members []Member) Statement {
	s := Statement{Members: slices.Clone(members)}
	if !s.Complete() {
		return s
	}
	for i := range s.Members {
		m := &s.Members[i]
		m.Gone = m.Gone.UTC()
		forgotten := (at.timeless || m.Vague) && m.Gone.Sub(at.committed) > prompt
		m.Late = forgotten || !slices.Contains(at.seats, m.ServerID)
		if !m.Late && m.Gone.After(s.Deleted) {
			s.Deleted = m.Gone
		}
	}
	slow := func(m Member) bool { return m.Late && slices.Contains(at.seats, m.ServerID) }
	if slices.ContainsFunc(s.Members, slow) { // it may really have taken that long
		s.Deleted = time.Time{}
	}
	return s
}

// momentOf reads the moment of a redaction.
func momentOf(ctx context.Context, c Chain, redaction uint64) (at moment, _ error) {
	e, _, err := firstEntry(ctx, c, chain.Filter{}, redaction, redaction+1, false)
	if err != nil {
		return at, err
	}
	at.committed = time.Unix(0, e.Header.Time)

	var config struct{ Voters, Nonvoters []struct{ ID string } }
	if err := readAct(ctx, c, catalog.KindClusterConfig, 0, redaction, true, &config); err != nil {
		return at, err
	}
	for _, server := range slices.Concat(config.Voters, config.Nonvoters) {
		at.seats = append(at.seats, server.ID)
	}

	var raised catalog.ClusterRules
	view := c.View()
	if err := readAct(ctx, c, catalog.KindClusterRules, redaction, view.Head().Size, false, &raised); err != nil {
		return at, err
	}
	raisedSince := raised.Version != 0 && uint64(raised.Version) <= gates.PurgeTimesRules
	at.timeless = raisedSince || view.Rules() < gates.PurgeTimesRules
	return at, nil
}

// readAct decodes the payload of the first act of a kind, in the order of the scan. If there is none, it leaves into alone.
func readAct(ctx context.Context, c Chain, kind string, from, to uint64, reverse bool, into any) error {
	e, ok, err := firstEntry(ctx, c, chain.Filter{Workspace: catalog.SystemWorkspace, Kind: kind}, from, to, reverse)
	if !ok || e.Envelope == nil {
		return err
	}
	if err := json.Unmarshal(e.Envelope.Payload, into); err != nil {
		return fmt.Errorf("payload of entry %d: %w", e.Header.Sequence, err)
	}
	return nil
}
