package framed

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
)

// Ack is the result of one event. The node's messages are lists of:
//
//	| flags: 1 byte | sequence: 8 | time: 8 | hash: 32 | verdict | error |
//
// Numbers are big-endian. The flags say whether the last two parts are present. The verdict is a
// Verdict in protobuf, and the error an ErrorDetail. Each follows its length as a uvarint.
//
// Most verdicts differ from the message's last full verdict only in the values of their counts. With
// the flag otherCounts, the verdict is just these values: one uvarint per count, without a length.
type Ack struct {
	Sequence  uint64
	Time      int64
	Hash      chain.Hash
	Duplicate bool
	Verdict   *chain.Verdict
	Err       *api.Error
}

// The flags of an Ack.
const (
	duplicate = 1 << iota
	fullVerdict
	otherCounts
	failed
)

// ackSize is the size of an Ack without a verdict or an error.
const ackSize = 1 + 8 + 8 + len(chain.Hash{})

// AppendAcks appends the payload of a message.
func AppendAcks(b []byte, acks []Ack) (_ []byte, err error) {
	var lastFull *chain.Verdict
	for i := range acks {
		a := &acks[i]
		flags := len(b)
		b = binary.BigEndian.AppendUint64(append(b, 0), a.Sequence)
		b = append(binary.BigEndian.AppendUint64(b, uint64(a.Time)), a.Hash[:]...)
		if a.Duplicate {
			b[flags] |= duplicate
		}
		switch {
		case a.Verdict == nil:
		case lastFull != nil && equalExceptCounts(lastFull, a.Verdict):
			b[flags] |= otherCounts
			for _, c := range a.Verdict.Counts {
				b = binary.AppendUvarint(b, c.Value)
			}
		default:
			b[flags] |= fullVerdict
			lastFull = a.Verdict
			if b, err = appendMessage(b, api.VerdictToProto(lastFull)); err != nil {
				return nil, err
			}
		}
		if a.Err != nil {
			b[flags] |= failed
			if b, err = appendMessage(b, api.ErrorToProto(a.Err)); err != nil {
				return nil, err
			}
		}
	}
	return b, nil
}

func appendMessage(b []byte, m proto.Message) ([]byte, error) {
	encoded, err := proto.Marshal(m)
	return protowire.AppendBytes(b, encoded), err
}

// equalExceptCounts reports whether two verdicts differ at most in the values of their counts.
func equalExceptCounts(a, b *chain.Verdict) bool {
	return a.Gate == b.Gate && a.Decision == b.Decision && a.Revision == b.Revision && a.PolicyHash == b.PolicyHash &&
		a.Effective == b.Effective && a.Profile == b.Profile && a.Request == b.Request && a.Permit == b.Permit && a.Emergency == b.Emergency &&
		(a.Declared == b.Declared || a.Declared != nil && b.Declared != nil && *a.Declared == *b.Declared) &&
		slices.Equal(a.Rules, b.Rules) && slices.Equal(a.Reasons, b.Reasons) &&
		slices.EqualFunc(a.Counts, b.Counts, func(x, y chain.Count) bool { return x.Name == y.Name })
}

// ReadAcks appends the contents of a message to acks. They share no memory that a caller can change.
// The error wraps ErrMalformed.
func ReadAcks(acks []Ack, payload []byte) ([]Ack, error) {
	r := ackReader{rest: payload}
	for len(r.rest) > 0 {
		acks = append(acks, Ack{})
		if err := r.read(&acks[len(acks)-1]); err != nil {
			return nil, fmt.Errorf("%w: acknowledgement: %v", ErrMalformed, err) //nolint:errorlint // an *api.Error would pass for the node's refusal
		}
	}
	return acks, nil
}

type ackReader struct {
	rest     []byte
	lastFull *chain.Verdict // the last full verdict
}

var errShort = errors.New("unexpected end")

func (r *ackReader) read(a *Ack) (err error) {
	if len(r.rest) < ackSize {
		return errShort
	}
	flags := r.rest[0]
	a.Sequence = binary.BigEndian.Uint64(r.rest[1:])
	a.Time = int64(binary.BigEndian.Uint64(r.rest[9:]))
	a.Hash = chain.Hash(r.rest[17:])
	a.Duplicate = flags&duplicate != 0
	r.rest = r.rest[ackSize:]
	switch flags &^ (duplicate | failed) {
	case 0:
	case fullVerdict:
		a.Verdict, err = r.fullVerdict()
	case otherCounts:
		a.Verdict, err = r.otherCounts()
	default:
		err = fmt.Errorf("unknown flags %#x", flags)
	}
	if err != nil || flags&failed == 0 {
		return err
	}
	detail := new(exonodev1.ErrorDetail)
	err = r.message(detail)
	a.Err = api.ErrorFromProto(detail)
	return err
}

func (r *ackReader) fullVerdict() (_ *chain.Verdict, err error) {
	m := new(exonodev1.Verdict)
	if err := r.message(m); err != nil {
		return nil, err
	}
	r.lastFull, err = api.VerdictFromProto(m)
	return r.lastFull, err
}

func (r *ackReader) otherCounts() (*chain.Verdict, error) {
	if r.lastFull == nil {
		return nil, errors.New("counts without a verdict")
	}
	v := *r.lastFull
	v.Rules = slices.Clone(v.Rules)
	v.Counts = slices.Clone(v.Counts)
	v.Reasons = slices.Clone(v.Reasons)
	if v.Declared != nil {
		v.Declared = new(*v.Declared)
	}
	for i := range v.Counts {
		value, n := binary.Uvarint(r.rest)
		if n <= 0 {
			return nil, errShort
		}
		v.Counts[i].Value = value
		r.rest = r.rest[n:]
	}
	return &v, nil
}

func (r *ackReader) message(m proto.Message) error {
	encoded, n := protowire.ConsumeBytes(r.rest)
	if n < 0 {
		return errShort
	}
	r.rest = r.rest[n:]
	return proto.Unmarshal(encoded, m)
}
