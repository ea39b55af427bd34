package chain

import (
	"cmp"
	"fmt"
)

// SealInput is an event with everything else that its entry needs.
type SealInput struct {
	ChainID ID
	Epoch   uint64
	// Prev is the current head of the chain. It is the zero Head for entry 0.
	Prev Head
	// Stamp is the leader's clock in Unix nanoseconds. The entry's time is Stamp or Prev.Time+1,
	// whichever is later; see MaxStamp. An entry that begins an epoch gets the time of Stamp,
	// unless that is 0.
	Stamp int64

	// Event must be valid (see Event.Validate). Seal doesn't keep it.
	Event *Event
	// Wrapped may be what Wrap returned for Event. Seal ignores that of another event.
	Wrapped *Wrapped
	// ErasableNames puts the event's subject and actor into the envelope; see CanEraseNames.
	ErasableNames bool
	// Salt is the envelope's salt if the event has none.
	Salt [SaltSize]byte
	// Principal is the principal that acted. It is required. Credential and Attestation describe
	// how it was authenticated, and may be empty. OnBehalfOf is reserved: leave it empty.
	Principal, Credential, OnBehalfOf string
	Attestation                       []byte
	// Verdict is nil if no gate was evaluated. Seal doesn't keep it.
	Verdict *Verdict
	// Decoded may be what a VerdictDecoder returned for Verdict. Seal ignores that of another verdict.
	Decoded *DecodedVerdict
	// SealingNode is the leader that stamped the event. RaftIndex is the log entry, if the state
	// machine creates the entry. Only one of them is set.
	SealingNode string
	RaftIndex   uint64
}

// Sealed is the entry that Seal returns.
type Sealed struct {
	// Record contains the encoded header and envelope. The caller sets Beside.
	Record
	// Head is the chain's new head.
	Head Head
	// Layout is that of the header.
	Layout Layout
}

// Seal creates the entry that appends an event to the chain. It is a pure function. It only fails
// if a field is invalid, with a [*FieldError]. This never happens if the event, stamp, principal
// and verdict are valid.
func Seal(in *SealInput) (Sealed, error) {
	e := in.Event
	envelope, envelopeHash, err := in.envelope()
	if err != nil {
		return Sealed{}, fmt.Errorf("chain: seal %d: %w", in.Prev.Size, err)
	}
	time := in.Stamp
	begins := e.Workspace == systemWorkspace && e.Kind == kindRecover
	if time <= in.Prev.Time && (time == 0 || !begins) {
		time = in.Prev.Time + 1
	}
	h := Header{
		Version:       FormatVersion,
		ChainID:       in.ChainID,
		Epoch:         in.Epoch,
		Sequence:      in.Prev.Size,
		Previous:      in.Prev.Hash,
		Time:          time,
		Workspace:     e.Workspace,
		Source:        e.Source,
		ID:            e.ID,
		Kind:          e.Kind,
		SchemaVersion: e.SchemaVersion,
		Subject:       e.Subject,
		Principal:     in.Principal,
		Credential:    in.Credential,
		OnBehalfOf:    in.OnBehalfOf,
		Envelope: EnvelopeRef{
			Hash:        envelopeHash,
			Size:        uint64(len(e.Payload)),
			ContentType: e.ContentType,
			DataSchema:  e.DataSchema,
		},
		Verdict:       in.Verdict,
		Causes:        e.Causes,
		Priority:      e.Priority,
		ClientTime:    e.ClientTime,
		Traceparent:   e.Traceparent,
		Extensions:    e.Extensions,
		ClientKeyID:   e.ClientKeyID,
		SealingNode:   in.SealingNode,
		Attestation:   in.Attestation,
		RaftIndex:     in.RaftIndex,
		ErasableNames: in.ErasableNames,
	}
	var layout Layout
	verdict := in.Decoded.encodingOf(in.Verdict)
	header, err := h.encode(make([]byte, 0, h.sizeHint(len(verdict))), &layout, verdict)
	if err != nil {
		return Sealed{}, fmt.Errorf("chain: seal %d: %w", in.Prev.Size, err)
	}
	layout.needsEnvelope = h.needsEnvelope()
	return Sealed{
		Record: Record{Sequence: h.Sequence, Header: header, Envelope: envelope},
		Head:   Head{Size: h.Sequence + 1, Hash: HeaderHash(header), Time: h.Time},
		Layout: layout,
	}, nil
}

// sizeHint estimates the size of the encoded header, so that one allocation is usually enough. verdict is the size of the
// encoded verdict, or 0 if that is unknown.
func (h *Header) sizeHint(verdict int) int {
	// 176 bytes cover the hashes, the numbers, and the keys and heads of the usual fields.
	n := 176 + len(h.Workspace) + len(h.Source) + len(h.ID) + len(h.Kind) + len(h.Subject) + len(h.Principal) + len(h.Credential) +
		len(h.Envelope.ContentType) + len(h.Envelope.DataSchema) + len(h.SealingNode) + len(h.Traceparent) +
		len(h.ClientKeyID) + len(h.Attestation) + 9*len(h.Causes) + extensionsSize(h.Extensions)
	if h.Verdict != nil {
		n += cmp.Or(verdict, 192)
	}
	return n
}
