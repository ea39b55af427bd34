//level:full

package auditreport_test

import (
	"bytes"

	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/export"
	"github.com/exonode/exonode/chain/receipt"
	"github.com/exonode/exonode/cmd/exonode/audit/auditreport"
)

var update = flag.Bool("update", false, "write the expected reports anew")

// memory is a report in memory.
type memory fstest.MapFS

// Create implements evidence.Output.
func (m memory) Create(name string) (io.WriteCloser, error) {
	m[name] = &fstest.MapFile{Mode: 0o600}
	return &memoryFile{file: m[name]}, nil
}

type memoryFile struct {
	bytes.Buffer
	file *fstest.MapFile
}

// Close implements io.Closer.
func (f *memoryFile) Close() error {
	f.file.Data = f.Bytes()
	return nil
}

func day(s string) time.Time {
	t, err := time.Parse(time.DateOnly, s)
	if err != nil {
		panic(err)
	}
	return t
}

func read(t *testing.T, elements ...string) []byte {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(elements...))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// recorded is the input for a report about a chain in testdata.
func recorded(t *testing.T, name string) auditreport.Input {
	t.Helper()
	note, err := checkpoint.ParseNote(read(t, "testdata", name, "checkpoint.txt"))
	if err != nil {
		t.Fatal(err)
	}
	in := of(read(t, "testdata", name, "chain.bin"))
	in.Checkpoint = note
	return in
}

// of is the input for a report about an export.
func of(file []byte) auditreport.Input {
	return auditreport.Input{
		Parameters: auditreport.Parameters{Format: auditreport.Format2, From: day("2026-01-01"), To: day("2028-01-01"), Sample: 4, Word: "Lisbon"},
		Open: func() (*export.Reader, io.Closer, error) {
			r, err := export.NewReader(bytes.NewReader(file))
			return r, io.NopCloser(nil), err
		},
	}
}

func write(t *testing.T, in auditreport.Input) (*auditreport.Report, memory) {
	t.Helper()
	out := make(memory)
	r, err := auditreport.Write(t.Context(), in, out)
	if err != nil {
		t.Fatal(err)
	}
	return r, out
}

// TestReport compares reports with the expected ones in testdata.
func TestReport(t *testing.T) {
	for _, name := range []string{"city", "alone", "teams"} {
		t.Run(name, func(t *testing.T) {
			r, got := write(t, recorded(t, name))
			sample := r.Drawn[0].Samples[0].Folder // one is enough to read
			dir := filepath.Join("testdata", name, "report")
			if *update {
				if err := os.RemoveAll(dir); err != nil {
					t.Fatal(err)
				}
			}
			for file, f := range got {
				if strings.HasPrefix(file, "verify/") || strings.HasPrefix(file, "samples/") && file != sample+"/sample.md" {
					continue
				}
				path := filepath.Join(dir, file) + ".want" // its links lead to files that aren't there
				if *update {
					if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, f.Data, 0o644)); err != nil {
						t.Fatal(err)
					}
				}
				if diff := cmp.Diff(string(read(t, path)), string(f.Data)); diff != "" {
					t.Errorf("%s (-want +got):\n%s", file, diff)
				}
			}
		})
	}
}

