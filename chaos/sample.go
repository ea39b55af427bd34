package chaos

import (
	"context"
	"sync"
	"time"

	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/internal/timing/wait"
)

// sample records the state of the nodes until ctx ends.
func (r *run) sample(ctx context.Context) {
	for ok := ctx.Err() == nil; ok; ok = wait.For(ctx, sampleEvery) {
		r.sampleOnce(ctx)
	}
}

func (r *run) sampleOnce(ctx context.Context) {
	look := r.look
	if r.control != nil {
		look = r.control.Sample
	}
	s := look(ctx)
	r.sampling.Lock()
	defer r.sampling.Unlock()
	s.At = r.rec.Now()
	r.rec.Sample(s)
}

// look returns the state of nodes that aren't the lab's. If one doesn't answer, it may or may not
// be down.
func (r *run) look(ctx context.Context) history.Sample {
	s := history.Sample{Nodes: make([]history.NodeSample, len(r.names))}
	answers := make([]client.Status, len(r.names))
	own := r.cfg.Client
	own.Addresses = r.addrs
	if c, err := client.New(own); err == nil {
		answers = statuses(ctx, c, r.addrs)
		_ = c.Close() // nothing is in flight
	}
	names := make(map[string]string)
	for i, name := range r.names {
		s.Nodes[i].Name = name
		s.Nodes[i].Up = true
		if id := answers[i].NodeID; id != "" {
			names[id] = name
		}
	}
	note(s.Nodes, answers, names)
	return s
}

// statusTimeout limits the time for a node's status.
const statusTimeout = 500 * time.Millisecond

// statuses asks the nodes at some addresses at once. The status is empty if a node doesn't answer
// in time, or if its address is "".
func statuses(ctx context.Context, c *client.Client, addrs []string) []client.Status {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	all := make([]client.Status, len(addrs))
	var asking sync.WaitGroup
	for i, addr := range addrs {
		if addr == "" {
			continue
		}
		if node, err := c.On(addr); err == nil {
			asking.Go(func() { all[i], _ = node.Status(ctx) })
		}
	}
	asking.Wait()
	return all
}

// note adds the nodes' answers to a sample. names maps node ids to names; nodes that never answered
// are missing.
func note(nodes []history.NodeSample, answers []client.Status, names map[string]string) {
	for i, st := range answers {
		n := &nodes[i]
		n.Answered = st.NodeID != ""
		n.Leads = st.State == "Leader"
		n.Leader = names[st.Leader]
		n.Term = st.Term
		n.Size = st.Head.Size
		n.Applied = st.AppliedIndex
		n.NotReady = st.NotReady
		n.Warning = st.Warning
	}
}
