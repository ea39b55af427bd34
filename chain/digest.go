package chain

import (
	"errors"

	"github.com/exonode/exonode/chain/cbor"
)

// ErrNoSalt means that an event has no salt. Without one, its digest could reveal a payload that is
// easy to guess. Generate a salt first.
var ErrNoSalt = errors.New("chain: event has no salt")

// EventDigest returns the digest of an event in one epoch of one chain. Clients sign it, and
// governance entries use it to identify an event without revealing the payload.
//
// The digest covers everything that the submitter sets, including the salt and the payload. It
// doesn't cover SchemaVersion, which the leader sets, Traceparent, which may change on the way, and
// the signature itself. The event must be valid, have a salt, and have the same ContentType as the
// later entry (see SetDefaults).
func EventDigest(id ID, epoch uint64, e *Event) (Hash, error) {
	if e.Salt == nil {
		return Hash{}, ErrNoSalt
	}
	return digestHasher.Sum(digestInput(id, epoch, e)), nil
}

// digestInput returns the map that EventDigest hashes.
func digestInput(id ID, epoch uint64, e *Event) []byte {
	b := make([]byte, 0, 512+len(e.Payload))
	b = cbor.AppendMap(b, 8+one(e.Subject != "")+one(e.ContentType != "")+one(e.DataSchema != "")+
		one(e.DeclaredEffect != nil)+one(len(e.Causes) > 0)+one(e.Priority != 0)+
		one(e.ClientTime != 0)+one(len(e.Extensions) > 0)+one(e.ClientKeyID != ""))
	b = cbor.AppendBytes(append(b, 0), id[:])
	b = cbor.AppendUint(append(b, 1), epoch)
	b = cbor.AppendText(append(b, 2), e.Workspace)
	b = cbor.AppendText(append(b, 3), e.Source)
	b = cbor.AppendText(append(b, 4), e.ID)
	b = cbor.AppendText(append(b, 5), e.Kind)
	b = appendOptionalText(b, 6, e.Subject)
	b = cbor.AppendBytes(append(b, 7), e.Payload)
	b = cbor.AppendBytes(append(b, 8), e.Salt[:])
	b = appendOptionalText(b, 9, e.ContentType)
	b = appendOptionalText(b, 10, e.DataSchema)
	if e.DeclaredEffect != nil {
		b = appendEffect(append(b, 11), e.DeclaredEffect)
	}
	if len(e.Causes) > 0 {
		b = appendUints(append(b, 12), e.Causes)
	}
	b = appendOptionalUint(b, 13, e.Priority)
	b = appendOptionalUint(b, 14, uint64(e.ClientTime))
	if len(e.Extensions) > 0 {
		b = appendExtensions(append(b, 15), e.Extensions)
	}
	return appendOptionalText(b, 16, e.ClientKeyID)
}

// SetDefaults sets the content type of a payload if the submitter didn't.
func (e *Event) SetDefaults() {
	if e.ContentType == "" && len(e.Payload) > 0 {
		e.ContentType = "application/json"
	}
}
