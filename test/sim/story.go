package sim

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/exonode/exonode/internal/network/outbound/outboundtest"
)

// T is a test that tells a story: it takes fixed steps on a cluster, on virtual time. The cluster begins without nodes,
// and has no clients. Call the methods of T and Node from the test's goroutine.
type T struct {
	*testing.T
	c   *cluster
	log storyLog

	mu    sync.Mutex // guards nodes, and their lives
	nodes []*Node
}

// awaitLimit is how long a story waits for something, on virtual time.
const awaitLimit = 2 * time.Minute

// Test tells a story in a bubble of its own. As in any bubble, the story can't call t.Run or t.Parallel.
//
// The test also fails if a node ends with an error that the story hasn't asked for, raises a false alarm, writes a
// malformed log line or leaves a goroutine behind. After a failure, or with -v, it prints the nodes' logs as one timeline.
func Test(t *testing.T, story func(*T)) {
	t.Helper()
	_, left := inBubble(t, func(bubbled *testing.T) {
		t := newT(bubbled)
		defer t.printTimeline()
		defer t.end()
		story(t)
	})
	if left != "" {
		t.Error(left)
	}
}

func newT(bubbled *testing.T) *T {
	t := &T{T: bubbled}
	file, err := newFile(nil)
	t.Must(err)
	t.c = clusterOf(Config{
		Dir:     t.TempDir(),
		adapt:   t.adapt,
		started: t.started,
		// Node.checkEnds judges how each process has ended.
		mayEnd:   func(error) bool { return true },
		unseated: func(*machine, error) {},
	}, file)
	t.c.log = timelineHandler(&t.log, slog.LevelInfo)
	return t
}

// end stops all nodes, and applies the checks that every story must pass.
func (t *T) end() {
	t.c.over.Store(true)
	for _, n := range t.nodes {
		if n.m.running() != nil {
			n.Stop()
		}
	}
	t.c.down()
	for _, n := range t.nodes {
		n.checkEnds()
	}
	mayFork := slices.ContainsFunc(t.nodes, func(n *Node) bool { return n.m.damages.Load() > 0 })
	if t.c.seen.forked.Load() && !mayFork {
		t.Errorf("%sthe story expects no damage, but the timeline has\n%s", unexpectedFork, t.log.with(stopsForked))
	}
	for _, problem := range slices.Concat(t.c.problems, t.c.shapes.problems) {
		t.Error(problem)
	}
}

func (t *T) printTimeline() {
	if t.Failed() || testing.Verbose() {
		t.Logf("the timeline:\n%s", t.log.with(""))
	}
}

// Must ends the story if there is an error.
func (t *T) Must(err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Await repeats a check until it returns nil. After two minutes, the story fails with the last error.
func (t *T) Await(check func() error) {
	t.Helper()
	var err error
	passes := func() bool {
		err = check()
		return err == nil
	}
	if !t.c.within(awaitLimit, passes) {
		t.Fatalf("after %v: %v", awaitLimit, err)
	}
}

// Within reports whether a condition becomes true within a time limit.
func (t *T) Within(limit time.Duration, holds func() bool) bool { return t.c.within(limit, holds) }

// AddCluster adds nodes that will form a cluster, and starts none of them.
func (t *T) AddCluster(count int) []*Node {
	nodes := make([]*Node, count)
	for i := range nodes {
		nodes[i] = t.AddNode()
	}
	for _, n := range nodes {
		n.Config.Discovery.Seeds = Seeds(nodes...)
		n.Config.Discovery.Expect = count
	}
	return nodes
}

// StartCluster is like AddCluster, but starts the nodes, and waits until the cluster is whole.
func (t *T) StartCluster(count int) []*Node {
	t.Helper()
	nodes := t.AddCluster(count)
	t.Start(nodes...)
	t.AwaitWhole()
	return nodes
}

// Start starts some nodes, and waits until they serve.
func (t *T) Start(nodes ...*Node) {
	t.Helper()
	for _, n := range nodes {
		n.Start()
	}
	for _, n := range nodes {
		t.Await(n.Ready)
	}
}

// AwaitWhole waits until the running nodes are exactly the voters and standbys, and a checkpoint is final.
func (t *T) AwaitWhole() {
	t.Helper()
	t.Await(func() error {
		if why := t.c.unmatched(); why != "" {
			return errors.New(why)
		}
		return nil
	})
}

// Cut cuts the links between a node and some others, in both directions, until heal is called.
func (t *T) Cut(n *Node, from ...*Node) (heal func()) {
	var others []*machine
	for _, other := range from {
		others = append(others, other.m)
	}
	t.say("%s is cut off from %s", n.m.name, names(others))
	wall := &wrong{cut: both([]*machine{n.m}, others)}
	t.c.net.begin(wall)
	return func() {
		t.say("%s reaches %s again", n.m.name, names(others))
		t.c.net.end(wall)
	}
}

// Dial connects to a node's API from outside the cluster, where no cut applies. It suits http.Transport.
func (t *T) Dial(ctx context.Context, _, addr string) (net.Conn, error) {
	return t.c.net.conns.Dialer("10.0.1.1:1")(ctx, addr)
}

// ConnectClients makes package client use Dial. That applies to the whole process, so the test can't be parallel.
func (t *T) ConnectClients() { outboundtest.Use(t.T, t.Dial) }

// say adds a step to the story's timeline.
func (t *T) say(format string, args ...any) {
	slog.New(t.c.log).Info(fmt.Sprintf(format, args...), "on", "story")
}

// storyLog keeps a story's timeline. It is safe for concurrent use.
type storyLog struct {
	mu    sync.Mutex // guards lines
	lines []string
}

// Write implements io.Writer. Each call is one line.
func (l *storyLog) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, string(line))
	return len(line), nil
}

// with returns the lines that contain a text.
func (l *storyLog) with(text string) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	var found strings.Builder
	for _, line := range l.lines {
		if strings.Contains(line, text) {
			found.WriteString(line)
		}
	}
	return found.String()
}
