package client

import (
	"time"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
)

// Status is one node's view of itself and of the cluster.
type Status struct {
	// Address is that of the node that answered.
	Address                string
	NodeID, Version, Phase string
	Leader                 string // node id; "" if no leader is known
	State                  string // Leader, Follower, Candidate, Shutdown
	Term                   uint64
	CommitIndex            uint64
	AppliedIndex           uint64
	LastLogIndex           uint64
	Head                   Head
	CatchUp                *Progress // nil if it is not catching up
	QueueLength            uint64
	Started                time.Time
	Members                []Member
	Ready                  bool
	NotReady               string // what it waits for
	Checkpoint             CheckpointStatus
	// ClockAhead is how far the node's clock is ahead of a quorum's; it is negative if the clock is
	// behind, and nil if the node has not compared the clocks yet.
	ClockAhead *time.Duration
	Warning    string // a problem that needs an operator; "" if there is none
	Rules      uint64 // the rules version in force
	// Destinations receive entries while the node leads.
	Destinations []Destination
	// Storage is the state of the node's files and disk. It is nil if the node's build doesn't report it.
	Storage *api.StorageStatus
	// Limited is set if all of the caller's roles have a scope. The node then reports only what clients need to choose a
	// node, so empty fields don't mean that there is no problem.
	Limited bool
	// Rehearsal is set if the node only rehearses a restore, and refuses applications' events.
	Rehearsal bool
	// Time is the node's clock when it answered.
	Time time.Time
}

// Destination is a receiver to which the cluster forwards entries.
type Destination struct {
	Name, Target string
	// Sending is set on the leader. The next four fields are only meaningful then.
	Sending bool
	// All matching entries before Next were delivered. Behind is the number of later entries, whether or
	// not they match, and Lag is the age of the oldest.
	Next, Behind uint64
	Lag          time.Duration
	Problem      string // why the last attempt failed; "" if it succeeded

	// Settings is a digest of the target, filter and format. All nodes report it, and the fields below.
	Settings string
	// TooLarge counts the entries that the node sent without their payload, since it started or Settings changed.
	// They would fit a max-size of NeededSize.
	TooLarge, NeededSize uint64
	// Skipped counts the entries whose content or size the receiver refused, over the same time. LastSkipped describes the last.
	Skipped     uint64
	LastSkipped string
	// Marked and Withheld count the entries that the filter can't decide, since Settings changed. The destination got the
	// former with a mark, and not the latter. The counts are the whole cluster's. LastWithheld is a sequence.
	Marked, Withheld, LastWithheld uint64
	// AllWorkspaces is set if the filter names no workspace.
	AllWorkspaces bool
}

// CheckpointStatus is a node's view of the log's checkpoints.
type CheckpointStatus struct {
	// Size is the tree size of the newest final checkpoint, or 0. At is when the node received it.
	// Cosigned is the number of voters that cosigned it.
	Size     uint64
	At       time.Time
	Cosigned uint32
	// Problem is why no newer checkpoint becomes final, or "". On the leader, Refusals has the
	// voters' reasons by node ID.
	Problem  string
	Refusals map[string]string
	// Witnessed is the size of the newest checkpoint that a quorum of outside witnesses cosigned.
	// On the leader, Witnesses has the reasons of those that don't cosign, by name.
	Witnessed uint64
	Witnesses map[string]string
}

// Progress is how many of the wanted entries a node has.
type Progress struct{ Have, Want uint64 }

// Member is a server of the cluster, or a node that only gossips with it (Suffrage "none").
type Member struct {
	NodeID, ServerID, Name string
	PeerAddr, APIAddr      string
	Suffrage               string // voter, nonvoter, none
	Gossip                 string // alive, suspect, dead, left, unknown
	Leader                 bool
	// LastContact is the time since the leader last heard from the member. It is negative if
	// unknown.
	LastContact time.Duration
	Applied     uint64
	Version     string
	// Removing reports that the member's removal is committed, but not carried out yet. Until then
	// the member takes part as before.
	Removing bool
	// State and Entries are reported by the member itself, if ClusterStatus was called and the
	// member answered. Otherwise they are "" and 0.
	State   string
	Entries uint64
	// The member also reports its program's revision, the newest rules version that it supports, and
	// whether it keeps the leader from raising the version in force.
	Build      string
	Rules      uint64
	HoldsRules bool
	// Storage is the state of its files and disk. It is nil if the member didn't report it.
	Storage *api.StorageStatus
	// Standby is set for a non-voter that only an operator promotes. Lacks is nil unless its lag is known.
	Standby bool
	Lacks   *api.StandbyLag
}

