//level:full
//race:nightly

package stories

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/extract"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/internal/faults"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/test/sim"
)

// withStandby tells a story about some voters and their standby. The first voter leads.
func withStandby(t *testing.T, count int, story func(t *sim.T, voters []*sim.Node, standby *sim.Node)) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		voters := t.StartCluster(count)
		lead(t, voters[0])
		standby := t.AddStandby(voters...)
		t.Start(standby)
		t.AwaitWhole()
		story(t, voters, standby)
	})
}

// seenBy returns what one node's status says about another.
func seenBy(t *sim.T, asked, n *sim.Node) client.Member {
	t.Helper()
	c := clientOf(t, asked)
	defer c.Close()
	status, _, err := c.ClusterAnswer(t.Context())
	t.Must(err)
	at := slices.IndexFunc(status.Members, func(m client.Member) bool { return m.NodeID == n.Process().NodeID() })
	if at < 0 {
		t.Fatalf("%s doesn't list %s", asked.Config.Name, n.Config.Name)
	}
	return status.Members[at]
}

// staysStandby checks a node's role after the time in which another node would have been promoted.
func staysStandby(t *sim.T, leader, n *sim.Node) {
	t.Helper()
	time.Sleep(25 * time.Second)
	if m := seenBy(t, leader, n); !m.Standby || m.Suffrage != "nonvoter" {
		t.Errorf("%s is no standby: %+v", n.Config.Name, m)
	}
}

// refuses checks that an error has a text.
func refuses(t *sim.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want an error with %q", err, text)
	}
}

func TestStandbyServesWithoutAVote(t *testing.T) {
	withStandby(t, 1, func(t *sim.T, voters []*sim.Node, standby *sim.Node) {
		final(t, standby, submit(t, standby, 3))
		sameChain(t, voters[0], standby)
		if status, body, err := request(t, standby, "GET /readyz"); status != http.StatusOK {
			t.Errorf("/readyz answers %d: %s (%v)", status, body, err)
		}
		refuses(t, clientOf(t, voters[0]).Transfer(t.Context(), standby.Process().NodeID()), "a standby can't lead")
		standby.Stop()
		standby.Config.Standby = false
		t.Start(standby)
		staysStandby(t, voters[0], standby)
		statusSays(t, standby, health.Healthy, "only 1 voter", "add 2 nodes")
		if lag := seenBy(t, standby, standby).Lacks; lag == nil || lag.Seconds > 1 {
			t.Errorf("the idle standby %s", lag.Describe())
		}
	})
}

func TestStandbyFormsNoCluster(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		nodes := t.AddCluster(2)
		standby := t.AddStandby(nodes...)
		standby.Config.Discovery.Expect = 2
		nodes[0].Config.Discovery.Seeds = sim.Seeds(nodes[1], standby)
		nodes[0].Start()
		standby.Start()
		if t.Within(15*time.Second, func() bool { return nodes[0].Ready() == nil }) {
			t.Fatal("one voter and a standby have formed a cluster of two")
		}
		t.Start(nodes[1])
		t.Await(standby.Ready)
	})
}

// TestStandbyKeepsUp sends each event in a command of its own, which is the hardest case for a long link.
func TestStandbyKeepsUp(t *testing.T) {
	withStandby(t, 1, func(t *sim.T, voters []*sim.Node, standby *sim.Node) {
		const perSecond = 1000
		event := chain.Event{Workspace: "default", Source: "story", Kind: "app.step", ContentType: "application/json", Payload: []byte(`{}`)}
		for range 2 * perSecond {
			time.Sleep(time.Second / perSecond)
			event.ID = rand.Text()
			pending, err := voters[0].Process().Submit(t.Context(), nodeapi.Caller{Principal: "local"}, []chain.Event{event})
			t.Must(err)
			acks, err := pending.Wait(t.Context())
			if err != nil || acks[0].Err != nil {
				t.Fatalf("the event was refused: %v, %v", acks, err)
			}
		}
		has, err := standby.Process().Head(t.Context())
		t.Must(err)
		if has.Size < perSecond*3/2 {
			t.Errorf("after two seconds, the standby has %d entries, so it lacks more than half a second", has.Size)
		}
	})
}

