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

// serverPart is the folder of the server's parts.
const serverPart = "server/internal/"

// may orders the packages. A package may import those in its rule, and whatever they may import.
// A rule also covers the folders below it that have none, but each package under node/ or a folder
// named internal needs its own. docs/ARCHITECTURE.md says what each package is for.
var may = map[string][]string{
	// Programs and tests
	"test":     {"cmd", "cmd/exoguard", "scripts", "client/clienttest", "internal/network/outbound/outboundtest", "internal/testkit/leaderlog", "internal/testkit/property", "internal/testkit/releases", "internal/testkit/strictproxy", serverPart + "guardedtest"},
	"cmd":      {exonode + "cli/nodes", exonode + "cli/events", exonode + "cli/govern", exonode + "cli/audit", exonode + "cli/cluster", "internal/helpers/provenance"},
	"scripts":  {"chaos"},
	"examples": {"client"},

	// The ten-year story, which has only tests
	exonode + "years": {"cmd"},

	// exoguard, which starts once per tool call
	"cmd/exoguard":     {exoguard + "hook", exoguard + "mcp", "internal/helpers/provenance"},
	exoguard + "mcp":   {exoguard + "guard", "internal/durable"},
	exoguard + "hook":  {exoguard + "guard", exoguard + "shell", "internal/files/outfile"},
	exoguard + "guard": {exoguard + "mask", "client/credentials", "internal/network/proxyflag"},
	exoguard + "mask":  {"internal/files/outfile", "internal/files/secretdir"},

	// Commands. No group imports another.
	exonode + "cli/audit":   {exonode + "cli", exonode + "period", "audit", "node/single"},
	exonode + "cli/cluster": {exonode + "cli", exonode + "preflight"},
	exonode + "cli/events":  {exonode + "cli/submit", "audit"},
	exonode + "cli/govern":  {exonode + "cli/hookfile", exonode + "enrol", exonode + "renewal"},
	exonode + "cli/nodes":   {exonode + "cli/hookfile", "bench", "bridge", exonode + "preflight"},
	exonode + "cli":         {"node", "chaos", exonode + "backups", exonode + "founders", exonode + "livechain", exonode + "nodeuser", exonode + "permission", "internal/files/outfile", "internal/network/proxyflag", "internal/network/renew"},

	// Parts of groups
	exonode + "cli/submit":   {exonode + "cli", exonode + "logfollow"},
	exonode + "cli/hookfile": {exonode + "cli"},

	// Logic that the commands call
	"internal/appcheck":          {"chain", "faults"},
	exonode + "backups":          {"api", "internal/bucket", "internal/helpers/wait"},
	exonode + "credential":       {"gates"},
	exonode + "enrol":            {"client", "fsm", exonode + "credential"},
	exonode + "founders":         {"fsm", exonode + "credential", "internal/operations"},
	exonode + "logfollow":        {"client"},
	exonode + "nodeuser":         {"chain"},
	exonode + "period":           {"audit", "ledger"},
	exonode + "permission":       nil,
	"internal/files/outfile":     {"internal/durable"},
	exonode + "preflight":        {"node"},
	exonode + "renewal":          {"client", "internal/network/idtoken"},
	"internal/network/proxyflag": {"client"},
	"internal/network/renew":     {"client", "internal/network/certfile"},

	// Clients and tools
	exoguard + "shell": nil,

	"bench":               {"chaos"},
	"chaos":               {"client", "internal/appcheck", "internal/testkit/corrupt", "internal/files/smallfile", "internal/helpers/wait", "internal/files/yamldoc", "internal/files/outfile", "internal/files/secretdir"},
	"audit":               {"client", "internal/operations", "internal/proofs/verifier"},
	exonode + "livechain": {"client", "internal/proofs/verifier"},
	"bridge":              {"client", "server"},
	"client/clienttest":   {"client", "node/single"},
	"client/credentials":  {"internal/network/renew"},
	"client/web/wasm":     {"internal/proofs/extract"},
	"client":              {"catalog", "outbox", "internal/auditrun", "internal/helpers/backoff", "internal/proofs/extract", "internal/network/framed", "internal/network/httpanswer", "internal/network/outbound", "internal/resend/kept"},

	// A node, and its parts
	"node/single": {"node"},
	"node": {
		"node/acts", "node/clocks", "node/forward", "node/rotation", "node/tallies", "node/tokenuse", "node/internal/backedup", "node/internal/confirmations", "node/internal/expired",
		"node/internal/access", "node/internal/journal", "node/internal/purge", "internal/cluster/copies",
		"discovery", "internal/logtail", "api/health",
	},
	"node/internal/access":     {"node/pipeline", "server"},
	"node/internal/journal":    {"node/pipeline", "outbox", "internal/damage", "internal/helpers/wait"},
	"node/internal/purge":      {"node/internal/reads", "internal/storage/datadir"},
	"node/internal/reads":      {"node/pipeline", "ledger"},
	"internal/cluster/copies":  {"internal/cluster/members", "internal/cluster/rafthost", "internal/cluster/rejoin"},
	"internal/cluster/members": {"fsm", "membership", "transport"},
	"internal/cluster/rafthost": {
		"node/pipeline", "node/raftstore", "transport", "faults", "internal/cluster/handover", "internal/helpers/raftlog", "internal/helpers/wait",
	},
	"internal/cluster/rejoin":         {"internal/cluster/runs", "internal/storage/datadir"},
	"internal/storage/datadir":        {"node/checkpoints", "node/raftstore", "ledger", "outbox", "internal/files/secretdir"}, // see also TestDataDirIsOffline
	"internal/cluster/runs":           {"gates", "transport", "internal/helpers/wait"},
	"node/acts":                       {"node/pipeline", "internal/records/erasurereport", "internal/records/calls", "internal/storage/losses", "transport", "internal/network/idtoken", "internal/helpers/wait"},
	"node/checkpoints":                {"node/signing", "internal/nodeapi", "internal/network/outbound", "internal/proofs/verifier", "transport", "faults", "internal/helpers/wait"},
	"node/clocks":                     {"internal/helpers/wait"},
	"node/forward":                    {"node/webhook", "server", "internal/bucket", "internal/files/mistaken", "internal/network/certfile"}, // it selects entries as a search does
	"node/pipeline":                   {"internal/nodeapi", "internal/helpers/stall"},
	"node/raftstore":                  {"fsm", "internal/damage", "internal/durable", "internal/storage/pagecache"},
	"node/rotation":                   {"transport"},
	"node/shared":                     {"internal/durable", "internal/helpers/wait"},
	"node/signing":                    {"chain", "internal/durable"},
	"node/tallies":                    {"internal/nodeapi", "internal/helpers/wait"},
	"node/internal/confirmations":     {"internal/records/backupreports"},
	"node/internal/backedup":          {"node/shared", "internal/records/backupreports"},
	"node/internal/expired":           {"node/shared", "gates"},
	"node/tokenuse":                   {"node/shared", "internal/nodeapi"},
	"node/webhook":                    {"catalog", "node/shared", "chain", "internal/helpers/backoff", "internal/network/httpanswer", "internal/network/outbound", "internal/reread", "internal/wording"},
	"server":                          {serverPart + "ingest", serverPart + "deletion", serverPart + "extracts", "api/health", "internal/records/erasurereport", "internal/intake", "internal/storage/losses", "internal/nodeapi", "internal/network/conns", "internal/network/framed", "internal/network/httpgzip", "internal/helpers/latency", "internal/helpers/logdedup", "internal/search/spelling", "internal/wording"},
	"internal/records/forecast":       {"internal/storage/losses", "internal/seek", "gates/policyfile"},
	"internal/storage/losses":         {"internal/storage/lastcopy"},
	"internal/records/erasurereport":  {"api", "internal/records/about", "internal/search/spelling"},
	"internal/records/calls":          {"api", "fsm"},
	"internal/nodeapi":                {"api", "fsm", "gates/explain", "internal/seek", "internal/runout", "internal/undelivered"},
	"internal/runout":                 {"gates", "internal/wording", "internal/storage/diskspace"},
	"internal/undelivered":            {"api", "node/shared"},
	"internal/proofs/verifier":        {"api", "fsm", "internal/proofs/extract", "internal/files/outfile"},
	"fsm":                             {"internal/records/holds", "internal/helpers/backoff"},
	"internal/records/holds":          {"gates"},
	"internal/storage/erasuretracker": {"ledger/segments", "internal/helpers/wait"},
	"ledger":                          {"internal/archive", "internal/network/conns", "internal/damage", "internal/search/index"},
	"internal/search/index":           {"internal/seek", "internal/storage/erasuretracker", "internal/helpers/backoff"},
	"internal/seek":                   {"gates"},
	"internal/archive":                {"internal/storage/erasuretracker", "internal/bucket", "internal/helpers/backoff"},
	"ledger/segments":                 {"chain", "internal/durable", "internal/storage/pagecache"},
	"membership":                      {"chain", "internal/cluster/standby", "internal/helpers/backoff", "internal/network/conns", "internal/durable", "internal/helpers/raftlog", "internal/helpers/wait"},
	"transport":                       {"chain", "internal/cluster/standby", "internal/helpers/backoff", "internal/helpers/stall", "internal/network/conns", "internal/durable", "internal/files/smallfile", "internal/files/outfile"},
	"discovery":                       {"internal/helpers/backoff"},
	"faults":                          {"faults/probe"},
	"faults/probe":                    nil,
	"outbox":                          {"internal/durable"},

	// The parts of the server
	serverPart + "deletion":    {serverPart + "search"},
	serverPart + "extracts":    {serverPart + "search", serverPart + "oldclients", "internal/proofs/extract"},
	serverPart + "ingest":      {"server/otlp", serverPart + "concurrency", "internal/intake", "internal/nodeapi"},
	"server/otlp":              {"api"},
	serverPart + "guardedtest": {serverPart + "guarded", "ledger"},
	serverPart + "search":      {"internal/records/erasurereport", serverPart + "guarded", serverPart + "query", serverPart + "deadline"},
	serverPart + "guarded":     {"internal/records/erasurereport", serverPart + "visibility", serverPart + "unguarded", serverPart + "staleness", serverPart + "concurrency", "internal/records/calls", "internal/records/forecast", "internal/cluster/standby", "internal/proofs/extract"},
	serverPart + "unguarded":   {"internal/nodeapi"},
	serverPart + "visibility":  {"api", "gates"},
	serverPart + "staleness":   {"internal/nodeapi"},
	serverPart + "oldclients":  {"api", "gates"},
	serverPart + "query":       {"api"},
	serverPart + "deadline":    nil,
	serverPart + "concurrency": {"api"},

	// Formats and rules
	"api/health":                {"internal/storage/lastcopy", "internal/helpers/hostinfo", "internal/helpers/backupage"},
	"internal/storage/lastcopy": {"api"},
	"api/mapping":               {"internal/intake/logtime", "internal/files/yamldoc"},
	"internal/intake":           {"api/mapping"},
	"internal/proofs/extract":   {"internal/tally", "internal/plaintext", "internal/proofs/origins"},
	"internal/proofs/origins":   {"chain"},
	"internal/tally":            {"chain"},
	"internal/network/framed":   {"api"},
	"internal/resend/kept":      {"internal/resend", "internal/durable", "internal/helpers/hostinfo"},
	"internal/resend":           {"api"},
	"internal/intake/logtime":   {"api"},
	"api":                       {"internal/wording", "chain", "internal/storage/diskspace", "internal/plaintext", "internal/helpers/jsonscan"},
	"internal/records/about":    {"chain", "catalog"},
	"gates":                     {"internal/records/about", "internal/records/codec", "internal/records/seqlist", "internal/tally", "internal/files/yamldoc"},
	"gates/policyfile":          {"internal/operations"},
	"gates/explain":             {"gates/policyfile"},
	"internal/operations":       {"gates", "internal/wording"},
	"chain":                     {"internal/proofs/eddsa", "internal/proofs/lanes", "internal/helpers/ordered", "internal/helpers/plural"},
	"catalog":                   {"internal/helpers/jsonscan"},

	"catalog/internal/gen": nil,

	// The reports of backups
	"internal/records/backupreports": {"internal/nodeapi", "internal/records/erasurereport", "internal/helpers/backupage"},
	"internal/helpers/backupage":     nil,

	// Helpers
	"internal/auditrun":          nil,
	"internal/helpers/backoff":   nil,
	"internal/bucket":            {"internal/helpers/backoff", "internal/helpers/hostinfo", "internal/network/outbound", "internal/files/outfile"},
	"internal/network/certfile":  {"internal/network/outbound", "internal/reread"},
	"internal/records/codec":     nil,
	"internal/helpers/ordered":   nil,
	"internal/helpers/jsonscan":  nil,
	"internal/records/seqlist":   nil,
	"internal/network/conns":     nil,
	"internal/testkit/corrupt":   {"internal/durable"},
	"internal/damage":            nil,
	"internal/storage/diskspace": {"internal/helpers/plural"},
	"internal/durable":           nil,
	"internal/proofs/eddsa":      nil,
	"internal/cluster/handover":  nil,
	"internal/cluster/standby":   nil,
	"internal/helpers/hostinfo":  {"internal/storage/diskspace"},
	"internal/network/httpgzip":  nil,
	"internal/network/idtoken":   {"internal/network/outbound", "internal/files/smallfile"},
	"internal/proofs/lanes":      nil,
	"internal/helpers/latency":   nil,
	"internal/helpers/logdedup":  nil,
	"internal/logtail":           nil,
	"internal/network/outbound":  nil,
	"internal/storage/pagecache": nil,
	"internal/plaintext":         nil,
	"internal/helpers/plural":    nil,
	"internal/testkit/property":  nil,
	"internal/helpers/raftlog":   {"internal/helpers/logdedup"},
	"internal/reread":            {"internal/files/smallfile"},
	"internal/files/mistaken":    nil,
	"internal/files/secretdir":   {"internal/durable"},
	"internal/files/smallfile":   {"internal/plaintext"},
	"internal/search/spelling":   nil,
	"internal/helpers/stall":     nil,
	"internal/helpers/wait":      nil,
	"internal/wording":           {"internal/helpers/plural"},
	"internal/files/yamldoc":     nil,

	"internal/network/httpanswer":  nil,
	"internal/helpers/provenance":  nil,
	"internal/testkit/leaderlog":   {"internal/storage/datadir"},
	"internal/testkit/releases":    nil,
	"internal/testkit/strictproxy": nil,

	"internal/network/outbound/outboundtest": {"internal/network/outbound"},
}

