package s3_test

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/test/s3"
)

const historyPage = "connect/query-history.md"

// TestQueryHistory follows docs/connect/query-history.md with DuckDB, while leaders are killed in the middle of
// uploads. Only the server's address and max-age differ from the page.
func TestQueryHistory(t *testing.T) {
	s := startAcme(t)
	config := filepath.Join(t.TempDir(), "forward.yaml")
	must(t, os.WriteFile(config, []byte(blocks(t, historyPage, "yaml forward.yaml")[0]+"  max-age: 1s\n"), 0o600))
	s.Restrict(t, blocks(t, "run/BUCKETS.md", "json")[0])
	s.SetFull(acme, true)
	c := startCluster(t, lab.Config{Nodes: 3, Args: []string{"--forward", config}})
	await(t, func() error {
		if out, _ := c.command("status").CombinedOutput(); !strings.Contains(string(out), "the bucket is full") {
			return fmt.Errorf("the status doesn't name the problem:\n%s", out)
		}
		return nil
	})
	s.SetFull(acme, false)

	// Payloads of every shape share the table with the orders.
	c.submit("odd.shape", `"cut \ud83d"`, `{"amount":"text","amount":1e999}`, `[18446744073709551616]`, `null`, `"a\u0000\u2028b"`,
		strings.Repeat("[", 60)+strings.Repeat("]", 60), `"`+strings.Repeat("x", 900_000)+`"`)
	orders := slices.Repeat([]string{`{"customer":"anna","amount":10.25}`, `{"customer":"ben","amount":1}`}, 50)
	const kills = 4
	for round := range kills {
		reached := make(chan struct{}, 100)
		s.Inject(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
			if r.Method != http.MethodPut {
				server.ServeHTTP(w, r)
				return
			}
			defer func() { reached <- struct{}{} }()
			[]s3.Fault{s3.LoseAnswers, s3.Down}[round%2](w, r, server)
		})
		c.submit("order.paid", orders...)
		<-reached
		leader := c.leader()
		must(t, c.Kill(leader))
		s.Inject(nil)
		c.submit("order.paid", orders...)
		must(t, c.StartAll(t.Context()))
	}

	recipe := strings.Join(blocks(t, historyPage, "sql duckdb"), "")
	want := fmt.Sprintf("true\nanna,%d,%d.00\nben,%[1]d,%[1]d.00\n0,0\n\"\"\"cut \\ud83d\"\"\"\n", kills*100, kills*1025)
	const odd = `SELECT decode(from_base64(payload->>'data_base64')) FROM entries WHERE kind = 'odd.shape' AND json_exists(payload, 'data_base64');`
	awaitQuery(t, s, recipe+odd, want)
	for _, v := range s.Versions(acme) {
		if !v.Current {
			t.Errorf("%s was replaced", v.Key)
		}
	}
}

// TestQueryExport follows the same page's recipe for an export, to which the notice of a long search points.
func TestQueryExport(t *testing.T) {
	c, dir := startCluster(t, lab.Config{Nodes: 1}), t.TempDir()
	query := func(recipe string) {
		t.Helper()
		c.says(0, "verified", "export", "--out", filepath.Join(dir, "chain.jsonl"))
		duckdb := exec.Command(s3.Tool(t, "duckdb"), "-bail", "-csv", "-noheader", "-init", os.DevNull,
			"-cmd", "SET autoinstall_known_extensions = false", "-c", recipe)
		duckdb.Dir = dir
		if out, err := duckdb.CombinedOutput(); err != nil || string(out) != "order.paid,2\n" {
			t.Fatalf("DuckDB: %v\n%s", err, out)
		}
	}
	recipe := blocks(t, historyPage, "sql export")[0]
	c.submit("order.paid", `{"customer":"anna"}`, `{"customer":"ben"}`, `[1]`, `{"customer":"anna"}`)
	query(recipe)
	c.submit("odd.shape", `"cut \ud83d"`)
	query(strings.Replace(recipe, "columns =", "ignore_errors = true, columns =", 1))
}

