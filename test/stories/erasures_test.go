package stories

import (
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/test/sim"
)

// erase erases an entry, and returns the erasure's number.
func erase(t *sim.T, n *sim.Node, entry uint64) uint64 {
	t.Helper()
	e, err := clientOf(t, n).Erase(t.Context(), api.ErasureRequest{Sequences: []uint64{entry}, Reason: "ticket 7"})
	t.Must(err)
	return e.Sequence
}

// verdictOf returns a node's verdict on an erasure.
func verdictOf(t *sim.T, n *sim.Node, erasure uint64) api.ErasureVerdict {
	t.Helper()
	e, err := clientOf(t, n).Erasure(t.Context(), erasure)
	t.Must(err)
	return *e.Verdict
}

// awaitVerdict returns the first verdict that isn't pending.
func awaitVerdict(t *sim.T, n *sim.Node, erasure uint64) (v api.ErasureVerdict) {
	t.Helper()
	t.Await(func() error {
		if v = verdictOf(t, n, erasure); v.Outcome == api.OutcomePending {
			return fmt.Errorf("erasure %d is pending: %s", erasure, v.Summary)
		}
		return nil
	})
	return v
}

// awaitVoters waits until a node counts some voters, and no other members.
func awaitVoters(t *sim.T, n *sim.Node, want int) {
	t.Helper()
	t.Await(func() error {
		servers := n.Process().View().Configuration().Servers
		for _, s := range servers {
			if !s.Voter || len(servers) != want {
				return fmt.Errorf("the servers are %v", servers)
			}
		}
		return nil
	})
}

func TestFinishedErasureStaysDone(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		nodes := t.StartCluster(3)
		lead(t, nodes[0])
		entry := submit(t, nodes[0], 1)
		erasure := erase(t, nodes[1], entry)
		want := awaitVerdict(t, nodes[1], erasure)
		if want.Outcome != api.OutcomeDone || want.ConfirmedIn == 0 || want.Deleted.IsZero() {
			t.Fatalf("the verdict is %+v", want)
		}
		unchanged := func(after string, n *sim.Node) {
			t.Helper()
			if got := verdictOf(t, n, erasure); !reflect.DeepEqual(got, want) {
				t.Errorf("after %s, the verdict is %+v, and not %+v", after, got, want)
			}
		}
		nodes[2].Crash()
		unchanged("a crash", nodes[1])

		time.Sleep(time.Minute)
		t.Must(clientOf(t, nodes[0]).Remove(t.Context(), nodes[2].Process().NodeID()))
		unchanged("a removal", nodes[0])
		added := t.AddNode(nodes[0])
		t.Start(added)
		unchanged("a join", added)
		awaitVoters(t, nodes[0], 3)
		unchanged("a replacement", added)

		members := []*sim.Node{nodes[0], nodes[1], added}
		for _, n := range members {
			n.Stop()
		}
		t.Start(members...)
		lead(t, added)
		unchanged("a restart", added)
		time.Sleep(time.Minute)
		if n := len(entries(t, added, catalog.KindChainVerify)); n != 1 {
			t.Errorf("the chain has %d statements", n)
		}
	})
}

// TestErasuresWaitForEveryMember also checks that nobody needs to ask for a statement, and that a later member dates none.
func TestErasuresWaitForEveryMember(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		nodes := t.StartCluster(3)
		lead(t, nodes[0])
		events := []uint64{submit(t, nodes[0], 1), submit(t, nodes[0], 1)} // the cluster's own entries may lie between them
		nodes[2].Stop()
		var erasures []uint64
		var began []time.Time
		for _, entry := range events {
			began = append(began, time.Now())
			erasures = append(erasures, erase(t, nodes[0], entry))
			time.Sleep(time.Minute)
		}
		if v := verdictOf(t, nodes[0], erasures[0]); v.Outcome != api.OutcomePending || len(entries(t, nodes[0], catalog.KindChainVerify)) > 0 {
			t.Fatalf("without a member, the verdict is %+v", v)
		}

		t.Start(t.AddNode(nodes[0])) // it replaces the stopped node
		time.Sleep(time.Minute)
		nodes[1].Crash()
		for i, erasure := range erasures {
			v := verdictOf(t, nodes[0], erasure)
			took := v.Deleted.Sub(began[i])
			if v.Outcome != api.OutcomeSomethingLeft || took.Abs() > 10*time.Second {
				t.Errorf("erasure %d took %v, and has the verdict %+v", erasure, took, v)
			}
		}
	})
}

func TestClientsCannotConfirmErasures(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		c := clientOf(t, t.StartCluster(1)[0])
		for _, workspace := range []string{catalog.SystemWorkspace, api.DefaultWorkspace} {
			_, err := c.Append(t.Context(), chain.Event{
				Workspace: workspace, Source: "exonode:redaction", ID: "confirmed/1", Kind: catalog.KindChainVerify, Subject: "erased",
				Payload: []byte(`{"from_seq":1,"to_seq":2,"head_hash":"","ok":true,"duration_ms":0,"erased":{}}`),
			})
			if code := api.CodeOf(err); code != api.ReservedSpace && code != api.ReservedKind {
				t.Errorf("in workspace %s: %v", workspace, err)
			}
		}
	})
}
