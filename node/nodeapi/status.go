package nodeapi

import (
	"cmp"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// Status is a node's view of the cluster. GET /v1/status returns it as JSON.
//
// To add a field here or to Member, set it in node/operator_status.go, add it to exonode.proto and to the conversion below, and
// read it in client/status.go. TestStatusReachesClient in test/client fails if it is lost on the way.
type Status struct {
	NodeID  string `json:"node_id"`
	Version string `json:"version"`
	Phase   string `json:"phase"`
	// Ready and NotReady are the result of Operator.Ready. The server sets them.
	Ready        bool      `json:"ready"`
	NotReady     string    `json:"not_ready,omitempty"`
	State        string    `json:"state"`            // Leader, Follower, Candidate, Shutdown
	Leader       string    `json:"leader,omitempty"` // node id, or "" if none is known
	Term         uint64    `json:"term"`
	CommitIndex  uint64    `json:"commit_index"`
	AppliedIndex uint64    `json:"applied_index"`
	Head         Head      `json:"head"`
	QueueLength  int       `json:"queue_length"`
	Started      time.Time `json:"started,omitzero"`
	Members      []Member  `json:"members"`
	// Storage is the state of the node's files and disk, or nil.
	Storage *api.StorageStatus `json:"storage,omitempty"`
	// Limited is set in the result of ForFailover.
	Limited bool `json:"limited,omitempty"`

	Chain        chain.ID         `json:"-"`
	LastLogIndex uint64           `json:"-"`
	CatchUp      *Progress        `json:"-"` // nil unless the node is catching up
	Checkpoint   CheckpointStatus `json:"-"`
	// Time is the node's clock.
	Time time.Time `json:"-"`
	// ClockAhead is how far the node's clock is ahead of a quorum's, negative if it is behind; nil
	// if it has not compared them yet.
	ClockAhead *time.Duration `json:"-"`
	// Warning is a problem that an operator must solve, or "".
	Warning string `json:"-"`
	// IncompatibleBuilds and OtherWarning are the parts of Warning: why the builds of peers can't work with this node's,
	// by node ID, and the rest.
	IncompatibleBuilds map[string]string `json:"-"`
	OtherWarning       string            `json:"-"`
	// OtherWarningCode is the problem code of OtherWarning.
	OtherWarningCode string `json:"-"`
	// Joiners has this node if it is joining or can't fetch entries, and the nodes that have told it the same.
	Joiners []Joiner `json:"-"`
	// BlockingLoss is nil unless a recorded loss keeps nodes from joining.
	BlockingLoss *BlockingLoss `json:"-"`
	// SnapshotProblem says why the node can't take a snapshot, or is "".
	SnapshotProblem string `json:"-"`
	// ExpiryPaused is the jump of the chain's time because of which no payloads expire, or nil.
	ExpiryPaused *gates.Jump `json:"-"`
	// Rules is the rules version in force.
	Rules uint64 `json:"-"`
	// Joined is set if the node has joined a running cluster since its start.
	Joined bool `json:"-"`
	// Open is set if the cluster has no principals and the node serves it beyond this machine.
	Open bool `json:"-"`
	// Rehearsal is set if the node refuses applications' events.
	Rehearsal bool `json:"-"`
	// ForgottenTokens never expire, and were not used for 90 days. AskMembers sets them.
	ForgottenTokens []gates.Token `json:"-"`
	// Destinations receive entries while the node leads.
	Destinations []Destination `json:"-"`
	// UnusableFiles names each flag, such as "--hooks", if the node can't use its changed file.
	UnusableFiles []string `json:"-"`
	// WebhookFailure is nil unless the leader fails to notify approvers. On other nodes, AskMembers sets it.
	WebhookFailure *WebhookFailure `json:"-"`
	// Backups has the last backup to each location, newest first. BackupMissing is set if there is none, but should be.
	Backups       []Backup `json:"-"`
	BackupMissing bool     `json:"-"`
	// Busiest has the workspaces with the most recent events, most first. AskMembers sets it.
	Busiest []WorkspaceLoad `json:"-"`
	// Recoveries has the restores and recoveries whose reviews are open, oldest first.
	Recoveries []OpenRecovery `json:"-"`
	// Upkeep is nil unless AskMembers has set it.
	Upkeep *Upkeep `json:"-"`
}

// OpenRecovery is a restore or a recovery whose review is open. Its message in exonode.proto explains the fields.
type OpenRecovery struct {
	Sequence uint64
	ReviewID string
	BackTo   time.Time
}

// WorkspaceLoad is a workspace's number of events in about the last minute. Members send it to each other as JSON.
type WorkspaceLoad struct {
	Workspace string
	Events    uint64
}

// Backup is a reported backup. Its message in exonode.proto explains the fields.
type Backup struct {
	Location, Problem string
	Age, Every        time.Duration
	Entries           uint64
	Ephemeral         string
	// Findings is nil for other backups than following ones, and for writers up to 0.4.0.
	Findings *api.BackupFindings
	// ReachesBackTo and Verified may be zero. Failure is the damage that a verification has found.
	ReachesBackTo, Verified time.Time
	Failure                 string
	Unconfirmed             bool
	// Loss is nil unless series have vanished.
	Loss *BackupLoss
}

// BackupLoss describes vanished series. Its message in exonode.proto explains the fields.
type BackupLoss struct {
	Series   []string
	LastSeen time.Time
	Total    bool
}

// Damage says why the backup can't be restored, or returns "".
func (b Backup) Damage() string { return cmp.Or(b.Found().Damage, b.Failure) }

// Found returns the findings, which are empty if there are none.
func (b Backup) Found() api.BackupFindings { return *cmp.Or(b.Findings, new(api.BackupFindings)) }

func backupToProto(b Backup) *exonodev1.Backup {
	found := b.Found()
	p := &exonodev1.Backup{
		Location: b.Location, Age: durationpb.New(b.Age), Every: durationpb.New(b.Every), Entries: b.Entries, Problem: b.Problem,
		Damage: b.Damage(), OtherLedger: found.OtherLedger, Risk: found.Risk, Obstacle: found.Obstacle, Ephemeral: b.Ephemeral,
		VerificationFailed: b.Failure != "" && found.Damage == "", Unconfirmed: b.Unconfirmed,
	}
	if !b.ReachesBackTo.IsZero() {
		p.ReachesBackTo = timestamppb.New(b.ReachesBackTo)
	}
	if !b.Verified.IsZero() {
		p.Verified = timestamppb.New(b.Verified)
	}
	if loss := b.Loss; loss != nil {
		p.Loss = &exonodev1.BackupLoss{Series: loss.Series, LastSeen: timestamppb.New(loss.LastSeen), Total: loss.Total}
	}
	for _, s := range found.Series {
		series := &exonodev1.BackupSeries{Id: s.ID, Stays: s.Stays, Overdue: s.Overdue}
		if !s.Due.IsZero() {
			series.Due = timestamppb.New(s.Due)
		}
		p.Series = append(p.Series, series)
	}
	return p
}

// WebhookFailure says why messages about requests don't arrive. Its message in exonode.proto explains the fields.
// Members send it to each other as JSON.
type WebhookFailure struct {
	Origin, Cause, Remedy string
	Duration              time.Duration
}

// Joiner says why a node hasn't finished joining. Its message in exonode.proto explains the fields.
// Nodes send it to each other as JSON.
type Joiner struct {
	NodeID, Name, APIAddr string
	Code, Detail          string
	Request               uint64
}

// BlockingLoss describes lost data that a new node needs. Its message in exonode.proto explains the fields.
type BlockingLoss struct {
	Description  string
	ReadableFrom uint64
}

// Destination is the state of a receiver of entries. Its message in exonode.proto explains the fields.
type Destination struct {
	Name, Target, Settings string
	Sending                bool
	Next, Behind           uint64
	Lag                    time.Duration
	Problem                string
	// TooLarge counts the entries that exceeded max-size under these settings. They would fit NeededSize.
	TooLarge, NeededSize uint64
	FramingUnset         bool
	AllWorkspaces        bool
	// Skipped counts the entries whose content or size the receiver refused, over the same time. LastSkipped describes the last.
	Skipped     uint64
	LastSkipped string
	// Marked and Withheld count the entries that the filter can't decide, for the whole cluster.
	Marked, Withheld, LastWithheld uint64
	// These count entries and attempts since the node started, for metrics.
	Sent, Shortened, Refused, Failures uint64
}

// Progress is a number of entries out of a total.
type Progress struct{ Have, Want uint64 }

// Member is a server of the raft configuration, or a gossip member outside it (Suffrage "none").
type Member struct {
	NodeID   string `json:"node_id"`
	ServerID string `json:"-"`
	Name     string `json:"name,omitempty"`
	PeerAddr string `json:"peer_addr,omitempty"`
	APIAddr  string `json:"api_addr,omitempty"`
	Suffrage string `json:"suffrage"`         // voter, nonvoter, none
	Gossip   string `json:"gossip,omitempty"` // alive, suspect, dead, left, unknown
	Leader   bool   `json:"leader"`
	// LastContact is the time since the leader last heard from the member. It is negative if unknown; only the
	// leader knows it.
	LastContact time.Duration `json:"-"`
	Applied     uint64        `json:"-"`
	Version     string        `json:"version,omitempty"`
	// Removing is set if the member's removal is committed but not complete. Until then, it takes part.
	Removing bool `json:"-"`
	// State and Entries are reported by the member. They are "" and 0 if it wasn't asked or didn't respond.
	State   string `json:"-"`
	Entries uint64 `json:"-"`
	// The member also reports its program's revision, the newest rules version that it supports, and whether
	// it holds the version in force.
	Build      string `json:"-"`
	Rules      uint64 `json:"-"`
	HoldsRules bool   `json:"-"`
	// Storage is the state of its files and disk. It is nil if the member didn't report it.
	Storage *api.StorageStatus `json:"-"`
	// AskMembers sets Behind and Crashes. The message in exonode.proto explains them.
	Behind  time.Duration `json:"-"`
	Crashes uint64        `json:"-"`
	// Standby is set for a non-voter that only an operator promotes. Lacks is nil unless the leader knows its lag.
	Standby bool            `json:"standby,omitempty"`
	Lacks   *api.StandbyLag `json:"-"`
}

// MaxTrailing is the number of Raft commands by which a member may be behind, and still count as current.
const MaxTrailing = 250

// Trails reports whether a member that has responded is far behind a node that has applied a Raft index.
func Trails(m Member, applied uint64) bool { return m.Applied+MaxTrailing < applied }

// CheckpointStatus is the state of checkpoints.
type CheckpointStatus struct {
	Size     uint64 // of the newest final checkpoint
	At       time.Time
	Cosigned int
	Problem  string            // why nothing newer is final
	Refusals map[string]string // by node id
	// Witnessed is the size of the newest checkpoint with a quorum of outside witnesses. Witnesses
	// contains the errors of the witnesses that don't cosign, by name.
	Witnessed uint64
	Witnesses map[string]string
}

// ForFailover returns only what clients need to choose a node. It copies each field, so that a new one stays hidden.
func ForFailover(s Status) Status {
	out := Status{
		Limited:      true,
		NodeID:       s.NodeID,
		Ready:        s.Ready,
		State:        s.State,
		Leader:       s.Leader,
		Rules:        s.Rules,
		Term:         s.Term,
		CommitIndex:  s.CommitIndex,
		AppliedIndex: s.AppliedIndex,
		Head:         s.Head,
		Chain:        s.Chain,
	}
	if !s.Ready {
		out.NotReady = "it can't serve requests at the moment"
	}
	for _, m := range s.Members {
		if m.Suffrage != "none" {
			out.Members = append(out.Members, Member{
				NodeID:      m.NodeID,
				Name:        m.Name,
				APIAddr:     m.APIAddr,
				Suffrage:    m.Suffrage,
				Standby:     m.Standby,
				Leader:      m.Leader,
				State:       m.State,
				Applied:     m.Applied,
				Entries:     m.Entries,
				LastContact: -1,
			})
		}
	}
	return out
}

// StatusToProto returns s as a message. It omits ForgottenTokens, which only some callers may see.
func StatusToProto(s Status) *exonodev1.StatusResponse {
	p := &exonodev1.StatusResponse{
		NodeId:             s.NodeID,
		Version:            s.Version,
		Phase:              s.Phase,
		Rules:              s.Rules,
		Leader:             s.Leader,
		State:              s.State,
		Term:               s.Term,
		CommitIndex:        s.CommitIndex,
		AppliedIndex:       s.AppliedIndex,
		LastLogIndex:       s.LastLogIndex,
		Head:               HeadToProto(s.Head),
		QueueLength:        uint64(max(s.QueueLength, 0)),
		Members:            MembersToProto(s.Members),
		Ready:              s.Ready,
		NotReady:           s.NotReady,
		Started:            optionalTime(s.Started),
		Storage:            api.StorageToProto(s.Storage),
		Limited:            s.Limited,
		Rehearsal:          s.Rehearsal,
		Warning:            s.Warning,
		SnapshotProblem:    s.SnapshotProblem,
		Open:               s.Open,
		UnusableFiles:      s.UnusableFiles,
		IncompatibleBuilds: s.IncompatibleBuilds,
		OtherWarning:       s.OtherWarning,
		OtherWarningCode:   s.OtherWarningCode,
		BackupMissing:      s.BackupMissing,
		Upkeep:             upkeepToProto(s.Upkeep),
	}
	for _, b := range s.Backups {
		p.Backups = append(p.Backups, backupToProto(b))
	}
	if !s.Time.IsZero() {
		p.Time = timestamppb.New(s.Time)
	}
	if s.ClockAhead != nil {
		p.ClockAhead = durationpb.New(*s.ClockAhead)
	}
	for _, j := range s.Joiners {
		p.Joiners = append(p.Joiners, &exonodev1.Joiner{
			NodeId:  j.NodeID,
			Name:    j.Name,
			ApiAddr: j.APIAddr,
			Code:    j.Code,
			Detail:  strings.ToValidUTF8(j.Detail, "\uFFFD"),
			Request: j.Request,
		})
	}
	if l := s.BlockingLoss; l != nil {
		p.BlockingLoss = &exonodev1.BlockingLoss{Description: l.Description, ReadableFrom: l.ReadableFrom}
	}
	if j := s.ExpiryPaused; j != nil {
		p.ExpiryPaused = &exonodev1.TimeJump{Sequence: j.Sequence, From: optionalTime(time.Unix(0, j.From)), To: optionalTime(time.Unix(0, j.To))}
	}
	for _, d := range s.Destinations {
		p.Destinations = append(p.Destinations, &exonodev1.Destination{
			Name: d.Name, Target: d.Target, Settings: d.Settings, AllWorkspaces: d.AllWorkspaces,
			Sending: d.Sending, NextSequence: d.Next, Behind: d.Behind, Lag: durationpb.New(d.Lag), Problem: d.Problem,
			TooLarge: d.TooLarge, NeededSize: d.NeededSize, FramingUnset: d.FramingUnset, Skipped: d.Skipped, LastSkipped: d.LastSkipped,
			UndecidedMarked: d.Marked, UndecidedWithheld: d.Withheld, LastWithheld: d.LastWithheld,
		})
	}
	for _, w := range s.Busiest {
		p.BusiestWorkspaces = append(p.BusiestWorkspaces, &exonodev1.WorkspaceLoad{Workspace: w.Workspace, Events: w.Events})
	}
	for _, r := range s.Recoveries {
		p.Recoveries = append(p.Recoveries, &exonodev1.OpenRecovery{Sequence: r.Sequence, ReviewId: r.ReviewID, BackTo: optionalTime(r.BackTo)})
	}
	if f := s.WebhookFailure; f != nil {
		p.WebhookFailure = &exonodev1.WebhookFailure{Origin: f.Origin, Cause: f.Cause, Remedy: f.Remedy, Duration: durationpb.New(f.Duration)}
	}
	c := &s.Checkpoint
	p.Checkpoint = &exonodev1.CheckpointStatus{
		FinalSize: c.Size, Cosigned: uint32(c.Cosigned), Problem: c.Problem, Refusals: c.Refusals,
		WitnessedSize: c.Witnessed, Witnesses: c.Witnesses, FinalAt: optionalTime(c.At),
	}
	if s.CatchUp != nil {
		p.CatchUp = &exonodev1.Progress{Have: s.CatchUp.Have, Want: s.CatchUp.Want}
	}
	return p
}

// MembersToProto returns members as messages.
func MembersToProto(list []Member) []*exonodev1.Member {
	out := make([]*exonodev1.Member, len(list))
	for i, m := range list {
		out[i] = &exonodev1.Member{
			NodeId:     m.NodeID,
			ServerId:   m.ServerID,
			Name:       m.Name,
			PeerAddr:   m.PeerAddr,
			ApiAddr:    m.APIAddr,
			Suffrage:   exonodev1.Suffrage(exonodev1.Suffrage_value["SUFFRAGE_"+strings.ToUpper(m.Suffrage)]),
			Gossip:     m.Gossip,
			Leader:     m.Leader,
			Applied:    m.Applied,
			Version:    m.Version,
			State:      m.State,
			Entries:    m.Entries,
			Removing:   m.Removing,
			Build:      m.Build,
			Rules:      m.Rules,
			HoldsRules: m.HoldsRules,
			Storage:    api.StorageToProto(m.Storage),
			Crashes:    m.Crashes,
			Standby:    m.Standby,
			Lacks:      api.StandbyLagToProto(m.Lacks),
		}
		if m.Behind > 0 {
			out[i].Behind = durationpb.New(m.Behind)
		}
		if m.LastContact >= 0 {
			out[i].LastContact = durationpb.New(m.LastContact)
		}
	}
	return out
}

func optionalTime(t time.Time) *timestamppb.Timestamp {
	if t.IsZero() {
		return nil
	}
	return timestamppb.New(t)
}
