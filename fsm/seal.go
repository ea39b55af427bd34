package fsm

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/zeebo/blake3"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// These constants are shared by the entries that the state machine itself seals. They must not
// change once a chain exists.
const (
	contentTypeJSON = "application/json"
	// sealedSchema is the schema version of these entries' payloads.
	sealedSchema = 1
	// requestPrefix begins the IDs of governance.escalate entries.
	requestPrefix = "escalate-"
	// contextSalt is the BLAKE3 derive-key context for their salts.
	contextSalt = "exonode 2026 v1 derived salt"
)

// reserved reports whether only the state machine may use a source in workspace system. The leader's tallies
// are the exception; see tally.Source.
func reserved(source, kind string) bool {
	if source == gates.SourceCluster && kind == catalog.KindChainTally {
		return false
	}
	return source == gates.SourceGenesis || source == gates.SourceCluster || source == gates.SourceGovernance
}

// deriveSalt returns the salt of an entry that the state machine seals. Apply can't use random
// salts, and these payloads aren't secret.
func deriveSalt(previous chain.Hash, n uint64) (salt [chain.SaltSize]byte) {
	var material [len(previous) + 8]byte
	copy(material[:], previous[:])
	binary.BigEndian.PutUint64(material[len(previous):], n)
	blake3.DeriveKey(contextSalt, material[:], salt[:])
	return salt
}

// sealEvent seals an event as its own entry.
func (a *applier) sealEvent(b *Batch, p *Proposal) error {
	in := b.input(p, &p.Event)
	in.Wrapped = a.wrapped
	in.Decoded = a.verdict
	in.ErasableNames = a.state.erasesNames(p.Workspace, p.Kind, p.Verdict)
	return a.seal(in, nil)
}

// input returns the input for sealing e. e is the proposal's event, or the event sealed in its
// place.
func (b *Batch) input(p *Proposal, e *chain.Event) *chain.SealInput {
	return &chain.SealInput{
		Stamp:       b.Stamp,
		Event:       e,
		Principal:   p.Principal,
		Credential:  p.Credential,
		Attestation: p.Attestation,
		Verdict:     p.Verdict,
		SealingNode: b.Node,
	}
}

// seal appends an entry. It adds the chain's current position to in, folds the entry and adds it to
// the update. If it returns an error, a is unchanged.
func (a *applier) seal(in *chain.SealInput, beside []byte) error {
	in.ChainID = a.f.cfg.ChainID
	in.Epoch = max(in.Epoch, a.state.epoch) // a recovery names its epoch
	in.Prev = a.head
	sealed, err := chain.Seal(in)
	if err != nil {
		return err
	}
	e := in.Event
	var folded effects
	if e.Workspace == catalog.SystemWorkspace || gates.BasisOf(in.Verdict) != (gates.Basis{}) {
		// As everywhere else, fold what the entry's bytes say.
		h, err := chain.DecodeHeader(sealed.Header)
		if err != nil {
			return err
		}
		if folded, err = a.state.fold(fact{header: &h, hash: sealed.Head.Hash, payload: e.Payload, earlier: a.earlier, owner: a.owner}); err != nil {
			return err
		}
	} else {
		a.state.count(a.owner, e.Workspace, in.Principal, in.Verdict, sealed.Head.Time) // the fold would do nothing else
	}
	sealed.Beside = beside
	key := e.Key()
	letIn(&a.update, key, gates.BasisOf(in.Verdict))
	a.update.Entries = append(a.update.Entries, Sealing{
		Record: sealed.Record, Hash: sealed.Head.Hash, Time: sealed.Head.Time,
		Key: key, Kind: e.Kind, Principal: in.Principal, Layout: sealed.Layout,
	})
	a.overlay[key] = Slot{State: Sealed, Sequence: sealed.Sequence}
	for _, c := range folded.slots {
		a.overlay[c.Key] = c.Slot
	}
	a.update.Slots = append(a.update.Slots, folded.slots...)
	a.update.Redact = append(a.update.Redact, folded.redact...)
	a.head = sealed.Head
	return nil
}

// systemEvent returns an event that the state machine itself creates. Its salt is derived from the
// current head.
func (a *applier) systemEvent(source, id, kind string, payload []byte, causes []uint64, salt uint64) *chain.Event {
	derived := deriveSalt(a.head.Hash, salt)
	return &chain.Event{
		Workspace:     catalog.SystemWorkspace,
		Source:        source,
		ID:            id,
		Kind:          kind,
		SchemaVersion: sealedSchema,
		Payload:       payload,
		ContentType:   contentTypeJSON,
		Causes:        causes,
		Salt:          &derived,
	}
}

// deny seals a governance.deny entry instead of the event's own, so that nobody mistakes the
// attempt for an operation. The entry identifies the event but doesn't contain its payload.
func (a *applier) deny(b *Batch, p *Proposal) error {
	payload, err := a.decisionPayload(b, p, nil)
	if err != nil {
		return err
	}
	return a.governance(b, p, catalog.KindGovernanceDeny, "deny-", payload, nil)
}

// escalate seals a governance.escalate entry. The entry reserves the event's key, and the event's
// envelope is kept beside it.
func (a *applier) escalate(b *Batch, p *Proposal) error {
	envelope := p.Envelope(a.state.erasesNames(p.Workspace, p.Kind, p.Verdict))
	beside, err := envelope.MarshalBinary()
	if err != nil {
		return err
	}
	payload, err := a.decisionPayload(b, p, beside)
	if err != nil {
		return err
	}
	return a.governance(b, p, catalog.KindGovernanceEscalate, requestPrefix, payload, beside)
}

