package gates

import (
	"errors"
	"fmt"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/internal/statecodec"
)

// A rules version names everything that all nodes must do alike: the formats of commands and of the
// folded state, and the outcome of applying and folding them. The chain records the version in force.
// A build follows every version from FirstRules to NewestRules, so different builds can share a cluster.
// CONTRIBUTING.md says how to add a version.
const (
	// FirstRules is in force unless the chain names a later version. It never changes.
	FirstRules = 4
	// LiveRules is the floor: the oldest version under which a node serves clients. A leader raises an older chain to it.
	LiveRules = 7
	// NewestRules is the newest version that this build supports.
	NewestRules = 7
	// RepairRules adds the act cluster.repair, and checksums for all files of a data directory.
	RepairRules = 5
	// PositionRules lets page tokens and the IDs of server-sent events name their epoch.
	PositionRules = 5
	// CallRules adds guarded calls, and counts a permit's time from its approval. A policy that comes into force
	// under it may deny and use extended conditions, and its verdicts keep results instead of undeclared facts.
	CallRules = 5
	// ExpiryRules adds the retain list of policies, and the acts chain.expire and chain.expire.resume.
	ExpiryRules = 5
	// ArchiveRules applies commands without reading earlier entries, which may then be in an archive.
	ArchiveRules = 5
	// HoldRules lets a hold select a request by its event. Before, a hold covers all requests of its period.
	HoldRules = 6
	// LossRules adds the act chain.loss.
	LossRules = 6
	// LargeCommandRules lets raft's commands grow with the load, if all members report that they have the memory.
	LargeCommandRules = 6
	// RunRules adds the act cluster.copy. Members tell apart the processes that use one identity.
	RunRules = 6
	// ErasureRules adds the acts chain.erase and chain.erase.end, and lets the leader redact for them.
	ErasureRules = 6
	// TakeoverRules lets a registration replace built-in kinds outside workspace system.
	TakeoverRules = 6
	// PrivacyRules hides a policy that comes into force under it from callers with limited roles.
	PrivacyRules = 6
	// PurgeTimesRules is the first version under which every node has stored when it deleted erased payloads. It changes no entry.
	PurgeTimesRules = 7
	// DescriptionRules lets the items of a protect list have descriptions.
	DescriptionRules = 7
	// RetractRules adds the act governance.retract.
	RetractRules = 7
	// ForkRules keeps the checkpoints of another history out of a chain that has forked.
	ForkRules = 7
	// TallyRules adds the acts chain.tally.begin and chain.tally.
	TallyRules = 7
)

// laterActs has the rules version of each act that came after FirstRules. State.Admit refuses the act until
// then. A chain may have registered its name earlier: that registration applies only to other workspaces.
var laterActs = map[string]uint64{
	catalog.KindClusterRepair: RepairRules, catalog.KindGovernanceStart: CallRules, catalog.KindGovernanceForgo: CallRules,
	catalog.KindChainExpire: ExpiryRules, catalog.KindChainExpireResume: ExpiryRules, catalog.KindChainLoss: LossRules,
	catalog.KindClusterCopy: RunRules, catalog.KindChainErase: ErasureRules, catalog.KindChainEraseEnd: ErasureRules,
	catalog.KindGovernanceRetract: RetractRules,
	catalog.KindChainTallyBegin:   TallyRules, catalog.KindChainTally: TallyRules,
}

// addedIn returns the rules version that added an act, or 0 for all other entries.
func addedIn(workspace, kind string) uint64 {
	if workspace != catalog.SystemWorkspace {
		return 0
	}
	return laterActs[kind]
}

// ErrNewerRules means that the chain follows rules that this build doesn't know. Nothing is wrong with
// the chain: run a newer build. A replica must stop, since those that know the rules continue.
var ErrNewerRules = errors.New("this build of Exonode is too old")

// Supported returns an error that wraps ErrNewerRules if a rules version is too new for this build.
func Supported(version uint64) error {
	if version > NewestRules {
		return fmt.Errorf("%w: it supports rules up to version %d, but version %d is in force", ErrNewerRules, NewestRules, version)
	}
	return nil
}

func init() {
	// Only the leader has asked the members what they support.
	define(Act{Kind: catalog.KindClusterRules, By: Leader, Attested: true, Bumps: true, fold: foldRules})
}

// Rules returns the rules version in force.
func (s State) Rules() uint64 { return max(s.raised, FirstRules) }

// Raise returns the state with a later rules version in force.
func (s State) Raise(version uint64) (State, error) {
	if version <= s.Rules() {
		return s, fmt.Errorf("rules version %d is not later than version %d, which is in force", version, s.Rules())
	}
	if err := Supported(version); err != nil {
		return s, err
	}
	s.raised = version
	s.allowTakeovers()
	return s, nil
}

// allowTakeovers tells the catalog about the rules version.
func (s *State) allowTakeovers() {
	if s.Rules() >= TakeoverRules {
		s.catalog = s.catalog.WithTakeovers()
	}
}

func foldRules(s *State, f *Fact) (err error) {
	version := f.Number("version")
	if f.Err != nil {
		return f.Err
	}
	*s, err = s.Raise(version)
	return err
}

func (s *State) codeRules(c *statecodec.Coder) {
	c.Uint(&s.raised)
	c.Check(func() error {
		s.allowTakeovers()
		return Supported(s.raised)
	})
}