func TestStandbyIsAway(t *testing.T) {
	withStandby(t, 3, func(t *sim.T, voters []*sim.Node, standby *sim.Node) {
		c := clientOf(t, voters[1])
		secret := submit(t, voters[0], 1)
		statusSays(t, voters[1], health.Healthy)
		time.Sleep(3 * time.Second) // the leader hears from the standby
		heal := t.Cut(standby, voters...)
		submit(t, voters[0], 20)
		_, err := c.Redact(t.Context(), "on request", secret)
		t.Must(err)
		redaction := entries(t, voters[1], catalog.KindChainRedact)[0]
		purged := func() error {
			members, err := c.Purged(t.Context(), redaction.Sequence)
			for _, m := range members {
				if m.Gone.IsZero() {
					return fmt.Errorf("%s still has the payload", m.Name)
				}
			}
			return err
		}
		time.Sleep(90 * time.Second) // a failed voter would be removable by now
		refuses(t, purged(), "n4 still has the payload")
		refuses(t, c.Promote(t.Context(), standby.Process().NodeID()), "does not answer")
		statusSays(t, voters[1], health.Degraded, "the standby n4 does not answer", "erasures stay pending", "keeps working if a node fails")
		if lag := seenBy(t, voters[1], standby).Lacks; lag == nil || lag.Entries < 21 || lag.Seconds < 80 {
			t.Errorf("the absent standby %s", lag.Describe())
		}
		heal()
		t.Await(purged)
		statusSays(t, voters[1], health.Healthy)
		sameChain(t, voters[0], standby)
	})
}

// TestLaggingStandbyIsNotPromoted hangs a standby's disk. It still answers, but its vote would stop all writes.
func TestLaggingStandbyIsNotPromoted(t *testing.T) {
	withStandby(t, 1, func(t *sim.T, voters []*sim.Node, standby *sim.Node) {
		standby.Stop()
		standby.Config.Chaos = true
		standby.Config.Storage.WriteTimeout = time.Hour
		t.Start(standby)
		final(t, standby, submit(t, standby, 1))
		disk := standby.Process().Faults()
		t.Must(disk.Apply(faults.Plan{Disk: faults.Disk{Hang: true, Stores: []faults.Store{faults.RaftLog}}}))
		submit(t, voters[0], 1)
		t.Await(func() error {
			if lag := seenBy(t, voters[0], standby).Lacks; lag == nil || !lag.Behind() {
				return fmt.Errorf("the standby %s", lag.Describe())
			}
			return nil
		})
		c := clientOf(t, voters[0])
		refuses(t, c.Promote(t.Context(), standby.Process().NodeID()), "the standby is behind")
		t.Must(disk.Apply(faults.Plan{}))
		t.Await(func() error { return c.Promote(t.Context(), standby.Process().NodeID()) })
	})
}

func TestStandbyKeepsItsRoleThroughARepair(t *testing.T) {
	withStandby(t, 1, func(t *sim.T, voters []*sim.Node, standby *sim.Node) {
		final(t, standby, submit(t, standby, 1))
		before := standby.Process().NodeID()
		standby.Stop()
		standby.ExpectDamage()
		t.Must(os.WriteFile(filepath.Join(standby.Config.DataDir, "raft", "incarnation"), []byte("damaged"), 0o600))
		standby.Config.Standby = false
		t.Start(standby)
		t.AwaitWhole() // its former self is removed
		if standby.Process().NodeID() == before {
			t.Error("the standby hasn't joined again")
		}
		staysStandby(t, voters[0], standby)
	})
}

func TestStandbyLosesItsDiskAndItsFlag(t *testing.T) {
	withStandby(t, 1, func(t *sim.T, voters []*sim.Node, standby *sim.Node) {
		standby.Crash()
		t.Must(os.RemoveAll(standby.Config.DataDir))
		standby.Config.Standby = false
		standby.Start()
		refuses(t, standby.Ended(), "start it with --standby")
		standby.Config.Standby = true
		t.Start(standby)
		t.AwaitWhole()
		staysStandby(t, voters[0], standby)
	})
}