// governance seals an entry in place of an event that isn't sealed. It has the header fields that
// the event's own entry would have.
func (a *applier) governance(b *Batch, p *Proposal, kind, idPrefix string, payload, beside []byte) error {
	p = a.state.lasting(p)
	e := a.systemEvent(gates.SourceGovernance, idPrefix+p.Key().Hash().String(), kind, payload, p.Causes, a.head.Size)
	e.Subject = p.Subject
	e.Priority = p.Priority
	e.ClientTime = p.ClientTime
	e.Traceparent = p.Traceparent
	e.Extensions = p.Extensions
	e.ClientKeyID = p.ClientKeyID
	if beside == nil {
		e.ClientSignature = p.ClientSignature // signs the digest in the payload
	}
	return a.seal(b.input(p, e), beside)
}

// decisionPayload returns the payload of a governance.deny entry. If beside is the event's encoded
// envelope, it returns that of a governance.escalate entry.
func (a *applier) decisionPayload(b *Batch, p *Proposal, beside []byte) ([]byte, error) {
	event := p.Event
	if p.withheld() && b.Older == 0 {
		// A signed event needs a salt, but this one's was removed with its payload. The digest
		// covers both. Version 0.1 refuses the event instead.
		event.Salt = new([chain.SaltSize]byte)
	}
	if err := event.Validate(math.MaxInt); err != nil {
		return nil, err
	}
	digest := p.Digest
	if !p.withheld() {
		var err error
		if gates.BasisOf(p.Verdict).Request != 0 { // approved earlier, and denied now
			digest, err = a.state.deniedDigest(p)
		} else {
			digest, err = chain.EventDigest(a.f.cfg.ChainID, a.state.epoch, &p.Event)
		}
		if err != nil {
			return nil, err
		}
	}
	d := decision{sequence: a.head.Size, time: max(b.Stamp, a.head.Time+1), digest: digest.String()}
	if beside != nil {
		d.envelope = chain.EnvelopeHash(beside).String()
		d.size = uint64(len(p.Payload))
		d.needs = a.state.gates.NeedsOf(p.Verdict.Gate, a.state.eventToEvaluate(p, 0))
	}
	return d.payload(a.state.lasting(p)), nil
}

// decision holds the fields in the payload of a governance.deny or governance.escalate entry that
// don't come from the proposal.
type decision struct {
	// sequence and time are those of the entry.
	sequence uint64
	time     int64
	digest   string
	// envelope is the hash of the envelope beside an escalation, and size the size of its payload.
	// A denial has neither.
	envelope string
	size     uint64
	// needs is what an escalation requires for approval, in the state before it.
	needs gates.Needs
}

func (d *decision) payload(p *Proposal) []byte {
	v := p.Verdict
	j := new(frozenJSON)
	j.open('{')
	about := gateEvent(p, 0)
	j.text("gate", v.Gate)
	j.text("action", about.Action())
	j.text("actor", p.Principal)
	j.effect("effect", v.Effective)
	j.uint("policy_revision", v.Revision)
	if d.envelope != "" {
		// The ID of a request is its own sequence.
		j.text("request_id", fmt.Sprint(d.sequence))
		j.texts("needs", d.needs.NeedsText())
		j.uint("expires_at", uint64(d.time+int64(d.needs.TTL)))
	}
	j.texts("reasons", v.Reasons)
	j.text("workspace", p.Workspace)
	j.text("source", p.Source)
	j.text("id", p.ID)
	j.text("kind", p.Kind)
	j.text("digest", d.digest)
	if d.envelope != "" {
		j.text("envelope_hash", d.envelope)
		j.uint("payload_size", d.size)
		j.escalated(p)
	}
	j.close('}')
	return j.b
}

// escalated writes the fields that the event's own header would have.
func (j *frozenJSON) escalated(p *Proposal) {
	if p.SchemaVersion != 0 {
		j.uint("schema_version", p.SchemaVersion)
	}
	j.optional("subject", p.Subject)
	j.optional("content_type", p.ContentType)
	j.optional("data_schema", p.DataSchema)
	j.optional("credential", p.Credential)
	if p.DeclaredEffect != nil {
		j.effect("declared_effect", *p.DeclaredEffect)
	}
	if len(p.Causes) > 0 {
		j.name("causes")
		j.open('[')
		for _, c := range p.Causes {
			j.number(c)
		}
		j.close(']')
	}
	if p.Priority != 0 {
		j.uint("priority", p.Priority)
	}
	if p.ClientTime != 0 {
		j.int("client_time", p.ClientTime)
	}
	j.optional("traceparent", p.Traceparent)
	if len(p.Extensions) > 0 {
		j.name("extensions")
		j.open('{')
		for i := range p.Extensions {
			e := &p.Extensions[i]
			switch v := e.Value.(type) {
			case string:
				j.text(e.Name, v)
			case int64:
				j.int(e.Name, v)
			case bool:
				j.bool(e.Name, v)
			}
		}
		j.close('}')
	}
	j.optional("client_key_id", p.ClientKeyID)
	if len(p.Attestation) > 0 {
		j.text("attestation", fmt.Sprintf("%x", p.Attestation))
	}
}
