package e2e

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/test/kit/processes"
)

// TestRecover loses two of three nodes permanently, under load. The third one is recovered and
// serves alone, and two new nodes join it. The writers, a client that checks heads and a client
// that watches must continue without noticing. One of the lost nodes returns with its old disk, and
// must not be able to join.
func TestRecover(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{})
	l, o := c.startLoad("recover", 3), c.observe()
	l.progress(60)
	c.lead("n3")
	l.progress(30)
	c.kill("n1")
	// Each commit now needs n3. So it has all acknowledged events, even if a stall has cost it the leadership.
	l.progress(30)
	c.kill("n2")
	c.recovers(1, "--data-dir", c.DataDir("n3"))
	c.kill("n3")
	plan := c.recovers(0, "--data-dir", c.DataDir("n3"))
	if !strings.Contains(plan, c.ids["n1"]) || !strings.Contains(plan, c.ids["n2"]) {
		t.Errorf("who is given up is not told:\n%s", plan)
	}
	t.Log(c.recovers(0, "--data-dir", c.DataDir("n3"), "--reason", "two discs died", "--yes"))
	c.start("n3")
	l.progress(30)
	recovered, err := c.on("n3").Head(c.ctx)
	if err != nil || recovered.Epoch%fsm.EpochsPerLedger == 0 {
		t.Errorf("epoch %d, %v", recovered.Epoch, err)
	}

	late := []*outsider{c.join("n4"), c.join("n5")}
	n4, n5 := late[0].memberID("n4"), late[1].memberID("n5")
	l.lightly(func() {
		c.promoted("n4", n4)
		c.promoted("n5", n5)
	})
	l.progress(30)

	must(t, c.Start("n1"))
	l.lightly(func() {
		select {
		case e := <-c.Ended():
			if last := processes.Tail(c.LogFile("n1"), 2); e.Name != "n1" || e.Err == nil || !strings.Contains(last, "(older_epoch)") || !strings.Contains(last, "join as a new node") {
				t.Errorf("%s ended with %v: %s", e.Name, e.Err, last)
			}
		case <-c.ctx.Done():
			t.Fatal("n1 came back, and did not end")
		}
	})
	l.progress(30)
	l.stop()
	o.check()
	l.check()
	// Wait until all three nodes have the head, and then stop them.
	head, err := c.client.Head(c.ctx)
	must(t, err)
	for _, node := range late {
		reader, err := client.New(client.Config{Addresses: []string{node.api}})
		must(t, err)
		defer reader.Close()
		c.await(node.name+" to have all", func(ctx context.Context) (bool, error) {
			h, err := reader.At(client.Stale).Head(ctx)
			return h.Size >= head.Size, err
		})
		node.stop()
	}
	c.stop("n3")
	want := c.verifyDisk("n3")
	if want.Epoch != recovered.Epoch || want.Head.Size < head.Size {
		t.Errorf("n3 has %d entries in epoch %d", want.Head.Size, want.Epoch)
	}
	for _, node := range late {
		if r, err := verifyLedger(c.ctx, node.data+"/ledger"); err != nil || r.Epoch != recovered.Epoch || r.Head.Size < head.Size {
			t.Errorf("%s has %d entries in epoch %d, %v", node.name, r.Head.Size, r.Epoch, err)
		}
	}
}

// recovers runs `exonode cluster recover` and returns its output.
func (c *cluster) recovers(status int, args ...string) string {
	c.t.Helper()
	return c.says(status, append([]string{"cluster", "recover"}, args...)...)
}

// TestTwoSurvivors recovers two nodes of a cluster that lost its quorum, independently. That makes
// two chains, which no program can merge. Both nodes must report the split.
func TestTwoSurvivors(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{})
	c.appendOne("before")
	head, err := c.client.Head(c.ctx)
	must(t, err)
	for _, name := range []string{"n1", "n2", "n3"} {
		c.stop(name)
	}
	for _, name := range []string{"n1", "n2"} { // by themselves, they would choose different epochs
		c.recovers(0, "--data-dir", c.DataDir(name), "--epoch", fmt.Sprint(head.Epoch+1), "--yes")
	}
	c.start("n1", "n2")
	warned := func(text string) {
		t.Helper()
		for name, other := range map[string]string{"n1": "n2", "n2": "n1"} {
			c.await(name+" to warn", func(ctx context.Context) (bool, error) {
				s, err := c.on(name).Status(ctx)
				return strings.Contains(s.Warning, text) && strings.Contains(s.Warning, c.ids[other]), err
			})
		}
	}
	warned("two chains of epoch ")
	// One of them loses its quorum again.
	c.stop("n1")
	c.recovers(0, "--data-dir", c.DataDir("n1"), "--yes")
	c.start("n1")
	warned("two chains of epochs")
}
