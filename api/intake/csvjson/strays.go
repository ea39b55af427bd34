package csvjson

import (
	"bytes"
	"errors"
	"io"
	"regexp"

	"github.com/exonode/exonode/internal/text/textfile"
)

// FormatError reports an input that doesn't have the expected format.
type FormatError struct {
	// Problem describes the input, such as "is CSV, not JSON".
	Problem string
	// Command is a shell command that submits the input, or "". It calls the input FILE, and
	// the kind of the events KIND.
	Command string
}

// Error implements error.
func (e *FormatError) Error() string { return "the input " + e.Problem }

// afterStrays returns a function like next, which first makes sure that the input is JSON.
func (o *objects) afterStrays() func() (Record, error) {
	var waiting []Record // the first object, and the lines before it
	isJSON := false
	return func() (Record, error) {
		for !isJSON {
			p := Record{}
			err := io.EOF
			if len(waiting) < maxStrays {
				p, err = o.next()
			}
			if errors.Is(err, io.EOF) && len(waiting) > 0 {
				return p, otherFormat(waiting[0].Text)
			}
			if err != nil {
				return p, err
			}
			waiting = append(waiting, p)
			opensObject := p.Flaw == nil && p.Text[0] == '{' && !bytes.HasPrefix(p.Text, []byte("{\x00"))
			isJSON = p.Flaw != nil || opensObject
			if isJSON {
				break
			}
			if o.Keep { // a stray byte must not stop a reader that keeps what it can't read
				p.Text = bytes.ToValidUTF8(p.Text, nil)
			}
			if problem := textfile.Problem(p.Text); problem != "" {
				return p, &FormatError{Problem: problem}
			}
		}
		if len(waiting) == 0 {
			return o.next()
		}
		p := waiting[0]
		waiting = waiting[1:]
		return p, nil
	}
}

// maxStrays is the maximum number of lines at the start of an input that aren't JSON. A log may
// begin with a program's greeting, or in the middle of an event.
const maxStrays = 10

// mistaken are texts that people mistake for events, with patterns for their first line.
var mistaken = []struct {
	line, problem, command string
}{
	{`^<\d+>|^[A-Z][a-z][a-z] [ \d]\d \d\d:\d\d|^\d{4}[-/]\d\d[-/]\d\d[ T]`, "is a text log, not JSON", submitText},
	{`^<`, "is XML, not JSON: convert it to JSON lines first", ""},
	{`^(---|- |[a-z]\w*:( |$))`, "is YAML, not JSON: convert it to JSON lines first", ""},
	{`^("[^"]*"|[\w.-]+)(,("[^"]*"|[\w.-]*))+$`, "is CSV, not JSON", submitCSV},
	{`^("[^"]*"|[\w.-]+)(;("[^"]*"|[\w.-]*))+$`, "is CSV, not JSON", submitCSV},
	{`^("[^"]*"|[\w.-]+)(\t("[^"]*"|[\w.-]*))+$`, "is CSV, not JSON", submitCSV},
	{`^`, "has no JSON objects", submitText},
}

const (
	submitText = "exonode submit --raw --format text --file FILE --kind KIND"
	submitCSV  = "exonode submit --raw --format csv --file FILE --kind KIND"
)

// otherFormat describes an input without JSON objects, judging by its first line.
func otherFormat(line []byte) error {
	line = bytes.TrimSpace(line)
	for _, f := range mistaken {
		if regexp.MustCompile(f.line).Match(line) {
			return &FormatError{f.problem, f.command}
		}
	}
	return nil
}
