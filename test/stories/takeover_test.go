package stories

import (
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/test/sim"
)

// takeOver recovers a standby that is down.
func takeOver(t *sim.T, standby *sim.Node) {
	t.Helper()
	plan, err := node.Recover(node.RecoverConfig{DataDir: standby.Config.DataDir})
	t.Must(err)
	if !plan.Standby || plan.Archived != 0 || plan.Newest.IsZero() {
		t.Errorf("the recovery reports %+v", plan)
	}
}

// loseDisks crashes some nodes, and deletes their data.
func loseDisks(t *sim.T, nodes ...*sim.Node) {
	t.Helper()
	for _, n := range nodes {
		n.Crash()
		t.Must(os.RemoveAll(n.Config.DataDir))
	}
}

// slowConn sends 64 KiB per second.
type slowConn struct {
	net.Conn
	// open ends with the connection. A write must end then too, since TLS's Close waits for it on a mutex.
	open   context.Context
	cancel context.CancelFunc
}

func (c slowConn) Close() error {
	c.cancel()
	return c.Conn.Close()
}

func (c slowConn) Write(p []byte) (int, error) {
	if !wait.For(c.open, time.Duration(len(p))*time.Second/(64<<10)) {
		return 0, net.ErrClosed
	}
	return c.Conn.Write(p)
}

// dialSlowly slows down the requests of a node.
func dialSlowly(cfg *node.Config) {
	dial := cfg.Platform.Dial
	cfg.Platform.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := dial(ctx, addr)
		if err != nil {
			return nil, err
		}
		open, cancel := context.WithCancel(context.Background())
		return slowConn{conn, open, cancel}, nil
	}
}

// TestSlowLinkCarriesLargeEvents sends an event that needs longer than an append or a forwarded group may stall. It goes
// from the standby to the leader, and back.
func TestSlowLinkCarriesLargeEvents(t *testing.T) {
	withStandby(t, 1, func(t *sim.T, voters []*sim.Node, standby *sim.Node) {
		for _, n := range []*sim.Node{voters[0], standby} {
			n.Stop()
			n.Adapt = dialSlowly
			t.Start(n)
		}
		final(t, standby, submit(t, standby, 1))
		payload := fmt.Sprintf(`{"text":%q}`, strings.Repeat("x", 950_000))
		event := chain.Event{Workspace: "default", Source: "story", ID: rand.Text(), Kind: "app.large", ContentType: "application/json", Payload: []byte(payload)}
		const oneWay = 15 * time.Second
		ctx, cancel := context.WithTimeout(t.Context(), oneWay+5*time.Second)
		defer cancel()
		pending, err := standby.Process().Submit(ctx, nodeapi.Caller{Principal: "local"}, []chain.Event{event})
		t.Must(err)
		acks, err := pending.Wait(ctx)
		if err != nil || acks[0].Err != nil {
			t.Fatalf("the event wasn't acknowledged in time: %+v, %v", acks, err)
		}
		sameChain(t, voters[0], standby)
	})
}

func TestOldSiteHearsFromAMovedStandby(t *testing.T) {
	withStandby(t, 1, func(t *sim.T, voters []*sim.Node, standby *sim.Node) {
		old := voters[0]
		final(t, standby, submit(t, old, 1))
		old.Crash()
		standby.Stop()
		takeOver(t, standby)
		standby.Move()
		t.Start(standby)
		t.Start(old)
		said := statusSays(t, old, health.Degraded, "The ledger has split", "the standby at "+standby.Config.Listen.Peer+" has taken over")
		if strings.Contains(said, "empty data directory") {
			t.Errorf("the old site advises replacing the standby: %s", said)
		}
		old.Stop()
		statusSays(t, standby, health.Healthy)
	})
}

// A recovered copy that was started without --rehearsal makes the same calls as a standby that has taken over.
func TestRecoveredCopyIsNoTakeover(t *testing.T) {
	withStandby(t, 1, func(t *sim.T, voters []*sim.Node, standby *sim.Node) {
		final(t, standby, submit(t, voters[0], 1))
		staging := t.AddNode(voters...)
		staging.SetDisk(standby.CopyDisk())
		takeOver(t, staging)
		t.Start(staging)
		logged(t, staging, "two histories")
		if t.Within(20*time.Second, func() bool { return strings.Contains(voters[0].Log(), "two histories") }) {
			t.Error("the voter reports a takeover, although its standby answers")
		}
	})
}

func TestEmptyVotersWaitForTheStandby(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		voters := t.AddCluster(3)
		standby := t.AddStandby(voters...)
		for _, n := range voters {
			n.Config.Discovery.Seeds = append(n.Config.Discovery.Seeds, sim.Seeds(standby)...)
		}
		t.Start(append([]*sim.Node{standby}, voters...)...)
		t.AwaitWhole()
		final(t, standby, submit(t, standby, 2))
		statusSays(t, voters[0], health.Healthy)

		loseDisks(t, voters...)
		for _, n := range voters {
			n.Start()
		}
		if t.Within(20*time.Second, func() bool { return voters[0].Ready() == nil }) {
			t.Fatal("the voters have begun an empty ledger")
		}
		logged(t, voters[0], "let it take over")
		statusSays(t, standby, health.Down, "let the standby take over")
		standby.Stop()
		takeOver(t, standby)
		t.Start(standby)
		t.Await(voters[0].Ready)
		if got := len(entries(t, voters[0], "app.step")); got != 2 {
			t.Errorf("the new voters have %d events, want 2", got)
		}
	})
}

// The voters can't wait for a standby that they don't find. It tells them later.
func TestEmptyVotersHearFromTheStandby(t *testing.T) {
	withStandby(t, 1, func(t *sim.T, voters []*sim.Node, standby *sim.Node) {
		voter := voters[0]
		final(t, standby, submit(t, voter, 2))
		standby.Stop()
		loseDisks(t, voter)
		voter.ExpectDamage()
		<-time.After(time.Hour) // until then, every simulated ledger begins with epoch 0
		t.Start(voter)
		standby.Start()
		statusSays(t, voter, health.Degraded, "The ledger has split", "has an earlier ledger", "let the standby take over")

		loseDisks(t, voter)
		standby.Stop()
		takeOver(t, standby)
		t.Start(standby)
		statusSays(t, standby, health.Healthy)
		if got := len(entries(t, standby, "app.step")); got != 2 {
			t.Errorf("the standby has %d events, want 2", got)
		}
	})
}

func TestPromotedStandbyLosesItsDisk(t *testing.T) {
	withStandby(t, 2, func(t *sim.T, voters []*sim.Node, standby *sim.Node) {
		c := clientOf(t, voters[0])
		t.Await(func() error { return c.Promote(t.Context(), standby.Process().NodeID()) })
		awaitKeys(t, append([]*sim.Node{standby}, voters...))
		loseDisks(t, standby)
		statusSays(t, voters[0], health.Degraded, "except --bootstrap-expect and --standby")
		t.Start(standby)
		id := standby.Process().NodeID()
		statusSays(t, voters[0], health.Degraded, "has joined as a standby", "`exonode cluster promote "+id+"`")
		t.Must(c.Promote(t.Context(), id))
		statusSays(t, voters[0], health.Healthy, "keeps working if a node fails")
	})
}
