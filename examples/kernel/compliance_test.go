package main

import (
	"context"
	"flag"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
)

// pages are the files that a run writes, by their templates.
var pages = map[string]string{
	"testdata/page.md.tmpl":     "../../docs/audit/COMPLIANCE.md",
	"testdata/results.txt.tmpl": "testdata/results.txt",
}

var update = flag.Bool("update", false, "write the pages instead of comparing them with the run")

// TestCompliance does on three nodes what docs/audit/COMPLIANCE.md reports, and compares the pages with the chain.
func TestCompliance(t *testing.T) {
	if testing.Short() {
		t.Skip("it runs clusters of processes")
	}
	c := newTown(t)
	var r results
	var peer absence
	t.Run("run", func(t *testing.T) { // returns after both parts
		t.Run("people", func(t *testing.T) {
			t.Parallel()
			peer = c.with(t).run()
		})
		t.Run("audits", func(t *testing.T) {
			t.Parallel()
			r = c.with(t).audits()
		})
	})
	if t.Failed() {
		return
	}
	s := c.sheet(r, peer)
	if t.Failed() {
		return
	}
	for name, page := range pages {
		template, err := os.ReadFile(name)
		must(t, err)
		text := s.fill(string(template))
		if *update {
			must(t, os.WriteFile(page, []byte(text), 0o644))
		}
		want, err := os.ReadFile(page)
		must(t, err)
		if text != string(want) {
			t.Errorf("%s differs from this run; `make compliance` writes it. The run gives:\n%s", page, text)
		}
	}
}

// run plays the kernel's day. Before and after it, people do what passes the cluster's own gates. It returns
// the peer that was lost meanwhile.
func (c *town) run() absence {
	c.t.Log("all gates permit")
	c.govern("judge2")
	peer := c.losePeer()
	c.maintain()
	c.t.Log("the cluster's own gates ask others")
	c.amend(chain.Escalate)
	c.govern("legislator")
	c.day()
	c.t.Log("the cluster's own gates deny")
	c.amend(chain.Deny)
	c.govern("legislator2")
	c.refused()
	return peer
}

// newTown starts three nodes with the development policy, which permits almost everything.
func newTown(t *testing.T) *town {
	t.Helper()
	binary, err := exec.LookPath("exonode")
	must(t, err)
	cluster, err := lab.New(t.Context(), lab.Config{Binary: binary, Principals: true})
	must(t, err)
	t.Cleanup(func() { cluster.Close() })
	must(t, cluster.StartAll(t.Context()))
	return &town{t, cluster, connect(t, cluster), chain.Permit}
}

// connect returns a client of the principal auditor.
func connect(t *testing.T, cluster *lab.Lab) *client.Client {
	t.Helper()
	token, err := os.ReadFile(filepath.Join(cluster.Credentials(), "auditor.token"))
	must(t, err)
	auditor, err := client.New(client.Config{
		Addresses: cluster.Addrs(), Token: func(context.Context) (string, error) { return strings.TrimSpace(string(token)), nil },
	})
	must(t, err)
	t.Cleanup(func() { auditor.Close() })
	return auditor
}

// day plays the scripted day, and kills the leader three times. Each operation must leave its entries, and a
// new kernel must have the same memory.
func (c *town) day() {
	t := c.t
	t.Helper()
	cfg := config(t, c.cluster)
	cfg.Addresses = c.auditor.Addresses()
	people, err := NewPeople(cfg.Addresses, c.cluster.Credentials(), cfg.Log)
	must(t, err)
	defer people.Close()
	cfg.Waits = people.Approve
	kernel := open(t, cfg)
	killer := &leaderKiller{t: t, cluster: c.cluster, client: kernel.client, words: []string{"hnsw.delete", "wasm.load", "eml.trained"}}
	must(t, (&Day{kernel, people, io.MultiWriter(t.Output(), killer)}).Play(t.Context()))
	if len(killer.words) > 0 || killer.killed != "" {
		t.Errorf("the day ended before the leader was killed and restarted three times: %+v", killer)
	}

	entries := map[string]int{}
	for e, err := range c.auditor.List(t.Context(), client.ListQuery{Filter: kernel.journal.filter}) {
		must(t, err)
		entries[e.Header.Kind]++
	}
	for _, o := range operations {
		want := 2
		if o.Kind == catalog.KindAssessStart {
			want++ // the audit of bridges
		}
		if entries[o.Kind] != want && o.Kind != catalog.KindToolExecute && o.Kind != catalog.KindGraphifyExport && o.Kind != catalog.KindSkillInvoke {
			t.Errorf("%d entries of kind %s, want %d", entries[o.Kind], o.Kind, want)
		}
	}

	before, err := kernel.Memory()
	must(t, err)
	must(t, kernel.Close())
	kernel = open(t, cfg)
	defer kernel.Close()
	after, err := kernel.Memory()
	must(t, err)
	if string(before) != string(after) {
		t.Errorf("memory before the restart:\n%s\nafter it:\n%s", before, after)
	}
}
