package sim

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/datadir"
)

// Node is a node of a story, on a machine of its own. It has the real stores, in a real directory, so that a story can
// inspect and change its files.
type Node struct {
	// Config applies from the next start. The machine adds its network, and Logger and Fatal if they are nil.
	Config node.Config
	// Adapt, if not nil, changes the configuration after the machine has added its network.
	Adapt func(*node.Config)

	t *T
	m *machine
	// lives has the node's processes, oldest first. judged has those whose end the story has asked for.
	lives, judged []*life
}

// AddNode adds a node that will join through some others, and doesn't start it. Nodes are named n1, n2 and so on.
func (t *T) AddNode(seeds ...*Node) *Node {
	m := t.c.addMachine()
	n := &Node{t: t, m: m}
	n.Config = node.Config{
		DataDir: filepath.Join(t.c.dir, m.name), Cluster: t.c.file, Name: m.name, Version: "sim",
		Listen:    node.Listen{Peer: net.JoinHostPort(m.host, peerPort), Gossip: net.JoinHostPort(m.host, gossipPort)},
		Discovery: node.Discovery{Seeds: Seeds(seeds...)},
		API:       node.API{Listen: net.JoinHostPort(m.host, apiPort), Insecure: true},
		Timing:    t.c.timing,
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.nodes = append(t.nodes, n)
	return n
}

// AddStandby is like AddNode, for a standby that is 80 ms away from the nodes so far.
func (t *T) AddStandby(seeds ...*Node) *Node {
	n := t.AddNode(seeds...)
	n.Config.Standby = true
	t.c.net.distance(n.m.at, standbyDistance)
	return n
}

// Seeds returns the addresses at which some nodes listen for peers.
func Seeds(nodes ...*Node) (addrs []string) {
	for _, n := range nodes {
		addrs = append(addrs, n.Config.Listen.Peer)
	}
	return addrs
}

// At returns the node that listens for peers at an address.
func (t *T) At(addr string) *Node {
	t.Helper()
	i := slices.Index(Seeds(t.nodes...), addr)
	if i < 0 {
		t.Fatalf("no node has the address %s", addr)
	}
	return t.nodes[i]
}

// adapt implements Config.adapt.
func (t *T) adapt(l *life, cfg *node.Config) {
	t.mu.Lock()
	adapt := t.nodes[l.m.at].Adapt
	t.mu.Unlock()
	if adapt != nil {
		adapt(cfg)
	}
}

// started implements Config.started.
func (t *T) started(l *life) {
	t.mu.Lock()
	defer t.mu.Unlock()
	n := t.nodes[l.m.at]
	n.lives = append(n.lives, l)
}

// latest returns the newest life, which may have ended.
func (n *Node) latest() *life {
	n.t.Helper()
	n.t.mu.Lock()
	defer n.t.mu.Unlock()
	if len(n.lives) == 0 {
		n.t.Fatalf("%s has never started", n.m.name)
	}
	return n.lives[len(n.lives)-1]
}

// Process returns the node's newest process, which may have ended. A node starts another one if a repair needs that.
func (n *Node) Process() *node.Node { return n.latest().node }

// TryStart starts the node, or returns why it refuses. It doesn't wait until the node serves.
func (n *Node) TryStart() error {
	n.t.Helper()
	n.mustBeDown()
	n.t.say("%s starts", n.m.name)
	n.m.mu.Lock()
	n.m.own = new(n.Config)
	n.m.gone = false
	n.m.mu.Unlock()
	return n.m.boot()
}

// Start is like TryStart, but a refusal ends the story.
func (n *Node) Start() {
	n.t.Helper()
	n.t.Must(n.TryStart())
}

// mustBeDown ends the story if the node runs. Otherwise, it waits until the last process has left the directory.
func (n *Node) mustBeDown() {
	n.t.Helper()
	n.t.mu.Lock()
	hasRun := len(n.lives) > 0
	n.t.mu.Unlock()
	if hasRun {
		n.follow(func(*life) { n.t.Fatalf("%s still runs", n.m.name) })
	}
}

// Ready returns why the node doesn't serve, or nil.
func (n *Node) Ready() error {
	l := n.m.running()
	if l == nil {
		return fmt.Errorf("%s is down", n.m.name)
	}
	if err := l.node.Ready(); err != nil {
		return fmt.Errorf("%s isn't ready: %w", n.m.name, err)
	}
	return nil
}

// Stop stops the node gracefully, unless it has ended.
func (n *Node) Stop() {
	n.t.Helper()
	n.t.say("%s stops", n.m.name)
	n.checkFiles(n.follow(func(l *life) { l.cancel() }))
}

// Crash ends the node as SIGKILL does: its files stay as they are at this moment. Seeds simulate power failures too.
func (n *Node) Crash() {
	n.t.Helper()
	n.t.say("%s crashes", n.m.name)
	n.follow(n.m.crash)
}

// Ended waits until the node has ended, and returns its error. That error then doesn't fail the story.
func (n *Node) Ended() error {
	n.t.Helper()
	l := n.follow(func(*life) {})
	n.judged = append(n.judged, l)
	return l.failure()
}

// follow calls end for the running process, and for any that replaces it. It returns the last one once that has ended.
func (n *Node) follow(end func(*life)) *life {
	n.t.Helper()
	for {
		l := n.latest()
		if l.alive() {
			end(l)
		}
		select {
		case <-l.supervised:
		case <-time.After(awaitLimit):
			n.t.Fatalf("%s doesn't end", n.m.name)
		}
		if l == n.latest() {
			n.m.mu.Lock()
			n.m.gone = true // the machine would repeat a restart that the node has refused
			n.m.mu.Unlock()
			return l
		}
	}
}

// Move gives a node that is down another address, as a container gets one.
func (n *Node) Move() {
	n.t.Helper()
	n.mustBeDown()
	n.m.host = n.t.c.net.move(n.m.at, false)
	n.t.say("%s moves to %s", n.m.name, n.m.host)
	n.Config.Listen = node.Listen{Peer: net.JoinHostPort(n.m.host, peerPort), Gossip: net.JoinHostPort(n.m.host, gossipPort)}
	n.Config.API.Listen = net.JoinHostPort(n.m.host, apiPort)
}

// Disk is a copy of a node's data directory.
type Disk struct{ dir string }

// CopyDisk copies the node's files at one moment, as a snapshot of its machine would. The node may be running.
func (n *Node) CopyDisk() Disk {
	n.t.Helper()
	n.t.say("the disk of %s is copied", n.m.name)
	image := Disk{n.t.TempDir()}
	var err error
	n.t.c.quiet(func() { err = copyDir(n.Config.DataDir, image.dir) })
	n.t.Must(err)
	return image
}

// SetDisk replaces the files of a node that is down. With an earlier copy of its own, that reverts the node. With another
// node's, it makes a clone.
func (n *Node) SetDisk(image Disk) {
	n.t.Helper()
	n.mustBeDown()
	n.t.say("%s gets a copied disk", n.m.name)
	n.ExpectDamage()
	n.t.Must(os.RemoveAll(n.Config.DataDir))
	n.t.Must(copyDir(image.dir, n.Config.DataDir))
}

// ExpectDamage lets the node restart for a repair or a bar, and lets the chain fork. Otherwise, those are false alarms.
func (n *Node) ExpectDamage() { n.m.damages.Add(1) }

// Log returns what all the node's processes have logged.
func (n *Node) Log() string { return n.t.log.with(" on=" + n.m.name + "/") }

// checkEnds reports the errors that the story hasn't asked for. The machine has judged the restarts.
func (n *Node) checkEnds() {
	for _, l := range n.lives {
		err := l.failure()
		if err != nil && !errors.Is(err, datadir.ErrRestart) && !slices.Contains(n.judged, l) {
			n.t.Errorf("%s has ended: %v", n.m.name, err)
		}
	}
}

// checkFiles checks that the table of paths covers what a life has left, whatever the story made it do.
func (n *Node) checkFiles(l *life) {
	if names, err := datadir.Unlisted(l.dir); len(names) > 0 || err != nil {
		n.t.Errorf("add rows for %q to node/datadir/layout.go (%v)", names, err)
	}
}
