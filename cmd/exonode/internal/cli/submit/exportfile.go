package submit

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/export"
	"github.com/exonode/exonode/chain/extract"
	"github.com/exonode/exonode/internal/text/textfile"
)

// exportForm is one of the files that `exonode export` writes. Its value is how such a file begins, in any version.
type exportForm string

const (
	noExport     exportForm = ""
	binaryExport exportForm = "exonode-export/"
	linesExport  exportForm = `{"format":"exonode-export/`
	linesExtract exportForm = `{"format":"exonode-extract/`
)

// detectExport returns the form of an input that hasn't been read yet. Afterwards, the input still yields all its bytes.
func (in *eventInput) detectExport() exportForm {
	if file, ok := in.r.(io.ReaderAt); ok && in.size >= 0 {
		return formOf(io.NewSectionReader(file, 0, in.size))
	}
	rest := in.r
	var seen bytes.Buffer
	var end error // a terminal reports it only once
	form := formOf(readerFunc(func(p []byte) (n int, _ error) {
		n, end = rest.Read(p)
		seen.Write(p[:n])
		return n, end
	}))
	if end != nil {
		rest = readerFunc(func([]byte) (int, error) { return 0, end })
	}
	in.r = io.MultiReader(&seen, rest)
	return form
}

// formOf reads a file until its beginning shows the form. It reads no further, since a pipe may stay silent after a short
// line. It ignores white space, so that a reformatted export gets an error of its own.
func formOf(file io.Reader) exportForm {
	const enough = 4 << 10
	text := bufio.NewReader(io.LimitReader(textfile.Reader(file), enough))
	start := ""
	for {
		c, _, err := text.ReadRune()
		if err != nil { // the next reader meets the error again
			return noExport
		}
		if strings.ContainsRune(blank, c) {
			continue
		}
		start += string(c)
		possible := false
		for _, form := range []exportForm{binaryExport, linesExport, linesExtract} {
			if start == string(form) {
				return form
			}
			possible = possible || strings.HasPrefix(string(form), start)
		}
		if !possible {
			return noExport
		}
	}
}

// blank has the characters that editors and shells add around lines.
const blank = " \t\r\n\ufeff"

// explainExportLine replaces the refusal of a line that comes from an export, within an input that is none.
func explainExportLine(line []byte, refusal error) error {
	var members struct {
		Format string
		Header []byte
	}
	if json.Unmarshal(line, &members) != nil {
		return refusal
	}
	_, err := chain.DecodeHeader(members.Header)
	isEntry := err == nil
	isFirst := strings.HasPrefix(members.Format, "exonode-export/") || strings.HasPrefix(members.Format, "exonode-extract/")
	if !isEntry && !isFirst {
		return refusal
	}
	e := *api.AsError(refusal)
	e.Field = ""
	e.Message = "the line comes from an export, but the input doesn't begin as an export does"
	e.Hint = "submit the whole file, as `exonode export` wrote it; to choose entries, export them again"
	return &e
}

// exportFile reads an export or an extract once.
type exportFile struct {
	chain chain.ID
	// start is the chain before the first entry. It is nil if the file is an extract, or begins at entry 0.
	start *chain.Start
	// entries yields the entries, which the caller may keep. An error ends the sequence. An edit may show only at a later
	// entry, or at the file's end.
	entries iter.Seq2[*chain.Entry, error]
}

// openExport reads the beginning of a file, however it was saved.
func openExport(ctx context.Context, form exportForm, file io.Reader) (*exportFile, error) {
	text := textfile.Reader(file)
	if form != binaryExport {
		text = tidyLines(text)
	}
	if form == linesExtract {
		r, err := extract.NewReader(text)
		if err != nil {
			return nil, err
		}
		return &exportFile{chain: r.Chain, entries: withoutMarks(r.Entries())}, nil
	}
	r, err := export.NewReader(text)
	if err != nil {
		return nil, err
	}
	entries := func(yield func(*chain.Entry, error) bool) {
		if err := checkEntries(ctx, r, yield); err != nil {
			yield(nil, err)
		}
	}
	return &exportFile{chain: r.Info().ChainID, start: r.Info().Start, entries: entries}, nil
}

