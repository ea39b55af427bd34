//go:build linux && deploy

package deploy

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/exonode/exonode/test/netns"
)

const (
	// backupHost is the number of the host that runs the service backup.
	backupHost = 6
	// backupMount is how the compose file mounts the directory of backups.
	backupMount = "${BACKUP_DIR:-./backups}:/backups"
)

// namespaces are hosts in network namespaces, which run the binary from the release's archive.
type namespaces struct {
	t        *testing.T
	dir      string // holds the cluster file, the disks and the logs
	net      *netns.Net
	caller   *netns.Host
	programs map[build]string
	running  map[int]*exec.Cmd
}

func newNamespaces(t *testing.T) *namespaces {
	n := &namespaces{t: t, dir: t.TempDir(), running: map[int]*exec.Cmd{}}
	output(t, exec.Command("tar", "-xf", artifact(t, ".tar.gz"), "--strip-components=1", "-C", n.dir))
	n.programs = map[build]string{released: filepath.Join(n.dir, "exonode"), upgraded: *next}
	var err error
	n.net, err = netns.New(t.Context())
	n.check(err)
	t.Cleanup(func() {
		for node := range n.running {
			n.end(node, syscall.SIGKILL)
		}
		if t.Failed() {
			logs, _ := filepath.Glob(filepath.Join(n.dir, "*.log"))
			tails, _ := exec.Command("tail", append([]string{"-n60"}, logs...)...).Output()
			t.Logf("%s", tails)
		}
		n.check(n.net.Close())
	})
	for node := 1; node <= backupHost; node++ {
		_, err := n.net.Host(t.Context(), name(node), ip(node))
		n.check(err)
	}
	n.caller, err = n.net.Host(t.Context(), "caller", ip(100))
	n.check(err)
	output(t, n.exonode(released, 1, "init", "--environment=development"))
	return n
}

func ip(node int) string { return fmt.Sprint("10.77.0.", node) }

func (n *namespaces) check(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n *namespaces) exonode(b build, node int, args ...string) *exec.Cmd {
	cmd, err := n.net.Exec(context.Background(), name(node), append([]string{n.programs[b]}, args...)...)
	n.check(err)
	cmd.Dir = n.dir
	return cmd
}

func (n *namespaces) disk(node int) string { return filepath.Join(n.dir, name(node)) }

func (n *namespaces) start(b build, nodes ...int) {
	for _, node := range nodes {
		cmd := n.exonode(b, node, "serve", "--name", name(node), "--data-dir", n.disk(node), "--exit-with-stdin", fmt.Sprint("--hold-rules=", b == upgraded),
			"--seeds", strings.Join([]string{ip(1), ip(2), ip(3), ip(4), ip(5)}, ","), "--api-listen=0.0.0.0:7482", "--api-insecure")
		if node <= 3 {
			cmd.Args = append(cmd.Args, "--bootstrap-expect=3")
		}
		n.launch(node, cmd)
	}
}

