package main

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// TestOneCustomerNeverReachesAnother fills a cluster with markers in everything that belongs to one customer. It then
// searches for them in everything that is made for another customer, acme. The lists of routes, RPCs, filters, commands
// and client methods come from the code.
//
// It changes the environment and the directory, so it can't be parallel.
func TestOneCustomerNeverReachesAnother(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-full runs it; testdata/routes/limited.txtar covers limited roles")
	}
	c := startMarkedCluster(t)
	// The order matters. After many refusals, the node tells commands to wait, so they run before the routes.
	for _, part := range []struct {
		name    string
		collect func(*testing.T, *markedCluster, *haul)
	}{
		{"operator's extracts", collectExtracts},
		{"destination", collectDestination},
		{"commands of a customer", commandsOf(customer)},
		{"commands of an approver", commandsOf(customersApprover)},
		{"commands with a configured workspace", collectConfiguredCommands},
		{"Go client with a configured workspace", collectConfiguredClient},
		{"routes of a customer", routesOf(customer)},
		{"routes of an approver", routesOf(customersApprover)},
		{"routes with a filter", collectFilteredRoutes},
	} {
		t.Run(part.name, func(t *testing.T) {
			h := newHaul(t)
			part.collect(t, c, h)
			h.wantOnlyOwn()
		})
	}
	t.Run("routes without a token", func(t *testing.T) {
		h := newHaul(t)
		routesOf(anonymous)(t, c, h)
		h.wantNoMarkers()
	})
	t.Run("public metrics", func(t *testing.T) { checkPublicMetrics(t, c) })
	// This shows that the search works, and that acme's erasures have spared the other customer.
	t.Run("an auditor finds every marker", func(t *testing.T) {
		h := newHaul(t)
		routesOf("auditor")(t, c, h)
		for _, marker := range plantedMarkers {
			if h.markers[marker] == "" {
				t.Errorf("no answer has %s", marker)
			}
		}
	})
}

// collectExtracts has an operator export acme's extracts. They must verify, and explain the erased payloads.
func collectExtracts(t *testing.T, c *markedCluster, h *haul) {
	trust := filepath.Join(t.TempDir(), "trust.txt")
	c.must(t, "operator", "trust export --out "+trust)
	for _, flags := range []string{"", "--steps=false", "--complete=false", "--complete=false --steps=false", "--kind shop.*"} {
		file := filepath.Join(t.TempDir(), "acme.jsonl")
		line := "export --workspace acme " + flags
		h.add(line, c.must(t, "operator", line+" --out "+file))
		h.addFiles(line, file)
		verify := "verify -o json --allow-incomplete --expect-workspace acme --trust " + trust + " --file " + file
		if strings.Contains(flags, "--steps=false") { // which leaves out the proof of expiry
			verify += " --expect-kept 1s"
		}
		verdict := c.must(t, "operator", verify)
		h.add("verify", verdict)
		if want := `"redacted": 2`; !bytes.Contains(verdict, []byte(want)) {
			t.Errorf("%s: the verdict lacks %q:\n%s", line, want, verdict)
		}
	}
}

// collectDestination reads what the cluster has forwarded to acme.
func collectDestination(t *testing.T, c *markedCluster, h *haul) {
	dir := filepath.Join(c.dir, "acme-siem")
	hasEnd := func(text []byte) bool { return bytes.Contains(text, []byte(`"`+lastKind+`"`)) }
	poll := time.Tick(20 * time.Millisecond)
	hung := time.After(time.Minute)
	for !slices.ContainsFunc(filesBelow(t, dir), hasEnd) {
		select {
		case <-poll:
		case <-hung:
			t.Fatal("the destination doesn't get the last event")
		}
	}
	h.addFiles("the destination", dir)
}

// filesBelow returns the content of a file, or of all files below a directory.
func filesBelow(t *testing.T, root string) (contents [][]byte) {
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		contents = append(contents, content)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return contents
}

// checkPublicMetrics checks that a scraper without a token gets every metric, and that only the labels with users' names
// are hidden. It fails for a new label until that is listed here, or in package publicmetrics.
func checkPublicMetrics(t *testing.T, c *markedCluster) {
	distinct := func(pattern string, text []byte) (all []string) {
		for _, m := range regexp.MustCompile(pattern).FindAllSubmatch(text, -1) {
			all = append(all, string(m[1]))
		}
		slices.Sort(all)
		return slices.Compact(all)
	}
	full := c.call(t, "auditor", routeCall{method: "GET", target: "/metrics"})
	public := c.call(t, anonymous, routeCall{method: "GET", target: "/metrics"})
	const family = `(?m)^# TYPE (\S+)`
	for _, name := range distinct(family, full) {
		if !slices.Contains(distinct(family, public), name) {
			t.Errorf("the public metrics lack %s", name)
		}
	}
	want := []string{"destination", "location", "rule"}
	if hidden := distinct(`(\w+)="\(any\)"`, public); !slices.Equal(hidden, want) {
		t.Errorf("the hidden labels are %q, want %q", hidden, want)
	}
}
