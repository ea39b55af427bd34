package cli

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"slices"

	"github.com/exonode/exonode/chain/export"
	"github.com/exonode/exonode/internal/text/textfile"
)

// savedExport returns an export as exonode wrote it. It undoes compression, and the changes that Windows
// tools make to JSON lines.
func savedExport(r io.Reader) io.Reader {
	b := bufio.NewReader(textfile.Reader(r))
	if first, err := b.Peek(1); err != nil || first[0] != '{' {
		return b
	}
	return &savedLines{text: b}
}

// maxExportLine is twice the longest line of a cluster's entry. Package export allows much more, and needs seconds to refuse it.
const maxExportLine = 64 << 20

// savedLines passes JSON lines on without carriage returns, until a line is too long.
type savedLines struct {
	text io.Reader
	size int // of the current line, so far
}

// Read implements io.Reader.
func (r *savedLines) Read(p []byte) (n int, err error) {
	for n == 0 && err == nil && len(p) > 0 {
		if r.size > maxExportLine {
			return 0, fmt.Errorf("%w: a line has more than %d MiB", export.ErrFormat, maxExportLine>>20)
		}
		n, err = r.text.Read(p)
		r.size += n
		if end := bytes.LastIndexByte(p[:n], '\n'); end >= 0 {
			r.size = n - end - 1
		}
		n = len(dropCarriageReturns(p[:n]))
	}
	return n, err
}

// dropCarriageReturns changes a text in place.
func dropCarriageReturns(text []byte) []byte {
	kept := text[:0]
	for part := range bytes.SplitSeq(text, []byte("\r")) {
		kept = append(kept, part...)
	}
	return kept
}

// printed returns the policy or the checkpoint in the JSON output of the command that printed it: the output format
// may be set in the environment or the config file. It returns any other text unchanged.
func printed(text []byte) []byte {
	var out struct{ Policy, Note json.RawMessage }
	if !bytes.HasPrefix(text, []byte("{")) || json.Unmarshal(text, &out) != nil {
		return text
	}
	inner := slices.Concat(out.Policy, out.Note) // no command prints both
	if len(inner) == 0 {
		return text
	}
	var quoted string
	if json.Unmarshal(inner, &quoted) == nil {
		return []byte(quoted)
	}
	return inner
}
