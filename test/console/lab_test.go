package console

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/test/kit/processes"
)

// dev runs `exonode dev` until the test ends. Its Lab only knows the directory and the addresses.
func dev(t *testing.T, cfg lab.Config) *cluster {
	t.Helper()
	cfg.Principals = true
	l := processes.New(t, cfg) // it keeps other tests from its ports
	c := &cluster{l, t}
	cmd := c.command("", "dev", "--data-dir", l.Dir())
	cmd.Env = append(lab.Environment(), "TMPDIR="+t.TempDir()) // hides it from the user's own `exonode chaos`
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	out, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // it reports the interruption
	if _, err := out.Read(make([]byte, 1)); err != nil {
		t.Fatalf("dev has ended: %v", err)
	}
	return c
}

type point struct{ X, Y float64 }

// place returns the centre of a node on the map.
func (p *page) place(name string) (at point) {
	p.t.Helper()
	p.eval(&at, `(() => {
		const box = [...document.querySelectorAll(".map .node")].find((n) => n.querySelector(".name")?.textContent == %s).querySelector("circle").getBoundingClientRect();
		return {x: box.x + box.width / 2, y: box.y + box.height / 2};
	})()`, name)
	return at
}

// stroke presses the mouse button at one point, and moves to another. It returns a function that releases the button.
func (p *page) stroke(from, to point) (release func()) {
	p.t.Helper()
	mouse := func(kind input.MouseType, at point) chromedp.Action {
		return input.DispatchMouseEvent(kind, at.X, at.Y).WithButton(input.Left).WithButtons(1).WithClickCount(1)
	}
	p.do(mouse(input.MousePressed, from), mouse(input.MouseMoved, halfway(from, to)), mouse(input.MouseMoved, to))
	return func() { p.t.Helper(); p.do(mouse(input.MouseReleased, to)) }
}

func halfway(a, b point) point { return point{(a.X + b.X) / 2, (a.Y + b.Y) / 2} }

// enter focuses a control by its label, and presses Enter.
func (p *page) enter(label string) {
	p.t.Helper()
	p.until(`window.target = [...document.querySelectorAll("button, [tabindex='0']")].find((e) => (e.ariaLabel ?? e.textContent) == %s)`, label)
	p.eval(nil, `target.focus()`)
	p.press(kb.Enter)
}

// whole waits until the lab has no faults and all nodes follow one leader, and returns its name.
func (p *page) whole() string {
	p.t.Helper()
	var title string
	p.until(`(window.title = document.querySelector("h1")?.textContent ?? "").endsWith("nothing is broken.")`)
	p.eval(&title, `title`)
	return strings.Fields(title)[0]
}

// counted is JavaScript for a number in the table of probe writes. It takes the row, and a word in the column's heading.
const counted = `((row, word, rows = [...document.querySelectorAll(".sides tr")].map((r) => [...r.cells].map((c) => c.textContent))) =>
	+rows.find((r) => r[0] == row)?.[rows[0].findIndex((c) => c.includes(word))]?.replace(",", ""))(%s, %s)`

func TestLab(t *testing.T) {
	t.Parallel()
	c := dev(t, lab.Config{Nodes: 3})
	p := c.open("", "lab")
	p.whole()
	p.looks("lab-idle")
	p.click("Start writing")
	p.until(counted+` > 20`, "Acknowledged", "all")

	// Cut off the leader by keyboard. The other side continues.
	leader := p.whole()
	others := slices.DeleteFunc([]string{"n1", "n2", "n3"}, func(n string) bool { return n == leader })
	p.enter("Choose " + leader)
	p.enter("Cut " + leader + " from " + strings.Join(others, " and "))
	p.sees("Cut in two. "+strings.Join(others, " and ")+" continue.", leader+" steps down", "is elected leader", "writes resume after",
		"exonode chaos partition "+leader+" "+strings.Join(others, ","))
	p.until(counted+` > 20 && `+counted+` > 5`, "Acknowledged", others[0], "Refused", leader)
	var acknowledged int
	p.eval(&acknowledged, counted, "Acknowledged", leader)
	if acknowledged != 0 {
		t.Errorf("%s acknowledged %d writes while it was cut off", leader, acknowledged)
	}
	p.looks("lab-split")
	p.click("Heal all")
	p.whole()

	// Draw a line, and heal only that fault.
	n1, n2, n3 := p.place("n1"), p.place("n2"), p.place("n3")
	release := p.stroke(halfway(n3, n1), halfway(n3, n2))
	p.sees("Release to cut n3 from n1 and n2.")
	release()
	p.sees("Cut in two. n1 and n2 continue.")
	p.click("Shift clock")
	p.click("Shift the clock of n2")
	p.click("Heal: n3 | n1 and n2: cut from each other")
	p.sees("leads, and writes continue.", "clock +1h")

	// Cut links.
	p.click("Break app link")
	p.click("Break the application's link to n1")
	p.sees("Your application can't reach n1.", "app cut off")
	p.click("Cut the link between n1 and n3")
	p.sees("n1 | n3: cut from each other")
	p.click("Cut a link")
	p.fill("Direction", "one")
	p.click("Cut what n2 sends to n1")
	p.sees("what n2 sends does not reach n1", "exonode chaos oneway n2 n1")
	p.click("Slow disk")
	p.click("Slow the disk of n3")
	p.sees("the disk of n3 is 200ms slower")
	p.looks("lab-links")
	p.click("Heal all")
	p.whole()

	// Kill the node that served the page, and pause the one that it uses next.
	p.click("Kill")
	p.click("Kill n1")
	p.sees("n1 is down. n2 and n3 continue.")
	p.until(`window.next = /Connected to (n[23])/.exec(document.body.innerText)?.[1]`)
	var next string
	p.eval(&next, `next`)
	p.click("Pause")
	p.click("Pause " + next)
	p.sees("Writes have stopped.", next+" paused")
	p.looks("lab-stopped")

	// The last node heals by itself, since the page needs one.
	p.click("Pause " + map[string]string{"n2": "n3", "n3": "n2"}[next] + " for 5 s")
	p.until(`/healed: n. paused/.test(document.body.innerText)`)
	p.click("Heal all")
	p.whole()

	p.click("Stop writing")
	p.sees("Start writing")
	p.until(`/\b0 acknowledged writes lost\s+[1-9][\d,]+ found in the chain, 0 still/.test(document.body.innerText)`)
	if notice := p.text(".notice"); notice != "" {
		t.Errorf("the page reports: %s", notice)
	}
	if file := p.download("Save as scenario"); strings.Count(file, "do:") != 10 || !strings.Contains(file, `do: "oneway n2 n1"`) || !strings.Contains(file, ", leader: n") {
		t.Errorf("the scenario doesn't have the session's ten faults:\n%s", file)
	}
}

