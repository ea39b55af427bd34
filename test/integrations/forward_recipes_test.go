package integrations_test

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/test/kit/processes"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// await polls until a condition holds.
func await(t testing.TB, what string, holds func() bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for tick := time.Tick(50 * time.Millisecond); !holds(); {
		select {
		case <-tick:
		case <-ctx.Done():
			t.Fatalf("gave up waiting for %s", what)
		}
	}
}

// recipes is a directory that was prepared as a page in docs/connect says. Only the ports differ.
type recipes struct {
	t   *testing.T
	dir string
	env []string
	// starts are the commands that keep running.
	starts []string
	// syslog is the receiver's address.
	syslog string

	mu sync.Mutex // guards the fields below
	// posted has the webhook's messages, without those whose ID it had seen.
	posted  []string
	seen    map[string]bool
	repeats int
}

// freePort reserves a port, and the next few, until the test ends.
func freePort(t *testing.T) string {
	ports := new(lab.Ports)
	t.Cleanup(func() { ports.Close() })
	addr, err := ports.Addr()
	must(t, err)
	return strings.TrimPrefix(addr, "127.0.0.1:")
}

// prepare writes the blocks that name a file after their language, and runs those marked "prepare".
func prepare(t *testing.T, guide string) *recipes {
	r := &recipes{t: t, dir: t.TempDir(), env: lab.Environment(), seen: make(map[string]bool)}
	hook := httptest.NewServer(r)
	t.Cleanup(hook.Close)
	port := freePort(t)
	r.syslog = "127.0.0.1:" + port
	page, err := os.ReadFile("../../docs/connect/" + guide)
	must(t, err)
	section := strings.NewReplacer("http://127.0.0.1:8080", hook.URL, "6514", port, "10514", port).Replace(string(page))
	for i, block := range strings.Split(section, "\n```") {
		head, text, _ := strings.Cut(block, "\n")
		switch _, name, _ := strings.Cut(head, " "); {
		case i%2 == 0, name == "output":
		case name == "":
			t.Fatalf("a block says neither its file nor when it runs:\n%s", text)
		case name == "start":
			r.starts = append(r.starts, text)
		case name == "prepare":
			r.run(text)
		default:
			r.write(name, r.read(name)+text+"\n")
		}
	}
	return r
}

func (r *recipes) write(name, text string) {
	must(r.t, os.WriteFile(filepath.Join(r.dir, name), []byte(text), 0o600))
}

// read returns the contents of all files that match a pattern.
func (r *recipes) read(pattern string) (text string) {
	names, _ := filepath.Glob(filepath.Join(r.dir, pattern))
	for _, name := range names {
		b, err := os.ReadFile(name)
		if err != nil {
			r.t.Error(err)
		}
		text += string(b)
	}
	return text
}

func (r *recipes) shell(script string) *exec.Cmd {
	cmd := exec.Command("sh", "-ec", script)
	cmd.Dir, cmd.Env = r.dir, r.env
	return cmd
}

