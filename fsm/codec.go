package fsm

import (
	"errors"
	"fmt"
	"slices"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/cbor"
	"github.com/exonode/exonode/gates"
)

// A command is a map in the deterministic CBOR of package chain/cbor:
//
//	0 version   the rules version
//	1 type      1 batch, 2 genesis
//	2 stamp     Unix ns
//	3 node      sealing node
//	4 revision  governance revision       (batch)
//	5 events    array of proposals        (batch)
//	6 document  genesis document          (genesis)
//	7 log key   32 bytes                  (genesis)
//	8 epoch     first epoch, absent if 0  (genesis)
//
// All other keys of a type are always present.
//
// A proposal is a map. Its keys 6 to 24 are those of the header fields that they become (see
// chain.Header). The other keys are listed below. Workspace, source, ID, kind and principal are
// always present, and so is either the salt or the digest. All other fields are absent if they are
// empty. A verdict is a byte string that contains an encoded chain.Verdict.
const (
	keyVersion = iota
	keyType
	keyStamp
	keyNode
	keyRevision
	keyEvents
	keyDocument
	keyLogKey
	keyEpoch
)

const (
	typeBatch   = 1
	typeGenesis = 2
)

const (
	keyWorkspace     = 6
	keySource        = 7
	keyID            = 8
	keyKind          = 9
	keySchemaVersion = 10
	keySubject       = 11
	keyPrincipal     = 12
	keyCredential    = 13
	keyOnBehalfOf    = 14
	keyVerdict       = 16
	keyCauses        = 17
	keyPriority      = 18
	keyClientTime    = 19
	keyTraceparent   = 20
	keyExtensions    = 21
	keyClientKeyID   = 22
	keyAttestation   = 24
	keyPayload       = 32
	keyContentType   = 33
	keyDataSchema    = 34
	keySalt          = 35
	keySignature     = 36
	keyDeclared      = 37
	keyDigest        = 38
	keyTarget        = 39 // from gates.ArchiveRules on
	keyRequest       = 40 // from gates.HoldRules on
)

// ErrCommand is wrapped by every error of UnmarshalBinary. The command was written by another
// version, or is damaged. A node that finds one in raft's log halts.
var ErrCommand = errors.New("this version cannot read the command")

// AppendBinary appends the encoded command. It implements encoding.BinaryAppender. It fails unless
// exactly one field of c is set, each proposal has either a salt or a digest, and all verdicts can
// be sealed.
func (c *Command) AppendBinary(b []byte) ([]byte, error) {
	switch {
	case c.Batch != nil && c.Genesis == nil:
		return appendBatch(b, c.Batch)
	case c.Genesis != nil && c.Batch == nil:
		g := c.Genesis
		n := 6
		if g.Epoch > 0 {
			n++
		}
		b = cbor.AppendMap(b, n)
		b = appendCommandHead(b, g.Rules, typeGenesis, g.Stamp, g.Node)
		b = cbor.AppendBytes(cbor.AppendUint(b, keyDocument), g.Document)
		b = cbor.AppendBytes(cbor.AppendUint(b, keyLogKey), g.LogKey[:])
		if g.Epoch > 0 {
			b = cbor.AppendUint(cbor.AppendUint(b, keyEpoch), g.Epoch)
		}
		return b, nil
	}
	return nil, errors.New("fsm: a command must be either a batch or a genesis")
}

// MarshalBinary implements encoding.BinaryMarshaler.
func (c *Command) MarshalBinary() ([]byte, error) { return c.AppendBinary(nil) }

func appendCommandHead(b []byte, rules, typ uint64, stamp int64, node string) []byte {
	b = cbor.AppendUint(cbor.AppendUint(b, keyVersion), writtenAs(rules))
	b = cbor.AppendUint(cbor.AppendUint(b, keyType), typ)
	b = cbor.AppendInt(cbor.AppendUint(b, keyStamp), stamp)
	return cbor.AppendText(cbor.AppendUint(b, keyNode), node)
}

