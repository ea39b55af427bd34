package node

import (
	"cmp"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"time"

	"github.com/hashicorp/raft"
	"go.opentelemetry.io/otel/trace"

	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/discovery"
	"github.com/exonode/exonode/internal/faults"
	"github.com/exonode/exonode/internal/faults/probe"
	"github.com/exonode/exonode/internal/files/reread"
	"github.com/exonode/exonode/internal/logging"
	"github.com/exonode/exonode/node/cluster/authority"
	"github.com/exonode/exonode/node/forward"
	"github.com/exonode/exonode/node/forward/webhook"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/pipeline"
	"github.com/exonode/exonode/node/raftstore"
	"github.com/exonode/exonode/node/server"
)

// Config is a node's configuration. New checks it once. It must not change afterwards.
type Config struct {
	// DataDir is the directory for all of the node's data.
	DataDir string
	Cluster *ClusterFile
	// Name is for people; "" means the host's name.
	Name string
	// Version and Build identify the program in boot.init and in the status.
	Version, Build string
	// HoldRules keeps the leader from raising the rules version beyond gates.LiveRules while this node is a member.
	HoldRules bool
	// Standby makes a new node join as a standby, which has every entry, but doesn't vote. The data directory keeps the role.
	Standby bool
	// Rehearsal makes the node refuse applications' events. It also ignores Receivers, outside witnesses, and the
	// settings of the archive.
	Rehearsal bool

	Listen    Listen
	Discovery Discovery
	API       API
	Storage   Storage
	// Timing contains raft's timeouts; the zero value means LAN.
	Timing Timing
	Limits pipeline.Limits
	// LargeCommands says that the node may use 500 MB under full load. Raft's commands grow with the load only
	// while all members say so.
	LargeCommands bool
	// Checkpoints configures how often a leader makes a checkpoint, and how this node cosigns.
	Checkpoints Checkpoints
	Receivers
	// Files has every file that the node follows, such as ForwardFile. The node records their changes. It may be nil.
	Files *reread.Set
	// NextStart, if not nil, reads all settings and files as another start would. Calls don't overlap.
	NextStart func() NextStart
	Logger    *slog.Logger
	// Fatal must end the process at once. It is called if a store has failed. The disk's
	// contents are unknown then, so an orderly shutdown would be wrong. If the error wraps
	// datadir.ErrRestart, the node should be started again. Required.
	Fatal func(error)
	// EagerTallies lifts the limit of one tally per minute, so that an application's tests don't wait for complete extracts.
	EagerTallies bool
	// Chaos enables fault injection through Node.Faults.
	Chaos bool
	// Faults and Meter are set, besides Chaos, for a node with real sockets. Faults then also breaks the node's
	// links, and Meter measures them.
	Faults *faults.Set
	Meter  *probe.Meter
	// WrapStores, if not nil, wraps raft's stores to inject faults.
	WrapStores func(raft.LogStore, raft.StableStore) (raft.LogStore, raft.StableStore)
	// Platform replaces parts of the operating system. Nil fields keep the real ones.
	Platform Platform
	Diagnostics
}

// Receivers are the outside systems that a node sends to while it leads.
type Receivers struct {
	// Webhook is notified of requests. It may be nil.
	Webhook *webhook.Endpoint
	// ConsoleURL is where the webhook's readers reach the console, such as https://exonode.example.com/ui/.
	// The default is the console at this node's API address.
	ConsoleURL string
	// Forward lists the destinations of entries.
	Forward []*forward.Destination
	// ForwardFile, if not nil, is the source of Forward. The node follows its changes.
	ForwardFile *forward.File
}

