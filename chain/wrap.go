package chain

import "github.com/exonode/exonode/internal/crypto/blake3lanes"

// Wrapped is the encoded envelope of an event, with its hash. See Wrap.
type Wrapped struct {
	event    *Event
	envelope []byte
	hash     Hash
	named    bool // whether it is for SealInput.ErasableNames
}

// maxWrapped is the size of the largest payload that Wrap encodes. Larger envelopes take more than
// one chunk of BLAKE3, so they gain nothing.
const maxWrapped = 1024

// Wrap encodes and hashes the envelopes of several events together, which is several times faster than
// Seal does it for each. Pass wrapped[i] to Seal with events[i], and don't change the event in between.
// Wrap skips events that are nil, have no salt, or have a large payload; Seal handles them as usual.
// Several envelopes share one allocation.
func Wrap(wrapped []Wrapped, events []*Event) { wrapAll(wrapped, events, false) }

// WrapWithNames is like Wrap, for events that will be sealed with erasable names.
func WrapWithNames(wrapped []Wrapped, events []*Event) { wrapAll(wrapped, events, true) }

func wrapAll(wrapped []Wrapped, events []*Event, named bool) {
	for len(events) > 0 {
		n := min(len(events), blake3lanes.Width)
		wrap(wrapped[:n], events[:n], named)
		wrapped = wrapped[n:]
		events = events[n:]
	}
}

func wrap(wrapped []Wrapped, events []*Event, named bool) {
	var contents [blake3lanes.Width]Envelope
	size := 0
	for i, e := range events {
		wrapped[i] = Wrapped{named: named}
		if e != nil && e.Salt != nil && len(e.Payload) <= maxWrapped {
			wrapped[i].event = e
			contents[i] = e.Envelope(named)
			size += contents[i].maxSize()
		}
	}
	if size == 0 {
		return
	}
	var envelopes [blake3lanes.Width][]byte
	var hashes [blake3lanes.Width][32]byte
	free := make([]byte, 0, size)
	for i := range wrapped {
		w := &wrapped[i]
		if w.event == nil {
			continue
		}
		b, err := contents[i].AppendBinary(free)
		if err != nil {
			w.event = nil // Seal reports the error
			continue
		}
		envelopes[i] = b[:len(b):len(b)]
		free = b[len(b):]
	}
	envelopeHasher.SumAll(hashes[:], envelopes[:len(wrapped)])
	for i := range wrapped {
		wrapped[i].envelope = envelopes[i]
		wrapped[i].hash = hashes[i]
	}
}

// envelope returns the encoded envelope of the input's event, and its hash.
func (in *SealInput) envelope() ([]byte, Hash, error) {
	e := in.Event
	if w := in.Wrapped; w != nil && w.event == e && w.named == in.ErasableNames {
		return w.envelope, w.hash, nil
	}
	envelope := e.Envelope(in.ErasableNames)
	if e.Salt == nil {
		envelope.Salt = in.Salt
	}
	b, err := envelope.MarshalBinary()
	return b, EnvelopeHash(b), err
}