func appendBatch(b []byte, batch *Batch) ([]byte, error) {
	if len(batch.Events) > MaxCommandEvents {
		return nil, fmt.Errorf("fsm: %d events in a command, at most %d", len(batch.Events), MaxCommandEvents)
	}
	size := 64 + len(batch.Node)
	for i := range batch.Events {
		if p := &batch.Events[i]; (p.Salt != nil) == p.withheld() {
			return nil, fmt.Errorf("fsm: event %d must have either a salt or a digest", i)
		}
		if len(batch.Events[i].Target) > 0 && batch.Rules < gates.ArchiveRules {
			return nil, fmt.Errorf("fsm: event %d carries a header, which needs rules version %d", i, gates.ArchiveRules)
		}
		if len(batch.Events[i].Request) > 0 && batch.Rules < gates.HoldRules {
			return nil, fmt.Errorf("fsm: event %d carries a request, which needs rules version %d", i, gates.HoldRules)
		}
		size += ProposalSize(&batch.Events[i])
	}
	if cap(b)-len(b) < size {
		b = append(make([]byte, 0, len(b)+size), b...)
	}
	b = cbor.AppendMap(b, 6)
	b = appendCommandHead(b, batch.Rules, typeBatch, batch.Stamp, batch.Node)
	b = cbor.AppendUint(cbor.AppendUint(b, keyRevision), batch.Revision)
	b = cbor.AppendArray(cbor.AppendUint(b, keyEvents), len(batch.Events))
	for i := range batch.Events {
		var err error
		if b, err = appendProposal(b, &batch.Events[i]); err != nil {
			return nil, fmt.Errorf("fsm: event %d: %w", i, err)
		}
	}
	return b, nil
}

// ProposalSize returns the maximum number of bytes that a proposal takes in a command. The actual
// size is only a few bytes smaller.
func ProposalSize(p *Proposal) int {
	// 160 bytes cover the salt, the numbers, and the keys and heads of all fields. A key takes up
	// to 2 bytes and a head up to 9, but they never all do.
	n := 160 + len(p.Workspace) + len(p.Source) + len(p.ID) + len(p.Kind) + len(p.Subject) +
		len(p.Principal) + len(p.Credential) + len(p.OnBehalfOf) + len(p.Traceparent) +
		len(p.ClientKeyID) + len(p.Attestation) + len(p.Payload) + len(p.ContentType) +
		len(p.DataSchema) + len(p.ClientSignature) + len(p.Target) + len(p.Request) + 9*len(p.Causes)
	for i := range p.Extensions {
		n += 10 + len(p.Extensions[i].Name)
		if s, ok := p.Extensions[i].Value.(string); ok {
			n += len(s)
		}
	}
	if p.Verdict != nil {
		n += verdictSize(p.Verdict)
	}
	return n
}

// fieldWriter appends the fields of a map that aren't empty.
type fieldWriter struct{ b []byte }

func (w *fieldWriter) text(key uint64, v string) {
	if v != "" {
		w.b = cbor.AppendText(cbor.AppendUint(w.b, key), v)
	}
}

func (w *fieldWriter) bytes(key uint64, v []byte) {
	if len(v) != 0 {
		w.b = cbor.AppendBytes(cbor.AppendUint(w.b, key), v)
	}
}

func (w *fieldWriter) uint(key, v uint64) {
	if v != 0 {
		w.b = cbor.AppendUint(cbor.AppendUint(w.b, key), v)
	}
}

