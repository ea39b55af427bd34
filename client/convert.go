package client

import (
	"encoding/hex"
	"fmt"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/framed"
)

// fromAck converts an acknowledgement. Even with an error, the result has the event's own error.
func fromAck(m *exonodev1.Ack) (a framed.Ack, err error) {
	a = framed.Ack{Sequence: m.GetSequence(), Time: m.GetTimeUnixNano(), Duplicate: m.GetDuplicate(), Err: api.ErrorFromProto(m.GetError())}
	if a.Verdict, err = api.VerdictFromProto(m.GetVerdict()); err != nil || len(m.GetHash()) == 0 && a.Err != nil {
		return a, err
	}
	err = setHash(&a.Hash, m.GetHash(), "an acknowledgement")
	return a, err
}

func setHash(dst *chain.Hash, b []byte, of string) error {
	if len(b) != len(dst) {
		return fmt.Errorf("the hash of %s has %d bytes, want %d", of, len(b), len(dst))
	}
	copy(dst[:], b)
	return nil
}

func fromHead(m *exonodev1.ChainHead) (Head, error) {
	h := Head{Epoch: m.GetEpoch(), Size: m.GetSize(), Time: m.GetTimeUnixNano()}
	id, err := hex.DecodeString(m.GetChainId())
	if err != nil || len(id) != len(h.Chain) {
		return h, fmt.Errorf("the chain id %q in a head is not %d hex digits", m.GetChainId(), 2*len(h.Chain))
	}
	copy(h.Chain[:], id)
	if h.Size > 0 {
		if err := setHash(&h.Hash, m.GetHash(), "a head"); err != nil {
			return h, err
		}
	}
	return h, setHash(&h.Root, m.GetRoot(), "a head's root")
}

func fromStatus(m *exonodev1.StatusResponse, address string) Status {
	s := Status{
		Address: address,
		NodeID:  m.GetNodeId(), Version: m.GetVersion(), Phase: m.GetPhase(),
		Leader: m.GetLeader(), State: m.GetState(), Term: m.GetTerm(),
		CommitIndex: m.GetCommitIndex(), AppliedIndex: m.GetAppliedIndex(), LastLogIndex: m.GetLastLogIndex(),
		QueueLength: m.GetQueueLength(), Started: timeOf(m.GetStarted()), Warning: m.GetWarning(),
		Members: convert(m.GetMembers(), fromMember),
		Ready:   m.GetReady(), NotReady: m.GetNotReady(), Rules: m.GetRules(), Storage: api.StorageFromProto(m.GetStorage()),
	}
	for _, d := range m.GetDestinations() {
		s.Destinations = append(s.Destinations, Destination{
			Name: d.GetName(), Target: d.GetTarget(), Sending: d.GetSending(),
			Next: d.GetNextSequence(), Behind: d.GetBehind(), Lag: d.GetLag().AsDuration(), Problem: d.GetProblem(),
		})
	}
	if h, err := fromHead(m.GetHead()); err == nil {
		s.Head = h
	}
	if p := m.GetCatchUp(); p != nil {
		s.CatchUp = &Progress{Have: p.GetHave(), Want: p.GetWant()}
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
	}
	if d := m.GetLastContact(); d != nil {
		out.LastContact = d.AsDuration()
	}
	return out
}

// convert applies f to each message.
func convert[M, T any](messages []M, f func(M) T) []T {
	out := make([]T, len(messages))
	for i, m := range messages {
		out[i] = f(m)
	}
	return out
}

// listOf is convert for the outcome of a call.
func listOf[M, T any](messages []M, err error, f func(M) T) ([]T, error) {
	if err != nil {
		return nil, err
	}
	return convert(messages, f), nil
}

// sequenceOf returns the sequence in the outcome of a call.
func sequenceOf(res interface{ GetSequence() uint64 }, err error) (uint64, error) {
	return res.GetSequence(), err
}

// timeOf returns the zero time for nil.
func timeOf(t *timestamppb.Timestamp) time.Time {
	if t == nil {
		return time.Time{}
	}
	return t.AsTime()
}
