package years

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/faults"
	"github.com/exonode/exonode/node"
)

const voters = 3

// cluster runs the nodes, and moves their clocks.
type cluster struct {
	idle
	*story
	ports    lab.Ports
	machines []*machine
	built    int
	// entrance gets this week's events and the operator's questions. Another node may learn of a caller only later.
	entrance *machine
}

// machine is a node's host.
type machine struct {
	name              string
	api, peer, gossip string
	leaf              *certificate

	// These fields belong to the current process.
	app  *cli.App
	node *node.Node
	kill context.CancelFunc
	// exited is closed once status is set.
	exited chan struct{}
	status int
}

func (c *cluster) begin() {
	c.staff.found()
	c.certificates.found()
	for range voters {
		c.build()
	}
	for _, m := range c.machines {
		c.start(m, "--bootstrap-expect", fmt.Sprint(voters))
	}
	c.awaitVoters()
	c.entrance = c.machines[0]
}

func (c *cluster) week() {
	c.followClock()
	c.entrance = c.machines[c.dice.IntN(len(c.machines))]
}

// followClock sets the nodes' clocks. Tokens expire by the chain's time, which a jump of the clocks moves only with the next entry.
func (c *cluster) followClock() {
	for _, m := range c.machines {
		select {
		case <-m.exited:
			failf("%s has exited with status %d", m.name, m.status)
		default:
			must(c.setClock(m.node))
		}
	}
	// A real cluster's time passes even while its certificates are invalid.
	calendar := c.connectWith(c.leader(), &tls.Config{InsecureSkipVerify: true}, c.staff.observer.token.text)
	defer calendar.Close()
	sure(calendar.Append(c.ctx, chain.Event{Workspace: "calendar", Source: "calendar", Kind: "app.week", ID: fmt.Sprint(c.ahead.Load())}))
	await("the leader to end last week's grants", func() error { // in a real week, it does so at once
		ended := func(g gates.Grant) bool { return g.Expires != 0 && g.Expires <= c.now().UnixNano() }
		if slices.ContainsFunc(c.view().Gates().Grants(), ended) {
			return errNotYet
		}
		return nil
	})
	c.settle()
}

func (c *cluster) setClock(n *node.Node) error {
	return n.Faults().Apply(faults.Plan{Clock: faults.Clock{Offset: faults.Duration(c.ahead.Load())}})
}

// build adds a machine, whose node doesn't run yet.
func (c *cluster) build() *machine {
	c.built++
	m := &machine{name: fmt.Sprint("n", c.built)}
	m.api = sure(c.ports.Addr())
	m.peer = sure(c.ports.Addr())
	m.gossip = sure(c.ports.Addr())
	if c.bringsCertificates {
		c.certificates.issueLeaf(m)
	}
	c.machines = append(c.machines, m)
	return m
}

// start runs `exonode serve`.
func (c *cluster) start(m *machine, flags ...string) {
	var seeds []string
	for _, other := range c.machines {
		seeds = append(seeds, other.peer)
	}
	args := append([]string{
		"serve", "--name", m.name, "--data-dir", c.in(m.name), "--cluster", c.in("cluster.json"), "--seeds", strings.Join(seeds, ","),
		"--advertise", "127.0.0.1", "--api-listen", m.api, "--peer-listen", m.peer, "--gossip-listen", m.gossip,
		"--write-timeout", patience.String(), "--checkpoint-interval", "250ms",
	}, slices.Concat(c.certificates.flags(m), flags)...)
	log := io.Discard
	if *showLogs {
		log = os.Stderr
	}
	opened := make(chan *node.Node, 1)
	app := c.newApp(log, log)
	app.NewNode = func(cfg node.Config) (*node.Node, error) {
		n, err := node.New(adapt(cfg))
		if err == nil {
			err = c.setClock(n)
		}
		if err == nil {
			opened <- n
		}
		return n, err
	}
	ctx, kill := context.WithCancel(context.Background())
	m.app = app
	m.kill = kill
	m.exited = make(chan struct{})
	go func() {
		m.status = app.Run(ctx, args)
		close(m.exited)
	}()
	select {
	case m.node = <-opened:
	case <-m.exited:
		failf("%s didn't start: exit status %d; -logs shows why", m.name, m.status)
	}
}

