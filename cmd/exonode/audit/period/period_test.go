//level:full

package period

import (
	"bytes"
	"context"
	"encoding/csv"
	"fmt"
	"io"
	"iter"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/export"
	"github.com/exonode/exonode/chain/extract"
	"github.com/exonode/exonode/chain/receipt"
	"github.com/exonode/exonode/client/clienttest"
	"github.com/exonode/exonode/cmd/exonode/audit/auditreport"
	"github.com/exonode/exonode/fsm/verifier"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/text/textfile"
	"github.com/exonode/exonode/node/checkpoints"
)

const shop = "testdata/chain.bin.gz"

var chains = []string{
	shop, "../auditreport/testdata/teams/chain.bin", "../auditreport/testdata/city/chain.bin",
	"../../testdata/released/51b0d3d/chain.bin", "../../testdata/released/79cdd75/chain.bin",
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// recorded is a chain with its checkpoint.
type recorded struct {
	file    []byte
	entries []chain.Entry
	note    *checkpoint.Note
	src     Source
}

func load(t testing.TB, path string) *recorded {
	c := &recorded{file: must(io.ReadAll(textfile.Reader(bytes.NewReader(must(os.ReadFile(path))))))}
	c.note = must(checkpoint.ParseNote(must(os.ReadFile(path[:strings.LastIndex(path, "/")] + "/checkpoint.txt"))))
	c.index(t, must(export.NewReader(bytes.NewReader(c.file))))
	for r, err := range c.src.Scan(t.Context(), chain.Filter{}, 0, c.note.Checkpoint.Size, 1) {
		c.entries = append(c.entries, must(new(must(r, err)).Check()))
	}
	return c
}

func (c *recorded) index(t testing.TB, from chain.Source) {
	file := must(verifier.Scratch())
	t.Cleanup(func() { file.Close() })
	c.src = must(OfExport(from.Records(t.Context(), 0, from.Size()), file))
}

// find returns the first entry of a kind after another.
func (c *recorded) find(kind string, after uint64) uint64 {
	return after + 1 + uint64(slices.IndexFunc(c.entries[after+1:], func(e chain.Entry) bool { return e.Header.Kind == kind }))
}

// input describes a report about the entries from first to last.
func (c *recorded) input(first, last uint64, payloads string) auditreport.Input {
	from, to := time.Unix(0, c.entries[first].Header.Time), time.Unix(0, c.entries[last].Header.Time+1)
	return auditreport.Input{Checkpoint: c.note, Parameters: auditreport.Parameters{Format: auditreport.FormatPeriod3, From: from, To: to, Payloads: payloads}}
}

// files is a report in memory.
type files map[string]*bytes.Buffer

type file struct{ io.Writer }

func (file) Close() error { return nil }

func (f files) Create(name string) (io.WriteCloser, error) {
	f[name] = new(bytes.Buffer)
	return file{f[name]}, nil
}

// report writes a report. forge may change the choice of entries.
func (c *recorded) report(ctx context.Context, in *auditreport.Input, forge func(*Period)) (*auditreport.Report, files, error) {
	p, err := Find(ctx, c.src, c.note, in.From, in.To)
	if err != nil {
		return nil, nil, err
	}
	if forge != nil {
		forge(p)
	}
	out := make(files)
	if err := p.Write(ctx, must(out.Create(auditreport.EntriesFile)), must(out.Create(auditreport.PermitsFile)), in.Payloads == auditreport.PayloadsNone, nil); err != nil {
		return nil, nil, err
	}
	in.Dir = fstest.MapFS{auditreport.EntriesFile: {Data: out[auditreport.EntriesFile].Bytes()}, auditreport.PermitsFile: {Data: out[auditreport.PermitsFile].Bytes()}}
	r, err := auditreport.Write(ctx, *in, out)
	return r, out, err
}

// TestSameLists compares the reports about random periods with those that have the whole chain.
func TestSameLists(t *testing.T) {
	for _, path := range chains {
		c, random := load(t, path), rand.New(rand.NewPCG(1, 2))
		size, stride := uint64(len(c.entries)), uint64(20)
		if path == shop {
			stride = 4
		}
		if os.Getenv("CHECKS") != "" {
			stride = 1
		} else if testing.Short() {
			stride *= 5
		}
		for first := uint64(0); first < size; first += 1 + random.Uint64N(stride) {
			last := first + random.Uint64N(min(size-first, 1<<random.Uint64N(9)))
			t.Run(fmt.Sprintf("%s/%d-%d", path[strings.LastIndex(path, "testdata"):], first, last), func(t *testing.T) {
				in := c.input(first, last, "")
				in.Format, in.Sample, in.Word = auditreport.Format5, 2, "Lisbon"
				whole, want, err := c.whole(t, in)
				if err != nil {
					t.Fatal(err)
				}
				for _, in.Payloads = range []string{auditreport.PayloadsPeriod, auditreport.PayloadsNone} {
					in.Format = auditreport.FormatPeriod3
					r, got, err := c.report(t.Context(), &in, nil)
					if err != nil {
						t.Fatalf("%s: %v", in.Payloads, err)
					}
					if diff := cmp.Diff([]any{whole.Heads, whole.Signers, whole.Drawn, whole.Access, whole.Stated}, []any{r.Heads, r.Signers, r.Drawn, r.Access, r.Stated}); diff != "" {
						t.Errorf("%s (-whole +part):\n%s", in.Payloads, diff)
					}
					if listed := cutPayloads(got); in.Payloads == auditreport.PayloadsNone && listed != "" {
						t.Errorf("a report without payloads lists %s", listed)
					}
					compare(t, want, got)
					c.checkPayloads(t, &in, r)
				}
			})
		}
	}
}

// cutPayloads removes the column of payloads, which a report with the whole chain lacks, and returns its cells.
func cutPayloads(report files) (cells string) {
	changes := report["population/changes.csv"]
	rows := must(csv.NewReader(changes).ReadAll())
	for i, row := range rows {
		rows[i] = row[:len(row)-1]
		if i > 0 {
			cells += row[len(row)-1]
		}
	}
	_ = csv.NewWriter(changes).WriteAll(rows) // a buffer can't fail
	return cells
}

func compare(t *testing.T, want, got files) {
	// A part has only the period's numbers of a queue.
	lines := func(b *bytes.Buffer) []string {
		return slices.DeleteFunc(strings.Split(b.String(), "\n"), func(l string) bool { return strings.Contains(l, "is a sample, but") })
	}
	for name := range want {
		if strings.HasSuffix(name, ".csv") && name != "population/queues.csv" {
			if diff := cmp.Diff(lines(want[name]), lines(got[name])); diff != "" {
				t.Errorf("%s (-whole +part):\n%s", name, diff)
			}
		} else if strings.HasSuffix(name, receipt.Suffix) && !slices.Equal(must(receipt.Parse(want[name].Bytes())).Proof, must(receipt.Parse(got[name].Bytes())).Proof) {
			t.Errorf("%s has another proof", name)
		}
	}
}

// checkPayloads looks for the payloads that a report must not have. In the shop's chain, all contain the same word.
func (c *recorded) checkPayloads(t *testing.T, in *auditreport.Input, r *auditreport.Report) {
	part, _, err := in.OpenPart()
	for rec, err := range must(part, err).Records(t.Context(), 0, 0) {
		allowed := in.Payloads == auditreport.PayloadsPeriod && r.First <= must(rec, err).Sequence && rec.Sequence <= r.Last
		if !allowed && bytes.Contains(slices.Concat(rec.Envelope, rec.Beside), []byte("private")) {
			t.Errorf("%s: the report has the payload of entry %d", in.Payloads, rec.Sequence)
		}
	}
}

// changing returns a forgery that changes or drops the records of the period.
func changing(change func(*chain.Record) (keep bool)) func(*Period) {
	return func(p *Period) {
		scan := p.src.Scan
		p.src.Scan = func(ctx context.Context, f chain.Filter, from, to uint64, page int) iter.Seq2[chain.Record, error] {
			return func(yield func(chain.Record, error) bool) {
				for r, err := range scan(ctx, f, from, to, page) {
					if change(&r) && !yield(r, err) {
						return
					}
				}
			}
		}
	}
}

// TestForged tries forgers who have the chain, prove every entry that they keep, and write all pages to fit.
func TestForged(t *testing.T) {
	c := load(t, shop)
	revoked := c.find(catalog.KindAuthRevoke, 0)
	redaction := c.find(chain.RedactKind, revoked)
	order := c.find("shop.order", redaction)
	erased, _ := c.entries[redaction].Redacts()
	dropping := func(seq uint64) func(*Period) { return func(p *Period) { delete(p.outside, seq) } }
	for name, test := range map[string]struct {
		first, last uint64
		forge       func(*Period)
		want        string
	}{
		"a revocation":                {order, order + 1, dropping(revoked), "an earlier change of rules or access is missing"},
		"an entry of the period":      {order - 1, order + 1, changing(func(r *chain.Record) bool { return r.Sequence != order }), fmt.Sprintf("entry %d: record: it was left out", order)},
		"the period's first entry":    {order, order + 1, changing(func(r *chain.Record) bool { return r.Sequence != order }), "it was left out"},
		"the period's last entry":     {order - 1, order, changing(func(r *chain.Record) bool { return r.Sequence != order }), "it was left out"},
		"the entry before the period": {order + 1, order + 2, dropping(order), "it was left out"},
		"the entry after the period":  {order - 1, order - 1, dropping(order), "it was left out"},
		"the chain's last entry":      {order, order, dropping(c.note.Checkpoint.Size - 1), "it was left out"},
		"the entry that was redacted": {redaction, redaction, dropping(erased), "it was left out"},
		"the redaction of a payload":  {erased, erased, dropping(redaction), "no entry redacts it"},
		"the sweeps": {c.find("log.line", 0), c.find("log.line", 0), func(p *Period) {
			maps.DeleteFunc(p.outside, func(_ uint64, a *act) bool { return a.Header.Kind == chain.ExpireKind })
		}, "no entry redacts it"},
		"a payload": {order, order, func(p *Period) {
			p.absent[order] = chain.Erasable{}
			changing(func(r *chain.Record) bool { r.Envelope = nil; return true })(p)
		}, "no entry redacts it"},
	} {
		if _, _, err := c.report(t.Context(), new(c.input(test.first, test.last, auditreport.PayloadsPeriod)), test.forge); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("without %s: got %v, want %q", name, err, test.want)
		}
	}

	// The pages must not promise other payloads than the entries have.
	in := c.input(order, order+1, auditreport.PayloadsNone)
	_, _, _ = c.report(t.Context(), &in, nil)
	in.Payloads = auditreport.PayloadsPeriod
	if _, err := auditreport.Write(t.Context(), in, make(files)); err == nil || !strings.Contains(err.Error(), "is withheld, but") {
		t.Errorf("with withheld payloads: %v", err)
	}
	_, _, _ = c.report(t.Context(), &in, nil)
	in.To = in.From.Add(1)
	if _, err := auditreport.Write(t.Context(), in, make(files)); err == nil || !strings.Contains(err.Error(), "is outside the period, but") {
		t.Errorf("with a later payload: %v", err)
	}

	// A forger who makes another tree, with another verdict.
	h := c.entries[order].Header
	h.Verdict = new(*h.Verdict)
	h.Verdict.Decision = chain.Permit + chain.Warn - h.Verdict.Decision
	c.entries = c.entries[:order+1]
	c.entries[order].Record.Header = must(h.MarshalBinary())
	c.grow(t, 0)
	if _, _, err := c.report(t.Context(), new(c.input(order, order, auditreport.PayloadsNone)), nil); err == nil || !strings.Contains(err.Error(), "does not follow from the policy") {
		t.Errorf("with another verdict: %v", err)
	}
}

