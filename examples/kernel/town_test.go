package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
)

// town is a cluster whose people use the program exonode. It does what passes the cluster's own gates:
// those that no kernel needs.
type town struct {
	t       *testing.T
	cluster *lab.Lab
	auditor *client.Client
	// policy says how the cluster's own gates decide at the moment.
	policy chain.Decision
}

// with returns the town for a part of the test.
func (c *town) with(t *testing.T) *town {
	part := *c
	part.t = t
	return &part
}

// command returns a command of exonode in the name of a principal.
func (c *town) command(principal string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(c.t.Context(), "exonode", args...)
	file := filepath.Join(c.cluster.Credentials(), principal)
	cmd.Env = append(os.Environ(),
		"EXONODE_ADDR="+strings.Join(c.auditor.Addresses(), ","), "EXONODE_TOKEN_FILE="+file+".token", "EXONODE_KEY_FILE="+file+".key")
	return cmd
}

// as runs a command, and returns its output.
func (c *town) as(principal string, args ...string) (string, error) {
	cmd := c.command(principal, args...)
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("exonode %s, as %s: %w: %s", strings.Join(args, " "), principal, err, &stderr)
	}
	return stdout.String(), nil
}

// do is as, but must succeed.
func (c *town) do(principal string, args ...string) string {
	c.t.Helper()
	out, err := c.as(principal, args...)
	must(c.t, err)
	return out
}

// doOrAsk runs an amendment or a veto. It must wait for approval, unless the policy permits everything.
func (c *town) doOrAsk(principal string, args ...string) {
	c.t.Helper()
	_, err := c.as(principal, args...)
	if c.policy == chain.Permit {
		must(c.t, err)
		return
	}
	c.failed(err, "exit status 6")
}

// request returns the newest request that waits for a decision.
func (c *town) request() string {
	c.t.Helper()
	requests, err := c.auditor.Requests(c.t.Context())
	must(c.t, err)
	if len(requests) == 0 {
		c.t.Fatal("no request waits for a decision")
	}
	return fmt.Sprint(slices.MaxFunc(requests, func(a, b client.Request) int { return cmp.Compare(a.Sequence, b.Sequence) }).Sequence)
}

// state returns what the cluster's own gates protect: members, roles and policy.
func (c *town) state() string {
	c.t.Helper()
	members, err := c.auditor.Members(c.t.Context())
	must(c.t, err)
	principals, err := c.auditor.Principals(c.t.Context(), nil)
	must(c.t, err)
	policy, err := c.auditor.Policy(c.t.Context())
	must(c.t, err)
	var voters []string
	for _, m := range members {
		if m.Suffrage != "none" {
			voters = append(voters, m.NodeID)
		}
	}
	slices.Sort(voters)
	text, err := json.Marshal([]any{voters, principals, policy.Revision})
	must(c.t, err)
	return string(text)
}

// act runs a command that passes a gate. Policy permits it, holds it back until the approver approves it, or
// denies it. If it is denied, nothing may change.
func (c *town) act(principal, approver string, args ...string) {
	c.t.Helper()
	before := c.state()
	_, err := c.as(principal, args...)
	switch c.policy {
	case chain.Permit:
		must(c.t, err)
	case chain.Escalate:
		c.failed(err, "(escalated)")
		c.do(approver, "request", "approve", c.request())
	case chain.Deny:
		c.failed(err, "(denied)")
		c.unchanged(before)
	}
}

// unchanged checks that a denial had no effect.
func (c *town) unchanged(before string) {
	c.t.Helper()
	if after := c.state(); after != before {
		c.t.Errorf("something changed although it was denied:\n%s\nwas before:\n%s", after, before)
	}
}

// failed checks why a command failed.
func (c *town) failed(err error, how string) {
	c.t.Helper()
	if err == nil || !strings.Contains(err.Error(), how) {
		c.t.Fatalf("want an error %s, not %v", how, err)
	}
}

// amend puts a policy in force in which the cluster's own gates decide as given. The first amendment needs
// no approval.
func (c *town) amend(decision chain.Decision) {
	c.t.Helper()
	policy := "environment: staging\napprovals: [{gate: governance.amend, roles: [legislator], ttl: 1h}]\noverrides:\n"
	gates := []string{catalog.GateAuthGrant, catalog.GateAuthRevoke, catalog.GateMeshConnect, catalog.GateMeshDisconnect}
	if decision == chain.Deny {
		gates = append(gates, catalog.GateChainEmergency) // which never waits for approval
	}
	for _, gate := range gates {
		policy += fmt.Sprintf("- {gate: %s, at_least: %s}\n", gate, decision)
	}
	file := filepath.Join(c.t.TempDir(), "policy.yaml")
	must(c.t, os.WriteFile(file, []byte(policy), 0o600))
	amend := []string{"policy", "amend", file, "--reason", "the next part of the day", "--yes"}
	c.doOrAsk("legislator", amend...)
	if c.policy != chain.Permit {
		before := c.state()
		c.do("legislator2", "request", "reject", c.request(), "--reason", "not yet")
		c.unchanged(before)
		c.doOrAsk("legislator", amend...)
		c.do("legislator2", "request", "approve", c.request())
	}
	c.policy = decision
}

// govern does everything that passes the cluster's own gates. It changes the roles of a principal.
func (c *town) govern(principal string) {
	c.t.Helper()
	c.act("operator", "approver", "grant", "revoke", principal, "reader")
	c.act("operator", "approver", "grant", "add", principal, "submitter")
	c.join()
	c.emergency()
	c.veto()
}

