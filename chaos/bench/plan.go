package bench

import (
	"fmt"
	"slices"
	"time"
)

// Client is a way to submit events.
type Client string

// The clients.
const (
	// GoClient is package client. Concurrent Appends share a stream.
	GoClient Client = "go"
	// GoStream is Pump in package client. It doesn't wait for each event.
	GoStream Client = "go-stream"
	// GRPC is a plain gRPC client without Exonode's client code. It makes one unary call per event.
	GRPC Client = "grpc"
	// HTTP is plain HTTP/1.1. It posts one CloudEvent in JSON to /v1/events at a time.
	HTTP Client = "http"
	// HTTPBatch is like HTTP, but posts Cell.Batch events at a time.
	HTTPBatch Client = "http-batch"
)

// Target is the node that gets the events.
type Target string

// The targets.
const (
	Leader Target = "leader"
	All    Target = "all" // spread evenly over all nodes
)

// Cell is one measurement.
type Cell struct {
	Client Client `json:"client"`
	Target Target `json:"target"`
	// Gated selects a kind with a gate.
	Gated bool `json:"gated"`
	// Mixed spreads the events over eight kinds, with and without gates, and over a hundred workspaces.
	Mixed bool `json:"mixed,omitempty"`
	// Writers is the number of events that wait for an answer at any time. For GoStream, it is the
	// number of streams, and for HTTPBatch the number of batches.
	Writers int `json:"writers"`
	// Batch is the number of events per request, for HTTPBatch.
	Batch int `json:"batch,omitempty"`
	// RoundTrip is the delay that the caller of AlternateCells has put between the nodes, there and back.
	RoundTrip Millis `json:"round_trip_ms,omitempty"`
}

// Name returns the name of the cell for --only and benchstat.
func (c Cell) Name() string {
	name := fmt.Sprintf("client=%s/to=%s/gate=%s/writers=%d", c.Client, c.Target, c.gate(), c.Writers)
	if c.Batch > 0 {
		name += fmt.Sprint("/batch=", c.Batch)
	}
	if c.RoundTrip > 0 {
		name += fmt.Sprint("/round-trip=", time.Duration(c.RoundTrip))
	}
	return name
}

// gate says whether the cell's events pass a gate.
func (c Cell) gate() string {
	switch {
	case c.Mixed:
		return "mixed"
	case c.Gated:
		return "yes"
	}
	return "no"
}

// cells returns the cells to measure, in order. All of them use events with a gate, except for the
// comparison of the two.
func (b *bench) cells() []Cell {
	var all []Cell
	add := func(c Cell) {
		if b.cfg.wanted(c.Name()) {
			all = append(all, c)
		}
	}
	nodes := b.cfg.Nodes
	targets := []Target{Leader, All}
	if nodes == 1 {
		targets = targets[:1]
	}
	for _, to := range targets {
		for _, n := range b.cfg.Writers {
			add(Cell{Client: GoClient, Target: to, Gated: true, Writers: n})
		}
	}
	for _, to := range targets {
		streams := 1
		if to == All {
			streams = nodes
		}
		add(Cell{Client: GoStream, Target: to, Gated: true, Writers: streams})
	}
	most := slices.Max(b.cfg.Writers)
	add(Cell{Client: GoClient, Target: Leader, Writers: most})
	add(Cell{Client: GoStream, Target: Leader, Writers: 1})
	for _, c := range []Client{GRPC, HTTP} {
		for _, n := range b.cfg.Writers {
			add(Cell{Client: c, Target: Leader, Gated: true, Writers: n})
		}
		if nodes > 1 {
			add(Cell{Client: c, Target: All, Gated: true, Writers: most})
		}
	}
	batches := Cell{Client: HTTPBatch, Target: Leader, Gated: true, Writers: 8, Batch: 500}
	if b.cfg.named(batches.Name(), "batch") {
		all = append(all, batches)
	}
	mixed := Cell{Client: GoClient, Target: Leader, Mixed: true, Writers: most}
	if b.cfg.named(mixed.Name(), "mixed") {
		all = append(all, mixed)
	}
	return all
}
