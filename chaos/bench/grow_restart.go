package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/internal/timing/wait"
)

// CatchUp describes how an empty node got the chain.
type CatchUp struct {
	// Took is the time from the start of the process until it has every entry, so it includes joining.
	Took      Millis  `json:"ms"`
	PerSecond float64 `json:"entries_per_second"`
	Memory    uint64  `json:"peak_resident_bytes"`
}

// stopper returns a function that stops a node in order.
func (g *grower) stopper(ctx context.Context) func(name string) error {
	return func(name string) error {
		ctx, cancel := context.WithTimeout(ctx, stuckAfter)
		defer cancel()
		return g.lab.Stop(ctx, name)
	}
}

// restart measures restarts and snapshots. The next step must restart the nodes again.
func (g *grower) restart(ctx context.Context, s *Stage) (err error) {
	if s.AfterKill, err = g.restartAll(ctx, g.lab.Kill); err != nil {
		return err
	}
	// By default, a short chain has no snapshots. For this part only, every entry makes one due.
	if s.AfterStop, err = g.restartAll(ctx, g.stopper(ctx), "--snapshot-logs", "1"); err != nil {
		return err
	}
	if err := g.snapshots(ctx, s); err != nil {
		return fmt.Errorf("measure snapshots: %w", err)
	}
	return nil
}

// restartAll ends all nodes, starts them with args, and returns how long they take to serve.
func (g *grower) restartAll(ctx context.Context, end func(name string) error, args ...string) (Millis, error) {
	for _, p := range g.nodes() {
		if err := end(p.name); err != nil {
			return 0, err
		}
	}
	g.args = args
	started := time.Now()
	err := g.startNodes(ctx)
	return Millis(time.Since(started)), err
}

// snapshots submits single events until every node has taken two more snapshots.
func (g *grower) snapshots(ctx context.Context, s *Stage) error {
	// After a start, each node reads its index of keys in the background.
	if err := g.awaitIdle(ctx, "the cluster", g.nodes()); err != nil {
		return err
	}
	before := make(map[string]map[string]float64)
	for _, p := range g.nodes() {
		m, err := g.metrics(ctx, p.api)
		if err != nil {
			return err
		}
		before[p.name] = m
	}
	const count, sum = "exonode_snapshot_seconds_count", "exonode_snapshot_seconds_sum"
	ctx, cancel := context.WithTimeout(ctx, stuckAfter)
	defer cancel()
	for _, p := range g.nodes() {
		for {
			m, err := g.metrics(ctx, p.api)
			if err != nil {
				return err
			}
			if n := m[count] - before[p.name][count]; n >= 2 {
				s.Snapshot = max(s.Snapshot, Millis((m[sum]-before[p.name][sum])/n*float64(time.Second)))
				s.SnapshotBytes = max(s.SnapshotBytes, uint64(m["exonode_snapshot_bytes"]))
				break
			}
			if _, err := g.submit(ctx, 1); err != nil {
				return err
			}
			if !wait.For(ctx, 200*time.Millisecond) {
				return ctx.Err()
			}
		}
	}
	return nil
}

// metrics returns a node's metrics that have no labels.
func (g *grower) metrics(ctx context.Context, addr string) (map[string]float64, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, baseURL(addr)+"/metrics", nil)
	if err != nil {
		return nil, err
	}
	res, err := g.lab.HTTP().Do(req)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if res.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("metrics of %s: %s", addr, res.Status)
	}
	m := make(map[string]float64)
	for line := range strings.Lines(string(body)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		if v, err := strconv.ParseFloat(value, 64); err == nil {
			m[name] = v
		}
	}
	return m, err
}

// catchUp adds an empty node, measures how long it takes to get the chain, and removes it again.
func (g *grower) catchUp(ctx context.Context, s *Stage) error {
	if err := g.awaitIdle(ctx, "the cluster", g.nodes()); err != nil {
		return err
	}
	head, err := g.admin.Head(ctx)
	if err != nil {
		return fmt.Errorf("head: %w", err)
	}
	node, err := g.lab.Add()
	if err != nil {
		return err
	}
	started := time.Now()
	if err := g.lab.Start(node.Name); err != nil {
		return err
	}
	id, err := g.awaitEntries(ctx, node.Name, node.API, head.Size)
	if err != nil {
		return err
	}
	took := time.Since(started)
	pid, err := g.lab.PID(node.Name)
	if err != nil {
		return err
	}
	s.CatchUp = CatchUp{Took: Millis(took), PerSecond: float64(head.Size) / took.Seconds(), Memory: (&process{pid: pid}).use("").Peak}
	if err := g.remove(ctx, id); err != nil {
		return fmt.Errorf("remove %s: %w", node.Name, err)
	}
	_ = g.lab.Kill(node.Name) // a removed node may have ended already
	return os.RemoveAll(g.lab.DataDir(node.Name))
}

// remove removes a node from the cluster. It retries, since a busy cluster may refuse for a moment.
func (g *grower) remove(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeout(ctx, stuckAfter)
	defer cancel()
	for {
		err := g.admin.Remove(ctx, id)
		if err == nil || !wait.For(ctx, time.Second) {
			return err
		}
		// The removal may have happened despite the error.
		members, err := g.admin.Members(ctx)
		if err == nil && !slices.ContainsFunc(members, func(m client.Member) bool { return m.NodeID == id && m.Suffrage != "none" }) {
			return nil
		}
	}
}

// awaitEntries waits until a node has a number of entries, and returns its id.
func (g *grower) awaitEntries(ctx context.Context, name, addr string, size uint64) (id string, err error) {
	// This reads metrics: the client would back off while the node isn't listening yet.
	const entries, fetched = "exonode_chain_entries", "exonode_catchup_fetched_entries_total"
	have := 0.0
	progressed := time.Now()
	for {
		m, err := g.metrics(ctx, addr)
		switch {
		case m[entries] >= float64(size):
			c, err := client.New(client.Config{Addresses: []string{addr}})
			if err != nil {
				return "", err
			}
			defer c.Close()
			status, err := c.Status(ctx)
			return status.NodeID, err
		case m[entries]+m[fetched] > have:
			have = m[entries] + m[fetched]
			progressed = time.Now()
		case !g.lab.Running(name):
			return "", g.lab.WaitReady(ctx, name) // its error says how the node ended
		case time.Since(progressed) > stuckAfter:
			return "", errors.Join(fmt.Errorf("%s has stopped catching up at %.0f of %d entries", name, max(m[entries], m[fetched]), size), err)
		}
		if !wait.For(ctx, 100*time.Millisecond) {
			return "", ctx.Err()
		}
	}
}
