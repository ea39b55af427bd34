package cli

import (
	"bytes"
	"encoding/json"
	"strings"

	"github.com/exonode/exonode/internal/text/wording"
)

// Text from users must not move the cursor, hide itself, or look like the command's own output.

// Visible escapes characters that are invisible or would affect the text around them.
func Visible(s string) string { return wording.Visible(s) }

// Indent prints text indented, so that none of its lines looks like the command's own output.
func (p *Page) Indent(text string) {
	for line := range strings.Lines(text) {
		p.Printf("  %s\n", Visible(strings.TrimSuffix(line, "\n")))
	}
}

// payload prints a payload: JSON over several lines, and anything else as it is.
func (p *Page) payload(text string) {
	var indented bytes.Buffer
	if depth(text) <= maxIndented && json.Indent(&indented, []byte(text), "", "  ") == nil {
		text = indented.String()
	}
	p.Indent(text)
}

// maxIndented is the maximum nesting depth of JSON that is indented. Each level makes all lines
// inside it longer.
const maxIndented = 64

// depth returns how deeply JSON is nested.
func depth(text string) (deepest int) {
	now := 0
	quoted := false
	escaped := false
	for _, c := range []byte(text) {
		switch {
		case escaped:
			escaped = false
		case quoted && c == '\\':
			escaped = true
		case c == '"':
			quoted = !quoted
		case quoted:
		case c == '{', c == '[':
			now++
			deepest = max(deepest, now)
		case c == '}', c == ']':
			now--
		}
	}
	return deepest
}

// Quoted returns a command as a shell reads it.
func Quoted(args []string) string { return wording.Command(args) }
