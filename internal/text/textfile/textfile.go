// Package textfile reads text however a person or a program saved it: with a byte order mark, in
// UTF-16, compressed with gzip, or with Windows line endings.
package textfile

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
)

// Reader returns the text of r in UTF-8. It decompresses gzip, decodes UTF-16 that starts with a
// byte order mark, and removes the mark. Anything else passes through unchanged. Reader reads
// nothing from r before the first Read.
func Reader(r io.Reader) io.Reader { return &reader{in: r} }

type reader struct{ in, text io.Reader }

func (r *reader) Read(p []byte) (int, error) {
	if r.text == nil {
		text, err := decode(r.in)
		if err != nil {
			return 0, err
		}
		r.text = text
	}
	return r.text.Read(p)
}

func decode(r io.Reader) (io.Reader, error) {
	b, start, err := peek(r)
	if err == nil && start == "\x1f\x8b" {
		var z *gzip.Reader
		if z, err = gzip.NewReader(b); err != nil {
			return nil, err
		}
		b, start, err = peek(z)
	}
	if err != nil {
		return nil, err
	}
	switch start {
	case "\xff\xfe", "\xfe\xff":
		return unicode.UTF16(unicode.LittleEndian, unicode.ExpectBOM).NewDecoder().Reader(b), nil
	case "\xef\xbb":
		if mark, _ := b.Peek(3); string(mark) == "\xef\xbb\xbf" {
			_, err = b.Discard(len(mark))
		}
	}
	return b, err
}

// peek returns the first two bytes, or fewer if r ends earlier. It doesn't ask for more, since a
// pipe may stay silent after a short line.
func peek(r io.Reader) (*bufio.Reader, string, error) {
	b := bufio.NewReader(r)
	start, err := b.Peek(2)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return b, string(start), err
}

// maxText is the maximum size of the text that Text returns.
const maxText = 16 << 20

// Text returns the text of a whole file like Reader does, but with LF instead of CRLF, and with PEM
// in the form that openssl writes. If the file isn't text, the error names the file, what it is and
// how to fix it.
func Text(b []byte, name string) ([]byte, error) {
	text, err := io.ReadAll(io.LimitReader(Reader(bytes.NewReader(b)), maxText+1))
	if err != nil {
		return nil, fmt.Errorf("decompress %s: %w", name, err)
	}
	if len(text) > maxText {
		return nil, fmt.Errorf("%s has more than %d MiB once it is decompressed", name, maxText>>20)
	}
	if problem := Problem(text); problem != "" {
		return nil, fmt.Errorf("%s %s", name, problem)
	}
	return cleanPEM(unixNewlines(text)), nil
}

// cleanPEM returns a PEM file without the indentation, quotes and escaped line endings that a key
// gets in YAML, JSON or a shell script. It returns any other text unchanged.
func cleanPEM(b []byte) []byte {
	const around = " \t\n\"',"
	if !bytes.HasPrefix(bytes.TrimLeft(b, around), []byte("-----BEGIN ")) {
		return b
	}
	var out []byte
	for line := range bytes.SplitSeq(bytes.ReplaceAll(b, []byte(`\n`), []byte("\n")), []byte("\n")) {
		line = bytes.Trim(line, around)
		if len(line) > 0 {
			out = append(out, line...)
			out = append(out, '\n')
		}
	}
	return out
}

// unixNewlines replaces the line endings of Windows (CRLF) and old Macs (CR) with LF.
func unixNewlines(b []byte) []byte {
	return bytes.ReplaceAll(bytes.ReplaceAll(b, []byte("\r\n"), []byte("\n")), []byte("\r"), []byte("\n"))
}

// JSONError adds the line number to an error that encoding/json returned for text.
func JSONError(err error, text []byte) error {
	at := int64(len(text))
	var syntax *json.SyntaxError
	var wrongType *json.UnmarshalTypeError
	switch {
	case errors.As(err, &syntax):
		at = min(at, syntax.Offset)
		err = errors.New(Syntax(syntax))
	case errors.As(err, &wrongType):
		at = min(at, wrongType.Offset)
	case errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF):
		return errors.New("it ends early")
	default:
		return err
	}
	return fmt.Errorf("line %d: %w", lineAt(text, max(int(at)-1, 0)), err)
}

// Syntax describes an error in JSON. encoding/json names only the first byte of a typographic quote, as 'â'.
func Syntax(err *json.SyntaxError) string {
	if strings.Contains(err.Error(), "character 'â'") {
		return `typographic quotes, such as “ and ”, or another special character: use plain quotes (")`
	}
	return err.Error()
}

