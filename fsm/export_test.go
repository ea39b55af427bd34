package fsm

import (
	"context"
	"errors"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/cbor"
)

// Attempt runs one attempt of catch-up, as Run does.
func (c *Catchup) Attempt(ctx context.Context) error { return c.attempt(ctx) }

// EncodeState returns the encoded folded state of a view.
func (v *View) EncodeState() ([]byte, error) { return v.state.encode() }

// RecodeState decodes an encoded state and encodes it again.
func RecodeState(data []byte) ([]byte, error) {
	s, err := decodeState(data)
	if err != nil {
		return nil, err
	}
	return s.encode()
}

// RecodeProgress decodes the state of staging and encodes it again.
func RecodeProgress(data []byte) ([]byte, error) {
	p, err := decodeProgress(data)
	if err != nil {
		return nil, err
	}
	return p.encode()
}

// ReadVerdicts decodes verdicts as those of one command. It stops at the first error.
func ReadVerdicts(encoded ...[]byte) (verdicts []*chain.Verdict, err error) {
	var decoder chain.VerdictDecoder
	for _, b := range encoded {
		r := cbor.NewReader(cbor.AppendBytes(nil, b))
		v := readVerdict(&r, &decoder)
		if err := r.Done(); err != nil {
			return verdicts, err
		}
		verdicts = append(verdicts, v.Verdict())
	}
	return verdicts, nil
}

// IsFatal reports whether an error of Attempt would halt the state machine.
func IsFatal(err error) bool { return errors.As(err, new(*fatalError)) }
