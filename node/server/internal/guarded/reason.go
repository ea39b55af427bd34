package guarded

import (
	"context"
	"encoding/json"
	"iter"
	"slices"
	"strconv"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/seqlist"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/about"
	"github.com/exonode/exonode/node/erasure/erasurereport"
	"github.com/exonode/exonode/node/nodeapi"
)

// A slow archive must not hold up a decision, so the comparison of a reason ends at these limits.
const (
	maxCompared   = 1000
	compareWithin = 2 * time.Second
)

// RepeatsName reports whether a reason has a name from some entries that are to be erased. It skips those that the caller may
// not see, or it could be used to guess their names.
func (g *Reader) RepeatsName(ctx context.Context, reason string, entries iter.Seq[uint64]) bool {
	if reason == "" {
		return false
	}
	ctx, cancel := context.WithTimeout(nodeapi.WithBrief(ctx), compareWithin)
	defer cancel()
	text := erasurereport.NewReason(reason)
	v := g.Visibility(ctx)
	compared := 0
	for seq := range entries {
		compared++
		if compared > maxCompared || ctx.Err() != nil {
			break
		}
		r, err := g.node.Record(ctx, seq)
		if err != nil {
			continue
		}
		if seen, err := g.SeesRecord(ctx, v, &r); err != nil || !seen {
			continue
		}
		e, err := r.Decode()
		staysAnyway := e.Header.Workspace == catalog.SystemWorkspace && e.Beside == nil
		if err == nil && !staysAnyway && text.Repeats(&e) {
			return true
		}
	}
	return false
}

// RepeatsRequestedName is RepeatsName for the entries of a request, if that asks for an erasure or a redaction, or vetoes one.
func (g *Reader) RepeatsRequestedName(ctx context.Context, reason string, request uint64) bool {
	if reason == "" {
		return false
	}
	if request >= g.View().Head().Size { // this node may be behind
		soon, cancel := context.WithTimeout(ctx, compareWithin)
		defer cancel()
		_, _ = g.node.Await(soon, nodeapi.Consistency{}) // if that fails, so does the decision
	}
	state := g.View().Gates()
	pending, ok := state.Request(request)
	if ok && gates.IsVeto(pending.Workspace, pending.Kind) {
		request, _ = strconv.ParseUint(pending.Subject, 10, 64) // the fold has checked it
		pending, ok = state.Request(request)
	}
	erases := pending.Kind == catalog.KindChainErase || pending.Kind == chain.RedactKind
	if !ok || !erases || pending.Workspace != catalog.SystemWorkspace {
		return false
	}
	r, err := g.node.Record(ctx, request)
	if err != nil {
		return false
	}
	e, err := r.Decode()
	return err == nil && g.RepeatsName(ctx, reason, requestedTargets(&e))
}

// requestedTargets returns the entries that a request for an erasure or a redaction lists.
func requestedTargets(request *chain.Entry) iter.Seq[uint64] {
	var asked struct {
		Entries string  `json:"entries"`
		Target  *uint64 `json:"target_seq"`
	}
	if about.IsRequest(&request.Header) && request.Beside != nil {
		_ = json.Unmarshal(request.Beside.Payload, &asked) // the leader has checked it
	}
	if asked.Target != nil {
		return slices.Values([]uint64{*asked.Target})
	}
	list, _ := seqlist.Parse(asked.Entries, request.Header.Sequence) // as above
	return list.All()
}