// TestDroppedRecovery: a recovery may set the time back, so the period's bounds depend on all of them.
func TestDroppedRecovery(t *testing.T) {
	c := load(t, chains[1])
	recovery := c.find(catalog.KindChainRecover, 0)
	for _, seq := range []uint64{recovery - 1, recovery} {
		if _, _, err := c.report(t.Context(), new(c.input(9, 9, auditreport.PayloadsNone)), func(p *Period) { delete(p.outside, seq) }); err == nil {
			t.Errorf("the report verifies without entry %d", seq)
		}
	}
}

// TestExplanations checks what a report says about erased payloads, and about all that it can't prove.
func TestExplanations(t *testing.T) {
	c := load(t, shop)
	size, line := c.note.Checkpoint.Size, c.find("log.line", 0)
	for _, test := range []struct {
		first, last uint64
		payloads    string
		want        []string
	}{
		{0, size - 1, auditreport.PayloadsPeriod, []string{"0 withheld", "| `log.*` | 1m0s |", "| `log.*` | 1m10s |", "| `tool.run` | 1m0s |", "begins with the log's first entry"}},
		{line, size - 1, auditreport.PayloadsNone, []string{" 0 included", "the counts of earlier entries", "conditions on payloads", "with a withheld permit", "which proves that no earlier"}},
		{line, line, auditreport.PayloadsPeriod, []string{"no act after the report's last verdict"}},
	} {
		_, got, err := c.report(t.Context(), new(c.input(test.first, test.last, test.payloads)), nil)
		for _, want := range test.want {
			if page := must(got, err)["report.md"].String(); !strings.Contains(page, want) {
				t.Errorf("no %q in:\n%s", want, page)
			}
		}
	}
	_, got, err := c.report(t.Context(), new(c.input(0, size-1, auditreport.PayloadsNone)), nil)
	for _, name := range []string{"exceptions.csv", "population/rules.csv"} {
		if list := must(got, err)[name].String(); strings.Count(list, "erasure request 7") != 1 {
			t.Errorf("%s doesn't show the erasure as one item:\n%s", name, list)
		}
	}
	c = load(t, chains[1])
	last := c.note.Checkpoint.Size - 1
	if r, got, err := c.report(t.Context(), new(c.input(last, last, auditreport.PayloadsPeriod)), nil); must(r, err).Part.Complete || !strings.Contains(got["report.md"].String(), "are unproven") {
		t.Errorf("without a verdict: %s", r.Part.Acts)
	}
}

