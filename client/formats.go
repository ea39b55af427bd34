package client

import (
	"bytes"
	"regexp"
)

// FormatError reports an input that isn't JSON.
type FormatError struct {
	// Problem describes the input, such as "is CSV, not JSON".
	Problem string
	// Command is a shell command that submits the input, or "". It calls the input FILE, and
	// the kind of the events KIND.
	Command string
}

// Error implements error.
func (e *FormatError) Error() string {
	if e.Command == "" {
		return "the input " + e.Problem
	}
	return "the input " + e.Problem + ": to submit it, use `" + e.Command + "`"
}

// maxStrays is the maximum number of lines at the start of an input that aren't JSON. A log may
// begin with a program's greeting, or in the middle of an event.
const maxStrays = 10

// formats are texts that people mistake for events, with patterns for their first line.
var formats = []struct {
	line             *regexp.Regexp
	problem, command string
}{
	{regexp.MustCompile(`^<\d+>|^[A-Z][a-z][a-z] [ \d]\d \d\d:\d\d|^\d{4}[-/]\d\d[-/]\d\d[ T]`), "is a text log, not JSON", submitText},
	{regexp.MustCompile(`^<`), "is XML, not JSON: convert it to JSON lines first", ""},
	{regexp.MustCompile(`^(---|- |[a-z]\w*:( |$))`), "is YAML, not JSON: convert it to JSON lines first", ""},
	{regexp.MustCompile(`^("[^"]*"|[\w.-]+)(,("[^"]*"|[\w.-]*))+$`), "is CSV, not JSON", submitCSV},
	{regexp.MustCompile(`^("[^"]*"|[\w.-]+)(;("[^"]*"|[\w.-]*))+$`), "is CSV, not JSON", submitCSV},
	{regexp.MustCompile(`^("[^"]*"|[\w.-]+)(\t("[^"]*"|[\w.-]*))+$`), "is CSV, not JSON", submitCSV},
	{regexp.MustCompile(`^`), "has no JSON objects", submitText},
}

const (
	submitText = "exonode submit --raw --format text --file FILE --kind KIND"
	submitCSV  = "exonode submit --raw --format csv --file FILE --kind KIND"
)

// otherFormat describes an input without JSON objects, judging by its first line.
func otherFormat(line []byte) error {
	line = bytes.TrimSpace(line)
	for _, f := range formats {
		if f.line.Match(line) {
			return &FormatError{f.problem, f.command}
		}
	}
	return nil
}
