package forward

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/exonode/exonode/internal/files/reread"
)

// headersFile has a destination's headers. They are replaced without a trial: they select the customer's account, so
// the old ones are no safe fallback. Not safe for concurrent use.
type headersFile struct {
	set  *reread.Set
	path string
	// loaded is nil until load has succeeded.
	loaded *reread.File[http.Header]
	// failed is set once load has failed.
	failed bool
}

func (s *settings) headers() (*headersFile, error) {
	if s.values["headers-file"] == "" {
		return &headersFile{loaded: reread.Fixed[http.Header](nil)}, nil
	}
	if strings.Contains(s.values["headers-file"], ": ") { // the error of a missing file would quote it
		return nil, errors.New("headers-file: want the path of a file that has the headers")
	}
	return &headersFile{set: s.files, path: s.path("headers-file")}, nil
}

// load begins to follow the file, unless an earlier call has.
func (h *headersFile) load() (err error) {
	if h.loaded != nil {
		return nil
	}
	h.loaded, err = reread.Load(h.set, reread.Source[http.Header]{
		What: "headers in " + h.path, Paths: []string{h.path}, Late: h.failed,
		Parse: func(contents [][]byte) (http.Header, error) { return parseHeaders(string(contents[0])) },
	})
	if err != nil {
		h.failed = true
		return fmt.Errorf("headers-file: %w", err)
	}
	return nil
}

// parseHeaders reads lines of the form `Name: value`. It skips empty lines and comments.
func parseHeaders(text string) (http.Header, error) {
	headers := make(http.Header)
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		name, value, _ := strings.Cut(line, ":")
		name = http.CanonicalHeaderKey(strings.TrimSpace(name))
		value = strings.TrimSpace(value)
		if err := checkHeader(name, value); err != nil {
			return nil, fmt.Errorf("line %d: %w", i+1, err)
		}
		if headers[name] != nil {
			return nil, fmt.Errorf("line %d: an earlier line has the same header", i+1)
		}
		headers.Set(name, value)
	}
	if len(headers) == 0 {
		return nil, errors.New("the file has no header")
	}
	return headers, nil
}

func checkHeader(name, value string) error {
	if !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value) || value == "" {
		return errors.New("want `Name: value`, such as `Authorization: Bearer TOKEN`")
	}
	switch name {
	case "Host", "Connection", "Content-Length", "Content-Encoding", "Transfer-Encoding", "Accept-Encoding":
		return fmt.Errorf("remove %s, which the node decides itself", name)
	}
	switch {
	case value[0] == '"' || value[0] == '\'':
		return errors.New("write the value without quotes")
	case value == "Bearer" || value == "Splunk" || value == "Basic": // as after a failed `echo "Bearer $(program)"`
		return errors.New("the token is missing")
	}
	return nil
}
