package interop

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"iter"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/receipt"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/client/tiledir"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/checkpoints/signing"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server"
)

const signedAt = 1_780_000_000

var chainID = chain.ID{0xe0}

// testLog is a chain that the state machine seals into a ledger on disk, without raft, so
// that it has any size; our server serves it, and it is exported from there. What it does
// not implement of server.Node is nil, and not called.
type testLog struct {
	server.Node
	t      *testing.T
	store  *ledger.Store
	fsm    *fsm.FSM
	index  uint64 // raft's
	origin string
	note   *checkpoint.Note

	log      *checkpoint.Signer
	by       []*checkpoint.Signer
	signer   *signing.Log
	cosigner *signing.Cosigner

	api    http.Handler
	client *client.Client
	// dir is where the log is exported to.
	dir    string
	places []place
	// flips are the places of bits that readers find changed, by path.
	flips sync.Map
}

func newLog(t *testing.T) *testLog {
	t.Helper()
	l := &testLog{t: t, dir: t.TempDir()}
	var err error
	l.store, err = ledger.Create(filepath.Join(t.TempDir(), "ledger"), ledger.Options{})
	must(t, err)
	t.Cleanup(func() { must(t, l.store.Close()) })
	l.fsm, err = fsm.New(fsm.Config{
		Store: l.store, Staging: l.store, ChainID: chainID, NodeID: "node-1",
		Fatal: func(err error) { t.Error(err) }, Logger: slog.New(slog.DiscardHandler),
	})
	must(t, err)
	l.begin()
	l.serve()
	return l
}

func key(b byte) ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed(append(make([]byte, ed25519.SeedSize-1), b))
}

// begin seals the first entries, and opens what signs.
func (l *testLog) begin() {
	l.t.Helper()
	policy, err := gates.BuiltIn(gates.Development)
	must(l.t, err)
	document, err := (&fsm.Genesis{
		Format: fsm.GenesisFormat, ChainID: chainID, ClusterName: "interop", Created: time.Unix(signedAt, 0),
		Environment: string(policy.Environment), Policy: policy.Encode(),
	}).Encode()
	must(l.t, err)
	l.apply(raft.LogConfiguration, raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{{ID: "node-1.0", Address: "node-1"}}}))
	l.command(&fsm.Command{Genesis: &fsm.GenesisCommand{
		Stamp: signedAt * 1e9, Node: "node-1", Document: document, LogKey: [32]byte(key(1).Public().(ed25519.PublicKey)),
	}})
	l.origin = l.fsm.View().Origin()

	l.log, err = checkpoint.NewLogSigner(l.origin, key(1))
	must(l.t, err)
	c, err := checkpoint.NewCosigner("node-1.example/ed25519", key(2))
	must(l.t, err)
	m, err := checkpoint.NewMLDSACosigner("node-1.example/mldsa44", key(3).Seed())
	must(l.t, err)
	l.by = []*checkpoint.Signer{c, m}
	dir := l.t.TempDir()
	signed, err := signing.OpenMemory(filepath.Join(dir, "log.json"), nil)
	must(l.t, err)
	l.signer, err = signing.NewLog(signed, l.log)
	must(l.t, err)
	cosigned, err := signing.OpenMemory(filepath.Join(dir, "cosigned.json"), nil)
	must(l.t, err)
	l.cosigner, err = signing.NewCosigner(cosigned, func(uint64) error { return nil }, func() time.Time { return time.Unix(signedAt, 0) }, l.by...)
	must(l.t, err)
}

// serve has the log read over HTTP, and its files, too.
func (l *testLog) serve() {
	l.t.Helper()
	s, err := server.New(server.Config{Node: l, Log: slog.New(slog.NewTextHandler(l.t.Output(), nil))})
	must(l.t, err)
	l.api = s.Handler()
	h := httptest.NewUnstartedServer(l)
	h.Config.Protocols = new(http.Protocols)
	h.Config.Protocols.SetHTTP1(true)
	h.Config.Protocols.SetUnencryptedHTTP2(true)
	h.Start()
	l.t.Cleanup(h.Close)
	l.client, err = client.New(client.Config{Addresses: []string{h.Listener.Addr().String()}})
	must(l.t, err)
	l.t.Cleanup(func() { must(l.t, l.client.Close()) })
	static := httptest.NewServer(http.FileServer(http.Dir(l.dir)))
	l.t.Cleanup(static.Close)
	l.places = []place{{name: "our server", url: h.URL + "/"}, {name: "a file server", url: static.URL + "/"}, {name: "the files", dir: l.dir}}
}

