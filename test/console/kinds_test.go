package console

import (
	"testing"

	"github.com/exonode/exonode/chaos/lab"
)

// TestKindsInUse checks that unused built-in kinds appear only on request.
func TestKindsInUse(t *testing.T) {
	t.Parallel()
	c := start(t, lab.Config{Nodes: 1, Principals: true})
	c.run("operator", "catalog", "register", "invoice.void", "--gate", "tool.execute")
	p := c.open("auditor", "events")
	const suggested = `[...target.list.options].some((option) => option.value == %s)`
	p.fill("Kind", "")
	p.until(suggested+` && !`+suggested, "invoice.void", "tool.execute")
	p.fill("Kind", "tool.")
	p.until(suggested, "tool.execute")

	const listed = `[...document.querySelectorAll(".kinds code")].some((e) => e.checkVisibility() && e.textContent == %s)`
	p.show("policy/tool.execute")
	p.until(listed+` && !`+listed, "invoice.void", "tool.execute")
	p.looks("policy-kinds")
	p.click("Other built-in kinds")
	p.until(listed, "tool.execute")

	c.run("submitter", "submit", "--kind", "tool.execute", "--data", `{"tool": "deploy", "args_hash": "00", "agent_id": "a1"}`)
	p.show("events")
	p.fill("Kind", "")
	p.until(suggested+` && !`+suggested, "tool.execute", "agent.spawn")
	p.show("policy/tool.execute")
	p.until(listed+` && `+listed, "invoice.void", "tool.execute")

	// A caller who may not read entries can't know which kinds are used, and sees all.
	c.run("submitter", "grant", "revoke", "submitter", "reader")
	p.changeUser(c.token("submitter"), "policy/tool.execute")
	p.until(listed+` && !document.querySelector(".policy aside details")`, "app.install")
}
