package e2e

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/test/kit/level"
)

var forgetAmong = flag.Int("forget-among", 20_000, "number of events in TestForget, a multiple of 2,000")

// TestForget erases a person and then a customer while the leader is killed, and lets another customer's entries expire.
// After each, no file may have their names or the hashes of those. Proofs, new nodes and backups must still work.
func TestForget(t *testing.T) {
	t.Parallel()
	forget(t, *forgetAmong)
}

func TestForgetAmongAMillion(t *testing.T) {
	level.Nightly(t, "million")
	forget(t, many)
}

const (
	forgetPolicy = `environment: development
erasable_names: true
kinds: {chart.export: {risk: low}, chart.sell: {risk: low}}
overrides: [{kind: chart.export, at_least: escalate}, {kind: chart.sell, at_least: deny}]
`
	leaver = "leaver@example.com"
	// bystander's names are never erased.
	bystander = "user-7@example.com"
)

// visit returns event k of a series. One in 2,000 is the leaver's, and two small customers have one in 100 each.
func visit(k int) chain.Event {
	workspace := fmt.Sprint("clinic-", k%7)
	actor := fmt.Sprintf("user-%d@example.com", k%997)
	subject := fmt.Sprint("chart/", k*7919%100_003)
	switch {
	case k%2000 == 0:
		actor = leaver
		subject = fmt.Sprint("chart/leaver-", k/2000%2)
	case k%100 == 1:
		workspace = "closed"
		actor = fmt.Sprintf("departed-%d@example.com", k%3)
		subject = fmt.Sprint("chart/departed-", k%3)
	case k%100 == 2:
		workspace = "trial"
		actor = fmt.Sprintf("fleeting-%d@example.com", k%3)
		subject = fmt.Sprint("chart/fleeting-", k%3)
	}
	return chain.Event{
		Workspace: workspace, Source: "portal", ID: fmt.Sprint(k), Kind: "chart.open", Subject: subject,
		Extensions:  []chain.Extension{{Name: chain.ActorExtension, Value: actor}},
		ContentType: "application/json", Payload: fmt.Appendf(nil, `{"page":%d,"reason":"treatment"}`, k%13),
	}
}

// pumpVisits submits the events [first, end) of that series.
func pumpVisits(ctx context.Context, to *client.Client, first, end int) error {
	events := func(yield func(chain.Event, error) bool) {
		for k := first; k < end; k++ {
			if !yield(visit(k), nil) {
				return
			}
		}
	}
	stats, err := to.Pump(ctx, events, client.PumpOptions{})
	if err == nil && stats.Sealed+stats.Duplicates != uint64(end-first) {
		return fmt.Errorf("%+v, want %d events", stats, end-first)
	}
	return err
}

