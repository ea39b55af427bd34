package backup_test

import (
	"bytes"
	"encoding/base64"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/backup"
	"github.com/exonode/exonode/chain/checkpoint"
)

var update = flag.Bool("update", false, "write the golden file anew")

// history is a chain of eight entries. The last one redacts entry 2, which still has its payload.
type history struct {
	t       testing.TB
	id      chain.ID
	records []chain.Record
}

func newHistory(t testing.TB, id byte, payload string) *history {
	h := &history{t: t, id: chain.ID{id}}
	var head chain.Head
	for i := range 8 {
		e := chain.Event{Workspace: "default", Source: "test", ID: fmt.Sprint(i), Kind: "test.event", ContentType: "text/plain", Payload: []byte(payload)}
		switch i {
		case 0:
			e = chain.Event{Workspace: "system", Source: "exonode:genesis", ID: "g", Kind: "chain.genesis", Payload: []byte("{}")}
		case 7:
			e = chain.Event{Workspace: "system", Source: "exonode:node", ID: "r", Kind: "chain.redact", Payload: []byte(`{"target_seq":2}`)}
		}
		e.SetDefaults()
		s, err := chain.Seal(&chain.SealInput{ChainID: h.id, Prev: head, Stamp: 1_790_000_000e9, Event: &e, Principal: "local", Salt: [32]byte{byte(i)}, SealingNode: "n1"})
		must(t, err)
		head, h.records = s.Head, append(h.records, s.Record)
	}
	return h
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// note returns a checkpoint of the first entries. Its signature is a placeholder.
func (h *history) note(size uint64) *checkpoint.Note {
	var tree chain.Tree
	for _, r := range h.records[:size] {
		tree.Append(r.Header, nil)
	}
	root := tree.Root()
	note, err := checkpoint.ParseNote(fmt.Appendf(nil, "log/0\n%d\n%s\n\n— log/0 AAAAAAAA\n", size, base64.StdEncoding.EncodeToString(root[:])))
	must(h.t, err)
	return note
}

// part returns a part that begins at an entry, with one section for each end.
func (h *history) part(from uint64, ends ...uint64) []byte {
	start := chain.Start{ChainID: h.id}
	if from > 0 {
		s, err := open(h.t, h.part(0, from))
		must(h.t, err)
		start = s.End
	}
	var out bytes.Buffer
	w, err := backup.NewWriter(&out, start)
	must(h.t, err)
	for _, to := range ends {
		must(h.t, w.Section(to, h.note(to)))
		for ; from < to; from++ {
			e, err := h.records[from].Decode()
			must(h.t, err)
			must(h.t, w.Write(&e))
		}
	}
	must(h.t, w.Close())
	return out.Bytes()
}

func open(t testing.TB, contents ...[]byte) (*backup.Series, error) {
	return backup.Scan(t.Context(), filesOf(contents...), func(*chain.Record) {})
}

func filesOf(contents ...[]byte) (files []backup.File) {
	for i, b := range contents {
		files = append(files, backup.File{Name: fmt.Sprint("file", i), Open: func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(b)), nil }})
	}
	return files
}

func TestSeries(t *testing.T) {
	h := newHistory(t, 1, "a")
	for name, files := range map[string][][]byte{
		"one part":      {h.part(0, 8)},
		"two sections":  {h.part(0, 3, 8)},
		"three parts":   {h.part(0, 3), h.part(3, 5), h.part(5, 8)},
		"an empty part": {h.part(0, 3), h.part(3, 3), h.part(3, 8)},
		"concatenated":  {append(h.part(0, 3), h.part(3, 8)...)},
		"large entries": {newHistory(t, 1, strings.Repeat("x", 300<<10)).part(0, 8)},
	} {
		s, err := open(t, files...)
		must(t, err)
		report, err := chain.Verify(t.Context(), s, chain.VerifyOptions{Head: &s.End.Head, Root: &s.Checkpoint.Checkpoint.Root})
		if err != nil || report.Entries != 8 || report.Redacted != 1 {
			t.Errorf("%s: %d entries, %d redacted, %v; want 8 and 1", name, report.Entries, report.Redacted, err)
		}
	}
}

func TestNotOneSeries(t *testing.T) {
	h := newHistory(t, 1, "a")
	for want, second := range map[string][]byte{
		"entries 3 to 4 are missing": h.part(5, 8),
		"begins at entry 2":          h.part(2, 8),
		"begins at entry 0":          h.part(0, 3),
		"belongs to chain":           newHistory(t, 2, "a").part(3, 8),
		"another history":            newHistory(t, 1, "b").part(3, 8),
	} {
		_, err := open(t, h.part(0, 3), second)
		if !errors.Is(err, backup.ErrSeries) || !strings.HasPrefix(err.Error(), "file1: ") || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error about file1 with %q", err, want)
		}
	}
}

