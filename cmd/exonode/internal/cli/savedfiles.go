package cli

import (
	"bufio"
	"bytes"
	"encoding/json"
	"io"
	"slices"

	"golang.org/x/text/runes"
	"golang.org/x/text/transform"

	"github.com/exonode/exonode/internal/plaintext"
)

// savedExport returns an export as exonode wrote it. It undoes compression, and the changes that Windows
// tools make to JSON lines.
func savedExport(r io.Reader) io.Reader {
	b := bufio.NewReader(plaintext.Reader(r))
	if first, err := b.Peek(1); err != nil || first[0] != '{' {
		return b
	}
	return transform.NewReader(b, runes.Remove(runes.Predicate(func(r rune) bool { return r == '\r' })))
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
