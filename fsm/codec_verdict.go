package fsm

import (
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/cbor"
)

// verdictSize returns the maximum size of an encoded verdict in bytes.
func verdictSize(v *chain.Verdict) int {
	n := 120 + len(v.Gate) + len(v.Profile)
	for i := range v.Rules {
		n += 16 + len(v.Rules[i].ID) + len(v.Rules[i].Severity)
	}
	for i := range v.Counts {
		n += 20 + len(v.Counts[i].Name)
	}
	for _, r := range v.Reasons {
		n += 5 + len(r)
	}
	return n
}

// appendVerdict appends a byte string with the verdict's encoding in a header.
func appendVerdict(b []byte, v *chain.Verdict) ([]byte, error) {
	var scratch [512]byte
	encoded, err := v.AppendBinary(scratch[:0])
	if err != nil {
		return b, err
	}
	return cbor.AppendBytes(b, encoded), nil
}

// readVerdict reads what appendVerdict wrote.
func readVerdict(r *cbor.Reader, verdicts *chain.VerdictDecoder) chain.DecodedVerdict {
	at := r.Offset()
	encoded := r.Bytes()
	if r.Err() != nil {
		return chain.DecodedVerdict{}
	}
	decoded, err := verdicts.Decode(encoded)
	if err != nil {
		r.Fail(at, err.Error())
	}
	return decoded
}
