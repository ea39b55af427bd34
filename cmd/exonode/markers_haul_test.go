package main

import (
	"archive/zip"
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"encoding/hex"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// markerPattern matches what belongs to the other customer. ownMarker is in a payload of acme's.
var markerPattern = regexp.MustCompile(`private-[a-z]+`)

const ownMarker = "acme-payload"

// haul notes the markers in everything that one audience gets.
type haul struct {
	t *testing.T
	// markers has the first request that has yielded each one.
	markers map[string]string
	hasOwn  bool
}

func newHaul(t *testing.T) *haul { return &haul{t: t, markers: make(map[string]string)} }

// add searches the answer to a request. It ignores the request's own markers, which an answer may repeat.
func (h *haul) add(request string, answer []byte) {
	asked := markerPattern.FindAllString(request, -1)
	for _, text := range decodings(answer, 3) {
		h.hasOwn = h.hasOwn || bytes.Contains(text, []byte(ownMarker))
		for _, found := range markerPattern.FindAll(text, -1) {
			marker := string(found)
			if h.markers[marker] == "" && !slices.Contains(asked, marker) {
				h.markers[marker] = request
			}
		}
	}
}

// addFiles searches a file, or all files below a directory.
func (h *haul) addFiles(request, root string) {
	for _, content := range filesBelow(h.t, root) {
		h.add(request, content)
	}
}

func (h *haul) wantNoMarkers() {
	for _, marker := range slices.Sorted(maps.Keys(h.markers)) {
		h.t.Errorf("%s is in the answer to %q", marker, h.markers[marker])
	}
}

// wantOnlyOwn also fails if acme's own data is missing, since refusals alone would prove nothing.
func (h *haul) wantOnlyOwn() {
	h.wantNoMarkers()
	if !h.hasOwn {
		h.t.Errorf("no answer has %s", ownMarker)
	}
}

// decodings returns a text, and what it has in base64, hexadecimal, gzip or zip, to some depth.
func decodings(text []byte, depth int) [][]byte {
	all := [][]byte{text}
	if depth == 0 {
		return all
	}
	for _, inner := range append(unpacked(text), decodedWords(text)...) {
		all = append(all, decodings(inner, depth-1)...)
	}
	return all
}

// decodedWords decodes each long word as hexadecimal and as base64, as far as it can. Other letters may precede the
// encoded part, so it tries each alignment.
func decodedWords(text []byte) (all [][]byte) {
	const shortest = 12
	isSeparator := func(r rune) bool { return !strings.ContainsRune(base64Letters, r) }
	for word := range bytes.FieldsFuncSeq(text, isSeparator) {
		if len(word) < shortest {
			continue
		}
		standard := fromURLAlphabet.Replace(string(word))
		for skip := range 4 {
			fromBase64, _ := base64.RawStdEncoding.DecodeString(standard[skip:])
			fromHex, _ := hex.DecodeString(standard[skip:])
			all = append(all, fromBase64, fromHex)
		}
	}
	return all
}

const base64Letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789+/-_"

var fromURLAlphabet = strings.NewReplacer("-", "+", "_", "/")

// unpacked returns the contents of a gzip or zip file, as far as they can be read.
func unpacked(text []byte) (all [][]byte) {
	read := func(r io.Reader, err error) {
		if err == nil {
			content, _ := io.ReadAll(r)
			all = append(all, content)
		}
	}
	if bytes.HasPrefix(text, []byte("\x1f\x8b")) {
		read(gzip.NewReader(bytes.NewReader(text)))
	}
	if !bytes.HasPrefix(text, []byte("PK")) {
		return all
	}
	if archive, err := zip.NewReader(bytes.NewReader(text), int64(len(text))); err == nil {
		for _, f := range archive.File {
			read(f.Open())
		}
	}
	return all
}

func TestHaulFindsEncodedMarkers(t *testing.T) {
	plain := []byte(`{"note":"private-note"}`)
	encoded := base64.StdEncoding.EncodeToString(plain)
	var gzipped, zipped bytes.Buffer
	g := gzip.NewWriter(&gzipped)
	sure(g.Write([]byte(encoded)))
	_ = g.Close() // a buffer doesn't fail
	z := zip.NewWriter(&zipped)
	sure(sure(z.Create("file")).Write(bytes.Repeat(plain, 9)))
	_ = z.Close()
	for _, text := range []string{"extra " + encoded, "x" + encoded, hex.EncodeToString(plain), gzipped.String(), zipped.String()} {
		h := newHaul(t)
		h.add("a request", []byte(text))
		if h.markers["private-note"] == "" {
			t.Errorf("found no marker in %q", text)
		}
	}
}
