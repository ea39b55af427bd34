package api

import (
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/entryjson"
)

// JSON returns the entry in the JSON form of the HTTP routes and the command line.
func (d *Decoded) JSON() entryjson.Entry {
	e := chain.Entry{Hash: d.Hash, Header: d.Header}
	if !d.Redacted {
		e.Envelope = &d.Envelope
	}
	return entryjson.New(&e)
}

// ErrorJSON is an error as plain JSON.
type ErrorJSON struct {
	Code             Code    `json:"code"`
	Message          string  `json:"message"`
	Hint             string  `json:"hint,omitempty"`
	Field            string  `json:"field,omitempty"`
	Sequence         *uint64 `json:"sequence,omitempty"`
	RetryAfterMillis int64   `json:"retry_after_millis,omitempty"`
	Reason           Reason  `json:"reason,omitempty"`
	PayloadLimit     int64   `json:"payload_limit,omitempty"`
}

// JSON returns e as plain JSON.
func (e *Error) JSON() ErrorJSON {
	j := ErrorJSON{
		Code:             e.Code,
		Reason:           e.Reason,
		Message:          e.Message,
		Hint:             e.Hint,
		Field:            e.Field,
		RetryAfterMillis: e.RetryAfterMillis,
		PayloadLimit:     e.PayloadLimit,
	}
	if e.HasSequence {
		j.Sequence = new(e.Sequence)
	}
	return j
}
