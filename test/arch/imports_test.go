// Package arch tests rules about the whole tree, such as which package may import which.
package arch

import (
	"slices"
	"strings"
	"testing"
)

const module = "github.com/exonode/exonode/"

// serverPart is the folder of the server's parts.
const serverPart = "node/server/internal/"

// layers orders the subfolders of a folder, from top to bottom. A subfolder imports only those in later rows.
// "." is the folder's own package. docs/ARCHITECTURE.md says what each folder is for.
var layers = map[string][][]string{
	".": {
		{"test"},
		{"cmd", "examples", "scripts"},
		{"bridge", "chaos"},
		{"client"},
		{"node"},
		{"discovery", "fsm", "membership", "transport"},
		{"api", "gates"},
		{"catalog", "chain"},
		{"internal"},
	},
	"node": {
		{"embedded"},
		{"."},
		{"access", "acts", "cluster", "forward", "journal"},
		{"server"},
		{"erasure"},
		{"datadir", "reads"},
		{"checkpoints", "pipeline"},
		{"nodeapi"},
		{"calls", "ledger", "raftstore", "upkeep"},
		{"sharedfile"},
	},
	"node/ledger": {
		{".", "ledgertest"},
		{"archive", "index"},
		{"erasuretracker"},
		{"losses", "seek", "segments"},
	},
	"cmd/exonode/internal/cli": {
		{"audit", "cluster", "events", "govern", "nodes"},
		{"hookfile", "submit"},
		{"."},
	},
}

// walls lists what a package must not need, even through others, although the layers would allow it.
var walls = map[string][]string{
	"client":             {"node", "fsm", "gates"}, // see also TestClientIsLight
	"client/web/wasm":    {"api"},
	"chaos":              {"node", "fsm", "gates"}, // a checker must not share the product's mistakes
	"node/datadir":       {"discovery", "membership"},
	"node/server":        {"node/datadir", "node/pipeline", "node/ledger/segments", "transport"}, // it reaches those through its Node
	"bridge/sqlbox":      {"node"},
	"bridge/slogbridge":  {"node"},
	"client/credentials": {"node"},
}

// foreign restricts a dependency to some folders, and to test.
var foreign = map[string][]string{
	"cel.dev/cel-go":                      {"gates/celexpr"},
	"connectrpc.com":                      {"api", "node/server", "client", "chaos/bench"},
	"filippo.io/age":                      {"cmd/exonode/internal/backupstore", "cmd/exonode/internal/cli/cluster"},
	"github.com/anishathalye/porcupine":   {"chaos/check"},
	"github.com/cockroachdb/pebble":       {"node/ledger", "chaos/corrupt", serverPart + "guardedtest"},
	"github.com/coreos/go-oidc":           {"internal/network/idtoken"},
	"github.com/google/pprof":             {"chaos/bench", "scripts/pgo"},
	"github.com/hashicorp/memberlist":     {"membership"},
	"github.com/hashicorp/raft":           {"node", "fsm", "membership", "transport", "chaos/bench/limits", "internal/logging"},
	"github.com/hashicorp/raft-boltdb":    {"node/datadir", "node/raftstore"},
	"github.com/hashicorp/raft-wal":       {"node", "chaos/bench/limits"},
	"github.com/minio/minio-go":           {"internal/bucket"},
	"github.com/prometheus/client_golang": {"node", "cmd/exonode/internal/cli/audit"},
	"github.com/robfig/cron":              {"cmd/exonode/internal/cli"},
	"github.com/spf13/cobra":              {"cmd/exonode/internal/cli"},
	"go.opentelemetry.io":                 {"api/otlp", "node", "cmd/exonode/internal/cli"},
	"golang.org/x/oauth2":                 {"internal/network/idtoken"},
	"golang.org/x/tools":                  {"cmd/exonode/audit", "scripts"},
	"google.golang.org/protobuf":          {"api", "client", "node/nodeapi", "node/server"},
	"mvdan.cc/sh":                         {"cmd/internal/shell"},
}

// The packages in the pure folders are functions of their arguments: no clock, no randomness and no I/O. They compile
// to WebAssembly, import nothing in impure, and of our own packages only pure ones.
var (
	pure   = []string{"chain", "gates", "catalog", "internal/crypto", "internal/ordered", "internal/statecodec", "internal/text"}
	impure = []string{"os", "net", "net/http", "math/rand", "math/rand/v2", "crypto/rand", "syscall", "os/exec", "io/ioutil"}
)

var ourRules = rules{layers: layers, walls: walls, foreign: foreign, pure: pure}

func TestImports(t *testing.T) {
	for _, problem := range ourRules.check(readImports(t)) {
		t.Error(problem)
	}
}

// TestTwoPrograms checks that go install ./cmd/... installs nothing but exonode and exoguard.
func TestTwoPrograms(t *testing.T) {
	got := goList(t, nil, "-f", `{{if eq .Name "main"}}{{.ImportPath}}{{end}}`, module+"cmd/...")
	if want := []string{module + "cmd/exoguard", module + "cmd/exonode"}; !slices.Equal(got, want) {
		t.Errorf("cmd has the programs %v, want %v: move a tool to scripts or test", got, want)
	}
}

// TestBrowser checks that the verifier for browsers has no network code, even through a dependency.
func TestBrowser(t *testing.T) {
	deps := goList(t, []string{"GOOS=js", "GOARCH=wasm"}, "-deps", module+"client/web/wasm")
	if !slices.Contains(deps, module+"chain") {
		t.Errorf("client/web/wasm doesn't need chain, only:\n%s", strings.Join(deps, "\n"))
	}
	for _, path := range []string{"net", "net/http"} {
		if slices.Contains(deps, path) {
			t.Errorf("client/web/wasm needs %s: leave fetching to exonode.js", path)
		}
	}
}
