package chaos

import (
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/exonode/exonode/chaos/lab"
)

// idle stands in for the program: it makes an empty cluster file, or tells the plan that
// it has at its start and lives until its standard input ends, without listening. It ends
// at once if its data directory has a file of-n2, and isn't n2's.
const idle = `#!/bin/sh
if [ "$1" = init ]; then : > "$3"; exit; fi
while [ $# -gt 0 ]; do
	if [ "$1" = --chaos-plan ]; then cat "$2"; echo; echo "that is all"; fi
	if [ "$1" = --data-dir ] && [ -e "$2/of-n2" ] && [ "${2##*/}" != n2 ]; then echo "exonode: it is a copy (copied_node)"; exit 3; fi
	shift
done
exec cat
`

// fake is a lab of processes that do nothing, and its controller. Nothing runs yet.
func fake(t *testing.T, nodes int) (*lab.Lab, *Controller) {
	t.Helper()
	return fakeLab(t, lab.Config{Nodes: nodes})
}

func fakeLab(t *testing.T, cfg lab.Config) (*lab.Lab, *Controller) {
	t.Helper()
	dir := t.TempDir()
	binary := filepath.Join(dir, "idle")
	if err := os.WriteFile(binary, []byte(idle), 0o700); err != nil {
		t.Fatal(err)
	}
	cfg.Binary, cfg.Dir, cfg.Chaos = binary, filepath.Join(dir, "lab"), true
	l, err := lab.New(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() }) // it may have been closed
	for _, n := range l.Nodes() {
		if err := os.Mkdir(l.DataDir(n.Name), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	c, err := NewController(l, 1)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() }) // nothing of it is under way
	return l, c
}

// listen serves at an address until the test is over.
func listen(t *testing.T, addr string, s *http.Server) {
	t.Helper()
	listener, err := net.Listen("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	server := &httptest.Server{Listener: listener, Config: s}
	server.Start()
	t.Cleanup(server.Close)
}

// running is fake with nodes that run and take their plans, and whose ids are known;
// nobody leads.
func running(t *testing.T, nodes int) (*lab.Lab, *Controller) {
	t.Helper()
	return runningLab(t, lab.Config{Nodes: nodes})
}

func runningLab(t *testing.T, cfg lab.Config) (*lab.Lab, *Controller) {
	t.Helper()
	l, c := fakeLab(t, cfg)
	for _, n := range l.Nodes() {
		listen(t, n.Chaos, &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) })})
		c.ids[n.Name] = "id of " + n.Name
		if err := l.Start(n.Name); err != nil {
			t.Fatal(err)
		}
	}
	return l, c
}
