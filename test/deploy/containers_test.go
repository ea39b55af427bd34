//go:build linux && deploy

package deploy

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// containers are the hosts of deploy/compose.yaml.
type containers struct {
	t         *testing.T
	project   string
	program   []string // Compose, with its flags
	env       []string
	addresses map[int]string
}

// composeCommand returns the command that runs Compose, or nil if it or the engine is missing.
func composeCommand() []string {
	if exec.Command("docker", "info").Run() != nil {
		return nil
	}
	for _, c := range [][]string{{"docker", "compose"}, {"docker-compose"}} {
		if exec.Command(c[0], append(c[1:], "version")...).Run() == nil {
			return c
		}
	}
	return nil
}

func newContainers(t *testing.T, compose []string) *containers {
	c := &containers{t: t, project: "exonode" + strings.ToLower(rand.Text()[:8]), addresses: map[int]string{}}
	c.buildImages()
	// While no node runs, the engine would ask the machine's name servers for the nodes' names.
	override := "services:\n  cli: {dns: [127.0.0.1]}\n"
	var listeners []net.Listener
	for node := 1; node <= 5; node++ {
		override += fmt.Sprintf("  %s: {dns: [127.0.0.1]}\n", name(node))
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		listeners = append(listeners, l)
		c.addresses[node] = l.Addr().String()
		c.env = append(c.env, fmt.Sprintf("PORT%d=%d", node, l.Addr().(*net.TCPAddr).Port))
	}
	for _, l := range listeners {
		l.Close()
	}
	c.env = append(c.env, "BACKUP_DIR=backups")
	override += "  backup: {dns: [127.0.0.1]}\n"
	override += fmt.Sprintf("volumes:\n  backups: {external: true, name: %s}\n", c.backupVolume())
	path := filepath.Join(t.TempDir(), "override.yaml")
	if err := os.WriteFile(path, []byte(override), 0o600); err != nil {
		t.Fatal(err)
	}
	c.program = append(compose, "-p", c.project, "-f", composeFile, "-f", path, "--profile", "five")
	t.Cleanup(func() {
		if t.Failed() {
			logs, _ := c.compose(released, "logs", "--no-color", "--tail=60").CombinedOutput()
			t.Logf("%s", logs)
		}
		output(t, c.compose(released, "--profile", "backup", "down", "--volumes", "--timeout=0"))
	})
	output(t, c.compose(released, "run", "--rm", "-T", "init"))
	return c
}

// backupVolume creates a volume that stands in for the directory of backups. Only root could give a directory to the
// image's user, whereas a new volume takes its owner from the image.
func (c *containers) backupVolume() string {
	volume := c.project + "-backups"
	c.docker("run", "--rm", "--network=none", "--volume", volume+":/var/lib/exonode", c.image(released), "--help")
	c.t.Cleanup(func() { c.docker("volume", "rm", volume) })
	return volume
}

// buildImages loads the release's image, and derives one with the other build.
func (c *containers) buildImages() {
	loaded := strings.Fields(string(c.docker("load", "--quiet", "--input", artifact(c.t, ".image.tar.gz"))))
	tag := loaded[len(loaded)-1]
	c.docker("tag", tag, c.image(released))
	c.t.Cleanup(func() { c.docker("rmi", tag, c.image(released)) })

	dir := c.t.TempDir()
	output(c.t, exec.Command("install", *next, filepath.Join(dir, "exonode")))
	if err := os.WriteFile(filepath.Join(dir, "Dockerfile"), []byte("FROM "+tag+"\nCOPY exonode /usr/bin/\n"), 0o600); err != nil {
		c.t.Fatal(err)
	}
	c.docker("build", "--quiet", "--tag", c.image(upgraded), dir)
	c.t.Cleanup(func() { c.docker("rmi", c.image(upgraded)) })
}

func (c *containers) image(b build) string { return fmt.Sprintf("%s:%d", c.project, b) }

func (c *containers) docker(args ...string) []byte {
	c.t.Helper()
	return output(c.t, exec.Command("docker", args...))
}

func (c *containers) compose(b build, args ...string) *exec.Cmd {
	cmd := exec.Command(c.program[0], slices.Concat(c.program[1:], args)...)
	cmd.Env = slices.Concat(os.Environ(), c.env, []string{"EXONODE_IMAGE=" + c.image(b), fmt.Sprint("EXONODE_HOLD_RULES=", b == upgraded)})
	return cmd
}

// each runs a command of Compose for some nodes.
func (c *containers) each(nodes []int, b build, args ...string) []byte {
	c.t.Helper()
	for _, node := range nodes {
		args = append(args, name(node))
	}
	return output(c.t, c.compose(b, args...))
}

func (c *containers) start(b build, nodes ...int) { c.each(nodes, b, "up", "-d") }
func (c *containers) stop(nodes ...int)           { c.each(nodes, released, "stop") }

func (c *containers) lose(nodes ...int) {
	c.docker(append([]string{"rm", "--force"}, strings.Fields(string(c.each(nodes, released, "ps", "-a", "-q")))...)...)
	for _, node := range nodes {
		c.docker("volume", "rm", fmt.Sprintf("%s_data%d", c.project, node))
	}
}

func (c *containers) plug(node int, in bool) {
	id := strings.TrimSpace(string(c.each([]int{node}, released, "ps", "-q")))
	if in {
		c.docker("network", "connect", "--alias", "peers", "--alias", name(node), c.project+"_default", id)
	} else {
		c.docker("network", "disconnect", c.project+"_default", id)
	}
}

func (c *containers) command(node int, args ...string) *exec.Cmd {
	return c.compose(released, append([]string{"run", "--rm", "-T", name(node)}, args...)...)
}

func (c *containers) typed(stdin io.Reader, args ...string) ([]byte, error) {
	cmd := c.compose(released, args...)
	cmd.Stdin = stdin
	return try(cmd)
}

func (c *containers) disk(int) string          { return "/var/lib/exonode" }
func (c *containers) internal(node int) string { return name(node) + ":7482" }
func (c *containers) address(node int) string  { return c.addresses[node] }

func (c *containers) dial(ctx context.Context, network, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, network, address)
}
