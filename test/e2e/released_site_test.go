package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/test/kit/level"
	"github.com/exonode/exonode/test/kit/processes"
	"github.com/exonode/exonode/test/kit/releases"
)

// releasedSite is a cluster of the previous release with everything that runs around it. Its nodes can run this build instead.
type releasedSite struct {
	*cluster
	released string
	upgraded map[string]bool
	load     *load
	// files is the directory in which the release's programs run.
	files string
}

// TestUpgradeFromReleaseWithEverything upgrades a cluster under load, with an archive, a standby and a following backup.
// After this build has written its entries, the release's programs must still work, and all nodes can go back.
func TestUpgradeFromReleaseWithEverything(t *testing.T) {
	level.Nightly(t, "upgrades")
	s := &releasedSite{released: processes.Released(t), upgraded: make(map[string]bool), files: t.TempDir()}
	s.cluster = startCluster(t, lab.Config{Binary: s.released, Principals: true, Archive: true, Args: shortLogs, NodeBinary: s.program})
	s.load = s.startLoad("everything", 2)
	s.load.light.Store(true)
	s.addStandby()
	stopBackup := s.followBackup()
	s.policyAt("n1", 3)
	s.old("trust export --out first.txt")
	monitor := "monitor http://" + s.addr("n1") + " --trust first.txt --state monitor --once"
	s.awaitOutput("the first checkpoint", func() *exec.Cmd { return s.prepare(s.released, strings.Fields(monitor)...) }, func(string) bool { return true })

	all := s.running()
	s.restart(true, all...)
	s.useNewFeatures()
	s.old(monitor)
	s.checkVerifiers()
	s.checkClients()
	stopBackup()

	s.kill("n1") // the release must also read what a crash of this build leaves
	s.restart(false, all...)
	s.old("verify")
	s.scrub(s.released)

	s.restart(true, all...)
	s.load.stop()
	s.load.check()
	s.checkIdentical()
	s.checkNoAlarm()
	s.scrub(exonode)
	s.checkDisks()
}

func (s *releasedSite) program(n lab.Node) string {
	if s.upgraded[n.Name] {
		return exonode
	}
	return s.released
}

// restart starts nodes with the current build or the release, one at a time.
func (s *releasedSite) restart(upgrade bool, names ...string) {
	s.t.Helper()
	for _, name := range names {
		if s.Running(name) {
			s.stop(name)
		}
		s.upgraded[name] = upgrade
		s.start(name)
		s.statusSays(name, 0)
		s.load.progress(20)
	}
}

// command prepares a program's command for one node.
func (s *releasedSite) command(program, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(s.ctx, program, append(args, "--addr", s.addr(name))...)
	cmd.Env = lab.Environment()
	return cmd
}

// run runs such a command, which must succeed, and returns its output.
func (s *releasedSite) run(program, name string, args ...string) string {
	s.t.Helper()
	out, err := s.command(program, name, args...).CombinedOutput()
	if err != nil {
		s.t.Fatalf("%s %s on %s: %v\n%s", program, strings.Join(args, " "), name, err, out)
	}
	return string(out)
}

// scrub has all nodes check their files.
func (s *releasedSite) scrub(program string) {
	report := s.run(program, "n1", "cluster", "scrub")
	if strings.Count(report, "intact") != len(s.Nodes()) {
		s.t.Errorf("not every node is intact:\n%s", report)
	}
}

// prepare returns a command that runs among the files, and reaches all voters.
func (s *releasedSite) prepare(program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(s.ctx, program, args...)
	cmd.Dir = s.files
	cmd.Env = append(lab.Environment(), "EXONODE_ADDR="+strings.Join(s.Addrs()[:3], ","), "PYTHONPATH=python")
	return cmd
}

// do runs a program, which must succeed, and returns its output.
func (s *releasedSite) do(program string, args ...string) string {
	s.t.Helper()
	out, err := s.prepare(program, args...).CombinedOutput()
	if err != nil {
		s.t.Fatalf("%s %s: %v\n%s", filepath.Base(program), strings.Join(args, " "), err, out)
	}
	return string(out)
}

// old runs a command line of the release, and current one of this build.
func (s *releasedSite) old(line string) string {
	s.t.Helper()
	return s.do(s.released, strings.Fields(line)...)
}

func (s *releasedSite) current(line string) string {
	s.t.Helper()
	return s.do(exonode, strings.Fields(line)...)
}

func (s *releasedSite) addStandby() {
	n, err := s.AddStandby()
	must(s.t, err)
	s.client = s.newClient(0)
	s.start(n.Name)
	s.statusSays(n.Name, 0, "is healthy")
	s.identify()
}

