package fsm

import (
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates/fields"
	"github.com/exonode/exonode/internal/ordered"
)

// checkedEntry is a record that is valid by itself and follows its predecessor.
type checkedEntry struct {
	header  chain.Header
	hash    chain.Hash
	payload []byte
	// lacks is set if an envelope is missing. Only a redaction or a sweep may remove it.
	lacks bool
}

// errUnlinked means that the entry doesn't continue the chain so far.
var errUnlinked = errors.New("it does not link to the previous entry")

// decodedRecord is a record with the results of the checks that need no other entry.
type decodedRecord struct {
	chain.Record
	checkedEntry
	badHeader, badEnvelope error
}

// checkRecord checks an entry against the chain so far.
func checkRecord(r *chain.Record, id chain.ID, prev chain.Head, epoch uint64) (checkedEntry, error) {
	d := decodedRecord{Record: *r}
	d.decode(chain.HeaderHash(r.Header), chain.EnvelopeHash(r.Envelope))
	return d.checkedEntry, d.follows(id, prev, epoch)
}

// decodeAll yields copies of at most n records, which it decodes on all cores. It reads ahead on the calling goroutine.
// An error comes last, after the records before it.
func decodeAll(records iter.Seq2[chain.Record, error], n uint64) iter.Seq2[*decodedRecord, error] {
	return func(yield func(*decodedRecord, error) bool) {
		var queue ordered.Queue[[]decodedRecord]
		var job []decodedRecord
		var failed error
		size := 0
		for r, err := range records {
			if err != nil {
				failed = err
				break
			}
			r.Header = slices.Clone(r.Header)
			r.Envelope = slices.Clone(r.Envelope)
			r.Beside = slices.Clone(r.Beside)
			job = append(job, decodedRecord{Record: r})
			size += len(r.Header) + len(r.Envelope) + len(r.Beside)
			n--
			if n == 0 {
				break
			}
			if len(job) == ordered.JobItems || size >= ordered.JobBytes {
				startDecoding(&queue, job, size)
				job = make([]decodedRecord, 0, len(job))
				size = 0
			}
			for queue.Full() {
				done, _ := queue.Next() // a full queue has a job
				if !yieldEach(done, yield) {
					return
				}
			}
		}
		startDecoding(&queue, job, size)
		for {
			done, ok := queue.Next()
			if !ok {
				break
			}
			if !yieldEach(done, yield) {
				return
			}
		}
		if failed != nil {
			yield(nil, failed)
		}
	}
}

// startDecoding decodes records on another core. size is the number of their bytes.
func startDecoding(queue *ordered.Queue[[]decodedRecord], job []decodedRecord, size int) {
	queue.Go(size, func() []decodedRecord {
		headers, envelopes := chain.EntryHashes(len(job), func(i int) ([]byte, []byte) { return job[i].Header, job[i].Envelope })
		for i := range job {
			job[i].decode(headers[i], envelopes[i])
		}
		return job
	})
}

// yieldEach yields the records of a finished job, and reports whether the caller wants more.
func yieldEach(job []decodedRecord, yield func(*decodedRecord, error) bool) bool {
	for i := range job {
		if !yield(&job[i], nil) {
			return false
		}
	}
	return true
}

// decode makes the checks that need no other entry. It gets the hashes of the header and the envelope.
func (d *decodedRecord) decode(header, envelope chain.Hash) {
	d.badHeader = d.header.UnmarshalBinary(d.Header)
	if d.badHeader == nil {
		d.hash = header
		d.badEnvelope = d.decodeEnvelopes(envelope)
	}
}

// follows checks the entry against the chain so far, and returns its first error.
func (d *decodedRecord) follows(id chain.ID, prev chain.Head, epoch uint64) error {
	h := &d.header
	system := h.Workspace == catalog.SystemWorkspace
	genesis := system && h.Kind == catalog.KindChainGenesis
	recovery := system && h.Kind == catalog.KindChainRecover
	wrongEpoch := h.Epoch < epoch || (h.Epoch > epoch) != recovery // a recovery raises the epoch, and nothing else does
	switch {
	case d.Sequence != prev.Size:
		return fmt.Errorf("got entry %d", d.Sequence)
	case d.badHeader != nil:
		return d.badHeader
	case h.ChainID != id:
		return fmt.Errorf("belongs to chain %v", h.ChainID)
	case h.Sequence != prev.Size:
		return fmt.Errorf("its header says entry %d", h.Sequence)
	case h.Previous != prev.Hash:
		return fmt.Errorf("%w: it names %v, the previous entry has hash %v", errUnlinked, h.Previous, prev.Hash)
	case h.Epoch == epoch && h.Time <= prev.Time:
		return fmt.Errorf("its time %d is not after %d", h.Time, prev.Time)
	case genesis != (prev.Size == 0):
		return fmt.Errorf("is %s", h.Kind)
	case prev.Size > 0 && wrongEpoch:
		return fmt.Errorf("goes from epoch %d to %d", epoch, h.Epoch)
	}
	return d.badEnvelope
}

func (d *decodedRecord) decodeEnvelopes(hash chain.Hash) error {
	r := &d.Record
	h := &d.header
	system := h.Workspace == catalog.SystemWorkspace
	if r.Envelope == nil {
		d.lacks = true
		if system {
			return errors.New("entries of workspace system keep their envelopes")
		}
		return noBeside(r)
	}
	envelope, err := checkHashed(r.Envelope, hash, h.Envelope.Hash, h.Envelope.Size)
	if err != nil {
		return err
	}
	d.payload = envelope.Payload
	if !system || h.Kind != catalog.KindGovernanceEscalate {
		return noBeside(r)
	}
	if r.Beside == nil {
		d.lacks = true
		return nil
	}
	return checkBeside(r.Beside, d.payload)
}

func noBeside(r *chain.Record) error {
	if r.Beside != nil {
		return errors.New("has a second envelope")
	}
	return nil
}

func checkEnvelope(encoded []byte, hash chain.Hash, size uint64) (chain.Envelope, error) {
	return checkHashed(encoded, chain.EnvelopeHash(encoded), hash, size)
}

// checkHashed is checkEnvelope for an envelope whose actual hash is known.
func checkHashed(encoded []byte, actual, hash chain.Hash, size uint64) (chain.Envelope, error) {
	if actual != hash {
		return chain.Envelope{}, errors.New("its envelope does not match the hash in its header")
	}
	e, err := chain.DecodeEnvelope(encoded)
	if err != nil {
		return chain.Envelope{}, err
	}
	if uint64(len(e.Payload)) != size {
		return chain.Envelope{}, fmt.Errorf("its payload has %d bytes, but its header says %d", len(e.Payload), size)
	}
	return e, nil
}

// checkBeside checks the envelope of an escalated event against the escalation's payload.
func checkBeside(beside, payload []byte) error {
	m := fields.Read(payload)
	text := m.Text("envelope_hash")
	size := m.Number("payload_size")
	var hash chain.Hash
	m.Fail("envelope_hash", hash.UnmarshalText([]byte(text)))
	if m.Err != nil {
		return m.Err
	}
	_, err := checkEnvelope(beside, hash, size)
	return err
}
