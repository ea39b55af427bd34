package client

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client/resend"
)

// quickly is the time within which events must have left a lost node on a LAN.
const quickly = 450 * time.Millisecond

// overLinks runs a test with streams and with batches. The client has already written to the first node.
func overLinks(t *testing.T, name string, test func(*testing.T, *Client, []*linkedNode)) {
	for way, proxied := range map[string]bool{"stream": false, "batches": true} {
		t.Run(name+"/"+way, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, nodes := linkedCluster(t, proxied)
				for range 3 {
					timeAppend(t, c, 0)
				}
				test(t, c, nodes)
			})
		})
	}
}

func timeAppend(t *testing.T, c *Client, bytes int) time.Duration {
	t.Helper()
	began := time.Now()
	if _, err := c.Append(t.Context(), chain.Event{Kind: "app.tick", Payload: []byte(`"` + strings.Repeat("x", bytes) + `"`)}); err != nil {
		t.Errorf("after %v: %v", time.Since(began), err)
	}
	return time.Since(began)
}

// wantEvents checks how many events the second and the third node have got.
func wantEvents(t *testing.T, nodes []*linkedNode, second, third int) {
	t.Helper()
	for i, want := range []int{second, third} {
		if ids, _ := nodes[i+1].seen(); len(ids) != want {
			t.Errorf("node %d got %d events, want %d", i+2, len(ids), want)
		}
	}
}

func cutOffFromPeers(c *conduct) {
	c.commit = time.Hour
	c.leader = noLeader
}

func TestEventsLeaveALostNode(t *testing.T) {
	for name, fault := range map[string]func(*linkedNode){
		"frozen":     func(n *linkedNode) { n.freeze(time.Hour) },
		"cut off":    func(n *linkedNode) { n.set(func(c *conduct) { c.trip = time.Hour }) },
		"leaderless": func(n *linkedNode) { n.set(cutOffFromPeers) },
	} {
		overLinks(t, name, func(t *testing.T, c *Client, nodes []*linkedNode) {
			fault(nodes[0])
			if took := timeAppend(t, c, 0); took > quickly {
				t.Errorf("the event took %v", took)
			}
			wantEvents(t, nodes, 1, 0)
			_, probes := nodes[1].seen()
			if len(probes) == 0 || probes[0].Header.Get("Authorization") != "" {
				t.Errorf("the probes are %v; want some without a token", probes)
			}
		})
		overLinks(t, name+" without the rule", func(t *testing.T, c *Client, nodes []*linkedNode) {
			c.prober.close()
			fault(nodes[0])
			if took := timeAppend(t, c, 0); took < 5*time.Second {
				t.Errorf("the event took only %v", took)
			}
		})
	}
}

// TestLeaderLosesItsPeers has the times of a real election: the leader steps down shortly before another is elected.
func TestLeaderLosesItsPeers(t *testing.T) {
	overLinks(t, "cluster", func(t *testing.T, c *Client, nodes []*linkedNode) {
		says := func(after time.Duration, leader leaderClaim, nodes ...*linkedNode) {
			for _, n := range nodes {
				time.AfterFunc(after, func() { n.set(func(c *conduct) { c.leader = leader }) })
			}
		}
		nodes[0].set(func(c *conduct) { c.commit = time.Hour })
		says(400*time.Millisecond, noLeader, nodes[1:]...)
		says(500*time.Millisecond, noLeader, nodes[0])
		says(520*time.Millisecond, hasLeader, nodes[1:]...)
		if took := timeAppend(t, c, 0); took < 520*time.Millisecond || took > 700*time.Millisecond {
			t.Errorf("the event took %v", took)
		}
	})
}

func TestEventsSkipOtherLostNodes(t *testing.T) {
	for name, fault := range map[string]func(*conduct){
		"frozen":           func(c *conduct) { c.frozen = time.Now().Add(time.Hour) },
		"a gateway's page": func(c *conduct) { c.status = http.StatusBadGateway },
	} {
		overLinks(t, name, func(t *testing.T, c *Client, nodes []*linkedNode) {
			nodes[0].freeze(time.Hour)
			nodes[1].set(fault)
			if took := timeAppend(t, c, 0); took > quickly {
				t.Errorf("the event took %v", took)
			}
			wantEvents(t, nodes, 0, 1)
		})
	}
}

// TestEventsKeepToTheOrderOfAddresses: a later address that names a leader may be another cluster's, so a node without one
// gets its turn first.
func TestEventsKeepToTheOrderOfAddresses(t *testing.T) {
	overLinks(t, "leaderless", func(t *testing.T, c *Client, nodes []*linkedNode) {
		nodes[0].freeze(time.Hour)
		nodes[1].set(cutOffFromPeers)
		if took := timeAppend(t, c, 0); took > quickly+overdueAfter {
			t.Errorf("the event took %v", took)
		}
		wantEvents(t, nodes, 1, 1)
	})
}

