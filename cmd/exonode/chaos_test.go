package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// typed runs a command line, and returns its exit status and output.
func typed(t *testing.T, words ...string) (status int, stdout, stderr string) {
	t.Helper()
	var out, errs bytes.Buffer
	status = run(t.Context(), words, strings.NewReader(""), &out, &errs)
	return status, out.String(), errs.String()
}

// supervised returns the directory of a lab whose supervisor accepts every action, and a function
// that returns the last one.
func supervised(t *testing.T) (dir string, told func() string) {
	t.Helper()
	dir, err := os.MkdirTemp("", "lab") // a socket's path must be short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) }) // the system cleans up otherwise
	listener, err := net.Listen("unix", filepath.Join(dir, "control.sock"))
	if err != nil {
		t.Fatal(err)
	}
	words := make(chan string, 1)
	s := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPost { // a command also asks for the status
			http.NotFound(w, r)
			return
		}
		b, _ := io.ReadAll(r.Body) // an incomplete body fails the test
		words <- string(b)
	})}
	server := &httptest.Server{Listener: listener, Config: s}
	server.Start()
	t.Cleanup(server.Close)
	return dir, func() string {
		select {
		case text := <-words:
			return text
		default:
			return "nothing"
		}
	}
}

// TestFlagsAmongWords checks that flags can appear anywhere in a fault command, and that a clock's
// offset can still be negative.
func TestFlagsAmongWords(t *testing.T) {
	dir, told := supervised(t)
	for _, test := range []struct{ words, want string }{
		{"chaos partition n1 n2,n3 --dir DIR", "partition n1 n2,n3"},
		{"chaos partition n1 --dir DIR n2,n3 -o json", "partition n1 n2,n3"},
		{"chaos --dir DIR kill n1 -o json", "kill n1"},
		{"chaos clock n1 -5s --dir DIR", "clock n1 -5s"},
		{"chaos clock --dir DIR n1 -1h30m -o json", "clock n1 -1h30m0s"},
		{"-o json chaos clock n1 -.5s --dir DIR", "clock n1 -500ms"},
		{"chaos clock --dir DIR -- n1 -5s", "clock n1 -5s"},
		{"chaos clock n1 --for 90s -5s --dir DIR", "clock n1 -5s for 1m30s"},
		{"chaos clock n1 5s --dir=DIR", "clock n1 5s"},
		{"chaos corrupt --seed 7 n1 --kind cut raft/*.db --dir DIR", "corrupt n1 raft/*.db cut seed 7"},
	} {
		status, out, errs := typed(t, strings.Fields(strings.ReplaceAll(test.words, "DIR", dir))...)
		if got := told(); status != cli.ExitOK || got != test.want {
			t.Errorf("%s: %q, status %d, %s%s", test.words, got, status, out, errs)
		}
		if strings.Contains(test.words, "json") != json.Valid([]byte(out)) {
			t.Errorf("%s prints %q", test.words, out)
		}
	}
	// A flag's value isn't an argument of the action.
	if status, _, errs := typed(t, "chaos", "clock", "n1", "1s", "--dir", dir, "--timeout", "-5s"); status != cli.ExitUsage || !strings.Contains(errs, "--timeout is -5s") {
		t.Errorf("status %d: %s", status, errs)
	}
}

// TestChaosRefuses checks that impossible values are refused before anything runs, with the name of
// the flag.
func TestChaosRefuses(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	faulty := filepath.Join(dir, "faulty.yaml")
	if err := os.WriteFile(faulty, []byte(`steps: [{at: 1s, do: partition n1 n9}]`), 0o600); err != nil {
		t.Fatal(err)
	}
	for words, want := range map[string]string{
		"run --duration -5s":                      "--duration is -5s",
		"run --duration 0s":                       "--duration is 0s",
		"run --duration 1s":                       "no fault happens within 1s",
		"run crashes --duration 500ms":            "no fault happens within 500ms",
		"run --nodes 0":                           "--nodes is 0",
		"run --nodes 10":                          "--nodes is 10",
		"run --nodes 1 --faults partition":        "partition needs at least 2 nodes",
		"run --faults foo":                        `"foo" is invalid`,
		"run trap-removed-node --nodes 3":         "with 3 nodes, there is no n5",
		"run " + faulty:                           "there is no n9",
		"run partitions --against":                "scenario partitions has faults",
		"run --against --faults kill":             "omit --faults",
		"run --against --dir x":                   "omit --dir",
		"run --environment foo":                   `no environment "foo"`,
		"run calm --dir " + dir:                   "is not a chaos lab's, and is left alone (foreign_data)",
		"run calm --report " + dir:                "choose another file with --report",
		"run calm --report " + dir + "/none/x":    "choose another file with --report",
		"run --against --addr 127.0.0.1:1":        "(unreachable)",
		"up -n 0 --dir " + dir + "/lab":           "--nodes is 0",
		"up -n -2 --dir " + dir + "/lab":          "--nodes is -2",
		"up --nodes 16 --dir " + dir + "/lab":     "--nodes is 16",
		"up --dir " + dir:                         "is not a chaos lab's, and is left alone (foreign_data)",
		"up --dir lab/" + strings.Repeat("x", 91): "use a shorter path with --dir",
		"up --port 65535 --dir " + dir + "/lab":   "--port is 65535",
		"up --policy none --dir " + dir + "/lab":  "none",
		"kill n1 --for 0s --dir " + dir + "/lab":  "not a duration above 0",
		"throttle n1 0 --dir " + dir + "/lab":     "want at least 1",
		"isolate all --dir " + dir + "/lab":       "there are no others",
		"corrupt n1 ../n2 --dir " + dir:           "outside the node's data directory",
		"corrupt n1 --kind x --dir " + dir:        `--kind is "x"`,
	} {
		status, out, errs := typed(t, append([]string{"chaos"}, strings.Fields(words)...)...)
		if status != cli.ExitUsage || !strings.Contains(errs, want) {
			t.Errorf("chaos %s: status %d, want %q in %s%s", words, status, want, out, errs)
		}
	}
	if _, err := os.Stat(filepath.Join(dir, "lab")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the lab's directory: %v", err)
	}
	if left, err := filepath.Glob("*"); err != nil || len(left) != 1 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}

// TestAgainstSilence checks that --timeout limits the wait for the first answer, and that nothing
// runs without one.
func TestAgainstSilence(t *testing.T) {
	t.Chdir(t.TempDir())
	listener, err := net.Listen("tcp", "127.0.0.1:0") // connections wait in its queue
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	status, _, errs := typed(t, "chaos", "run", "--against", "--addr", listener.Addr().String(), "--timeout", "50ms")
	if status != cli.ExitUsage || !strings.Contains(errs, "(unreachable)") || !strings.Contains(errs, "nothing was run") {
		t.Errorf("status %d: %s", status, errs)
	}
}
