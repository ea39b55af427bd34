//race:never

package main

import (
	"bufio"
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/rogpeppe/go-internal/testscript"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/tlogtiles"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/client/tiledir"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/cmd/exonode/internal/cli/nodes"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/ledger/ledgertest"
	"github.com/exonode/exonode/node/ledger/segments"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/test/kit/level"
)

func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) != "exonode" { // otherwise, this is the program itself, run by a script
		flag.Parse()
		set := false
		flag.Visit(func(f *flag.Flag) { set = set || f.Name == "test.parallel" })
		if !set {
			_ = flag.Set("test.parallel", "4") // scripts mostly wait
		}
		_ = os.Setenv("EXONODE_CONFIG", os.DevNull) // commands in this process must not read the user's settings
	}
	testscript.Main(m, map[string]func(){"exonode": main})
}

// TestScripts runs the program as people do, against real nodes within the test's process.
// Each process costs about 30 ms, so most scripts stop after their main case with -short.
func TestScripts(t *testing.T) {
	t.Parallel()
	testscript.Run(t, scriptParams(t, "testdata/script"))
}

// TestScriptsSmoke runs two of the scripts that start many processes.
func TestScriptsSmoke(t *testing.T) {
	level.Smoke(t)
	t.Parallel()
	testscript.Run(t, scriptParams(t, "testdata/smoke"))
}

// TestScriptsE2E runs the other scripts that start many processes.
func TestScriptsE2E(t *testing.T) {
	level.Nightly(t, "scripts")
	t.Parallel()
	testscript.Run(t, scriptParams(t, "testdata/e2e"))
}

// scriptParams returns the environment and commands for the scripts in a directory.
func scriptParams(t *testing.T, dir string) testscript.Params {
	released, err := filepath.Abs("testdata/released")
	if err != nil {
		t.Fatal(err)
	}
	start, says, hup := jobs()
	return testscript.Params{
		Dir:                 dir,
		RequireExplicitExec: true,
		RequireUniqueNames:  true,
		Setup: func(env *testscript.Env) error {
			env.Setenv("HOME", env.WorkDir)
			env.Setenv("GOGC", "400") // most commands then end before their first collection
			env.Setenv("RELEASED", released)
			env.Setenv("XDG_CONFIG_HOME", filepath.Join(env.WorkDir, "xdg"))
			nodes := &scriptNodes{running: map[string]*scriptNode{}}
			env.Values[nodesKey{}], env.Values[jobsKey{}] = nodes, map[string]*job{}
			env.Defer(func() { nodes.stopAll() })
			return nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"as":         runAs,
			"asks":       runAsking,
			"waits":      runWaiting,
			"node":       startNode,
			"pair":       startPair,
			"halt":       stopNode,
			"leaderless": awaitLeaderless,
			"listen":     listen,
			"lines":      writeLines,
			"replace":    replaceInFiles,
			"big":        writeBig,
			"secret":     swapSecret,
			"authority":  makeAuthority,
			"damage":     damage,
			"alter":      alterVerdicts,
			"agekey":     ageKey,
			"flip":       flip,
			"forget":     forget,
			"kills":      kills,
			"killonce":   killOnce,
			"forge":      forge,
			"status":     wantStatus,
			"tail":       tail,
			"tailuntil":  tailUntil,
			"setfield":   setField,
			"capture":    capture,
			"interrupt":  interruptSubmit,
			"secrets":    findSecrets,
			"give":       giveSecret,
			"requested":  awaitRequest,
			"sealed":     awaitEntry,
			"metrics":    saveMetrics,
			"overtake":   overtake,
			"start":      start,
			"says":       says,
			"ends":       ends,
			"hup":        hup,
		},
	}
}

type nodesKey struct{}

// scriptNodes are the nodes of one script.
type scriptNodes struct {
	mu      sync.Mutex // guards running
	running map[string]*scriptNode
}

type scriptNode struct {
	node   *node.Node
	cancel context.CancelFunc
	done   chan error
}

