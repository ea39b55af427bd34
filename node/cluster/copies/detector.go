// Package copies notices copies of a node or of a cluster, disks that have gone back, and forks. It gathers the facts over
// the network, applies the rules of package runs, and acts: it reports a copy, stops the node, or bars it. Package runs
// explains the terms, and docs/decisions/0020-runs.md has the reasons.
//
// # Use
//
//	open                  Open, Book, Serve
//	before raft starts    CheckAlone
//	from the start        RunRefusals; RunTwins, until the node is fenced
//	as a member           RunCards and RunOtherAddresses, until the node is fenced
//	once fenced           RunBar or RunFork
//	for mDNS              SeeksTwins, Announced
//	whom to trust         SeatOf, AnyMemberAnswers, TrustedAddresses, KnowsAddress
//	for the status        Report, Refusals, Describe
//
// # Files
//
//	cards.go, challenge.go    the calls between nodes
//	reports.go                showing copies in the log, the status and the chain
//	addresses.go              which addresses to trust while a clone runs
//	bar.go, barproof.go       how a bar begins and ends
//	twins.go, twinsurvey.go   a sole voter's search for its twin
//	commitgate.go             holding its commands back meanwhile
//	fork.go                   finding the entry at which two chains part
package copies

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/files/damage"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/checkpoints/signing"
	"github.com/exonode/exonode/node/cluster/members"
	"github.com/exonode/exonode/node/cluster/rafthost"
	"github.com/exonode/exonode/node/cluster/rejoin"
	"github.com/exonode/exonode/node/cluster/runs"
	"github.com/exonode/exonode/node/datadir"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/transport"
)

const (
	// askFor limits the wait for a peer's answer, and lookAgain is the pause before a question is repeated.
	askFor    = time.Second
	lookAgain = time.Second
	// addressesEvery is the interval at which the members' other addresses are checked.
	addressesEvery = 5 * time.Second
)

// Node is what a Detector needs from its node. It must be safe for concurrent use. Open calls none of its methods.
type Node interface {
	// PeerAddr and APIAddr return the addresses that this process announces.
	PeerAddr() string
	APIAddr() string
	NameOf(nodeID string) string
	// Candidates returns the addresses that discovery and gossip have found. Lookup searches again.
	Candidates() []string
	Lookup(context.Context) []string
	// StrangerTransport returns a new transport with a temporary key, which names no rules version.
	StrangerTransport() (*transport.Transport, error)
	// AskToRejoin asks once whether this node may join again under a new ID.
	AskToRejoin(context.Context, datadir.Rejoin, runs.Accusations) (rejoin.Answer, error)
	// Counted gets each card of a process that this node counts.
	Counted(transport.Peer, runs.Card)
	// Record stores an event durably, for the chain.
	Record(catalog.ClusterCopy) error
	// Restart prepares a restart, and returns the error with which Fatal causes it. Fatal ends the process.
	Restart(reason error) error
	Fatal(error)
}

// Config connects a Detector with its node.
type Config struct {
	Node Node
	// Server is this node's ID in raft. Started is when its process began.
	Server  raft.ServerID
	Started time.Time
	// Dir is the open data directory, with its stores and state machine. Growth follows the applied entries.
	Dir     *datadir.Dir
	Growth  *wait.Growth
	Board   *damage.Board
	Members *members.Set
	// Raft's commands must pass Gate.
	Raft *rafthost.Host
	Gate *CommitGate
	Log  *slog.Logger
	// CanSearch is set if the node has seeds or mDNS. WithoutTwins turns the search for twins off, for tests.
	CanSearch, WithoutTwins bool
}

// Detector has all that one node knows about copies. After Serve, it is safe for concurrent use.
type Detector struct {
	cfg   Config
	id    string // the node ID
	trans *transport.Transport

	// book decides which process is which member. copies and refusals have the others that were found.
	book     *runs.Book
	copies   reports[api.Copy]
	refusals reports[api.Refusal]
	twins    twins
	// bar and fork describe why the node is fenced.
	bar  bar
	fork forkFinder
}

// Open reads what this node knows of its own runs and of its peers'. Raft must not have started. The caller then makes
// a transport with the Detector's Book, and calls Serve.
func Open(cfg Config) (*Detector, error) {
	state, err := cfg.Dir.Stores.State()
	if err != nil {
		return nil, fmt.Errorf("find the end of raft's log: %w", err)
	}
	d := &Detector{cfg: cfg, id: fsm.NodeID(string(cfg.Server))}
	d.loadBar()
	meta := cfg.Dir.Ledger.Meta()
	d.twins.began = signing.Head{Size: meta.Head.Size, Root: meta.Root}
	d.book, err = runs.Open(runs.Config{
		FS:      cfg.Dir.SigningFiles(),
		Path:    cfg.Dir.Path(datadir.RunsFile),
		LogEnd:  max(state.LastLog, state.SnapshotIndex),
		Rules:   func() uint64 { return d.view().Rules() },
		Self:    func() (index uint64, addr string) { return cfg.Raft.CommitIndex(), cfg.Node.PeerAddr() },
		API:     cfg.Node.APIAddr,
		Counted: cfg.Node.Counted,
		Member: func(s raft.ServerID) bool {
			member, _ := cfg.Members.Member(fsm.NodeID(string(s)))
			return member == s
		},
		Ask: func(ctx context.Context, nodeID, addr string, seen runs.Mark) (runs.Answer, error) {
			answer, err := challengeAt(ctx, d.trans, nodeID, addr, challenge{Seen: seen})
			return answer.Answer, err
		},
		Recheck:   func() { d.trans.Recheck() },
		HasLeader: cfg.Raft.HearsLeader,
		Barred:    cfg.Board.State().Barred,
		Bar:       d.accused,
		Stop:      d.stopAsCopy,
		Report:    d.Report,
	})
	if err != nil {
		return nil, err // it names the file
	}
	return d, nil
}

// Book returns the node's runs, and its marks of the other members.
func (d *Detector) Book() *runs.Book { return d.book }

// Serve answers the other nodes' calls on a transport, and makes its own calls there. The transport must not run yet.
func (d *Detector) Serve(t *transport.Transport) {
	d.trans = t
	t.Handle(transport.ClassJoin, methodChallenge, d.answerChallenge)
	t.Handle(transport.ClassJoin, methodTree, d.answerTree)
	t.Handle(transport.ClassCall, methodCard, d.answerCard)
}

func (d *Detector) view() *fsm.View { return d.cfg.Dir.FSM.View() }

func (d *Detector) read(ctx context.Context) ledger.Reader {
	return d.cfg.Dir.Ledger.Reader(ctx, ledger.ReachPeers)
}
