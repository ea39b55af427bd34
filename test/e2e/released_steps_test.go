package e2e

import (
	"crypto/rand"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/test/kit/processes"
)

// provider is a cluster that 0.4.0 has founded. Its customer may read only the workspace acme, and has the file first.txt.
type provider struct {
	*cluster
	released string
	// programs says what each node starts with.
	programs map[string]string
	// files is the directory in which commands run.
	files string
}

const asCustomer = " --token-file customer.token"

func startProvider(t *testing.T) *provider {
	released := processes.Released(t, "e94d53ec")
	p := &provider{released: released, files: t.TempDir()}
	p.programs = map[string]string{"n1": released, "n2": released, "n3": released}
	p.cluster = startCluster(t, lab.Config{Binary: released, Principals: true, NodeBinary: func(n lab.Node) string { return p.programs[n.Name] }})
	p.policyAt("n1", 3)
	p.ask(released, "grant add sam reader --scope workspace=acme")
	p.ask(released, "token issue sam --out customer.token")
	p.ask(released, "trust export --out first.txt"+asCustomer)
	return p
}

// run runs a command line, checks its exit status, and returns its output.
func (p *provider) run(status int, program, line string) string {
	p.t.Helper()
	cmd := exec.CommandContext(p.ctx, program, strings.Fields(line)...)
	cmd.Env = lab.Environment()
	cmd.Dir = p.files
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil || cmd.ProcessState.ExitCode() != status {
		p.t.Fatalf("%s %s: %v, want status %d\n%s", filepath.Base(program), line, err, status, out)
	}
	return string(out)
}

// ask runs a command that calls the oldest running node, and must succeed.
func (p *provider) ask(program, line string) string {
	p.t.Helper()
	return p.run(0, program, line+" --addr "+p.addr(p.running()[0]))
}

// restart starts a node with another program.
func (p *provider) restart(name, program string) {
	p.t.Helper()
	p.stop(name)
	p.programs[name] = program
	p.start(name)
}

// replace adds a voter that runs a program, and then removes an old one.
func (p *provider) replace(old, program string) {
	p.t.Helper()
	n, err := p.Add()
	must(p.t, err)
	p.programs[n.Name] = program
	p.client = p.newClient(0)
	p.start(n.Name)
	p.ids[n.Name] = p.status(n.Name).NodeID
	p.promoted(n.Name, p.ids[n.Name])
	p.policyAt(n.Name, 4)
	p.lead(n.Name)
	p.stop(old)
	p.ask(program, "cluster remove --yes "+old)
	p.gone(old, p.ids[old])
	p.policyAt(n.Name, 3)
}

// rotateLogKey rotates the key under a leader. The command returns once the change is confirmed.
func (p *provider) rotateLogKey(leader string) {
	p.t.Helper()
	const stepPatience = 10 * time.Second // as in node/checkpoints
	p.lead(leader)
	p.appendOne(rand.Text()) // waits until the new leader serves
	began := time.Now()
	p.ask(p.programs[leader], "cluster rotate-log-key")
	if took := time.Since(began); took >= stepPatience {
		p.t.Errorf("under %s, the rotation has stalled for %v", leader, took)
	}
}

// order records an event of the customer, who keeps its receipt in a file.
func (p *provider) order(program, receipt string) {
	p.t.Helper()
	event := testEvent("shop", 0)
	event.Workspace = "acme"
	event.ID = receipt
	ack, err := p.client.Append(p.ctx, event)
	must(p.t, err)
	p.ask(program, fmt.Sprint("receipt ", ack.Sequence, " --out ", receipt, asCustomer))
}

// checkFirstFile checks that the customer's first file verifies an extract with steps, and leads to followed.txt.
func (p *provider) checkFirstFile() {
	p.t.Helper()
	p.ask(exonode, "export --workspace acme --steps --out steps.jsonl"+asCustomer)
	p.contains(p.run(0, exonode, "verify --file steps.jsonl --trust first.txt"), "that the previous keys have signed")
	p.contains(p.ask(exonode, "trust follow --trust first.txt --out followed.txt"+asCustomer), "the step at")
}