func appendProposal(b []byte, p *Proposal) ([]byte, error) {
	n := 0
	for _, there := range [...]bool{
		true, true, true, true, true, true, // workspace, source, ID, kind, principal, salt or digest
		p.SchemaVersion != 0, p.Subject != "", p.Credential != "", p.OnBehalfOf != "",
		p.Verdict != nil, len(p.Causes) != 0, p.Priority != 0, p.ClientTime != 0,
		p.Traceparent != "", len(p.Extensions) != 0, p.ClientKeyID != "", len(p.Attestation) != 0,
		len(p.Payload) != 0, p.ContentType != "", p.DataSchema != "", len(p.ClientSignature) != 0,
		p.DeclaredEffect != nil, len(p.Target) != 0, len(p.Request) != 0,
	} {
		if there {
			n++
		}
	}
	b = cbor.AppendMap(b, n)
	b = cbor.AppendText(cbor.AppendUint(b, keyWorkspace), p.Workspace)
	b = cbor.AppendText(cbor.AppendUint(b, keySource), p.Source)
	b = cbor.AppendText(cbor.AppendUint(b, keyID), p.ID)
	b = cbor.AppendText(cbor.AppendUint(b, keyKind), p.Kind)
	w := fieldWriter{b}
	w.uint(keySchemaVersion, p.SchemaVersion)
	w.text(keySubject, p.Subject)
	w.b = cbor.AppendText(cbor.AppendUint(w.b, keyPrincipal), p.Principal)
	w.text(keyCredential, p.Credential)
	w.text(keyOnBehalfOf, p.OnBehalfOf)
	if p.Verdict != nil {
		var err error
		if w.b, err = appendVerdict(cbor.AppendUint(w.b, keyVerdict), p.Verdict); err != nil {
			return nil, err
		}
	}
	if len(p.Causes) != 0 {
		w.b = cbor.AppendArray(cbor.AppendUint(w.b, keyCauses), len(p.Causes))
		for _, c := range p.Causes {
			w.b = cbor.AppendUint(w.b, c)
		}
	}
	w.uint(keyPriority, p.Priority)
	if p.ClientTime != 0 {
		w.b = cbor.AppendInt(cbor.AppendUint(w.b, keyClientTime), p.ClientTime)
	}
	w.text(keyTraceparent, p.Traceparent)
	if len(p.Extensions) != 0 {
		w.b = appendExtensions(cbor.AppendUint(w.b, keyExtensions), p.Extensions)
	}
	w.text(keyClientKeyID, p.ClientKeyID)
	w.bytes(keyAttestation, p.Attestation)
	w.bytes(keyPayload, p.Payload)
	w.text(keyContentType, p.ContentType)
	w.text(keyDataSchema, p.DataSchema)
	if p.Salt != nil {
		w.b = cbor.AppendBytes(cbor.AppendUint(w.b, keySalt), p.Salt[:])
	}
	w.bytes(keySignature, p.ClientSignature)
	if p.DeclaredEffect != nil {
		w.b = appendEffect(cbor.AppendUint(w.b, keyDeclared), p.DeclaredEffect)
	}
	if p.withheld() {
		w.b = cbor.AppendBytes(cbor.AppendUint(w.b, keyDigest), p.Digest[:])
	}
	w.bytes(keyTarget, p.Target)
	w.bytes(keyRequest, p.Request)
	return w.b, nil
}

// UnmarshalBinary decodes a command. It implements encoding.BinaryUnmarshaler. It accepts only what
// AppendBinary writes, in this build or an older one. Byte strings in the result are slices of
// data, which must not change. Consecutive proposals share equal strings and verdicts.
func (c *Command) UnmarshalBinary(data []byte) error { return c.decode(data, new(decodedEvents)) }

// decodedEvents is the memory for the events of a batch. Both lists have an element per event.
type decodedEvents struct {
	proposals []Proposal
	verdicts  []chain.DecodedVerdict
}

// reset keeps the memory, but no reference to a command.
func (d *decodedEvents) reset() {
	clear(d.proposals)
	clear(d.verdicts)
	d.proposals = d.proposals[:0]
	d.verdicts = d.verdicts[:0]
}