func TestEventsStayAtASlowNode(t *testing.T) {
	slow := func(change func(*conduct)) func([]*linkedNode) {
		return func(nodes []*linkedNode) {
			nodes[0].set(func(c *conduct) { c.commit = 3 * time.Second })
			nodes[0].set(change)
		}
	}
	for name, fault := range map[string]func([]*linkedNode){
		"a slow disk":                   slow(func(*conduct) {}),
		"a busy processor":              slow(func(c *conduct) { c.probe = 120 * time.Millisecond }),
		"no header":                     slow(func(c *conduct) { c.leader = leaderUnstated }),
		"a gateway that refuses probes": slow(func(c *conduct) { c.status = http.StatusForbidden }),
		"a short freeze":                func(nodes []*linkedNode) { nodes[0].freeze(300 * time.Millisecond) },
		"no leader anywhere": func(nodes []*linkedNode) {
			slow(func(c *conduct) { c.leader = noLeader })(nodes)
			nodes[1].set(cutOffFromPeers)
			nodes[2].set(func(c *conduct) { c.leader = leaderUnstated })
		},
		"only the lost leader names one": func(nodes []*linkedNode) {
			nodes[0].set(func(c *conduct) { c.commit = 800 * time.Millisecond })
			nodes[0].set(func(c *conduct) { c.leader = noLeader })
			nodes[2].set(cutOffFromPeers)
		},
		"the client's network fails later": func(nodes []*linkedNode) {
			slow(func(*conduct) {})(nodes)
			for _, n := range nodes {
				time.AfterFunc(450*time.Millisecond, func() { n.freeze(2 * time.Second) })
			}
		},
	} {
		overLinks(t, name, func(t *testing.T, c *Client, nodes []*linkedNode) {
			fault(nodes)
			timeAppend(t, c, 0)
			wantEvents(t, nodes, 0, 0)
		})
	}
	overLinks(t, "a full uplink", func(t *testing.T, c *Client, nodes []*linkedNode) {
		nodes[0].set(func(c *conduct) { c.uplink = 80_000 })
		for range 3 {
			if took := timeAppend(t, c, 200_000); took < 2*time.Second {
				t.Errorf("the upload took only %v", took)
			}
		}
		wantEvents(t, nodes, 0, 0)
	})
}

// TestDistantNode begins with a new client, and lets the probes' connections expire between events.
func TestDistantNode(t *testing.T) {
	for _, trip := range []time.Duration{80 * time.Millisecond, 300 * time.Millisecond} {
		for _, proxied := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				c, nodes := linkedCluster(t, proxied)
				nodes[0].set(func(c *conduct) { c.trip = trip })
				for _, commit := range []time.Duration{0, 0, 3 * time.Second, 0, 3 * time.Second} {
					nodes[0].set(func(c *conduct) { c.commit = commit })
					timeAppend(t, c, 0)
					<-time.After(2 * probeIdle)
				}
				wantEvents(t, nodes, 0, 0)
				nodes[0].freeze(time.Hour)
				if took := timeAppend(t, c, 0); took > quickly+coldTrips*trip {
					t.Errorf("at %v, leaving took %v", trip, took)
				}
			})
		}
	}
}

func TestBusyStreamLeaves(t *testing.T) {
	overLinks(t, "1 MB per second", func(t *testing.T, c *Client, nodes []*linkedNode) {
		var appends sync.WaitGroup
		var frozen time.Time
		for i := range 40 {
			if i == 20 {
				frozen = time.Now()
				nodes[0].freeze(time.Hour)
			}
			appends.Go(func() {
				ev := chain.Event{Kind: "app.tick", ID: strconv.Itoa(10 + i), Payload: []byte(`"` + strings.Repeat("x", 20_000) + `"`)}
				if _, err := c.Append(t.Context(), ev); err != nil || i == 20 && time.Since(frozen) > 600*time.Millisecond {
					t.Errorf("event %d, %v after the fault: %v", i, time.Since(frozen), err)
				}
			})
			<-time.After(20 * time.Millisecond)
		}
		appends.Wait()
		ids, _ := nodes[1].seen()
		if len(ids) != 20 {
			t.Errorf("the second node got %v", ids)
		}
	})
}

