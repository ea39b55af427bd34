package evidence

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/csv"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"slices"
	"strings"

	"github.com/exonode/exonode/internal/plaintext"
)

// Comparison is an Output that compares a report with an existing one, instead of writing it.
type Comparison struct {
	dir   fs.FS
	files []*compared
}

// NewComparison compares with the report in a directory.
func NewComparison(dir fs.FS) *Comparison { return &Comparison{dir: dir} }

// Difference is a place at which a report isn't what the chain says.
type Difference struct {
	File string `json:"file"`
	// Line is 0 if the whole file is meant.
	Line    int    `json:"line,omitempty"`
	Problem string `json:"problem"`
}

func (d *Difference) String() string {
	if d.Line == 0 {
		return d.File + ": " + d.Problem
	}
	return fmt.Sprintf("%s, line %d: %s", d.File, d.Line, d.Problem)
}

const (
	// maxDifferences is how many differences are named per file.
	maxDifferences = 10
	// window is how many lines may be missing, or added, before the rest of a file is ignored.
	window = 1000
)

// Create implements Output.
func (c *Comparison) Create(name string) (io.WriteCloser, error) {
	x := &compared{name: name, want: sha256.New(), got: sha256.New()}
	c.files = append(c.files, x)
	f, err := c.dir.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		x.missing = true
		return x, nil
	}
	if err != nil {
		return nil, err
	}
	x.file, x.raw = f, io.TeeReader(f, x.got)
	x.lines = bufio.NewReaderSize(plaintext.Reader(x.raw), 64<<10)
	return x, nil
}

// Differences returns how the report differs. others are files that the report may have besides its own.
func (c *Comparison) Differences(others ...string) ([]Difference, error) {
	var all []Difference
	contents := make(map[string]string) // to the file that should have them
	for _, x := range c.files {
		contents[string(x.want.Sum(nil))] = x.name
		others = append(others, x.name)
	}
	for _, x := range c.files {
		got := string(x.got.Sum(nil))
		switch from := contents[got]; {
		case x.missing:
			all = append(all, Difference{x.name, 0, "the file is missing"})
		case got == string(x.want.Sum(nil)): // this decides, whatever the lines seem to say
		case from != "":
			all = append(all, Difference{x.name, 0, "the file has the contents that belong to " + from})
		default:
			all = append(all, x.differences()...)
		}
	}
	err := fs.WalkDir(c.dir, ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && !slices.Contains(others, name) && !strings.HasPrefix(entry.Name(), ".") {
			all = append(all, Difference{name, 0, "the file does not belong to the report"})
		}
		return err
	})
	return all, err
}

// compared compares a file line by line, while the report is computed.
type compared struct {
	name      string
	missing   bool
	file      fs.File
	raw       io.Reader // the file's bytes, for got
	lines     *bufio.Reader
	want, got hash.Hash
	rest      []byte // of a line that isn't complete
	header    string // of a CSV file
	separator rune   // of cells in the CSV file
	resaved   bool   // the form of the lines differs from what the report writes
	number    int    // of lines
	// lacks and added are lines that only the report or only the file has, so far: after one that is
	// missing, all lines come later in one than in the other.
	lacks, added []numbered
}

type numbered struct {
	number int
	text   string
}

// Write implements io.Writer.
func (x *compared) Write(b []byte) (int, error) {
	x.want.Write(b)
	if x.missing {
		return len(b), nil
	}
	x.rest = append(x.rest, b...)
	for {
		at := bytes.IndexByte(x.rest, '\n')
		if at < 0 {
			return len(b), nil
		}
		if _, err := x.compare(string(x.rest[:at+1])); err != nil {
			return 0, err
		}
		x.rest = x.rest[at+1:]
	}
}

// Close implements io.Closer.
func (x *compared) Close() error {
	if x.missing {
		return nil
	}
	more, err := x.compare(string(x.rest))
	for more && err == nil {
		more, err = x.compare("")
	}
	_, failed := io.Copy(io.Discard, x.raw)
	return errors.Join(err, failed, x.file.Close())
}

// compare compares the report's next line with the file's, which it returns false without.
func (x *compared) compare(want string) (bool, error) {
	got, err := x.lines.ReadString('\n')
	if err != nil && !errors.Is(err, io.EOF) {
		return false, fmt.Errorf("read %s: %w", x.name, err)
	}
	more := got != ""
	if more {
		got = x.canonical(got)
	}
	if x.number++; x.number == 1 {
		x.header = want
	}
	if want != got && max(len(x.lacks), len(x.added)) < window {
		x.lacks, x.added = pair(x.lacks, x.added, numbered{x.number, want})
		x.added, x.lacks = pair(x.added, x.lacks, numbered{x.number, got})
	}
	return more, nil
}

