package auditreport_test

import (
	"bytes"
	"compress/gzip"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/exonode/exonode/cmd/exonode/audit/auditreport"
	"github.com/exonode/exonode/internal/text/wording"
)

// TestTextInAllFiles: the recorded chain has formulas, Markdown, HTML and hidden characters in each field that
// users write. In every file of its report, they are only text.
func TestTextInAllFiles(t *testing.T) {
	in := recorded(t, "teams")
	in.Sample, in.Word = auditreport.MaxSample, "[link](x) `<b>` HYPERLINK"
	_, report := write(t, in)
	fileName := regexp.MustCompile(`^[a-z]+(/entry-\d+)?(/[a-z]+|/\d+)?\.(csv|md|json|txt|tlog-proof)$`)
	formula := regexp.MustCompile(`(?m)(^|[,;\t])[" ]*[=+@-]`)
	tested := make(map[string]int)
	for name := range names(report) {
		text := string(report[name].Data)
		if !fileName.MatchString(name) {
			t.Errorf("the report has a file %q", name)
		}
		for line := range strings.SplitSeq(text, "\n") {
			if wording.Visible(line) != line {
				t.Errorf("%s has hidden characters: %q", name, line)
			}
		}
		if strings.Contains(text, "HYPERLINK") {
			tested[path.Ext(name)]++
		}
		switch path.Ext(name) {
		case ".csv":
			lines, err := csv.NewReader(strings.NewReader(text)).ReadAll()
			if err != nil || len(lines) != strings.Count(text, "\n") || formula.MatchString(text) {
				t.Errorf("%s has a formula (%q), or a row that isn't one line: %v", name, formula.FindString(text), err)
			}
		case ".json":
			if !json.Valid([]byte(text)) {
				t.Errorf("%s is not JSON", name)
			}
		case ".md":
			checkMarkdown(t, name, text)
		}
	}
	if tested[".csv"] < 8 || tested[".md"] < 8 || tested[".json"] < 2 {
		t.Errorf("the text reached only these files: %v", tested)
	}
}

// checkMarkdown checks that the recorded text is only in code, and leaves each table its columns.
func checkMarkdown(t *testing.T, name, text string) {
	t.Helper()
	text = regexp.MustCompile("(?s)\n````json\n.*?\n````\n|\n```sh\n.*?\n```\n").ReplaceAllString(text, "\n")
	escaped, span := regexp.MustCompile(`\\.`), regexp.MustCompile("``.+?``|`[^`]+`")
	columns := 0
	for line := range strings.SplitSeq(text, "\n") {
		bars := strings.Count(escaped.ReplaceAllString(line, ""), "|")
		if columns > 0 && bars > 0 && bars != columns {
			t.Errorf("%s: a row has other columns than its table: %s", name, line)
		}
		columns = bars
		for _, sign := range []string{"HYPERLINK", "[link]", "<b>", "# heading", "`"} {
			if strings.Contains(span.ReplaceAllString(line, ""), sign) {
				t.Errorf("%s has %s outside code: %s", name, sign, line)
			}
		}
	}
}

// verify verifies the report in a directory, and returns the differences or the error as text.
func verify(t *testing.T, dir fs.FS) string {
	t.Helper()
	in, err := auditreport.Load(dir)
	if err != nil {
		return err.Error()
	}
	c := auditreport.NewComparison(dir)
	if _, err := auditreport.Write(t.Context(), *in, c); err != nil {
		return err.Error()
	}
	found, err := c.Differences(auditreport.ChainFile)
	if err != nil {
		t.Fatal(err)
	}
	var text strings.Builder
	for i := range found {
		text.WriteString(found[i].String() + "\n")
	}
	return text.String()
}

// complete returns a report with its chain.
func complete(t *testing.T) fstest.MapFS {
	in := recorded(t, "alone")
	in.Sample = 1
	_, report := write(t, in)
	report[auditreport.ChainFile] = &fstest.MapFile{Data: read(t, "testdata", "alone", "chain.bin")}
	if got := verify(t, fstest.MapFS(report)); got != "" {
		t.Fatal(got)
	}
	return fstest.MapFS(report)
}

// endless is a directory in which some files repeat a text for ever, after their own contents.
type endless struct {
	fstest.MapFS
	names []string
	text  string
	read  *int
}

func (e endless) Open(name string) (fs.File, error) {
	f, err := e.MapFS.Open(name)
	if slices.Contains(e.names, name) {
		f = &endlessFile{File: f, dir: e}
	}
	return f, err
}

