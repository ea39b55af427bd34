package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/chaos/lab"
)

// protectsRotations is a policy under which the operator amends alone, and the approver approves rotations.
const protectsRotations = `environment: development
protect:
  - {what: cluster.peer.keys}
  - {what: cluster.secret.rotate}
  - {what: cluster.promote}
`

// TestAdvicePolicyGap removes an item that never applies. The items that remain must then do what they say.
func TestAdvicePolicyGap(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{Principals: true, Policy: []byte(protectsRotations + "  - {what: auth.suspend}\n")})
	c.policyAt("n1", 3) // a request to rotate a node's keys names those that the chain has
	a := c.advice(health.CodePolicyGap)
	a.isNotice()
	a.says("auth.suspend never applies", "Remove the item")
	file := filepath.Join(t.TempDir(), "policy.yaml")
	must(t, os.WriteFile(file, []byte(protectsRotations), 0o600))
	a.exonode("policy", "amend", file, "--reason", "it never applied", "--yes")
	a.resolved()

	next := filepath.Join(t.TempDir(), "next.json")
	rotate := []string{"cluster", "rotate-secret", "--cluster", filepath.Join(c.Dir(), "cluster.json"), "--out", next}
	c.approve(requestsIn(a.asks(rotate...))[0])
	if _, err := os.Stat(next); err == nil {
		t.Error("a new secret waits in a file")
	}
	a.exonode(rotate...)

	c.approve(requestsIn(a.asks("cluster", "rotate-node-key", "n1", "n3"))[0])
	rest := a.asks("cluster", "rotate-node-key", "--all")
	c.contains(rest, "rotated", "run `exonode cluster rotate-node-key n2`")
	c.approve(requestsIn(rest)[0])
	a.exonode("cluster", "rotate-node-key", "n2")
	if open := a.exonode("permit", "list") + a.exonode("request", "list"); strings.Contains(open, "cluster.") {
		t.Errorf("something is still open:\n%s", open)
	}
}

// TestAmendWarnsIfNoOperatorCanAsk then follows the warning's advice.
func TestAmendWarnsIfNoOperatorCanAsk(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{Principals: true, Policy: []byte("environment: development\n")})
	c.as("operator", "grant", "revoke", "operator", "submitter")
	file := filepath.Join(t.TempDir(), "policy.yaml")
	must(t, os.WriteFile(file, []byte(protectsRotations), 0o600))
	c.contains(c.as("operator", "policy", "amend", file, "--reason", "to protect rotations", "--yes"),
		"under the new policy, no operator can ask to rotate a node's keys", "grant add NAME submitter --scope workspace=exonode")
	c.as("operator", "grant", "add", "operator", "submitter", "--scope", "workspace=exonode")
	out, _ := c.commandAs("operator", "cluster", "rotate-node-key", "n1").CombinedOutput()
	c.contains(string(out), "requires 1 approval")
}

// requestsIn returns the requests that a command's output names.
func requestsIn(output string) (requests []string) {
	for _, m := range regexp.MustCompile(`: request (\d+)`).FindAllStringSubmatch(output, -1) {
		requests = append(requests, m[1])
	}
	return slices.Compact(requests)
}

func (c *cluster) approve(request string) {
	c.t.Helper()
	c.as("approver", "request", "approve", request, "--yes", "--key-file", filepath.Join(c.Credentials(), "approver.key"))
}
