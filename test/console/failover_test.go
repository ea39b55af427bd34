package console

import "testing"

// changeDuringFailover sends a change, and holds all requests to its node until the page has switched to another one.
// If its argument is true, it then releases them. It returns the change's outcome.
const changeDuringFailover = `(async () => {
	const [{post}, {check, connected, session}] = await Promise.all([import("./api.js"), import("./session.js")]);
	await connected();
	const [real, slow, held] = [fetch, session.base, Promise.withResolvers()];
	window.fetch = async (url, options) => {
		const cancelled = new Promise((resolve) => options?.signal?.addEventListener("abort", resolve));
		if (String(url).startsWith(slow + "/")) await Promise.race([held.promise, cancelled]);
		return real(url, options);
	};
	const erasure = {selection: {subject: "customer/7"}, at_most: 1, reason: "ticket 12"};
	const outcome = post("/v1/erasures", erasure).then(() => "answered", (error) => error.code);
	while (session.base === slow) await check();
	if (%s) held.resolve();
	return outcome.finally(() => window.fetch = real);
})()`

// TestChangeDuringFailover checks that a slow node can still answer a change, and that a silent one is given up.
func TestChangeDuringFailover(t *testing.T) {
	t.Parallel()
	o := openShop(t, "environment: development\n", "operator", "policy")
	o.submitViews("shop", 1)
	p := o.p
	p.sees("policy took effect")
	var outcome string
	p.eval(&outcome, changeDuringFailover, true)
	if outcome != "answered" {
		t.Errorf("with a slow node, the outcome is %q", outcome)
	}
	p.eval(&outcome, changeDuringFailover, false)
	if outcome != "unknown_outcome" {
		t.Errorf("with a silent node, the outcome is %q", outcome)
	}
}
