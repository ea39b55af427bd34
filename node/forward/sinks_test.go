package forward

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/files/atomicfile"
	"github.com/exonode/exonode/node/forward/webhook"
)

func messages(t *testing.T, epoch, from, to uint64, payload string) (batch []message) {
	for n := from; n < to; n++ {
		batch = append(batch, format{payloads: true}.message(entry(t, epoch, n, payload), false, 0))
	}
	return batch
}

// checkFiles checks that a directory's files have exactly the messages, and returns their paths.
func checkFiles(t *testing.T, d *directory, want ...message) []string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(d.path, "*.jsonl"))
	must(t, err)
	var got, lines []byte
	for _, name := range files {
		b, err := os.ReadFile(name)
		must(t, err)
		got = append(got, b...)
	}
	for _, m := range want {
		lines = append(append(lines, m.json...), '\n')
	}
	if !bytes.Equal(got, lines) {
		t.Fatalf("the files hold\n%.3000s\nwant\n%.3000s", got, lines)
	}
	return files
}

// TestDirectoryAfterACrash cuts a file where a crash can, and repeats the batch.
func TestDirectoryAfterACrash(t *testing.T) {
	batch := messages(t, 0, 8, 11, fmt.Sprintf("%q", strings.Repeat("x", 20_000)))
	one := int64(len(batch[0].json) + 1)
	for _, size := range []int64{0, 5, one - 1, one, one + 1, 2*one + 10_000} {
		for _, junk := range []int64{0, 3 * one} { // a power failure can leave zeros
			d := newDirectory(t.TempDir(), "archive")
			must(t, d.send(t.Context(), batch))
			file := checkFiles(t, d, batch...)[0]
			must(t, errors.Join(os.Truncate(file, size), os.Truncate(file, size+junk), d.send(t.Context(), batch)))
			checkFiles(t, d, batch...)
		}
	}
}

func TestDirectoryFiles(t *testing.T) {
	d := newDirectory(t.TempDir(), "archive")
	d.fileBytes = 1000 // two lines
	all := messages(t, 0, 0, 7, "1")
	for _, batch := range [][]message{all[:3], all[:1], all[1:6], all[2:4], all} { // as from two leaders
		must(t, d.send(t.Context(), batch))
	}
	if files := checkFiles(t, d, all...); len(files) != 4 || filepath.Base(files[1]) != "archive.00000000.0.000000000002.jsonl" {
		t.Errorf("the files are %v", files)
	}
	recovered := messages(t, 1, 5, 6, "2")
	must(t, d.send(t.Context(), append(all[:5:5], recovered...)))
	files := checkFiles(t, d, append(all, recovered...)...)

	must(t, os.WriteFile(files[4], []byte("a note\n"), 0o600))
	if err := d.send(t.Context(), recovered); err == nil || !strings.Contains(err.Error(), files[4]) {
		t.Errorf("with a foreign line: %v", err)
	}
	unlock, err := atomicfile.Lock(filepath.Join(d.path, ".archive.lock"))
	must(t, err)
	defer unlock()
	if err := d.send(t.Context(), recovered); !errors.Is(err, atomicfile.ErrLocked) {
		t.Errorf("with another writer: %v", err)
	}
	if err := newDirectory(filepath.Join(d.path, "unmounted"), "archive").send(t.Context(), all); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("without the directory: %v", err)
	}
}

// TestSyslog checks that a batch only counts as delivered if the receiver has read it.
func TestSyslog(t *testing.T) {
	batch := []message{{time: 1_000_001_999, json: []byte(`{"a":"ü"}`)}, {decision: chain.Deny, json: []byte(`{}`)}}
	send := func(receive func(conn *net.TCPConn, cancel func())) error {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		must(t, err)
		defer l.Close()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go func() {
			if conn, err := l.Accept(); err == nil {
				defer conn.Close()
				receive(conn.(*net.TCPConn), cancel)
			}
		}()
		return newSyslog(l.Addr().String(), nil, "my cluster", byOctets).send(ctx, batch)
	}
	const first, second = `<110>1 1970-01-01T00:00:01.000001Z my_cluster exonode - entry - {"a":"ü"}`, `<108>1 1970-01-01T00:00:00.000000Z my_cluster exonode - entry - {}`
	got := make(chan []byte, 1)
	must(t, send(func(conn *net.TCPConn, _ func()) {
		b, _ := io.ReadAll(conn)
		got <- b
	}))
	if b, want := <-got, "74 "+first+"66 "+second; string(b) != want {
		t.Errorf("received\n%s, want\n%s", b, want)
	}
	for setting, want := range map[string]string{
		"":                "74 " + first + "66 " + second,
		"framing: octets": "74 " + first + "66 " + second,
		"framing: lines":  first + "\n" + second + "\n",
	} {
		all, err := parse(nil, []byte("a: {syslog: 'tcp://h', "+setting+"}"), "", "my cluster")
		must(t, err)
		s := all[0].sink.(*syslog)
		if b := s.frame(s.frame(nil, &batch[0]), &batch[1]); string(b) != want {
			t.Errorf("with %q, the frames are\n%s, want\n%s", setting, b, want)
		}
	}
	for name, receive := range map[string]func(*net.TCPConn, func()){
		"refuses": func(*net.TCPConn, func()) {},
		"answers": func(conn *net.TCPConn, _ func()) {
			_, _ = io.ReadAll(conn)
			_, _ = io.WriteString(conn, "HTTP/1.1 400")
		},
		"crashes": func(conn *net.TCPConn, _ func()) { _, _ = io.ReadAll(conn); _ = conn.SetLinger(0) },
		"hangs":   func(conn *net.TCPConn, cancel func()) { _, _ = io.ReadAll(conn); cancel(); <-t.Context().Done() },
	} {
		if err := send(receive); err == nil || name == "crashes" && !errors.Is(err, errReset) {
			t.Errorf("with a receiver that %s: %v", name, err)
		}
	}
}

