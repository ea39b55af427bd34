// Package arch holds the rules about the whole tree: who may import whom.
package arch

import (
	"encoding/json"
	"errors"
	"io"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/exonode/exonode/"

// may says which top-level packages a top-level package may import, besides
// itself and what those may import. What is missing here may import nothing of
// ours. docs/ARCHITECTURE.md says what each package is for.
var may = map[string][]string{
	"cmd":      {"node", "client", "chaos", "bench", "audit", "bridge"},
	"scripts":  {"client", "chaos"},
	"examples": {"client"},
	"bench":    {"client", "chaos"},
	"node":     {"fsm", "ledger", "transport", "discovery", "membership", "server", "outbox", "faults"},
	"server":   {"api", "fsm", "internal/framed"},
	"client":   {"api", "chain", "catalog", "outbox", "internal/framed"},
	"bridge":   {"client", "server"},
	"audit":    {"client", "fsm", "internal"},
	// It runs a node, so client itself must not need it.
	"client/clienttest": {"client", "node"},
	"api":               {"chain"},
	"chaos":             {"client", "faults"},
	"fsm":               {"chain", "gates", "catalog", "internal"},
	"ledger":            {"chain"},
	"gates":             {"chain", "catalog", "internal"},
	"membership":        {"chain"},
	"transport":         {"chain"},
	"chain":             {"internal"},
	"catalog":           nil,
	"discovery":         {"internal"},
	"outbox":            {"internal"},
	"faults":            {"internal"},
	"internal":          nil,
	// It belongs to the API, but is not for other programs to import.
	"internal/framed": {"api"},
	// Tests may use everything.
	"test": {"cmd", "bench", "scripts", "client/clienttest"},
}

// foreign says which top-level packages alone may import a dependency.
var foreign = map[string][]string{
	"google.golang.org/protobuf":          {"api", "server", "client", "internal/framed"},
	"cel.dev/cel-go":                      {"gates"},
	"connectrpc.com":                      {"api", "server", "client", "bench"},
	"github.com/hashicorp/raft":           {"fsm", "node", "transport", "membership", "bench", "internal"},
	"github.com/hashicorp/memberlist":     {"membership"},
	"github.com/cockroachdb/pebble":       {"ledger", "internal"},
	"github.com/spf13/cobra":              {"cmd"},
	"github.com/hashicorp/raft-wal":       {"node", "bench"},
	"github.com/hashicorp/raft-boltdb":    {"node"},
	"github.com/prometheus/client_golang": {"server", "node"},
	"go.opentelemetry.io":                 {"server", "node", "cmd"},
	"github.com/anishathalye/porcupine":   {"chaos"},
	"github.com/google/pprof":             {"bench"},
	"github.com/robfig/cron":              {"cmd"},
	"github.com/coreos/go-oidc":           {"internal"},
	"golang.org/x/oauth2":                 {"internal"},
	"golang.org/x/tools":                  {"audit", "scripts"},
}

// pure packages are functions of their arguments: no clock, no randomness, no
// I/O, and they compile to WebAssembly.
var pure = []string{"chain", "gates"}

var impure = []string{"os", "net", "net/http", "math/rand", "math/rand/v2", "crypto/rand", "syscall", "os/exec", "io/ioutil"}

type listed struct {
	ImportPath string
	Imports    []string
}

func packages(t *testing.T) []listed {
	t.Helper()
	cmd := exec.Command("go", "list", "-pgo=off", "-json=ImportPath,Imports", module+"...")
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	var all []listed
	for d := json.NewDecoder(out); ; {
		var p listed
		err := d.Decode(&p)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, p)
	}
	if err := cmd.Wait(); err != nil {
		t.Fatal(err)
	}
	if len(all) < 20 {
		t.Fatalf("go list names %d packages: something is wrong", len(all))
	}
	return all
}

// top returns the top-level directory of one of our packages.
func top(path string) (string, bool) {
	rest, ok := strings.CutPrefix(path, module)
	if !ok {
		return "", false
	}
	if _, apart := may[rest]; apart {
		return rest, true
	}
	dir, _, _ := strings.Cut(rest, "/")
	return dir, true
}

// reach is everything that a top-level package may import of ours.
func reach(from string) map[string]bool {
	seen := map[string]bool{from: true}
	queue := []string{from}
	for len(queue) > 0 {
		for _, next := range may[queue[0]] {
			if !seen[next] {
				seen[next] = true
				queue = append(queue, next)
			}
		}
		queue = queue[1:]
	}
	return seen
}

func TestImports(t *testing.T) {
	for _, p := range packages(t) {
		from, _ := top(p.ImportPath)
		allowed := reach(from)
		for _, imported := range p.Imports {
			if to, ours := top(imported); ours && !allowed[to] {
				t.Errorf("%s imports %s: %s may import %v", p.ImportPath, imported, from, may[from])
			}
			for dependency, users := range foreign {
				if (imported == dependency || strings.HasPrefix(imported, dependency+"/")) && from != "test" && !slices.Contains(users, from) {
					t.Errorf("%s imports %s, which is for %v alone", p.ImportPath, imported, users)
				}
			}
		}
	}
}

// TestBrowser holds what is for browsers, which the other tests don't see since it is built
// for them alone, to the chain.
func TestBrowser(t *testing.T) {
	cmd := exec.Command("go", "list", "-deps", module+"client/web/wasm")
	cmd.Env = append(cmd.Environ(), "GOOS=js", "GOARCH=wasm")
	out, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	var chain int
	for path := range strings.FieldsSeq(string(out)) {
		to, ours := top(path)
		switch {
		case to == "chain":
			chain++
		case to == "internal":
		case ours && path != module+"client/web/wasm":
			t.Errorf("client/web/wasm needs %s: it may import chain alone", path)
		case slices.Contains([]string{"net", "net/http"}, path):
			t.Errorf("client/web/wasm needs %s: exonode.js fetches", path)
		}
	}
	if chain == 0 {
		t.Error("client/web/wasm needs no package of chain: something is wrong")
	}
}

func TestPure(t *testing.T) {
	for _, p := range packages(t) {
		from, _ := top(p.ImportPath)
		isPure := slices.Contains(pure, from) && !strings.Contains(p.ImportPath, "/internal/")
		if !isPure && !strings.HasSuffix(p.ImportPath, "/internal/codec") {
			continue
		}
		for _, imported := range p.Imports {
			if slices.Contains(impure, imported) {
				t.Errorf("%s imports %s, and is to be pure", p.ImportPath, imported)
			}
		}
	}
}
