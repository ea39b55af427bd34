package faults_test

import (
	"bytes"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/internal/faults"
)

// TestLoseAnswers checks which answers are lost, and that the journal says what the client saw.
func TestLoseAnswers(t *testing.T) {
	set := faults.New(faults.Config{})
	journal := bytes.NewBufferString(`{"stage":"lo`) // a crash has torn this note
	set.KeepJournal(journal)
	if err := set.Apply(faults.Plan{LoseAnswers: true}); err != nil {
		t.Fatal(err)
	}
	s := httptest.NewUnstartedServer(nil)
	listener, wrap := set.Clients(s.Listener.(*net.TCPListener))
	s.Listener, s.Config.Handler = listener, wrap(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if faults.RequestOf(r.Context()).Answer(r.Context(), nil, r.URL.Path == "/new") == nil {
			_, _ = io.WriteString(w, "ok")
		}
	}))
	s.Start()
	var seen, noted []faults.Stage
	for _, path := range []string{"/duplicate", "/new", "/duplicate", "/new", "/new", "/new", "/new", "/new"} {
		stage := faults.Lost
		if resp, err := s.Client().Post(s.URL+path, "", nil); err == nil {
			stage, _ = faults.Answered, resp.Body.Close()
		}
		seen = append(seen, stage)
	}
	s.Close()
	const lost, ok = faults.Lost, faults.Answered
	if want := []faults.Stage{ok, lost, ok, ok, lost, ok, ok, lost}; !slices.Equal(seen, want) {
		t.Errorf("the client saw %v, want %v", seen, want)
	}
	err := faults.ReadJournal(journal, func(n *faults.Note) { noted = append(noted, n.Stage) })
	if err != nil || !slices.Equal(noted, seen) {
		t.Errorf("the journal has %v (%v), but the client saw %v", noted, err, seen)
	}
}

// TestLateAnswer checks that an answer counts only if it reaches a client that still waits.
func TestLateAnswer(t *testing.T) {
	for _, waits := range []bool{true, false} {
		set := faults.New(faults.Config{})
		journal := make(lines, 1)
		set.KeepJournal(journal)
		answered := make(chan struct{})
		s := httptest.NewUnstartedServer(nil)
		listener, wrap := set.Clients(s.Listener.(*net.TCPListener))
		s.Listener, s.Config.Handler = listener, wrap(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_ = set.Apply(faults.Plan{Links: map[string]faults.Link{faults.App: {Rate: 1}}})
			_ = faults.RequestOf(r.Context()).Answer(r.Context(), nil, true)
			_ = http.NewResponseController(w).Flush()
			close(answered)
			if !waits {
				<-r.Context().Done()
				_ = set.Apply(faults.Plan{})
			}
		}))
		s.Start()
		client, err := net.Dial("tcp", s.Listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		_, _ = io.WriteString(client, "GET /v1/events HTTP/1.0\r\n\r\n")
		<-answered
		if waits {
			apply(t, set, faults.Plan{})
		} else {
			_ = client.(*net.TCPConn).CloseWrite() // the node can't tell that from a client that has left
		}
		_, _ = io.ReadAll(client)
		_ = client.Close()
		s.Close()
		if noted := len(journal) > 0; noted != waits || noted && !strings.Contains(<-journal, `"delay":`) {
			t.Errorf("the client waits: %t, but the answer is noted: %t, or lacks its delay", waits, noted)
		}
	}
}

// lines is a journal that another goroutine can read.
type lines chan string

func (l lines) Write(b []byte) (int, error) {
	l <- string(b)
	return len(b), nil
}