// foreign restricts a dependency to some rules of may, and to test. "x/..." stands for x and the
// rules below it.
var foreign = map[string][]string{
	"cel.dev/cel-go":                      {"gates"},
	"connectrpc.com":                      {"api", "server/...", "client", "bench"},
	"github.com/anishathalye/porcupine":   {"chaos"},
	"github.com/cockroachdb/pebble":       {"ledger/...", "internal/search/index", "internal/testkit/corrupt", serverPart + "guardedtest"},
	"github.com/coreos/go-oidc":           {"internal/network/idtoken"},
	"github.com/google/pprof":             {"bench"},
	"github.com/hashicorp/memberlist":     {"membership"},
	"github.com/hashicorp/raft":           usesRaft,
	"github.com/hashicorp/raft-boltdb":    {"node/...", "internal/storage/datadir"},
	"github.com/hashicorp/raft-wal":       {"node/...", "internal/storage/datadir", "bench"},
	"filippo.io/age":                      {exonode + "backups", exonode + "cli/cluster"},
	"github.com/minio/minio-go":           {"internal/bucket"},
	"github.com/prometheus/client_golang": {"server", "node/...", "internal/cluster/rafthost", exonode + "cli/audit"},
	"github.com/robfig/cron":              {exonode + "cli/..."},
	"github.com/spf13/cobra":              {exonode + "cli/..."},
	"go.opentelemetry.io":                 {"server", "server/otlp", "node/...", exonode + "cli/..."},
	"golang.org/x/oauth2":                 {"internal/network/idtoken"},
	"golang.org/x/tools":                  {"audit", "scripts"},
	"google.golang.org/protobuf":          {"api", "server/...", "client", "internal/network/framed", "internal/nodeapi"},
	"mvdan.cc/sh":                         {exoguard + "shell"},
}

var usesRaft = []string{
	"fsm", "node/...", "transport", "membership", "bench", "internal/storage/datadir", "internal/helpers/raftlog", "internal/testkit/leaderlog",
	"internal/cluster/copies", "internal/cluster/members", "internal/cluster/rafthost", "internal/cluster/runs", serverPart + "guardedtest",
}

// pure packages are functions of their arguments: no clock, no randomness and no I/O. They compile
// to WebAssembly, and import nothing in impure.
var (
	pure   = []string{"chain", "gates", "internal/records/about", "internal/records/codec", "internal/proofs/eddsa", "internal/proofs/lanes", "internal/helpers/plural", "internal/records/seqlist"}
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