// join starts a new node, and removes it once it is a member.
func (c *town) join() {
	c.t.Helper()
	head, err := c.auditor.Head(c.t.Context())
	must(c.t, err)
	before := c.state()
	node, err := c.cluster.Add()
	must(c.t, err)
	must(c.t, c.cluster.Start(node.Name))
	await := func(kind string) { c.await(head.Size, kind) }
	switch c.policy {
	case chain.Permit:
		await(catalog.KindClusterPromote)
	case chain.Escalate:
		await(catalog.KindGovernanceEscalate)
		c.do("approver", "request", "approve", c.request())
		await(catalog.KindBootReady)
	case chain.Deny:
		await(catalog.KindGovernanceDeny)
		c.unchanged(before)
		must(c.t, c.cluster.Kill(node.Name))
		node.Name = "n1"
	}
	c.act("operator", "approver", "cluster", "remove", node.Name, "--yes")
}

// await waits for an entry of a kind from a sequence on.
func (c *town) await(from uint64, kind string) {
	c.t.Helper()
	for _, err := range c.auditor.Watch(c.t.Context(), client.WatchQuery{From: from, Filter: chain.Filter{Kind: kind}}) {
		must(c.t, err)
		return
	}
}

// absence is the time for which a node was away, as a range of entries.
type absence struct {
	nodeID, address string
	from, to        uint64
}

// observers is the number of nodes that remain if one is killed.
const observers = 2

// losePeer kills a follower, and starts it again once the other nodes have recorded it as lost.
func (c *town) losePeer() absence {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	status, err := c.auditor.Status(ctx)
	must(c.t, err)
	var peer absence
	var node lab.Node
	for _, m := range status.Members {
		if n, err := c.cluster.Node(m.Name); err == nil && !n.Joins && !m.Leader {
			node, peer = n, absence{nodeID: m.NodeID, address: n.Peer}
		}
	}
	head, err := c.auditor.Head(ctx)
	must(c.t, err)
	peer.from = head.Size
	await := func(kind string) {
		nodes := map[string]bool{}
		for e, err := range c.auditor.Watch(ctx, client.WatchQuery{From: peer.from, Filter: chain.Filter{Kind: kind}}) {
			if err != nil {
				break
			}
			if e.Header.Subject == peer.nodeID {
				nodes[e.Header.Principal], peer.to = true, e.Sequence+1
			}
			if len(nodes) == observers {
				return
			}
		}
		c.t.Fatalf("%d nodes recorded %s about %s, want %d", len(nodes), kind, node.Name, observers)
	}
	must(c.t, c.cluster.Kill(node.Name))
	await(catalog.KindDiscoveryLost)
	must(c.t, c.cluster.Start(node.Name))
	await(catalog.KindDiscoveryFound)
	must(c.t, c.cluster.WaitReady(ctx, node.Name))
	return peer
}

// maintain does what operators and judges do now and then, and restarts a node.
func (c *town) maintain() {
	c.t.Helper()
	for _, line := range []string{
		"operator catalog register shop.sell",
		"operator catalog retire shop.sell --reason closed --yes",
		"operator token issue reader --out " + filepath.Join(c.t.TempDir(), "token"),
		"operator cluster transfer",
		"judge hold add --id trial --reason trial",
		"judge hold release trial --reason verdict",
		"judge principal suspend reader --for 1h",
		"judge principal restore reader",
	} {
		args := strings.Fields(line)
		c.do(args[0], args[1:]...)
	}
	must(c.t, c.cluster.Stop(c.t.Context(), "n2"))
	must(c.t, c.cluster.Start("n2"))
	must(c.t, c.cluster.WaitReady(c.t.Context(), "n2"))
}

// refused makes calls for which the callers lack the role.
func (c *town) refused() {
	c.t.Helper()
	_, err := c.as("reader", waits...)
	c.failed(err, "(unauthorized)")
	c.await(0, catalog.KindAuthAttempt)
	_, err = c.as("submitter", append(waits, "--workspace", "system")...)
	c.failed(err, "(reserved_workspace)")
	c.await(0, catalog.KindAuthDecision)
}

// waits submits an event that every policy of the day holds back.
var waits = []string{
	"submit", "--kind", "agent.kill", "--data", `{"agent_id":"a","pid":1,"signal":"SIGKILL","reason":"it hangs"}`,
	"--effect", "risk=0.95,fairness=0.95,privacy=0.95",
}

// emergency submits an event without waiting for approval. A judge reviews it afterwards.
func (c *town) emergency() {
	c.t.Helper()
	_, err := c.as("responder", append(waits, "--emergency", "the agent hangs")...)
	reviews, failed := c.auditor.Reviews(c.t.Context())
	must(c.t, failed)
	if c.policy == chain.Deny {
		c.failed(err, "(denied)")
		if len(reviews) != 0 {
			c.t.Error("an emergency was declared although policy denied it")
		}
		return
	}
	must(c.t, err)
	for _, r := range reviews {
		c.do("judge", "review", "close", r.ID, "--verdict", "justified", "--reason", "it did hang")
	}
}

// veto has a judge veto a request. Unless policy permits that, another judge has to confirm it. Policy can't
// deny a veto, but the other judge can.
func (c *town) veto() {
	c.t.Helper()
	_, err := c.as("submitter", waits...)
	c.failed(err, "(escalated)")
	event := c.request()
	c.doOrAsk("judge", "veto", event, "--reason", "the agent is needed", "--yes")
	switch c.policy {
	case chain.Escalate:
		c.do("judge2", "request", "approve", c.request())
	case chain.Deny:
		c.do("judge2", "request", "reject", c.request(), "--reason", "the agent hangs")
		c.do("approver", "request", "reject", event, "--reason", "it has ended")
	}
}
