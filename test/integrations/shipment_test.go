package integrations_test

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/client"
)

// shipment is a run of a recipe of docs/connect/SHIPPERS.md. It numbers the records that the test sends, and compares
// them with the chain.
type shipment struct {
	*recipes
	n    *receiver
	sent []record
	// unmarked counts the records without a number that the page's search should find.
	unmarked int
	// stray is what the program makes of the text with a stray byte, as it appears in a payload.
	stray string
	// undecoded is set if that byte keeps a node from decoding the record, which then has neither subject nor time.
	undecoded bool

	entries []client.Entry // those outside workspace system
	next    uint64         // the first sequence that fetch hasn't read
}

// record says how often a record was sent, and whether the page's search should find it.
type record struct {
	copies int
	sought bool
}

const stray = "caf\xe9 au lait" // Latin-1

var marked = regexp.MustCompile(`record-(\d+);`)

func mark(number int) string { return fmt.Sprintf("record-%d;", number) }

// ship starts a cluster, writes the files of a section, and connects its source. Only addresses, directories
// below /var and the given pairs of texts differ from the page.
func ship(t *testing.T, title string, replace ...string) *shipment {
	s := &shipment{recipes: &recipes{t: t, dir: t.TempDir()}, stray: stray}
	s.n = startReceiver(s.recipes)
	installed, err := filepath.Abs("../../bin/integrations")
	must(t, err)
	s.env = append(s.env, "PATH="+installed+":"+installed+"/python/bin:"+s.run(`printf %s "$PATH"`))
	s.run("mkdir log lib")

	page, err := os.ReadFile("../../docs/connect/SHIPPERS.md")
	must(t, err)
	top, _, _ := strings.Cut(string(page), "\n## ")
	_, section, _ := strings.Cut(string(page), "\n## "+title+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	host, port, err := net.SplitHostPort(s.n.Addrs()[0])
	must(t, err)
	text := strings.NewReplacer(append(replace, "exonode.example.org", host, "7482", port, "/var/", s.dir+"/")...).Replace(top + section)
	for i, block := range strings.Split(text, "\n```") {
		head, body, _ := strings.Cut(block, "\n")
		switch _, name, _ := strings.Cut(head, " "); {
		case i%2 == 0:
		case name == "":
			t.Fatalf("a block says neither its file nor when it runs:\n%s", body)
		case name == "connect":
			s.n.govern(body)
		case name == "start":
			s.starts = append(s.starts, body)
		default:
			s.write(name, body+"\n")
		}
	}
	return s
}

func (s *shipment) append(name, text string) {
	f, err := os.OpenFile(filepath.Join(s.dir, name), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	must(s.t, err)
	_, err = f.WriteString(text)
	must(s.t, errors.Join(err, f.Close()))
}

// record returns the mark for the text of a new record.
func (s *shipment) record(sought bool) string {
	s.sent = append(s.sent, record{1, sought})
	return mark(len(s.sent) - 1)
}

// fetch returns the entries so far.
func (s *shipment) fetch() []client.Entry {
	for e, err := range s.n.client.List(s.t.Context(), client.ListQuery{From: s.next}) {
		must(s.t, err)
		if e.Header.Workspace != "system" {
			s.entries = append(s.entries, e)
		}
		s.next = e.Header.Sequence + 1
	}
	return s.entries
}

// arrive waits for as many entries as there are records, of which others have no mark. It gives up after two
// minutes without a new entry, since shippers wait long between retries.
func (s *shipment) arrive(others int) (want int) {
	s.t.Helper()
	want = others
	for _, r := range s.sent {
		want += r.copies
	}
	for tick, have, since := time.Tick(200*time.Millisecond), 0, time.Now(); len(s.fetch()) < want; <-tick {
		if len(s.entries) > have {
			have, since = len(s.entries), time.Now()
		} else if time.Since(since) > 2*time.Minute {
			s.t.Fatalf("%d records became %d entries", want, have)
		}
	}
	return want
}

// count returns how many of the texts have each record's mark, and how many have none.
func (s *shipment) count(texts []string) (copies []int, others int) {
	copies = make([]int, len(s.sent))
	for _, text := range texts {
		if m := marked.FindStringSubmatch(text); m == nil {
			others++
		} else {
			number, _ := strconv.Atoi(m[1])
			copies[number]++
		}
	}
	return copies, others
}

// check compares the records with the entries, and with the result of the page's search. others is the number of
// records without a mark.
func (s *shipment) check(others int, kinds ...string) {
	t := s.t
	t.Helper()
	if want := s.arrive(others); len(s.entries) != want {
		t.Errorf("%d records became %d entries", want, len(s.entries))
	}
	var payloads []string
	strays := 0
	perKind := make(map[string]int)
	for _, e := range s.entries {
		payload := string(e.Envelope.Payload)
		if strings.HasSuffix(e.Header.Kind, ".unreadable") {
			var kept struct {
				Text   string
				Base64 []byte
			}
			must(t, json.Unmarshal(e.Envelope.Payload, &kept))
			payload = cmp.Or(string(kept.Base64), kept.Text)
		}
		if strings.Contains(payload, s.stray) {
			strays++
		}
		payloads = append(payloads, payload)
		perKind[e.Header.Kind]++
	}
	if strays != 1 {
		t.Errorf("%d entries contain %q, want one", strays, s.stray)
	}
	t.Logf("%d entries: %v", len(s.entries), perKind)
	if got := slices.Sorted(maps.Keys(perKind)); !slices.Equal(got, kinds) {
		t.Errorf("the kinds are %q, want %q", got, kinds)
	}
	recorded, _ := s.count(payloads)
	found, unmarked := s.count(slices.Collect(strings.Lines(s.run("export EXONODE_OUTPUT=json\n" + s.read("find.sh")))))
	for number, r := range s.sent {
		want := 0
		if r.sought {
			want = r.copies
		}
		if recorded[number] != r.copies || found[number] != want {
			t.Fatalf("%s is in the chain %d times and was found %d times, want %d and %d", mark(number), recorded[number], found[number], r.copies, want)
		}
	}
	if unmarked != s.unmarked {
		t.Errorf("the search found %d records without a mark, want %d", unmarked, s.unmarked)
	}
	s.run("exonode verify")
}