func forget(t *testing.T, size int) {
	c := startCluster(t, lab.Config{
		Archive: true, Principals: true, Policy: []byte(forgetPolicy),
		Args: []string{"--local-window", "1s", "--snapshot-logs", "200"},
	})
	began := time.Now()
	done := func(step string) { t.Logf("%v: %s", time.Since(began).Round(time.Second), step) }
	file := func(name string) string { return filepath.Join(filepath.Dir(c.Archive()), name) }

	c.writeVisits(size)
	person, first := c.party("leaver", chain.Filter{Actor: leaver, Kind: "chart.open"}, size/2000)
	customer, _ := c.party("departed", chain.Filter{Workspace: "closed"}, size/100)
	trial, _ := c.party("fleeting", chain.Filter{Workspace: "trial"}, size/100)
	visits := c.countBy("n1", bystander)
	if visits == 0 {
		t.Fatal("the bystander has no entries")
	}
	must(t, os.WriteFile(file("trust"), []byte(c.policy(c.running()...).String()), 0o600))
	c.says(0, "receipt", fmt.Sprint(first), "--envelope", "--out", file("receipt"), "--addr", c.addr("n1"))
	c.says(0, "export", "--workspace", "closed", "--out", file("extract"), "--addr", c.addr("n1"))
	c.says(0, "backup", "--series", file("series"), "--addr", c.addr("n1"))
	done("written, archived and backed up")
	c.awaitRemains(person, customer, trial)
	done("the search finds all values and hashes")

	c.eraseWithKill("actor", leaver)
	done("the person is erased")
	c.checkForgotten(person)
	c.eraseWithKill("workspace", "closed")
	done("the customer is erased")
	c.checkForgotten(customer)

	must(t, os.WriteFile(file("policy"), []byte(forgetPolicy+`retain: [{what: "trial/*", for: 1 minute}]`), 0o600))
	c.says(0, "policy", "amend", file("policy"), "--reason", "trials end", "--yes", "--addr", c.addr("n1"))
	c.awaitExpiry(trial)
	done("the trial has expired")

	check := func() {
		t.Helper()
		for _, name := range c.running() {
			c.awaitIndex(name)
			for actor, want := range map[string]int{bystander: visits, leaver: 0, "departed-1@example.com": 0, "fleeting-1@example.com": 0} {
				if got := c.countBy(name, actor); got != want {
					t.Errorf("%s counts %d entries of %s, want %d", name, got, actor, want)
				}
			}
		}
		c.says(0, "verify", "--addr", c.addr("n1"))
		for _, name := range c.running() {
			c.stop(name) // it saves what it has in memory
		}
		c.checkForgotten(person, customer, trial)
	}
	c.says(0, "receipt", "verify", file("receipt"), "--trust", file("trust"))
	c.says(0, "verify", "--file", file("extract"), "--trust", file("trust"))
	joiner, err := c.Add()
	must(t, err)
	c.client = c.newClient(0)
	c.start(joiner.Name)
	c.says(0, "backup", "--series", file("series"), "--addr", c.addr("n1"))
	check()
	c.says(0, "verify", "--data-dir", c.DataDir("n1"))
	c.says(0, "verify", "--data-dir", c.DataDir(joiner.Name))
	c.checkTablesAreSearched()
	done("a new node has joined, and all verifies")

	for _, n := range c.Nodes() {
		must(t, os.RemoveAll(c.DataDir(n.Name)))
	}
	must(t, os.RemoveAll(c.Archive()))
	must(t, os.Mkdir(c.Archive(), 0o700))
	c.says(0, "restore", file("series"), "--data-dir", c.DataDir("n1")) // its first part still has the names
	c.client = c.newClient(0)
	c.start("n1")
	check()
	done("the backup is restored")
}

// writeVisits writes a request and a denial of the leaver, and then a series. It waits until most of that is only in the archive.
func (c *cluster) writeVisits(size int) {
	c.t.Helper()
	for kind, act := range map[string]string{"chart.export": "governance.escalate", "chart.sell": "governance.deny"} {
		e := visit(0)
		e.ID = kind
		e.Kind = kind
		result := c.client.AppendBatch(c.ctx, []chain.Event{e})[0]
		if len(c.listed(chain.Filter{Kind: act})) != 1 {
			c.t.Fatalf("%s has led to no %s: %+v", kind, act, result)
		}
	}
	// Nodes keep the segments with the newest 4,096 entries.
	const local = 5000
	must(c.t, pumpVisits(c.ctx, c.client, 0, size-local))
	c.awaitUsage("to close its segment", func(u *api.DiskUsage) bool { return u.Compressed.Entries+u.Archived.Entries >= uint64(size-local) })
	must(c.t, pumpVisits(c.ctx, c.client, size-local, size))
	c.awaitUsage("to evict", func(u *api.DiskUsage) bool { return u.Archived.Entries > uint64(size)*2/3 })
}

func (c *cluster) awaitUsage(what string, reached func(*api.DiskUsage) bool) {
	c.t.Helper()
	for _, name := range c.running() {
		c.await(name+" "+what, func(context.Context) (bool, error) {
			u := c.status(name).Storage.Usage
			return u != nil && reached(u), fmt.Errorf("it has %+v", u)
		})
	}
}

func (c *cluster) awaitIndex(name string) {
	c.t.Helper()
	c.await(name+" to complete its index", func(context.Context) (bool, error) { return c.status(name).Storage.Unindexed == 0, nil })
}

func (c *cluster) listed(f chain.Filter) (entries []client.Entry) {
	c.t.Helper()
	for e, err := range c.client.List(c.ctx, client.ListQuery{Filter: f, PageSize: 1000}) {
		must(c.t, err)
		entries = append(entries, e)
	}
	return entries
}

