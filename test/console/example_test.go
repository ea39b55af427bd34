package console

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/exonode/exonode/chaos/lab"
)

// documents is examples/documents, with its cluster and a browser. With -shots, docs/img/application-log.png is
// example-guide-light.png.
type documents struct {
	*cluster
	p      *page
	dir    string
	server *exec.Cmd
	url    string
}

// restart kills the application's server, if it runs, and starts it with the files in dir.
func (d *documents) restart() {
	d.t.Helper()
	d.kill()
	d.server = exec.Command("node", "../../examples/documents/server.js")
	d.server.Env = append(lab.Environment(), "EXONODE_ADDR="+strings.Join(d.Addrs(), ","), "EXONODE_TLS_CA="+d.Access().CA, "HOST=", "PORT=0",
		"EXONODE_TOKEN_FILE="+filepath.Join(d.Credentials(), "submitter.token"), "DATA_FILE="+filepath.Join(d.dir, "data.json"))
	d.server.Stderr = d.t.Output()
	out, err := d.server.StdoutPipe()
	d.must(err)
	d.must(d.server.Start())
	line, err := bufio.NewReader(out).ReadString('\n')
	d.must(err)
	d.url = strings.TrimSpace(strings.TrimPrefix(line, "open "))
}

func (d *documents) kill() {
	if d.server != nil && d.server.Process != nil {
		_, _ = d.server.Process.Kill(), d.server.Wait() // Wait reports the signal
	}
}

func (d *documents) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

// write saves a file in dir, and returns its path.
func (d *documents) write(name, content string) string {
	d.t.Helper()
	d.must(os.WriteFile(filepath.Join(d.dir, name), []byte(content), 0o600))
	return filepath.Join(d.dir, name)
}

// exonode runs a command as a principal. If that opens a request, the approver approves it.
func (d *documents) exonode(who, approver string, args ...string) string {
	d.t.Helper()
	out, err := d.command(who, append(args, "--tls-ca", d.Access().CA)...).CombinedOutput()
	if m := regexp.MustCompile(`request (\d+) \(escalated`).FindSubmatch(out); m != nil {
		return d.exonode(approver, "", "request", "approve", string(m[1]), "--key-file", filepath.Join(d.Credentials(), approver+".key"))
	}
	if err != nil {
		d.t.Fatalf("exonode %q: %v\n%s", args, err, out)
	}
	return string(out)
}

func (d *documents) signIn(name string) {
	d.t.Helper()
	d.p.visit("about:blank")
	d.p.visit(d.url)
	d.p.eval(nil, `window.stale = true`)
	d.p.click(name)
	d.p.reloaded()
	d.p.sees("New document")
}

// create makes a document with the page's form.
func (d *documents) create(title string) {
	d.t.Helper()
	d.p.fill("New document", title)
	d.p.click("Create")
	d.p.until(`document.querySelector("#heading").textContent === %s && !document.querySelector("#title").value`, title)
}

// rows waits until the outbox is empty and the log shows n rows.
func (d *documents) rows(n int) {
	d.t.Helper()
	d.p.until(`document.querySelectorAll("tbody tr").length === %s && !document.body.innerText.includes("aren't in the log yet")`, n)
}

// post defines a function in the page, which calls the application and returns the status.
const post = `window.post = async (path, body) =>
	(await fetch("api/" + path, {method: "POST", headers: {"content-type": "application/json"}, body: JSON.stringify(body)})).status;`

