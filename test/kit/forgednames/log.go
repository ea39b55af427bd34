package forgednames

import (
	"bytes"
	"crypto/ed25519"
	"fmt"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/export"
	"github.com/exonode/exonode/chain/extract"
	"github.com/exonode/exonode/chain/receipt"
)

const origin = "example.com/log"

var (
	chainID  = chain.ID{1}
	logKey   = must(checkpoint.NewLogSigner(origin, ed25519.NewKeyFromSeed(bytes.Repeat([]byte{1}, 32))))
	voterKey = must(checkpoint.NewCosigner("node", ed25519.NewKeyFromSeed(bytes.Repeat([]byte{2}, 32))))
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

// Trust returns the trust file of all cases.
func Trust() string {
	log, voter := logKey.Key(), voterKey.Key()
	return fmt.Sprintf("log %s\nwitness node %s\nquorum node\n", log.String(), voter.String())
}

// log is a short chain whose policy makes names erasable.
type log struct {
	records []chain.Record
	head    chain.Head
	tree    chain.Tree
}

func newLog() *log {
	l := new(log)
	l.add(l.act("exonode:genesis", "chain.genesis", `{"rules":7}`), nil)
	l.add(l.act("exonode:genesis", "governance.genesis", `{"policy":{"erasable_names":true}}`), nil)
	return l
}

func (l *log) act(source, kind, payload string) chain.Event {
	return chain.Event{Workspace: "system", Source: source, ID: fmt.Sprint(l.head.Size), Kind: kind, Payload: []byte(payload)}
}

// event returns an event that differs from others only in its ID and its actor.
func (l *log) event(actor string) chain.Event {
	e := chain.Event{
		Workspace: "clinic", Source: "ward", ID: fmt.Sprint(l.head.Size), Kind: "chart.view", Subject: Subject,
		Payload: []byte("{}"), Salt: new([chain.SaltSize]byte),
	}
	e.SetActor(actor)
	return e
}

// add seals an event with its names in the envelope, and returns its sequence. edit may change the header.
func (l *log) add(e chain.Event, edit func(*chain.Header)) uint64 {
	envelope := e.Envelope(true)
	r := chain.Record{Sequence: l.head.Size, Envelope: must(envelope.MarshalBinary())}
	h := chain.Header{
		Version: 1, ChainID: chainID, Sequence: r.Sequence, Previous: l.head.Hash, Time: l.head.Time + 1,
		Workspace: e.Workspace, Source: e.Source, ID: e.ID, Kind: e.Kind, Principal: "app",
		Envelope: chain.EnvelopeRef{Hash: chain.EnvelopeHash(r.Envelope), Size: uint64(len(e.Payload))},
	}
	if edit != nil {
		edit(&h)
	}
	r.Header = must(h.MarshalBinary())
	l.records = append(l.records, r)
	l.head = chain.Head{Size: r.Sequence + 1, Hash: chain.HeaderHash(r.Header), Time: h.Time}
	l.tree.Append(r.Header, nil)
	return r.Sequence
}

// request is like add, for an event that waits for approval.
func (l *log) request(e chain.Event, edit func(*chain.Header)) uint64 {
	envelope := e.Envelope(true)
	beside := must(envelope.MarshalBinary())
	payload := fmt.Sprintf(`{"workspace":%q,"source":%q,"id":%q,"kind":%q,"digest":"%v","envelope_hash":"%v"}`,
		e.Workspace, e.Source, e.ID, e.Kind, must(chain.EventDigest(chainID, 0, &e)), chain.EnvelopeHash(beside))
	seq := l.add(l.act("exonode:governance", "governance.escalate", payload), edit)
	l.records[seq].Beside = beside
	return seq
}

func (l *log) note() *checkpoint.Note {
	n := &checkpoint.Note{Checkpoint: checkpoint.Checkpoint{Origin: origin, Size: l.head.Size, Root: l.tree.Root()}}
	n.Add(must(logKey.Sign(&n.Checkpoint, 1)))
	n.Add(must(voterKey.Sign(&n.Checkpoint, 1)))
	return n
}

func (l *log) export(format export.Format) []byte {
	var out bytes.Buffer
	w := must(export.NewWriter(&out, format, export.Info{ChainID: chainID, To: l.head.Size}))
	for i := range l.records {
		check(w.Write(&l.records[i]))
	}
	check(w.Close())
	return out.Bytes()
}

// extract returns an extract of the whole log. Without views, its records need not decode.
func (l *log) extract(views bool) []byte {
	var out bytes.Buffer
	info := extract.Info{Chain: chainID, Selection: extract.Selection{To: l.head.Size}, ErasableNames: true}
	w := must(extract.NewWriter(&out, info, nil))
	w.NoView = !views
	for _, r := range l.records {
		e := extract.Entry{Entry: chain.Entry{Record: r}}
		if views {
			e.Entry = must(r.Decode())
		}
		check(w.Copy(&e))
	}
	check(w.Close(l.note(), nil))
	return out.Bytes()
}

// byActor returns an extract of one entry, which claims to be the result of a search for an actor.
func (l *log) byActor(seq uint64, actor string) []byte {
	var out bytes.Buffer
	selection := extract.Selection{To: l.head.Size, Filter: map[string]string{"actor": actor}}
	info := extract.Info{Chain: chainID, Selection: selection, ErasableNames: true}
	w := must(extract.NewWriter(&out, info, extract.FromTiles(l.tree.Reader(nil))))
	check(w.Add(&l.records[seq], extract.Marks{}))
	check(w.Close(l.note(), nil))
	return out.Bytes()
}

func (l *log) receipt(seq uint64) []byte {
	record := &l.records[seq]
	r := receipt.Receipt{Index: seq, Header: record.Header, Envelope: record.Envelope, Beside: record.Beside, Note: l.note()}
	r.Proof = must(chain.InclusionProof(seq, l.head.Size, l.tree.Reader(nil)))
	return r.Bytes()
}
