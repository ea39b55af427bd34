package outbound

import (
	"bytes"
	"fmt"
	"io"
)

// unsolicited begins the line in which net/http quotes the bytes that follow an answer, such as a body after status 204.
const unsolicited = "Unsolicited response received on idle HTTP channel"

// UnquotedLog is an output for package log. It removes a server's bytes from the lines of net/http, since they can
// repeat a header or a payload. A transport has no setting for that.
type UnquotedLog struct{ To io.Writer }

// Write takes one whole line.
func (u UnquotedLog) Write(line []byte) (int, error) {
	prefix, _, found := bytes.Cut(line, []byte(unsolicited))
	if !found {
		return u.To.Write(line)
	}
	_, err := fmt.Fprintf(u.To, "%s%s\n", prefix, unsolicited)
	return len(line), err
}