// followBackup starts the release's writer. stop waits until the backup has all earlier entries, and restores it with both builds.
func (s *releasedSite) followBackup() (stop func()) {
	writer := s.prepare(s.released, "backup", "follow", "backups", "--every", "1s")
	log, err := os.Create(filepath.Join(s.files, "writer.log"))
	must(s.t, err)
	writer.Stderr = log
	must(s.t, writer.Start())
	must(s.t, log.Close())
	return func() {
		s.current("submit --kind app.last --data {}")
		attempts := 0
		s.await("the last event in the backup", func(context.Context) (bool, error) {
			attempts++
			dir := fmt.Sprint("restored-", attempts)
			s.old("restore backups --data-dir " + dir)
			s.current("export --data-dir " + dir + " --out " + dir + ".jsonl")
			entries, err := os.ReadFile(filepath.Join(s.files, dir+".jsonl"))
			return strings.Contains(string(entries), `"app.last"`), err
		})
		must(s.t, writer.Process.Signal(os.Interrupt))
		must(s.t, writer.Wait())
		s.current("backup verify backups")
	}
}

// useNewFeatures makes this build write the entries that the release must read. Add each new kind of entry and field here.
// The first trust file must outlast the changes of keys.
func (s *releasedSite) useNewFeatures() {
	must(s.t, os.WriteFile(filepath.Join(s.files, "policy.yaml"), []byte("environment: development\nprotect: [{what: cluster.peer.keys}]\nretain: [{what: brief/*, for: 1m}]\n"), 0o600))
	s.current("policy amend policy.yaml --reason rotations --yes")
	s.current("submit --workspace brief --kind chart.view --data {}")
	asked, _ := s.command(exonode, "n1", "cluster", "rotate-node-key", "n3").CombinedOutput() // it fails, and names the request
	s.contains(string(asked), "requires 1 approval")
	s.approve(requestsIn(string(asked))[0])
	s.run(exonode, "n1", "cluster", "rotate-node-key", "n3")
	s.current("cluster rotate-log-key")

	s.current("submit --workspace acme --kind chart.view --actor staff/7 --data {}")
	s.contains(s.current("redact --person staff/7 --reason ticket --yes"), "Done")
	s.current("export --workspace acme --steps --out steps.jsonl")
	s.contains(s.current("verify --file steps.jsonl --trust first.txt --details"), "that the previous keys have signed")
	s.await("a proven expiry", func(context.Context) (bool, error) {
		s.current("export --workspace brief --out brief.jsonl --to-time 0s --timeout 90s") // waits for the next tally
		return strings.Contains(s.current("verify --file brief.jsonl --trust first.txt --expect-workspace brief"), "has expired"), nil
	})
}

// checkVerifiers has the release's command and its verify.py check what this build writes.
func (s *releasedSite) checkVerifiers() {
	root, err := filepath.Abs("../..")
	must(s.t, err)
	s.do("git", "-C", root, "archive", "--output", filepath.Join(s.files, "source.tar"), releases.Previous())
	s.do("tar", "xf", "source.tar")

	s.current("trust export --out trust.txt")
	s.current("export --out all.jsonl")
	s.current("export --workspace acme --complete --out acme.jsonl")
	s.contains(s.old("verify --trust trust.txt"), "with the same result")
	s.contains(s.old("verify --file all.jsonl"), "with the same result")
	s.old("verify --file acme.jsonl --trust trust.txt --expect-workspace acme --expect-complete")
	s.do("python3", "scripts/verify.py", "all.jsonl")
	s.do("python3", "scripts/verify.py", "acme.jsonl", "--trust", "trust.txt")

	// The release doesn't know this build's formats of reports, but can still write its own.
	s.old("audit report --from 2020-01-01 --to 2200-01-01 --out report")
	s.contains(s.current("audit verify report --trust trust.txt"), "byte for byte")
}

// checkClients runs the release's clients for Python and JavaScript. Its commands have used the one for Go.
func (s *releasedSite) checkClients() {
	programs, err := filepath.Abs("testdata/clients")
	must(s.t, err)
	s.do("cp", "-r", "scripts", "python/exonode/_verifier") // a build of the package takes its verifier from there
	s.do("python3", filepath.Join(programs, "released.py"))
	s.old("verify --file python.jsonl --trust trust.txt --expect-workspace acme --expect-complete")
	s.do("node", "js/prepare.js")
	s.do("node", filepath.Join(programs, "released.mjs"))
}