func TestExampleApplication(t *testing.T) {
	c := start(t, lab.Config{Environment: "production", Principals: true, Tokens: true, TLS: true, Env: []string{"EXONODE_EAGER_TALLIES=true"}})
	d := &documents{cluster: c, p: newPage(t), dir: t.TempDir()}
	p := d.p
	t.Cleanup(d.kill)
	install := exec.Command("npm", "install", "--offline", "--no-audit", "--no-update-notifier", "--prefix", "../../examples/documents")
	install.Stderr = t.Output()
	d.must(install.Run())
	d.exonode("operator", "approver", "catalog", "register", "session.create")
	d.exonode("operator", "approver", "catalog", "register", "document.*")
	d.restart()
	p.visit(d.url + "/#log")
	p.sees("only a demo", "Priya Nair")
	p.looks("example-sign-in")

	// Acme's users work, and one of them is erased.
	d.signIn("Maria Keller")
	d.create("Offsite agenda")
	d.create("Budget 2027")
	d.signIn("Tom Okafor")
	d.create("Hiring plan")
	p.click("Budget 2027")
	p.until(`document.querySelector("#heading").textContent === "Budget 2027"`)
	p.fill("Text", "Travel stays flat. Two more engineers from March.")
	p.click("Save text")
	p.sees("Saved.")
	p.fill("Assigned to", "usr_4Tz8Wd")
	p.sees("Saved.")
	p.looks("example-documents")
	p.click("Audit log")
	d.rows(8)
	approved := d.exonode("operator", "approver", "redact", "--actor", "usr_7Hq2Lm", "--others", "include", "--reason", "erasure request 7", "--yes")
	erasure := regexp.MustCompile(`--erasure (\d+)`).FindStringSubmatch(approved)
	d.exonode("operator", "", "redact", "--erasure", erasure[1]) // waits for its end
	p.fill("User", "usr_7Hq2Lm")
	d.rows(3)
	p.fill("User", "")
	d.rows(8)
	p.sees("Details erased", "Budget 2027, to Tom Okafor")
	p.looks("example-log")
	p.eval(nil, `document.activeElement.blur()`)
	p.do(chromedp.EmulateViewport(1080, 610))
	p.shoot("example-guide")
	var budget string
	p.eval(&budget, `[...document.querySelectorAll("option")].find((o) => o.text === "Budget 2027").value`)
	p.fill("Document", budget)
	d.rows(4)

	// Globex's ID differs from Acme's only in case. Its user gets nothing of Acme's, whatever the request says.
	const markup = `<img src=x onerror="throw 1"> & co`
	d.signIn("Priya Nair")
	d.create(markup)
	p.click("Audit log")
	d.rows(2)
	p.until(`document.querySelector("tbody").innerText.includes(%s)`, markup)
	for _, path := range []string{"overview?", "log?", "log?user=usr_4Tz8Wd", "log?document=" + budget, "extract?"} {
		var answer string
		p.eval(&answer, `fetch(%s).then(async (r) => r.status + await r.text())`, "api/"+path+"&workspace=c-org_2.nx.ab.c9&customer=org_2NxAbC9")
		if !strings.HasPrefix(answer, "200") || regexp.MustCompile(`Budget|usr_4Tz8Wd|exo_`).MatchString(answer) {
			t.Errorf("%s: %s", path, answer)
		}
	}
	var status int
	p.eval(&status, post+`post("view", {id: %s})`, budget)
	if status != 404 {
		t.Errorf("Acme's document has the status %d", status)
	}

	// The application uses the first node, which dies while events are recorded.
	p.eval(nil, `window.createAll = async (from, to) => {
		for (let i = from; i < to; i++) await post("create", {title: "Load " + i});
	}; createAll(0, 10).then(() => void (window.rest = createAll(10, 30)))`)
	d.must(c.Kill("n1"))
	p.eval(nil, `rest`)
	p.fill("User", "")
	d.rows(20)

	// Then the cluster is down, and the application dies with a full outbox. It dies again before it notes any delivery.
	d.must(c.Kill("n2"))
	p.eval(nil, `createAll(30, 35)`)
	d.kill()
	saved, err := os.ReadFile(filepath.Join(d.dir, "data.json"))
	d.must(err)
	d.must(c.Start("n1"))
	for _, user := range []string{"Jonas Berg", "Priya Nair"} {
		d.kill()
		d.write("data.json", string(saved))
		d.restart()
		d.signIn(user)
		p.click("Audit log")
		d.rows(map[string]int{"Jonas Berg": 1, "Priya Nair": 20}[user])
	}
	p.click("Older entries")
	d.rows(38) // two sign-ins, and 36 documents
	var want []string
	for i := 34; i >= 0; i-- {
		want = append(want, fmt.Sprint("Load ", i))
	}
	if got := regexp.MustCompile(`Load \d+`).FindAllString(p.text("tbody"), -1); !slices.Equal(got, want) {
		t.Errorf("the log has %q", got)
	}

	// The extract verifies, unless it was changed.
	p.click("Verify")
	extract := p.download("Download extract")
	choose := func(field, name, content string) {
		p.do(chromedp.SetUploadFiles(field, []string{d.write(name, content)}))
	}
	choose("#trust", "trust.txt", d.exonode("submitter", "", "trust", "export"))
	choose("#extract", "log.jsonl", extract)
	p.sees("Verified.", "is genuine and complete up to", "It has 38 events")
	// Genuine extracts fail too, if they are another customer's, or don't prove that they are complete.
	for name, flags := range map[string][]string{
		"acme.jsonl": {"--workspace=c-org_2.nx.ab.c9", "--complete"},
		"part.jsonl": {"--workspace=c-org_2n.xa.bc9", "--kind=document.create"},
	} {
		file := filepath.Join(d.dir, name)
		d.exonode("submitter", "", append([]string{"export", "--out", file}, flags...)...)
		p.do(chromedp.SetUploadFiles("#extract", []string{file}))
		p.sees("Not verified.")
		choose("#extract", "log.jsonl", extract)
		p.sees("Verified.")
	}
	choose("#extract", "changed.jsonl", strings.Replace(extract, "Load 7", "Load 8", 1))
	p.sees("Not verified.")
	p.looks("example-changed")
	choose("#previous", "log.jsonl", extract)
	p.eval(nil, post+`post("create", {title: "Later"})`)
	p.click("Audit log")
	p.until(`document.querySelector("tbody").innerText.includes("Later")`)
	p.click("Verify")
	choose("#extract", "next.jsonl", p.download("Download extract"))
	p.sees("It has 1 new event since your last check")
	p.looks("example-verified")
}