// Diagnostics is what a node reports about how it was started. It doesn't affect how the node behaves.
type Diagnostics struct {
	// Sources lists where the configuration came from, for boot.config.
	Sources []string
	// Settings are the flags by name, without secrets, for `exonode debug`.
	Settings map[string]string
	// LogTail, if not nil, has wrapped Logger. Otherwise the node wraps Logger in a tail of its own.
	LogTail *logging.Tail
	// Ephemeral and MemoryLimit are passed on to the fields of api.StorageStatus that have these names.
	Ephemeral   string
	MemoryLimit uint64
}

// Listen contains the addresses for connections from other nodes, as host:port. An empty host
// means every interface, and port 0 means any free port.
type Listen struct {
	Peer, Gossip string
	// Advertise is the host that other nodes use. The default is the host in Peer, or the
	// machine's first address that is not loopback if Peer has none.
	Advertise string
}

// Checkpoints configures how checkpoints are made, cosigned and witnessed.
type Checkpoints struct {
	// Interval is the time between checkpoints while the chain grows; 0 means
	// checkpoints.DefaultInterval.
	Interval time.Duration
	// Off stops this node from making and cosigning checkpoints, to measure their cost.
	Off bool
	// MLDSA makes this node cosign with ML-DSA-44 (FIPS 204) as well as Ed25519.
	MLDSA bool
	// Witnesses lists the outside witnesses that this node asks to cosign while it leads, with
	// their addresses. Its quorum decides when a checkpoint is witnessed. nil means no
	// witnesses.
	Witnesses *checkpoint.Policy
	// WitnessLogs contains the keys of other logs that this node cosigns as a witness. If it is
	// empty, the node is no witness. WitnessName is the witness's name; "" means
	// "exonode/witness/<node id>".
	WitnessLogs []checkpoint.Key
	WitnessName string
	// RenewWitnesses and RenewWitnessLogs, if not nil, return the values that replace Witnesses and WitnessLogs while
	// the node runs. The first returns the same pointer while its policy is unchanged.
	RenewWitnesses   func() *checkpoint.Policy `json:"-"`
	RenewWitnessLogs func() []checkpoint.Key   `json:"-"`
}

// Discovery configures how nodes find each other.
type Discovery struct {
	// Seeds are addresses or DNS names of peers.
	Seeds []string
	// MDNS enables multicast DNS.
	MDNS bool
	// Expect is the number of nodes that form the cluster. With 0, the node never forms a
	// cluster, and only joins one.
	Expect int
	// Confirm makes the node wait for `exonode cluster form` before it forms a cluster, if ClusterFile.Doubt gives a
	// reason. ClusterPath is the cluster file's path, for that command.
	Confirm     bool
	ClusterPath string
}

// API configures how clients reach the node.
type API struct {
	Listen string
	TLS    *tls.Config `json:"-"`
	// Issuer is set if TLS has its certificates from the cluster's own authority.
	Issuer *authority.Issuer `json:"-"`
	// Insecure allows an API without TLS beyond loopback. If the cluster has no principals,
	// anyone who can reach it can do everything.
	Insecure bool
	// Open accepts the same risk for an API with TLS in a cluster without principals.
	Open bool
	// Anonymous is the principal of requests without a token; "" refuses them. It requires that
	// Listen is on loopback, so that only this machine can send such requests. Only a lab may waive that, with Open.
	Anonymous string
	// PublicLog serves checkpoints and tiles without a token.
	PublicLog bool
	// PrivateMetrics requires a token for /metrics.
	PrivateMetrics bool `json:",omitempty"`
	// WorkspaceRate is the most events per second that the node accepts for one workspace. 0 is unlimited.
	WorkspaceRate int `json:",omitempty"`
	// KubernetesAccount is the directory of a service account, with the files token and ca.crt. The node uses it to
	// verify the ID tokens of that account's issuer. It may be empty.
	KubernetesAccount string `json:",omitempty"`
	// Hooks are the webhooks that the node receives, by name.
	Hooks map[string]server.Hook `json:"-"`
	// HookFile, if not nil, replaces Hooks.
	HookFile server.HookFile `json:"-"`
	// Tracer records spans of requests and events. It may be nil.
	Tracer trace.Tracer `json:"-"`
	// Lab is the supervisor of the chaos lab that started the node. It may be nil.
	Lab server.Lab `json:"-"`
}

