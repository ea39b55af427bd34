//level:full

package verifier

import (
	"bytes"
	"context"
	"errors"
	"io"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/export"
	"github.com/exonode/exonode/fsm"
)

// released has chains that earlier releases wrote.
const released = "../../cmd/exonode/testdata/released/"

// Entries of the chain that sample returns.
const (
	firstEvent = 36 // it has the ID a1
	event      = 60 // an artifact.store, like its neighbours
	gated      = 76 // the first entry with a verdict
	redacted   = 87 // the next entry redacts it
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// records is a chain in memory.
type records []chain.Record

func (r records) Size() uint64 { return uint64(len(r)) }

func (r records) Records(_ context.Context, from, to uint64) iter.Seq2[chain.Record, error] {
	return func(yield func(chain.Record, error) bool) {
		for _, rec := range r[from:to] {
			if !yield(rec, nil) {
				return
			}
		}
	}
}

func (r records) head() chain.Head {
	e := must(r[len(r)-1].Decode())
	return chain.Head{Size: r.Size(), Hash: e.Hash, Time: e.Header.Time}
}

// export returns the entries from a sequence on as a file.
func (r records) export(format export.Format, from uint64) []byte {
	info := export.Info{ChainID: must(chain.DecodeHeader(r[0].Header)).ChainID, From: from, To: r.Size()}
	if from > 0 {
		report := must(chain.Verify(context.Background(), r[:from], chain.VerifyOptions{}))
		info.Start = report.Start()
	}
	var file bytes.Buffer
	w := must(export.NewWriter(&file, format, info))
	for _, rec := range r[from:] {
		_ = w.Write(&rec) // Close returns the error
	}
	return must(&file, w.Close()).Bytes()
}

func open(file []byte) Chain { return Chain{Source: must(export.NewReader(bytes.NewReader(file)))} }

func sample() (all records) {
	source := open(must(os.ReadFile(released + "51b0d3d/chain.bin"))).Source
	for rec, err := range source.Records(context.Background(), 0, source.Size()) {
		rec = must(rec, err)
		all = append(all, chain.Record{Sequence: rec.Sequence, Header: bytes.Clone(rec.Header), Envelope: bytes.Clone(rec.Envelope), Beside: bytes.Clone(rec.Beside)})
	}
	return all
}

// changes alter entries, by sequence.
type changes map[uint64]func(*chain.Header, *chain.Envelope)

// forged returns the sample up to its first verdict, with changes and valid hashes.
func forged(c changes) records {
	all := sample()[:gated+1]
	for i := 1; i < len(all); i++ {
		e := must(all[i].Decode())
		h := &e.Header
		if change := c[h.Sequence]; change != nil {
			change(h, e.Envelope)
		}
		all[i].Envelope = must(e.Envelope.MarshalBinary())
		h.Previous = chain.HeaderHash(all[i-1].Header)
		h.Envelope.Hash, h.Envelope.Size = chain.EnvelopeHash(all[i].Envelope), uint64(len(e.Envelope.Payload))
		all[i].Header = must(h.MarshalBinary())
	}
	return all
}

func repeatID(h *chain.Header, _ *chain.Envelope)     { h.ID = "a1" }
func wrongVerdict(h *chain.Header, _ *chain.Envelope) { h.Verdict.Effective[0]++ }
func breakSchema(_ *chain.Header, e *chain.Envelope)  { e.Payload = []byte(`{"hash":"abc","size":"3"}`) }

// badEntries returns the entries that have problems.
func badEntries(r *Result) (list []uint64) {
	for _, p := range r.Problems {
		list = append(list, *p.Sequence)
	}
	return list
}

func TestReleased(t *testing.T) {
	for name, size := range map[string]uint64{"51b0d3d/chain.bin": 94, "51b0d3d/chain.jsonl": 94, "79cdd75/chain.bin": 273} {
		r, err := Verify(t.Context(), open(must(os.ReadFile(released+name))), Observer{})
		if err != nil || r.Err() != nil || r.Good() != size || r.Redacted != 1 || r.Replay.Verdicts == 0 || r.Payloads == 0 || r.Checkpoints == 0 {
			t.Errorf("%s: %+v, %v", name, r, err)
		}
	}
}

// TestForgedEvents checks events that no cluster would have committed, although every hash is valid.
func TestForgedEvents(t *testing.T) {
	for want, change := range map[string]func(*chain.Header, *chain.Envelope){
		"its event has the workspace, source and id of entry 36": repeatID,
		`field "size": want integer, got string`:                 breakSchema,
		`unknown kind: "artifact.stored"`:                        func(h *chain.Header, _ *chain.Envelope) { h.Kind, h.SchemaVersion = "artifact.stored", 0 },
		"got no payload":                                         func(_ *chain.Header, e *chain.Envelope) { e.Payload = nil },
	} {
		r := must(Verify(t.Context(), Chain{Source: forged(changes{event: change})}, Observer{}))
		bad, ok := errors.AsType[*chain.BadEntryError](r.Err())
		if !ok || len(r.Problems) != 1 || bad.Sequence != event || r.Good() != event || !strings.Contains(bad.Error(), want) {
			t.Errorf("found %v, want %q of entry %d", r.Problems, want, event)
		}
	}
	if r := must(Verify(t.Context(), Chain{Source: forged(nil)}, Observer{})); r.Err() != nil {
		t.Errorf("without a change: %v", r.Err())
	}
}

// TestIDOfAPendingRequest checks an ID that a stored index can't reveal: to the index, the event looks like
// the request's decision.
func TestIDOfAPendingRequest(t *testing.T) {
	const request = gated + 1
	all := sample()[:request+1]
	pending, e := must(all[request].Decode()), must(all[event].Decode())
	_, about, _ := fsm.UsesOf(&pending)
	h := &e.Header
	h.Sequence, h.Previous, h.Time = request+1, pending.Hash, pending.Header.Time+1
	h.Workspace, h.Source, h.ID = about.Key.Workspace, about.Key.Source, about.Key.ID
	all = append(all, chain.Record{Sequence: h.Sequence, Header: must(h.MarshalBinary()), Envelope: all[event].Envelope})

	index := map[chain.Key]chain.Slot{}
	for _, rec := range all {
		e := must(rec.Decode())
		if _, about, _ := fsm.UsesOf(&e); about.Key != e.Header.Key() {
			index[about.Key] = chain.Slot{Sequence: rec.Sequence, State: fsm.Denied}
		}
		index[e.Header.Key()] = chain.Slot{Sequence: rec.Sequence, State: fsm.Sealed}
	}
	lookup := func(k chain.Key) (chain.Slot, bool, error) { return index[k], true, nil }
	for _, c := range []Chain{{Source: all}, {Source: all, Lookup: lookup}} {
		r := must(Verify(t.Context(), c, Observer{}))
		if !slices.Equal(badEntries(r), []uint64{request + 1}) || !strings.Contains(r.Err().Error(), "id of entry 77") {
			t.Errorf("with an index: %v: %v", c.Lookup != nil, r.Problems)
		}
	}
}

// summedStore is a store whose sums confirm all entries, or none. Its indexes have an error.
type summedStore struct {
	records
	chain.Growing
	confirms bool
}

func (s summedStore) Size() uint64 { return s.records.Size() }

func (s summedStore) Records(ctx context.Context, from, to uint64) iter.Seq2[chain.Record, error] {
	return s.records.Records(ctx, from, to)
}

func (s summedStore) StartIndexCheck(context.Context, bool, func(int)) (func([]chain.Entry) bool, func() error) {
	return func([]chain.Entry) bool { return s.confirms }, func() error { return io.ErrNoProgress }
}

// TestSumsSpareLookups checks that keys are looked up unless the sums confirm them, and that a bad entry comes before an
// error in the indexes.
func TestSumsSpareLookups(t *testing.T) {
	absent := func(chain.Key) (chain.Slot, bool, error) { return chain.Slot{}, false, nil }
	for confirms, want := range map[bool]string{true: io.ErrNoProgress.Error(), false: "entry 0: the index has its key"} {
		r, _ := Verify(t.Context(), Chain{Source: summedStore{records: sample()[:event], confirms: confirms}, Lookup: absent}, Observer{})
		if err := r.Err(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("confirmed %t: got %v, want %s", confirms, err, want)
		}
	}
}

// TestSeveralProblems checks that problems are in the order of their entries, however late they are
// found, and that the observer gets no entry after the first that is found.
func TestSeveralProblems(t *testing.T) {
	for _, mostIDs := range []int{7, idsInMemory} {
		var seen uint64
		c := Chain{Source: forged(changes{event - 1: repeatID, event: breakSchema, gated: wrongVerdict})}
		r := must(verify(t.Context(), c, Observer{After: func(*chain.Entry, State) error { seen++; return nil }}, mostIDs))
		if got := badEntries(r); !slices.Equal(got, []uint64{event - 1, event, gated}) || seen != event {
			t.Errorf("%d IDs in memory: entries %v are bad, and %d were observed", mostIDs, got, seen)
		}
	}
}

// TestManyProblems checks that MaxProblems problems are named, and always the one that ended
// verification. The rest is counted.
func TestManyProblems(t *testing.T) {
	for _, end := range []uint64{7, 5000, 20_000} {
		r := new(Result)
		for seq := range uint64(10_000) {
			r.found(&seq, chain.PartCheck, errors.New("no"))
		}
		r.found(&end, chain.PartEnvelope, errors.New("missing"))
		named := slices.ContainsFunc(r.Problems, func(p Problem) bool { return p.Part == chain.PartEnvelope })
		if !named || len(r.Problems) != MaxProblems+1 || r.MoreProblems != 10_000-MaxProblems || !slices.IsSorted(badEntries(r)) || *r.Problems[500].Sequence > 500 {
			t.Errorf("%d: %d are named, %d more", end, len(r.Problems), r.MoreProblems)
		}
	}
}

// TestPartial checks that a partial export gets the checks that need no earlier entries, and is refused
// by whatever needs the others.
func TestPartial(t *testing.T) {
	all := forged(changes{gated: wrongVerdict})
	file := all.export(export.Binary, firstEvent)
	r := must(Verify(t.Context(), open(file), Observer{}))
	if r.Err() != nil || r.Replayed() || r.From != firstEvent {
		t.Errorf("%+v", r)
	}
	if err := Copy(t.Context(), nil, open(file), nil); !errors.Is(err, ErrPartial) {
		t.Errorf("Copy: %v", err)
	}
	if Require(t.Context(), r.Source(), all.head()) == nil || Require(t.Context(), open(file).Source, all.head()) == nil {
		t.Error("Require accepts it")
	}
	r = must(Verify(t.Context(), open(forged(changes{event: repeatID}).export(export.Binary, firstEvent)), Observer{}))
	if !slices.Equal(badEntries(r), []uint64{event}) || r.Good() != event-firstEvent {
		t.Errorf("with a repeated ID: %v after %d good entries", r.Problems, r.Good())
	}
}

// TestUnfinished checks that a failure of the machine or the observer is neither blamed on the chain nor
// taken for success.
func TestUnfinished(t *testing.T) {
	all, full := sample(), errors.New("the disk is full")
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	missing := filepath.Join(t.TempDir(), "missing")
	t.Setenv("TMPDIR", missing)
	t.Setenv("TMP", missing) // for Windows
	for _, test := range []struct {
		ctx      context.Context
		observer Observer
		mostIDs  int
		want     error
	}{
		{t.Context(), Observer{}, idsInMemory, nil}, // a short chain needs no file
		{t.Context(), Observer{}, 7, ErrTemporary},
		{t.Context(), Observer{After: func(*chain.Entry, State) error { return full }}, idsInMemory, full},
		{cancelled, Observer{}, idsInMemory, context.Canceled},
	} {
		r, err := verify(test.ctx, open(all.export(export.Binary, 0)), test.observer, test.mostIDs)
		_, vouched := r.Source().(verified)
		if !errors.Is(err, test.want) || !errors.Is(r.Err(), test.want) || len(r.Problems) > 0 || vouched != (test.want == nil) {
			t.Errorf("got %v and %v, want %v", err, r.Problems, test.want)
		}
	}
}

func TestCover(t *testing.T) {
	all := sample()
	for _, test := range []struct {
		signed, covered uint64
		full            bool
		want            error
	}{{94, 94, true, nil}, {99, 94, true, nil}, {35, 35, false, nil}, {35, 35, true, ErrUncovered}} {
		r := must(Verify(t.Context(), Chain{Source: all}, Observer{}))
		r.Cover(test.signed, test.full)
		if *r.Covered != test.covered || !errors.Is(r.Err(), test.want) || test.want != nil && r.Good() != test.covered {
			t.Errorf("%+v: %v, %d are covered", test, r.Err(), *r.Covered)
		}
	}
	r := must(Verify(t.Context(), Chain{Source: forged(changes{event: repeatID})}, Observer{}))
	r.Cover(94, true)
	if r.Covered != nil || r.Err() == nil {
		t.Errorf("an invalid chain: %+v", r)
	}
}

// counted counts how often a source is read.
type counted struct {
	records
	passes *int
}

func (c counted) Records(ctx context.Context, from, to uint64) iter.Seq2[chain.Record, error] {
	*c.passes++
	return c.records.Records(ctx, from, to)
}

func TestRequire(t *testing.T) {
	good, bad := sample(), forged(changes{event: repeatID})
	for name, test := range map[string]struct {
		source records
		head   chain.Head
		valid  bool
		passes int
	}{
		"a valid chain":        {good, good.head(), true, 1},
		"its first entries":    {good, good[:event].head(), true, 2},
		"before its redaction": {good, good[:redacted+1].head(), false, 2},
		"another head":         {good, bad.head(), false, 2},
		"a short chain":        {good[:event], good.head(), false, 2},
		"an invalid chain":     {bad, bad.head(), false, 2},
	} {
		passes := 0
		r := must(Verify(t.Context(), Chain{Source: counted{test.source, &passes}}, Observer{}))
		if err := Require(t.Context(), r.Source(), test.head); (err == nil) != test.valid || passes != test.passes {
			t.Errorf("%s: %v after %d passes", name, err, passes)
		}
	}
}

// growing is a chain that has more entries than it first says.
type growing struct {
	records
	size uint64
}

func (g growing) Size() uint64 { return g.size }

func (g growing) Grow(ctx context.Context) (chain.Head, chain.Hash, error) {
	r, err := chain.Verify(ctx, g.records, chain.VerifyOptions{})
	return r.Head, r.Root, err
}

func TestCopy(t *testing.T) {
	all := sample()
	copyOf := func(c Chain) ([]byte, error) {
		f := must(os.Create(filepath.Join(t.TempDir(), "copy")))
		defer f.Close()
		err := Copy(t.Context(), f, c, nil)
		return must(io.ReadAll(io.NewSectionReader(f, 0, 1<<20))), err
	}
	lines := all.export(export.JSONLines, 0)
	for name, c := range map[string]Chain{"JSON lines": open(lines), "overtaken by a redaction": {Source: growing{all, redacted + 1}}} {
		if got, err := copyOf(c); err != nil || !bytes.Equal(got, all.export(export.Binary, 0)) {
			t.Errorf("%s: the copy differs: %v", name, err)
		}
	}

	hash := []byte(all.head().Hash.String())
	copy(lines[bytes.LastIndex(lines, hash):], chain.Hash{1}.String())
	for want, c := range map[string]Chain{"the trailer says": open(lines), "it is empty": {Source: records{}}} {
		if _, err := copyOf(c); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
