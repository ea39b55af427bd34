// Package kills kills bridges and the leader of their cluster while events flow, and checks that every
// accepted event is in the chain once. Tests of bridges use it.
package kills

import (
	"bufio"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"testing"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/test/kit/processes"
)

// Kills is how often a test kills its bridge.
var Kills = flag.Int("kills", 6, "how often to kill each bridge")

const (
	// Kind is the kind of the events. Their payloads have a member n, which no two events share.
	Kind = "kill.event"
	// eventsPerLife is how many events a bridge accepts before it is killed, at least; some lives are
	// up to three times as long.
	eventsPerLife = 10
	// leaderEvery is how often the leader is killed, too.
	leaderEvery = 5
	// patience limits a test.
	patience = 20 * time.Minute
)

// Cluster is a cluster of three processes.
type Cluster struct {
	*lab.Lab
	// Binary is the program under test.
	Binary string
	Client *client.Client

	t   testing.TB
	ctx context.Context
	// killed is the leader that was killed, or "". leaders counts them.
	killed  string
	leaders int
	// Accepted are the numbers of the events that a bridge accepted.
	Accepted []int
}

// Start starts a cluster, which ends with the test. args are for `exonode serve`.
func Start(t testing.TB, args ...string) *Cluster {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	c := &Cluster{t: t, ctx: ctx, Binary: processes.Binary(t)}
	c.Lab = processes.Start(t, lab.Config{Args: args})
	c.Client = processes.Client(t, client.Config{Addresses: c.Addrs(), RetryFor: patience})
	return c
}

func (c *Cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// Life prepares a bridge's life with a number from 0: in some of them, the leader is dead. It returns
// how many events the bridge should accept before it is killed.
func (c *Cluster) Life(n int) int {
	c.t.Helper()
	c.Revive()
	if n%leaderEvery == leaderEvery-1 {
		c.KillLeader()
	}
	return eventsPerLife + n*7%(2*eventsPerLife)
}

// Revive starts the leader that was killed, if there is one.
func (c *Cluster) Revive() {
	c.t.Helper()
	if c.killed != "" {
		c.must(c.Start(c.killed))
		c.killed = ""
	}
}

// KillLeader kills the leader once all nodes are ready.
func (c *Cluster) KillLeader() {
	c.t.Helper()
	for c.killed == "" { // an election may be under way
		c.must(c.WaitReady(c.ctx))
		status, err := c.Client.Status(c.ctx)
		c.must(err)
		for _, m := range status.Members {
			if m.NodeID == status.Leader {
				c.killed = m.Name
				c.must(c.Kill(m.Name))
				c.leaders++
			}
		}
	}
}

// Children runs a bridge as a child process, which prints the number of each accepted event. It kills
// the child again and again. The last child only has to deliver what is left.
func (c *Cluster) Children(start func(t Task) *exec.Cmd) {
	c.t.Helper()
	for life := range *Kills {
		limit := c.Life(life)
		cmd := start(Task{Addresses: c.Addrs(), From: life * 1_000_000})
		cmd.Stderr = os.Stderr
		out, err := cmd.StdoutPipe()
		c.must(err)
		c.must(cmd.Start())
		lines := bufio.NewScanner(out)
		for n := 1; lines.Scan(); n++ {
			number, err := strconv.Atoi(lines.Text())
			c.must(err)
			c.Accepted = append(c.Accepted, number)
			if n == limit {
				c.must(cmd.Process.Kill()) // and read what it has already printed
			}
		}
		if err := cmd.Wait(); err == nil || cmd.ProcessState.ExitCode() != -1 {
			c.t.Fatalf("the bridge ended by itself: %v", err)
		}
	}
	last := start(Task{Addresses: c.Addrs(), Drain: true})
	if out, err := last.CombinedOutput(); err != nil {
		c.t.Fatalf("deliver the rest: %v\n%s", err, out)
	}
}

// Check checks that each accepted event is in the chain once, that no other is there twice, and that
// no number of a durable queue is missing.
func (c *Cluster) Check() {
	c.t.Helper()
	found := make(map[int]int)
	numbers := make(map[string]map[uint64]bool)
	for e, err := range c.Client.List(c.ctx, client.ListQuery{}) {
		c.must(err)
		for _, item := range chain.OutboxItems(e.Header.Extensions) {
			if numbers[item.Queue] == nil {
				numbers[item.Queue] = make(map[uint64]bool)
			}
			numbers[item.Queue][item.Number] = true
		}
		if e.Header.Kind != Kind {
			continue
		}
		var payload struct{ N int }
		c.must(json.Unmarshal(e.Envelope.Payload, &payload))
		found[payload.N]++
	}
	for _, n := range c.Accepted {
		if found[n] == 0 {
			c.t.Errorf("event %d was accepted, and is not in the chain", n)
		}
	}
	for n, times := range found {
		if times > 1 {
			c.t.Errorf("event %d is in the chain %d times", n, times)
		}
	}
	for queue, has := range numbers {
		for n := range uint64(len(has)) {
			if !has[n+1] {
				c.t.Errorf("number %d of queue %s is missing", n+1, queue)
			}
		}
	}
	c.t.Logf("%d kills, %d of the leader; %d events accepted, %d in the chain; %d numbered queues",
		*Kills, c.leaders, len(c.Accepted), len(found), len(numbers))
}

// Task is what a child process does.
type Task struct {
	Bridge    string
	Addresses []string
	Dir       string // of its queue
	Database  string
	// From is the number of the first event.
	From int
	// Drain means to deliver what is left, and to end.
	Drain bool
}

const taskEnv = "EXONODE_KILLS_TASK"

// Command returns a process of the test's own program for a task.
func Command(t Task) *exec.Cmd {
	text, err := json.Marshal(t)
	if err != nil {
		panic(err) // not possible: a Task is plain data
	}
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(lab.Environment(), taskEnv+"="+string(text))
	return cmd
}

// Main is the TestMain of a package with children. The functions run the bridges, by name.
func Main(m *testing.M, bridges map[string]func(Task, *client.Client) error) {
	text := os.Getenv(taskEnv)
	if text == "" {
		os.Exit(m.Run())
	}
	if err := child(text, bridges); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

func child(text string, bridges map[string]func(Task, *client.Client) error) error {
	var t Task
	if err := json.Unmarshal([]byte(text), &t); err != nil {
		return err
	}
	c, err := client.New(client.Config{Addresses: t.Addresses, Source: "urn:child"})
	if err != nil {
		return err
	}
	defer c.Close()
	return bridges[t.Bridge](t, c)
}