// TestWithheldPermit: without its deadline, a report can't say that a permit's outcome is overdue.
func TestWithheldPermit(t *testing.T) {
	c := load(t, shop)
	seq := uint64(slices.IndexFunc(c.entries, func(e chain.Entry) bool {
		return e.Header.Kind == catalog.KindGovernancePermit && verifier.Private(&e.Header)
	}))
	_, got, err := c.report(t.Context(), new(c.input(seq, seq, auditreport.PayloadsNone)), func(p *Period) {
		maps.DeleteFunc(p.outside, func(_ uint64, a *act) bool { return closes(&a.Header) == seq })
	})
	if page := must(got, err)["report.md"].String(); strings.Contains(page, "never reported") || !strings.Contains(page, fmt.Sprint(seq, " is overdue")) {
		t.Errorf("permit %d:\n%s", seq, page)
	}
}

// TestFollow: a trust file from before the keys were rotated verifies a report.
func TestFollow(t *testing.T) {
	c := load(t, shop)
	in, trust := c.input(20, 20, auditreport.PayloadsNone), must(checkpoint.ParsePolicy(must(os.ReadFile("testdata/trust.txt"))))
	if _, _, err := c.report(t.Context(), &in, nil); err != nil {
		t.Fatal(err)
	}
	f, err := checkpoints.NewHistory(func() (chain.Source, func(), error) {
		part, _, err := in.OpenPart()
		return part, func() {}, err
	}, c.note).Follow(t.Context(), trust, nil)
	if must(f, err).Signed != c.note.Checkpoint.Size || len(f.Changes) < 2 {
		t.Errorf("%d entries are signed, after the changes %v", f.Signed, f.Changes)
	}
}

