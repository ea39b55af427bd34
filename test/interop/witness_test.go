package interop

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"sync/atomic"
	"testing"
	"time"

	fmtnote "github.com/transparency-dev/formats/note"
	"github.com/transparency-dev/tessera"
	"github.com/transparency-dev/tessera/storage/posix"
	"github.com/transparency-dev/witness/persistence/inmemory"
	"github.com/transparency-dev/witness/witness"
	"golang.org/x/mod/sumdb/note"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/test/kit/processes"
)

// TestWitnesses runs a node whose checkpoints a witness of transparency-dev cosigns, and
// which is itself the witness of a log of tessera's.
func TestWitnesses(t *testing.T) {
	dir := t.TempDir()
	foreign := newForeign(t)
	skey, vkey, err := note.GenerateKey(rand.Reader, "tessera.example/log")
	must(t, err)
	witnesses, logs := filepath.Join(dir, "witnesses.txt"), filepath.Join(dir, "logs.txt")
	must(t, os.WriteFile(witnesses, []byte(foreign.policy.String()), 0o600))
	must(t, os.WriteFile(logs, fmt.Appendf(nil, "log %s\nquorum none\n", vkey), 0o600))

	l := processes.Start(t, lab.Config{
		Nodes: 1,
		Args:  []string{"--ml-dsa", "--witnesses", witnesses, "--witness-logs", logs, "--witness-name", "exonode.example/witness"},
	})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	t.Run("theirs cosigns ours", func(t *testing.T) { foreign.cosigns(ctx, t, l) })
	t.Run("ours cosigns theirs", func(t *testing.T) {
		text, err := os.ReadFile(l.LogFile("n1"))
		must(t, err)
		key := regexp.MustCompile(`exonode\.example/witness\+[0-9a-f]{8}\+[0-9A-Za-z+/=]+`).Find(text)
		cosignsTessera(ctx, t, skey, string(key), "http://"+l.Nodes()[0].API+"/witness")
	})
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// foreign is a witness of transparency-dev/witness. It knows a log once it is told the
// log's key, which a cluster makes when it begins.
type foreign struct {
	log atomic.Pointer[note.Verifier]
	// policy asks for both its keys.
	policy checkpoint.Policy
}

func newForeign(t *testing.T) *foreign {
	t.Helper()
	f := new(foreign)
	skey, vkey, err := note.GenerateKey(rand.Reader, "witness.example/ed25519")
	must(t, err)
	key, err := checkpoint.ParseKey(vkey)
	must(t, err)
	key.Type = checkpoint.Cosigner // theirs has the same key under both types
	signer, err := fmtnote.NewSignerForCosignatureV1(skey)
	must(t, err)
	skey, vkey, err = fmtnote.GenerateMLDSAKey("witness.example/mldsa44")
	must(t, err)
	quantum, err := checkpoint.ParseKey(vkey)
	must(t, err)
	other, err := fmtnote.NewMLDSASigner(skey)
	must(t, err)
	w, err := witness.New(t.Context(), witness.Opts{
		Persistence: inmemory.New(), Signers: []note.Signer{signer, other},
		VerifierForLog: func(_ context.Context, origin string) (note.Verifier, bool, error) {
			v := f.log.Load()
			if v == nil || (*v).Name() != origin {
				return nil, false, nil
			}
			return *v, true, nil
		},
	})
	must(t, err)
	mux := http.NewServeMux()
	mux.HandleFunc("POST /add-checkpoint", witness.NewHTTPHandler(w).AddCheckpoint)
	s := httptest.NewServer(mux)
	t.Cleanup(s.Close)
	f.policy = checkpoint.Policy{
		Witnesses: []checkpoint.PolicyWitness{{Name: "ed25519", Key: key, URL: s.URL}, {Name: "mldsa44", Key: quantum, URL: s.URL}},
		Groups:    []checkpoint.PolicyGroup{{Name: "both", Threshold: 2, Members: []string{"ed25519", "mldsa44"}}},
		Quorum:    "both",
	}
	return f
}

// cosigns waits until the node shows checkpoints with the witness's cosignature: the first
// that it saw, and one that goes on from there.
func (f *foreign) cosigns(ctx context.Context, t *testing.T, l *lab.Lab) {
	c, err := client.New(client.Config{Addresses: l.Addrs(), Source: "urn:test"})
	must(t, err)
	defer c.Close()
	policy, err := c.TrustPolicy(ctx)
	must(t, err)
	v, err := note.NewVerifier(policy.Logs[0].Key.String())
	must(t, err)
	f.log.Store(&v)
	witnessed := f.policy
	witnessed.Logs = policy.Logs
	for range 2 {
		ack, err := c.Append(ctx, chain.Event{Kind: "app.note", Payload: []byte("{}"), ContentType: "application/json"})
		must(t, err)
		tick := time.NewTicker(20 * time.Millisecond)
		for {
			n, err := c.Checkpoint(ctx, ack.Sequence+1)
			must(t, err)
			if _, err = witnessed.Verify(n); err == nil {
				break
			}
			select {
			case <-tick.C:
			case <-ctx.Done():
				s, _ := c.Status(context.WithoutCancel(ctx))
				t.Fatalf("%v: %v\n%s", err, s.Checkpoint, n.Bytes())
			}
		}
		tick.Stop()
	}
}

// cosignsTessera lets a log of tessera's publish only what the node's witness cosigned.
func cosignsTessera(ctx context.Context, t *testing.T, skey, witnessKey, at string) {
	signer, err := note.NewSigner(skey)
	must(t, err)
	root, err := url.Parse(at)
	must(t, err)
	ours, err := tessera.NewWitness(witnessKey, root)
	must(t, err)
	driver, err := posix.New(ctx, posix.Config{Path: t.TempDir()})
	must(t, err)
	appender, shutdown, reader, err := tessera.NewAppender(ctx, driver, tessera.NewAppendOptions().
		WithCheckpointSigner(signer).
		WithBatching(1, 10*time.Millisecond).
		WithCheckpointInterval(100*time.Millisecond).
		WithWitnesses(tessera.NewWitnessGroup(1, ours), nil))
	must(t, err)
	published := tessera.NewPublicationAwaiter(ctx, reader.ReadCheckpoint, 20*time.Millisecond)
	for i := range 3 {
		// Each is awaited, so the later checkpoints come with proofs.
		_, b, err := published.Await(ctx, appender.Add(ctx, tessera.NewEntry(fmt.Append(nil, "entry ", i))))
		must(t, err)
		if !ours.Satisfied(b) {
			t.Errorf("published without our cosignature:\n%s", b)
		}
	}
	must(t, shutdown(ctx))
}