// TestSameBytes: the form of the export, and how often it is read, change nothing.
func TestSameBytes(t *testing.T) {
	in := recorded(t, "city")
	_, want := write(t, in)
	r, _, err := in.Open()
	if err != nil {
		t.Fatal(err)
	}
	var lines bytes.Buffer
	w, err := export.NewWriter(&lines, export.JSONLines, r.Info())
	if err != nil {
		t.Fatal(err)
	}
	for rec, err := range r.Records(t.Context(), 0, r.Size()) {
		if err := errors.Join(err, w.Write(&rec)); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	again := of(lines.Bytes())
	again.Checkpoint = in.Checkpoint
	again.From = again.From.In(time.FixedZone("", 3600))
	if _, got := write(t, again); !cmp.Equal(want, got) {
		t.Error("the same chain gives another report")
	}
}

// TestPeriods: wherever a period ends, the next one goes on without a gap.
func TestPeriods(t *testing.T) {
	in := recorded(t, "city")
	r, _, err := in.Open()
	if err != nil {
		t.Fatal(err)
	}
	var times []time.Time
	for rec, err := range r.Records(t.Context(), 0, r.Size()) {
		h, decoded := chain.DecodeHeader(rec.Header)
		if err := errors.Join(err, decoded); err != nil {
			t.Fatal(err)
		}
		times = append(times, time.Unix(0, h.Time))
	}
	whole, _ := write(t, in)
	stride := 7
	if testing.Short() {
		stride *= 4
	}
	for seq := 5; seq < len(times); seq += stride {
		for _, cut := range []time.Time{times[seq], times[seq].Add(-1)} {
			first, second := in, in
			first.To, second.From = cut, cut
			a, _ := write(t, first)
			b, _ := write(t, second)
			if a.Last+1 != b.First || a.Count()+b.Count() != whole.Count() || a.Heads[1].Root != b.Heads[0].Root {
				t.Fatalf("cut at entry %d: entries %d to %d, then %d to %d", seq, a.First, a.Last, b.First, b.Last)
			}
			if n := a.Changes() + b.Changes(); n != whole.Changes() {
				t.Errorf("cut at entry %d: %d changes, want %d", seq, n, whole.Changes())
			}
		}
	}
}

// TestRefused: what can't be reported on is refused with its reason.
func TestRefused(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*auditreport.Input)
		want   error
	}{
		"wrong order":      {func(in *auditreport.Input) { in.From, in.To = in.To, in.From }, auditreport.ErrParameters},
		"no time":          {func(in *auditreport.Input) { in.To = in.From }, auditreport.ErrParameters},
		"no word":          {func(in *auditreport.Input) { in.Word = "" }, auditreport.ErrParameters},
		"a quoted word":    {func(in *auditreport.Input) { in.Word = "'; ls" }, auditreport.ErrParameters},
		"a later format":   {func(in *auditreport.Input) { in.Format = "exonode-audit-report/99" }, auditreport.ErrParameters},
		"before the chain": {func(in *auditreport.Input) { in.To = day("2026-01-02") }, auditreport.ErrEmpty},
		"after the chain":  {func(in *auditreport.Input) { in.From = day("2027-12-31") }, auditreport.ErrEmpty},
		"another chain's checkpoint": {func(in *auditreport.Input) {
			in.Checkpoint = recorded(t, "alone").Checkpoint
		}, auditreport.ErrCheckpoint},
		"another root": {func(in *auditreport.Input) {
			note := *in.Checkpoint
			note.Checkpoint.Root[0]++
			in.Checkpoint = &note
		}, auditreport.ErrCheckpoint},
	} {
		in := recorded(t, "city")
		test.change(&in)
		if _, err := auditreport.Write(t.Context(), in, make(memory)); !errors.Is(err, test.want) {
			t.Errorf("%s: got %v, want %v", name, err, test.want)
		}
	}
}

