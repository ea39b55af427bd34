package checkpoints

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/node/ledger/ledgertest"
)

// remake has a member that is stopped begin again with another history: the last log entry is
// another one. It forgets what it signed, and asks nobody, as a thorough forger would see to.
func (m *member) remake(last raft.Log) {
	m.c.t.Helper()
	m.restore()
	m.apply(&last)
	m.start(func(_ string, cfg *Config) {
		cfg.Call = func(ctx context.Context, id, method string, request []byte) ([]byte, error) {
			if method == MethodFinal {
				return nil, errDown
			}
			return m.call(ctx, id, method, request)
		}
	})
}

// restore puts a member that is stopped back to where it was before the last log entry, with nothing of
// what it signed.
func (m *member) restore() {
	m.c.t.Helper()
	m.store = ledgertest.NewMemory()
	m.tree, m.roots = chain.Tree{}, []chain.Hash{new(chain.Tree).Root()}
	var err error
	m.fsm, err = fsm.New(fsm.Config{
		Store: m.store, Staging: m.store, ChainID: testID, NodeID: nodeID(m.id),
		Fatal: func(err error) { m.c.t.Error(err) }, Logger: slog.New(slog.DiscardHandler),
	})
	m.c.must(err)
	for i := range m.c.logs[:len(m.c.logs)-1] {
		m.apply(&m.c.logs[i])
	}
	m.forget()
}

// forget takes from a member that is stopped what it has but its keys.
func (m *member) forget() {
	for name := range m.disk.m {
		if !strings.HasSuffix(name, ".key") {
			delete(m.disk.m, name)
		}
	}
}

// TestForgedWhileAway: the leader's chain was made anew while a voter was away, under a
// checkpoint that was final. The voter has the forged chain from the leader, and does not cosign
// it: the third one shows what was.
func TestForgedWhileAway(t *testing.T) {
	for how, away := range map[string]time.Duration{"cut off": time.Minute, "restarted": time.Second, "installed": time.Second} {
		if testing.Short() && how != "restarted" {
			continue
		}
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 3, nil)
			c.grow(1)
			time.Sleep(time.Minute)
			c.grow(1) // n1 cosigns, and asks the others
			time.Sleep(2 * time.Second)
			n1, n2, n3 := c.members["n1"], c.members["n2"], c.members["n3"]
			c.leading.Store("n3")
			n1.down.Store(true)
			if how == "restarted" {
				n1.stop()
			}
			c.seal(c.event("agent.exit", "x", `{}`), "n2", "n3")
			final := c.await("n2", n2.Size()).Note.Checkpoint
			time.Sleep(away)

			forged, err := (&fsm.Command{Batch: &fsm.Batch{
				Stamp: time.Now().UnixNano(), Node: nodeID("n3"), Revision: n2.fsm.View().Revision(), Events: []fsm.Proposal{c.event("agent.exit", "x", `{"forged":true}`)},
			}}).AppendBinary(nil)
			c.must(err)
			l := c.logs[len(c.logs)-1]
			l.Data = forged
			n3.stop()
			n3.remake(l)
			n1.apply(&l)
			switch how {
			case "restarted":
				n1.start(nil)
			case "installed":
				n1.Installed()
			}
			n1.down.Store(false)
			c.grow(3, "n1", "n3")
			time.Sleep(time.Minute)
			if f := n3.Final(); f != nil && f.Note.Checkpoint.Text() != final.Text() && f.Note.Checkpoint.Size >= final.Size {
				t.Errorf("%s: %d entries of the forged chain are final, signed by %v", how, f.Note.Checkpoint.Size, f.Signed)
			}
			if why := n3.Status().Refusals[nodeID("n1")]; !strings.Contains(why, "final checkpoint") {
				t.Errorf("%s: n1 refuses since %q", how, why)
			}
		})
	}
}

// TestAwayMembers: whoever is away holds up a checkpoint for no longer than hearing takes.
func TestAwayMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		time.Sleep(time.Minute)
		c.members["n3"].hangs.Store(true)
		c.grow(1)
		began := time.Now()
		c.await("n1", c.members["n1"].Size())
		if took := time.Since(began); took > DefaultInterval+hearing+grace {
			t.Errorf("a checkpoint took %v", took)
		}
	})
}

// TestNewVotersAlone: what only new voters cosigned is final at no member, as at the leader: those
// before have yet to confirm them.
func TestNewVotersAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		c.join("n4", "n5")
		time.Sleep(time.Minute)
		c.members["n2"].down.Store(true)
		c.members["n3"].down.Store(true)
		c.vote("n1", "n4", "n5")
		time.Sleep(time.Minute)
		c.grow(1)
		n1, n4, n5 := c.members["n1"], c.members["n4"], c.members["n5"]
		before := n1.Final().Note.Checkpoint.Size
		note, err := n4.sign(n4.fsm.View(), n4.Size())
		c.must(err)
		for _, m := range []*member{n4, n5} {
			b, err := m.serveCosign(t.Context(), note.Bytes())
			c.must(err)
			signatures, err := checkpoint.ParseSignatures(b)
			c.must(err)
			note.Add(signatures[0])
		}
		if err := n1.servePublish(t.Context(), note.Bytes()); !errors.Is(err, checkpoint.ErrQuorum) {
			t.Errorf("it is taken: %v", err)
		}
		if f := n1.Final().Note.Checkpoint.Size; f != before {
			t.Errorf("%d entries are final, %d were", f, before)
		}
	})
}
