package server

import (
	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/nodeapi"
)

// fillAck writes a into the message p. It shares a's hash and verdict.
func fillAck(p *exonodev1.Ack, a *nodeapi.Ack) {
	p.Sequence = a.Sequence
	p.Duplicate = a.Duplicate
	p.TimeUnixNano = a.Time
	if a.Err != nil {
		p.Error = api.ErrorToProto(nodeapi.AckError(a))
	}
	if !a.Hash.IsZero() {
		p.Hash = a.Hash[:]
	}
	p.Verdict = api.VerdictToProto(a.Verdict)
}

func hashesToProto(list []chain.Hash) [][]byte {
	out := make([][]byte, len(list))
	for i := range list {
		out[i] = list[i][:]
	}
	return out
}
