package pipeline_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/pipeline"
)

// customers is a leader and a follower whose commands commit only in steps.
type customers struct {
	*group
	leader, follower *pipeline.Pipeline
	next             int
}

func withCustomers(t *testing.T, limits pipeline.Limits, test func(*testing.T, *customers)) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, gates.Development)
		g.outcome = func(int) outcome { return waits }
		m := new(mesh)
		leader, stopLeader := start(g, m, "n1", limits)
		defer stopLeader()
		follower, stopFollower := start(g, m, "n2", limits)
		defer stopFollower()
		leader.SetRole(pipeline.Role{Leading: true})
		follower.SetRole(pipeline.Role{Leader: "n1"})
		c := &customers{group: g, leader: leader, follower: follower}
		defer c.finish()
		test(t, c)
	})
}

// try queues events of a workspace.
func (c *customers) try(p *pipeline.Pipeline, workspace string, count int) (nodeapi.Pending, error) {
	events := make([]chain.Event, count)
	for i := range events {
		events[i] = event(c.next)
		events[i].Workspace = workspace
		c.next++
	}
	defer synctest.Wait()
	return p.Submit(c.t.Context(), nodeapi.Caller{Principal: "local", Line: nodeapi.Line{Workspace: workspace}}, events)
}

func (c *customers) send(p *pipeline.Pipeline, workspace string, count int) nodeapi.Pending {
	c.t.Helper()
	pending, err := c.try(p, workspace, count)
	if err != nil {
		c.t.Fatalf("%d events of %s: %v", count, workspace, err)
	}
	return pending
}

// step commits the commands in flight, and returns their number of events.
func (c *customers) step() int {
	before := c.fsm.View().Head().Size
	c.release()
	synctest.Wait()
	return int(c.fsm.View().Head().Size - before)
}

func (c *customers) finish() {
	for committed := 1; committed > 0; {
		committed = c.step()
	}
}

// answered returns the sequences of events that must have their answers now.
func (c *customers) answered(pending nodeapi.Pending) (sequences []uint64) {
	c.t.Helper()
	done := make(chan []nodeapi.Ack, 1)
	go func() {
		acks, _ := pending.Wait(c.t.Context())
		done <- acks
	}()
	synctest.Wait()
	if len(done) == 0 {
		c.t.Fatal("the events still wait")
	}
	for _, ack := range <-done {
		if ack.Err != nil {
			c.t.Fatal(ack.Err)
		}
		sequences = append(sequences, ack.Sequence)
	}
	return sequences
}

func TestQuietEventWaitsOnlyForCommandsInFlight(t *testing.T) {
	withCustomers(t, pipeline.Limits{CommandBytes: 4 << 10}, func(t *testing.T, c *customers) {
		c.send(c.leader, "busy", 700)
		c.send(c.follower, "busy", 700)
		for _, p := range []*pipeline.Pipeline{c.leader, c.follower} {
			quiet := c.send(p, "quiet", 1)
			c.step()
			c.step()
			c.answered(quiet)
			if p.QueueLen() == 0 {
				t.Error("the importer has finished too, so the test shows nothing")
			}
		}
	})
}

func TestCommandsShrinkOnlyForQuietLines(t *testing.T) {
	withCustomers(t, pipeline.Limits{InFlight: 1, CommandBytes: 32 << 10}, func(t *testing.T, c *customers) {
		expect := func(when string, small bool) {
			c.step()
			c.step()
			if n := c.step(); n == 0 || (n <= pipeline.SharedEvents) != small {
				t.Errorf("%s, a command has %d events", when, n)
			}
		}
		c.send(c.leader, "busy", 5000)
		c.send(c.leader, "brief", 150)
		expect("with two importers", false)
		expect("after one has finished", false)
		c.send(c.leader, "quiet", 1)
		expect("with a quiet writer", true)
		time.Sleep(5 * time.Second)
		expect("after its only event", false)
		c.send(c.leader, "quiet", 1)
		expect("after its second event", true)
		time.Sleep(5 * time.Second)
		expect("when its third is due", true)
		time.Sleep(6 * time.Second)
		expect("after it has left", false)
	})
}

func TestFullQueueRefusesThoseWhoFillIt(t *testing.T) {
	for _, limits := range []pipeline.Limits{{QueueEvents: 100}, {QueueBytes: 10_000}} {
		limits.CommandBytes = 1000
		withCustomers(t, limits, func(t *testing.T, c *customers) {
			var quiet []nodeapi.Pending
			for _, p := range []*pipeline.Pipeline{c.leader, c.follower} {
				for importer := range 8 {
					var err error
					for sent := 0; err == nil && sent < 50; sent++ {
						_, err = c.try(p, fmt.Sprint("busy", importer), 10)
					}
					if code(err) != api.QueueFull {
						t.Fatalf("%+v: importer %d: %v", limits, importer, err)
					}
				}
				quiet = append(quiet, c.send(p, "quiet", 1))
			}
			c.finish()
			for _, pending := range quiet {
				c.answered(pending)
			}
		})
	}
}

// A line's first event waits at the leader, behind others of the main forwarder. Then an import begins.
func TestExpressDoesNotOvertakeItsOwnLine(t *testing.T) {
	withCustomers(t, pipeline.Limits{CommandBytes: 4 << 10}, func(t *testing.T, c *customers) {
		c.send(c.leader, "busy", 300)
		c.send(c.follower, "a", 15)
		c.send(c.follower, "b", 15)
		first := c.send(c.follower, "quiet", 1)
		c.send(c.follower, "busy", 300)
		second := c.send(c.follower, "quiet", 1)
		c.finish()
		if sequences := slices.Concat(c.answered(first), c.answered(second)); !slices.IsSorted(sequences) {
			t.Errorf("the sequences are %v", sequences)
		}
	})
}

// Lines become busy and quiet at random, and so change between a follower's forwarders.
func TestLinesKeepTheirOrder(t *testing.T) {
	for seed := range uint64(4) {
		withCustomers(t, pipeline.Limits{CommandBytes: 1000}, func(t *testing.T, c *customers) {
			random := rand.New(rand.NewPCG(seed, 0))
			var lines [4][]nodeapi.Pending
			for range 150 {
				i := random.IntN(len(lines))
				count := []int{1, 1, 1, 2, 30}[random.IntN(5)]
				lines[i] = append(lines[i], c.send(c.follower, fmt.Sprint("w", i), count))
				if random.IntN(3) == 0 {
					c.step()
				}
			}
			c.finish()
			for i, line := range lines {
				var sequences []uint64
				for _, pending := range line {
					sequences = append(sequences, c.answered(pending)...)
				}
				if !slices.IsSorted(sequences) {
					t.Errorf("seed %d: line %d has the sequences %v", seed, i, sequences)
				}
			}
		})
	}
}

func TestBusiest(t *testing.T) {
	withCustomers(t, pipeline.Limits{}, func(t *testing.T, c *customers) {
		for i, workspace := range []string{"a", "b", "c", "d", "a"} {
			c.send(c.follower, workspace, i+1)
			c.finish()
			time.Sleep(11 * time.Second)
		}
		if got := fmt.Sprint(c.leader.Busiest()); got != "[{a 6} {d 4} {c 3}]" {
			t.Errorf("got %s", got)
		}
		time.Sleep(time.Minute)
		if got := c.leader.Busiest(); got != nil {
			t.Errorf("a minute later: %v", got)
		}
	})
}
