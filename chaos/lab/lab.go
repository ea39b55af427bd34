// Package lab runs a cluster of real node processes on this machine's loopback interface. It
// creates the cluster file, assigns ports, starts, kills, pauses and restarts the processes, and
// waits until they serve.
//
// `exonode dev`, the demo, the benchmark, the end-to-end tests and the chaos lab use it. The
// package knows a node only as a program with flags and an HTTP address, and must not import the
// packages that nodes consist of.
package lab

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/exonode/exonode/internal/faults"
	"github.com/exonode/exonode/internal/files/outfile"
)

// Config configures a cluster.
type Config struct {
	// Binary is the exonode program. "" means the running program.
	Binary string
	// NodeBinary returns the program that a node starts with, in place of Binary. It may be nil.
	NodeBinary func(Node) string
	// Nodes is the number of nodes. The default is 3.
	Nodes int
	// Dir is the directory for the cluster. "" means a temporary directory, which Close removes. If
	// the directory already contains a lab, that lab continues.
	Dir string
	// Environment is the built-in policy for a new cluster. "" means development.
	Environment string
	// Policy is the text of a policy file for a new cluster, which replaces Environment. It may be nil.
	Policy []byte
	// PolicyPrincipals creates only the principals that Policy needs, even if Principals is set.
	PolicyPrincipals bool
	// Principals creates a new cluster with principals, one for every role. Requests without a
	// token count as those of the operator.
	Principals bool
	// Tokens makes the nodes refuse requests without a token. The cluster must have principals.
	Tokens bool
	// TLS makes the nodes serve their API with a certificate from the lab's own authority.
	TLS bool
	// Args are additional arguments for every `exonode serve`.
	Args []string
	// Env has additional environment variables for every `exonode serve`, as NAME=VALUE. Other users can list a node's
	// arguments, but not these.
	Env []string
	// NodeArgs returns additional arguments for a node. It may be nil.
	NodeArgs func(Node) []string
	// BasePort is the first node's port for peers. The next two ports are for gossip and the API,
	// and each further node starts ten ports later. If BasePort is 0 or one of the ports is taken,
	// free ports are used instead.
	BasePort int
	// Port is the first node's port for the API, and each further node takes the next one. It
	// replaces BasePort, and the API ports of a lab that continues. A port that is taken is an error.
	Port int
	// Chaos starts the nodes with support for fault injection.
	Chaos bool
	// Archive gives the nodes a directory as their archive, and makes them close a segment every two seconds.
	Archive bool
}

// Node is a node of the lab.
type Node struct {
	// Name is n1, n2, ...
	Name string `json:"name"`
	// Peer, Gossip and API are host:port.
	Peer   string `json:"peer"`
	Gossip string `json:"gossip"`
	API    string `json:"api"`
	// Chaos is the address for injecting faults, or "" if the lab doesn't support it.
	Chaos string `json:"chaos,omitempty"`
	// Joins reports that the node was added to a running cluster.
	Joins bool `json:"joins,omitempty"`
	// Standby reports that the node starts with --standby.
	Standby bool `json:"standby,omitempty"`
}

// Lab is a cluster of processes. Its methods are safe for concurrent use.
type Lab struct {
	cfg    Config
	temp   *outfile.TempDir
	ports  Ports
	access access
	// folder is where a copy has its nodes' data and logs, within the lab's directory.
	folder string

	mu    sync.Mutex // guards nodes and procs
	nodes []Node     // only replaced, never changed
	procs map[string]*process
	// ended receives an element for every process that ended by itself.
	ended chan Ended
}

// labFile stores the nodes of a lab in its directory.
const labFile = "lab.json"

// MaxNodes is the maximum number of nodes in a lab.
const MaxNodes = 15

// Exists reports whether a directory contains a lab, which New would continue.
func Exists(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, labFile))
	return err == nil
}

// Founders returns how many of the nodes that formed the lab in a directory it still has, or 0 if it is unreadable.
func Founders(dir string) int {
	var nodes []Node
	if b, err := os.ReadFile(filepath.Join(dir, labFile)); err != nil || json.Unmarshal(b, &nodes) != nil {
		return 0
	}
	return len(slices.DeleteFunc(nodes, func(n Node) bool { return n.Joins }))
}