func (r *recipes) run(script string) string {
	r.t.Helper()
	out, err := r.shell(script).CombinedOutput()
	if err != nil {
		r.t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return string(out)
}

// start starts the page's command that begins with a text. Its output goes to NAME.log. The returned function
// sends a signal, and waits for the end.
func (r *recipes) start(name, begins string) (stop func(os.Signal)) {
	i := slices.IndexFunc(r.starts, func(s string) bool { return strings.HasPrefix(s, begins) })
	if i < 0 {
		r.t.Fatalf("the page doesn't start %s", begins)
	}
	cmd := r.shell(fmt.Sprintf("exec >>%s.log 2>&1; exec %s", name, r.starts[i]))
	must(r.t, cmd.Start())
	stop = func(s os.Signal) {
		_ = cmd.Process.Signal(s) // it may have ended
		_ = cmd.Wait()
	}
	r.t.Cleanup(func() {
		stop(syscall.SIGTERM)
		if r.t.Failed() {
			r.t.Logf("%s.log:\n%s", name, r.read(name+".log"))
		}
	})
	return stop
}

// use puts a binary on the path, and sets the address for its commands.
func (r *recipes) use(binary string, addresses ...string) {
	r.env = append(lab.Environment(), "PATH="+filepath.Dir(binary)+":"+os.Getenv("PATH")+":/usr/sbin", "EXONODE_TIMEOUT=1m")
	if len(addresses) > 0 {
		r.env = append(r.env, "EXONODE_ADDR="+strings.Join(addresses, ","))
	}
}

// ServeHTTP is a webhook that checks signatures, and deduplicates as the page says.
func (r *recipes) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	body, err := io.ReadAll(req.Body)
	if err != nil { // the sender was killed
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	key, _ := base64.StdEncoding.DecodeString(r.read("webhook.secret"))
	id, mac := req.Header.Get("webhook-id"), hmac.New(sha256.New, key)
	fmt.Fprintf(mac, "%s.%s.%s", id, req.Header.Get("webhook-timestamp"), body)
	if req.Header.Get("webhook-signature") != "v1,"+base64.StdEncoding.EncodeToString(mac.Sum(nil)) {
		r.t.Errorf("the signature of %s is wrong", body)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.seen[id] {
		r.repeats++
		return
	}
	r.seen[id], r.posted = true, append(r.posted, string(body)+"\n")
}

func (r *recipes) webhook() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return strings.Join(r.posted, "")
}

// database returns the entries that rsyslog has stored.
func (r *recipes) database() string {
	return r.run(`sqlite3 -cmd '.timeout 60000' siem.db "SELECT entry FROM entries ORDER BY entry->>'sequence'"`)
}

// received is an entry at a destination.
type received struct {
	Sequence             uint64
	Hash                 chain.Hash
	ID, Subject, Omitted string
	Payload              struct {
		Data     struct{ Note string }
		Redacted bool
	}
}

func parseLines(t *testing.T, text string) (all []received) {
	t.Helper()
	for line := range strings.Lines(text) {
		var e received
		if err := json.Unmarshal([]byte(line), &e); err != nil {
			t.Fatalf("%v: %.300s", err, line)
		}
		all = append(all, e)
	}
	return all
}

// TestForwardRecipes runs docs/connect/forward.md. The syslog receiver starts late.
func TestForwardRecipes(t *testing.T) {
	t.Parallel()
	r, binary := prepare(t, "forward.md"), processes.Binary(t)
	if len(r.starts) != 3 {
		t.Fatalf("the test starts three commands, but the page has %q", r.starts)
	}
	r.use(binary)
	r.start("dev", "exonode dev")
	await(t, "the cluster", func() bool { return strings.Contains(r.read("dev.log"), "Ctrl-C") })
	address := regexp.MustCompile(`http://(\S+)`).FindStringSubmatch(r.read("dev.log"))[1]
	r.use(binary, address)
	r.start("tail", "exonode tail")
	c, err := client.New(client.Config{Addresses: []string{address}})
	must(t, err)
	defer c.Close()
	const awkward = "two\nlines\r\x00\x1b[2J\u0085\u2028 ü 12 <110>1 '); --] "
	notes := map[string]string{"small": "", "private": "erase me", "awkward": awkward, "huge": strings.Repeat("x", 900_000), "last": ""}
	sequences := make(map[string]uint64)
	for i, id := range []string{"small", "private", "awkward", "huge", "last"} {
		payload, _ := json.MarshalIndent(map[string]any{"amount": 100 + i, "note": notes[id]}, "", "\t")
		ack, err := c.Append(t.Context(), chain.Event{Source: "shop", ID: id, Kind: "order.paid", Payload: payload, ContentType: "application/json"})
		must(t, err)
		sequences[id] = ack.Sequence
	}
	arrived := func(text string) bool { return strings.Contains(text, `"id":"last"`) && strings.HasSuffix(text, "\n") }
	await(t, "the entries", func() bool {
		return arrived(r.read("archive/*.jsonl")) && arrived(r.webhook()) && arrived(r.read("orders.jsonl"))
	})
	await(t, "status to report the failure", func() bool {
		return regexp.MustCompile(`(?s)destination siem is .* behind: .*connection refused.*forward  archive to \S+: up to date`).MatchString(r.run("exonode status || true"))
	})
	r.run(fmt.Sprintf("exonode redact %d --reason test --yes", sequences["private"]))
	r.start("rsyslog", "rsyslogd")
	await(t, "syslog", func() bool { return arrived(r.database()) })

	for name, d := range map[string]struct{ text, ids string }{
		"archive": {r.read("archive/*.jsonl"), "small private awkward huge last"},
		"tail":    {r.read("orders.jsonl"), "small private awkward huge last"},
		"syslog":  {r.database(), "small private awkward huge last"},
		"webhook": {r.webhook(), "private awkward huge last"},
	} {
		var ids []string
		for _, e := range parseLines(t, d.text[:strings.LastIndex(d.text, "\n")+1]) {
			want, ours := notes[e.ID]
			if !ours && (name == "syslog" || strings.HasPrefix(e.ID, "redact/")) {
				continue
			}
			ids = append(ids, e.ID)
			redacted, omitted := name == "syslog" && e.ID == "private", name == "syslog" && e.ID == "huge"
			if redacted || omitted {
				want = ""
			}
			if e.Payload.Data.Note != want || e.Payload.Redacted != redacted || (e.Omitted == "payload") != omitted {
				t.Errorf("%s has %.300s", name, fmt.Sprintf("%+v", e))
			}
		}
		if strings.Join(ids, " ") != d.ids {
			t.Errorf("%s has %v, want %s", name, ids, d.ids)
		}
	}
	if recorded := r.run("exonode list --kind boot.config -o json"); strings.Count(recorded, "forward siem to tls://localhost:") != 3 {
		t.Errorf("not every node has recorded its destinations:\n%s", recorded)
	}
}