// TestEveryByte changes each byte, and cuts the file off before it. The error must name the place.
func TestEveryByte(t *testing.T) {
	step := 1
	if testing.Short() {
		step = 13
	}
	good := newHistory(t, 1, "a").part(0, 3, 8)
	for i := 0; i < len(good); i += step {
		changed := slices.Clone(good)
		changed[i] ^= 1 << (i % 8)
		for n, b := range [][]byte{changed, good[:i]} {
			_, err := open(t, b)
			if d, ok := errors.AsType[*backup.DamageError](err); !ok || d.From > int64(i) || d.To < int64(i) || !strings.HasPrefix(err.Error(), "file0: ") {
				t.Fatalf("byte %d, change %d: %v", i, n, err)
			}
		}
	}
	for _, more := range []string{"\n", "wrote standard output: entries 0 to 7, verified\n"} {
		_, err := open(t, slices.Concat(good, []byte(more)))
		if d, ok := errors.AsType[*backup.DamageError](err); !ok || d.From != int64(len(good)) || !strings.Contains(err.Error(), "follow the end") {
			t.Errorf("%q after the end: %v", more, err)
		}
	}
}

// TestDamageNamesEntry changes a byte in each part of each entry, and in the checkpoint.
func TestDamageNamesEntry(t *testing.T) {
	for _, payload := range []string{"a", strings.Repeat("x", 300<<10)} {
		h := newHistory(t, 1, payload)
		good := h.part(0, 3, 8)
		check := func(at int, want string) {
			t.Helper()
			changed := slices.Clone(good)
			changed[at]++
			if _, err := open(t, changed); err == nil || !strings.HasPrefix(err.Error(), want) {
				t.Errorf("byte %d: %v, want %q", at, err, want)
			}
		}
		for i, r := range h.records {
			at := bytes.Index(good, r.Header)
			for _, offset := range []int{0, len(r.Header) - 1, len(r.Header) + len(r.Envelope)} {
				check(at+offset, fmt.Sprintf("file0: at entry %d: bytes ", i))
			}
		}
		check(bytes.Index(good, h.note(3).Bytes()), "file0: after entry 2: bytes ")
	}
}

func TestEnd(t *testing.T) {
	h := newHistory(t, 1, "a")
	for want, files := range map[string][]backup.File{
		"<nil>":                      filesOf(h.part(6, 8), h.part(0, 2, 3), h.part(3, 6), h.part(3, 3)),
		"entries 0 to 2 are missing": filesOf(h.part(3, 5), h.part(5, 8)),
		"entries 3 to 4 are missing": filesOf(h.part(0, 3), h.part(5, 6), h.part(6, 8)),
		"begins at entry 0":          filesOf(h.part(0, 3), h.part(0, 3), h.part(3, 8)),
		"belongs to chain":           filesOf(newHistory(t, 2, "a").part(0, 3), h.part(3, 8)),
		"cut off":                    filesOf(nil, h.part(3, 8)),
	} {
		end, err := backup.ScanEnd(t.Context(), files, func(*chain.Record) {})
		if !strings.Contains(fmt.Sprint(err), want) || err == nil && end.Head.Size != 8 {
			t.Errorf("%d entries, %v; want %s", end.Head.Size, err, want)
		}
	}
}

func TestWrongCheckpoint(t *testing.T) {
	h := newHistory(t, 1, "a")
	w, err := backup.NewWriter(io.Discard, chain.Start{ChainID: h.id})
	must(t, err)
	must(t, w.Section(1, newHistory(t, 2, "a").note(1)))
	e, err := h.records[0].Decode()
	must(t, err)
	must(t, w.Write(&e))
	if err := w.Close(); err == nil {
		t.Error("a checkpoint of another chain was written")
	}
}

func TestGolden(t *testing.T) {
	const path = "testdata/two-sections.backup"
	got := newHistory(t, 1, "a").part(0, 3, 8)
	if *update {
		must(t, os.WriteFile(path, got, 0o644))
	}
	want, err := os.ReadFile(path)
	must(t, err)
	if !bytes.Equal(got, want) {
		t.Errorf("the bytes differ from %s", path)
	}
}

func FuzzOpen(f *testing.F) {
	f.Add(newHistory(f, 1, "a").part(0, 3, 8))
	f.Fuzz(func(t *testing.T, b []byte) {
		if _, err := open(t, b); err != nil && !errors.Is(err, backup.ErrDamaged) && !errors.Is(err, backup.ErrSeries) {
			t.Errorf("unexpected error: %v", err)
		}
	})
}
