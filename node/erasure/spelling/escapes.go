package spelling

import (
	"bytes"
	"encoding/json"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// maxNesting is how many levels of escapes are decoded. At that level, an encoder writes 65,535 backslashes before a quote.
const maxNesting = 16

func hasBackslash(text []byte) bool { return has(text, '\\') }

// readings returns what a payload may say. The first reading decodes only the escapes of valid JSON, so it keeps CORP\nancy.
// Each later one takes the remaining backslashes for escapes, which is right for JSON that is cut off or part of a log line.
// The last one also decodes URLs and HTML.
func readings(payload []byte) [][]byte {
	text := decodeJSON(payload, maxNesting)
	all := [][]byte{text}
	for len(all) <= maxNesting && hasBackslash(text) {
		next := unescape(text)
		if len(next) == len(text) {
			break
		}
		text = next
		all = append(all, text)
	}
	decoded := unescapeWeb(plusAsSpace(text))
	if !bytes.Equal(decoded, text) {
		all = append(all, unescapeWeb(decoded)) // a URL within a URL is encoded twice
	}
	return all
}

// decodeJSON decodes the escapes in the strings of valid JSON, and in the JSON that those hold. It returns other texts unchanged.
func decodeJSON(text []byte, levels int) []byte {
	if levels == 0 || !hasBackslash(text) || !json.Valid(text) {
		return text
	}
	out := make([]byte, 0, len(text))
	for {
		start := 1 + bytes.IndexByte(text, '"')
		if start == 0 {
			return append(out, text...)
		}
		end := start
		for text[end] != '"' {
			if text[end] == '\\' {
				end++
			}
			end++
		}
		out = append(out, text[:start]...)
		out = append(out, decodeJSON(unescape(text[start:end]), levels-1)...)
		out = append(out, '"')
		text = text[end+1:]
	}
}

// unescape decodes one level of escapes. It keeps a backslash that starts none.
func unescape(text []byte) []byte {
	if !hasBackslash(text) {
		return text
	}
	out := make([]byte, 0, len(text))
	for {
		at := bytes.IndexByte(text, '\\')
		if at < 0 {
			return append(out, text...)
		}
		r, size := readEscape(text[at:])
		out = append(out, text[:at]...)
		out = utf8.AppendRune(out, r)
		text = text[at+size:]
	}
}

// readEscape returns the character for the backslash at the start of a text, and the size of its escape.
func readEscape(text []byte) (r rune, size int) {
	const letters, meanings = `"'\/bfnrt`, "\"'\\/\b\f\n\r\t" // SQL and Python escape apostrophes too
	if len(text) > 1 {
		if i := strings.IndexByte(letters, text[1]); i >= 0 {
			return rune(meanings[i]), 2
		}
	}
	r, ok := readCode(text)
	if !ok {
		return '\\', 1
	}
	second, _ := readCode(text[codeSize:])
	if pair := utf16.DecodeRune(r, second); pair != utf8.RuneError {
		return pair, 2 * codeSize
	}
	return r, codeSize
}

const codeSize = len(`\u00fc`)

// readCode reads an escape such as \u00fc at the start of a text.
func readCode(text []byte) (_ rune, ok bool) {
	if len(text) < codeSize || text[0] != '\\' || text[1] != 'u' {
		return 0, false
	}
	code, err := strconv.ParseUint(string(text[2:codeSize]), 16, 16)
	return rune(code), err == nil
}
