package e2e

import (
	"testing"

	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/chaos/lab"
)

func TestAdviceNodeDown(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{Nodes: 4})
	c.kill("n2")
	a := c.advice(health.CodeNodeDown)
	a.says("n2 does not answer", "Start it")
	c.start("n2")
	a.resolved()

	c.kill("n4")
	a = c.advice(health.CodeNodeDown)
	a.says("n4 does not answer", "If you don't want a replacement")
	a.confirm("exonode cluster remove")
	a.resolved()
}
