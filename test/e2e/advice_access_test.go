package e2e

import (
	"fmt"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/internal/faults"
)

func TestAdviceAddressSilent(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{Nodes: 1})
	a := c.advice(health.CodeAddressSilent, c.addr("n1"), freeAddr(t))
	a.says("remove the address from --addr or EXONODE_ADDR")
	a.addrs = a.addrs[:1]
	a.resolved()
}

// TestAdviceClusterOpen serves an open cluster on all addresses of a network namespace that has only loopback.
func TestAdviceClusterOpen(t *testing.T) {
	t.Parallel()
	program := confined(t, "--net", "ip link set lo up")
	listen := []string{"--api-listen", "0.0.0.0:7482", "--api-open", "--api-insecure"}
	c := newCluster(t, lab.Config{Nodes: 1, NodeBinary: func(lab.Node) string { return program }, NodeArgs: func(lab.Node) []string { return listen }})
	a := &advice{c: c, addrs: []string{"127.0.0.1:7482"}}
	start := func() {
		must(t, c.Start("n1"))
		c.awaitConfinement("n1")
		pid, err := c.PID("n1")
		must(t, err)
		a.through = []string{"nsenter", "--target", fmt.Sprint(pid), "--user", "--net", "--preserve-credentials"}
	}
	start()
	a.advice(health.CodeClusterOpen)
	c.stop("n1")
	listen = append([]string{"--api-listen"}, a.command("--api-listen")...)
	start()
	a.resolved()
}

// TestAdviceTokensUnused lets 91 days pass on the node's clock.
func TestAdviceTokensUnused(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{Nodes: 1, Chaos: true, Principals: true})
	c.stop("n1")
	must(t, c.WritePlan("n1", faults.Plan{Clock: faults.Clock{Offset: faults.Duration(91 * 24 * time.Hour)}}))
	c.start("n1")
	c.appendOne("later")
	a := c.advice(health.CodeTokensUnused)
	a.run("exonode token list")
	for _, m := range regexp.MustCompile(`(\S+) \((\S+)\)`).FindAllStringSubmatch(a.Text, -1) {
		revoke := a.command("exonode token revoke", "ID", m[1])
		if a.shell(revoke...).Run() != nil { // it is a role's last holder
			a.run("exonode token issue", "PRINCIPAL", m[2], "FILE", filepath.Join(t.TempDir(), "token"))
			a.exonode(revoke...)
		}
	}
	a.resolved()
}
