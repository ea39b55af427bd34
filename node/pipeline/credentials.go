package pipeline

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/nodeapi"
)

// MethodAppendAs is MethodAppend with the callers' tokens. A leader trusts a node only about the
// node's own events.
const MethodAppendAs = "append-as"

// A forwarded group with credentials has an additional part between its place and its command. It
// starts with its length as a uvarint, followed by
//
//	uvarint  number of tokens, then for each a uvarint length and its bytes
//	uvarint  for each event: 0 for no token, or the position of its token, from 1

// appendTokens appends the tokens of items, each once. If there are none, it appends nothing.
func appendTokens(b []byte, items []*item) []byte {
	var tokens []nodeapi.Secret
	which := make([]uint64, len(items))
	for i, it := range items {
		if it.token == "" {
			continue
		}
		at := slices.Index(tokens, it.token)
		if at < 0 {
			at = len(tokens)
			tokens = append(tokens, it.token)
		}
		which[i] = uint64(at) + 1
	}
	if len(tokens) == 0 {
		return b
	}
	part := binary.AppendUvarint(nil, uint64(len(tokens)))
	for _, t := range tokens {
		part = append(binary.AppendUvarint(part, uint64(len(t))), t...)
	}
	for _, n := range which {
		part = binary.AppendUvarint(part, n)
	}
	return append(binary.AppendUvarint(b, uint64(len(part))), part...)
}

var errTokens = errors.New("pipeline: malformed credentials in a forwarded group")

// cutTokens splits b after the part that appendTokens appended.
func cutTokens(b []byte) (part, rest []byte, err error) {
	size, n := binary.Uvarint(b)
	if n <= 0 || size > uint64(len(b)-n) {
		return nil, nil, errTokens
	}
	return b[n : n+int(size)], b[n+int(size):], nil
}

// readTokens returns the tokens of n events, with "" for an event that has none.
func readTokens(part []byte, n int) ([]nodeapi.Secret, error) {
	number := func(limit int) int {
		v, size := binary.Uvarint(part)
		if size <= 0 || v > uint64(limit) {
			part = nil
			return -1
		}
		part = part[size:]
		return int(v)
	}
	list := make([]nodeapi.Secret, max(0, number(n)))
	for i := range list {
		size := number(len(part))
		if size < 0 || size > len(part) {
			return nil, errTokens
		}
		list[i] = nodeapi.Secret(part[:size])
		part = part[size:]
	}
	tokens := make([]nodeapi.Secret, n)
	for i := range tokens {
		switch at := number(len(list)); {
		case at < 0:
			return nil, errTokens
		case at > 0:
			tokens[i] = list[at-1]
		}
	}
	if len(part) > 0 {
		return nil, errTokens
	}
	return tokens, nil
}

// ServeAppendAs handles MethodAppendAs.
func (p *Pipeline) ServeAppendAs(ctx context.Context, peer string, request []byte) ([]byte, error) {
	if len(request) < placeSize {
		return nil, fmt.Errorf("forwarded group has %d bytes", len(request))
	}
	tokens, command, err := cutTokens(request[placeSize:])
	if err != nil {
		return nil, err
	}
	return p.serveAppend(ctx, peer, placeOf(request), command, tokens)
}

// recheckToken checks a caller's token again: a stream may outlive its token.
func (p *Pipeline) recheckToken(caller nodeapi.Caller) func(int, *item) *api.Error {
	var err error
	if caller.Token != "" && p.cfg.Identify != nil {
		_, err = p.cfg.Identify(caller.Token)
	}
	return func(_ int, it *item) *api.Error {
		it.token = caller.Token
		return api.AsError(err)
	}
}

// vouch returns a check of the principals in a peer's events. The peer's word is enough for its
// own events. All others need the token of their principal. In an open chain, every caller is
// "local", and there are no tokens.
func (p *Pipeline) vouch(peer string, tokens []nodeapi.Secret) func(int, *item) *api.Error {
	type answer struct {
		caller nodeapi.Caller
		err    error
	}
	known := make(map[nodeapi.Secret]answer)
	return func(i int, it *item) *api.Error {
		e := &it.proposal
		e.Attestation = attestation(e.Credential, peer)
		if p.cfg.Identify == nil || it.internal && e.Principal == fsm.NodePrincipal(peer) {
			return nil
		}
		token := tokens[i]
		a, ok := known[token]
		if !ok {
			a.caller, a.err = p.cfg.Identify(token)
			known[token] = a
		}
		switch {
		case a.err != nil:
			return api.AsError(a.err)
		case a.caller.Principal != e.Principal || a.caller.Credential != e.Credential:
			return &api.Error{Code: api.Unauthorized, Message: fmt.Sprintf("the token does not belong to %q", e.Principal)}
		}
		it.token = token
		return nil
	}
}

// attestation returns what an entry records if another node than the leader verified the caller's
// certificate: that node's ID. The leader has to take the node's word for the handshake.
func attestation(credential, node string) []byte {
	if node == "" || !strings.HasPrefix(credential, "mtls:") {
		return nil
	}
	return []byte(node)
}

// authorized returns an error unless the principal may submit the event. An event that a node
// writes to workspace system needs the right to write its kind. Any other event needs a
// submitter's grant that covers it or, for a permit request, the requested operation. The check
// is repeated if the revision has changed.
func authorized(state gates.State, it *item) *api.Error {
	if state.Open() {
		return nil
	}
	if it.governs() {
		if err := state.Writes(it.proposal.Principal, it.proposal.Kind); err != nil {
			return Refusal(err)
		}
		return nil
	}
	e := gates.Event{Workspace: it.proposal.Workspace, Kind: it.proposal.Kind, Source: it.proposal.Source, Subject: it.proposal.Subject}
	if state.Submits(it.proposal.Principal, e) {
		return nil
	}
	e = e.Operation()
	if err := state.Barred(it.proposal.Principal, gates.Submitter, e.Workspace, e.Kind, e.Source); err != nil {
		return Refusal(err)
	}
	return &api.Error{
		Code: api.Unauthorized, Message: fmt.Sprintf("%s is not allowed to submit %s to workspace %s with source %s", it.proposal.Principal, e.Kind, e.Workspace, e.Source),
		Hint: "ask an operator for the submitter role: `exonode grant add`",
	}
}
