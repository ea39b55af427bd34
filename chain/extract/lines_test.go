package extract

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/exonode/exonode/chain"
)

// gzipped returns a short text as gzip. It doesn't compress, so that the bytes don't depend on Go's version.
func gzipped(text string) string {
	b := []byte("\x1f\x8b\x08\x00\x00\x00\x00\x00\x00\xff\x01")
	b = binary.LittleEndian.AppendUint16(b, uint16(len(text)))
	b = binary.LittleEndian.AppendUint16(b, ^uint16(len(text)))
	b = append(b, text...)
	b = binary.LittleEndian.AppendUint32(b, crc32.ChecksumIEEE([]byte(text)))
	return string(binary.LittleEndian.AppendUint32(b, uint32(len(text))))
}

func wide(text string) string {
	return string(must(binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune(byteOrderMark+text)))))
}

// lineCases are the ways in which a file may be saved, and some in which it may not.
func lineCases() (all []testCase) {
	text := shop(1, 10).extract(where(0, 2, "text", "\ufffd"), 2, 0, "1").String()
	endings := func(with string) string { return strings.ReplaceAll(text, "\n", with) }
	add := func(name, saved, want string) { all = append(all, testCase{name, file{saved}, nil, 0, want}) }
	add("two byte order marks", "\ufeff\ufeff"+text, "1+0")
	add("three byte order marks", "\ufeff\ufeff\ufeff"+text, "1+0")
	add("CR CR LF", endings("\r\r\n"), "1+0")
	add("a last CR without LF", strings.TrimSpace(text)+"\r", "1+0")
	add("many empty lines first", strings.Repeat("\n", 1010)+text, "1+0")
	add("UTF-16 with two marks", wide("\ufeff"+endings("\r\n")), "1+0")
	add("UTF-16 in gzip", gzipped(wide(text)), "1+0")
	add("gzip in two members", gzipped(text[:1])+gzipped(text[1:]), "1+0")
	add("a byte order mark in line 2", "\n\ufeff"+text, "format")
	add("only CR", endings("\r"), "format")
	add("LF CR", endings("\n\r"), "format")
	add("a CR within a value", strings.Replace(text, `"amount":10`, "\"amount\":1\r0", 1), "format")
	add("a line of spaces", text+" \n", "format")
	add("a byte that isn't UTF-8", strings.Replace(text, "\ufffd", "\xff", 1), "format")
	add("half a character of UTF-16", wide(text)+"\n", "format")
	withHeader := func(flags, fields string) string {
		plain := gzipped(text)
		return plain[:3] + flags + plain[4:10] + fields + plain[10:]
	}
	add("gzip with reserved flags", withHeader("\xe0", ""), "1+0")
	add("gzip with extra data and the longest name", withHeader("\x0c", "\x01\x00x"+strings.Repeat("n", 511)+"\x00"), "1+0")
	add("gzip with too long a comment", withHeader("\x10", strings.Repeat("c", 512)+"\x00"), "format")
	add("gzip with a wrong checksum of its header", withHeader("\x02", "\x00\x00"), "format")
	add("gzip twice", gzipped(gzipped(text)), "format")
	add("gzip with zeros after it", gzipped(text)+strings.Repeat("\x00", 16), "format")
	add("gzip without its last byte", strings.TrimSuffix(gzipped(text), "\x00"), "format")
	return all
}

// endless is a line that never ends.
type endless struct{ read int }

func (e *endless) Read(p []byte) (int, error) {
	clear(p)
	e.read += len(p)
	return len(p), nil
}

func TestGiantLine(t *testing.T) {
	first := newLog(1).extract(where(0, 0), 1, 0, "")[0]
	for start, limit := range map[string]int{"": maxOtherLine, first + `{"size":`: maxOtherLine, first + `{"sequence":`: maxEntryLine} {
		rest := new(endless)
		_, err := Verify(io.MultiReader(strings.NewReader(start), rest), Options{})
		if !errors.Is(err, ErrFormat) || rest.read > limit+1<<20 {
			t.Errorf("after %q: read %d bytes: %v", start, rest.read, err)
		}
	}
}

func TestLongestHonestLine(t *testing.T) {
	if testing.Short() {
		t.Skip("it encodes 30 MiB several times")
	}
	l := newLog(1)
	l.add("acme", "app.note", strings.Repeat("\x01", 4<<20), func(in *chain.SealInput) { in.Event.ContentType = "text/plain" })
	if _, err := Verify(strings.NewReader(l.extract(where(1, 2), 2, 0, "1").String()), Options{}); err != nil {
		t.Error(err)
	}
}