// TestWebhookRefuses answers the second request of a batch with an error.
func TestWebhookRefuses(t *testing.T) {
	batch := messages(t, 0, 0, 3, "1")
	for _, test := range []struct {
		status     int
		retryAfter string
		delay      time.Duration
		text       string
	}{
		{429, "120", 2 * time.Minute, "429 Too Many Requests"},
		{503, "Fri, 31 Dec 9999 23:59:59 GMT", longestRetry, "503"},
		{503, "Thu, 01 Jan 1970 00:00:00 GMT", 0, "503"},
		{400, "soon", 0, "400"},
		{413, "", 0, "set max-size"},
		{302, "", 0, "302 Found"},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/" && r.Header.Get("Webhook-Id") == batch[1].hash.String() {
				w.Header().Set("Retry-After", test.retryAfter)
				w.Header().Set("Location", "/login")
				w.WriteHeader(test.status)
			}
		}))
		to, err := webhook.NewEndpoint(server.URL, strings.Repeat("A", 32))
		must(t, err)
		err = hook{to}.send(t.Context(), batch)
		server.Close()
		if p, ok := errors.AsType[*partialError](err); !ok || p.confirmed != 1 || askedDelay(err) != test.delay || !strings.Contains(err.Error(), test.text) {
			t.Errorf("%+v: %v, with a delay of %v", test, err, askedDelay(err))
		}
	}
}

// TestSyslogStops checks that a proper end of TLS only confirms a batch if the receiver has read all of it.
func TestSyslogStops(t *testing.T) {
	keys := httptest.NewTLSServer(nil)
	defer keys.Close()
	for _, reset := range []bool{false, true} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		must(t, err)
		defer l.Close()
		go func() {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			defer conn.Close()
			secure := tls.Server(conn, keys.TLS)
			_, _ = io.ReadAll(secure)
			_ = secure.CloseWrite()
			if reset { // as the system does if data is unread
				_ = conn.(*net.TCPConn).SetLinger(0)
			}
		}()
		s := newSyslog(l.Addr().String(), keys.Client().Transport.(*http.Transport).TLSClientConfig, "c", byOctets)
		s.linger = minLinger
		if err := s.send(t.Context(), messages(t, 0, 0, 1, "1")); (err != nil) != reset {
			t.Errorf("with reset %v: %v", reset, err)
		}
	}
}

// TestSyslogAwaitsTCP has a receiver that ignores the end of TLS, as Netty does.
func TestSyslogAwaitsTCP(t *testing.T) {
	keys := httptest.NewTLSServer(nil)
	defer keys.Close()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer l.Close()
	go func() {
		if conn, err := l.Accept(); err == nil {
			defer conn.Close()
			_, _ = io.Copy(io.Discard, tls.Server(conn, keys.TLS))
			_, _ = io.Copy(io.Discard, conn)
		}
	}()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	s := newSyslog(l.Addr().String(), keys.Client().Transport.(*http.Transport).TLSClientConfig, "c", byOctets)
	s.linger = minLinger
	must(t, s.send(ctx, messages(t, 0, 0, 1, "1")))
}

// TestSyslogSize checks that max-size covers a whole frame, with the longest header.
func TestSyslogSize(t *testing.T) {
	for _, name := range []string{"lines", "octets"} {
		all, err := parse(nil, []byte("a: {syslog: 'tcp://h', max-size: 2000000, framing: "+name+"}"), "", strings.Repeat("c", 200))
		must(t, err)
		if n := len(all[0].sink.(*syslog).frame(nil, &message{json: make([]byte, all[0].format.limit)})); n > 2_000_000 {
			t.Errorf("with %s, a frame has %d bytes", name, n)
		}
	}
}

// TestSyslogLeavesSilentConnection checks that a batch on a dropped connection isn't confirmed, and that the next one arrives.
func TestSyslogLeavesSilentConnection(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer l.Close()
	dropped, giveUp := context.WithCancel(t.Context())
	defer giveUp()
	received := make(chan []byte, 1)
	go func() {
		defer close(received)
		silent, err := l.Accept()
		if err != nil {
			return
		}
		defer silent.Close()
		_, _ = io.ReadAll(silent)
		giveUp()
		conn, err := l.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		text, _ := io.ReadAll(conn)
		received <- text
	}()
	s := newSyslog(l.Addr().String(), nil, "c", byLines)
	batch := []message{{json: []byte(`{"n":1}`)}}
	if s.send(dropped, batch) == nil {
		t.Error("a silence has confirmed the batch")
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	must(t, s.send(ctx, batch))
	if text := <-received; !strings.Contains(string(text), `{"n":1}`) {
		t.Errorf("the new connection got %q", text)
	}
}