func (n *scriptNode) stop() error {
	n.cancel()
	return <-n.done
}

func (s *scriptNodes) stopAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, n := range s.running {
		_ = n.stop() // the script has already ended
	}
	s.running = nil
}

// startNode implements `node NAME CLUSTER [SEED | tls CERT KEY]`. It starts a node with data
// directory NAME, and returns once the node serves. It sets NAME_api and NAME_peer to the node's
// addresses, and EXONODE_ADDR to the API of the first node. Without a seed, the node forms a
// cluster alone. If MANY_CUSTOMERS is set, it has private metrics, and a rate of one event per second.
// If STANDBY is set, it joins as a standby.
func startNode(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: node NAME CLUSTER [SEED | tls CERT KEY]")
	}
	cfg := scriptConfig(ts, args[0], args[1])
	cfg.EagerTallies = ts.Getenv("EXONODE_EAGER_TALLIES") != ""
	cfg.Standby = ts.Getenv("STANDBY") != ""
	if ts.Getenv("MANY_CUSTOMERS") != "" {
		cfg.API.PrivateMetrics = true
		cfg.API.WorkspaceRate = 1
	}
	switch len(args) {
	case 3:
		cfg.Discovery = node.Discovery{Seeds: args[2:]}
	case 5:
		cfg.API.TLS = serverTLS(ts, args[3], args[4])
	}
	await(ts, begin(ts, cfg))
}

// startPair implements `pair NAME NAME CLUSTER [tls CERT KEY]`. It starts two nodes like startNode,
// which form a cluster of two voters: without either one, there is no quorum.
func startPair(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 3 && len(args) != 6 {
		ts.Fatalf("usage: pair NAME NAME CLUSTER [tls CERT KEY]")
	}
	first, second := scriptConfig(ts, args[0], args[2]), scriptConfig(ts, args[1], args[2])
	// A busy machine must not make one node give up on the other.
	first.Timing.Heartbeat, first.Timing.Election, first.Timing.Lease = 2*time.Second, 2*time.Second, 2*time.Second
	first.Limits.Leaderless = time.Second // the default is five election timeouts
	second.Timing, second.Limits = first.Timing, first.Limits
	if len(args) == 6 {
		first.API.TLS = serverTLS(ts, args[4], args[5])
		second.API.TLS = first.API.TLS
	}
	discovery := node.Discovery{Seeds: []string{first.Listen.Peer}, Expect: 2}
	first.Discovery, second.Discovery = discovery, discovery
	a, b := begin(ts, first), begin(ts, second)
	await(ts, a)
	await(ts, b)
}

