package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/faults"
	"github.com/exonode/exonode/node"
)

// These callers act for acme.
const (
	// customer has several roles in the workspace acme.
	customer = "cleo"
	// customersApprover has what init gives the members of acme's team.
	customersApprover = "ann"
	anonymous         = ""
)

// sharedPerson is in events of both customers.
const sharedPerson = "user/7"

// lastKind is the kind of acme's last event, and the subject of its last request. Watches end at it.
const lastKind = "test.end"

// plantedMarkers are in the policy, the destinations and the chain.
var plantedMarkers = strings.Fields(`
	private-actor private-arguments private-case private-condition private-denial private-deputy private-destination
	private-directory private-erased private-erasure private-hold private-id private-kind private-list private-location
	private-member private-payload private-person private-redaction private-rejection private-request private-retained
	private-rule private-session private-single private-source private-subject private-team private-token private-workspace`)

const markedPolicy = `
environment: development
kinds: {shop.*: {risk: low}, test.*: {risk: low}, private-kind.*: {risk: low}}
teams: {acme: [ann, amy], private-team: [private-member, private-deputy]}
protect:
  - {what: "acme/*", if: "event.kind == 'shop.pay'", by: acme}
  - {what: private-workspace/shop.pay, if: "to != 'private-condition'", by: private-team}
  - {what: private-workspace/shop.drop, deny: private-denial}
retain:
  - {what: shop.log, for: 1 minute}
  - {what: private-workspace/private-retained.*, for: 7 years}
rules:
  - {id: private-rule.watch, branch: judicial, severity: blocking, shadow: true, when: "workspace == 'private-workspace'"}
`

const markedDestinations = `
acme: {directory: acme-siem, filter: {workspace: acme}, redactions: true}
private-destination: {directory: private-directory, filter: {workspace: private-workspace}}
`

// markedCluster is one node with two customers: acme, and one whose data has markers.
type markedCluster struct {
	dir  string
	node *node.Node
	// sequences has the entries that aren't routine.
	sequences []uint64
}

func startMarkedCluster(t *testing.T) *markedCluster {
	c := &markedCluster{dir: t.TempDir()}
	t.Setenv("HOME", c.dir)
	t.Setenv("XDG_CONFIG_HOME", c.dir)
	c.start(t)
	c.addPeople(t)
	c.addEvents(t)
	c.addErasures(t) // they lie between acme's events and their erasure
	c.addRequests(t)
	c.must(t, "operator", "hold add --workspace private-workspace --kind shop.pay --id private-hold --reason private-case --yes")
	c.must(t, "operator", "hold add --workspace private-workspace --subject private-subject --kind shop.note --id private-list --reason private-case --yes")
	backup := api.BackupReport{Location: "/backups/private-location", EverySeconds: 3600}
	if err := c.connect(t, "auditor", "").DescribeBackup(t.Context(), backup); err != nil {
		t.Fatal(err)
	}
	c.expireLogs(t)
	c.must(t, "submitter", "submit --workspace acme --kind "+lastKind+" --wait final")
	for e, err := range c.connect(t, "auditor", "").List(t.Context(), client.ListQuery{}) {
		if err != nil {
			t.Fatal(err)
		}
		if !isRoutineKind(e.Header.Kind) {
			c.sequences = append(c.sequences, e.Sequence)
		}
	}
	return c
}

func isRoutineKind(kind string) bool {
	return strings.HasPrefix(kind, "boot.") && kind != "boot.config" || kind == catalog.KindChainCheckpoint
}

