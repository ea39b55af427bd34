// Package receipt implements the file that proves offline that an entry is in the chain. It is a
// C2SP tlog-proof (c2sp.org/tlog-proof) with the entry as its extra data.
package receipt

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/cbor"
	"github.com/exonode/exonode/chain/checkpoint"
)

// Suffix is the suffix of the file name, as the specification recommends.
const Suffix = ".tlog-proof"

// MaxSize is the maximum size of a receipt in bytes: a proof, a note, and the largest header and
// envelope in base64, with a payload of 4 MiB.
const MaxSize = 8 << 20

const (
	magic = "c2sp.org/tlog-proof@v1"
	// maxProof is the maximum number of hashes in a proof, since sizes are below 2^63.
	maxProof = 63
)

var (
	// ErrFormat is wrapped by Parse's errors. The input isn't a receipt.
	ErrFormat = errors.New("not a receipt")
	// ErrNoEntry is wrapped if the proof doesn't contain its entry. Proofs from other tools may
	// not; use VerifyLeaf for them.
	ErrNoEntry = errors.New("the proof does not contain its entry")
	// ErrEntry is wrapped if the proof is valid, but the header or envelope in the receipt belongs
	// to something else.
	ErrEntry = errors.New("the entry does not match the proof")
)

// Receipt is an unverified proof. Don't trust any of it before Verify succeeds.
type Receipt struct {
	// Index is the entry's sequence.
	Index uint64
	// Header is the encoded header, or nil in a proof from another tool.
	Header []byte
	// Envelope is the encoded envelope. It is nil if the receipt doesn't include it, for example
	// because it was redacted.
	Envelope []byte
	// Beside is the second envelope of a request, if the receipt includes it to prove its erasable names.
	Beside []byte
	// Proof is the RFC 6962 audit path, nearest sibling first.
	Proof []chain.Hash
	// Note is the checkpoint with its signatures.
	Note *checkpoint.Note
}

// Include adds the envelope of the receipt's entry. For a request, it also adds the envelope beside it, if that has the
// subject or the actor.
func (r *Receipt) Include(entry *chain.Record) {
	r.Envelope = entry.Envelope
	if entry.HasNames() {
		r.Beside = entry.Beside
	}
}

func (r *Receipt) record() *chain.Record {
	return &chain.Record{Sequence: r.Index, Header: r.Header, Envelope: r.Envelope, Beside: r.Beside}
}

// Bytes returns the receipt in its file format.
func (r *Receipt) Bytes() []byte {
	var b bytes.Buffer
	fmt.Fprintln(&b, magic)
	if r.Header != nil {
		fmt.Fprintln(&b, "extra", base64.StdEncoding.EncodeToString(r.extra()))
	}
	fmt.Fprintln(&b, "index", r.Index)
	for _, h := range r.Proof {
		fmt.Fprintln(&b, base64.StdEncoding.EncodeToString(h[:]))
	}
	fmt.Fprintln(&b)
	b.Write(r.Note.Bytes())
	return b.Bytes()
}

// extra returns the entry as a map of byte strings: the header at key 0, an envelope without names at key 1, and one with
// names at key 2. Earlier releases would call that one altered if it had key 1.
func (r *Receipt) extra() []byte {
	parts := [...][]byte{r.Header, r.Envelope, r.Beside}
	if r.Beside == nil && r.record().HasNames() {
		parts = [...][]byte{r.Header, nil, r.Envelope}
	}
	var pairs []byte
	n := 0
	for key, part := range parts {
		if part != nil {
			pairs = cbor.AppendBytes(append(pairs, byte(key)), part)
			n++
		}
	}
	return append(cbor.AppendMap(nil, n), pairs...)
}

func (r *Receipt) parseExtra(data []byte) error {
	c := cbor.NewReader(data)
	fields := c.Map()
	for fields.Next() {
		switch fields.Key() {
		case 0:
			r.Header = c.Bytes()
		case 1:
			r.Envelope = c.Bytes()
		case 2:
			r.Beside = c.Bytes()
		default:
			fields.Unknown()
		}
	}
	if err := c.Done(); err != nil {
		return err
	}
	if r.Header == nil {
		return errors.New("it has no header")
	}
	if r.record().HasNames() != (r.Beside != nil) {
		return errors.New("an envelope must have key 2 if it has a subject or an actor, and otherwise key 1")
	}
	if r.Envelope == nil {
		r.Envelope, r.Beside = r.Beside, nil
	}
	return nil
}

func formatError(format string, args ...any) error {
	return fmt.Errorf("receipt: %w: "+format, append([]any{ErrFormat}, args...)...)
}

// Parse parses a receipt. It rejects everything that Bytes wouldn't write. It also accepts a proof
// from another log, without extra data.
func Parse(b []byte) (*Receipt, error) {
	if len(b) > MaxSize {
		return nil, formatError("it is too large; the limit is %d bytes", MaxSize)
	}
	head, note, ok := strings.Cut(string(b), "\n\n")
	if !ok {
		return nil, formatError("there is no empty line before the checkpoint")
	}
	lines := strings.Split(head, "\n")
	if lines[0] != magic {
		return nil, formatError("it starts with %.40q, want %q", lines[0], magic)
	}
	r := new(Receipt)
	lines = lines[1:]
	if len(lines) > 0 && strings.HasPrefix(lines[0], "extra ") {
		data, err := decode(strings.TrimPrefix(lines[0], "extra "))
		if err != nil {
			return nil, formatError("extra: %w", err)
		}
		if err := r.parseExtra(data); err != nil {
			return nil, formatError("extra: %w", err)
		}
		lines = lines[1:]
	}
	if len(lines) == 0 || !strings.HasPrefix(lines[0], "index ") {
		return nil, formatError("the index line is missing")
	}
	text := strings.TrimPrefix(lines[0], "index ")
	index, err := strconv.ParseUint(text, 10, 63)
	if err != nil || strconv.FormatUint(index, 10) != text {
		return nil, formatError("invalid index %q", text)
	}
	r.Index = index
	if len(lines)-1 > maxProof {
		return nil, formatError("it has %d hashes; the limit is %d", len(lines)-1, maxProof)
	}
	for _, line := range lines[1:] {
		hash, err := decode(line)
		if err != nil || len(hash) != len(chain.Hash{}) {
			return nil, formatError("%q is not a hash", line)
		}
		r.Proof = append(r.Proof, chain.Hash(hash))
	}
	if r.Note, err = checkpoint.ParseNote([]byte(note)); err != nil {
		return nil, formatError("%w", err)
	}
	return r, nil
}

