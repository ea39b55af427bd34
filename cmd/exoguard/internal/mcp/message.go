package mcp

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"regexp"
	"strconv"
	"strings"
	"sync"
)

// The methods that the guard looks at.
const (
	methodCall      = "tools/call"
	methodList      = "tools/list"
	methodCancelled = "notifications/cancelled"
	methodChanged   = "notifications/tools/list_changed"
	methodListen    = "subscriptions/listen"
	methodListening = "notifications/subscriptions/acknowledged"
)

// metaPrefix begins the keys of _meta that replace initialize from version 2026-07-28 on.
const metaPrefix = "io.modelcontextprotocol/"

// The error codes of JSON-RPC.
const (
	codeParse    = -32700
	codeInvalid  = -32600
	codeNoMethod = -32601
	codeInternal = -32603
)

var errSyntax = errors.New("the line isn't one JSON object")

// message is a JSON-RPC message. Its values are parts of its line.
type message struct {
	object
	method string
}

// trim returns a line's JSON value, or nil if it doesn't have exactly one.
func trim(line []byte) []byte {
	if !json.Valid(line) {
		return nil
	}
	return bytes.Trim(line, space)
}

const byteOrderMark = "\ufeff"

// nonFinite replaces what Python writes for numbers that JSON lacks. Brackets can't complete a number or an escape.
var nonFinite = strings.NewReplacer("NaN", "[]", "-Infinity", "[]", "Infinity", "[]")

// trimLoosely is trim for a server's line. It allows what some servers write and some clients read: a byte order
// mark, NaN and Infinity.
func trimLoosely(line []byte) []byte {
	line = bytes.TrimPrefix(line, []byte(byteOrderMark))
	if !json.Valid(line) && !json.Valid([]byte(nonFinite.Replace(string(line)))) {
		return nil
	}
	return bytes.Trim(line, space)
}

// parse reads the result of trim. If programs may disagree about what the message is, it returns an error and its
// best reading.
func parse(value []byte) (message, error) {
	o, err := members(value, "id", "method", "params", "result", "error")
	m := message{o, text(o["method"])}
	switch folded := strings.TrimSpace(fold(m.method)); {
	case o == nil:
		err = errSyntax
	case bytes.IndexByte(value, '\r') >= 0: // Python's text streams and Node's readline end a line there
		err = errors.New("it contains a carriage return")
	case o["method"] != nil && m.method == "":
		err = errors.New("its method isn't a name")
	case folded != m.method && (folded == methodCall || folded == methodList):
		err = errors.New("its method can be mistaken for " + folded)
	}
	return m, err
}

// requestID identifies a request, however its ID is spelt. It is empty if the ID is no string or number.
type requestID string

func idOf(value []byte) requestID {
	if is(value, '"') {
		return requestID(`"` + text(value))
	}
	if _, err := strconv.ParseInt(string(value), 10, 64); err == nil {
		return requestID(value)
	}
	if f, err := strconv.ParseFloat(string(value), 64); err == nil {
		return requestID(strconv.FormatFloat(f, 'f', -1, 64))
	}
	return ""
}

// toolsKey matches every spelling of the key "tools". A line without it can't hold a list of tools.
var toolsKey = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?i)"(t|\\u00[57]4)(o|\\u00[46]f){2}(l|\\u00[46]c)(s|\\u00[57]3|\\u017f)("|\\u0000)`)
})

// response returns the line of a response with one member, result or error. id may be nil.
func response(id []byte, member string, value any) []byte {
	return append(encode(map[string]any{"jsonrpc": "2.0", "id": json.RawMessage(id), member: value}), '\n')
}

func failure(id []byte, code int, message string) []byte {
	return response(id, "error", map[string]any{"code": code, "message": message})
}

// refusal answers a tools/call with a text that the model can read.
func refusal(id []byte, params object, reason string) []byte {
	if is(params["task"], '{') { // version 2025-11-25: the client accepts only a task or an error
		return failure(id, codeInternal, reason)
	}
	result := map[string]any{"content": []any{map[string]string{"type": "text", "text": reason}}, "isError": true}
	if at(params["_meta"], metaPrefix+"protocolVersion") != nil {
		result["resultType"] = "complete"
	}
	return response(id, "result", result)
}

// lines writes whole lines for several goroutines.
type lines struct {
	sync.Mutex
	w io.WriteCloser
	// open reports that the last line had no line break.
	open bool
}

func (l *lines) send(line []byte) error {
	l.Lock()
	defer l.Unlock()
	_, err := l.write(line)
	return err
}

// write is send for a caller that holds the lock.
func (l *lines) write(line []byte) (int, error) {
	if l.open {
		if _, err := l.w.Write([]byte{'\n'}); err != nil {
			return 0, err
		}
	}
	l.open = line[len(line)-1] != '\n'
	return l.w.Write(line)
}

func (l *lines) close() {
	l.Lock()
	defer l.Unlock()
	_ = l.w.Close() // the reader sees the end either way
}
