//level:full
//race:nightly

package textfile_test

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf16"

	"github.com/exonode/exonode/internal/text/textfile"
)

const text = "größe: 1\nname: \U0001F511\n"

func wide(s string, little bool) string {
	var b strings.Builder
	for _, u := range utf16.Encode([]rune(s)) {
		high, low := byte(u>>8), byte(u)
		if little {
			high, low = low, high
		}
		b.Write([]byte{high, low})
	}
	return b.String()
}

func zip(t *testing.T, s string) string {
	t.Helper()
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	if _, err := io.WriteString(w, s); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func TestSameText(t *testing.T) {
	for name, saved := range map[string]string{
		"plain":              text,
		"byte order mark":    "\ufeff" + text,
		"UTF-16 (Windows)":   wide("\ufeff"+text, true),
		"UTF-16, big endian": wide("\ufeff"+text, false),
		"gzip":               zip(t, text),
		"two gzip files":     zip(t, text[:8]) + zip(t, text[8:]),
		"UTF-16 in gzip":     zip(t, wide("\ufeff"+text, true)),
	} {
		for how, r := range map[string]io.Reader{"": strings.NewReader(saved), ", byte by byte": iotest.OneByteReader(strings.NewReader(saved))} {
			if got, err := io.ReadAll(textfile.Reader(r)); err != nil || string(got) != text {
				t.Errorf("%s%s: got %q, %v", name, how, got, err)
			}
		}
		if got, err := textfile.Text([]byte(saved), "f"); err != nil || string(got) != text {
			t.Errorf("%s: Text returns %q, %v", name, got, err)
		}
	}
	for _, saved := range []string{"a\r\nb\r\n", "a\rb\r"} {
		if got, err := textfile.Text([]byte(saved), "f"); err != nil || string(got) != "a\nb\n" {
			t.Errorf("%q: got %q, %v", saved, got, err)
		}
	}
}

func TestJSONError(t *testing.T) {
	for text, want := range map[string]string{
		"{\n“a”: 1}":         "line 2: typographic quotes, such as “ and ”, or another special character: use plain quotes (\")",
		"{\n\"a\": 1,\n}":    "line 3: invalid character '}' looking for beginning of object key string",
		"{\n\"a\": \"x\"\n}": "line 2: json: cannot unmarshal string into Go value of type int",
		"":                   "it ends early",
	} {
		err := json.NewDecoder(strings.NewReader(text)).Decode(&map[string]int{})
		if got := textfile.JSONError(err, []byte(text)); got.Error() != want {
			t.Errorf("%q: got %v, want %s", text, got, want)
		}
	}
}

// TestPEM checks that a key copied from another kind of file is still read correctly.
func TestPEM(t *testing.T) {
	const key = "-----BEGIN PRIVATE KEY-----\nMC4CAQ==\n-----END PRIVATE KEY-----\n"
	for _, s := range []string{
		key, "\n" + key + "\n", "  " + strings.ReplaceAll(key, "\n", "\n  "), `"` + strings.TrimSpace(key) + `"`,
		`"` + strings.ReplaceAll(key, "\n", `\n`) + `",`,
	} {
		if got, err := textfile.Text([]byte(s), "f"); err != nil || string(got) != key {
			t.Errorf("%q: got %q, %v", s, got, err)
		}
	}
}

func TestSigned(t *testing.T) {
	const note = "log\n1\n\n— log AAAA\n"
	for _, s := range []string{note, strings.TrimSpace(note), note + "\n \n", "\ufeff" + strings.ReplaceAll(note, "\n", "\r\n") + "\r\n"} {
		if got := string(textfile.Signed([]byte(s))); got != note {
			t.Errorf("%q: got %q", s, got)
		}
	}
	if got := textfile.Signed([]byte("\r\n")); len(got) != 0 {
		t.Errorf("a blank file: got %q", got)
	}
}

func TestReaderKeepsOtherBytes(t *testing.T) {
	for _, s := range []string{"", "x", "\xef\xbb", "\xef\xbbx", "\x00\x01\x02", "a\r\nb", "Gr\xf6\xdfe"} {
		if got, err := io.ReadAll(textfile.Reader(strings.NewReader(s))); err != nil || string(got) != s {
			t.Errorf("%q became %q, %v", s, got, err)
		}
	}
	broken := errors.New("broken")
	if _, err := io.ReadAll(textfile.Reader(iotest.ErrReader(broken))); !errors.Is(err, broken) {
		t.Errorf("got %v", err)
	}
	if _, err := io.ReadAll(textfile.Reader(strings.NewReader(zip(t, text)[:20]))); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("half a gzip file: got %v", err)
	}
}

// TestReaderDoesNotWaitForMore checks that Reader returns a short line at once, even if the pipe
// then stays silent.
func TestReaderDoesNotWaitForMore(t *testing.T) {
	r, w := io.Pipe()
	defer w.Close()
	go func() { _, _ = io.WriteString(w, "{}") }() // ends when it is read
	if n, err := textfile.Reader(r).Read(make([]byte, 10)); n != 2 || err != nil {
		t.Errorf("got %d bytes, %v", n, err)
	}
}

func TestOtherFilesAreNamed(t *testing.T) {
	for _, c := range []struct{ content, want string }{
		{"a: 1\nb: Gr\xf6\xdfe\n", "f is not UTF-8 (line 2 looks like Latin-1 or Windows-1252): save it as UTF-8"},
		{wide("name: x\n", true), "f looks like UTF-16 without a byte order mark: save it as UTF-8"},
		{"name: abcdefgh\x00\n", "f is not text: line 1 has a NUL byte"},
		{"PK\x03\x04\x14\x00", "f is an office document or a zip archive: save it as plain text, or unpack it"},
		{"%PDF-1.7\n", "f is a PDF document: save it as plain text"},
		{`{\rtf1\ansi`, "f is a rich text (RTF) document: save it as plain text"},
		{"<!DOCTYPE html>\n<html>", "f is a web page: download the file itself"},
		{"\x30\x82\x01\x0a\x02", "f is a certificate or a key in binary form (DER or PKCS #12): convert it to PEM"},
		{zip(t, zip(t, text)), "f is compressed twice: decompress it"},
		{zip(t, text)[:20], "decompress f: unexpected EOF"},
		{zip(t, strings.Repeat(" ", 17<<20)), "f has more than 16 MiB once it is decompressed"},
	} {
		if _, err := textfile.Text([]byte(c.content), "f"); err == nil || err.Error() != c.want {
			t.Errorf("%.20q: got %v, want %s", c.content, err, c.want)
		}
	}
}