// scriptConfig returns the configuration of a node that forms a cluster alone.
func scriptConfig(ts *testscript.TestScript, name, file string) node.Config {
	cluster, err := node.LoadClusterFile(ts.MkAbs(file))
	ts.Check(err)
	log, err := os.OpenFile(ts.MkAbs(name+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	ts.Check(err)
	ts.Defer(func() { _ = log.Close() }) // the script has already ended
	logger, err := nodes.NewLogger(io.MultiWriter(log, nodeLog()), "debug", "text")
	ts.Check(err)
	return node.Config{
		DataDir: ts.MkAbs(name), Cluster: cluster, Name: name, Version: "test",
		Listen:    node.Listen{Peer: freeAddr(ts), Gossip: "127.0.0.1:0"},
		Discovery: node.Discovery{Expect: 1},
		API:       node.API{Listen: "127.0.0.1:0"},
		Timing:    node.Loopback(),
		Logger:    logger,
		Fatal:     func(err error) { panic(err) },
	}
}

// begin runs a node until the script ends or stops it.
func begin(ts *testscript.TestScript, cfg node.Config) *node.Node {
	n, err := node.New(cfg)
	ts.Check(err)
	ctx, cancel := context.WithCancel(context.Background())
	run := &scriptNode{node: n, cancel: cancel, done: make(chan error, 1)}
	go func() { run.done <- n.Run(ctx) }()
	nodes := ts.Value(nodesKey{}).(*scriptNodes)
	nodes.mu.Lock()
	nodes.running[cfg.Name] = run
	nodes.mu.Unlock()
	ts.Setenv(cfg.Name+"_api", n.APIAddr())
	ts.Setenv(cfg.Name+"_peer", cfg.Listen.Peer)
	ts.Setenv(cfg.Name+"_id", n.NodeID())
	return n
}

// await returns once a node serves.
func await(ts *testscript.TestScript, n *node.Node) {
	ready, stop := context.WithTimeout(context.Background(), time.Minute)
	defer stop()
	_, err := n.Await(ready, nodeapi.Consistency{Level: nodeapi.Linearizable})
	ts.Check(err)
	// The node reports that it is ready only after a read of its own, which may end later.
	for poll := time.Tick(5 * time.Millisecond); api.CodeOf(n.Ready()) == api.NotReady; <-poll {
		if ready.Err() != nil {
			ts.Fatalf("the node doesn't become ready: %v", n.Ready())
		}
	}
	if ts.Getenv("EXONODE_ADDR") == "" {
		ts.Setenv("EXONODE_ADDR", n.APIAddr())
	}
}

func nodeLog() io.Writer {
	if testing.Verbose() {
		return os.Stderr
	}
	return io.Discard
}

// ports provides addresses for all nodes of this process.
var ports lab.Ports

func freeAddr(ts *testscript.TestScript) string {
	addr, err := ports.Addr()
	ts.Check(err)
	return addr
}

// stopNode implements `halt NAME`. It returns once the node is down. The name stop is taken: it
// ends the script.
func stopNode(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: halt NAME")
	}
	nodes := ts.Value(nodesKey{}).(*scriptNodes)
	nodes.mu.Lock()
	n := nodes.running[args[0]]
	delete(nodes.running, args[0])
	nodes.mu.Unlock()
	if n == nil {
		ts.Fatalf("no node %s runs", args[0])
	}
	ts.Check(n.stop())
}

// awaitLeaderless implements `leaderless NAME`. It returns once the node reports that there is no
// leader. The node then refuses events without sending them.
func awaitLeaderless(ts *testscript.TestScript, _ bool, args []string) {
	nodes := ts.Value(nodesKey{}).(*scriptNodes)
	nodes.mu.Lock()
	n := nodes.running[args[0]].node
	nodes.mu.Unlock()
	poll, hung := time.Tick(20*time.Millisecond), time.After(time.Minute)
	for api.CodeOf(n.Ready()) != api.NoLeader {
		select {
		case <-poll:
		case <-hung:
			ts.Fatalf("%s doesn't miss its leader: %v", args[0], n.Ready())
		}
	}
}

// listen implements `listen NAME`. It occupies a TCP port for the rest of the script, and sets NAME
// to its address.
func listen(ts *testscript.TestScript, _ bool, args []string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	ts.Check(err)
	ts.Defer(func() { l.Close() })
	ts.Setenv(args[0], l.Addr().String())
}

// writeLines implements `lines FILE N`. It writes N events without ids, as JSON lines.
func writeLines(ts *testscript.TestScript, _ bool, args []string) {
	n, err := strconv.Atoi(args[1])
	ts.Check(err)
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, `{"kind":"agent.exit","data":{"agent_id":"a%d","pid":%d,"exit_code":0}}`+"\n", i, i+1)
	}
	ts.Check(os.WriteFile(ts.MkAbs(args[0]), []byte(b.String()), 0o600))
}

// replaceInFiles implements `replace REGEXP TEXT FILE…`. TEXT may have the escapes of a Go string. It stands in for
// sed -i, whose syntax differs between systems.
func replaceInFiles(ts *testscript.TestScript, _ bool, args []string) {
	pattern := regexp.MustCompile(args[0])
	text, err := strconv.Unquote(`"` + args[1] + `"`)
	ts.Check(err)
	for _, name := range args[2:] {
		content := ts.ReadFile(name)
		if !pattern.MatchString(content) {
			ts.Fatalf("%s has no match for %s", name, pattern)
		}
		ts.Check(os.WriteFile(ts.MkAbs(name), []byte(pattern.ReplaceAllString(content, text)), 0o600))
	}
}

