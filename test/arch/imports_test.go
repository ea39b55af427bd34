// Package arch tests rules about the whole tree, such as which package may import which.
package arch

import (
	"go/ast"
	gotypes "go/types"
	"path"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/exonode/exonode/"

// These are the folders of the code that only one program uses.
const exonode, exoguard = "cmd/exonode/internal/", "cmd/exoguard/internal/"

// may orders the packages. A package may import those in its rule, and whatever they may import.
// A rule also covers the folders below it that have none, but each package under node/ or a folder
// named internal needs its own. docs/ARCHITECTURE.md says what each package is for.
var may = map[string][]string{
	// Programs and tests
	"test":     {"cmd", "cmd/exoguard", "scripts", "client/clienttest", "internal/outbound/outboundtest", "internal/property", "internal/strictproxy"},
	"cmd":      {exonode + "cli/nodes", exonode + "cli/events", exonode + "cli/govern", exonode + "cli/audit", exonode + "cli/cluster", "internal/provenance"},
	"scripts":  {"chaos"},
	"examples": {"client"},

	// exoguard, which starts once per tool call
	"cmd/exoguard":     {exoguard + "hook", exoguard + "mcp", "internal/provenance"},
	exoguard + "mcp":   {exoguard + "guard", "internal/durable"},
	exoguard + "hook":  {exoguard + "guard", exoguard + "shell", "internal/outfile"},
	exoguard + "guard": {exoguard + "mask", "client/credentials", "internal/proxyflag"},
	exoguard + "mask":  {"internal/outfile", "internal/secretdir"},

	// Commands. No group imports another.
	exonode + "cli/audit":   {exonode + "cli", exonode + "period", "audit", "node/single"},
	exonode + "cli/cluster": {exonode + "cli", exonode + "preflight"},
	exonode + "cli/events":  {exonode + "cli/submit", "audit"},
	exonode + "cli/govern":  {exonode + "cli/hookfile", exonode + "enrol"},
	exonode + "cli/nodes":   {exonode + "cli/hookfile", "bench", "bridge", exonode + "preflight"},
	exonode + "cli":         {"node", "chaos", exonode + "founders", exonode + "livechain", exonode + "nodeuser", exonode + "permission", "internal/outfile", "internal/proxyflag", "internal/renew"},

	// Parts of groups
	exonode + "cli/submit":   {exonode + "cli", exonode + "logfollow"},
	exonode + "cli/hookfile": {exonode + "cli"},

	// Logic that the commands call
	"internal/appcheck":    {"chain", "faults"},
	exonode + "credential": {"gates"},
	exonode + "enrol":      {"client", "fsm", exonode + "credential"},
	exonode + "founders":   {"fsm", exonode + "credential"},
	exonode + "logfollow":  {"client"},
	exonode + "nodeuser":   {"chain"},
	exonode + "period":     {"audit", "ledger"},
	exonode + "permission": nil,
	"internal/outfile":     {"internal/durable"},
	exonode + "preflight":  {"node"},
	"internal/proxyflag":   {"client"},
	"internal/renew":       {"client", "internal/certfile"},

	// Clients and tools
	exoguard + "shell": nil,

	"bench":               {"chaos"},
	"chaos":               {"client", "internal/appcheck", "internal/corrupt", "internal/smallfile", "internal/wait", "internal/yamldoc", "internal/outfile", "internal/secretdir"},
	"audit":               {"client", "internal/verifier"},
	exonode + "livechain": {"client", "internal/verifier"},
	"bridge":              {"client", "server"},
	"client/clienttest":   {"client", "node/single"},
	"client/credentials":  {"internal/renew"},
	"client/web/wasm":     {"internal/extract"},
	"client":              {"catalog", "outbox", "internal/auditrun", "internal/backoff", "internal/extract", "internal/framed", "internal/outbound"},

	// A node, and its parts
	"node/single": {"node"},
	"node": {
		"node/acts", "node/clocks", "node/forward", "node/rotation", "node/tallies", "node/tokenuse",
		"internal/datadir", "internal/runs", "discovery", "membership", "internal/handover", "internal/logtail", "api/health",
	},
	"internal/datadir":  {"node/checkpoints", "node/raftstore", "ledger", "outbox", "internal/secretdir"}, // see also TestDataDirIsOffline
	"internal/runs":     {"gates", "transport", "internal/wait"},
	"node/acts":         {"node/pipeline", "internal/calls", "internal/losses", "transport", "internal/idtoken", "internal/wait"},
	"node/checkpoints":  {"node/signing", "internal/nodeapi", "internal/outbound", "internal/verifier", "transport", "faults", "internal/wait"},
	"node/clocks":       {"internal/wait"},
	"node/forward":      {"node/webhook", "server", "internal/bucket", "internal/certfile"}, // it selects entries as a search does
	"node/pipeline":     {"internal/nodeapi"},
	"node/raftstore":    {"fsm", "internal/damage", "internal/durable", "internal/pagecache"},
	"node/rotation":     {"transport"},
	"node/shared":       {"internal/durable", "internal/wait"},
	"node/signing":      {"chain", "internal/durable"},
	"node/tallies":      {"internal/nodeapi", "internal/wait"},
	"node/tokenuse":     {"node/shared", "internal/nodeapi"},
	"node/webhook":      {"catalog", "node/shared", "chain", "internal/backoff", "internal/httpanswer", "internal/outbound", "internal/reread", "internal/wording"},
	"server":            {"api/health", "internal/calls", "internal/extract", "internal/forecast", "internal/intake", "internal/losses", "internal/nodeapi", "internal/conns", "internal/framed", "internal/httpgzip", "internal/latency", "internal/logdedup", "internal/spelling", "internal/wording"},
	"internal/forecast": {"internal/losses", "internal/seek"},
	"internal/losses":   {"internal/lastcopy"},
	"internal/calls":    {"api", "fsm"},
	"internal/nodeapi":  {"api", "fsm", "internal/seek"},
	"internal/verifier": {"api", "fsm", "internal/extract", "internal/outfile"},
	"fsm":               {"internal/holds", "internal/backoff"},
	"internal/holds":    {"gates"},
	"internal/erasure":  {"ledger/segments", "internal/wait"},
	"ledger":            {"internal/archive", "internal/conns", "internal/damage", "internal/seek"},
	"internal/seek":     {"gates"},
	"internal/archive":  {"internal/erasure", "internal/bucket", "internal/backoff"},
	"ledger/segments":   {"chain", "internal/durable", "internal/pagecache"},
	"membership":        {"chain", "internal/backoff", "internal/conns", "internal/durable", "internal/raftlog", "internal/wait"},
	"transport":         {"chain", "internal/backoff", "internal/conns", "internal/durable", "internal/smallfile", "internal/outfile"},
	"discovery":         {"internal/backoff"},
	"faults":            {"internal/backoff"},
	"outbox":            {"internal/durable"},

	// Formats and rules
	"api/health":        {"internal/lastcopy", "internal/hostinfo"},
	"internal/lastcopy": {"api"},
	"api/mapping":       {"internal/logtime", "internal/yamldoc"},
	"internal/intake":   {"api/mapping"},
	"internal/extract":  {"internal/tally", "internal/plaintext"},
	"internal/tally":    {"chain"},
	"internal/framed":   {"api"},
	"internal/logtime":  {"api"},
	"api":               {"internal/wording", "chain", "internal/diskspace", "internal/plaintext"},
	"internal/about":    {"chain", "catalog"},
	"gates":             {"internal/about", "internal/codec", "internal/seqlist", "internal/tally", "internal/yamldoc"},
	"chain":             {"internal/eddsa", "internal/lanes", "internal/ordered", "internal/plural"},
	"catalog":           nil,

	"catalog/internal/gen": nil,

	// Helpers
	"internal/auditrun":  nil,
	"internal/backoff":   nil,
	"internal/bucket":    {"internal/backoff", "internal/outbound", "internal/outfile"},
	"internal/certfile":  {"internal/outbound", "internal/reread"},
	"internal/codec":     nil,
	"internal/ordered":   nil,
	"internal/seqlist":   nil,
	"internal/conns":     nil,
	"internal/corrupt":   {"internal/durable"},
	"internal/damage":    nil,
	"internal/diskspace": {"internal/plural"},
	"internal/durable":   nil,
	"internal/eddsa":     nil,
	"internal/handover":  nil,
	"internal/hostinfo":  {"internal/diskspace"},
	"internal/httpgzip":  nil,
	"internal/idtoken":   {"internal/outbound", "internal/smallfile"},
	"internal/lanes":     nil,
	"internal/latency":   nil,
	"internal/logdedup":  nil,
	"internal/logtail":   nil,
	"internal/outbound":  nil,
	"internal/pagecache": nil,
	"internal/plaintext": nil,
	"internal/plural":    nil,
	"internal/property":  nil,
	"internal/raftlog":   {"internal/logdedup"},
	"internal/reread":    {"internal/smallfile"},
	"internal/secretdir": {"internal/durable"},
	"internal/smallfile": {"internal/plaintext"},
	"internal/spelling":  nil,
	"internal/wait":      nil,
	"internal/wording":   {"internal/plural"},
	"internal/yamldoc":   nil,

	"internal/httpanswer":  nil,
	"internal/provenance":  nil,
	"internal/strictproxy": nil,

	"internal/outbound/outboundtest": {"internal/outbound"},
}

// foreign restricts a dependency to some rules of may, and to test. "x/..." stands for x and the
// rules below it.
var foreign = map[string][]string{
	"cel.dev/cel-go":                      {"gates"},
	"connectrpc.com":                      {"api", "server", "client", "bench"},
	"github.com/anishathalye/porcupine":   {"chaos"},
	"github.com/cockroachdb/pebble":       {"ledger/...", "internal/corrupt"},
	"github.com/coreos/go-oidc":           {"internal/idtoken"},
	"github.com/google/pprof":             {"bench"},
	"github.com/hashicorp/memberlist":     {"membership"},
	"github.com/hashicorp/raft":           {"fsm", "node/...", "internal/datadir", "transport", "membership", "bench", "internal/raftlog", "internal/runs"},
	"github.com/hashicorp/raft-boltdb":    {"node/...", "internal/datadir"},
	"github.com/hashicorp/raft-wal":       {"node/...", "internal/datadir", "bench"},
	"github.com/minio/minio-go":           {"internal/bucket"},
	"github.com/prometheus/client_golang": {"server", "node/..."},
	"github.com/robfig/cron":              {exonode + "cli/..."},
	"github.com/spf13/cobra":              {exonode + "cli/..."},
	"go.opentelemetry.io":                 {"server", "node/...", exonode + "cli/..."},
	"golang.org/x/oauth2":                 {"internal/idtoken"},
	"golang.org/x/tools":                  {"audit", "scripts"},
	"google.golang.org/protobuf":          {"api", "server", "client", "internal/framed", "internal/nodeapi"},
	"mvdan.cc/sh":                         {exoguard + "shell"},
}

// pure packages are functions of their arguments: no clock, no randomness and no I/O. They compile
// to WebAssembly, and import nothing in impure.
var (
	pure   = []string{"chain", "gates", "internal/about", "internal/codec", "internal/eddsa", "internal/lanes", "internal/plural", "internal/seqlist"}
	impure = []string{"os", "net", "net/http", "math/rand", "math/rand/v2", "crypto/rand", "syscall", "os/exec", "io/ioutil"}
)

var ourRules = rules{may: may, foreign: foreign, pure: pure}

func TestImports(t *testing.T) {
	for _, problem := range ourRules.check(readImports(t)) {
		t.Error(problem)
	}
}

// TestAliases checks that each name that server shares with internal/nodeapi is an alias. The API check
// can't tell an alias from another type with the same name.
func TestAliases(t *testing.T) {
	types := map[string]map[string]*ast.TypeSpec{"server": {}, "internal/nodeapi": {}}
	eachFile(t, []string{"server", "internal"}, func(name string, _ []byte, file *ast.File) {
		for node := range ast.Preorder(file) {
			if spec, ok := node.(*ast.TypeSpec); ok && spec.Name.IsExported() && types[path.Dir(name)] != nil {
				types[path.Dir(name)][spec.Name.Name] = spec
			}
		}
	})
	for name := range types["internal/nodeapi"] {
		if spec := types["server"][name]; spec != nil && (!spec.Assign.IsValid() || gotypes.ExprString(spec.Type) != "nodeapi."+name) {
			t.Errorf("server.%s must be an alias of nodeapi.%[1]s", name)
		}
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