// Storage configures raft's log, snapshots, repairs, compression and the archive.
type Storage struct {
	// LogBackend is the backend of raft's log. "" means the one that the data directory was
	// created with, or raftstore.WAL in a new directory.
	LogBackend raftstore.Backend
	// WriteTimeout is the time limit for one write to raft's log; 0 means 10 s.
	WriteTimeout time.Duration
	// ApplyTimeout is the time limit for the state machine to apply one batch from raft, which
	// has about 16 MiB at most; 0 means 30 s.
	ApplyTimeout time.Duration
	// SnapshotBytes and SnapshotLogs are the size and the number of log entries that trigger a
	// snapshot; 0 means 64 MiB and 16,384 entries.
	SnapshotBytes, SnapshotLogs uint64
	Repair                      Repair
	Tiers                       Tiers `json:",omitzero"`
}

// Repair configures how the node finds and repairs damaged files.
type Repair struct {
	// Off makes the node change nothing about damage. It answers reads of damaged entries from a peer's
	// copy, and ends with datadir.ErrDamaged if any other file is damaged.
	Off bool
	// ScrubInterval is the time between the background passes that read all files; 0 means a week.
	ScrubInterval time.Duration
}

func (c *Config) setDefaults() {
	c.dialThroughFaults()
	if c.Rehearsal {
		c.isolate()
	}
	c.Storage.Repair.ScrubInterval = cmp.Or(c.Storage.Repair.ScrubInterval, 7*24*time.Hour)
	c.Storage.WriteTimeout = cmp.Or(c.Storage.WriteTimeout, 10*time.Second)
	c.Storage.ApplyTimeout = cmp.Or(c.Storage.ApplyTimeout, 30*time.Second)
	c.Storage.SnapshotBytes = cmp.Or(c.Storage.SnapshotBytes, 64<<20)
	c.Storage.SnapshotLogs = cmp.Or(c.Storage.SnapshotLogs, 16384)
	c.Timing = cmp.Or(c.Timing, LAN())
	if c.LogTail == nil && c.Logger != nil {
		c.LogTail = new(logging.Tail)
		c.Logger = c.LogTail.Wrap(c.Logger)
	}
	fatal := c.Fatal
	if c.Platform.Ledger == nil {
		c.Platform.Ledger = func(o *ledger.Options) { o.Fatal = fatal }
	}
	c.Limits.Leaderless = cmp.Or(c.Limits.Leaderless, leaderlessElections*c.Timing.Election)
}

// leaderlessElections is the number of election timeouts after which a node reports that there
// is no leader. Raft chooses each round's timeout at random, between one and two election
// timeouts. Two split votes in a row are over by then.
const leaderlessElections = 5

const (
	// maxPayload leaves room for the rest of an event in one API request, even in base64.
	maxPayload = server.DefaultMaxRequest / 2
	// maxExpect is more than the number of nodes that ever form a cluster at once.
	maxExpect = 64
)

// ErrConfig is wrapped by every configuration error. The operator must correct the
// configuration.
var ErrConfig = errors.New("configuration")

