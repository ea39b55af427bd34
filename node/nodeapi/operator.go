package nodeapi

import (
	"context"
	"time"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
)

// Operator shows and changes the cluster.
type Operator interface {
	Status(ctx context.Context) (Status, error)
	// AskMembers adds the state that each member reports, and the leader's state of checkpoints. It skips
	// members that don't respond quickly.
	AskMembers(ctx context.Context, s *Status)
	// Remove permanently removes a node from the cluster, on behalf of a caller. A leader that removes itself
	// transfers leadership first. If approval is required, the error has the code api.Escalated and names the
	// request, and the node is removed once it is approved.
	Remove(ctx context.Context, caller Caller, nodeID string) error
	// Leave removes this node, which then stops.
	Leave(ctx context.Context, caller Caller) error
	// Transfer transfers leadership to a node. "" selects the best one.
	Transfer(ctx context.Context, caller Caller, nodeID string) error
	// RotateLogKey replaces the log's signing key, on behalf of a caller, and returns the new public key.
	// Approval works as for Remove.
	RotateLogKey(ctx context.Context, caller Caller) ([]byte, error)
	// Purged asks all members whether they have deleted from their disks the payloads that were redacted up
	// to an entry.
	Purged(ctx context.Context, sequence uint64) ([]MemberPurge, error)
	// Ready returns nil if the node serves, and otherwise an error that says why not.
	Ready() error
}

// MemberPurge is a member's progress in deleting payloads from its disk.
type MemberPurge struct {
	NodeID, Name string
	// Answers is false if the member is unreachable or doesn't know the call.
	Answers bool
	// Gone is a time at which the payloads were gone, or zero if they still exist.
	Gone    time.Time
	Problem string
}

// ErasureConfirmer is a node that reads an erasure's confirmation from the chain, and asks the members only if there is none.
type ErasureConfirmer interface {
	// ConfirmErasure is about the entries from first on that were redacted up to entry last. workspaces has those of all
	// these entries, or is empty if the caller doesn't know them.
	ConfirmErasure(ctx context.Context, first, last uint64, workspaces []string) (Confirmation, error)
}

// Confirmation says whether the members have deleted some payloads, and where else those are.
type Confirmation struct {
	// Members leaves out those that joined later, once Deleted is known.
	Members []MemberPurge
	// Deleted is when the last of them was done. It is zero until then, and if none of them can tell.
	Deleted time.Time
	// Entry has recorded the confirmation, or is 0.
	Entry uint64
	Copies
}

// GoneTimes returns each member's Gone.
func GoneTimes(members []MemberPurge) (gone []time.Time) {
	for _, m := range members {
		gone = append(gone, m.Gone)
	}
	return gone
}

// Promoter is a node that can make a standby a voter.
type Promoter interface {
	Promote(ctx context.Context, caller Caller, nodeID string) error
}

// Refiller is a node that can put missing entries back into its archive.
type Refiller interface {
	RefillArchive(context.Context, Caller, api.Refill) (api.Refilled, error)
}

// BackupAdviser records what callers report about backups, for the status.
type BackupAdviser interface {
	// AdviseBackup returns a warning for the backup's writer, or "".
	AdviseBackup(context.Context, api.BackupReport) (warning string, _ error)
	// AdviseVerification returns the time of the unconfirmed backup that the result confirms, or zero.
	AdviseVerification(context.Context, api.BackupVerification) (confirmed time.Time, _ error)
}

// Copies are the places that have had erased payloads, besides the members' ledgers.
type Copies struct {
	Archives []ArchivePurge
	// OutOfReach describes the copies that the cluster can't delete.
	OutOfReach []string
	// Outside has the codes of the remainders among them.
	Outside []string
	// BackupsKeep is how long backups keep a deleted payload, or 0 if that is unknown. BackupsObstacle may then say why.
	BackupsKeep     time.Duration
	BackupsObstacle string
	// BackupsFrom is the time from which BackupsKeep counts. If it is zero, that is when the members had deleted the payload.
	BackupsFrom time.Time
}

// ArchivePurge is the progress of an erasure in an archive.
type ArchivePurge struct {
	Location string
	Done     bool
	Problem  string
}

// PurgeToProto returns m as a message.
func PurgeToProto(m MemberPurge) *exonodev1.MemberPurge {
	return &exonodev1.MemberPurge{NodeId: m.NodeID, Name: m.Name, Answers: m.Answers, Gone: optionalTime(m.Gone), Problem: m.Problem}
}

// HookSecrets gives the secret with which unsigned hooks key their IDs. All nodes have the same one, and no reader knows it.
type HookSecrets interface {
	HookSecret() []byte
}
