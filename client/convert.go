package client

import (
	"encoding/hex"
	"fmt"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/api/framed"
	"github.com/exonode/exonode/chain"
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
