package seek

import (
	"encoding/binary"
	"strconv"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/about"
)

// Topic is what an entry says about itself that decides who may see it. Only acts have parts of their payloads here, and
// those are never erased.
//
// The search index stores topics. If the topic of an existing entry changes, the index needs another prefix.
type Topic struct {
	Sequence uint64
	// Entry is the scope of the entry itself.
	Entry gates.Scope
	// Event is the event that was denied or waits for approval, or that would report a call.
	Event gates.Scope
	// Operation is what a permit or an emergency allows, or what a denial or request asked to be allowed.
	Operation gates.Scope
	// Held is what a legal hold covers, if that is in one workspace. Its kind is a filter's.
	Held gates.Scope
	// Refers is set if the entry is about another one: the permit that it starts or forgoes, the request that it approves
	// or ends, or the entry that it redacts. Target is that one's sequence.
	Refers bool
	Target uint64
}

// Plain reports whether the topic of entries with a workspace and kind consists of their scope alone.
func Plain(workspace, kind string) bool {
	return workspace != catalog.SystemWorkspace && !gates.IsCall(workspace, kind)
}

// TopicOf returns the topic of an entry. It calls envelope only if it needs the payload. After an error, only Sequence and
// Entry are set.
func TopicOf(h *chain.Header, envelope func() ([]byte, error)) (Topic, error) {
	own := about.Own(h)
	act := gates.ActOf(h.Workspace, h.Kind)
	usesPermit := act.Kind == catalog.KindGovernanceStart || act.Kind == catalog.KindGovernanceForgo

	t := Topic{Sequence: h.Sequence, Entry: own.Scope()}
	var err error
	switch {
	case own.IsCall():
		t.Event = own.Operation().Scope()
	case usesPermit && len(h.Causes) > 0:
		t.referTo(h.Causes[len(h.Causes)-1])
	case act.Kind == catalog.KindGovernanceApprove, act.Kind == catalog.KindGovernanceRetract:
		err = t.readApproved(h.Subject)
	case act.Ends():
		err = t.readEnded(act, envelope)
	case about.StandsIn(h):
		err = t.readSubmitted(h, envelope)
	case own.IsPermit(), act.Kind == catalog.KindChainEmergency:
		t.Operation, err = namedIn(envelope)
	case act.Kind == catalog.KindChainHold:
		err = t.readHeld(envelope)
	}
	return t, err
}

func (t *Topic) referTo(target uint64) {
	t.Refers = true
	t.Target = target
}

func (t *Topic) readApproved(subject string) error {
	request, err := strconv.ParseUint(subject, 10, 63)
	if err != nil {
		return err
	}
	t.referTo(request)
	return nil
}

func (t *Topic) readEnded(act *gates.Act, envelope func() ([]byte, error)) error {
	payload, err := payloadOf(envelope)
	if err != nil {
		return err
	}
	target, err := act.Target(payload)
	if err != nil {
		return err
	}
	t.referTo(target)
	return nil
}

func (t *Topic) readSubmitted(h *chain.Header, envelope func() ([]byte, error)) error {
	payload, err := payloadOf(envelope)
	if err != nil {
		return err
	}
	event, err := about.Submitted(h, payload)
	if err != nil {
		return err
	}
	t.Event = event.Scope()
	if event.IsPermit() {
		t.Operation = event.Operation().Scope()
	}
	return nil
}

func (t *Topic) readHeld(envelope func() ([]byte, error)) error {
	held, err := namedIn(envelope)
	if held.Workspace != "" {
		t.Held = gates.Scope{Workspace: held.Workspace, Kind: held.Kind}
	}
	return err
}

// namedIn returns the workspace, kind and source that an act's payload names.
func namedIn(envelope func() ([]byte, error)) (gates.Scope, error) {
	payload, err := payloadOf(envelope)
	if err != nil {
		return gates.Scope{}, err
	}
	return about.Named(payload)
}

func payloadOf(envelope func() ([]byte, error)) ([]byte, error) {
	encoded, err := envelope()
	if err != nil {
		return nil, err
	}
	decoded, err := chain.DecodeEnvelope(encoded)
	return decoded.Payload, err
}

// texts returns the topic's texts, in the order in which they are stored.
func (t *Topic) texts() (list []*string) {
	for _, s := range [...]*gates.Scope{&t.Entry, &t.Event, &t.Operation, &t.Held} {
		list = append(list, &s.Workspace, &s.Kind, &s.Source)
	}
	return list
}

// Encode returns all but the sequence. The result has at least 13 bytes.
func (t *Topic) Encode() []byte {
	b := []byte{0}
	if t.Refers {
		b = binary.AppendUvarint(nil, t.Target+1)
	}
	for _, text := range t.texts() {
		b = binary.AppendUvarint(b, uint64(len(*text)))
		b = append(b, *text...)
	}
	return b
}

// DecodeTopic undoes Encode. ok is false for other bytes.
func DecodeTopic(seq uint64, b []byte) (t Topic, ok bool) {
	target, n := binary.Uvarint(b)
	if n <= 0 {
		return t, false
	}
	b = b[n:]
	t.Sequence = seq
	if target > 0 {
		t.referTo(target - 1)
	}
	for _, text := range t.texts() {
		size, n := binary.Uvarint(b)
		if n <= 0 || size > uint64(len(b)-n) {
			return t, false
		}
		b = b[n:]
		*text = string(b[:size])
		b = b[size:]
	}
	return t, len(b) == 0
}