// leader returns the name of the node that leads.
func (c *cluster) leader() (name string) {
	await(c.t, func() error {
		for i, n := range c.Nodes() {
			node, err := c.client.On(c.Addrs()[i])
			must(c.t, err)
			if s, err := node.Status(c.t.Context()); err == nil && s.Leader == s.NodeID {
				name = n.Name
				return nil
			}
		}
		return errors.New("no node leads")
	})
	return name
}

// TestQueryHistoryAfterErasure checks that the page's view hides an erased person, even in one workspace's copy.
func TestQueryHistoryAfterErasure(t *testing.T) {
	s := startAcme(t)
	config := filepath.Join(t.TempDir(), "forward.yaml")
	text := blocks(t, historyPage, "yaml forward.yaml")[0] + "  max-age: 1s\n  filter: {workspace: default}\n"
	must(t, os.WriteFile(config, []byte(text), 0o600))
	c := startCluster(t, lab.Config{Nodes: 1, Args: []string{"--forward", config}})
	c.submit("order.paid", `{"customer":"anna","amount":2}`, `{"customer":"ben","amount":1}`)
	c.says(0, "", "submit", "--workspace=other", "--kind=order.paid", `--data={"customer":"anna"}`)

	recipe := strings.Join(blocks(t, historyPage, "sql duckdb")[:3], "")
	const counts = "SELECT count(*), count(*) FILTER (kind = 'chain.redact') FROM forwarded;"
	awaitQuery(t, s, recipe+counts, "true\nanna,1,2.00\nben,1,1.00\n2,0\n")
	c.says(0, "Done, with something left", "redact", "--person=anna", "--reason=ticket", "--yes")
	awaitQuery(t, s, recipe+counts, "true\nben,1,1.00\n3,1\n")
}

// awaitQuery waits until DuckDB prints a text for some of the page's SQL.
func awaitQuery(t *testing.T, s *s3.Server, sql, want string) {
	t.Helper()
	if !strings.Contains(sql, "ENDPOINT 'localhost:9000'") {
		t.Fatal("the recipe has no endpoint to replace")
	}
	sql = strings.Replace(sql, "localhost:9000", strings.TrimPrefix(s.URL, "http://"), 1)
	s3.Isolate(t, s.URL)
	await(t, func() error {
		duckdb := exec.Command(s3.Tool(t, "duckdb"), "-bail", "-csv", "-noheader", "-init", os.DevNull,
			"-cmd", "SET autoinstall_known_extensions = false; LOAD '"+s3.Tool(t, "httpfs.duckdb_extension")+"'")
		duckdb.Stdin = strings.NewReader(sql)
		var complaints strings.Builder
		duckdb.Stderr = &complaints
		if out, err := duckdb.Output(); err != nil || string(out) != want {
			return fmt.Errorf("DuckDB: %v\n%s%s\nwant:\n%s", err, out, &complaints, want)
		}
		return nil
	})
}

// TestQueryHistoryAfterExpiry checks that the page's view hides the entries that have expired, and only those.
func TestQueryHistoryAfterExpiry(t *testing.T) {
	s := startAcme(t)
	config := filepath.Join(t.TempDir(), "forward.yaml")
	text := blocks(t, historyPage, "yaml forward.yaml")[0] + "  max-age: 1s\n  filter: {workspace: default}\n"
	must(t, os.WriteFile(config, []byte(text), 0o600))
	policy := []byte("environment: development\nunknown_kinds: accept\nretain: [{what: order.paid, for: 1 minute}]\n")
	c := startCluster(t, lab.Config{Nodes: 1, Policy: policy, Args: []string{"--forward", config}})
	c.submit("order.paid", `{"customer":"anna","amount":2}`)
	c.says(0, "", "submit", "--source=held", "--kind=order.paid", `--data={"customer":"ben","amount":1}`)
	c.submit("order.paid", `{"customer":"cho","amount":3}`)
	c.says(0, "", "hold", "add", "--source=held", "--reason=ticket")

	recipe := strings.Join(blocks(t, historyPage, "sql duckdb")[:3], "")
	awaitQuery(t, s, recipe, "true\ncho,1,3.00\nanna,1,2.00\nben,1,1.00\n")
	awaitQuery(t, s, recipe, "true\nben,1,1.00\n")
}