type endlessFile struct {
	fs.File
	dir  endless
	next []byte
}

func (f *endlessFile) Read(p []byte) (int, error) {
	n, err := f.File.Read(p)
	if errors.Is(err, io.EOF) {
		if len(f.next) == 0 {
			f.next = bytes.Repeat([]byte(f.dir.text), 1+4096/len(f.dir.text))
		}
		n = copy(p, f.next)
		f.next = f.next[n:]
	}
	if *f.dir.read += n; *f.dir.read > 20<<20 {
		return 0, errors.New("READ TOO MUCH")
	}
	return n, nil
}

// TestAnyFile: whatever is in the place of any file of a report is named, after little reading, in a short text.
func TestAnyFile(t *testing.T) {
	report := complete(t)
	var compressed bytes.Buffer
	z := gzip.NewWriter(&compressed)
	if _, err := z.Write(make([]byte, 1<<20)); errors.Join(err, z.Close()) != nil {
		t.Fatal(err)
	}
	// Verification ends at the first of the inputs that is damaged. All other files are replaced at once.
	outputs := slices.DeleteFunc(slices.Collect(maps.Keys(report)), func(name string) bool { return path.Dir(name) == "verify" })
	for _, files := range [][]string{{auditreport.ParametersFile}, {auditreport.CheckpointFile}, {auditreport.ChainFile}, outputs} {
		as := func(mode fs.FileMode) fstest.MapFS {
			dir := maps.Clone(report)
			for _, name := range files {
				copied := "." + path.Base(name)
				dir[name], dir[path.Join(path.Dir(name), copied)] = &fstest.MapFile{Mode: mode}, report[name]
				if mode == fs.ModeSymlink {
					dir[name].Data = []byte(copied)
				}
			}
			return dir
		}
		const large = "too large|much larger|data after the trailer|it starts with"
		for what, test := range map[string]struct {
			dir  fs.FS
			want string
		}{
			"a long line": {endless{report, files, "x", new(int)}, large},
			"many lines":  {endless{report, files, "1,2\n", new(int)}, large},
			"compressed":  {endless{as(0), files, compressed.String(), new(int)}, large},
			"a pipe":      {as(fs.ModeNamedPipe), "not a regular file"},
			"a device":    {as(fs.ModeDevice), "not a regular file"},
			"a directory": {as(fs.ModeDir), "not a regular file"},
			"a link":      {as(fs.ModeSymlink), "a symbolic link"},
		} {
			got := verify(t, test.dir)
			for _, name := range files {
				want := regexp.MustCompile("(" + regexp.QuoteMeta(name) + "|^chain): .*(" + test.want + ")")
				if !want.MatchString(got) || len(got) > 4000*len(files) {
					t.Errorf("%s, %s: got %.500s, want %s", name, what, got, test.want)
				}
			}
		}
	}
}

// TestHugeEntry: the copy of the chain is not read into memory, in either form.
func TestHugeEntry(t *testing.T) {
	report := complete(t)
	for _, start := range []string{`{"format":"`, "exonode-export/1\n\x03\xff\xff\xff"} {
		report[auditreport.ChainFile] = &fstest.MapFile{Data: []byte(start)}
		if got := verify(t, endless{report, []string{auditreport.ChainFile}, "x", new(int)}); !strings.Contains(got, "verify/chain.bin: ") || !strings.Contains(got, "more than 16 MiB") {
			t.Errorf("%q: got %.500s", start, got)
		}
	}
}

// TestStrangers: the differences stay few, however many files don't belong to a report.
func TestStrangers(t *testing.T) {
	report := complete(t)
	for _, test := range []struct {
		name  string
		files int
		want  string
		lines int
	}{
		{"more/%d", 12_000, ".: there are more differences", 1001},
		{".%d", 12_000, ".: more than 10000 files and directories do not belong to the report", 1},
		{strings.Repeat("a/", 500) + "%d", 1, "a/a/a/a/a/a/a/a/a: the file does not belong to the report", 1},
	} {
		dir := maps.Clone(report)
		for i := range test.files {
			dir[fmt.Sprintf(test.name, i)] = &fstest.MapFile{}
		}
		if got := strings.Split(strings.TrimSpace(verify(t, dir)), "\n"); len(got) != test.lines || !slices.Contains(got, test.want) {
			t.Errorf("%.20s: %d differences, the last is %q", test.name, len(got), got[len(got)-1])
		}
	}
}