func TestClusterMovesToItsStandby(t *testing.T) {
	withStandby(t, 1, func(t *sim.T, voters []*sim.Node, standby *sim.Node) {
		old := voters[0]
		c := clientOf(t, standby)
		submit(t, old, 5)
		refuses(t, c.Promote(t.Context(), old.Process().NodeID()), "no standby")
		for range 2 {
			t.Must(c.Promote(t.Context(), standby.Process().NodeID()))
		}
		awaitKeys(t, []*sim.Node{old, standby})
		t.Must(clientOf(t, old).Leave(t.Context(), old.Config.API.Listen, old.Process().NodeID()))
		t.Must(old.Ended())
		final(t, standby, submit(t, standby, 1))
		for kind, want := range map[string]int{"app.step": 6, catalog.KindClusterPromote: 1, catalog.KindAuthDecision: 1, catalog.KindChainRecover: 0} {
			if got := len(entries(t, standby, kind)); got != want {
				t.Errorf("the chain has %d entries of kind %s, want %d", got, kind, want)
			}
		}
	})
}

// TestOldSiteComesBack lets a standby take over from a site that was only cut off, and never fenced.
func TestOldSiteComesBack(t *testing.T) {
	withStandby(t, 3, func(t *sim.T, voters []*sim.Node, standby *sim.Node) {
		final(t, standby, submit(t, voters[0], 5))
		heal := t.Cut(standby, voters...)
		submit(t, voters[0], 2)
		statusSays(t, standby, health.Down, "let the standby take over")
		standby.Stop()
		_, err := node.Recover(node.RecoverConfig{DataDir: standby.Config.DataDir})
		t.Must(err)
		t.Start(standby)
		final(t, standby, submit(t, standby, 1))
		claimsTakeover(t, standby)
		heal()
		for n, want := range map[*sim.Node]int{voters[0]: 7, standby: 6} {
			statusSays(t, n, health.Degraded, "The ledger has split", "the chain has two histories")
			if got := len(entries(t, n, "app.step")); got != want {
				t.Errorf("%s has %d events, want %d", n.Config.Name, got, want)
			}
		}
		t.Must(lacking(judge(t, voters[0], standby).Problems[0].Text, []string{"reach 2 clusters", "in epoch 0", fmt.Sprint("in epoch ", standby.Process().View().Epoch())}))
		for _, n := range voters {
			n.Crash()
		}
		voters[1].Start() // without a quorum
		refuses(t, voters[1].Ended(), "may hold the only copy of some events")
		statusSays(t, standby, health.Healthy)
	})
}

// claimsTakeover checks that a node's extracts describe one break, as a takeover.
func claimsTakeover(t *sim.T, n *sim.Node) {
	t.Helper()
	t.Await(func() error {
		_, body, err := request(t, n, "GET /v1/extract?workspace=default&steps")
		t.Must(err)
		r, err := extract.Verify(strings.NewReader(body), extract.Options{})
		t.Must(err)
		return lacking(r.Details()[0], []string{"The log was recovered (the provider claims a takeover by a standby at "})
	})
}

func TestStandbyOutlivesARevertedVoter(t *testing.T) {
	withStandby(t, 1, func(t *sim.T, voters []*sim.Node, standby *sim.Node) {
		voter := voters[0]
		final(t, standby, submit(t, voter, 1))
		earlier := voter.CopyDisk()
		voter.Stop()
		t.Start(voter)
		final(t, standby, submit(t, voter, 30))
		voter.Crash()
		voter.SetDisk(earlier)
		voter.Start()
		fenced(t, voter, barred)
		t.Await(func() error {
			return lacking(fmt.Sprint(judge(t, voter, standby).Problems), []string{"On n2, whose log ends last"})
		})
	})
}

// judge returns the report of `exonode status` with the addresses of some nodes.
func judge(t *sim.T, nodes ...*sim.Node) health.Report {
	var answers []health.Answer
	for _, n := range nodes {
		c := clientOf(t, n)
		_, status, err := c.ClusterAnswer(t.Context())
		t.Must(err)
		t.Must(c.Close())
		answers = append(answers, health.Answer{Address: n.Config.API.Listen, Status: status})
	}
	return health.Judge(answers)
}
