package server

import (
	"encoding/json"
	"net/http"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/timing/latency"
	"github.com/exonode/exonode/node/ledger/seek"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/query"
	"github.com/exonode/exonode/node/server/internal/unguarded"
)

// maxHealthNodes limits the answers that POST /v1/health evaluates. The work grows with the cube of the number of nodes.
const maxHealthNodes = 100

// healthReport is the response of /v1/health.
type healthReport struct {
	health.Report
	Nodes []health.Node `json:"nodes"`
}

// getHealth evaluates the cluster as this node sees it.
func (s *service) getHealth(r *http.Request) (any, error) {
	if err := query.FromRequest(r).Done(); err != nil {
		return nil, err
	}
	status, err := s.Status(r.Context(), &exonodev1.StatusRequest{AskMembers: true})
	if err != nil {
		return nil, err
	}
	answers := []health.Answer{{Address: r.Host, Status: status}}
	return healthReport{health.Judge(answers), health.Nodes(answers)}, nil
}

// nodeAnswer is an element of the body of POST /v1/health.
type nodeAnswer struct {
	Address string          `json:"address"`
	Status  json.RawMessage `json:"status"`
}

// postHealth evaluates the answers that the caller got from several nodes, as `exonode status` does. A single node
// can't see the other side of a partition.
func postHealth(r *http.Request) (any, error) {
	invalid := func(why string) error {
		return &api.Error{Code: api.BadField, Message: "invalid request: " + why, Hint: "send an array of objects with a node's address and status (its response to Status)"}
	}
	var given []nodeAnswer
	if err := json.NewDecoder(r.Body).Decode(&given); err != nil {
		return nil, invalid(api.Blank(err.Error()))
	}
	if given == nil {
		return nil, invalid("it is null")
	}
	if len(given) > maxHealthNodes {
		return nil, invalid("it has too many answers")
	}
	answers := make([]health.Answer, len(given))
	for i, g := range given {
		answers[i] = health.Answer{Address: g.Address, Status: new(exonodev1.StatusResponse)}
		// Newer nodes have more fields.
		if err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(g.Status, answers[i].Status); err != nil {
			return nil, invalid(api.Blank(err.Error()))
		}
		if len(answers[i].Status.GetMembers()) > maxHealthNodes {
			return nil, invalid("it has too many members")
		}
	}
	return healthReport{health.Judge(answers), health.Nodes(answers)}, nil
}

// interval is the cluster's activity during latency.Step.
type interval struct {
	Start   time.Time `json:"start"`
	Entries uint64    `json:"entries"`
	// P99 is omitted if no member measured a commit.
	P99 float64 `json:"commit_p99_seconds,omitempty"`
}

// activity is the response of GET /v1/activity.
type activity struct {
	Seconds   float64    `json:"interval_seconds"`
	Intervals []interval `json:"intervals"`
}

// getActivity returns the complete intervals of the last minutes. The chain's own times give the number of entries, so
// all nodes agree on it, also after a restart.
func (s *service) getActivity(r *http.Request) (any, error) {
	ctx := r.Context()
	if err := s.node.Unlimited(ctx, "the cluster's activity"); err != nil {
		return nil, err
	}
	if err := query.FromRequest(r).Done(); err != nil {
		return nil, err
	}
	node := s.cfg.Node // unguarded: every caller may know the chain's size
	var p99 map[int64]time.Duration
	if s.cfg.Latency != nil {
		p99 = s.cfg.Latency(ctx)
	}
	size, err := node.Await(ctx, nodeapi.Consistency{Level: nodeapi.Stale})
	if err != nil {
		return nil, err
	}
	var intervals []interval
	var next uint64 // the first entry of the slot, or of a later one
	first := latency.Slot(node.Now()) - latency.Slots
	for i := int64(0); i <= latency.Slots; i++ {
		start := (first + i) * int64(latency.Step)
		previous := next
		var found bool
		next, found, err = unguarded.FirstMatch(ctx, node, seek.Query{Filter: chain.Filter{TimeFrom: start}, From: previous, To: size})
		if err != nil {
			return nil, err
		}
		if !found {
			next = size
		}
		if i > 0 {
			intervals = append(intervals, interval{time.Unix(0, start).Add(-latency.Step).UTC(), next - previous, p99[first+i-1].Seconds()})
		}
	}
	return activity{latency.Step.Seconds(), intervals}, nil
}