func (c *Config) validate() error {
	switch {
	case c.DataDir == "":
		return fmt.Errorf("%w: no data directory: set --data-dir", ErrConfig)
	case c.Cluster == nil:
		return fmt.Errorf("%w: no cluster file: create one with `exonode init`, and copy it to every node", ErrConfig)
	case c.Logger == nil || c.Fatal == nil:
		return fmt.Errorf("%w: Logger and Fatal are required", ErrConfig)
	case c.Storage.LogBackend != "" && c.Storage.LogBackend != raftstore.WAL && c.Storage.LogBackend != raftstore.BoltDB:
		return fmt.Errorf("%w: --raft-log is %q: use wal or boltdb", ErrConfig, c.Storage.LogBackend)
	}
	for _, n := range []struct {
		flag        string
		value, most int64
	}{
		{"--bootstrap-expect", int64(c.Discovery.Expect), maxExpect},
		{"--max-payload", int64(c.Limits.Payload), maxPayload},
		{"--workspace-rate", int64(c.API.WorkspaceRate), 1_000_000},
		{"--queue-events", int64(c.Limits.QueueEvents), math.MaxInt64},
		{"--queue-bytes", int64(c.Limits.QueueBytes), math.MaxInt64},
		{"--scrub-interval", int64(c.Storage.Repair.ScrubInterval), math.MaxInt64},
		{"--write-timeout", int64(c.Storage.WriteTimeout), math.MaxInt64},
	} {
		if n.value < 0 || n.value > n.most {
			return fmt.Errorf("%w: %s is out of range: want 0 to %d", ErrConfig, n.flag, n.most)
		}
	}
	for _, seed := range c.Discovery.Seeds {
		if _, err := discovery.ParseSeed(seed, DefaultPeerPort); err != nil {
			return fmt.Errorf("%w: --seeds: %w", ErrConfig, err)
		}
	}
	for _, a := range []struct{ flag, addr string }{{"--peer-listen", c.Listen.Peer}, {"--gossip-listen", c.Listen.Gossip}, {"--api-listen", c.API.Listen}} {
		if _, _, err := net.SplitHostPort(a.addr); err != nil {
			return fmt.Errorf("%w: %s %q: want host:port", ErrConfig, a.flag, a.addr)
		}
	}
	if host := c.Listen.Advertise; host != "" && !isHost(host) {
		return fmt.Errorf("%w: --advertise %q: want the host name or IP address that other nodes reach, without a port", ErrConfig, host)
	}
	exposedLab := c.Chaos && c.API.Open // exonode dev --api-listen
	if c.API.Anonymous != "" && !exposedLab && server.CheckListen(c.API.Listen, false, false) != nil {
		return fmt.Errorf("%w: --without-token %s: the API would listen on %s, beyond loopback, where anyone could call it as %s", ErrConfig, c.API.Anonymous, c.API.Listen, c.API.Anonymous)
	}
	if err := server.CheckListen(c.API.Listen, c.API.TLS != nil, c.API.Insecure); err != nil {
		return fmt.Errorf("%w: %w", ErrConfig, err)
	}
	return cmp.Or(c.Storage.Tiers.validate(), c.checkExposure())
}

// isHost reports whether a text is a host name, or an IP address that others can reach.
func isHost(text string) bool {
	_, err := discovery.ParseSeed(net.JoinHostPort(text, "1"), 0)
	return err == nil
}

// hash returns a hash of every setting that affects how the node behaves, without secrets. followed has those of Files.
func (c *Config) hash(followed ...string) (string, error) {
	b, err := json.Marshal(struct {
		Genesis     string
		Listen      Listen
		Discovery   Discovery
		API         API
		TLS         bool
		Storage     Storage
		Timing      Timing
		Limits      pipeline.Limits
		Checkpoints Checkpoints
		Chaos       bool
		Webhook     bool                   `json:",omitempty"`
		HoldRules   bool                   `json:",omitempty"`
		Forward     []*forward.Destination `json:",omitempty"`
		Rehearsal   bool                   `json:",omitempty"`
		Followed    []string               `json:",omitempty"`
		Standby     bool                   `json:",omitempty"`
	}{
		c.Cluster.Hash.String(), c.Listen, c.Discovery, c.API, c.API.TLS != nil, c.Storage, c.Timing, c.Limits,
		c.Checkpoints, c.Chaos, c.Webhook != nil, c.HoldRules, c.Forward, c.Rehearsal, followed, c.Standby,
	})
	if err != nil {
		return "", err
	}
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:]), nil
}
