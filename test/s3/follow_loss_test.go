package s3_test

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"testing"
	"time"

	"github.com/exonode/exonode/chaos/lab"
)

var losses = flag.Int("losses", 2, "how often TestFollowingBackupOutlivesNodes destroys a cluster")

// TestFollowingBackupOutlivesNodes destroys all nodes under load, and kills the writer at random moments before that.
// With a part every ten seconds, a restore may lack the events of the last 15. First, the writer outlasts a leader.
func TestFollowingBackupOutlivesNodes(t *testing.T) {
	startAcme(t)
	for trial := range *losses {
		t.Run(fmt.Sprint(trial), func(t *testing.T) {
			c := startCluster(t, lab.Config{Nodes: 3})
			location := fmt.Sprintf("s3://%s/%d", acme, trial)
			c.followThroughElection(location)
			acknowledged := c.writeAndKill(rand.New(rand.NewPCG(uint64(trial), 0)), location)
			destroyed := time.Now()
			for _, name := range []string{"n1", "n2", "n3"} {
				must(t, c.Kill(name))
				must(t, os.RemoveAll(c.DataDir(name)))
			}
			restored, err := c.restoredEntries(location)
			must(t, err)
			var lacks time.Duration
			for sequence, at := range acknowledged {
				if sequence >= restored {
					lacks = max(lacks, destroyed.Sub(at))
				}
			}
			t.Logf("the restore lacks %.1f s", lacks.Seconds())
			if lacks > 15*time.Second {
				t.Fail()
			}
		})
	}
}

// restoredEntries restores a backup, and returns the number of its entries.
func (c *cluster) restoredEntries(location string) (uint64, error) {
	restore := c.command("restore", location, "--data-dir", c.t.TempDir(), "-o", "json")
	restore.Stderr = c.t.Output()
	out, err := restore.Output()
	if err != nil {
		return 0, err
	}
	var restored struct{ Entries uint64 }
	err = json.Unmarshal(out, &restored)
	return restored.Entries, err
}

// followThroughElection kills the leader beside a writer, which must back up a later event before that node returns.
func (c *cluster) followThroughElection(location string) {
	w := c.follow(location, "--every", "1s")
	defer w.kill()
	w.says("up to date")
	var leader string
	await(c.t, func() error {
		for _, node := range c.Nodes() {
			r, err := c.client.On(node.API)
			must(c.t, err)
			if s, err := r.Status(c.t.Context()); err == nil && s.State == "Leader" {
				leader = node.Name
				return nil
			}
		}
		return errors.New("no node leads")
	})
	must(c.t, c.Kill(leader))
	sequence := c.submit("order.paid", `{}`)
	await(c.t, func() error {
		entries, err := c.restoredEntries(location)
		if err == nil && entries <= sequence {
			return fmt.Errorf("the backup lacks entry %d", sequence)
		}
		return err
	})
	must(c.t, c.Start(leader))
	must(c.t, c.WaitReady(c.t.Context(), leader))
}

// writeAndKill submits events for 20 to 30 seconds, beside a writer that it kills and starts again. It returns when each
// entry was acknowledged.
func (c *cluster) writeAndKill(random *rand.Rand, location string) map[uint64]time.Time {
	upTo := func(d time.Duration) time.Duration { return time.Duration(random.Int64N(int64(d))) }
	acknowledged := make(map[uint64]time.Time)
	end := time.Now().Add(20*time.Second + upTo(10*time.Second))
	tick := time.Tick(20 * time.Millisecond)
	for time.Now().Before(end) {
		w := c.follow(location, "--every", "10s")
		life := upTo(20 * time.Second)
		if random.IntN(2) == 0 {
			life = upTo(time.Second) // it writes a part as soon as it starts
		}
		death := time.Now().Add(life)
		for now := <-tick; now.Before(death) && now.Before(end); now = <-tick {
			sequence := c.submit("order.paid", `{}`)
			acknowledged[sequence] = time.Now()
		}
		w.kill()
	}
	return acknowledged
}
