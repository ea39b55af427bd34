package server

import (
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
)

// fillAck writes a into the message p. It shares a's hash and verdict.
func fillAck(p *exonodev1.Ack, a *Ack) {
	p.Sequence = a.Sequence
	p.Duplicate = a.Duplicate
	p.TimeUnixNano = a.Time
	if a.Err != nil {
		p.Error = api.ErrorToProto(ackError(a))
	}
	if !a.Hash.IsZero() {
		p.Hash = a.Hash[:]
	}
	p.Verdict = api.VerdictToProto(a.Verdict)
}

// ackError returns a.Err with the sequence of the governance entry that recorded the decision.
func ackError(a *Ack) *api.Error {
	e := api.AsError(a.Err)
	if !e.HasSequence && (e.Code == api.GateDenied || e.Code == api.Escalated) {
		with := *e
		with.Sequence, with.HasSequence = a.Sequence, true
		return &with
	}
	return e
}

func headToProto(h Head) *exonodev1.ChainHead {
	return &exonodev1.ChainHead{
		Size:         h.Size,
		Hash:         h.Hash[:],
		TimeUnixNano: h.Time,
		Root:         h.Root[:],
		ChainId:      h.Chain.String(),
		Epoch:        h.Epoch,
	}
}

func hashesToProto(list []chain.Hash) [][]byte {
	out := make([][]byte, len(list))
	for i := range list {
		out[i] = list[i][:]
	}
	return out
}

func statusToProto(s Status) *exonodev1.StatusResponse {
	p := &exonodev1.StatusResponse{
		NodeId:       s.NodeID,
		Version:      s.Version,
		Phase:        s.Phase,
		Rules:        s.Rules,
		Leader:       s.Leader,
		State:        s.State,
		Term:         s.Term,
		CommitIndex:  s.CommitIndex,
		AppliedIndex: s.AppliedIndex,
		LastLogIndex: s.LastLogIndex,
		Head:         headToProto(s.Head),
		QueueLength:  uint64(max(s.QueueLength, 0)),
		Members:      membersToProto(s.Members),
		Ready:        s.Ready,
		NotReady:     s.NotReady,
		Started:      optionalTime(s.Started),
		Storage:      api.StorageToProto(s.Storage),
	}
	if s.ClockAhead != nil {
		p.ClockAhead = durationpb.New(*s.ClockAhead)
	}
	p.Warning, p.SnapshotProblem, p.Open = s.Warning, s.SnapshotProblem, s.Open
	for _, d := range s.Destinations {
		p.Destinations = append(p.Destinations, &exonodev1.Destination{
			Name: d.Name, Target: d.Target, Settings: d.Settings,
			Sending: d.Sending, NextSequence: d.Next, Behind: d.Behind, Lag: durationpb.New(d.Lag), Problem: d.Problem,
		})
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

func membersToProto(list []Member) []*exonodev1.Member {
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