// withoutMarks yields an extract's entries without the exporter's claims about them.
func withoutMarks(entries iter.Seq2[*extract.Entry, error]) iter.Seq2[*chain.Entry, error] {
	return func(yield func(*chain.Entry, error) bool) {
		for e, err := range entries {
			if err != nil {
				yield(nil, err)
				return
			}
			if !yield(&e.Entry, nil) {
				return
			}
		}
	}
}

// checkEntries yields an export's entries while their hashes fit. Unlike export.Verify, it accepts any absent payload, as an
// export from an archive may have.
func checkEntries(ctx context.Context, r *export.Reader, yield func(*chain.Entry, error) bool) error {
	info := r.Info()
	var head chain.Head
	tree := new(chain.Tree)
	if info.Start != nil {
		head = info.Start.Head
		tree = info.Start.Tree.Clone()
	}
	for record, err := range r.Records(ctx, info.From, info.To) {
		if err != nil {
			return err
		}
		record.Header = bytes.Clone(record.Header)
		record.Envelope = bytes.Clone(record.Envelope)
		record.Beside = bytes.Clone(record.Beside)
		e, err := record.Check()
		if err != nil {
			return err
		}
		h := &e.Header
		if h.ChainID != info.ChainID {
			return fmt.Errorf("entry %d belongs to chain %v, but the export names chain %v", record.Sequence, h.ChainID, info.ChainID)
		}
		if h.Sequence != record.Sequence || h.Previous != head.Hash {
			return fmt.Errorf("entry %d doesn't link to the hash of the previous entry, so one of them was altered", record.Sequence)
		}
		head = chain.Head{Size: h.Sequence + 1, Hash: e.Hash, Time: h.Time}
		tree.Append(record.Header, nil)
		if !yield(&e, nil) {
			return nil
		}
	}
	trailer, err := r.Trailer()
	if err != nil {
		return err
	}
	if trailer.Head != head || trailer.Root != tree.Root() {
		return errors.New("the entries don't lead to the hashes at the export's end, so the last entry or a hash was altered")
	}
	return nil
}

// maxExportLine is twice the longest line of a cluster's entry.
const maxExportLine = 64 << 20

// tidyLines returns JSON lines as an export has them: each ends with a line feed, and none is empty or has blanks around it.
func tidyLines(text io.Reader) io.Reader {
	lines := bufio.NewScanner(text)
	lines.Buffer(nil, maxExportLine)
	lines.Split(new(lineSplitter).split)
	var ready bytes.Buffer
	return readerFunc(func(p []byte) (int, error) {
		for ready.Len() == 0 && lines.Scan() {
			if line := bytes.Trim(lines.Bytes(), blank); len(line) > 0 {
				ready.Write(line)
				ready.WriteByte('\n')
			}
		}
		if ready.Len() == 0 && lines.Err() != nil {
			return 0, lines.Err()
		}
		return ready.Read(p)
	})
}

// lineSplitter splits lines at any ending. The last line needs none, if it is complete.
type lineSplitter struct {
	searched int // the bytes of the current line that have no ending
}

func (s *lineSplitter) split(data []byte, atEOF bool) (int, []byte, error) {
	if i := bytes.IndexAny(data[s.searched:], "\r\n"); i >= 0 {
		end := s.searched + i
		s.searched = 0
		return end + 1, data[:end], nil
	}
	if len(data) >= maxExportLine {
		return 0, nil, fmt.Errorf("a line has more than %d MiB", maxExportLine>>20)
	}
	if !atEOF {
		s.searched = len(data)
		return 0, nil, nil
	}
	s.searched = 0
	line := bytes.Trim(data, blank)
	if len(line) > 0 && !json.Valid(line) {
		return 0, nil, io.ErrUnexpectedEOF
	}
	return len(data), line, nil
}