// writeBig implements `big FILE N`. It writes a JSON object of N bytes.
func writeBig(ts *testscript.TestScript, _ bool, args []string) {
	n, err := strconv.Atoi(args[1])
	ts.Check(err)
	text := `{"x":"` + strings.Repeat("x", n-len(`{"x":""}`)) + `"}`
	ts.Check(os.WriteFile(ts.MkAbs(args[0]), []byte(text), 0o600))
}

// swapSecret implements `secret OUT OF WITH`. It writes cluster file OF with the secret of WITH.
func swapSecret(ts *testscript.TestScript, _ bool, args []string) {
	of, err := node.LoadClusterFile(ts.MkAbs(args[1]))
	ts.Check(err)
	with, err := node.LoadClusterFile(ts.MkAbs(args[2]))
	ts.Check(err)
	out, err := node.NewClusterFile(with.Secret, of.Document)
	ts.Check(err)
	ts.Check(node.CreateClusterFile(ts.MkAbs(args[0]), out))
}

// forgery is a log with a few entries.
type forgery struct {
	tree    chain.Tree
	entries []string
}

func (f *forgery) Tile(_ context.Context, tile tlogtiles.Tile) ([]byte, error) {
	if tile.Entries {
		var b []byte
		for _, e := range f.entries {
			b = tlogtiles.AppendEntry(b, []byte(e))
		}
		return b, nil
	}
	_, hashes := f.tree.Partial(tile.Level)
	return hashes, nil
}

// forge implements `forge DIR CHECKPOINT ENTRY…`. It writes another log with the name in the
// checkpoint, always with the same key.
func forge(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 3 {
		ts.Fatalf("usage: forge DIR CHECKPOINT ENTRY…")
	}
	origin, _, _ := strings.Cut(ts.ReadFile(args[1]), "\n")
	f := forgery{entries: args[2:]}
	for _, e := range f.entries {
		f.tree.Append([]byte(e), nil)
	}
	signer, err := checkpoint.NewLogSigner(origin, ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)))
	ts.Check(err)
	n := &checkpoint.Note{Checkpoint: checkpoint.Checkpoint{Origin: origin, Size: f.tree.Size(), Root: f.tree.Root()}}
	signature, err := signer.Sign(&n.Checkpoint, 0)
	ts.Check(err)
	n.Add(signature)
	_, err = tiledir.Write(context.Background(), tiledir.Config{Dir: ts.MkAbs(args[0]), Source: &f}, n)
	ts.Check(err)
}

// damage implements `damage DIR PART NUMBER [FIELD]`. It flips a bit in a stopped node's ledger,
// without the store's checksums noticing. PART is header, envelope or tile (of level 0), and NUMBER
// is the sequence or index. The bit is in the middle of the part, or of a header's FIELD: node or
// previous.
func damage(ts *testscript.TestScript, _ bool, args []string) {
	n, err := strconv.ParseUint(args[2], 10, 64)
	ts.Check(err)
	part := map[string]segments.Part{"header": segments.Header, "envelope": segments.Envelope, "tile": segments.Tiles}[args[1]]
	if part == segments.Tiles {
		n = (n+1)*chain.TileWidth - 1
	}
	ts.Check(ledgertest.Tamper(vfs.Default, filepath.Join(ts.MkAbs(args[0]), "ledger"), n, func(e *segments.Entry) {
		changed := e[part]
		at := len(changed) / 2
		if len(args) > 3 {
			h, err := chain.DecodeHeader(changed)
			ts.Check(err)
			field := map[string]string{"node": h.SealingNode, "previous": string(h.Previous[:])}[args[3]]
			at = bytes.Index(changed, []byte(field)) + len(field)/2
			// Change a letter of a text into another letter, so that the text remains valid.
			for args[3] == "node" && (changed[at] < 'b' || changed[at] >= 'z') {
				at++
			}
		}
		changed[at] ^= 1
	}))
}

