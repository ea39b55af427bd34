package console

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/chaos/lab"
)

// TestOverview compares the page with `exonode status` while nodes fail.
func TestOverview(t *testing.T) {
	t.Parallel()
	c := start(t, lab.Config{Principals: true})
	p := c.open("operator", "overview")
	agrees := func(state string) {
		t.Helper()
		p.sees(state)
		var status struct{ Health health.Report }
		out, _ := c.command("operator", "status", "-o", "json").Output() // the exit status is the state
		must(t, json.Unmarshal(out, &status))
		p.sees(status.Health.Summary)
		for _, problem := range status.Health.Items {
			p.until(`document.querySelector(".problems").innerText.toLowerCase().includes(%s.toLowerCase())`, problem.Text)
			p.until(`document.querySelector(".problems").innerText.includes(%s)`, string(problem.Code))
		}
	}
	agrees("The cluster is healthy. It keeps working if a node fails")
	p.sees("with 3 of 3 voters", "cosigned by", "revision 1")
	p.until(`document.querySelectorAll(".map .node").length == 3 && document.querySelectorAll(".map .link.feeds").length == 2`)
	c.orders(500)
	p.until(`[...document.querySelectorAll(".chart")].filter((c) => /at most [1-9]/.test(c.ariaLabel)).length == 2`)
	p.sees("MiB Raft", "growth not known yet")
	p.looks("overview")

	// The headline follows a disk that fills, and a survey that fails.
	p.eval(nil, `window.real = fetch; window.fetch = (url, o) => real(url, url.endsWith("/v1/health") ? {...o, body: change(o.body)} : o);
		window.change = (body) => body.replaceAll('"diskFree"', '"diskFullIn":"19000s","diskFree"'); 0`)
	p.sees("full in 5 hours", "The cluster works but needs attention")
	p.looks("overview-filling")
	p.eval(nil, `change = () => "broken"; 0`)
	p.sees("The cluster's state is unknown")
	p.eval(nil, `fetch = real; 0`)

	must(t, c.Kill("n3"))
	agrees("it stops if another node fails")
	p.sees("n3 does not answer", "Start it")
	if strings.Contains(p.text(".problems"), "cluster remove") {
		t.Error("the removal isn't folded")
	}
	p.until(`document.querySelectorAll(".map .node.down").length == 1 && document.querySelectorAll(".map .link.off").length == 2`)
	p.looks("overview-degraded")
	p.click("If that is impossible")
	p.sees("exonode cluster remove ")

	must(t, c.Kill("n1"))
	agrees("The cluster is down: 1 of its 3 voters")
	p.sees("n2 has no leader", "The cluster has no leader")
	p.looks("overview-down")
}

// TestOverviewOfALostSite loses the three voters of five members.
func TestOverviewOfALostSite(t *testing.T) {
	t.Parallel()
	c := start(t, lab.Config{})
	for range 2 {
		n, err := c.AddStandby()
		must(t, err)
		must(t, c.Start(n.Name))
	}
	p := newPage(t)
	p.visit(address(c.Addrs()[3], "", "overview"))
	p.until(`document.querySelectorAll(".map .node").length == 5`)
	must(t, c.Kill("n2"))
	p.sees("n2 does not answer", "Start it")
	p.looks("overview-one-of-five")

	must(t, c.Kill("n1"))
	must(t, c.Kill("n3"))
	p.sees("The cluster is down: 0 of its 3 voters", "do not answer", "Start them")
	p.until(`document.querySelectorAll(".problems > li:is(.failure, .warning)").length == 1`)
	p.click("If that is impossible")
	p.sees("let the standby take over")
	p.looks("overview-lost-site")
}
