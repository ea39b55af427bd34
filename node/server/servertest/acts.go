package servertest

import (
	"context"
	"fmt"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/nodeapi"
)

// View implements nodeapi.Reader. The ledger in memory folds nothing.
func (n *Node) View() *fsm.View { return new(fsm.View) }

// Now implements nodeapi.Reader.
func (n *Node) Now() time.Time { return time.Now() }

// PolicyAt implements nodeapi.Reader. The ledger in memory has another policy after
// every tenth entry, which says so.
func (n *Node) PolicyAt(_ context.Context, size uint64) (nodeapi.Policy, error) {
	seq := (size - 1) / 10 * 10
	document := fmt.Appendf(nil, `{"sequence":%d}`, seq)
	return nodeapi.Policy{Document: document, Hash: chain.PolicyHash(document), Revision: seq/10 + 1, Sequence: seq}, nil
}

// Amend implements nodeapi.Acts. Every amendment waits for approval, with its reason as the message.
func (n *Node) Amend(_ context.Context, _ nodeapi.Caller, a nodeapi.Amendment) (uint64, error) {
	return 0, &api.Error{Code: api.Escalated, Message: a.Reason, Sequence: a.From, HasSequence: true}
}

// Redact implements nodeapi.Acts; each entry is redacted by the one of the same
// number above 1000, which the ledger does not have.
func (n *Node) Redact(_ context.Context, _ nodeapi.Caller, seqs []uint64, _ string) ([]nodeapi.Redaction, error) {
	var done []nodeapi.Redaction
	for _, seq := range seqs {
		n.ledger.Redact(seq)
		done = append(done, nodeapi.Redaction{Target: seq, Sequence: 1000 + seq})
	}
	return done, nil
}

// Purged implements nodeapi.Operator: of three members one is done, one is at it and
// one away.
func (n *Node) Purged(context.Context, uint64) ([]nodeapi.MemberPurge, error) {
	return []nodeapi.MemberPurge{
		{NodeID: "n1", Name: "one", Answers: true, Gone: time.Unix(1_700_000_000, 0)},
		{NodeID: "n2", Name: "two", Answers: true, Problem: "it is at it"},
		{NodeID: "n3", Name: "three"},
	}, nil
}

// TokenUse implements nodeapi.Tokens: no token was used.
func (n *Node) TokenUse(context.Context) (map[string]nodeapi.TokenUse, error) { return nil, nil }

// LastUse implements nodeapi.Tokens.
func (n *Node) LastUse(*gates.Token) time.Time { return time.Time{} }

// KnownTokens implements nodeapi.Tokens. It remembers no expired token.
func (n *Node) KnownTokens(state gates.State) []gates.Token { return state.Tokens() }