// TestSpare: a report leaves out most sweeps and checkpoints.
func TestSpare(t *testing.T) {
	c := load(t, shop)
	in := c.input(20, 20, auditreport.PayloadsNone)
	p := must(Find(t.Context(), c.src, c.note, in.From, in.To))
	dropped := make(map[string]int)
	for _, e := range c.entries {
		if p.outside[e.Header.Sequence] == nil {
			dropped[e.Header.Kind]++
		}
	}
	if dropped[chain.ExpireKind] < 3 || dropped[catalog.KindChainCheckpoint] < 3 {
		t.Errorf("dropped only %v", dropped)
	}
}

// TestEveryAct makes the author of an act with a fold decide whether reports need it.
func TestEveryAct(t *testing.T) {
	asNeeded := []string{catalog.KindGovernancePermit, catalog.KindGovernanceWarn, catalog.KindGovernanceStart, catalog.KindGovernanceForgo, chain.RedactKind}
	skipped := []string{catalog.KindChainTallyBegin, catalog.KindChainTally} // the replay of a part doesn't fold these
	for _, a := range gates.Acts() {
		if gates.Folds(catalog.SystemWorkspace, a.Kind, gates.Basis{}) && !a.Bumps && !slices.Contains(slices.Concat(signerKinds, folded, asNeeded, skipped), a.Kind) {
			t.Errorf("%s changes the state: add it to the list folded", a.Kind)
		}
	}
}