// launch starts a host's process in the background.
func (n *namespaces) launch(node int, cmd *exec.Cmd) {
	log, err := os.OpenFile(n.disk(node)+".log", os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	n.check(err)
	cmd.Stderr = log
	_, err = cmd.StdinPipe() // closes if the test dies
	n.check(err)
	n.check(cmd.Start())
	n.check(log.Close())
	n.running[node] = cmd
}

func (n *namespaces) end(node int, s syscall.Signal) {
	if cmd := n.running[node]; cmd != nil {
		delete(n.running, node)
		n.check(cmd.Process.Signal(s))
		err := cmd.Wait()
		if s == syscall.SIGTERM {
			n.check(err)
		}
	}
}

func (n *namespaces) stop(nodes ...int) {
	for _, node := range nodes {
		n.end(node, syscall.SIGTERM)
	}
}

func (n *namespaces) lose(nodes ...int) {
	for _, node := range nodes {
		n.end(node, syscall.SIGKILL)
		n.check(os.RemoveAll(n.disk(node)))
	}
}

func (n *namespaces) plug(node int, in bool) {
	if in {
		n.check(n.net.Heal(n.t.Context()))
	} else {
		n.check(n.net.Isolate(n.t.Context(), name(node)))
	}
}

func (n *namespaces) command(node int, args ...string) *exec.Cmd {
	return n.exonode(released, node, args...)
}

// typed knows the few commands of Compose that the scenario needs. Like the containers, it has profile five.
func (n *namespaces) typed(stdin io.Reader, args ...string) ([]byte, error) {
	var cmd *exec.Cmd
	var node int
	line := strings.Join(args, " ")
	if _, err := fmt.Sscanf(line, "exec -T node%d exonode", &node); err == nil {
		cmd = n.command(node, args[4:]...)
	} else if words, ok := strings.CutPrefix(strings.Replace(line, " -T ", " ", 1), "run --rm cli "); ok {
		cmd = n.serviceCommand(5, n.commandService("cli", "/tmp"))
		cmd.Args = append(cmd.Args, strings.Fields(words)...)
	} else if line == "run --rm -T restore" {
		cmd = n.serviceCommand(1, n.commandService("restore", "config:/etc/exonode", "data1:/var/lib/exonode", "/tmp"))
	} else if line == "run --rm -T verify-directory" {
		cmd = n.serviceCommand(backupHost, n.commandService("verify-directory", backupMount, "/tmp"))
	} else if line == "run --rm -T restore-directory" {
		cmd = n.serviceCommand(1, n.commandService("restore-directory", "config:/etc/exonode", "data1:/var/lib/exonode", backupMount, "/tmp"))
	} else if line == "up -d backup" {
		n.launch(backupHost, n.serviceCommand(backupHost, n.commandService("backup", backupMount, "/tmp")))
		return nil, nil
	} else if line == "--profile five --profile backup down --volumes" {
		n.stop(backupHost)
		return n.typed(nil, "--profile", "five", "down", "--volumes")
	} else if line == "--profile five down --volumes" {
		n.lose(1, 2, 3, 4, 5)
		return nil, os.Remove(filepath.Join(n.dir, "cluster.json"))
	} else if line == "up -d" {
		n.start(released, 1, 2, 3, 4, 5)
		return nil, nil
	} else {
		return nil, fmt.Errorf("namespaces can't run `docker compose %s`", line)
	}
	cmd.Stdin = stdin
	return try(cmd)
}

// serviceCommand prepares a service's command on a host, with this network's paths and addresses.
func (n *namespaces) serviceCommand(node int, s service) *exec.Cmd {
	paths := strings.NewReplacer("/var/lib/exonode", n.disk(node), "/backups", filepath.Join(n.dir, "backups"))
	cmd := n.command(node)
	for _, arg := range s.Command {
		cmd.Args = append(cmd.Args, paths.Replace(arg))
	}
	if addrs, ok := s.Environment["EXONODE_ADDR"]; ok {
		cmd.Env = append(os.Environ(), "EXONODE_ADDR="+strings.ReplaceAll(addrs, "node", "10.77.0."))
	}
	return cmd
}

// commandService returns a service for commands. It must have the given volumes, and no files in memory.
func (n *namespaces) commandService(name string, volumes ...string) service {
	s := composeService(n.t, name)
	if !slices.Equal(s.Volumes, volumes) || len(s.Tmpfs) > 0 {
		n.t.Fatalf("service %s has the volumes %q and the tmpfs %q, want only %q", name, s.Volumes, s.Tmpfs, volumes)
	}
	return s
}

func (n *namespaces) internal(node int) string { return n.address(node) }
func (n *namespaces) address(node int) string  { return ip(node) + ":7482" }

func (n *namespaces) dial(ctx context.Context, network, address string) (net.Conn, error) {
	return n.caller.DialContext(ctx, network, address)
}
