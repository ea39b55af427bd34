package checkpoints

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/tlogwitness"
	"github.com/exonode/exonode/internal/timing/backoff"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/checkpoints/signing"
)

// outsideTimeout bounds a request to an outside witness.
const outsideTimeout = 10 * time.Second

// After a failure, a witness is asked again after firstPause. The pause doubles with each further
// failure, up to lastPause.
const (
	firstPause = time.Second
	lastPause  = 16 * time.Second
)

// outside requests cosignatures from one outside witness (c2sp.org/tlog-witness). Nothing else
// waits for it: a witness that doesn't respond misses checkpoints, and gets the newest one when
// it is back.
type outside struct {
	key   checkpoint.Key
	url   string
	http  *http.Client
	proof func(from, to uint64) ([]chain.Hash, error)
	// size is the size that the witness cosigned last, as far as this node knows. Only run uses it.
	size uint64

	mu sync.Mutex // guards the fields below
	// next is the checkpoint to send next, or nil.
	next *Final
	// problem is why the last request failed, or "".
	problem string
	wake    chan struct{}
}

func newOutside(w checkpoint.PolicyWitness, client *http.Client, proof func(from, to uint64) ([]chain.Hash, error)) *outside {
	return &outside{key: w.Key, url: strings.TrimSuffix(w.URL, "/") + "/" + tlogwitness.Path, http: client, proof: proof, wake: make(chan struct{}, 1)}
}

// offer hands over the newest final checkpoint, unless the witness has already cosigned it. It
// replaces one that was not sent yet.
func (o *outside) offer(f *Final) {
	if by, err := f.Note.Verify(o.key); err == nil && len(by) > 0 {
		return
	}
	o.mu.Lock()
	o.next = f
	o.mu.Unlock()
	wait.Wake(o.wake, struct{}{})
}

// run requests a cosignature for each offered checkpoint, and passes it on. If the witness is
// slow, run skips to the newest checkpoint.
func (o *outside) run(ctx context.Context, got func(*Final, checkpoint.Signature)) {
	pauses := backoff.Delays{First: firstPause, Max: lastPause}
	for wait.On(ctx, o.wake) {
		o.mu.Lock()
		f := o.next
		o.next = nil
		o.mu.Unlock()
		if f == nil {
			continue
		}
		signature, err := o.ask(ctx, f.Note)
		o.mu.Lock()
		o.problem = ""
		if err != nil {
			o.problem = err.Error()
		} else if o.next != nil && o.next.Note.Checkpoint.Text() == f.Note.Checkpoint.Text() {
			o.next = nil // the same one was offered again meanwhile
		}
		o.mu.Unlock()
		if err == nil {
			got(f, signature)
			pauses.Reset()
			continue
		}
		if !wait.For(ctx, pauses.Next()) {
			return
		}
	}
}

// ask requests a cosignature. If the witness has a different size than expected, ask retries
// once from that size.
func (o *outside) ask(ctx context.Context, note *checkpoint.Note) (checkpoint.Signature, error) {
	signature, err := o.request(ctx, note)
	if conflict, ok := errors.AsType[*signing.SizeError](err); ok {
		if conflict.Size > note.Checkpoint.Size {
			return checkpoint.Signature{}, fmt.Errorf("the witness has already cosigned %d entries of this log, more than the %d in this request: another node is the leader, or someone signs a different chain with the log's key", conflict.Size, note.Checkpoint.Size)
		}
		o.size = conflict.Size
		signature, err = o.request(ctx, note)
	}
	if err == nil {
		o.size = note.Checkpoint.Size
	}
	return signature, err
}

func (o *outside) request(ctx context.Context, note *checkpoint.Note) (checkpoint.Signature, error) {
	ctx, cancel := context.WithTimeout(ctx, outsideTimeout)
	defer cancel()
	r := tlogwitness.Request{Old: o.size, Note: signedByLog(note)}
	if r.Old > note.Checkpoint.Size {
		return checkpoint.Signature{}, &signing.SizeError{Size: r.Old}
	}
	var err error
	if r.Old > 0 && r.Old < note.Checkpoint.Size {
		if r.Proof, err = o.proof(r.Old, note.Checkpoint.Size); err != nil {
			return checkpoint.Signature{}, err
		}
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, o.url, bytes.NewReader(r.Bytes()))
	if err != nil {
		return checkpoint.Signature{}, err
	}
	//exonode:exempt the signature that the witness returns becomes part of the checkpoint
	resp, err := o.http.Do(req)
	if err != nil {
		return checkpoint.Signature{}, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, checkpoint.MaxNote))
	if err != nil {
		return checkpoint.Signature{}, err
	}
	if resp.StatusCode != http.StatusOK {
		return checkpoint.Signature{}, witnessRefusal(resp, strings.TrimSpace(string(body)), r.Old)
	}
	return o.cosignature(note, body)
}

// errOtherTree means that a witness can't reconcile a checkpoint with the one that it cosigned last.
var errOtherTree = errors.New("the witness has cosigned a tree that this chain does not extend: the cluster has lost entries, or someone signs a different chain with the log's key")

// witnessRefusal returns the error for a response other than 200 to a request from size old. Witnesses answer another
// root at the same size with 422. Those that follow an earlier specification use 409, with or without their size.
func witnessRefusal(resp *http.Response, body string, old uint64) error {
	media, _, _ := mime.ParseMediaType(resp.Header.Get("Content-Type")) // "" if it is malformed
	conflict := resp.StatusCode == http.StatusConflict
	if conflict && media == tlogwitness.SizeType {
		size, err := tlogwitness.ParseSize(body)
		if err != nil {
			return err
		}
		if size != old {
			return &signing.SizeError{Size: size}
		}
		body = fmt.Sprint("size ", size)
	}
	err := fmt.Errorf("the witness responded with %s: %.200s", resp.Status, body)
	if old > 0 && (conflict || resp.StatusCode == http.StatusUnprocessableEntity) {
		return fmt.Errorf("%w (%w)", errOtherTree, err)
	}
	return err
}

// signedByLog returns a note with only the log's signatures. Witnesses don't need the
// cosignatures, and other implementations reject requests over 10 KiB. One ML-DSA-44 signature
// takes more than 3 KiB.
func signedByLog(n *checkpoint.Note) *checkpoint.Note {
	out := &checkpoint.Note{Checkpoint: n.Checkpoint}
	for _, s := range n.Signatures {
		if s.Name == n.Checkpoint.Origin {
			out.Signatures = append(out.Signatures, s)
		}
	}
	return out
}

// cosignature returns the witness's own signature from its response.
func (o *outside) cosignature(note *checkpoint.Note, body []byte) (checkpoint.Signature, error) {
	signatures, err := checkpoint.ParseSignatures(body)
	if err != nil {
		return checkpoint.Signature{}, err
	}
	valid, err := genuine(note, signatures, o.key)
	if err != nil {
		return checkpoint.Signature{}, err
	}
	if len(valid) > 0 {
		return valid[0], nil
	}
	return checkpoint.Signature{}, fmt.Errorf("the witness's response has no signature by %s", o.key.String())
}

// status returns why the last request failed, or "".
func (o *outside) status() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.problem
}
