package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/health/lastcopy"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/node/ledger/archive"
	"github.com/exonode/exonode/node/ledger/segments"
	"github.com/exonode/exonode/node/nodeapi"
)

// methodRefill asks a member to refill the archive from its own disk.
const methodRefill = "refill-archive"

// refillCall is how long a node waits for another member's refill.
const refillCall = 5 * time.Minute

// refillRequest is the request of methodRefill.
type refillRequest struct {
	// Suspects has the entries in which members have found faults.
	Suspects      []segments.Range
	RestoreErased bool
}

// RefillArchive replaces the archive's missing and damaged objects, as client.Client.RefillArchive describes.
func (n *Node) RefillArchive(ctx context.Context, caller nodeapi.Caller, request api.Refill) (api.Refilled, error) {
	o := n.operator
	q := refillRequest{RestoreErased: request.RestoreErased}
	_, q.Suspects = o.othersOnArchive(ctx)
	for _, f := range n.store.ledger.Archiver().Status().Faults {
		q.Suspects = append(q.Suspects, f.Range)
	}
	others := memberRefills{operator: o, request: q}
	if request.Entries == nil {
		others.askAll(ctx)
	}
	result, err := o.refillWith(ctx, q, request)
	if err != nil {
		return result, &api.Error{Code: api.Precondition, Message: "refill the archive: " + err.Error(), Hint: "run `exonode status`"}
	}
	leader := o.members.Leader()
	follows := leader != "" && leader != n.id
	if request.Entries != nil && follows {
		others.ask(ctx, leader) // a loss is recorded by the leader's report, which must not have the faults that are mended now
	}
	result.Entries += others.entries
	if len(result.Faults) > 0 {
		result.Problem = cmp.Or(result.Problem, others.problem)
	} else if disagree, _ := o.othersOnArchive(ctx); disagree && result.Entries == 0 {
		result.Problem = cmp.Or(others.problem, "another node still reports a fault, which this one does not find")
	}
	if result.Entries > 0 {
		n.access.RecordOperation(caller, methodRefill, fmt.Sprintf("%d entries, restore erased: %t", result.Entries, request.RestoreErased))
	}
	return result, nil
}

// memberRefills asks members to refill the archive from their disks, and adds up their results.
type memberRefills struct {
	operator *operator
	request  refillRequest

	entries uint64
	problem string // the first one, with its member's name
}

// askAll asks the followers, then the leader, and then the followers again. The leader claims an empty archive only if
// the followers have just found it empty too, and the followers need that claim.
func (r *memberRefills) askAll(ctx context.Context) {
	leader := cmp.Or(r.operator.members.Leader(), r.operator.id)
	r.askFollowers(ctx, leader)
	r.problem = "" // the followers get another attempt
	r.ask(ctx, leader)
	r.askFollowers(ctx, leader)
}

func (r *memberRefills) askFollowers(ctx context.Context, leader string) {
	for _, s := range r.operator.members.Configuration().Servers {
		if id := fsm.NodeID(string(s.ID)); id != leader {
			r.ask(ctx, id)
		}
	}
}

func (r *memberRefills) ask(ctx context.Context, nodeID string) {
	ctx, cancel := context.WithTimeout(ctx, refillCall)
	defer cancel()
	result, err := r.operator.refill(ctx, nodeID, r.request)
	if err != nil {
		result.Problem = err.Error()
	}
	r.entries += result.Entries
	if r.problem == "" && result.Problem != "" {
		r.problem = r.operator.net.nameOf(nodeID) + ": " + result.Problem
	}
}

// refillHere serves methodRefill.
func (o *operator) refillHere(ctx context.Context, q refillRequest) (api.Refilled, error) {
	return o.refillWith(ctx, q, api.Refill{})
}

// refillWith refills the archive from this node's disk, and from the entries of a request.
func (o *operator) refillWith(ctx context.Context, q refillRequest, copies api.Refill) (api.Refilled, error) {
	archiver := o.store.ledger.Archiver()
	if archiver == nil {
		return api.Refilled{}, errors.New("this node uses no archive")
	}
	request := archive.Refill{
		Current:   o.isCurrent,
		Elsewhere: o.othersSeeArchive,
		Suspects:  q.Suspects,
		Erased:    q.RestoreErased,
	}
	if copies.Entries != nil {
		var stop func()
		request.Supplied = segments.Range{From: copies.First, To: copies.Last + 1}
		request.Supply, stop = supplier(copies.Entries)
		defer stop()
	}
	result, err := archiver.Refill(ctx, request)
	answer := api.Refilled{Entries: result.Entries, Faults: archiveFaults(result.Faults)}
	if result.Failure != nil {
		answer.Problem = result.Failure.Error()
	}
	return answer, err
}

// othersSeeArchive implements archive.Refill.Elsewhere. It reports whether another member finds data in the archive.
func (o *operator) othersSeeArchive(ctx context.Context) bool {
	members := o.net.storageOfMembers(ctx)
	return slices.ContainsFunc(members, func(m lastcopy.Member) bool {
		return m.ID != o.id && lastcopy.ArchiveOf(m.Storage).Bytes > 0
	})
}

// supplier returns a function that picks entries from a sorted sequence, in order.
func supplier(entries iter.Seq2[chain.Record, error]) (supply func(uint64) (chain.Record, error), stop func()) {
	next, stop := iter.Pull2(entries)
	var r chain.Record
	var err error
	more := true
	supply = func(seq uint64) (chain.Record, error) {
		for more && err == nil {
			if r.Header != nil && r.Sequence >= seq {
				break
			}
			r, err, more = next()
		}
		if err != nil {
			return r, err
		}
		if !more || r.Sequence != seq {
			return r, fmt.Errorf("there is no copy of entry %d", seq)
		}
		return r, nil
	}
	return supply, stop
}
