package sim

import (
	"encoding/json"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/chaos/corrupt"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/checkpoints/signing"
)

// These tests check that a node that has set its state aside joins only the chain of the cluster that agreed to that.

func TestRejoinPassesOverClone(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-full runs it; TestDamage covers rejoining")
	}
	tellStory(t, func(s *story, c *cluster) {
		w := &staging{story: s, clonePlan: clonePlan{nodes: 3, busy: true}, production: c}
		w.addClone()
		defer w.clone.stopAll()
		all := c.all()
		clones := w.clone.all()
		patient := all[0]
		c.net.begin(&wrong{cut: both(all[1:], clones)})
		fromClones := &wrong{cut: both(all[:1], clones)}
		c.net.begin(fromClones)
		w.copyDisks()
		w.growApart()

		// Once production has agreed, the node reaches only the clone.
		fromProduction := &wrong{cut: both(all[:1], all[1:])}
		patient.rejoin(peerAddrs(slices.Concat(all, clones)...), func() {
			c.net.begin(fromProduction)
			c.net.end(fromClones)
		})
		patient.expectToPassOver()
		if status, _ := clones[1].status(); len(status.Members) != 3 {
			c.problem("the clone's members have changed: %+v", status.Members)
		}

		c.net.end(fromProduction)
		if why := c.becomeWhole(time.Minute); why != "" { // the clone still gossips under the node's old ID
			c.giveUp("once the node reaches production again, %s", why)
		}
	})
}

func TestRejoinAfterLossNeedsOperator(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-full runs it; TestDamage covers rejoining")
	}
	tellStory(t, func(_ *story, c *cluster) {
		all := c.all()
		patient := all[0]
		wall := &wrong{cut: both(all[:1], all[1:])}
		patient.rejoin(peerAddrs(all...), func() { c.net.begin(wall) })
		patient.stopAndWait()
		lengthenAgreedTree(patient.dirOf(patient.lives))
		c.net.end(wall)
		patient.start()
		patient.expectToPassOver()

		// The first node of a cluster may still have --bootstrap-expect 1.
		patient.stopAndWait()
		must(os.Rename(filepath.Join(patient.dirOf(patient.lives), "damaged"), filepath.Join(c.dir, "kept")))
		c.cfg.adapt = func(_ *life, cfg *node.Config) { cfg.Discovery.Expect = 1 }
		c.net.begin(wall)
		patient.start()
		if c.within(20*time.Second, patient.isReady) {
			c.giveUp("the node has formed a second cluster")
			return
		}
		c.net.end(wall)
		if why := c.becomeWhole(time.Minute); why != "" {
			c.giveUp("once the old state is in a safe place, %s", why)
		}
	})
}

// rejoin damages a node's vote, and restarts it with some seeds. agreed runs when the node sets its state aside.
func (m *machine) rejoin(seeds []string, agreed func()) {
	m.stopAndWait()
	m.damages.Add(1)
	m.disk.vote.damage(corrupt.Flip, rand.New(rand.NewPCG(1, 1)))
	m.c.cfg.adapt = func(l *life, cfg *node.Config) {
		cfg.Discovery.Seeds = seeds
		cfg.Platform.SetAside = func() error {
			agreed()
			return l.setAside()
		}
	}
	m.start()
}

// expectToPassOver checks that a node stays out of the cluster that it reaches, and says what to do.
func (m *machine) expectToPassOver() {
	if m.c.within(20*time.Second, m.isReady) {
		m.c.giveUp("%s has joined a chain that lacks its cluster's entries", m.name)
		return
	}
	status, _ := m.status()
	advice := "move " + filepath.Join(m.running().dir, "damaged") + " to a safe place"
	if len(status.Joiners) != 1 || !strings.Contains(status.Joiners[0].Detail, advice) {
		m.c.problem("%s doesn't say why it waits: %+v", m.name, status.Joiners)
	}
}

// lengthenAgreedTree makes a stopped node believe that its cluster had more entries than it has now.
func lengthenAgreedTree(dataDir string) {
	path := filepath.Join(dataDir, "repairs.json")
	text, err := os.ReadFile(path)
	must(err)
	var repairs struct {
		Aside []signing.Head `json:"aside"`
	}
	must(json.Unmarshal(text, &repairs))
	repairs.Aside[0].Size += 1_000_000
	text, err = json.Marshal(repairs)
	must(err)
	must(os.WriteFile(path, text, 0o600))
}