// TestUpgradeFromReleaseWithSteps changes keys before, during and after an upgrade from 0.4.0. The customer's first trust file
// must outlast all of them, and 0.4.0 must ignore the steps.
func TestUpgradeFromReleaseWithSteps(t *testing.T) {
	long(t)
	p := startProvider(t)
	p.order(p.released, "first.proof")
	p.replace("n3", p.released)
	p.rotateLogKey("n1")

	p.restart("n1", exonode)
	p.rotateLogKey("n1") // too few voters can sign a step
	p.rotateLogKey("n2") // the leader asks for none
	p.restart("n2", exonode)
	p.rotateLogKey("n2") // a quorum signs it, and n4 runs 0.4.0
	p.restart("n4", exonode)

	p.replace("n1", exonode)
	p.replace("n2", exonode)
	p.ask(exonode, "cluster rotate-node-key --all")
	p.rotateLogKey("n5")
	p.order(exonode, "last.proof")
	p.checkFirstFile()
	p.run(1, exonode, "receipt verify last.proof --trust first.txt")
	p.run(0, exonode, "receipt verify last.proof --trust followed.txt")
	p.run(0, exonode, "receipt verify first.proof --trust followed.txt")

	p.checkReleasedReadsChain()
	p.checkReleasedReadsProofs()
	p.checkNodeGoesBack("n4", "n5")
}

// checkReleasedReadsChain gives 0.4.0 the whole chain, whose entries have the steps.
func (p *provider) checkReleasedReadsChain() {
	auditor := " --token-file " + filepath.Join(p.Credentials(), "auditor.token")
	p.ask(p.released, "verify --trust first.txt --full-coverage"+auditor)
	p.ask(exonode, "export --out chain.jsonl"+auditor)
	p.run(0, p.released, "verify --file chain.jsonl --trust first.txt")
	p.ask(exonode, "backup --out full.backup"+auditor)
	p.run(0, p.released, "backup verify full.backup --trust first.txt")
	p.ask(p.released, "trust follow --trust first.txt --out released.txt"+auditor)
	p.run(0, p.released, "receipt verify last.proof --trust released.txt")
}

// checkReleasedReadsProofs gives 0.4.0 what the commands write without --steps. It must ignore a followed file's retired keys.
func (p *provider) checkReleasedReadsProofs() {
	p.ask(exonode, "trust export --out current.txt"+asCustomer)
	p.ask(exonode, "export --workspace acme --out plain.jsonl"+asCustomer)
	p.ask(exonode, "export --workspace acme --complete --out complete.jsonl"+asCustomer)
	for _, trust := range []string{"current.txt", "followed.txt"} {
		p.run(0, p.released, "verify --file plain.jsonl --trust "+trust)
		p.run(0, p.released, "verify --file complete.jsonl --expect-workspace acme --expect-complete --trust "+trust)
		p.run(0, p.released, "receipt verify last.proof --trust "+trust)
	}
	p.run(0, p.released, "receipt verify first.proof --trust first.txt")
	p.run(1, p.released, "receipt verify first.proof --trust followed.txt")
}

// checkNodeGoesBack lets a node miss a step, and catch up with 0.4.0. It must then be able to lead.
func (p *provider) checkNodeGoesBack(name, leader string) {
	p.stop(name)
	p.rotateLogKey(leader)
	p.programs[name] = p.released
	p.start(name)
	p.lead(name)
	p.order(p.released, "back.proof")
	p.checkIdentical()
	p.ask(p.released, "status")
	p.run(0, exonode, "trust follow --trust first.txt --out followed.txt --addr "+p.addr(leader)+asCustomer)
	p.run(0, p.released, "receipt verify back.proof --trust followed.txt")
}

// TestUpgradeFromReleaseKeepsFirstTrust tries other orders of changes. In each, n1 and n2 remain, which are a quorum of the first
// trust file, and have its log key.
func TestUpgradeFromReleaseKeepsFirstTrust(t *testing.T) {
	long(t)
	t.Run("the leader joined after a rotation", func(t *testing.T) {
		p := startProvider(t)
		p.rotateLogKey("n1")
		p.replace("n3", p.released)
		p.restart("n4", exonode)
		p.lead("n4")
		p.restart("n1", exonode)
		p.restart("n2", exonode)
		p.rotateLogKey("n4")
		p.checkFirstFile()
	})
	t.Run("a first voter is upgraded last", func(t *testing.T) {
		p := startProvider(t)
		p.replace("n3", p.released)
		p.restart("n4", exonode)
		p.restart("n1", exonode)
		p.rotateLogKey("n1")
		p.restart("n2", exonode)
		p.rotateLogKey("n1")
		p.checkFirstFile()
	})
}
