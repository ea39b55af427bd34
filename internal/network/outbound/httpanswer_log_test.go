package outbound

import (
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

type logLines chan string

func (l logLines) Write(line []byte) (int, error) {
	l <- string(line)
	return len(line), nil
}

// TestUnquotedLog uses the real transport, so it fails if a release of Go changes the line.
func TestUnquotedLog(t *testing.T) {
	lines := make(logLines, 10)
	defer log.SetOutput(log.Writer())
	log.SetOutput(UnquotedLog{To: lines})
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		conn, _, _ := http.NewResponseController(w).Hijack()
		fmt.Fprint(conn, "HTTP/1.1 204 No Content\r\n\r\nSECRET")
		conn.Close()
	}))
	defer receiver.Close()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, receiver.URL, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	res, err := receiver.Client().Do(req)
	if err != nil {
		t.Fatal(err)
	}
	res.Body.Close()
	if line := <-lines; strings.Contains(line, "SECRET") {
		t.Errorf("logged %q", line)
	}
	log.Print(`another "line"`)
	if line := <-lines; !strings.Contains(line, `another "line"`) {
		t.Errorf("logged %q", line)
	}
}
