package fsm

import (
	"crypto/ed25519"
	"errors"
	"fmt"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/fields"
)

// ErrClientSignature means that an event isn't signed with the key that it names, or that this
// isn't a valid key of its principal.
var ErrClientSignature = errors.New("the event is not signed with its stated key")

// ErrUnsigned means that the policy requires such events to be signed.
var ErrUnsigned = errors.New("the event is not signed")

// SignedEpochs is how many epochs a signature may lag behind the chain. A client may have signed
// before a recovery started the next epoch.
const SignedEpochs = 3

// signer returns the key that an event names, or nil if it names none and doesn't need one. waited
// means that a request lets the event in. Its signature was checked when approval was requested, so
// it doesn't matter if the key was revoked or the policy became stricter since.
func signer(state gates.State, e gates.Event, waited bool) (*gates.Key, error) {
	key, ok := state.Key(e.SignedBy)
	switch {
	case e.SignedBy == "" && !waited && state.MustSign(e):
		return nil, fmt.Errorf("%w: the policy requires a signature by a registered key for kind %s", ErrUnsigned, e.Action())
	case e.SignedBy == "":
		return nil, nil
	case !ok || key.Principal != e.Principal || key.Revoked && !waited:
		return nil, fmt.Errorf("%w: %s is not a key of %s", ErrClientSignature, e.SignedBy, e.Principal)
	}
	return new(key), nil
}

// signedDigest returns the event digest that a key signed, in the given epoch or one of the last
// few before it.
func signedDigest(key *gates.Key, id chain.ID, epoch uint64, e *chain.Event) (chain.Hash, error) {
	for n := uint64(0); n <= min(epoch, SignedEpochs) && len(e.ClientSignature) > 0; n++ {
		digest, err := chain.EventDigest(id, epoch-n, e)
		if err != nil {
			return chain.Hash{}, err
		}
		if ed25519.Verify(key.Public[:], digest[:], e.ClientSignature) {
			return digest, nil
		}
	}
	return chain.Hash{}, fmt.Errorf("%w: %s", ErrClientSignature, e.ClientKeyID)
}

// CheckSignature checks a proposal's signature for a leader. waited means that a request lets the
// event in. The error wraps ErrClientSignature or ErrUnsigned, or is chain.ErrNoSalt.
func (v *View) CheckSignature(p *Proposal, waited bool) error {
	return v.state.checkSignature(p, waited)
}

func (s *state) checkSignature(p *Proposal, waited bool) error {
	key, err := signer(s.gates, gateEvent(p, 0), waited)
	if err == nil && key != nil {
		epoch, _ := s.askedIn(gates.BasisOf(p.Verdict).Request, &p.Event)
		_, err = signedDigest(key, s.genesisID(), epoch, &p.Event)
	}
	return err
}

// askedIn returns the epoch in which an event was submitted. If a request lets the event in, this
// is the epoch of the request, because the cluster may have been recovered since. Otherwise it is
// the chain's epoch. ok is false if the request is about another event.
func (s *state) askedIn(request uint64, e *chain.Event) (epoch uint64, ok bool) {
	q, waited := s.gates.Request(request)
	for epoch = s.epoch; waited; {
		digest, err := chain.EventDigest(s.genesisID(), epoch, e)
		if err == nil && digest.String() == q.Digest {
			return epoch, true
		}
		if epoch, ok = s.epochBefore(epoch); err != nil || !ok {
			return s.epoch, false
		}
	}
	return epoch, true
}

// deniedDigest returns the digest of a denied event. For a signed event, this is the digest that
// its key signed: the entry keeps nothing else that could verify the signature.
func (s *state) deniedDigest(p *Proposal) (chain.Hash, error) {
	key, ok := s.gates.Key(p.ClientKeyID)
	if !ok {
		return chain.EventDigest(s.genesisID(), s.epoch, &p.Event)
	}
	epoch, _ := s.askedIn(gates.BasisOf(p.Verdict).Request, &p.Event)
	return signedDigest(&key, s.genesisID(), epoch, &p.Event)
}

// checkSigned checks the signature of the event that an entry is about. If the envelope was
// redacted, the signature is gone, too.
func (r *Replay) checkSigned(e *chain.Entry, about subject) error {
	h := &e.Header
	key, err := signer(r.state.gates, eventOf(h, about), gates.BasisOf(h.Verdict).Request != 0)
	if err != nil {
		return replayError("entry %d: %w", h.Sequence, err)
	}
	envelope := e.Envelope
	if about.state == Pending {
		envelope = e.Beside
	}
	if envelope == nil || key == nil {
		return nil
	}
	if about.state == Denied {
		err = checkDenied(key, e)
	} else {
		var event chain.Event
		if event, err = eventIn(e, about); err == nil {
			epoch, _ := r.state.askedIn(gates.BasisOf(h.Verdict).Request, &event)
			if !signedAhead(e, key, epoch) {
				_, err = signedDigest(key, h.ChainID, epoch, &event)
			}
		}
	}
	if err != nil {
		return replayError("entry %d: %w", h.Sequence, err)
	}
	r.report.Signatures++
	return nil
}

// checkDenied checks the signature of a denied event against the digest in its entry.
func checkDenied(key *gates.Key, e *chain.Entry) error {
	m := fields.Read(e.Envelope.Payload)
	var digest chain.Hash
	m.Fail("digest", digest.UnmarshalText([]byte(m.Text("digest"))))
	if m.Err != nil {
		return m.Err
	}
	if !ed25519.Verify(key.Public[:], digest[:], e.Envelope.ClientSignature) {
		return fmt.Errorf("%w: %s", ErrClientSignature, key.ID)
	}
	return nil
}

// eventIn returns an entry's event, or the pending event beside it.
func eventIn(e *chain.Entry, about subject) (chain.Event, error) {
	h := &e.Header
	if about.state == Pending {
		p, err := requested(h, e.Envelope.Payload, e.Beside)
		return p.Event, err
	}
	out := chain.Event{
		Workspace: h.Workspace, Source: h.Source, ID: h.ID, Kind: h.Kind, Subject: h.Subject,
		Payload: e.Envelope.Payload, ContentType: h.Envelope.ContentType, DataSchema: h.Envelope.DataSchema,
		Causes: h.Causes, Priority: h.Priority, ClientTime: h.ClientTime, Extensions: h.Extensions,
		Salt: &e.Envelope.Salt, ClientKeyID: h.ClientKeyID, ClientSignature: e.Envelope.ClientSignature,
	}
	if h.Verdict != nil {
		out.DeclaredEffect = h.Verdict.Declared
	}
	return out, nil
}