// TestTampering: whatever is changed in a report is named.
func TestTampering(t *testing.T) {
	in := recorded(t, "city")
	_, report := write(t, in)
	changes, access := "population/changes.csv", "population/access.csv"
	receipts := slices.DeleteFunc(slices.Sorted(names(report)), func(s string) bool { return !strings.HasSuffix(s, ".tlog-proof") })
	first, second := receipts[0], receipts[1]
	edit := func(file string, change func(lines []string) []string) func(memory) {
		return func(m memory) {
			lines := strings.SplitAfter(string(m[file].Data), "\n")
			m[file] = &fstest.MapFile{Data: []byte(strings.Join(change(lines), ""))}
		}
	}
	for name, test := range map[string]struct {
		change func(memory)
		want   []string
	}{
		"nothing": {func(memory) {}, nil},
		"a digit": {edit(changes, func(l []string) []string {
			l[2] = strings.Replace(l[2], "submitter", "submitted", 1)
			return l
		}), []string{changes + ", line 3: requested_by is “submitted”, but the log says “submitter”"}},
		"a dropped line":    {edit(changes, func(l []string) []string { return slices.Delete(l, 2, 3) }), []string{changes + ", line 3: the line “", "is missing"}},
		"the last line":     {edit(access, func(l []string) []string { return l[:len(l)-2] }), []string{fmt.Sprintf("%s, line %d: the line “", access, bytes.Count(report[access].Data, []byte("\n"))), "is missing"}},
		"an added line":     {edit(changes, func(l []string) []string { return slices.Insert(l, 3, "34,x\n") }), []string{changes + ", line 4: the line “34,x” was added"}},
		"a line at the end": {edit(changes, func(l []string) []string { return append(l, "99,x") }), []string{"the line “99,x” was added"}},
		"saved by a spreadsheet": {func(m memory) {
			text := strings.ReplaceAll(string(m[changes].Data), ",", ";")
			m[changes] = &fstest.MapFile{Data: []byte("\ufeff" + strings.ReplaceAll(text, "\n", "\r\n"))}
		}, []string{changes + ": a spreadsheet or another program has saved the file again"}},
		"a date in a spreadsheet": {func(m memory) {
			text := strings.Replace(string(m[changes].Data), "2026-12-24T", "24.12.2026 ", 1)
			m[changes] = &fstest.MapFile{Data: []byte(strings.ReplaceAll(text, "\n", "\r\n"))}
		}, []string{changes + ": a spreadsheet or another program has saved the file again", changes + ", line 2: time is “24.12.2026 "}},
		"a byte order mark": {func(m memory) {
			m[changes] = &fstest.MapFile{Data: append([]byte("\ufeff"), m[changes].Data...)}
		}, []string{changes + ": its lines are the same, but in another order or encoding"}},
		"another order": {edit(changes, func(l []string) []string { l[1], l[2] = l[2], l[1]; return l }), []string{changes + ": its lines are the same, but in another order or encoding"}},
		"a swapped sample": {func(m memory) { m[first], m[second] = m[second], m[first] }, []string{
			first + ": the file has the contents that belong to " + second, second + ": the file has the contents that belong to " + first,
		}},
		"a missing file":  {func(m memory) { delete(m, first) }, []string{first + ": the file is missing"}},
		"an added file":   {func(m memory) { m["notes.txt"] = &fstest.MapFile{} }, []string{"notes.txt: the file does not belong to the report"}},
		"a verdict":       {edit("report.md", func(l []string) []string { l[2] = strings.ToUpper(l[2]); return l }), []string{"report.md, line 3: it says “"}},
		"no file is left": {func(m memory) { clear(m) }, []string{"report.md: the file is missing", changes + ": the file is missing"}},
	} {
		t.Run(name, func(t *testing.T) {
			altered := make(memory)
			for k, v := range report {
				altered[k] = v
			}
			test.change(altered)
			c := auditreport.NewComparison(fstest.MapFS(altered))
			if _, err := auditreport.Write(t.Context(), in, c); err != nil {
				t.Fatal(err)
			}
			found, err := c.Differences()
			if err != nil {
				t.Fatal(err)
			}
			var text strings.Builder
			for i := range found {
				text.WriteString(found[i].String() + "\n")
			}
			for _, want := range test.want {
				if !strings.Contains(text.String(), want) {
					t.Errorf("no %q in:\n%s", want, &text)
				}
			}
			if test.want == nil && len(found) > 0 || len(test.want) > 0 && name != "no file is left" && len(found) > 2 {
				t.Errorf("found %d differences:\n%s", len(found), &text)
			}
		})
	}
}

func names(m memory) func(func(string) bool) {
	return func(yield func(string) bool) {
		_ = fs.WalkDir(fstest.MapFS(m), ".", func(name string, d fs.DirEntry, err error) error {
			if err == nil && !d.IsDir() && !yield(name) {
				return fs.SkipAll
			}
			return err
		})
	}
}

// TestReceipts: each sample's receipts verify against the cluster's policy, without the report.
func TestReceipts(t *testing.T) {
	policy, err := checkpoint.ParsePolicy(read(t, "testdata", "city", "policy.txt"))
	if err != nil {
		t.Fatal(err)
	}
	_, report := write(t, recorded(t, "city"))
	checked := 0
	for name := range names(report) {
		if !strings.HasSuffix(name, receipt.Suffix) {
			continue
		}
		r, err := receipt.Parse(report[name].Data)
		if err == nil {
			_, err = r.Verify(policy)
		}
		if err != nil || !strings.HasSuffix(name, fmt.Sprintf("/%d%s", r.Index, receipt.Suffix)) {
			t.Errorf("%s: %v", name, err)
		}
		checked++
	}
	if checked < 10 {
		t.Errorf("only %d receipts", checked)
	}
}