// start runs init and serve with their defaults. The node has only one change: the test can set its clock.
func (c *markedCluster) start(t *testing.T) {
	in := func(name string) string { return filepath.Join(c.dir, name) }
	for name, text := range map[string]string{"policy.yaml": markedPolicy, "forward.yaml": markedDestinations} {
		if err := os.WriteFile(in(name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"acme-siem", "private-directory"} {
		if err := os.Mkdir(in(name), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	var said bytes.Buffer
	args := []string{"init", "--policy", in("policy.yaml"), "--out", in("cluster.json"), "--credentials", in("credentials")}
	if run(t.Context(), args, strings.NewReader(""), &said, &said) != cli.ExitOK {
		t.Fatalf("init: %s", &said)
	}
	opened := make(chan *node.Node, 1)
	app := newApp(nil, io.Discard, t.Output())
	app.NewNode = func(cfg node.Config) (*node.Node, error) {
		cfg.Chaos = true
		cfg.Platform.Without.Clocks = true // otherwise, the leader doubts a new time for a minute
		n, err := node.New(cfg)
		if err == nil {
			opened <- n
		}
		return n, err
	}
	exited := make(chan struct{})
	t.Cleanup(func() { <-exited })
	go func() {
		defer close(exited)
		app.Run(t.Context(), []string{
			"serve", "--cluster", in("cluster.json"), "--data-dir", in("n1"), "--forward", in("forward.yaml"), "--bootstrap-expect", "1",
			"--api-listen", "127.0.0.1:0", "--peer-listen", "127.0.0.1:0", "--gossip-listen", "127.0.0.1:0", "--timing", "loopback",
			"--log-level", "error",
		})
	}()
	select {
	case c.node = <-opened:
	case <-exited:
		t.Fatal("the node didn't start")
	}
	c.must(t, "operator", "ready --wait")
}

func (c *markedCluster) addPeople(t *testing.T) {
	for _, role := range []string{"reader", "submitter", "auditor", "operator"} {
		c.must(t, "operator", "grant add "+customer+" "+role+" --scope workspace=acme")
	}
	c.must(t, "operator", "token issue "+customer+" --out "+c.file(customer, ".token"))
	c.must(t, "operator", "grant add private-person reader --scope workspace=private-workspace")
	c.must(t, "operator", "token issue private-person --name private-token --out "+c.file("private-person", ".token"))
}

func (c *markedCluster) addEvents(t *testing.T) {
	const (
		own   = "submit --source shop --workspace acme "
		other = "submit --source private-source --workspace private-workspace "
	)
	for _, line := range []string{
		own + `--kind shop.log --data {}`,
		other + `--kind shop.log --data {}`,
		own + `--kind shop.note --subject order/1 --data {"note":"` + ownMarker + `"}`,
		own + `--kind shop.note --subject order/2 --actor ` + sharedPerson + ` --data {}`,
		other + `--kind private-kind.note --id private-id --subject private-subject --actor ` + sharedPerson + ` --data {"note":"private-payload"}`,
		other + `--kind shop.note --subject private-subject --actor private-actor --data {}`,
	} {
		c.must(t, "submitter", line)
	}
	c.run(t, "submitter", other+"--kind shop.drop --data {}") // it is denied
	call := api.Call{
		Workspace: "private-workspace", Source: "private-source", Kind: "private-kind.run", Subject: "private-subject",
		Session: "private-session", Arguments: []byte(`{"command":"private-arguments"}`),
	}
	if _, err := c.connect(t, "submitter", "").Ask(t.Context(), call, 0); err != nil {
		t.Fatal(err)
	}
}

// addErasures erases events of both customers at once, by a selection and by their sequences.
func (c *markedCluster) addErasures(t *testing.T) {
	submitter := c.connect(t, "submitter", "")
	submit := func(workspace, subject string) string {
		ack, err := submitter.Append(t.Context(), chain.Event{
			Workspace: workspace, Source: "shop", Kind: "shop.note", Subject: subject, Payload: []byte("{}"),
			ID: workspace + "/" + subject, // it outlasts the erasure
		})
		if err != nil {
			t.Fatal(err)
		}
		return fmt.Sprint(ack.Sequence)
	}
	submit("acme", "user/8")
	submit("private-workspace", "user/8")
	c.must(t, "operator", "redact --subject user/8 --reason private-erasure --yes")
	c.must(t, "operator", "redact "+submit("acme", "")+" "+submit("private-workspace", "")+" --reason private-redaction --yes")
	c.must(t, "operator", "redact "+submit("private-workspace", "private-erased")+" --reason private-single --yes")
}

// addRequests gives each customer a request that its approver has ended, and one that waits.
func (c *markedCluster) addRequests(t *testing.T) {
	ask := func(flags string) string {
		_, said := c.run(t, "submitter", "submit --source shop --kind shop.pay "+flags)
		request := newRequest.FindSubmatch(said)
		if request == nil {
			t.Fatalf("no request: %s", said)
		}
		return string(request[1])
	}
	const other = `--workspace private-workspace --subject private-subject --data {"to":"private-request"}`
	c.must(t, "private-member", "request reject "+ask(other)+" --reason private-rejection --yes --key-file "+c.file("private-member", ".key"))
	c.must(t, customersApprover, "request approve "+ask("--workspace acme --data {}")+" --yes --key-file "+c.file(customersApprover, ".key"))
	ask(other)
	ask("--workspace acme --data {} --subject " + lastKind)
}

// expireLogs sets the clock forward, and waits for the sweep. That names the other customer's rule and holds.
func (c *markedCluster) expireLogs(t *testing.T) {
	later := faults.Plan{Clock: faults.Clock{Offset: faults.Duration(2 * time.Minute)}}
	if err := c.node.Faults().Apply(later); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for _, err := range c.connect(t, "auditor", "").Watch(ctx, client.WatchQuery{Filter: chain.Filter{Kind: chain.ExpireKind}}) {
		if err != nil {
			t.Fatalf("wait for a sweep: %v", err)
		}
		return
	}
}

func (c *markedCluster) file(principal, extension string) string {
	return filepath.Join(c.dir, "credentials", principal+extension)
}

func (c *markedCluster) token(principal string) string {
	return strings.TrimSpace(string(sure(os.ReadFile(c.file(principal, ".token")))))
}

// connect returns a principal's client. workspace may be "".
func (c *markedCluster) connect(t *testing.T, principal, workspace string) *client.Client {
	token := func(context.Context) (string, error) { return c.token(principal), nil }
	connected := sure(client.New(client.Config{Addresses: []string{c.node.APIAddr()}, Token: token, Workspace: workspace}))
	t.Cleanup(func() { _ = connected.Close() }) // the test is over
	return connected
}

// run runs a command as a principal, and returns all that it prints. The word EMPTY stands for an empty argument. A
// command that follows the chain is interrupted at lastKind.
func (c *markedCluster) run(t *testing.T, principal, line string) (status int, said []byte) {
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute) // a complete extract may wait for a minute
	defer cancel()
	args := []string{"--addr", c.node.APIAddr(), "--token-file", c.file(principal, ".token"), "--timeout", "1m"}
	for word := range strings.FieldsSeq(line) {
		args = append(args, strings.TrimSuffix(word, "EMPTY"))
	}
	out := &transcript{atEnd: func() {}}
	if strings.HasPrefix(line, "tail") || strings.HasPrefix(line, "request watch") {
		out.atEnd = cancel
	}
	status = run(ctx, args, strings.NewReader(""), out, out)
	if ctx.Err() == context.DeadlineExceeded {
		t.Fatalf("exonode %s doesn't end: %s", line, out.text)
	}
	return status, out.text
}

// must is like run, for a command that must succeed.
func (c *markedCluster) must(t *testing.T, principal, line string) []byte {
	t.Helper()
	status, said := c.run(t, principal, line)
	if status != cli.ExitOK {
		t.Fatalf("exonode %s: exit status %d: %s", line, status, said)
	}
	return said
}

// transcript keeps a command's output, and calls atEnd once that has lastKind.
type transcript struct {
	atEnd func()

	mu   sync.Mutex // guards text
	text []byte
}

func (w *transcript) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.text = append(w.text, p...)
	if bytes.Contains(w.text, []byte(lastKind)) {
		w.atEnd()
	}
	return len(p), nil
}