// TestEventsLeaveEachNodeOnce has nodes that each name no leader while they hold the event.
func TestEventsLeaveEachNodeOnce(t *testing.T) {
	overLinks(t, "cluster", func(t *testing.T, c *Client, nodes []*linkedNode) {
		for _, n := range nodes {
			n.set(func(c *conduct) { c.commit = 3 * time.Second })
		}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go func() {
			for sleep(ctx, 10*time.Millisecond) == nil {
				c.prober.mu.Lock()
				for i, n := range nodes {
					n.set(func(n *conduct) {
						n.leader = hasLeader
						if len(c.prober.waits[i]) > 0 {
							n.leader = noLeader
						}
					})
				}
				c.prober.mu.Unlock()
			}
		}()
		timeAppend(t, c, 0)
		wantEvents(t, nodes, 1, 1)
		cancel()

		// After an answer, it may leave the first node again.
		nodes[1].set(func(c *conduct) { c.commit = 0 })
		nodes[0].freeze(time.Hour)
		if took := timeAppend(t, c, 0); took > quickly {
			t.Errorf("the next event took %v", took)
		}
	})
}

func TestProbesAreFew(t *testing.T) {
	overLinks(t, "cluster", func(t *testing.T, c *Client, nodes []*linkedNode) {
		nodes[0].set(func(c *conduct) { c.commit = 150 * time.Millisecond })
		for range 20 {
			timeAppend(t, c, 0)
		}
		if _, probes := nodes[1].seen(); len(probes) > 0 {
			t.Errorf("quick answers caused %d probes", len(probes))
		}
		nodes[0].set(func(c *conduct) { c.commit = 4 * time.Second })
		var appends sync.WaitGroup
		for range 200 { // enough for a second stream
			appends.Go(func() { timeAppend(t, c, 0) })
		}
		<-time.After(4 * time.Second)
		nodes[0].set(func(c *conduct) { c.commit = 0 })
		if _, probes := nodes[1].seen(); len(probes) < 15 || len(probes) > 25 {
			t.Errorf("four seconds caused %d probes", len(probes))
		}
		appends.Wait()
	})
}

func TestFrozenClientBlamesNoNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		endpoints := []*endpoint{{}, {}}
		p := newProber(endpoints, func(ep *endpoint) (probeAnswer, error) {
			if ep == endpoints[0] {
				<-t.Context().Done()
			}
			return probeAnswer{asked: time.Now()}, nil
		})
		ctx, cancel := context.WithCancelCause(t.Context())
		w := p.watch(endpoints[0], false, cancel)
		defer w.end()
		w.sent(1, 0)
		w.answered(0, 0)
		<-time.After(overdueAfter + checkEvery/2)
		p.mu.Lock()
		p.timer.Reset(time.Minute) // the process stops
		p.mu.Unlock()
		<-time.After(time.Minute + probeGrace/2)
		if ctx.Err() != nil {
			t.Error("the node had no time to answer")
		}
		<-time.After(probeGrace)
		if ctx.Err() == nil {
			t.Error("the wait goes on")
		}
	})
}

func TestOnlyBriefCallsLeave(t *testing.T) {
	overLinks(t, "a durable's question", func(t *testing.T, c *Client, nodes []*linkedNode) {
		nodes[0].freeze(time.Hour)
		began := time.Now()
		if _, err := c.Erased(t.Context(), 0, 0); err != nil || time.Since(began) > quickly {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
	})
	overLinks(t, "a transfer", func(t *testing.T, c *Client, nodes []*linkedNode) {
		nodes[0].freeze(2 * time.Second)
		began := time.Now()
		if err := c.Transfer(t.Context(), ""); err != nil || time.Since(began) < 2*time.Second {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
	})
}

func TestLeavingKeepsTheGuard(t *testing.T) {
	overLinks(t, "cluster", func(t *testing.T, c *Client, nodes []*linkedNode) {
		nodes[0].freeze(time.Hour)
		nodes[1].set(func(c *conduct) { c.epoch = 1 })
		k := c.newCall(chain.Key{ID: "1"})
		k.frame = []byte{1<<3 | 2, 0} // an empty event
		k.guard = &api.History{Chain: chain.ID{1}}
		c.roads.shared.pick().push(k)
		<-k.done
		if _, ok := errors.AsType[*resend.Changed](k.err); !ok {
			t.Errorf("the call ended with %v", k.err)
		}
		wantEvents(t, nodes, 0, 0)
	})
}

func TestEventsKeepTheirOrder(t *testing.T) {
	overLinks(t, "cluster", func(t *testing.T, c *Client, nodes []*linkedNode) {
		nodes[0].freeze(time.Hour)
		var appends sync.WaitGroup
		for i := range 50 {
			appends.Go(func() {
				if _, err := c.Append(t.Context(), chain.Event{Kind: "app.tick", ID: strconv.Itoa(10 + i)}); err != nil {
					t.Error(err)
				}
			})
			<-time.After(10 * time.Millisecond)
		}
		appends.Wait()
		if ids, _ := nodes[1].seen(); len(ids) != 50 || !slices.IsSorted(ids) {
			t.Errorf("the second node got %v", ids)
		}
	})
}
