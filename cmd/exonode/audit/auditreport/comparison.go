package auditreport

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
	"path"
	"slices"
	"strings"

	"github.com/exonode/exonode/internal/text/textfile"
)

// Comparison is an Output that compares a report with an existing one, instead of writing it. Its time and
// memory depend on the size that the report should have, whatever the directory holds.
type Comparison struct {
	dir   fs.FS
	files []*outcome
	// named counts the differences in files.
	named int
}

// outcome is what remains of a file's comparison.
type outcome struct {
	name      string
	want, got [sha256.Size]byte // got is zero unless the whole file was read
	found     []Difference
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

// Error implements error.
func (d *Difference) Error() string { return d.String() }

const (
	// maxDifferences is how many differences are named per file, and maxNamed how many in all.
	maxDifferences = 10
	maxNamed       = 1000
	// window is how many lines may be missing, or added, before the rest of a file is ignored.
	window = 1000
	// maxLine is how many bytes of each line are compared, in order to name a difference. Hashes decide
	// whether there is one.
	maxLine = 4096
	// A file is read up to growth times the size that it should have, plus slack bytes. That is enough for
	// another encoding, or some added lines.
	growth, slack = 4, 256 << 10
)

// Create implements Output.
func (c *Comparison) Create(name string) (io.WriteCloser, error) {
	x := &compared{outcome: &outcome{name: name}, of: c, wantHash: sha256.New(), gotHash: sha256.New()}
	c.files = append(c.files, x.outcome)
	f, err := openFile(c.dir, name)
	if d, ok := errors.AsType[*Difference](err); ok {
		x.found = []Difference{*d}
	} else if errors.Is(err, fs.ErrNotExist) {
		x.found = []Difference{{name, 0, "the file is missing"}}
	} else if err != nil {
		return nil, err
	} else {
		x.file = f
		x.raw = &rationed{in: io.TeeReader(f, x.gotHash), left: slack}
		x.text = &rationed{in: textfile.Reader(x.raw), left: slack} // it may be compressed
		x.lines = bufio.NewReaderSize(x.text, 16<<10)
	}
	return x, nil
}

// Differences returns how the report differs. others are files that the report may have besides its own.
func (c *Comparison) Differences(others ...string) ([]Difference, error) {
	var all []Difference
	contents := make(map[[sha256.Size]byte]string) // to the file that should have them
	for _, x := range c.files {
		contents[x.want] = x.name
		others = append(others, x.name)
	}
	for _, x := range c.files {
		switch from := contents[x.got]; {
		case x.got == x.want: // this decides, whatever the lines seem to say
		case from != "":
			all = append(all, Difference{x.name, 0, "the file has the contents that belong to " + from})
		case len(x.found) == 0:
			all = append(all, Difference{x.name, 0, "the file is not what the log says"})
		default:
			all = append(all, x.found...)
		}
	}
	all = slices.Compact(all) // all files of a directory have its problem
	s := strangers{dir: c.dir, own: make(map[string]bool)}
	for _, name := range others {
		for ; name != "." && !s.own[name]; name = path.Dir(name) {
			s.own[name] = true
		}
	}
	err := s.search(".", 0)
	slices.SortFunc(s.found, func(a, b Difference) int { return strings.Compare(a.File, b.File) })
	all = append(all, s.found...)
	if len(all) > maxNamed {
		all = append(all[:maxNamed], Difference{".", 0, "there are more differences"})
	} else if s.seen > maxStrangers {
		all = append(all, Difference{".", 0, fmt.Sprintf("more than %d files and directories do not belong to the report", maxStrangers)})
	}
	return all, err
}

// rationed reads until its ration is used up. It then ends for good, as it does after an error.
type rationed struct {
	in   io.Reader
	left int64
	err  error
}

var errTooLarge = errors.New("the file is much larger than it should be: the rest was not read")

// Read implements io.Reader.
func (r *rationed) Read(p []byte) (n int, _ error) {
	if r.err == nil && r.left <= 0 {
		r.err = errTooLarge
	}
	if r.err == nil {
		n, r.err = r.in.Read(p)
		r.left -= int64(n)
	}
	return n, r.err
}

// compared compares a file line by line, while the report is computed.
type compared struct {
	*outcome
	of                *Comparison
	file              fs.File // nil if it can't be compared
	raw, text         *rationed
	lines             *bufio.Reader
	wantHash, gotHash hash.Hash
	rest              []byte // the beginning of a line that isn't complete
	header            string // of a CSV file
	separator         rune   // of cells in the CSV file
	resaved           bool   // the form of the lines differs from what the report writes
	cut               bool   // a line is longer than maxLine
	number            int    // of lines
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
	x.wantHash.Write(b)
	if x.file == nil {
		return len(b), nil
	}
	x.raw.left += growth * int64(len(b))
	x.text.left += growth * int64(len(b))
	for part := range bytes.Lines(b) {
		x.rest = x.extend(x.rest, part)
		if part[len(part)-1] == '\n' {
			x.compare(string(x.rest))
			x.rest = x.rest[:0]
		}
	}
	return len(b), nil
}

// extend adds a part to a line, up to maxLine bytes.
func (x *compared) extend(line, part []byte) []byte {
	x.cut = x.cut || len(line)+len(part) > maxLine
	return append(line, part[:min(len(part), maxLine-len(line))]...)
}

// Close implements io.Closer.
func (x *compared) Close() error {
	x.wantHash.Sum(x.want[:0])
	if x.file == nil {
		return nil
	}
	for more := x.compare(string(x.rest)); more && len(x.added) < window; {
		more = x.compare("")
	}
	switch _, err := io.Copy(io.Discard, x.raw); {
	case err == nil:
		x.gotHash.Sum(x.got[:0])
	case !errors.Is(err, errTooLarge):
		return errors.Join(fmt.Errorf("read %s: %w", x.name, err), x.file.Close())
	}
	if x.got != x.want && x.of.named <= maxNamed {
		x.found = x.differences()
		x.of.named += len(x.found)
	}
	return x.file.Close()
}

// compare compares the report's next line with the file's, which it returns false without.
func (x *compared) compare(want string) bool {
	var line []byte
	err := bufio.ErrBufferFull
	for errors.Is(err, bufio.ErrBufferFull) {
		var part []byte
		part, err = x.lines.ReadSlice('\n')
		line = x.extend(line, part)
	}
	if len(line) == 0 && !errors.Is(err, io.EOF) {
		return false // the rest is unknown, not missing; differences says why
	}
	got := string(line)
	if got != "" && len(got) < maxLine && (got != want || x.number == 0) {
		got = x.canonical(got)
	}
	x.number++
	if x.number == 1 {
		x.header = want
	}
	if want != got && max(len(x.lacks), len(x.added)) < window {
		x.lacks, x.added = pair(x.lacks, x.added, numbered{x.number, want})
		x.added, x.lacks = pair(x.added, x.lacks, numbered{x.number, got})
	}
	return got != ""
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
	err := x.text.err
	if errors.Is(x.raw.err, errTooLarge) {
		all = append(all, *Damaged(x.name, errTooLarge.Error()))
	} else if err != nil && !errors.Is(err, io.EOF) {
		all = append(all, *Damaged(x.name, err.Error()))
	} else if x.resaved {
		all = append(all, Difference{x.name, 0, "a spreadsheet or another program has saved the file again: use the original"})
	} else if len(x.lacks)+len(x.added) == 0 && !x.cut {
		all = append(all, Difference{x.name, 0, "its lines are the same, but in another order or encoding: use the original"})
	}
	for _, line := range x.added[:min(len(x.added), maxDifferences)] {
		like := -1
		most := len(line.text) / 2
		for i := range x.lacks {
			start, end := common(x.lacks[i].text, line.text)
			if start+end > most || like < 0 && x.lacks[i].number == line.number {
				like = i
				most = max(most, start+end)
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
		names := cells(x.header, ',')
		wants := cells(want, ',')
		gots := cells(got, ',')
		if len(names) == len(wants) && len(wants) == len(gots) {
			var list []string
			for i := range wants {
				if wants[i] != gots[i] {
					list = append(list, fmt.Sprintf("%s is %s, but the log says %s", names[i], quote(gots[i]), quote(wants[i])))
				}
			}
			return shorten(strings.Join(list, "; "), 1000)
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
	s = line(strings.ToValidUTF8(strings.TrimRight(s, "\r\n"), "\uFFFD"))
	if r := []rune(s); len(r) > 160 {
		s = string(r[:160]) + "…"
	}
	return "“" + s + "”"
}