// The page shows faults from a shell, only operators may break the cluster, and
// `chaos run` plays the saved session.
func TestLabOfFive(t *testing.T) {
	t.Parallel()
	c := dev(t, lab.Config{Nodes: 5, Environment: "production"})
	p := c.open("operator", "lab")
	p.whole()
	p.click("Start writing")
	p.until(counted+` > 20`, "Acknowledged", "all")
	c.run("", "chaos", "--dir", c.Dir(), "partition", "n1,n2", "n3,n4,n5")
	p.sees("Cut in two. n3, n4 and n5 continue.", "exonode chaos partition n1,n2 n3,n4,n5", "Measured: none of ")
	p.until(counted+` > 5 && /\b0 acknowledged writes lost\s+[1-9]/.test(document.body.innerText)`, "Refused", "n1")
	file := filepath.Join(t.TempDir(), "session.yaml")
	must(t, os.WriteFile(file, []byte(p.download("Save as scenario")), 0o600))
	p.looks("lab-five")
	p.click("Heal all")
	p.whole()
	c.run("", "chaos", "--dir", c.Dir(), "isolate", "n1,n3")
	p.sees("Cut in three. n2, n4 and n5 continue.")
	p.looks("lab-three-sides")

	p.changeUser(c.token("auditor"), "lab")
	p.sees("To break the cluster, you need the role operator", "n1 and n3 cut from the others")
	p.until(`!document.querySelector(".map [role=button], .effects :enabled, .probes :enabled")`)
	p.looks("lab-reader")

	c.run("", "chaos", "--dir", c.Dir(), "down")
	if out := c.run("", "chaos", "run", file, "--report", file+".html"); !strings.Contains(out, "· 1 fault ·") {
		t.Errorf("the run lacks the partition:\n%s", out)
	}
}

// A running node repairs an entry in place. A killed one finds its damage when it starts.
func TestLabDamage(t *testing.T) {
	t.Parallel()
	p := dev(t, lab.Config{Nodes: 3}).open("", "lab")
	p.whole()
	p.click("Damage a file")
	p.click("Damage a file of n2")
	p.sees("damaged ledger/entries/0000000000000000.data of n2: flipped bit", "exonode chaos corrupt n2 'ledger/entries/*.data' --kind flip")
	p.sees("n2 is whole again")
	p.whole()

	p.click("Kill")
	p.click("Kill n3")
	p.sees("n3 is down.")
	p.click("Damage a file")
	p.fill("Damage", "ledger/db/MANIFEST-* cut")
	p.click("Damage a file of n3")
	p.sees("n3 is damaged", "of n3: cut the file")
	p.looks("lab-damage")
	p.click("Heal all")
	p.sees("n3 is whole")
	p.whole()
}

func TestLabDoubleClickAndSecondScenario(t *testing.T) {
	t.Parallel()
	p := dev(t, lab.Config{Nodes: 3}).open("", "lab")
	p.whole()
	p.click("Kill")
	p.doubleClick("Kill n3")
	p.sees("n3 is down.", "The scenario has 1 fault.")
	if n, notice := p.sentTo("/v1/lab/actions"), p.text(".bench"); n != 1 || strings.Contains(notice, "didn't work") {
		t.Errorf("the page has sent %d actions, and says:\n%s", n, notice)
	}
	p.click("Heal all")
	p.whole()
	p.click("Start a new scenario")
	p.sees("The scenario has 0 faults.")
	p.click("Slow disk")
	p.click("Slow the disk of n2")
	p.sees("The scenario has 1 fault.")
	if file := p.download("Save as scenario"); strings.Count(file, "do:") != 1 || strings.Contains(file, "kill") {
		t.Errorf("the second scenario is:\n%s", file)
	}
	p.looks("lab-second-scenario")
}

func TestLabUnderPolicy(t *testing.T) {
	t.Parallel()
	policy := "environment: production\nprotect: [{what: impulse.emit, approvals: 1, by: sre}]\nteams: {sre: [ann, bob]}\n"
	p := dev(t, lab.Config{Nodes: 1, Policy: []byte(policy), PolicyPrincipals: true}).open("", "lab")
	p.click("Start writing")
	p.sees("The cluster doesn't accept probe writes", "approv", "Start writing")
	p.looks("lab-policy")
}

func TestNoLab(t *testing.T) {
	t.Parallel()
	p := start(t, lab.Config{Nodes: 1}).open("", "lab")
	p.sees("This cluster has no lab")
}
