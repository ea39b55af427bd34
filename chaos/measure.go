package chaos

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/exonode/exonode/chaos/effects"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/internal/faults"
	"github.com/exonode/exonode/internal/faults/probe"
	"github.com/exonode/exonode/internal/timing/wait"
)

// This file gathers the nodes' measurements in rounds, and passes them to package effects.

// roundEvery is the time between two rounds.
const roundEvery = 250 * time.Millisecond

// meter is a controller's state for measuring.
type meter struct {
	// hurry starts the next round at once. It has capacity 1.
	hurry chan struct{}
	// wanted is the time until which rounds go on even without a fault, in Unix nanoseconds.
	wanted atomic.Int64

	mu sync.Mutex // held during a round
	// http keeps one connection per node, since a node that can't open more files accepts no new one.
	http *http.Client
	// hitsRead is the number of bytes read from each node's file of hits.
	hitsRead map[string]int64
	requests requests
}

func newMeter() *meter {
	return &meter{hurry: make(chan struct{}, 1), http: &http.Client{Transport: new(http.Transport)}, hitsRead: make(map[string]int64)}
}

// startMeasuring measures the lab until stop is called. Unless always is set, it measures only
// during a fault, or after a client has asked for measurements.
func (c *Controller) startMeasuring(ctx context.Context, always bool) (stop func()) {
	return wait.Spawn(ctx, func(ctx context.Context) {
		defer c.meter.http.CloseIdleConnections()
		defer c.meter.requests.running.Wait()
		for ctx.Err() == nil {
			if always || c.effects.Busy() || time.Now().UnixNano() < c.meter.wanted.Load() {
				c.round(ctx)
			}
			select {
			case <-time.After(roundEvery):
			case <-c.meter.hurry:
			case <-ctx.Done():
			}
		}
	})
}

// measureFor keeps the rounds going for some time.
func (c *Controller) measureFor(d time.Duration) { c.meter.wanted.Store(time.Now().Add(d).UnixNano()) }

// confirm notes that all nodes have a fault. It measures at once, since the fault may be short.
func (c *Controller) confirm(act *Active) {
	c.effects.Confirm(act.ID, time.Now())
	c.meter.requests.restart()
	wait.Wake(c.meter.hurry, struct{}{})
}

// awaitMeasurements returns once the measurements are fresh, or after two seconds. The rounds must be running.
func (c *Controller) awaitMeasurements(ctx context.Context) {
	const limit = 2 * time.Second
	c.measureFor(limit)
	began := time.Now()
	for rounds := 1; time.Since(began) < limit; rounds++ {
		c.round(ctx)
		if rounds > 1 && c.effects.Settled(time.Now()) || !wait.For(ctx, roundEvery/2) {
			return
		}
	}
}

// round asks each running node for a reading, and to send new probes.
func (c *Controller) round(ctx context.Context) {
	m := c.meter
	m.mu.Lock()
	defer m.mu.Unlock()
	nodes, targets := c.probeTargets()
	readings := make([]*probe.Reading, len(nodes))
	var asking sync.WaitGroup
	for i, n := range nodes {
		asking.Go(func() { readings[i] = m.read(ctx, n.Chaos, targets[i]) })
	}
	c.probeApp(ctx, nodes)
	asking.Wait()
	r := effects.Round{Readings: make(map[string]probe.Reading), Requests: m.requests.take()}
	for i, n := range nodes {
		if readings[i] != nil {
			r.Readings[n.Name] = *readings[i]
		}
	}
	for _, name := range c.Names() { // a hit may have ended its node
		r.Hits = append(r.Hits, m.newHits(name, c.lab.HitsFile(name))...)
	}
	c.effects.Observe(time.Now(), r)
}

// probeTargets returns the members that can answer, and whom each should probe.
func (c *Controller) probeTargets() (nodes []lab.Node, targets [][]probe.Target) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, n := range c.lab.Nodes() {
		if !c.gone[n.Name] && c.lab.Running(n.Name) && !c.paused(n.Name) {
			nodes = append(nodes, n)
		}
	}
	targets = make([][]probe.Target, len(nodes))
	for i, from := range nodes {
		for _, to := range nodes {
			if packets := packetsFor(c.linkOf(from.Name, to.Name)); to != from && packets > 0 {
				targets[i] = append(targets[i], probe.Target{Name: to.Name, Peer: to.Peer, Gossip: to.Gossip, Packets: packets})
			}
		}
	}
	return nodes, targets
}

// packetsFor returns how many gossip packets a round sends over a link. Shares of packets need many. A throttle
// needs none, since the nodes' own traffic shows it, and probes would use up a narrow link.
func packetsFor(l faults.Link) int {
	switch {
	case l.Drop > 0 || l.Reorder > 0:
		return 20
	case l.Rate > 0 && l == faults.Link{Rate: l.Rate}:
		return 0
	}
	return 1
}

// read returns a node's reading, or nil if it doesn't answer in time.
func (m *meter) read(ctx context.Context, addr string, targets []probe.Target) *probe.Reading {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	body, _ := json.Marshal(targets) // its fields always encode
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, fmt.Sprintf("http://%s/probes", addr), bytes.NewReader(body))
	if err != nil {
		return nil
	}
	resp, err := m.http.Do(req)
	if err != nil {
		return nil
	}
	defer resp.Body.Close()
	reading := new(probe.Reading)
	if answer, err := io.ReadAll(resp.Body); err != nil || json.Unmarshal(answer, reading) != nil {
		return nil
	}
	return reading
}

// newHits returns the hits that a node has added to its file since the last call. The caller holds m.mu.
func (m *meter) newHits(name, path string) (hits []effects.Hit) {
	file, err := os.Open(path)
	if err != nil {
		return nil // the node has never started
	}
	defer file.Close()
	added, _ := io.ReadAll(io.NewSectionReader(file, m.hitsRead[name], 1<<20)) // the next round reads the rest
	for line := range strings.Lines(string(added)) {
		if !strings.HasSuffix(line, "\n") {
			break
		}
		m.hitsRead[name] += int64(len(line))
		if kind, at, err := faults.ParseHit(line); err == nil {
			hits = append(hits, effects.Hit{Node: name, Kind: kind, At: at})
		}
	}
	return hits
}