// decode is like UnmarshalBinary, but puts a batch's events into events, which must be new or reset.
func (c *Command) decode(data []byte, events *decodedEvents) error {
	r := cbor.NewReader(data)
	decoded := readCommand(&r, events)
	if err := r.Done(); err != nil {
		return fmt.Errorf("%w: %w", ErrCommand, err)
	}
	*c = decoded
	return nil
}

// next reads the next key and fails if it isn't the given one.
func next(r *cbor.Reader, m *cbor.Fields, key uint64) {
	if !m.Next() {
		r.Fail(r.Offset(), fmt.Sprintf("key %d is missing", key))
	} else if m.Key() != key {
		m.Unknown()
	}
}

func readCommand(r *cbor.Reader, events *decodedEvents) Command {
	start := r.Offset()
	m := r.Map()
	next(r, &m, keyVersion)
	version := r.Uint()
	if r.Err() == nil && (version < oldestCommand || version > gates.NewestRules) {
		r.Fail(start, fmt.Sprintf("command version %d, but this build reads %d to %d: start the newest build that has run on this data", version, oldestCommand, gates.NewestRules))
	}
	next(r, &m, keyType)
	at := r.Offset()
	typ := r.Uint()
	if m.Len() != 4 && (typ != typeGenesis || m.Len() != 5) {
		r.Fail(start, "a command has 6 fields, a genesis 6 or 7")
	}
	next(r, &m, keyStamp)
	stamp := r.Int()
	next(r, &m, keyNode)
	node := r.Text()
	switch typ {
	case typeBatch:
		batch := &Batch{Rules: rulesOf(version), Stamp: stamp, Node: node}
		if version < CommandVersion {
			batch.Older = version
		}
		next(r, &m, keyRevision)
		batch.Revision = r.Uint()
		next(r, &m, keyEvents)
		at := r.Offset()
		if n := r.Array(); n > MaxCommandEvents {
			r.Fail(at, fmt.Sprintf("%d events, at most %d", n, MaxCommandEvents))
		} else if n > 0 {
			events.proposals = slices.Grow(events.proposals, n)[:n]
			events.verdicts = slices.Grow(events.verdicts, n)[:n]
			batch.Events = events.proposals
			salts := make([][chain.SaltSize]byte, n)
			var verdicts chain.VerdictDecoder
			for i := 0; i < n && r.Err() == nil; i++ {
				events.verdicts[i] = readProposal(r, &batch.Events[i], &batch.Events[max(i-1, 0)], &salts[i], &verdicts)
				if version < gates.ArchiveRules && batch.Events[i].Target != nil {
					r.Fail(at, fmt.Sprintf("event %d carries a header, which needs version %d", i, gates.ArchiveRules))
				}
				if version < gates.HoldRules && batch.Events[i].Request != nil {
					r.Fail(at, fmt.Sprintf("event %d carries a request, which needs version %d", i, gates.HoldRules))
				}
			}
		}
		return Command{Batch: batch}
	case typeGenesis:
		g := &GenesisCommand{Rules: rulesOf(version), Stamp: stamp, Node: node}
		next(r, &m, keyDocument)
		g.Document = r.Bytes()
		next(r, &m, keyLogKey)
		r.Fixed(g.LogKey[:])
		if m.Next() {
			if m.Key() != keyEpoch {
				m.Unknown()
			}
			at := r.Offset()
			g.Epoch = r.Uint()
			if g.Epoch == 0 || g.Epoch%EpochsPerLedger != 0 {
				r.Fail(at, fmt.Sprintf("first epoch %d is not a multiple of %d", g.Epoch, EpochsPerLedger))
			}
		}
		return Command{Genesis: g}
	}
	r.Fail(at, fmt.Sprintf("unknown command type %d", typ))
	return Command{}
}

// fieldReader reads the fields of a map in which empty fields are absent.
type fieldReader struct {
	*cbor.Reader
	m cbor.Fields
}

func (r *fieldReader) notEmpty(empty bool) {
	if empty && r.Err() == nil {
		r.Fail(r.Offset(), fmt.Sprintf("field %d is present but empty", r.m.Key()))
	}
}