// HalfSurrogate reports whether a valid JSON string contains an escape for half of a surrogate pair
// without the other half. encoding/json would silently replace it.
func HalfSurrogate(raw json.RawMessage) bool {
	for i := 0; i < len(raw); i++ {
		if raw[i] != '\\' {
			continue
		}
		i++ // at the escaped character
		if raw[i] != 'u' {
			continue
		}
		r := hex4(raw[i+1:])
		i += 4
		if !utf16.IsSurrogate(r) {
			continue
		}
		if i+6 >= len(raw) || raw[i+1] != '\\' || raw[i+2] != 'u' ||
			utf16.DecodeRune(r, hex4(raw[i+3:])) == utf8.RuneError {
			return true
		}
		i += 6
	}
	return false
}

// hex4 returns the value of four hexadecimal digits.
func hex4(digits []byte) rune {
	n, err := strconv.ParseUint(string(digits[:4]), 16, 16)
	if err != nil {
		return 0 // impossible, since the string was decoded before
	}
	return rune(n)
}

// Signed returns the text of a signed file without the changes that Windows, mail and the clipboard
// make: byte order marks, CRLF, and blank lines or a missing newline at the end. This is safe,
// since signatures are checked against the returned text.
func Signed(b []byte) []byte {
	b = unixNewlines(bytes.TrimLeft(b, "\ufeff"))
	b = bytes.TrimRight(b, " \t\n")
	if len(b) > 0 {
		b = append(b[:len(b):len(b)], '\n')
	}
	return b
}

// formats lists file formats that people mistake for text, by their first bytes.
var formats = []struct{ start, what, detail string }{
	{"PK\x03\x04", "is an office document or a zip archive", "save it as plain text, or unpack it"},
	{"\xd0\xcf\x11\xe0", "is an office document", "save it as plain text"},
	{`{\rtf`, "is a rich text (RTF) document", "save it as plain text"},
	{"%PDF-", "is a PDF document", "save it as plain text"},
	{"<!DOCTYPE html", "is a web page", "download the file itself"},
	{"<!doctype html", "is a web page", "download the file itself"},
	{"<html", "is a web page", "download the file itself"},
	{"\x1f\x8b", "is compressed twice", "decompress it"},
	{"\x28\xb5\x2f\xfd", "is compressed with zstd", "decompress it"},
	{"\xfd7zXZ", "is compressed with xz", "decompress it"},
	{"BZh9", "is compressed with bzip2", "decompress it"},
	{"7z\xbc\xaf", "is a 7-Zip archive", "unpack it"},
	{"\x30\x82", "is a certificate or a key in binary form (DER or PKCS #12)", "convert it to PEM"},
}

// WithoutStrays removes the bytes that aren't UTF-8, unless b begins like one of formats.
func WithoutStrays(b []byte) []byte {
	for _, f := range formats {
		if bytes.HasPrefix(b, []byte(f.start)) {
			return b
		}
	}
	return bytes.ToValidUTF8(b, nil)
}

// Problem returns why b isn't text in UTF-8 and how to fix that, such as "is a PDF document: save
// it as plain text". It returns "" for text. The beginning of a file is enough, but it must not end
// within a character.
func Problem(b []byte) string {
	if what, detail := Diagnose(b); what != "" {
		return what + ": " + detail
	}
	return ""
}

// Diagnose returns the two parts of Problem: what b is, and the remedy or the place.
func Diagnose(b []byte) (what, detail string) {
	for _, f := range formats {
		if bytes.HasPrefix(b, []byte(f.start)) {
			return f.what, f.detail
		}
	}
	var nul [2]int // at even and odd offsets
	for i, c := range b {
		if c == 0 {
			nul[i%2]++
		}
	}
	switch most := max(nul[0], nul[1]); {
	case most > len(b)/4 && min(nul[0], nul[1]) == 0:
		return "looks like UTF-16 without a byte order mark", "save it as UTF-8"
	case most > 0:
		return "is not text", fmt.Sprintf("line %d has a NUL byte", lineAt(b, bytes.IndexByte(b, 0)))
	}
	for at := 0; at < len(b); {
		r, size := utf8.DecodeRune(b[at:])
		if r == utf8.RuneError && size == 1 {
			return fmt.Sprintf("is not UTF-8 (line %d looks like Latin-1 or Windows-1252)", lineAt(b, at)), "save it as UTF-8"
		}
		at += size
	}
	return "", ""
}

func lineAt(b []byte, at int) int { return 1 + bytes.Count(b[:at], []byte{'\n'}) }
