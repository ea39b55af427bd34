// Package journal records a node's own events in the chain, such as its start and the peers that it finds. All parts of a
// node write to it.
package journal

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/files/damage"
	"github.com/exonode/exonode/internal/files/diskqueue"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/pipeline"
)

// Source is the source of the events that a node records about itself.
const Source = "exonode:node"

// Note is an event about the node itself, as the outbox stores it.
type Note struct {
	Kind    string          `json:"kind"`
	ID      string          `json:"id"`
	Subject string          `json:"subject,omitempty"`
	Time    int64           `json:"time"`
	Payload json.RawMessage `json:"payload"`
}

// Proposal converts the note to an event for workspace system.
func (n *Note) Proposal(nodeID string) fsm.Proposal {
	return fsm.Proposal{
		Event: chain.Event{
			Workspace:   pipeline.SystemWorkspace,
			Source:      Source,
			ID:          n.ID,
			Kind:        n.Kind,
			Subject:     n.Subject,
			Payload:     n.Payload,
			ContentType: "application/json",
			ClientTime:  n.Time,
		},
		Principal: fsm.NodePrincipal(nodeID),
	}
}

// Journal records in the chain what the node does and observes. Events first go into the
// outbox, which is synced: neither a crash nor a missing leader loses them. Then they go
// through the pipeline.
type Journal struct {
	NodeID string
	// Boot identifies this run of the process in event IDs.
	Boot   string
	Outbox *diskqueue.Queue
	Dir    string // of the outbox
	Clock  func() time.Time
	Logger *slog.Logger
	// Names adds the names and addresses of nodes to a payload. It is nil until the network is open.
	Names func(kind string, payload []byte) []byte
}

// encode returns the payload of an event as JSON.
func (j *Journal) encode(kind string, payload any) ([]byte, error) {
	b, err := json.Marshal(payload)
	if err != nil || j.Names == nil {
		return b, err
	}
	return j.Names(kind, b), nil
}

// Write puts an event into the outbox. Its return is the commit point. The ID is derived from
// the node, this boot and the cause, so that an event that is delivered twice is committed
// once.
func (j *Journal) Write(kind, cause, subject string, payload any) error {
	return j.Put(kind, j.ID(cause), subject, payload)
}

// Put is like Write, for an event with an ID of its own.
func (j *Journal) Put(kind, id, subject string, payload any) error {
	err := j.Append(kind, id, subject, payload)
	if errors.Is(err, diskqueue.ErrFull) {
		// The outbox fills up if there is no leader for a long time. The node must keep
		// running: it may be the one that brings a leader back.
		j.Logger.Error("outbox full; dropped a node event", "kind", kind, "id", id, "error", err)
		return nil
	}
	if err != nil {
		return fmt.Errorf("record %s: %w", kind, err)
	}
	return nil
}

// Append is like Put, but fails if the outbox is full.
func (j *Journal) Append(kind, id, subject string, payload any) error {
	b, err := j.encode(kind, payload)
	if err != nil {
		return err
	}
	n := Note{Kind: kind, ID: id, Subject: subject, Time: j.Clock().UnixNano(), Payload: b}
	item, _ := json.Marshal(n) // strings and valid JSON always encode
	_, err = j.Outbox.Append(item)
	return err
}

// ID returns the ID of an event of this boot. It hashes a cause that is too long: causes
// contain addresses.
func (j *Journal) ID(cause string) string {
	id := j.NodeID + "/" + j.Boot + "/"
	if len(id)+len(cause) > chain.MaxID {
		sum := sha256.Sum256([]byte(cause))
		cause = hex.EncodeToString(sum[:])
	}
	return id + cause
}

// drainBatch is the number of notes delivered at a time.
const drainBatch = 64