// pair adds a line to those of one side, unless the other side has it.
func pair(own, other []numbered, line numbered) (_, _ []numbered) {
	if line.text == "" {
		return own, other
	}
	if i := slices.IndexFunc(other, func(o numbered) bool { return o.text == line.text }); i >= 0 {
		return own, slices.Delete(other, i, i+1)
	}
	return append(own, line), other
}

// differences names the first lines that differ. An added line that is like a missing one is a changed one.
func (x *compared) differences() []Difference {
	var all []Difference
	if x.resaved {
		all = append(all, Difference{x.name, 0, "a spreadsheet or another program has saved the file again: use the original"})
	} else if len(x.lacks)+len(x.added) == 0 {
		all = append(all, Difference{x.name, 0, "its lines are the same, but in another order or encoding: use the original"})
	}
	for _, line := range x.added[:min(len(x.added), maxDifferences)] {
		like, most := -1, len(line.text)/2
		for i := range x.lacks {
			start, end := common(x.lacks[i].text, line.text)
			if start+end > most || like < 0 && x.lacks[i].number == line.number {
				like, most = i, max(most, start+end)
			}
		}
		problem := fmt.Sprintf("the line %s was added", quote(line.text))
		if like >= 0 {
			problem = x.changed(x.lacks[like].text, line.text)
			x.lacks = slices.Delete(x.lacks, like, like+1)
		}
		all = append(all, Difference{x.name, line.number, problem})
	}
	for _, line := range x.lacks[:min(len(x.lacks), max(0, maxDifferences-len(all)))] {
		all = append(all, Difference{x.name, line.number, fmt.Sprintf("the line %s is missing", quote(line.text))})
	}
	slices.SortStableFunc(all, func(a, b Difference) int { return a.Line - b.Line })
	if len(all) >= maxDifferences {
		all = append(all, Difference{x.name, 0, "there may be more differences"})
	}
	return all
}

// common returns how many bytes two lines have in common, at their beginnings and at their ends.
func common(a, b string) (start, end int) {
	shorter := min(len(a), len(b))
	for start < shorter && a[start] == b[start] {
		start++
	}
	for end < shorter-start && a[len(a)-1-end] == b[len(b)-1-end] {
		end++
	}
	return start, end
}

// canonical returns a line in the form that the report writes. Spreadsheets end, separate and quote cells
// in other ways.
func (x *compared) canonical(line string) string {
	text := strings.TrimRight(line, "\r\n")
	if strings.HasSuffix(x.name, ".csv") {
		if x.separator == 0 {
			x.separator = ','
			if at := strings.IndexAny(text, ",;\t"); at >= 0 {
				x.separator = rune(text[at])
			}
		}
		if x.separator != ',' || strings.Contains(text, `"`) {
			if list := cells(text, x.separator); list != nil {
				text = row(list)
			}
		}
	}
	text += "\n"
	x.resaved = x.resaved || text != line
	return text
}

// changed says what differs between two lines, in a CSV file by columns.
func (x *compared) changed(want, got string) string {
	if strings.HasSuffix(x.name, ".csv") {
		names, wants, gots := cells(x.header, ','), cells(want, ','), cells(got, ',')
		if len(names) == len(wants) && len(wants) == len(gots) {
			var list []string
			for i := range wants {
				if wants[i] != gots[i] {
					list = append(list, fmt.Sprintf("%s is %s, but the log says %s", names[i], quote(gots[i]), quote(wants[i])))
				}
			}
			return strings.Join(list, "; ")
		}
	}
	at, _ := common(want, got)
	at = max(0, at-40)
	return fmt.Sprintf("it says %s, but the log says %s", quote(got[at:]), quote(want[at:]))
}

func cells(line string, separator rune) []string {
	r := csv.NewReader(strings.NewReader(line))
	r.Comma = separator
	list, err := r.Read()
	if err != nil {
		return nil
	}
	return list
}

// row returns a line of a CSV file, without its end.
func row(cells []string) string {
	var b strings.Builder
	w := csv.NewWriter(&b)
	_ = w.Write(cells) // to memory
	w.Flush()
	return strings.TrimSuffix(b.String(), "\n")
}

// quote shortens a line for people.
func quote(s string) string {
	s = plain(strings.ToValidUTF8(strings.TrimRight(s, "\r\n"), "\uFFFD"))
	if r := []rune(s); len(r) > 160 {
		s = string(r[:160]) + "…"
	}
	return "“" + s + "”"
}
