//go:build linux && deploy

package deploy

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/exonode/exonode/test/kit/level"
	"github.com/exonode/exonode/test/netns"
)

// TestScenarioOfInstallPage runs every block of commands for containers in docs/run/INSTALL.md, on hosts in network
// namespaces. docker-run.sh stands in for Docker, and runs the release's image.
func TestScenarioOfInstallPage(t *testing.T) {
	level.Nightly(t, "deploy")
	if err := netns.Check(); err != nil {
		t.Skip(err)
	}
	_, page, _ := strings.Cut(string(readFile(t, "../../docs/run/INSTALL.md")), "\n## Containers\n")
	var blocks []string
	for _, m := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(page, -1) {
		blocks = append(blocks, m[1])
	}
	if len(blocks) != 5 {
		t.Fatalf("the page has %d blocks of commands for containers, but this test knows 5", len(blocks))
	}
	dev, install, serve, prepare, backUp := blocks[0], blocks[1], blocks[2], blocks[3], blocks[4]
	s := newSite(t, 6)

	s.start(4, dev)
	s.await(4, `exonode status | tee /dev/stderr | grep 'is healthy'`)
	s.run(4, `exonode verify --node n3; curl -fsS http://127.0.0.1:7482/ui/`)

	s.start(5, `docker run --publish 9000:7482 --publish 9001:7483 "$IMAGE" dev --api-listen 0.0.0.0:7482`)
	s.await(4, "exonode status --addr "+ip(5)+":9000 | tee /dev/stderr | grep 'is healthy'")
	s.run(4, "export HOST="+ip(5)+`; export EXONODE_ADDR=$HOST:9000,$HOST:9001
		exonode submit --kind artifact.store --source me --data '{"hash":"abc","size":3,"content_type":"text/plain"}'
		exonode verify --node n2
		curl -fsS -H "Origin: http://$HOST:9000" -H 'Accept-Language: en' $HOST:9000/v1/entries | grep artifact.store
		curl -sS -H 'Origin: http://example.org' $HOST:9000/v1/entries | grep 'refused a request from a web browser'`)

	s.start(6, `docker run --publish 7482:7482 "$IMAGE" dev --nodes 1`)
	s.await(6, `grep -e '--api-listen 0.0.0.0:7482' host6.log`)
	s.run(4, "! curl "+ip(6)+":7482/livez")

	s.run(1, `exonode init --principals --hosts host1,host2,host3; cp credentials/{auditor.token,ca.crt} .
		docker run --volume "$PWD/cluster.json:/cluster.json" "$IMAGE" serve --cluster /cluster.json 2>denied || true
		grep 'runs as user 65532, and /cluster.json belongs to user 0' denied`)
	for host := 1; host <= 3; host++ {
		s.run(host, install)
		s.start(host, regexp.MustCompile(`(--name|--advertise) host1`).ReplaceAllString(serve, fmt.Sprint("$1 host", host)))
	}
	s.run(1, prepare)
	s.await(1, `docker run --volume /etc/exonode-backup:/etc/exonode "$IMAGE" status --addr host2:7482 --tls-ca ca.crt --token-file auditor.token | tee /dev/stderr | grep 'is healthy'`)
	s.run(1, backUp)
}

// site is some hosts, which are numbered from 1. They share a working directory.
type site struct {
	t   *testing.T
	dir string
	net *netns.Net
}

func newSite(t *testing.T, hosts int) *site {
	s := &site{t: t, dir: t.TempDir()}
	var err error
	s.net, err = netns.New(t.Context())
	must(t, err)
	t.Cleanup(func() { must(t, s.net.Close()) })
	image := filepath.Join(s.dir, "image")
	names := "127.0.0.1 localhost\n" // in place of DNS
	for host := 1; host <= hosts; host++ {
		_, err := s.net.Host(t.Context(), name(host), ip(host))
		must(t, err)
		must(t, os.MkdirAll(filepath.Join(s.dir, name(host)), 0o755))
		names += fmt.Sprintf("%s host%d\n", ip(host), host)
	}
	output(t, exec.Command("install", "-D", "docker-run.sh", filepath.Join(s.dir, "bin", "docker")))
	output(t, exec.Command("sh", "-c", `mkdir "$1" && tar -xOf "$0" layer.tar | tar -xpC "$1"`, artifact(t, ".image.tar.gz"), image))
	must(t, os.WriteFile(filepath.Join(image, "etc", "hosts"), []byte(names), 0o644))
	return s
}

// command prepares a script on a host. The host's own /etc and /var/backups are below its directory.
func (s *site) command(host int, script string) *exec.Cmd {
	own := filepath.Join(s.dir, name(host))
	script = strings.NewReplacer(" /etc/", " "+own+"/etc/", " /var/backups/", " "+own+"/backups/").Replace(script)
	cmd, err := s.net.Exec(context.Background(), name(host), "bash", "-e", "-o", "pipefail", "-c", script)
	must(s.t, err)
	cmd.Dir, cmd.Env = s.dir, []string{
		"PATH=" + s.dir + "/bin:" + s.dir + "/image/usr/bin:" + os.Getenv("PATH"), "IMAGE=" + s.dir + "/image", "ENGINE=" + own,
	}
	return cmd
}

func (s *site) run(host int, script string) {
	s.t.Helper()
	output(s.t, s.command(host, script))
}

// await repeats a script until it succeeds.
func (s *site) await(host int, script string) {
	s.t.Helper()
	eventually(s.t, "wait", func(context.Context) error {
		_, err := try(s.command(host, script))
		return err
	})
}

// start runs a script until the test ends.
func (s *site) start(host int, script string) {
	log, err := os.Create(filepath.Join(s.dir, fmt.Sprintf("host%d.log", host)))
	must(s.t, err)
	defer log.Close()
	cmd := s.command(host, script)
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = log, log, &syscall.SysProcAttr{Setpgid: true}
	must(s.t, cmd.Start())
	s.t.Cleanup(func() {
		_, _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL), cmd.Wait() // it may have failed
		if s.t.Failed() {
			s.t.Logf("host%d:\n%s", host, readFile(s.t, log.Name()))
		}
	})
}