// New prepares a lab without starting any nodes.
func New(ctx context.Context, cfg Config) (_ *Lab, err error) {
	cfg.Nodes = cmp.Or(cfg.Nodes, 3)
	cfg.Environment = cmp.Or(cfg.Environment, "development")
	if cfg.Nodes < 1 || cfg.Nodes > MaxNodes {
		return nil, fmt.Errorf("a lab can have 1 to %d nodes, not %d", MaxNodes, cfg.Nodes)
	}

	if cfg.Binary == "" {
		if cfg.Binary, err = os.Executable(); err != nil {
			return nil, fmt.Errorf("find the exonode binary: %w", err)
		}
	}
	l := &Lab{cfg: cfg, procs: make(map[string]*process), ended: make(chan Ended, 64)}
	l.access.plain = new(http.Transport)
	l.access.rpc = new(http.Transport)
	if cfg.Dir == "" {
		if l.temp, err = outfile.NewTempDir("", ""); err != nil {
			return nil, fmt.Errorf("create a directory for the lab: %w", err)
		}
		l.cfg.Dir = l.temp.Path
	} else if err := makeDir(cfg.Dir); err != nil {
		return nil, fmt.Errorf("create the lab's directory: %w", err)
	}
	if err = l.prepare(ctx); err == nil {
		err = l.secure()
	}
	if err == nil && cfg.Archive {
		err = os.MkdirAll(l.Archive(), 0o700)
	}
	if err != nil {
		return nil, errors.Join(err, l.ports.Close(), l.removeTemp())
	}
	return l, nil
}

// prepare reads the lab in the directory, or creates a new cluster there.
func (l *Lab) prepare(ctx context.Context) error {
	path := filepath.Join(l.cfg.Dir, labFile)
	b, err := os.ReadFile(path)
	if err == nil {
		if err := json.Unmarshal(b, &l.nodes); err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
		if err := l.equip(1, l.nodes); err != nil {
			return err
		}
		if journal, err := outfile.OpenJournal(path); err == nil { // an interrupted start may have left it
			_ = journal.Remove()
		}
		return l.save(l.nodes)
	}
	if !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("read the lab: %w", err)
	}
	// Ports come first: if one is taken, the directory stays usable.
	if l.nodes, err = l.assignPorts(1, l.cfg.Nodes, l.cfg.BasePort); err != nil {
		return err
	}
	// The journal shows that the cluster file is from a start that was interrupted, and not the user's.
	journal, err := outfile.OpenJournal(path)
	if err != nil {
		return err
	}
	defer journal.Close()
	if _, missing := os.Stat(l.ClusterFile()); missing != nil {
		if err = journal.Note("init"); err == nil {
			err = l.initialise(ctx)
		}
	} else if len(journal.Earlier) == 0 {
		err = l.initialise(ctx) // it says why it refuses
	}
	if err == nil {
		err = l.save(l.nodes)
	}
	if err != nil && ctx.Err() != nil {
		return err
	}
	return errors.Join(err, journal.Remove())
}

// initialise creates the cluster file and the credentials.
func (l *Lab) initialise(ctx context.Context) error {
	args := []string{"init", "--out", l.ClusterFile(), "--environment", l.cfg.Environment, "--name", "lab", "--credentials", l.Credentials()}
	if !bytes.Contains(l.cfg.Policy, []byte("erasable_names")) { // scenarios choose that in their policy
		args = append(args, "--erasable-names=false")
	}
	if l.cfg.Principals && !l.cfg.PolicyPrincipals {
		args = append(args, "--principals")
	}
	if l.cfg.PolicyPrincipals {
		args = append(args, "--member-files")
	}
	if l.cfg.Policy != nil {
		args = append(args, "--policy", "-")
	}
	init := exec.CommandContext(ctx, l.cfg.Binary, args...)
	init.Env = Environment()
	init.Stdin = bytes.NewReader(l.cfg.Policy)
	if out, err := init.CombinedOutput(); err != nil {
		return fmt.Errorf("exonode init: %w: %s", err, strings.TrimSpace(string(out)))
	}
	return nil
}