// Drain delivers the outbox to the chain until ctx ends.
func (j *Journal) Drain(ctx context.Context, p *pipeline.Pipeline) error {
	for {
		items, err := j.Outbox.Peek(drainBatch)
		if err != nil {
			return &damage.Error{Path: j.Dir, Remedy: damage.Reset, Err: err}
		}
		if len(items) == 0 {
			if !wait.On(ctx, j.Outbox.Ready(0)) {
				return nil
			}
			continue
		}
		if err := j.deliver(ctx, p, items); err != nil {
			if ctx.Err() != nil {
				return nil
			}
			j.Logger.Debug("failed to deliver the outbox; will retry", "items", len(items), "error", err)
			if !wait.For(ctx, time.Second) {
				return nil
			}
			continue
		}
		if err := j.Outbox.Ack(items[len(items)-1].ID); err != nil {
			return fmt.Errorf("acknowledge the outbox: %w", err)
		}
	}
}

// deliver returns nil once every item is in the chain or can never be.
func (j *Journal) deliver(ctx context.Context, p *pipeline.Pipeline, items []diskqueue.Item) error {
	proposals := make([]fsm.Proposal, 0, len(items))
	for _, item := range items {
		var n Note
		if err := json.Unmarshal(item.Data, &n); err != nil {
			// Retrying doesn't help, and this item must not hold up the others.
			j.Logger.Error("dropped a malformed outbox item", "item", item.ID, "error", err)
			continue
		}
		proposals = append(proposals, n.Proposal(j.NodeID))
	}
	acks, err := Submit(ctx, p, proposals)
	if err != nil {
		return err
	}
	for i, ack := range acks {
		if ack.Err == nil {
			continue
		}
		if retriable(ack) {
			return ack.Err
		}
		level := slog.LevelError
		if !strings.HasPrefix(proposals[i].ID, j.NodeID) && proposals[i].Kind != catalog.KindClusterRepair {
			level = slog.LevelInfo // the node has joined again, and can't speak for its previous ID
		}
		j.Logger.Log(ctx, level, "node event rejected; dropping it", "kind", proposals[i].Kind, "error", ack.Err)
	}
	return nil
}

// retriable reports whether an event may still commit if it is submitted again.
func retriable(ack nodeapi.Ack) bool {
	e, ok := errors.AsType[*api.Error](ack.Err)
	return !ok || slices.Contains([]api.Code{api.NoLeader, api.NotReady, api.UnknownOutcome, api.QueueFull, api.DeadlineExceeded}, e.Code)
}

// Submit submits events of workspace system, and waits for their results.
func Submit(ctx context.Context, p *pipeline.Pipeline, proposals []fsm.Proposal) ([]nodeapi.Ack, error) {
	pending, err := p.SubmitActs(ctx, proposals)
	if err != nil {
		return nil, err
	}
	return pending.Wait(ctx)
}

// Commit commits events of this node without the outbox, on the leader. It returns the first error.
func (j *Journal) Commit(ctx context.Context, p *pipeline.Pipeline, state gates.State, events ...nodeapi.Act) error {
	var proposals []fsm.Proposal
	for _, e := range events {
		kind := catalog.KindOf(e.Payload)
		b, err := j.encode(kind, e.Payload)
		if err != nil {
			return fmt.Errorf("encode %s: %w", kind, err)
		}
		n := Note{Kind: kind, ID: e.ID, Subject: state.Subject(kind, b), Time: j.Clock().UnixNano(), Payload: b}
		proposals = append(proposals, n.Proposal(j.NodeID))
	}
	acks, err := Submit(ctx, p, proposals)
	for i, ack := range acks {
		if ack.Err != nil {
			return fmt.Errorf("commit %s: %w", proposals[i].Kind, ack.Err)
		}
	}
	if err != nil {
		return fmt.Errorf("commit the node's events: %w", err)
	}
	return nil
}

// Record is like Write, for the kind of a payload of package catalog.
func (j *Journal) Record(cause, subject string, payload any) error {
	return j.Write(catalog.KindOf(payload), cause, subject, payload)
}