// ServeHTTP is the server's, but for a flipped bit.
func (l *testLog) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	at, flipped := l.flips.Load(r.URL.Path[1:])
	if !flipped {
		l.api.ServeHTTP(w, r)
		return
	}
	r.Header.Del("Accept-Encoding")
	answer := httptest.NewRecorder()
	l.api.ServeHTTP(answer, r)
	answer.Body.Bytes()[at.(int)] ^= 2
	_, _ = w.Write(answer.Body.Bytes())
}

// flip changes a bit of what the server answers and of the exported file.
func (l *testLog) flip(path string, at int) (restore func()) {
	l.t.Helper()
	file := filepath.Join(l.dir, path)
	good, err := os.ReadFile(file)
	must(l.t, err)
	bad := append([]byte(nil), good...)
	bad[at] ^= 2
	must(l.t, os.WriteFile(file, bad, 0o644))
	l.flips.Store(path, at)
	return func() {
		must(l.t, os.WriteFile(file, good, 0o644))
		l.flips.Delete(path)
	}
}

// apply has the state machine apply a log entry of raft's.
func (l *testLog) apply(typ raft.LogType, data []byte) any {
	l.t.Helper()
	l.index++
	response := l.fsm.ApplyBatch([]*raft.Log{{Index: l.index, Term: 1, Type: typ, Data: data}})[0]
	must(l.t, l.fsm.Halted())
	return response
}

func (l *testLog) command(c *fsm.Command) any {
	l.t.Helper()
	data, err := c.MarshalBinary()
	must(l.t, err)
	return l.apply(raft.LogCommand, data)
}

// grow appends events until the log has a size, publishes its checkpoint, and exports it.
func (l *testLog) grow(size uint64) {
	l.t.Helper()
	const most = 4096 // in one command
	for n := l.store.Meta().Head.Size; n < size; n = l.store.Meta().Head.Size {
		batch := &fsm.Batch{Stamp: signedAt * 1e9, Node: "node-1", Revision: l.fsm.View().Revision()}
		for i := n; i < min(size, n+most); i++ {
			batch.Events = append(batch.Events, fsm.Proposal{Principal: "local", Event: chain.Event{
				Workspace: "default", Source: "urn:test", ID: fmt.Sprint(i), Kind: "test.event", Salt: new([chain.SaltSize]byte),
			}})
		}
		for _, r := range l.command(&fsm.Command{Batch: batch}).(*fsm.BatchResult).Results {
			if r.Status != fsm.Appended {
				l.t.Fatalf("%+v", r)
			}
		}
	}
	at := beginning{l.store, size}
	note, err := l.signer.Sign(at)
	must(l.t, err)
	signatures, err := l.cosigner.Cosign(note, []checkpoint.Key{l.log.Key()}, at)
	must(l.t, err)
	for _, s := range signatures {
		note.Add(s)
	}
	l.note = note
	_, err = tiledir.Write(l.t.Context(), tiledir.Config{Dir: l.dir, Source: l.client.Reader}, note)
	must(l.t, err)
}

// beginning is a tree over the first entries: a chain begins with several at once.
type beginning struct {
	*ledger.Store
	size uint64
}

func (b beginning) Size() uint64 { return b.size }

func (l *testLog) header(seq uint64) []byte {
	l.t.Helper()
	header, err := l.store.Header(seq)
	must(l.t, err)
	return header
}

func (l *testLog) receipt(seq uint64) ([]byte, error) {
	r, err := receipt.Make(l.store, l.header(seq), nil, l.note)
	if err != nil {
		return nil, err
	}
	return r.Bytes(), nil
}

func vkey(s *checkpoint.Signer) string {
	k := s.Key()
	return k.String()
}

// TreeSize implements nodeapi.Tiles, as do the following.
func (l *testLog) TreeSize(context.Context) (uint64, error) { return l.store.Meta().Head.Size, nil }

func (l *testLog) ReadTile(_ context.Context, level int, index uint64, width int) ([]byte, error) {
	return l.store.ReadTile(level, index, width)
}

func (l *testLog) Headers(_ context.Context, from, to uint64) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		for r, err := range l.store.Scan(chain.Filter{}, from, to, false) {
			if !yield(r.Header, err) || err != nil {
				return
			}
		}
	}
}

func (l *testLog) Checkpoint(context.Context) ([]byte, error) { return l.note.Bytes(), nil }

// Ready and Await tell the server that the log is not stale.
func (l *testLog) Ready() error { return nil }

func (l *testLog) Await(ctx context.Context, _ nodeapi.Consistency) (uint64, error) {
	return l.TreeSize(ctx)
}
