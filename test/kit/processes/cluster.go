package processes

import (
	"os"
	"strings"
	"testing"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
)

// New prepares a cluster, and starts no node. By default, it has the program under test and a temporary directory. The
// nodes stop when the test ends. If the test has failed, it then shows the end of each log.
func New(t testing.TB, cfg lab.Config) *lab.Lab {
	t.Helper()
	if cfg.Binary == "" {
		cfg.Binary = Binary(t)
	}
	if cfg.Dir == "" {
		cfg.Dir = t.TempDir()
	}
	l, err := lab.New(t.Context(), cfg)
	must(t, err)
	t.Cleanup(func() {
		if err := l.Close(); err != nil {
			t.Errorf("stop the cluster: %v", err)
		}
		if !t.Failed() {
			return
		}
		for _, n := range l.Nodes() {
			t.Logf("the log of %s ends with:\n%s", n.Name, Tail(l.LogFile(n.Name), 60))
		}
	})
	return l
}

// Start is like New, and returns once all nodes serve.
func Start(t testing.TB, cfg lab.Config) *lab.Lab {
	t.Helper()
	l := New(t, cfg)
	must(t, l.StartAll(t.Context()))
	return l
}

// Client returns a client that is closed when the test ends.
func Client(t testing.TB, cfg client.Config) *client.Client {
	t.Helper()
	c, err := client.New(cfg)
	must(t, err)
	t.Cleanup(func() { _ = c.Close() }) // the test has checked the calls that matter
	return c
}

// Tail returns the last lines of a file, or the reason why it can't be read.
func Tail(path string, lines int) string {
	text, err := os.ReadFile(path)
	if err != nil {
		return err.Error()
	}
	all := strings.Split(strings.TrimSpace(string(text)), "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}
