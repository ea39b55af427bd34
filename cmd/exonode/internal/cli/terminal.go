package cli

import (
	"io"
	"os"
	"sync"
	"unicode/utf8"

	"github.com/exonode/exonode/internal/text/wording"
)

// terminal is a stream that people read. It escapes whatever could control a terminal or hide text, so no
// command can forget to. The escapes have JSON's form, so JSON keeps its meaning.
type terminal struct {
	file *os.File

	mu sync.Mutex // guards rest
	// rest is the start of a character that the next write completes.
	rest []byte
}

// guardTerminal returns a stream, which escapes its text if it is a terminal. Other streams get exact bytes.
func guardTerminal(stream io.Writer) io.Writer {
	if f, ok := stream.(*os.File); ok && IsTerminal(f) {
		return &terminal{file: f}
	}
	return stream
}

// Unguarded returns a stream without its escaping, for a child process or a progress bar.
func Unguarded(stream io.Writer) io.Writer {
	if t, ok := stream.(*terminal); ok {
		return t.file
	}
	return stream
}

// Fd lets callers ask for the terminal's size.
func (t *terminal) Fd() uintptr { return t.file.Fd() }

func (t *terminal) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	text := append(t.rest, p...)
	end := len(text)
	for i := max(0, end-utf8.UTFMax+1); i < end; i++ {
		if !utf8.FullRune(text[i:]) {
			end = i
		}
	}
	t.rest = append([]byte(nil), text[end:]...)
	if _, err := io.WriteString(t.file, wording.Harmless(string(text[:end]))); err != nil {
		return 0, err
	}
	return len(p), nil
}
