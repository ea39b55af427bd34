// Package forge gives a stopped node another history, whose hashes are all valid. Tests of forks use it.
package forge

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/checkpoints/signing"
	"github.com/exonode/exonode/node/datadir"
	"github.com/exonode/exonode/node/ledger"
)

// Fork rebuilds the ledger of a stopped node: it changes the payload of one entry, and appends all
// later entries again on top of it. Unless checkpoints is set, it omits the checkpoints that
// contradict the fork.
func Fork(t testing.TB, dataDir string, at uint64, checkpoints bool) {
	t.Helper()
	Rewrite(t, dataDir, func(r chain.Record, h *chain.Header) []byte {
		if r.Sequence > at && h.Kind == catalog.KindChainCheckpoint && !checkpoints {
			return nil
		}
		if r.Sequence != at {
			return r.Envelope
		}
		e, err := chain.DecodeEnvelope(bytes.Clone(r.Envelope))
		must(t, err)
		if e.Payload[len(e.Payload)-1] != '}' {
			t.Fatalf("entry %d has payload %q", at, e.Payload)
		}
		e.Payload = append(e.Payload[:len(e.Payload)-1], `,"forged":true}`...)
		env, err := e.MarshalBinary()
		must(t, err)
		h.Envelope.Hash = chain.EnvelopeHash(env)
		h.Envelope.Size = uint64(len(e.Payload))
		return env
	})
}

// Rewrite rebuilds the ledger of a stopped node with valid hashes. change may edit an entry's header. It returns the
// envelope, or nil to omit the entry.
func Rewrite(t testing.TB, dataDir string, change func(chain.Record, *chain.Header) []byte) {
	t.Helper()
	dir := filepath.Join(dataDir, "ledger")
	old, err := ledger.Open(dir, ledger.Options{})
	must(t, err)
	meta := old.Meta()
	state, err := old.State()
	must(t, err)
	u := &chain.Update{State: state, Applied: meta.Applied, AppliedTerm: meta.AppliedTerm, RaftEpoch: meta.RaftEpoch}
	var previous chain.Hash
	for r, err := range old.Source().Records(t.Context(), 0, meta.Head.Size) {
		must(t, err)
		h, err := chain.DecodeHeader(r.Header)
		must(t, err)
		env := bytes.Clone(change(r, &h))
		if env == nil {
			continue
		}
		h.Sequence = uint64(len(u.Entries))
		h.Previous = previous
		header, err := h.MarshalBinary()
		must(t, err)
		previous = chain.HeaderHash(header)
		u.Entries = append(u.Entries, chain.Sealing{
			Record: chain.Record{Sequence: h.Sequence, Header: header, Envelope: env},
			Hash:   previous, Time: h.Time, Key: h.Key(), Kind: h.Kind, Principal: h.Principal,
		})
	}
	must(t, old.Close())
	must(t, os.RemoveAll(dir))
	made, err := ledger.Create(dir, ledger.Options{})
	must(t, err)
	must(t, made.Commit(u))
	must(t, made.Flush())
	must(t, made.Close())
}

// SignOwnChain makes a stopped node remember that it has signed its whole chain, and nothing else.
func SignOwnChain(t testing.TB, dataDir, origin string) {
	t.Helper()
	Forget(t, dataDir, "*")
	l, err := ledger.Open(filepath.Join(dataDir, "ledger"), ledger.Options{})
	must(t, err)
	size := l.Meta().Head.Size
	root, err := l.RootAt(size)
	must(t, err)
	must(t, l.Close())
	memory, err := signing.OpenMemory(filepath.Join(dataDir, "signed", "cosign.json"), nil)
	must(t, err)
	must(t, memory.Advance(origin, signing.Head{Size: size, Root: root}, nil))
}

// Forget removes files from signed/ of a stopped node, and from its checksums, so that they don't count as damaged.
func Forget(t testing.TB, dataDir, pattern string) {
	t.Helper()
	genesis, err := datadir.Genesis(dataDir)
	must(t, err)
	dir, err := datadir.Peek(dataDir, genesis)
	must(t, err)
	paths, err := filepath.Glob(filepath.Join(dataDir, "signed", pattern))
	must(t, err)
	for _, path := range paths {
		must(t, dir.Files().Remove(path))
	}
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