// save stores the nodes for the next start.
func (l *Lab) save(nodes []Node) error {
	b, err := json.MarshalIndent(nodes, "", "  ")
	if err != nil {
		return err
	}
	if err := outfile.WriteBytes(context.Background(), filepath.Join(l.cfg.Dir, labFile), 0o600, b); err != nil {
		return fmt.Errorf("write the lab: %w", err)
	}
	return l.savePeers(nodes)
}

// Add adds a node. It joins the cluster when it is started.
func (l *Lab) Add() (Node, error) { return l.add(false) }

func (l *Lab) add(standby bool) (Node, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	added, err := l.assignPorts(len(l.nodes)+1, 1, 0)
	if err != nil {
		return Node{}, err
	}
	added[0].Joins = true
	added[0].Standby = standby
	nodes := append(slices.Clone(l.nodes), added[0])
	if err := l.save(nodes); err != nil {
		return Node{}, err
	}
	l.nodes = nodes
	return added[0], nil
}

// Binary returns the exonode program.
func (l *Lab) Binary() string { return l.cfg.Binary }

// Dir returns the lab's directory.
func (l *Lab) Dir() string { return l.cfg.Dir }

// Kept reports whether the directory still exists after Close.
func (l *Lab) Kept() bool { return l.temp == nil }

// ClusterFile returns the path of the cluster file.
func (l *Lab) ClusterFile() string { return filepath.Join(l.cfg.Dir, "cluster.json") }

// Credentials returns the directory with the principals' tokens and keys. It only exists if the
// cluster has principals.
func (l *Lab) Credentials() string { return filepath.Join(l.cfg.Dir, "credentials") }

// DataDir returns a node's data directory.
func (l *Lab) DataDir(name string) string { return filepath.Join(l.cfg.Dir, l.folder, name) }

// Archive returns the directory of the nodes' archive, or "" if Config.Archive isn't set.
func (l *Lab) Archive() string {
	if !l.cfg.Archive {
		return ""
	}
	return filepath.Join(l.cfg.Dir, "archive")
}

// LogFile returns the path of a node's log.
func (l *Lab) LogFile(name string) string { return filepath.Join(l.cfg.Dir, l.folder, name+".log") }

func (l *Lab) planFile(name string) string { return filepath.Join(l.cfg.Dir, name+".faults.json") }

// WritePlan stores the faults of a node for its next start.
func (l *Lab) WritePlan(name string, p faults.Plan) error {
	b, err := json.MarshalIndent(p, "", "  ")
	if err != nil {
		return err
	}
	path := l.planFile(name)
	if err := os.WriteFile(path+".tmp", b, 0o600); err != nil {
		return fmt.Errorf("write the faults of %s: %w", name, err)
	}
	return os.Rename(path+".tmp", path)
}

// Blank reports whether a node has no data directory. It then starts as a new node.
func (l *Lab) Blank(name string) bool {
	_, err := os.Lstat(l.DataDir(name))
	return errors.Is(err, os.ErrNotExist)
}

// Removed reports whether a node has ended by itself and its log says that the cluster removed it, or
// took it for a copy. It would end again after a start with the same data. Only the cluster knows
// whether it really removed the node.
func (l *Lab) Removed(name string) bool {
	return l.endedSaying(name, "this node was removed from the cluster") || l.Copied(name)
}

// Copied reports whether a node has ended by itself and its log says that another process has its identity.
func (l *Lab) Copied(name string) bool {
	return l.endedSaying(name, "(copied_node)", "code=copied_node ")
}

// Damaged reports whether a node has ended by itself and its log says that its data is damaged or
// incomplete. It ends again after a start, unless the other nodes can repair it by then.
func (l *Lab) Damaged(name string) bool {
	return l.endedSaying(name, "(corrupt)", "(data_missing)", "code=corrupt ") // the last one is from a node that served
}

