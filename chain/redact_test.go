package chain_test

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"testing"

	"github.com/exonode/exonode/chain"
)

// redact seals the redaction of an entry, which keeps its envelope.
func redact(t *testing.T, c *testChain, target uint64) {
	t.Helper()
	c.add(t, chain.SealInput{Event: systemEvent("chain.redact", fmt.Sprintf("redact-%d", target),
		fmt.Sprintf(`{"target_seq":%d,"reason":"law"}`, target))})
}

func TestRedaction(t *testing.T) {
	c := newTestChain(t, 600)
	redact(t, c, 500)
	redact(t, c, 3)
	c.addEvents(t, 10)
	c.records[3].Envelope, c.records[500].Envelope = nil, nil
	r, err := verify(t, c, chain.VerifyOptions{Head: &c.head, Tiles: c.tiles})
	if err != nil || r.Redacted != 2 {
		t.Errorf("redacted %d: %v", r.Redacted, err)
	}
	// A redaction whose envelope is still there is not an error.
	redact(t, c, 4)
	if r, err := verify(t, c, chain.VerifyOptions{}); err != nil || r.Redacted != 2 {
		t.Errorf("redacted %d: %v", r.Redacted, err)
	}
	d := c.copy()
	d.records[77].Envelope, d.records[400].Envelope = nil, nil
	_, err = verify(t, d, chain.VerifyOptions{})
	wantBad(t, err, 77, chain.PartEnvelope)
	// Before its redaction a missing envelope is not valid.
	d = c.copy()
	d.records = d.records[:600]
	_, err = verify(t, d, chain.VerifyOptions{})
	wantBad(t, err, 3, chain.PartEnvelope)
	// The system's own can't be redacted, whether or not the envelope is there.
	redact(t, c, 0)
	_, err = verify(t, c, chain.VerifyOptions{})
	wantBad(t, err, c.head.Size-1, chain.PartEnvelope)
	c.records[0].Envelope = nil
	_, err = verify(t, c, chain.VerifyOptions{})
	wantBad(t, err, 0, chain.PartEnvelope)
}

// growing is a chain of which size entries are known at first. As grow makes it longer, it is
// called before each newer end is told.
type growing struct {
	*testChain
	size uint64
	grow func()
}

func (g *growing) Size() uint64 { return g.size }

func (g *growing) Grow(context.Context) (chain.Head, chain.Hash, error) {
	g.grow()
	return g.head, g.tree.Root(), nil
}

// TestReadOn: who redacts an entry before it is read, but after the end was chosen, makes
// verification go on to a newer end, and is judged there.
func TestReadOn(t *testing.T) {
	for _, size := range []int{300, 512} {
		c := newTestChain(t, size)
		first := c.head
		c.records[3].Envelope, c.records[299].Envelope = nil, nil
		redact(t, c, 3)
		redact(t, c, 299)
		// In the meantime, another one that is still to be read.
		c.addEvents(t, 250)
		last := c.head.Size - 1
		c.records[last].Envelope = nil
		grown := 0
		g := &growing{c, uint64(size), func() {
			if grown++; grown == 2 {
				redact(t, c, last)
				c.addEvents(t, 1)
			}
		}}
		r, err := chain.Verify(t.Context(), g, chain.VerifyOptions{Head: &first})
		if err != nil || grown != 2 || r.Head != c.head || r.Root != c.tree.Root() || r.Redacted != 3 || r.ReadOn != c.head.Size-uint64(size) {
			t.Errorf("%d times: %+v, %v", grown, r, err)
		}
	}
}

// TestReadOnInVain: what is lost stays an error, also where the chain never stops growing.
func TestReadOnInVain(t *testing.T) {
	c := newTestChain(t, 300)
	c.records[7].Envelope = nil
	first, grown := c.head, 0
	still := &growing{c, 300, func() { grown++ }}
	_, err := chain.Verify(t.Context(), still, chain.VerifyOptions{})
	wantBad(t, err, 7, chain.PartEnvelope)
	if grown != 1 {
		t.Errorf("asked %d times for a newer end", grown)
	}
	_, err = chain.Verify(t.Context(), &growing{c, 300, func() { c.addEvents(t, 1) }}, chain.VerifyOptions{})
	wantBad(t, err, 7, chain.PartEnvelope)
	// Nor does reading on hide that the first end was another one.
	redact(t, c, 7)
	first.Hash[0]++
	_, err = chain.Verify(t.Context(), &growing{c, 300, func() { t.Error("it read on") }}, chain.VerifyOptions{Head: &first})
	wantBad(t, err, 7, chain.PartEnvelope)
	// A newer end that the chain does not have.
	_, err = chain.Verify(t.Context(), &lying{growing{c, 300, func() {}}}, chain.VerifyOptions{})
	wantBad(t, err, c.head.Size-1, chain.PartRoot)
}

