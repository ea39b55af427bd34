package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/internal/faults"
)

// printedServe matches the command that `exonode cluster join` prints.
var printedServe = regexp.MustCompile(`(?m)^\s*exonode serve (.*)$`)

// joinAsPrinted runs the remedy's `exonode cluster join`, as on a new machine with a copy of the cluster file. It starts
// the node with the flags that the command prints.
func (a *advice) joinAsPrinted(name string) *outsider {
	t := a.c.t
	t.Helper()
	machine := t.TempDir()
	must(t, os.WriteFile(filepath.Join(machine, "cluster.json"), contents(t, a.c.ClusterFile()), 0o600))
	cmd := a.shell(a.command("exonode cluster join")...)
	cmd.Dir = machine
	out, err := cmd.CombinedOutput()
	printed := printedServe.FindSubmatch(out)
	if err != nil || printed == nil {
		t.Fatalf("cluster join: %v\n%s", err, out)
	}
	flags := strings.Fields(string(printed[1]))
	for i, flag := range flags {
		if flag == "--cluster" || flag == "--data-dir" {
			flags[i+1] = filepath.Join(machine, flags[i+1])
		}
	}
	o := &outsider{c: a.c, name: name, api: freeAddr(t)}
	o.args = slices.Concat([]string{"serve"}, flags, []string{
		"--name", name, "--peer-listen", freeAddr(t), "--gossip-listen", freeAddr(t), "--api-listen", o.api, "--timing", "loopback", "--exit-with-stdin",
	})
	o.start()
	return o
}

// joinThrough is like join, with other seeds.
func (c *cluster) joinThrough(name, seeds string, args ...string) *outsider {
	c.t.Helper()
	o := &outsider{c: c, name: name, data: c.DataDir(name), api: freeAddr(c.t)}
	o.args = append([]string{
		"serve", "--cluster", c.ClusterFile(), "--data-dir", o.data, "--name", name, "--seeds", seeds,
		"--peer-listen", freeAddr(c.t), "--gossip-listen", freeAddr(c.t), "--api-listen", o.api, "--timing", "loopback", "--exit-with-stdin",
	}, args...)
	o.start()
	return o
}

// awaitVoters waits until status counts a number of working voters.
func (a *advice) awaitVoters(count int) {
	a.c.t.Helper()
	a.await(fmt.Sprint(count, " voters"), func(r health.Report, _ int) bool { return r.Working == count })
}

func TestAdviceFewVoters(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{Nodes: 1})
	a := c.advice(health.CodeFewVoters)
	a.says("add 2 nodes")
	a.joinAsPrinted("n2")
	a.joinAsPrinted("n3")
	a.awaitVoters(3)
	a.resolved()
}

// TestAdviceJoinUnreachable starts a node with a seed at which nothing listens. If the cluster has principals, that
// node must tell its callers no more than that it waits.
func TestAdviceJoinUnreachable(t *testing.T) {
	t.Parallel()
	for _, principals := range []bool{false, true} {
		t.Run(fmt.Sprint("principals=", principals), func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, lab.Config{Principals: principals, Tokens: principals})
			must(t, c.StartAll(c.ctx))
			wrong := freeAddr(t)
			lost := c.joinThrough("n4", wrong)
			a := c.advice(health.CodeJoinUnreachable, append(c.Addrs(), lost.api)...)
			if principals {
				a.says("no member has heard why")
				lost.conceals(wrong)
			} else {
				c.await("the first attempt", func(context.Context) (bool, error) {
					a.advice(health.CodeJoinUnreachable)
					return strings.Contains(a.Text, "no answer from "+wrong), errors.New(a.Text)
				})
			}
			lost.stop()
			a.addrs = nil
			a.joinAsPrinted("n4")
			a.awaitVoters(4)
			a.resolved()
		})
	}
}

// conceals checks that the node doesn't show a text to callers without a token.
func (o *outsider) conceals(text string) {
	t := o.c.t
	t.Helper()
	for _, path := range []string{"/readyz", "/v1/status", "/v1/health", "/metrics"} {
		req, err := http.NewRequestWithContext(o.c.ctx, http.MethodGet, "http://"+o.api+path, nil)
		must(t, err)
		resp, err := http.DefaultClient.Do(req)
		must(t, err)
		body, err := io.ReadAll(resp.Body)
		must(t, err)
		must(t, resp.Body.Close())
		if strings.Contains(string(body), text) {
			t.Errorf("%s shows %q: %s", path, text, body)
		}
	}
}

// TestAdviceJoinRefused starts a node with a wrong secret. It doesn't give up, since one of its seeds may yet answer.
func TestAdviceJoinRefused(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{})
	other := newCluster(t, lab.Config{Nodes: 1})
	var file, otherFile map[string]any
	must(t, json.Unmarshal(contents(t, c.ClusterFile()), &file))
	must(t, json.Unmarshal(contents(t, other.ClusterFile()), &otherFile))
	file["secret"] = otherFile["secret"]
	b, err := json.Marshal(file)
	must(t, err)
	path := filepath.Join(t.TempDir(), "cluster.json")
	must(t, os.WriteFile(path, b, 0o600))

	refused := c.joinThrough("n4", c.Nodes()[0].Peer+","+freeAddr(t), "--cluster", path)
	a := c.advice(health.CodeJoinRefused, append(c.Addrs(), refused.api)...)
	a.says("has another secret", "Stop it, copy the cluster file from a member, and start it again")
	refused.stop()
	must(t, os.WriteFile(path, contents(t, c.ClusterFile()), 0o600))
	refused.start()
	a.awaitVoters(4)
	a.resolved()
}