// flip implements `flip DIR`. It flips a bit in the middle of a stopped node's first segment.
func flip(ts *testscript.TestScript, _ bool, args []string) {
	path := filepath.Join(ts.MkAbs(args[0]), "ledger", "entries", "0000000000000000.data")
	content, err := os.ReadFile(path)
	ts.Check(err)
	content[len(content)/2] ^= 1
	ts.Check(os.WriteFile(path, content, 0o600))
}

// forget implements `forget DIR`. It empties the ledger of a stopped node, as after a crash before
// the first flush.
func forget(ts *testscript.TestScript, _ bool, args []string) {
	dir := filepath.Join(ts.MkAbs(args[0]), "ledger")
	ts.Check(os.RemoveAll(dir))
	store, err := ledger.Create(dir, ledger.Options{})
	ts.Check(err)
	ts.Check(store.Close())
}

// wantStatus implements `status N COMMAND…`. The command must exit with status N.
func wantStatus(ts *testscript.TestScript, _ bool, args []string) {
	err := ts.Exec(args[1], args[2:]...)
	got := 0
	var exit interface{ ExitCode() int }
	if errors.As(err, &exit) {
		got = exit.ExitCode()
	} else {
		ts.Check(err)
	}
	if fmt.Sprint(got) != args[0] {
		ts.Fatalf("exit status %d, want %s", got, args[0])
	}
}

// runAs implements `as NAME ARGS…`. It runs a command with a principal's files from the directory
// credentials. That happens in this process, which is faster, so paths must be absolute. If the
// command's event waits for approval, R is set to the request's number.
func runAs(ts *testscript.TestScript, neg bool, args []string) {
	if status, _, _ := runPrincipal(ts, args); neg != (status != cli.ExitOK) {
		ts.Fatalf("exit status %d", status)
	}
}

// runAsking implements `asks NAME ARGS…`. It is like `as`, but the command's change must wait for approval.
func runAsking(ts *testscript.TestScript, _ bool, args []string) {
	if status, _, _ := runPrincipal(ts, args); status != cli.ExitWaiting {
		ts.Fatalf("exit status %d, want %d", status, cli.ExitWaiting)
	}
}

// runPrincipal runs the command of `as`.
func runPrincipal(ts *testscript.TestScript, args []string) (status int, stdout, stderr string) {
	files := ts.MkAbs(filepath.Join("credentials", args[0]))
	args = append([]string{"--addr", ts.Getenv("EXONODE_ADDR"), "--token-file", files + ".token"}, args[1:]...)
	if slices.Contains(args, "approve") && !slices.Contains(args, "--key-file") {
		args = append(args, "--key-file", files+".key")
	}
	var out, notes bytes.Buffer
	status = run(context.Background(), args, strings.NewReader(""), io.MultiWriter(ts.Stdout(), &out), io.MultiWriter(ts.Stderr(), &notes))
	if m := newRequest.FindStringSubmatch(notes.String() + out.String()); m != nil {
		ts.Setenv("R", m[1])
	}
	return status, out.String(), notes.String()
}

var newRequest = regexp.MustCompile(`(?:requires [^:\n]*approval[^:\n]*: request|valid once request|the veto, which is request|requested by entry) (\d+)`)