// lying tells another root than its own.
type lying struct{ growing }

func (l *lying) Grow(context.Context) (chain.Head, chain.Hash, error) {
	return l.head, chain.Hash{1}, nil
}

// TestLeastMissing: of entries without an envelope that lie far apart, the first is
// named.
func TestLeastMissing(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-full runs it; TestRedaction covers missing envelopes")
	}
	c := newTestChain(t, 1)
	for c.head.Size <= 2<<16 {
		e := chain.Event{Workspace: "w", Source: "s", ID: fmt.Sprint(c.head.Size), Kind: "k"}
		c.add(t, chain.SealInput{Event: &e})
	}
	for _, seq := range []int{2 << 16, 70_000, 80_000} {
		c.records[seq].Envelope = nil
	}
	_, err := verify(t, c, chain.VerifyOptions{})
	wantBad(t, err, 70_000, chain.PartEnvelope)
}

func TestBadRedactions(t *testing.T) {
	for name, payload := range map[string]string{
		"not JSON": "{", "no target": `{}`, "other case": `{"TARGET_SEQ":1}`, "text": `{"target_seq":"1"}`,
		"fraction": `{"target_seq":1.0}`, "negative": `{"target_seq":-1}`, "itself": `{"target_seq":3}`, "array": `[1]`,
	} {
		c := newTestChain(t, 3)
		c.add(t, chain.SealInput{Event: systemEvent("chain.redact", "r", payload)})
		_, err := verify(t, c, chain.VerifyOptions{})
		if err == nil {
			t.Errorf("%s: accepted", name)
			continue
		}
		wantBad(t, err, 3, chain.PartEnvelope)
	}
	// Outside workspace system the kind means nothing.
	c := newTestChain(t, 3)
	e := systemEvent("chain.redact", "r", `{"target_seq":1}`)
	e.Workspace = "default"
	c.add(t, chain.SealInput{Event: e})
	c.records[1].Envelope = nil
	_, err := verify(t, c, chain.VerifyOptions{})
	wantBad(t, err, 1, chain.PartEnvelope)
}

func TestBeside(t *testing.T) {
	c := newTestChain(t, 3)
	env := chain.Envelope{Payload: []byte("held back"), Salt: [32]byte{9}}
	beside, err := env.MarshalBinary()
	if err != nil {
		t.Fatal(err)
	}
	h := chain.EnvelopeHash(beside)
	payload := `{"envelope_hash":"` + hex.EncodeToString(h[:]) + `"}`
	c.add(t, chain.SealInput{Event: systemEvent("governance.escalate", "e", payload)}).Beside = beside
	c.addEvents(t, 2)
	if _, err := verify(t, c, chain.VerifyOptions{Check: func(e *chain.Entry) error {
		if (e.Beside != nil) != (e.Header.Sequence == 3) {
			return errors.New("beside the wrong entry")
		}
		return nil
	}}); err != nil {
		t.Error(err)
	}
	d := c.copy()
	d.records[3].Beside[5] ^= 1
	_, err = verify(t, d, chain.VerifyOptions{})
	wantBad(t, err, 3, chain.PartBeside)
	d = c.copy()
	d.records[4].Beside = beside
	_, err = verify(t, d, chain.VerifyOptions{})
	wantBad(t, err, 4, chain.PartBeside)
	d = c.copy()
	d.records[3].Envelope, d.records[3].Beside = nil, nil
	_, err = verify(t, d, chain.VerifyOptions{})
	wantBad(t, err, 3, chain.PartEnvelope)
	d = c.copy()
	d.records[3].Envelope = nil
	_, err = verify(t, d, chain.VerifyOptions{})
	wantBad(t, err, 3, chain.PartBeside)
	d = c.copy()
	d.records[3].Beside = nil
	_, err = verify(t, d, chain.VerifyOptions{})
	wantBad(t, err, 3, chain.PartEnvelope)
	d.add(t, chain.SealInput{Event: systemEvent("chain.redact", "r", `{"target_seq":3}`)})
	if r, err := verify(t, d, chain.VerifyOptions{}); err != nil || r.Redacted != 1 {
		t.Errorf("redacted %d: %v", r.Redacted, err)
	}
}