// grown is a chain whose last event is repeated. It makes the entries as they are read.
type grown struct {
	entries []chain.Entry
	size    uint64
	tree    chain.Tree
}

func (g *grown) Size() uint64 { return g.size }

func (g *grown) Records(context.Context, uint64, uint64) iter.Seq2[chain.Record, error] {
	return func(yield func(chain.Record, error) bool) {
		var r chain.Record
		for h, seq := g.entries[len(g.entries)-1].Header, uint64(0); seq < g.size; seq++ {
			if seq < uint64(len(g.entries)) {
				r = g.entries[seq].Record
			} else {
				h.Previous, h.Sequence, h.Time, h.ID = chain.HeaderHash(r.Header), seq, h.Time+1, fmt.Sprint(seq)
				r.Sequence, r.Header = seq, must(h.MarshalBinary())
			}
			g.tree.Append(r.Header, nil)
			if !yield(r, nil) {
				return
			}
		}
	}
}

// grow adds entries, one per nanosecond. The signatures of the new checkpoint are those of the old one.
func (c *recorded) grow(t testing.TB, more uint64) {
	g := &grown{entries: c.entries, size: uint64(len(c.entries)) + more}
	c.index(t, g)
	c.note.Checkpoint.Size, c.note.Checkpoint.Root = g.size, g.tree.Root()
	_, signatures, _ := strings.Cut(string(c.note.Bytes()), "\n\n")
	c.note = must(checkpoint.ParseNote(fmt.Appendf(nil, "%s\n%d\n%s\n\n%s", c.note.Checkpoint.Origin, g.size, must(extract.Hashes{g.tree.Root()}.MarshalText()), signatures)))
}

// cost saves a period in the middle of a long chain. It returns a function that counts the entries and tiles read, and the bytes written.
func cost(t testing.TB, entries, period uint64) func() (read, written int) {
	c := load(t, chains[2])
	c.grow(t, entries)
	from, reads := time.Unix(0, c.entries[len(c.entries)-1].Header.Time+int64(entries/2)), 0
	scan, tile := c.src.Scan, c.src.ReadTile
	c.src.ReadTile = func(ctx context.Context, level int, index uint64, width int) ([]byte, error) {
		reads++
		return tile(ctx, level, index, width)
	}
	c.src.Scan = func(ctx context.Context, f chain.Filter, first, end uint64, page int) iter.Seq2[chain.Record, error] {
		if last := c.entries[len(c.entries)-1].Header; f.Kind == "" && f.TimeFrom > last.Time { // a node searches by halves
			first = max(first, last.Sequence+uint64(f.TimeFrom-last.Time))
		}
		if f.Verdict != 0 { // and has an index of verdicts
			end = min(end, uint64(len(c.entries)))
		}
		return func(yield func(chain.Record, error) bool) {
			for r, err := range scan(ctx, f, first, end, page) {
				reads++
				if !yield(r, err) {
					return
				}
			}
		}
	}
	return func() (int, int) {
		var out bytes.Buffer
		reads = 0
		err := must(Find(t.Context(), c.src, c.note, from, from.Add(time.Duration(period)))).Write(t.Context(), &out, &out, false, nil)
		return reads, must(&out, err).Len()
	}
}