func fromStatus(m *exonodev1.StatusResponse, address string) Status {
	s := Status{
		Address:      address,
		Limited:      m.GetLimited(),
		Rehearsal:    m.GetRehearsal(),
		NodeID:       m.GetNodeId(),
		Version:      m.GetVersion(),
		Phase:        m.GetPhase(),
		Leader:       m.GetLeader(),
		State:        m.GetState(),
		Term:         m.GetTerm(),
		CommitIndex:  m.GetCommitIndex(),
		AppliedIndex: m.GetAppliedIndex(),
		LastLogIndex: m.GetLastLogIndex(),
		QueueLength:  m.GetQueueLength(),
		Started:      timeOf(m.GetStarted()),
		Warning:      m.GetWarning(),
		Members:      convert(m.GetMembers(), fromMember),
		Ready:        m.GetReady(),
		NotReady:     m.GetNotReady(),
		Rules:        m.GetRules(),
		Storage:      api.StorageFromProto(m.GetStorage()),
	}
	for _, d := range m.GetDestinations() {
		s.Destinations = append(s.Destinations, Destination{
			Name: d.GetName(), Target: d.GetTarget(), Sending: d.GetSending(),
			Next: d.GetNextSequence(), Behind: d.GetBehind(), Lag: d.GetLag().AsDuration(), Problem: d.GetProblem(),
			Settings: d.GetSettings(), TooLarge: d.GetTooLarge(), NeededSize: d.GetNeededSize(),
			Skipped: d.GetSkipped(), LastSkipped: d.GetLastSkipped(), AllWorkspaces: d.GetAllWorkspaces(),
			Marked: d.GetUndecidedMarked(), Withheld: d.GetUndecidedWithheld(), LastWithheld: d.GetLastWithheld(),
		})
	}
	if h, err := fromHead(m.GetHead()); err == nil {
		s.Head = h
	}
	if p := m.GetCatchUp(); p != nil {
		s.CatchUp = &Progress{Have: p.GetHave(), Want: p.GetWant()}
	}
	if t := m.GetTime(); t != nil {
		s.Time = t.AsTime()
	}
	if d := m.GetClockAhead(); d != nil {
		s.ClockAhead = new(d.AsDuration())
	}
	if c := m.GetCheckpoint(); c != nil {
		s.Checkpoint = CheckpointStatus{Size: c.GetFinalSize(), Cosigned: c.GetCosigned(), Problem: c.GetProblem(), Refusals: c.GetRefusals(), Witnessed: c.GetWitnessedSize(), Witnesses: c.GetWitnesses()}
		s.Checkpoint.At = timeOf(c.GetFinalAt())
	}
	return s
}

var suffrages = map[exonodev1.Suffrage]string{
	exonodev1.Suffrage_SUFFRAGE_VOTER:    "voter",
	exonodev1.Suffrage_SUFFRAGE_NONVOTER: "nonvoter",
	exonodev1.Suffrage_SUFFRAGE_NONE:     "none",
}

func fromMember(m *exonodev1.Member) Member {
	out := Member{
		NodeID: m.GetNodeId(), ServerID: m.GetServerId(), Name: m.GetName(),
		PeerAddr: m.GetPeerAddr(), APIAddr: m.GetApiAddr(),
		Suffrage: suffrages[m.GetSuffrage()], Gossip: m.GetGossip(), Leader: m.GetLeader(),
		LastContact: -1,
		Applied:     m.GetApplied(), Version: m.GetVersion(),
		State: m.GetState(), Entries: m.GetEntries(), Removing: m.GetRemoving(),
		Build: m.GetBuild(), Rules: m.GetRules(), HoldsRules: m.GetHoldsRules(), Storage: api.StorageFromProto(m.GetStorage()),
		Standby: m.GetStandby(), Lacks: api.StandbyLagFromProto(m.GetLacks()),
	}
	if d := m.GetLastContact(); d != nil {
		out.LastContact = d.AsDuration()
	}
	return out
}
