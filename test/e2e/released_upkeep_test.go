package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/node/datadir"
	"github.com/exonode/exonode/test/kit/processes"
)

// besideRelease is a cluster of release 0.4.0, whose nodes can run the current build instead.
type besideRelease struct {
	*cluster
	released string
	upgraded map[string]bool
	load     *load
}

// TestUpgradeFromReleaseWithUpkeep counts refusals, clears expired tokens and registers certificates beside a node of
// 0.4.0, under load. Then all nodes go back to that release with their new files, and forward again.
func TestUpgradeFromReleaseWithUpkeep(t *testing.T) {
	long(t)
	b := &besideRelease{released: processes.Released(t, "e94d53ec"), upgraded: make(map[string]bool)}
	b.cluster = startCluster(t, lab.Config{Binary: b.released, Principals: true, Chaos: true, Args: shortLogs, NodeBinary: b.program})
	b.load = b.startLoad("upkeep", 2)
	b.load.light.Store(true)
	b.addSender("shop", "1d")

	b.restart(true, "n1", "n2")
	b.registerCertificates()
	b.setClocks(32 * day)
	b.countRefusals()
	b.clearExpiredToken()

	b.restart(true, "n3")
	b.awaitNewFiles()
	b.releaseWorks()

	b.kill("n1") // the release must also read what a crash leaves
	b.restart(false, "n1", "n2", "n3")
	b.renewToken("shop", "30d")
	b.sends("shop")
	b.releaseWorks()
	b.scrub(b.released)

	b.restart(true, "n1", "n2", "n3")
	b.scrub(exonode)
	b.load.stop()
	b.load.check()
	b.checkIdentical()
	if copies, repairs := b.count(catalog.KindClusterCopy), b.count(catalog.KindClusterRepair); copies+repairs > 0 {
		t.Errorf("the chain records %d copies and %d repairs", copies, repairs)
	}
	b.checkDisks()
}

func (b *besideRelease) program(n lab.Node) string {
	if b.upgraded[n.Name] {
		return exonode
	}
	return b.released
}

// restart starts nodes with the current build or the release, one at a time.
func (b *besideRelease) restart(upgrade bool, names ...string) {
	b.t.Helper()
	for _, name := range names {
		if b.Running(name) {
			b.stop(name)
		}
		b.upgraded[name] = upgrade
		b.start(name)
		b.statusSays(name, 0)
		b.load.progress(20)
	}
}

// command prepares a program's command for one node.
func (b *besideRelease) command(program, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(b.ctx, program, append(args, "--addr", b.addr(name))...)
	cmd.Env = lab.Environment()
	return cmd
}

// run runs such a command, which must succeed, and returns its output.
func (b *besideRelease) run(program, name string, args ...string) string {
	b.t.Helper()
	out, err := b.command(program, name, args...).CombinedOutput()
	if err != nil {
		b.t.Fatalf("%s %s on %s: %v\n%s", program, strings.Join(args, " "), name, err, out)
	}
	return string(out)
}

// registerCertificates uses both programs and both builds. Only the new program and a new node pass the dates on.
func (b *besideRelease) registerCertificates() {
	const dated, undated = `until \d{4}-`, "while its certificate is"
	for _, way := range []struct{ name, program, node, valid string }{
		{"new-via-new", exonode, "n1", dated},
		{"new-via-old", exonode, "n3", undated},
		{"old-via-new", b.released, "n1", undated},
	} {
		file := filepath.Join(b.t.TempDir(), "certificate.pem")
		writeCertificate(b.t, file, file+".key")
		b.run(way.program, way.node, "token", "register", "submitter", file, "--name", way.name)
		list := func() *exec.Cmd { return b.command(exonode, "n2", "token", "list", "submitter") }
		b.awaitOutput("the certificate "+way.name, list, regexp.MustCompile(way.name+" +"+way.valid).MatchString)
		b.contains(b.run(exonode, "n3", "token", "list", "submitter"), way.name)
	}
}

// countRefusals checks that the status adds up the new nodes' refusals, although the leader can't report any.
func (b *besideRelease) countRefusals() {
	b.lead("n3")
	for _, addr := range b.Addrs() {
		b.isRefused("shop", "expired", "--addr", addr)
	}
	status := func() *exec.Cmd { return b.commandAs("operator", "status") }
	b.awaitOutput("two refusals", status, regexp.MustCompile(`refused 2 \w+.* from shop`).MatchString)
}

// clearExpiredToken waits until a new leader has let the token's deadline pass. The old node must drop the token too.
func (b *besideRelease) clearExpiredToken() {
	id := b.tokenID("shop")
	b.contains(b.run(b.released, "n3", "token", "list"), id)
	b.lead("n1")
	acts := 0
	listAfterAct := func() *exec.Cmd {
		acts++
		b.as("operator", "grant", "add", fmt.Sprint("reader", acts), "reader") // an act about people drops the token
		return b.command(b.released, "n3", "token", "list")
	}
	b.awaitOutput("the token to be cleared", listAfterAct, func(list string) bool { return !strings.Contains(list, id) })
	b.isRefused("shop", "unauthorized", "--addr", b.addr("n3"))
	for _, name := range []string{"n1", "n2"} {
		b.awaitFile(name, datadir.ExpiredFile, id)
		b.isRefused("shop", "expired", "--addr", b.addr(name))
	}
}

// awaitNewFiles waits until every node has saved what the release doesn't know. n3 must fetch that from its peers.
func (b *besideRelease) awaitNewFiles() {
	for _, name := range b.running() {
		b.awaitFile(name, datadir.ExpiredFile, b.tokenID("shop"))
		b.awaitFile(name, datadir.UndeliveredFile, "credential_expired")
		b.awaitFile(name, datadir.TokensFile, `"certificates"`)
	}
}

// awaitFile waits until a file in a node's data directory contains a text.
func (b *besideRelease) awaitFile(name, file, text string) {
	b.t.Helper()
	b.await(fmt.Sprintf("%s in %s of %s", text, file, name), func(context.Context) (bool, error) {
		content, err := os.ReadFile(filepath.Join(b.DataDir(name), file))
		return strings.Contains(string(content), text), err
	})
}

// releaseWorks runs the release's commands against each node.
func (b *besideRelease) releaseWorks() {
	for _, name := range b.running() {
		b.contains(b.run(b.released, name, "status"), "is healthy")
		b.contains(b.run(b.released, name, "token", "list"), "new-via-new", "new-via-old", "old-via-new")
		b.run(b.released, name, "verify")
	}
}

// scrub has all nodes check their files.
func (b *besideRelease) scrub(program string) {
	report := b.run(program, "n1", "cluster", "scrub")
	if strings.Count(report, "intact") != len(b.Nodes()) {
		b.t.Errorf("not every node is intact:\n%s", report)
	}
}
