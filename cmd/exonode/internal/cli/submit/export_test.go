package submit

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"golang.org/x/text/encoding/unicode"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

func released(t *testing.T, name string) []byte {
	t.Helper()
	content, err := os.ReadFile(filepath.Join("../../../testdata/released", name))
	if err != nil {
		t.Fatal(err)
	}
	return content
}

// entriesOf reads a file as a pipe gives it.
func entriesOf(t *testing.T, content []byte) (entries []*chain.Entry, _ error) {
	t.Helper()
	in := &eventInput{countingReader: countingReader{r: iotest.HalfReader(bytes.NewReader(content))}, size: -1}
	form := in.detectExport()
	if form == noExport {
		t.Fatalf("no export begins with %.60q", content)
	}
	file, err := openExport(t.Context(), form, in)
	if err != nil {
		return nil, err
	}
	for e, err := range file.entries {
		if err != nil {
			return nil, err
		}
		entries = append(entries, e)
	}
	return entries, nil
}

func compressed(content []byte) []byte {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, _ = w.Write(content) // a buffer can't fail
	_ = w.Close()
	return out.Bytes()
}

func TestSavedExports(t *testing.T) {
	for _, name := range []string{"51b0d3d/chain.jsonl", "4c3aa112/first.jsonl"} {
		plain := released(t, name)
		want, err := entriesOf(t, plain)
		if err != nil || len(want) == 0 {
			t.Fatalf("%s: %d entries, %v", name, len(want), err)
		}
		endings := func(with string) []byte { return bytes.ReplaceAll(plain, []byte("\n"), []byte(with)) }
		powerShell, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().Bytes(endings("\r\n"))
		for variant, content := range map[string][]byte{
			"byte order mark": append([]byte("\ufeff"), plain...),
			"CRLF":            endings("\r\n"),
			"CR":              endings("\r"),
			"blanks":          append([]byte("\n \n"), endings(" \n\n\t")...),
			"no last ending":  bytes.TrimSpace(plain),
			"UTF-16":          powerShell,
			"gzip":            compressed(powerShell),
		} {
			got, err := entriesOf(t, content)
			same := slices.EqualFunc(got, want, func(a, b *chain.Entry) bool { return a.Hash == b.Hash })
			if err != nil || !same {
				t.Errorf("%s with %s: %d entries, want %d: %v", name, variant, len(got), len(want), err)
			}
		}
	}
}

