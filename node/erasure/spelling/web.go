package spelling

import (
	"bytes"
	"html"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"
)

var (
	query  = regexp.MustCompile(`\?[\w.%-]+=[^\s"]*`)
	entity = regexp.MustCompile(`^&#?[[:alnum:]]+;$`)
	colour = regexp.MustCompile(`^\x1b\[[0-9;]*m`)
)

const (
	// maxWebEscape is the size of the longest entity or colour that is recognised.
	maxWebEscape = 32
	// webSigns has the characters with which the escapes of readWebEscape begin.
	webSigns = "%&\\\x1b"
)

func has(text []byte, c byte) bool { return bytes.IndexByte(text, c) >= 0 }

// plusAsSpace reads each + in the query of a URL as a space. A query with an @ wasn't encoded, so jo+ann@example.com stays.
func plusAsSpace(text []byte) []byte {
	if !has(text, '?') || !has(text, '+') {
		return text
	}
	return query.ReplaceAllFunc(text, func(q []byte) []byte {
		if has(q, '@') {
			return q
		}
		return bytes.ReplaceAll(q, []byte("+"), []byte(" "))
	})
}

// unescapeWeb decodes one level of the escapes of URLs, HTML and servers' logs.
func unescapeWeb(text []byte) []byte {
	if !hasWebSign(text) {
		return text
	}
	out := make([]byte, 0, len(text))
	for {
		at := bytes.IndexAny(text, webSigns)
		if at < 0 {
			return append(out, text...)
		}
		meaning, size := readWebEscape(text[at:])
		if size == 0 { // the sign stands for itself
			at++
		}
		out = append(out, text[:at]...)
		out = append(out, meaning...)
		text = text[at+size:]
	}
}

// hasWebSign is much faster than bytes.ContainsAny.
func hasWebSign(text []byte) bool {
	for i := range len(webSigns) {
		if has(text, webSigns[i]) {
			return true
		}
	}
	return false
}

// readWebEscape reads %C3%BC, \xC3\xBC, &uuml; or a terminal's colour at the start of a text. size is 0 if there is none.
func readWebEscape(text []byte) (meaning string, size int) {
	if len(text) == 0 {
		return "", 0
	}
	text = text[:min(len(text), maxWebEscape)]
	switch text[0] {
	case '%':
		return readBytes(text, "%")
	case '\\':
		return readBytes(text, `\x`)
	case '\x1b':
		return "", len(colour.Find(text))
	case '&':
		return readEntity(text)
	}
	return "", 0
}

// readEntity reads an entity of HTML, such as &uuml;.
func readEntity(text []byte) (meaning string, size int) {
	written := text[:1+bytes.IndexByte(text, ';')]
	if !entity.Match(written) {
		return "", 0
	}
	meaning = html.UnescapeString(string(written))
	if meaning != ";" && strings.HasSuffix(meaning, ";") { // at most its start is an entity, as &eth is in Ann&ethan;
		return "", 0
	}
	return meaning, len(written)
}

// readBytes reads one character of UTF-8, whose bytes are each written as a prefix and two hexadecimal digits.
func readBytes(text []byte, prefix string) (character string, size int) {
	code := make([]byte, 0, utf8.UTFMax)
	for !utf8.FullRune(code) {
		digits, ok := bytes.CutPrefix(text[size:], []byte(prefix))
		if !ok || len(digits) < 2 {
			return "", 0
		}
		c, err := strconv.ParseUint(string(digits[:2]), 16, 8)
		if err != nil {
			return "", 0
		}
		code = append(code, byte(c))
		size += len(prefix) + 2
	}
	if !utf8.Valid(code) {
		return "", 0
	}
	return string(code), size
}