// tail implements `tail FLAGS…`. It runs the command tail in this process, submits an event once
// the newest entry was printed, and interrupts the command once the new one was. The command must
// succeed.
func tail(ts *testscript.TestScript, _ bool, args []string) {
	addr := "--addr=" + ts.Getenv("EXONODE_ADDR")
	ctx, interrupt := context.WithCancel(context.Background())
	defer interrupt()
	out, in := io.Pipe()
	var complaints bytes.Buffer
	status := make(chan int, 1)
	go func() {
		status <- run(ctx, append([]string{"tail", addr, "-n", "1", "-o", "json"}, args...), nil, in, &complaints)
		in.Close()
	}()
	const id = "after-tail-began"
	printed := bufio.NewScanner(out)
	for n := 0; printed.Scan(); n++ {
		if n == 0 {
			if code := run(ctx, []string{"submit", addr, "--kind", "app.note", "--id", id}, nil, io.Discard, &complaints); code != 0 {
				ts.Fatalf("submit: status %d: %s", code, complaints.String())
			}
		}
		if strings.Contains(printed.Text(), id) {
			interrupt()
			break
		}
	}
	_, _ = io.Copy(io.Discard, out) // until tail has ended
	if code := <-status; code != 0 || ctx.Err() == nil {
		ts.Fatalf("status %d: %s", code, complaints.String())
	}
}

// interruptSubmit implements `interrupt FILE N FLAGS…`. It runs the command submit in this process,
// with the first N lines of the file on standard input, and interrupts it while the input is still
// open.
func interruptSubmit(ts *testscript.TestScript, _ bool, args []string) {
	n, err := strconv.Atoi(args[1])
	ts.Check(err)
	text := ts.ReadFile(args[0])
	ctx, interrupt := context.WithCancel(context.Background())
	defer interrupt()
	in, lines := io.Pipe()
	var complaints bytes.Buffer
	status := make(chan int, 1)
	go func() {
		status <- run(ctx, append([]string{"submit", "--addr=" + ts.Getenv("EXONODE_ADDR")}, args[2:]...), in, io.Discard, &complaints)
	}()
	for line := range strings.Lines(text) {
		if n--; n < 0 {
			break
		}
		_, err := io.WriteString(lines, line)
		ts.Check(err)
	}
	interrupt()
	if code := <-status; code != cli.ExitFailure || !strings.Contains(complaints.String(), "(interrupted)") || !strings.Contains(complaints.String(), "to continue") {
		ts.Fatalf("status %d: %s", code, complaints.String())
	}
}

// awaitRequest implements `requested NAME`. It waits for the next event that needs approval, and
// sets NAME to the request's number.
func awaitRequest(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: requested NAME")
	}
	awaitEntry(ts, false, []string{catalog.KindGovernanceEscalate, args[0]})
}

// awaitEntry implements `sealed KIND NAME`. It waits for the next entry of a kind, and sets NAME to
// its sequence.
func awaitEntry(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: sealed KIND NAME")
	}
	next := "next " + args[0]
	from, _ := strconv.ParseUint(ts.Getenv(next), 10, 64) // 0 if the variable isn't set
	cfg := client.Config{Addresses: []string{ts.Getenv("EXONODE_ADDR")}}
	if b, err := os.ReadFile(ts.MkAbs("credentials/auditor.token")); err == nil { // an open chain has no tokens
		cfg.Token = func(context.Context) (string, error) { return strings.TrimSpace(string(b)), nil }
	}
	c, err := client.New(cfg)
	ts.Check(err)
	defer c.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for e, err := range c.Watch(ctx, client.WatchQuery{Filter: chain.Filter{Kind: args[0]}, From: from}) {
		ts.Check(err)
		ts.Setenv(args[1], fmt.Sprint(e.Sequence))
		ts.Setenv(next, fmt.Sprint(e.Sequence+1))
		return
	}
}

// saveMetrics implements `metrics FILE [TOKEN_FILE]`. It saves the metrics of the first node.
func saveMetrics(ts *testscript.TestScript, _ bool, args []string) {
	req, err := http.NewRequest(http.MethodGet, "http://"+ts.Getenv("EXONODE_ADDR")+"/metrics", nil)
	ts.Check(err)
	if len(args) > 1 {
		req.Header.Set("Authorization", "Bearer "+strings.TrimSpace(ts.ReadFile(args[1])))
	}
	res, err := http.DefaultClient.Do(req)
	ts.Check(err)
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	ts.Check(err)
	ts.Check(os.WriteFile(ts.MkAbs(args[0]), text, 0o600))
}