func TestDamagedExports(t *testing.T) {
	text := released(t, "51b0d3d/chain.jsonl")
	binary := released(t, "51b0d3d/chain.bin")
	chosen := released(t, "4c3aa112/first.jsonl")
	entries, err := entriesOf(t, binary)
	if err != nil {
		t.Fatal(err)
	}
	edited := func(part []byte) []byte {
		content := bytes.Clone(binary)
		content[bytes.Index(content, part)] ^= 1
		return content
	}
	withoutLine := func(content []byte, i int) []byte {
		return bytes.Join(slices.Delete(bytes.SplitAfter(content, []byte("\n")), i, i+1), nil)
	}
	otherID := func(e *chain.Entry) []byte {
		return edited(e.Record.Header[bytes.Index(e.Record.Header, []byte(e.Header.ID)):])
	}
	var indented bytes.Buffer
	first, rest, _ := bytes.Cut(text, []byte("\n"))
	_ = json.Indent(&indented, first, "", "  ")
	for name, c := range map[string]struct {
		content []byte
		want    string
	}{
		"cut in a line":    {text[:len(text)/2], "ends early"},
		"no trailer":       {withoutLine(text, 95), "ends early"},
		"cut frame":        {binary[:len(binary)/2], "ends early"},
		"cut gzip":         {compressed(text)[:9000], "ends early"},
		"cut extract":      {chosen[:len(chosen)/2], "cut off"},
		"removed entry":    {withoutLine(text, 50), "entry 49: .*entry 50 is in its place"},
		"removed from one": {withoutLine(chosen, 5), "a line was removed"},
		"edited view":      {bytes.Replace(text, []byte(`"kind":"fix.order"`), []byte(`"kind":"fix.other"`), 1), "the line was edited"},
		"edited payload":   {edited(entries[76].Envelope.Payload), `entry \d+: envelope: `},
		"edited header":    {otherID(entries[76]), "entry 77 doesn't link"},
		"edited last":      {otherID(entries[93]), "the last entry or a hash was altered"},
		"two exports":      {slices.Concat(text, text), "data after the trailer"},
		"indented":         {slices.Concat(indented.Bytes(), []byte("\n"), rest), "damaged, or not an export"},
		"later version":    {bytes.Replace(text, []byte("export/1"), []byte("export/9"), 1), `format is "exonode-export/9"`},
	} {
		if _, err := entriesOf(t, c.content); err == nil || !regexp.MustCompile(c.want).MatchString(err.Error()) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}

// TestOtherInputIsNoExport also checks that the decision doesn't wait for a second line.
func TestOtherInputIsNoExport(t *testing.T) {
	for _, line := range []string{"{}", `{"kind":"a.b"}`, `{"format":"csv"}`, `{"data":{"format":"exonode-export/1"}}`, "exonode-backup/1"} {
		silent := readerFunc(func([]byte) (int, error) {
			t.Errorf("%s: read beyond the line", line)
			return 0, io.EOF
		})
		if form := formOf(io.MultiReader(strings.NewReader(line+"\n"), silent)); form != noExport {
			t.Errorf("%s counts as %s", line, form)
		}
	}
}

func act(seq uint64, kind, principal, payload string) *chain.Entry {
	h := chain.Header{Sequence: seq, Workspace: catalog.SystemWorkspace, Kind: kind, Principal: principal}
	return &chain.Entry{Header: h, Envelope: &chain.Envelope{Payload: []byte(payload)}}
}

// TestRemovedPayloads checks events whose payloads were exported before a later entry removed them, and the reverse.
func TestRemovedPayloads(t *testing.T) {
	entries, err := entriesOf(t, released(t, "51b0d3d/chain.bin"))
	if err != nil {
		t.Fatal(err)
	}
	present := entries[76]
	absent := *present
	absent.Envelope = nil
	erase := act(100, catalog.KindChainErase, "op", `{"entries":"76"}`)
	sweep := &chain.Sweep{Size: 90, Clock: present.Header.Time + 2, Rules: []chain.Cutoff{{What: "*", Before: present.Header.Time + 1}}}
	for name, c := range map[string]struct {
		event *chain.Entry
		later []*chain.Entry
		want  omission
	}{
		"kept":          {present, nil, notOmitted},
		"redacted":      {present, []*chain.Entry{act(100, catalog.KindChainRedact, "op", `{"target_seq":76}`)}, omitErased},
		"being erased":  {present, []*chain.Entry{erase}, omitErased},
		"held":          {present, []*chain.Entry{erase, act(101, catalog.KindChainEraseEnd, "node:n", `{"erasure":100}`)}, notOmitted},
		"swept":         {present, []*chain.Entry{act(100, catalog.KindChainExpire, "node:n", string(sweep.Encode()))}, omitExpired},
		"lost":          {&absent, []*chain.Entry{act(100, catalog.KindChainLoss, "op", `{"ranges":[{"first":76,"last":76,"headers":false}]}`)}, omitLost},
		"simply absent": {&absent, nil, omitMissing},
	} {
		plan := newExportPlan()
		for _, e := range c.later {
			if err := plan.learn(e); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
		}
		got := plan.omission(c.event)
		report := newExportReport()
		report.leaveOut(&c.event.Header, got)
		if fails := report.missingError() != nil; got != c.want || fails != (c.want == omitMissing) {
			t.Errorf("%s: left out as %q, want %q; %v", name, got, c.want, report.missingError())
		}
	}
	if got := (&exportPlan{extract: true}).omission(&absent); got != omitAbsent {
		t.Errorf("an extract's absent payload is left out as %q", got)
	}
}

// TestActsToRepeat checks every act. One that only callers write is reported, unless the cluster's chain has it too.
func TestActsToRepeat(t *testing.T) {
	plan := newExportPlan()
	plan.shared = 10
	var toRepeat []string
	for _, a := range gates.Acts() {
		got := plan.omission(act(10, a.Kind, "op", "{}"))
		if got == omitAct {
			toRepeat = append(toRepeat, a.Kind)
		}
		if got == notOmitted || a.By == gates.Caller && got == omitSystem {
			t.Errorf("%s is left out as %q", a.Kind, got)
		}
		if plan.omission(act(9, a.Kind, "op", "{}")) == omitAct || plan.omission(act(10, a.Kind, "node:n", "{}")) == omitAct {
			t.Errorf("%s must be repeated, although the chain has it, or a node wrote it", a.Kind)
		}
	}
	for _, kind := range []string{catalog.KindAuthGrant, catalog.KindChainHold, catalog.KindChainErase, catalog.KindGovernanceAmend} {
		if !slices.Contains(toRepeat, kind) {
			t.Errorf("%s isn't among the acts to repeat: %v", kind, toRepeat)
		}
	}
}
