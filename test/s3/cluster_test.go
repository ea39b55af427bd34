package s3_test

import (
	"bufio"
	"context"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/test/kit/processes"
	"github.com/exonode/exonode/test/s3"
)

// acme is the bucket that the docs use.
const acme = "acme-audit"

// startAcme starts a server with that bucket.
func startAcme(t *testing.T) *s3.Server {
	s := s3.Start(t)
	must(t, s.Client.MakeBucket(t.Context(), acme, minio.MakeBucketOptions{}))
	must(t, s.Client.EnableVersioning(t.Context(), acme))
	return s
}

// blocks returns the blocks of code in a page of the docs that have a label, such as "sql duckdb".
func blocks(t *testing.T, page, label string) (all []string) {
	text, err := os.ReadFile("../../docs/" + page)
	must(t, err)
	for _, m := range regexp.MustCompile("(?ms)^( *)```"+label+"\n(.*?)^ *```$").FindAllStringSubmatch(string(text), -1) {
		all = append(all, strings.ReplaceAll("\n"+m[2], "\n"+m[1], "\n")[1:])
	}
	if len(all) == 0 {
		t.Fatalf("%s has no block %q", page, label)
	}
	return all
}

// cluster is a cluster of processes of the program EXONODE_BINARY.
type cluster struct {
	*lab.Lab
	t      *testing.T
	client *client.Client
}

func startCluster(t *testing.T, cfg lab.Config) *cluster {
	cfg.Binary = os.Getenv("EXONODE_BINARY")
	if cfg.Binary == "" {
		t.Skip("run .ci/nightly s3")
	}
	l := processes.Start(t, cfg)
	c := processes.Client(t, client.Config{Addresses: l.Addrs(), RetryFor: 2 * time.Minute})
	return &cluster{l, t, c}
}

// submit appends events with JSON payloads, and returns the last one's sequence.
func (c *cluster) submit(kind string, payloads ...string) (last uint64) {
	c.t.Helper()
	var events []chain.Event
	for _, p := range payloads {
		events = append(events, chain.Event{Source: "shop", Kind: kind, ContentType: "application/json", Payload: []byte(p)})
	}
	for _, r := range c.client.AppendBatch(c.t.Context(), events) {
		must(c.t, r.Err)
		last = max(last, r.Ack.Sequence)
	}
	return last
}

func (c *cluster) command(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(c.t.Context(), c.Binary(), args...)
	cmd.Env = append(lab.Environment(), "EXONODE_ADDR="+strings.Join(c.Addrs(), ","), "EXONODE_TIMEOUT=1m")
	return cmd
}

// says runs a command, and checks its exit status and some words of its output.
func (c *cluster) says(status int, words string, args ...string) {
	c.t.Helper()
	cmd := c.command(args...)
	if out, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != status || !strings.Contains(string(out), words) {
		c.t.Fatalf("%q: %v, want status %d and %q:\n%s", args, err, status, words, out)
	}
}

// outlasts runs a command, and ends a fault once the command has said some words. The command must then succeed.
func (c *cluster) outlasts(words string, end func(), args ...string) {
	c.t.Helper()
	cmd := c.command(args...)
	stderr, err := cmd.StderrPipe()
	must(c.t, err)
	must(c.t, cmd.Start())
	said := ""
	for lines := bufio.NewScanner(stderr); lines.Scan(); {
		said += lines.Text() + "\n"
		if strings.Contains(lines.Text(), words) {
			end()
		}
	}
	if err := cmd.Wait(); err != nil || !strings.Contains(said, words) {
		c.t.Fatalf("%q: %v, want success after %q:\n%s", args, err, words, said)
	}
}

// await polls until a function succeeds.
func await(t *testing.T, try func() error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute) // nodes wait two minutes for a silent bucket
	defer cancel()
	for tick := time.Tick(200 * time.Millisecond); ; <-tick {
		err := try()
		if err == nil {
			return
		} else if ctx.Err() != nil {
			t.Fatal(err)
		}
	}
}
