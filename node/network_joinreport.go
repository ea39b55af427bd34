package node

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/transport"
)

// A joining node can't check tokens, since it lacks the chain. So it can't tell its own callers why it waits. It tells
// the members instead, and their status shows that to callers who may know it.

// methodJoinReport takes a nodeapi.Joiner as JSON, and returns nothing. It uses connections of the join class.
const methodJoinReport = "join_report"

const (
	// A node reports every joinReportEvery. A member shows the report for joinReportShown.
	joinReportEvery = 2 * time.Second
	joinReportShown = 4 * joinReportEvery
	// A member keeps the reports of maxJoiners nodes, and maxJoinText bytes of each text.
	maxJoiners  = 16
	maxJoinText = 1000
)

// ownJoiner returns why this node waits, and false if it doesn't.
func (n *network) ownJoiner() (nodeapi.Joiner, bool) {
	awaitsLeader := n.joined.Load() && n.phase.Load() == Network && n.members.Leader() == ""
	facts := n.joinTracker.facts(awaitsLeader, time.Now())
	facts.have, facts.want, facts.fetching = n.catchup.Progress()
	facts.fetchErr = n.catchup.Err()
	_, facts.confirmation = n.waitsFor()
	code, detail := facts.cause()
	j := nodeapi.Joiner{NodeID: n.id, Name: n.cfg.Name, APIAddr: n.APIAddr(), Code: string(code), Detail: detail}
	if code == health.CodeJoinApproval {
		j.Request = facts.request
	}
	return j, code != ""
}

// allJoiners returns this node if it waits, and the nodes that have reported to it.
func (n *network) allJoiners() []nodeapi.Joiner {
	all := slices.DeleteFunc(n.joiners.current(time.Now()), n.isFromRefused)
	if own, waits := n.ownJoiner(); waits {
		all = append(all, own)
	}
	return all
}

// isFromRefused reports whether a report comes from a process that has a member's ID, and that this node refuses.
func (n *network) isFromRefused(j nodeapi.Joiner) bool {
	refused := slices.ContainsFunc(n.copies.Refusals(), func(r api.Refusal) bool { return r.NodeID == j.NodeID })
	return refused && j.APIAddr != n.listing(j.NodeID).api
}

// runJoinReports watches the progress of fetches, and tells the members why this node waits.
func (n *network) runJoinReports(ctx context.Context) error {
	for wait.For(ctx, joinReportEvery) {
		have, _, fetching := n.catchup.Progress()
		n.joinTracker.sample(have, fetching, time.Now())
		own, waits := n.ownJoiner()
		if !waits {
			continue
		}
		report, err := json.Marshal(own)
		if err != nil {
			return fmt.Errorf("encode the report: %w", err)
		}
		n.tellMembers(ctx, report)
	}
	return nil
}

// tellMembers sends a report to all members that this node knows.
func (n *network) tellMembers(ctx context.Context, report []byte) {
	ctx, cancel := context.WithTimeout(ctx, askFor)
	defer cancel()
	var wg sync.WaitGroup
	for _, id := range n.members.Others() {
		if addr, ok := n.members.Resolve(id); ok {
			wg.Go(func() { _, _, _ = callAt(ctx, n.trans, addr, methodJoinReport, report) }) // the next report follows soon
		}
	}
	wg.Wait()
}

// hearJoiner handles methodJoinReport.
func (n *network) hearJoiner(_ context.Context, from transport.Peer, report []byte) ([]byte, error) {
	var j nodeapi.Joiner
	if err := json.Unmarshal(report, &j); err != nil {
		return nil, fmt.Errorf("decode the report: %w", err)
	}
	if from.NodeID == "" {
		return nil, errors.New("the caller has no node ID")
	}
	j.NodeID = from.NodeID
	for _, text := range []*string{&j.Name, &j.APIAddr, &j.Code, &j.Detail} {
		*text = clipJoinText(*text)
	}
	n.joiners.add(j, time.Now())
	return nil, nil
}

// clipJoinText returns at most maxJoinText bytes of a text, as valid UTF-8.
func clipJoinText(text string) string {
	clipped := text[:min(len(text), maxJoinText)]
	return strings.ToValidUTF8(clipped, "")
}

// joiners remembers the reports of other nodes.
type joiners struct {
	mu      sync.Mutex // guards reports
	reports map[string]joinReport
}

type joinReport struct {
	nodeapi.Joiner
	at time.Time
}

func (all *joiners) add(j nodeapi.Joiner, now time.Time) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.forgetOld(now)
	if _, known := all.reports[j.NodeID]; !known && len(all.reports) >= maxJoiners {
		return
	}
	if all.reports == nil {
		all.reports = make(map[string]joinReport)
	}
	all.reports[j.NodeID] = joinReport{j, now}
}

// current returns the recent reports, sorted by node ID.
func (all *joiners) current(now time.Time) (out []nodeapi.Joiner) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.forgetOld(now)
	for _, r := range all.reports {
		out = append(out, r.Joiner)
	}
	slices.SortFunc(out, func(a, b nodeapi.Joiner) int { return cmp.Compare(a.NodeID, b.NodeID) })
	return out
}

// forgetOld drops the reports that were not repeated. The caller holds mu.
func (all *joiners) forgetOld(now time.Time) {
	maps.DeleteFunc(all.reports, func(_ string, r joinReport) bool { return now.Sub(r.at) > joinReportShown })
}