func decode(s string) ([]byte, error) {
	if strings.ContainsAny(s, "\r\n") {
		return nil, errors.New("a line break in base64")
	}
	return base64.StdEncoding.Strict().DecodeString(s)
}

// Proved is the result of a verified receipt.
type Proved struct {
	// Header is the entry's header, and Hash its hash. It has erasable names only if the receipt contains their envelope.
	Header chain.Header
	Hash   chain.Hash
	// Envelope is nil if the receipt doesn't contain it.
	Envelope *chain.Envelope
	// By lists the valid signatures of the checkpoint.
	By checkpoint.Judgement
}

// NamesUnknown reports whether the entry may have a subject or an actor in an envelope that the receipt lacks. Anyone can
// remove an envelope from a receipt, so empty names then prove nothing.
func (p *Proved) NamesUnknown() bool {
	h := &p.Header
	if h.HasNames() {
		return false
	}
	isRequest := h.Workspace == "system" && h.Kind == "governance.escalate"
	return isRequest || p.Envelope == nil && chain.CanEraseNames(h.Workspace, h.Kind)
}

// Verify verifies a receipt against a policy. The error wraps checkpoint.ErrSignature or
// checkpoint.ErrQuorum if the checkpoint doesn't satisfy the policy, chain.ErrProof if the proof is
// invalid, ErrNoEntry if there is no header, and ErrEntry if the header or envelope doesn't match
// the proof.
//
// The policy's retired keys count for a receipt of their time. By.Retired is then set.
func (r *Receipt) Verify(policy *checkpoint.Policy) (*Proved, error) {
	if r.Header == nil {
		return nil, fmt.Errorf("receipt: %w: it has no header", ErrNoEntry)
	}
	// Retired keys don't vouch for an entry whose time is unknown. entry reports the bad header.
	time := int64(math.MaxInt64)
	if h, err := chain.DecodeHeader(r.Header); err == nil {
		time = h.Time
	}
	by, err := policy.VerifyPast(r.Note, time)
	if err != nil {
		return nil, fmt.Errorf("receipt: %w", err)
	}
	if err := r.includes(chain.LeafHash(r.Header)); err != nil {
		return nil, err
	}
	p, err := r.entry()
	if err != nil {
		return nil, err
	}
	p.By = by
	return p, nil
}

// entry decodes the header and envelope, and checks them against the index and each other.
func (r *Receipt) entry() (*Proved, error) {
	p := &Proved{Hash: chain.HeaderHash(r.Header)}
	var err error
	if p.Header, err = chain.DecodeHeader(r.Header); err != nil {
		return nil, fmt.Errorf("receipt: %w: %w", ErrEntry, err)
	}
	if p.Header.Sequence != r.Index {
		return nil, fmt.Errorf("receipt: %w: the header is that of entry %d, but the index is %d", ErrEntry, p.Header.Sequence, r.Index)
	}
	if r.Envelope == nil {
		return p, nil
	}
	if got := chain.EnvelopeHash(r.Envelope); got != p.Header.Envelope.Hash {
		return nil, fmt.Errorf("receipt: %w: the envelope hashes to %v, but the header contains %v", ErrEntry, got, p.Header.Envelope.Hash)
	}
	envelope, err := chain.DecodeEnvelope(r.Envelope)
	if err != nil {
		return nil, fmt.Errorf("receipt: %w: %w", ErrEntry, err)
	}
	if n := uint64(len(envelope.Payload)); n != p.Header.Envelope.Size {
		return nil, fmt.Errorf("receipt: %w: the payload has %d bytes, but the header says %d", ErrEntry, n, p.Header.Envelope.Size)
	}
	p.Envelope = &envelope
	if r.Beside == nil && !envelope.HasNames() {
		return p, nil
	}
	named, err := r.record().Check()
	if err != nil {
		return nil, fmt.Errorf("receipt: %w: %w", ErrEntry, err)
	}
	p.Header = named.Header
	return p, nil
}

// VerifyLeaf is Verify for a proof from any log. It proves that a leaf hash is in the tree. It accepts no retired
// keys, since a hash has no time.
func (r *Receipt) VerifyLeaf(policy *checkpoint.Policy, leaf chain.Hash) (checkpoint.Judgement, error) {
	by, err := policy.Verify(r.Note)
	if err != nil {
		return by, fmt.Errorf("receipt: %w", err)
	}
	return by, r.includes(leaf)
}

// includes checks that the proof leads from a leaf to the note's root.
func (r *Receipt) includes(leaf chain.Hash) error {
	c := &r.Note.Checkpoint
	if err := chain.VerifyInclusion(leaf, r.Index, c.Size, c.Root, r.Proof); err != nil {
		return fmt.Errorf("receipt: %w", err)
	}
	return nil
}