// endedSaying reports whether a node has ended by itself, and its log ends with one of the texts.
func (l *Lab) endedSaying(name string, texts ...string) bool {
	l.mu.Lock()
	p := l.procs[name]
	own := p != nil && p.isDone() && !p.wanted && !killed(p.err)
	l.mu.Unlock()
	if !own {
		return false
	}
	end := tail(l.LogFile(name), 5)
	return slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(end, text) })
}

// Nodes returns all nodes, running or not. The caller must not change the slice.
func (l *Lab) Nodes() []Node {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.nodes
}

// Addrs returns the API addresses of all nodes.
func (l *Lab) Addrs() []string {
	var addrs []string
	for _, n := range l.Nodes() {
		addrs = append(addrs, n.API)
	}
	return addrs
}

// Ended returns a channel with the processes that ended by themselves.
func (l *Lab) Ended() <-chan Ended { return l.ended }

// Node returns the node with a name.
func (l *Lab) Node(name string) (Node, error) {
	for _, n := range l.Nodes() {
		if n.Name == name {
			return n, nil
		}
	}
	return Node{}, fmt.Errorf("the lab has no node %q", name)
}

// StartAll starts every node that isn't running, and waits up to a minute until all of them serve.
func (l *Lab) StartAll(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for _, n := range l.Nodes() {
		if err := l.Start(n.Name); err != nil {
			return err
		}
	}
	return l.WaitReady(ctx)
}

// Start starts a node. It has no effect if the node is already running.
func (l *Lab) Start(name string) error {
	n, err := l.Node(name)
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if p := l.procs[name]; p != nil && !p.isDone() {
		return nil
	}
	var seeds []string
	expect := 0 // a joining node doesn't form a cluster
	for _, other := range l.nodes {
		if other.Name != name {
			seeds = append(seeds, other.Peer)
		}
		if !other.Joins && !n.Joins {
			expect++
		}
	}
	data := l.DataDir(name)
	if filepath.IsLocal(data) {
		data = "./" + data // or the node would refuse a name such as nas:/lab
	}
	args := []string{
		"serve", "--cluster", l.ClusterFile(), "--data-dir", data, "--name", name,
		"--peer-listen", n.Peer, "--gossip-listen", n.Gossip, "--api-listen", n.API,
		"--seeds", strings.Join(seeds, ","), "--bootstrap-expect", strconv.Itoa(expect),
		"--timing", "loopback", "--exit-with-stdin",
	}
	if n.Standby {
		args = append(args, "--standby")
	}
	if n.Chaos != "" {
		args = append(args, "--chaos", n.Chaos, "--chaos-plan", l.planFile(name))
	}
	if l.cfg.Principals && !l.cfg.Tokens {
		args = append(args, "--without-token", "operator")
	}
	pair := filepath.Join(l.cfg.Dir, pairFile)
	if l.cfg.TLS {
		args = append(args, "--tls-cert", pair, "--tls-key", pair)
	}
	if l.cfg.Archive {
		args = append(args, "--archive", l.Archive(), "--segment-age", "2s")
	}
	args = append(args, l.cfg.Args...)
	if l.cfg.NodeArgs != nil {
		args = append(args, l.cfg.NodeArgs(n)...)
	}
	binary := l.cfg.Binary
	if l.cfg.NodeBinary != nil {
		binary = l.cfg.NodeBinary(n)
	}
	p, err := l.run(name, binary, args)
	if err != nil {
		return err
	}
	l.procs[name] = p
	return nil
}

// stopTimeout limits the time for stopping all nodes.
const stopTimeout = 15 * time.Second

// Close stops all nodes and removes a temporary directory. It may be called twice.
func (l *Lab) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	l.access.plain.CloseIdleConnections() // nodes would wait for them
	l.access.rpc.CloseIdleConnections()
	var wg sync.WaitGroup
	nodes := l.Nodes()
	errs := make([]error, len(nodes))
	for i, n := range nodes {
		if !l.Running(n.Name) {
			continue
		}
		_ = l.Resume(n.Name) // a paused process can't stop
		wg.Go(func() { errs[i] = l.Stop(ctx, n.Name) })
	}
	wg.Wait()
	return errors.Join(append(errs, l.ports.Close(), l.removeTemp())...)
}

func (l *Lab) removeTemp() error { return l.temp.Remove() }
