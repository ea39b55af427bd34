package console

import (
	"flag"
	"os"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/emulation"

	"github.com/exonode/exonode/chaos/lab"
)

// This file has the rules that every page and dialog must keep. looks applies them to each one that a test reaches.

var axeFile = flag.String("axe", "", "check each page with this `file` of axe-core")

// runAxe lists the serious and critical findings. It turns on two rules that axe-core may leave off.
const runAxe = `axe.run({preload: false, resultTypes: ["violations"], ...%s}).then(({violations}) => violations
	.filter((v) => ["serious", "critical"].includes(v.impact) || v.id in %s)
	.flatMap((v) => v.nodes.slice(0, 3).map((n) => v.id + ": " + n.html.slice(0, 200) + " " + n.failureSummary)))`

var namedRules = map[string]map[string]bool{"link-in-text-block": {"enabled": true}, "label-content-name-mismatch": {"enabled": true}}

// otherWords lists the console's synonyms for payload, node and erased. Code, commands and payloads may have any word, and
// backups are deleted.
const otherWords = `(() => {
	const texts = document.createTreeWalker(document.querySelector("main"), NodeFilter.SHOW_TEXT);
	const found = [];
	while (texts.nextNode()) {
		const {data, parentElement} = texts.currentNode;
		if (parentElement.closest("code, pre, textarea, bdi, td.summary")) continue;
		const text = /backup/i.test(data) ? data.replace(/delet/g, "") : data;
		if (/(?<![\w./=-])(contents?|servers?|delet(e[sd]?|ing|ions?)|redact(s|ed|ing|ions?)?)(?![\w/=-]|\.\w)/i.test(text)) found.push("uses another word: " + data);
	}
	return found;
})()`

// unwarnedFields lists the text fields without the note of permanent.js, except those whose text never reaches the chain: searches,
// the first question of a dialog, a page's heading and wording, and the trusted keys.
const unwarnedFields = `[...document.querySelectorAll("textarea, input:not([type]), input[type=text]")]
	.filter((e) => e.checkVisibility() && !e.closest("[role=search], .question, .heading, .answer, .proof"))
	.filter((e) => !document.getElementById(e.getAttribute("aria-describedby"))?.checkVisibility())
	.map((e) => "doesn't say that the chain keeps its text: " + e.outerHTML)`

// brokenRules returns what is wrong with the page at its current size.
func (p *page) brokenRules() (faults []string) {
	p.t.Helper()
	p.eval(&faults, `location.pathname == "/ui/" ? [...`+otherWords+`, ...`+unwarnedFields+`] : []`)
	if *axeFile == "" {
		return faults
	}
	var loaded bool
	p.eval(&loaded, `Boolean(window.axe)`)
	if !loaded {
		source, err := os.ReadFile(*axeFile)
		must(p.t, err)
		p.eval(nil, string(source)+";0")
	}
	for _, run := range []struct {
		scheme  string
		options map[string]any
	}{
		{"dark", map[string]any{"runOnly": []string{"color-contrast", "link-in-text-block"}}},
		{"light", map[string]any{"rules": namedRules}},
	} {
		var found []string
		p.do(emulation.SetEmulatedMedia().WithFeatures([]*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: run.scheme}}))
		p.eval(&found, runAxe, run.options, namedRules)
		faults = append(faults, found...)
	}
	return faults
}

// TestRulesFindFaults plants one fault for each rule.
func TestRulesFindFaults(t *testing.T) {
	t.Parallel()
	p := start(t, lab.Config{Nodes: 1, Principals: true}).open("operator", "access")
	p.sees("Answer an access request")
	p.looks("access-empty")
	p.eval(nil, `import("./dom.js").then(({h}) => {
		const link = h("a", {href: "#events"}, "link");
		link.style.textDecoration = "none";
		const button = h("button", {"aria-label": "Save it"}, "Download");
		document.querySelector(".view").append(h("p", null, "The server has a long sentence with a ", link, " in it."), button, h("label", null, "Why", h("input")));
	})`)
	wanted := []string{"uses another word", "doesn't say that the chain keeps"}
	if *axeFile != "" {
		wanted = append(wanted, "link-in-text-block", "label-content-name-mismatch")
	}
	found := strings.Join(p.brokenRules(), "\n")
	for _, want := range wanted {
		if !strings.Contains(found, want) {
			t.Errorf("no finding has %q:\n%s", want, found)
		}
	}
}