func TestAdviceJoinApproval(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{Policy: []byte("environment: development\noverrides: [{kind: cluster.peer.add, at_least: escalate}]")})
	c.join("n4")
	a := c.advice(health.CodeJoinApproval) // the members know it
	a.says("n4")
	a.confirm("exonode request approve")
	a.awaitVoters(4)
	a.resolved()
}

// TestAdviceJoinNotAdmitted starts a node while the cluster has no leader. Only the members can tell that to callers
// with a token.
func TestAdviceJoinNotAdmitted(t *testing.T) {
	t.Parallel()
	c := newCluster(t, lab.Config{Principals: true, Tokens: true})
	must(t, c.StartAll(c.ctx))
	c.stop("n2")
	c.stop("n3")
	waiting := c.joinThrough("n4", c.Nodes()[0].Peer)
	a := c.advice(health.CodeJoinNotAdmitted, c.addr("n1"), waiting.api)
	a.says("n4", "only while they have a leader", "Solve the cluster's other problems")
	waiting.conceals("unreachable")
	c.start("n2", "n3")
	a.awaitVoters(4)
	a.resolved()
}

// startEvicting starts a cluster whose first entries are only in its archive.
func startEvicting(t *testing.T, cfg lab.Config) *cluster {
	t.Helper()
	cfg.Archive = true
	cfg.Args = []string{"--local-window", "1s"}
	c := startCluster(t, cfg)
	c.pump("old", 300, 100)
	c.evictSoFar("first")
	return c
}

// TestAdviceFetchFailing starts a node while the entries that it needs are out of reach.
func TestAdviceFetchFailing(t *testing.T) {
	t.Parallel()
	c := startEvicting(t, lab.Config{Chaos: true})
	for _, name := range c.running() {
		c.stop(name) // it forgets what it has cached
		must(t, c.WritePlan(name, faults.Plan{Archive: faults.Archive{Down: true}}))
		c.start(name)
	}
	joiner := c.join("n4")
	a := c.advice(health.CodeFetchFailing)
	a.says("n4", "can't fetch the chain", "archive")
	c.endFaults()
	a.awaitVoters(4)
	joiner.stop() // it had no archive, so that it could fetch only from the members
	joiner.args = append(joiner.args, "--archive", c.Archive())
	joiner.start()
	a.resolved()
}

// TestAdviceJoinImpossible records losses that no new node can do without, and moves to a new cluster.
func TestAdviceJoinImpossible(t *testing.T) {
	t.Parallel()
	for lost, pattern := range map[string]string{"headers": "*", "payloads": "*.payloads"} {
		t.Run(lost, func(t *testing.T) {
			t.Parallel()
			c := startEvicting(t, lab.Config{Nodes: 1})
			objects, err := filepath.Glob(filepath.Join(c.Archive(), "*", "segments", "0000000000000000-"+pattern))
			must(t, err)
			for _, object := range objects {
				must(t, os.Remove(object))
			}
			a := &advice{c: c}
			c.await("the record of the loss", func(context.Context) (bool, error) {
				out, err := a.shell("cluster", "record-loss", "--reason", "a lifecycle rule", "--yes").CombinedOutput()
				return err == nil, fmt.Errorf("%w: %s", err, out)
			})
			c.cli(4, "n1", "status") // at once

			stuck := c.join("n2")
			a = c.advice(health.CodeFetchFailing, c.addr("n1"), stuck.api)
			report, _, err := a.status()
			must(t, err)
			for _, p := range report.Problems {
				if regexp.MustCompile(`Wait|add \d|cluster join|retries`).MatchString(p.Remedy) {
					t.Errorf("%s advises to add nodes or to wait: %s", p.Code, p.Remedy)
				}
			}
			stuck.stop()

			a = c.advice(health.CodeJoinImpossible)
			a.says("the "+lost+" ", "move to a new cluster")
			successor := startCluster(t, lab.Config{}) // the lab runs `exonode init`
			rest := filepath.Join(t.TempDir(), "rest.jsonl")
			trust := filepath.Join(t.TempDir(), "trust.txt")
			a.run("exonode export", "FILE", rest)
			a.run("exonode trust export", "TRUST", trust)
			a.run("exonode anchor", "OLD_URL", "http://"+c.addr("n1"), "TRUST", trust, "NEW_ADDR", successor.addr("n1"))
			a.addrs = successor.Addrs()
			a.resolved()
			a.exonode("verify", "--file", rest)
			a.exonode("anchor", "verify", "http://"+c.addr("n1"), "--trust", trust)
		})
	}
}
