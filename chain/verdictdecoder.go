package chain

import (
	"bytes"

	"github.com/exonode/exonode/chain/cbor"
)

// DecodedVerdict is a valid verdict with the bytes that it was decoded from. With it, Seal needn't validate and
// encode the verdict again. Only a VerdictDecoder makes one.
type DecodedVerdict struct {
	verdict *Verdict
	encoded []byte
}

// Verdict returns the verdict, or nil for the zero value. Callers must not change it. It doesn't refer to the bytes.
func (d *DecodedVerdict) Verdict() *Verdict { return d.verdict }

// encodingOf returns the encoding of v, or nil if d is nil or has another verdict.
func (d *DecodedVerdict) encodingOf(v *Verdict) []byte {
	if d == nil || d.verdict != v {
		return nil
	}
	return d.encoded
}

// Matches reports whether a valid verdict's encoding is that of v. Unlike a comparison with the result of AppendBinary,
// it doesn't validate v first: only a valid verdict has those bytes.
func (v *Verdict) Matches(valid []byte) bool {
	var scratch [512]byte
	return bytes.Equal(v.append(scratch[:0]), valid)
}

// VerdictDecoder decodes a series of verdicts, with the same results as Verdict.UnmarshalBinary. Most differ from an
// earlier one at most in the values of their counts, and then share everything else with it. The zero value is ready
// to use.
type VerdictDecoder struct {
	// models are the last verdicts that were decoded in full, newest first.
	models [8]verdictModel
	// verdicts and counts are memory for the next results. copies counts the results that have used such memory.
	verdicts []Verdict
	counts   []Count
	copies   int
}

type verdictModel struct {
	DecodedVerdict
	// around has the bytes before, between and after the values of the counts. It is empty until it is needed.
	around [][]byte
}

// Decode decodes a verdict. The bytes must not change while d or the result is in use.
func (d *VerdictDecoder) Decode(encoded []byte) (DecodedVerdict, error) {
	for i := 0; i < len(d.models) && d.models[i].verdict != nil; i++ {
		if v := d.decodeLike(&d.models[i], encoded); v != nil {
			return DecodedVerdict{v, encoded}, nil
		}
	}
	v := new(Verdict)
	if err := v.UnmarshalBinary(encoded); err != nil {
		return DecodedVerdict{}, err
	}
	copy(d.models[1:], d.models[:])
	d.models[0] = verdictModel{DecodedVerdict: DecodedVerdict{v, encoded}}
	return d.models[0].DecodedVerdict, nil
}

// decodeLike decodes a verdict that differs from a model at most in the values of its counts. It returns nil for all
// other bytes.
func (d *VerdictDecoder) decodeLike(m *verdictModel, encoded []byte) *Verdict {
	if bytes.Equal(encoded, m.encoded) {
		return m.verdict
	}
	n := len(m.verdict.Counts)
	if n == 0 {
		return nil
	}
	if m.around == nil {
		m.around = aroundCounts(m.encoded, n)
	}
	rest, ok := bytes.CutPrefix(encoded, m.around[0])
	if !ok {
		return nil
	}
	d.reserve(n)
	counts := d.counts[:n:n]
	for i := range counts {
		r := cbor.NewReader(rest)
		counts[i] = Count{Name: m.verdict.Counts[i].Name, Value: r.Uint()}
		if rest, ok = bytes.CutPrefix(rest[r.Offset():], m.around[i+1]); !ok || r.Err() != nil {
			return nil
		}
	}
	if len(rest) > 0 {
		return nil
	}
	v := &d.verdicts[0]
	*v = *m.verdict
	v.Counts = counts
	d.verdicts = d.verdicts[1:]
	d.counts = d.counts[n:]
	d.copies++
	return v
}

// sharedVerdicts is the most verdicts that share an allocation. Each keeps the others in memory.
const sharedVerdicts = 32

// reserve makes room for a verdict with n counts. The allocations grow, so that a short series wastes little.
func (d *VerdictDecoder) reserve(n int) {
	ahead := min(d.copies+1, sharedVerdicts)
	if len(d.verdicts) == 0 {
		d.verdicts = make([]Verdict, ahead)
	}
	if len(d.counts) < n {
		d.counts = make([]Count, ahead*n)
	}
}

// aroundCounts returns the pieces of a valid verdict that remain without the values of its n counts.
func aroundCounts(verdict []byte, n int) [][]byte {
	const keyCounts = 7
	pieces := make([][]byte, 0, n+1)
	r := cbor.NewReader(verdict)
	from := 0
	for m := r.Map(); m.Next() && m.Key() != keyCounts; {
		r.Skip()
	}
	for range r.Array() {
		count := r.Map()
		count.Next()
		r.Skip() // the name
		count.Next()
		pieces = append(pieces, verdict[from:r.Offset()])
		r.Skip()
		from = r.Offset()
	}
	return append(pieces, verdict[from:])
}
