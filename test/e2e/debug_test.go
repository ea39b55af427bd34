package e2e

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/node"
)

// cli runs a command against one node, and returns its output. It must end with the given status.
func (c *cluster) cli(status int, name string, args ...string) string {
	c.t.Helper()
	cmd := exec.CommandContext(c.ctx, exonode, append(args, "--addr", c.addr(name))...)
	cmd.Env = lab.Environment()
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil || cmd.ProcessState.ExitCode() != status {
		c.t.Fatalf("exonode %s: %v, want status %d\n%s", strings.Join(args, " "), err, status, out)
	}
	return string(out)
}

func contents(t *testing.T, path string) []byte {
	t.Helper()
	b, err := os.ReadFile(path)
	must(t, err)
	return b
}

// unpack returns the files of a debug archive. Profiles are decompressed.
func unpack(t *testing.T, path string) map[string][]byte {
	t.Helper()
	unzip := func(b []byte) []byte {
		r, err := gzip.NewReader(bytes.NewReader(b))
		must(t, err)
		b, err = io.ReadAll(r)
		must(t, err)
		return b
	}
	files := make(map[string][]byte)
	for r := tar.NewReader(bytes.NewReader(unzip(contents(t, path)))); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return files
		}
		must(t, err)
		b, err := io.ReadAll(r)
		must(t, err)
		if strings.HasSuffix(h.Name, ".pprof") {
			b = unzip(b)
		}
		files[strings.TrimPrefix(h.Name, "exonode-debug/")] = b
	}
}

// secrets returns the secrets of the cluster, its nodes and its principals, in their usual encodings, with
// their origins.
func (c *cluster) secrets() map[string]string {
	all := make(map[string]string)
	add := func(origin string, raw []byte) {
		for _, form := range []string{string(raw), hex.EncodeToString(raw), base64.RawStdEncoding.EncodeToString(raw)} {
			all[form] = origin
		}
	}
	file, err := node.LoadClusterFile(c.ClusterFile())
	must(c.t, err)
	add("the cluster's secret", []byte(strings.TrimPrefix(file.Secret.Reveal(), "exosecret1")))
	add("the gossip key", file.Secret.GossipKey())
	for _, pattern := range []string{"credentials/*", "n?/identity/*", "n?/keys/*"} {
		paths, _ := filepath.Glob(filepath.Join(c.Dir(), pattern))
		if len(paths) < 3 {
			c.t.Fatalf("%s matches only %v", pattern, paths)
		}
		for _, path := range paths {
			b := contents(c.t, path)
			add(path, b)
			if block, _ := pem.Decode(b); block != nil {
				add(path, block.Bytes[len(block.Bytes)-32:]) // the seed
			}
			for _, word := range regexp.MustCompile(`[A-Za-z0-9+/]{32,}`).FindAll(b, -1) {
				add(path, word)
			}
		}
	}
	return all
}

func TestDebugArchive(t *testing.T) {
	t.Parallel()
	receiver := httptest.NewServer(http.NotFoundHandler())
	defer receiver.Close()
	const payload, hookPath = "a payload that nobody may see", "path-with-a-credential"
	hookSecret, hookFile := base64.StdEncoding.EncodeToString([]byte("the secret of this test's webhook")), filepath.Join(t.TempDir(), "hook")
	must(t, os.WriteFile(hookFile, []byte(hookSecret), 0o600))
	c := startCluster(t, lab.Config{Principals: true, Args: []string{"--webhook-url", receiver.URL + "/" + hookPath, "--webhook-secret-file", hookFile}})
	out := filepath.Join(t.TempDir(), "debug.tar.gz")
	as := func(principal string) string { return filepath.Join(c.Credentials(), principal+".token") }

	for _, args := range [][]string{{"debug", "--out", out}, {"cluster", "log-level", "debug"}} {
		if text := c.cli(1, "n1", append(args, "--token-file", as("auditor"))...); !strings.Contains(text, "requires one of: operator") {
			t.Errorf("an auditor gets: %s", text)
		}
	}
	if _, err := os.Stat(out); err == nil {
		t.Error("an auditor got an archive")
	}

	// Give the nodes every chance to log secrets and payloads.
	c.cli(0, "n1", "cluster", "log-level", "debug", "--token-file", as("operator"))
	for i, n := range c.Nodes() {
		c.cli(0, n.Name, "submit", "--token-file", as("submitter"), "--kind", "artifact.store", "--data", `{"hash":"`+payload+`","size":1,"content_type":"x"}`)
		c.cli(1, n.Name, "submit", "--token-file", as("submitter"), "--kind", "artifact.store", "--data", `{"size":"`+payload+`"}`)
		if _, err := c.newClient(i).Debug(c.ctx, string(contents(t, as("reader"))), 0); err == nil {
			t.Error("a token is accepted as a node's ID")
		}
	}
	check := func(names ...string) map[string][]byte {
		t.Helper()
		files, secrets := unpack(t, out), c.secrets()
		secrets[payload], secrets[hookPath], secrets[hookSecret] = "a payload", "the webhook's URL", "the webhook's secret"
		for name, b := range files {
			for secret, origin := range secrets {
				if bytes.Contains(b, []byte(secret)) {
					t.Errorf("%s contains %s", name, origin)
				}
			}
		}
		want := map[string]string{
			"log.txt": "now=DEBUG", "metrics.txt": "exonode_checkpoint_final_size", "settings.json": `"timing": "loopback"`, "state.json": "last_log_index",
			"files.txt": "identity/node.key", "goroutines.txt": "hashicorp/raft", "heap.pprof": "inuse_space", "cpu.pprof": "nanoseconds",
		}
		for _, name := range names {
			for file, text := range want {
				if path := name + "-" + c.ids[name] + "/" + file; !bytes.Contains(files[path], []byte(text)) {
					t.Errorf("%s lacks %q", path, text)
				}
			}
		}
		if len(files) != 2+len(names)*len(want) {
			t.Errorf("the archive has %d files", len(files))
		}
		return files
	}
	c.cli(0, "n1", "debug", "--out", out, "--cpu-profile", "100ms", "--token-file", as("operator"))
	check("n1", "n2", "n3")

	// One node relays to another, whose API may be out of reach.
	relayed, err := c.newClient(0).Debug(c.ctx, c.ids["n2"], 0)
	if err != nil || !bytes.Contains(relayed["settings.json"], []byte(`"name": "n2"`)) {
		t.Errorf("relayed settings: %s, %v", relayed["settings.json"], err)
	}

	// Without a quorum, the remaining node still reports.
	c.kill("n2")
	c.kill("n3")
	text := c.cli(4, "n1", "debug", "--out", out, "--cpu-profile", "100ms", "--token-file", as("operator"))
	if files := check("n1"); strings.Count(text, "missing: ") != 2 || bytes.Count(files["nodes.json"], []byte(`"problem"`)) != 2 {
		t.Errorf("two nodes are down, but the output is:\n%s\n%s", text, files["nodes.json"])
	}
	c.logged("n1", "level=DEBUG")
	c.cli(4, "n1", "cluster", "log-level", "info")
	c.cli(0, "n1", "cluster", "log-level", "info", "n1")
	c.cli(2, "n1", "cluster", "log-level", "loud")
}