func (r *fieldReader) text() string {
	v := r.Text()
	r.notEmpty(v == "")
	return v
}

// like reads a text. It saves the allocation if the text is the same as previous.
func (r *fieldReader) like(previous string) string {
	if v := r.TextBytes(); string(v) != previous {
		return string(v)
	}
	return previous
}

// textLike is like for a text that must not be empty.
func (r *fieldReader) textLike(previous string) string {
	v := r.like(previous)
	r.notEmpty(v == "")
	return v
}

func (r *fieldReader) bytes() []byte {
	v := r.Bytes()
	r.notEmpty(len(v) == 0)
	return v
}

func (r *fieldReader) uint() uint64 {
	v := r.Uint()
	r.notEmpty(v == 0)
	return v
}

// readProposal fills p, and returns its verdict. p shares the strings that previous has too.
func readProposal(cr *cbor.Reader, p, previous *Proposal, salt *[chain.SaltSize]byte, verdicts *chain.VerdictDecoder) (verdict chain.DecodedVerdict) {
	r := fieldReader{Reader: cr, m: cr.Map()}
	start := r.Offset()
	required := 0
	for r.m.Next() {
		switch r.m.Key() {
		case keyWorkspace:
			p.Workspace = r.like(previous.Workspace)
			required++
		case keySource:
			p.Source = r.like(previous.Source)
			required++
		case keyID:
			p.ID = r.Text()
			required++
		case keyKind:
			p.Kind = r.like(previous.Kind)
			required++
		case keySchemaVersion:
			p.SchemaVersion = r.uint()
		case keySubject:
			p.Subject = r.textLike(previous.Subject)
		case keyPrincipal:
			p.Principal = r.like(previous.Principal)
			required++
		case keyCredential:
			p.Credential = r.textLike(previous.Credential)
		case keyOnBehalfOf:
			p.OnBehalfOf = r.text()
		case keyVerdict:
			verdict = readVerdict(cr, verdicts)
			p.Verdict = verdict.Verdict()
		case keyCauses:
			p.Causes = readCauses(cr)
			r.notEmpty(len(p.Causes) == 0)
		case keyPriority:
			p.Priority = r.uint()
		case keyClientTime:
			p.ClientTime = r.Int()
			r.notEmpty(p.ClientTime == 0)
		case keyTraceparent:
			p.Traceparent = r.text()
		case keyExtensions:
			p.Extensions = readExtensions(cr)
			r.notEmpty(len(p.Extensions) == 0)
		case keyClientKeyID:
			p.ClientKeyID = r.textLike(previous.ClientKeyID)
		case keyAttestation:
			p.Attestation = r.bytes()
		case keyPayload:
			p.Payload = r.bytes()
		case keyContentType:
			p.ContentType = r.textLike(previous.ContentType)
		case keyDataSchema:
			p.DataSchema = r.textLike(previous.DataSchema)
		case keySalt:
			p.Salt = salt
			r.Fixed(p.Salt[:])
		case keySignature:
			p.ClientSignature = r.bytes()
		case keyDeclared:
			p.DeclaredEffect = readEffect(cr)
		case keyDigest:
			r.Fixed(p.Digest[:])
			r.notEmpty(!p.withheld())
		case keyTarget:
			p.Target = r.bytes()
		case keyRequest:
			p.Request = r.bytes()
		default:
			r.m.Unknown()
		}
	}
	if required != 5 || (p.Salt != nil) == p.withheld() {
		r.Fail(start, "a field of the proposal is missing")
	}
	return verdict
}

func readCauses(r *cbor.Reader) []uint64 {
	n := r.Array()
	if n == 0 {
		return nil
	}
	causes := make([]uint64, 0, min(n, 1024))
	for range n {
		if r.Err() != nil {
			break
		}
		causes = append(causes, r.Uint())
	}
	return causes
}