// TestCost: a chain that is ten times as long adds only a few tiles and hashes.
func TestCost(t *testing.T) {
	read, written := cost(t, 1000, 100)()
	if r, w := cost(t, 10_000, 100)(); r > read+8 || w > written+2000 || read > 2*100+100 {
		t.Errorf("read %d entries and tiles, and wrote %d bytes; in the shorter chain, %d and %d", r, w, read, written)
	}
}

// TestFinishedPermits: the permits that were closed before the period need no scan of their own.
func TestFinishedPermits(t *testing.T) {
	c := load(t, shop)
	in, closed := c.input(c.note.Checkpoint.Size-1, c.note.Checkpoint.Size-1, ""), make(map[uint64]bool)
	for _, e := range c.entries {
		closed[closes(&e.Header)] = true
	}
	c.src.Scan = func(_ context.Context, f chain.Filter, from, to uint64, _ int) iter.Seq2[chain.Record, error] {
		if f.HasCause && closed[f.Cause] && to < c.note.Checkpoint.Size {
			t.Errorf("permit %d has its own scan", f.Cause)
		}
		return func(yield func(chain.Record, error) bool) {
			for _, e := range c.entries[from:to] {
				if f.Match(&e.Header) && !yield(e.Record, nil) {
					return
				}
			}
		}
	}
	must(Find(t.Context(), c.src, c.note, in.From, in.To))
}

// TestErasures: Await returns after an erasure's end, and a period doesn't read the redactions of other entries.
func TestErasures(t *testing.T) {
	ctx, c := t.Context(), clienttest.Start(t).Client()
	var events []chain.Event
	for i := range 1201 {
		events = append(events, chain.Event{Workspace: "default", Source: fmt.Sprint("s", min(i, 1)), ID: fmt.Sprint(i), Kind: "app.x", Payload: []byte("{}")})
	}
	first := c.AppendBatch(ctx, events)[0].Ack.Sequence
	for _, i := range []uint64{1, 0} {
		erasure := must(c.Erase(ctx, api.ErasureRequest{Selection: api.Selection(chain.Filter{Source: fmt.Sprint("s", i)}, 0, 0), Reason: "asked"}))
		var awaited []uint64
		err := Await(ctx, c.Reader, first+i, func(seq uint64) { awaited = append(awaited, seq) })
		last := must(c.Get(ctx, must(c.Head(ctx)).Size-1))
		if err != nil || !slices.Equal(awaited, []uint64{erasure.Sequence}) || last.Sequence <= erasure.Sequence+1200*i {
			t.Fatalf("awaited %v for erasure %d, up to entry %d: %v", awaited, erasure.Sequence, last.Sequence, err)
		}
	}
	src, reads := OfNode(c.Reader, verifier.Chain{}), 0
	scan := src.Scan
	src.Scan = func(ctx context.Context, f chain.Filter, from, to uint64, page int) iter.Seq2[chain.Record, error] {
		return func(yield func(chain.Record, error) bool) {
			scan(ctx, f, from, to, page)(func(r chain.Record, err error) bool { reads++; return yield(r, err) })
		}
	}
	at := time.Unix(0, must(c.Get(ctx, first)).Header.Time)
	note := &checkpoint.Note{Checkpoint: checkpoint.Checkpoint{Size: must(c.Head(ctx)).Size}}
	must(Find(ctx, src, note, at, at.Add(1)))
	if reads > 200 {
		t.Errorf("read %d entries for a period of one", reads)
	}
}

func BenchmarkPeriod(b *testing.B) {
	for _, entries := range []uint64{100_000, 1_000_000} {
		b.Run(fmt.Sprint(entries), func(b *testing.B) {
			save := cost(b, entries, 10_000)
			for b.Loop() {
				read, written := save()
				b.ReportMetric(float64(read), "reads")
				b.ReportMetric(float64(written), "bytes")
			}
		})
	}
}
