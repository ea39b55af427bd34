package e2e

import (
	"testing"

	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/chaos/lab"
)

func TestAdviceStandby(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{})
	_, err := c.AddStandby()
	must(t, err)
	c.start("n4")
	c.kill("n4")
	a := c.advice(health.CodeStandbyBehind)
	a.says("the standby n4 does not answer", "erasures stay pending", "Start it")
	c.start("n4")
	a.resolved()

	c.kill("n4")
	a = c.advice(health.CodeStandbyBehind)
	a.confirm("exonode cluster remove")
	a.resolved()
}