// party returns the party whose entries a filter selects, and the first of those.
func (c *cluster) party(word string, f chain.Filter, want int) (_ *party, first uint64) {
	c.t.Helper()
	entries := c.listed(f)
	if len(entries) != want {
		c.t.Fatalf("%+v finds %d entries, want %d", f, len(entries), want)
	}
	p := newParty(word)
	for _, e := range entries {
		p.add(e.Header.Subject, e.Sequence)
		p.add(e.Header.Actor(), e.Sequence)
	}
	return p, entries[0].Sequence
}

// countBy adds up a node's histogram of an actor.
func (c *cluster) countBy(name, actor string) int {
	c.t.Helper()
	count, err := histogramSum(c.ctx, c.addr(name), url.Values{"actor": {actor}})
	must(c.t, err)
	return count
}

func histogramSum(ctx context.Context, addr string, query url.Values) (sum int, _ error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+"/v1/histogram?"+query.Encode(), nil)
	if err != nil {
		return 0, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return 0, fmt.Errorf("histogram: %s", response.Status)
	}
	var histogram struct {
		From     uint64
		Complete bool
		Buckets  []struct{ Count int }
	}
	err = json.NewDecoder(response.Body).Decode(&histogram)
	if err == nil && !histogram.Complete {
		query.Set("to", fmt.Sprint(histogram.From))
		sum, err = histogramSum(ctx, addr, query)
	}
	for _, bucket := range histogram.Buckets {
		sum += bucket.Count
	}
	return sum, err
}

// eraseWithKill kills the leader once it has recorded an erasure, and returns when the cluster reports that as complete.
func (c *cluster) eraseWithKill(field, value string) {
	c.t.Helper()
	leader := c.leader()
	head, err := c.on(leader).Head(c.ctx)
	must(c.t, err)
	ctx, cancel := context.WithCancel(c.ctx)
	defer cancel()
	asker := c.newClient(0)
	answer := make(chan error, 1)
	selection := map[string]string{field: value}
	if field == "actor" {
		selection["others"] = "include"
	}
	go func() {
		_, err := asker.Erase(ctx, api.ErasureRequest{Selection: selection, Reason: "a request"})
		answer <- err
	}()
	var erasure uint64
	c.await("the erasure to begin", func(ctx context.Context) (bool, error) {
		if len(answer) > 0 {
			must(c.t, <-answer)
		}
		for e, err := range c.on(leader).List(ctx, client.ListQuery{Filter: chain.Filter{Kind: "chain.erase"}, From: head.Size}) {
			erasure = e.Sequence
			return err == nil, err
		}
		return false, nil
	})
	cancel()
	c.kill(leader)
	const pending = 4
	result := []string{"redact", "--erasure", fmt.Sprint(erasure), "--addr", c.addr(c.leader()), "--timeout", "5m", "--wait"}
	c.says(pending, append(slices.Clip(result), "1s")...)
	c.start(leader)
	c.says(0, append(result, "15m")...)
}

// awaitExpiry waits until no file has anything of a party. No command reports when a sweep is purged.
func (c *cluster) awaitExpiry(p *party) {
	c.t.Helper()
	for name := range p.places {
		c.await(name+" to expire", func(context.Context) (bool, error) { return c.countBy("n1", name) == 0, nil })
	}
	c.await("the purge", func(context.Context) (bool, error) {
		found := c.remainsOf(p)[0]
		return found.none(), fmt.Errorf("the search finds %+v", found)
	})
}

// checkTablesAreSearched looks for a key of a posting list.
func (c *cluster) checkTablesAreSearched() {
	c.t.Helper()
	tables, err := filepath.Glob(filepath.Join(c.DataDir("n1"), "ledger", "db", "*.sst"))
	must(c.t, err)
	for _, path := range tables {
		table, err := os.ReadFile(path)
		must(c.t, err)
		if strings.Contains(string(c.rowsOf(table)), "wclinic-3\x00\x01") {
			return
		}
	}
	c.t.Errorf("the search can't read the rows in %q", tables)
}