// adapt makes a node fit for a story in which years pass on a busy machine.
func adapt(cfg node.Config) node.Config {
	cfg.Chaos = true
	// Without this safeguard, a leader adopts a clock that was set at once, and not after a minute.
	cfg.Platform.Without.Clocks = true
	cfg.Timing = node.Timing{Heartbeat: 3 * time.Second, Election: 3 * time.Second, Lease: 3 * time.Second, Commit: 15 * time.Millisecond}
	cfg.Ephemeral = "" // the story's directory may be in memory
	cfg.Fatal = func(err error) { panic(err) }
	return cfg
}

// stop ends a node as SIGTERM does.
func (c *cluster) stop(m *machine) {
	m.kill()
	c.awaitExit(m)
}

func (c *cluster) awaitExit(m *machine) {
	select {
	case <-m.exited:
	case <-time.After(patience):
		failf("%s doesn't exit", m.name)
	}
	if m.status != 0 {
		failf("%s has exited with status %d; -logs shows why", m.name, m.status)
	}
	c.spent = append(c.spent, spentApp{m.app, c.weeks})
}

// restart follows "Restart a node" in the manual. It calls meanwhile while the node is stopped.
func (c *cluster) restart(m *machine, meanwhile func()) {
	await("a quorum without "+m.name, func() error { return c.tryAt(m, c.staff.observer, "ready", "--to-stop").err() })
	c.stop(m)
	meanwhile()
	c.start(m)
	c.tryAt(m, c.staff.observer, "ready", "--wait").succeeded()
	c.awaitVoters()
}

// forget wipes a machine whose node has exited.
func (c *cluster) forget(m *machine) {
	must(os.RemoveAll(c.in(m.name)))
	c.machines = slices.DeleteFunc(c.machines, func(other *machine) bool { return other == m })
	if c.entrance == m {
		c.entrance = c.machines[0]
	}
}

func (c *cluster) close() {
	for _, m := range c.machines {
		if m.kill != nil {
			m.kill()
			<-m.exited
		}
	}
	_ = c.ports.Close() // the story is over
}

// awaitVoters waits until exactly the machines' nodes confirm checkpoints, and all of them serve.
func (c *cluster) awaitVoters() {
	await("the voters", func() error {
		for _, m := range c.machines {
			if err := m.node.Ready(); err != nil {
				return fmt.Errorf("%s: %w", m.name, err)
			}
			if trusted := m.node.View().Trusted(); len(trusted) != len(c.machines) {
				return fmt.Errorf("%s knows %d voters, want %d", m.name, len(trusted), len(c.machines))
			}
		}
		return nil
	})
}

func (c *cluster) leader() (leader *machine) {
	await("a leader", func() error {
		for _, m := range c.machines {
			if status, err := m.node.Status(c.ctx); err == nil && status.State == "Leader" {
				leader = m
				return nil
			}
		}
		return errNotYet
	})
	return leader
}

// view returns the newest folded state.
func (c *cluster) view() *fsm.View {
	newest := c.machines[0].node.View()
	for _, m := range c.machines[1:] {
		if v := m.node.View(); v.Head().Size > newest.Head().Size {
			newest = v
		}
	}
	return newest
}

// settle waits until all nodes have applied what one of them has.
func (c *cluster) settle() {
	size := c.view().Head().Size
	for _, m := range c.machines {
		m.awaitSize(size)
	}
}

func (m *machine) awaitSize(size uint64) {
	limit := time.After(patience)
	for {
		have := m.node.View().Head().Size
		if have >= size {
			return
		}
		select {
		case <-m.node.Grown(have):
		case <-limit:
			failf("%s doesn't catch up", m.name)
		}
	}
}

// connect returns a client of one node. The caller closes it.
func (c *cluster) connect(m *machine, a *account) *client.Client {
	return c.connectWith(m, c.certificates.clientTLS(), a.token.text)
}

func (c *cluster) connectWith(m *machine, secure *tls.Config, token string) *client.Client {
	cfg := client.Config{Addresses: []string{m.api}, TLS: secure, RetryFor: patience}
	if token != "" {
		cfg.Token = func(context.Context) (string, error) { return token, nil }
	}
	return sure(client.New(cfg))
}
