package integrations_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/test/kit/processes"
)

// forwarder is a production cluster that starts without destinations.
type forwarder struct {
	*recipes
	client *client.Client
	// programs is where install.sh and forward_install.sh put theirs.
	binary, programs string
}

func startForwarder(t *testing.T) *forwarder {
	f := &forwarder{recipes: &recipes{t: t, dir: t.TempDir()}, binary: processes.Binary(t)}
	f.write("forward.yaml", "")
	cluster := processes.Start(t, lab.Config{
		Environment: "production", Principals: true, Tokens: true,
		Args: []string{"--forward", filepath.Join(f.dir, "forward.yaml")},
	})
	f.client = processes.Client(t, cluster.OwnConfig())
	f.use(f.binary, cluster.Addrs()...)
	f.env = append(f.env, "EXONODE_TOKEN_FILE="+cluster.Access().TokenFile)
	var err error
	f.programs, err = filepath.Abs("../../bin/integrations")
	must(t, err)
	return f
}

// store submits an entry whose payload contains a text.
func (f *forwarder) store(t *testing.T, id, text string) {
	payload, _ := json.MarshalIndent(map[string]any{"hash": text, "size": 1, "content_type": "text/plain"}, "", "\t")
	_, err := f.client.Append(t.Context(), chain.Event{Source: "shop", ID: id, Kind: "artifact.store", Payload: payload, ContentType: "application/json"})
	must(t, err)
}

// stored is an entry of store at a collector.
type stored struct {
	ID, Omitted string
	Payload     struct{ Data struct{ Hash string } }
}

var quotedEntry = regexp.MustCompile(`"(?:message|stringValue)":("\{\\"sequence\\":(?:[^"\\]|\\.)*")`)

// collected returns the entries in a collector's complete lines. A line is an entry, or JSON with entries in strings.
func collected(t *testing.T, text string) (all []stored) {
	t.Helper()
	for line := range strings.Lines(text[:strings.LastIndex(text, "\n")+1]) {
		entries := []string{line}
		if found := quotedEntry.FindAllStringSubmatch(line, -1); found != nil {
			entries = make([]string, len(found))
			for i, quoted := range found {
				must(t, json.Unmarshal([]byte(quoted[1]), &entries[i]))
			}
		}
		for _, entry := range entries {
			var e stored
			if err := json.Unmarshal([]byte(entry), &e); err != nil {
				t.Fatalf("%v: %.300s", err, entry)
			}
			all = append(all, e)
		}
	}
	return all
}

// TestForwardToCollectors runs docs/connect/syslog-collectors.md: each recipe as it is written, and
// with the other settings that its table names.
func TestForwardToCollectors(t *testing.T) {
	f := startForwarder(t)
	texts := map[string]string{
		"awkward": "two\nlines\r\x00\x1b[2J\u0085\u2028\ufeff ü 😀 12 <110>1 [a b=\"c\"] \\ %s $HOME ",
		"large":   strings.Repeat("ü", 120_000), "huge": strings.Repeat("x", 900_000),
	}
	for size := 6800; size < 8200; size += 7 { // around the default limit
		texts[fmt.Sprint(size)] = strings.Repeat("x", size)
	}
	for id, text := range texts {
		f.store(t, id, text)
	}
	const lines, maxSize = "  framing: lines\n", "  max-size: 250000\n"
	const netty = "java -XX:TieredStopAtLevel=1 -cp PROGRAMS/netty:PROGRAMS/netty/'*' Receiver PORT "
	for _, c := range []struct {
		name, start string
		// edits has pairs of old and new text, for all files.
		edits []string
	}{
		{"rsyslog", "rsyslogd", nil},
		{"rsyslog-counting", "rsyslogd", []string{lines, ""}},
		{"rsyslog-defaults", "rsyslogd", []string{lines, "", maxSize, "", `global(maxMessageSize="256k")`, "", ` maxFrameSize="262144"`, ""}},
		{"syslog-ng", "syslog-ng", nil},
		{"syslog-ng-defaults", "syslog-ng", []string{lines, "", maxSize, "", "network(", "syslog(", " flags(syslog-protocol) log-msg-size(262144)", ""}},
		{"otelcol", "otelcol", nil},
		{"otelcol-counting", "otelcol", []string{lines, "", "protocol: rfc5424", "protocol: rfc5424\n    enable_octet_counting: true\n    max_octets: 262144"}},
		{"otelcol-counting-defaults", "otelcol", []string{lines, "", maxSize, "", "protocol: rfc5424", "protocol: rfc5424\n    enable_octet_counting: true"}},
		{"fluentd", "fluentd", nil},
		{"fluentd-counting", "fluentd", []string{lines, "", "tag exonode", "tag exonode\n  frame_type octet_count"}},
		{"fluent-bit", "fluent-bit", nil},
		{"fluent-bit-counting", "fluent-bit", []string{lines, "", "mode: tcp", "mode: tcp, format: octet_counting"}},
		{"netty-tls12", netty + "TLSv1.2", []string{"tcp://", "tls://", lines, lines + "  ca: DIR/receiver.pem\n"}},
		{"netty-tls13", netty + "TLSv1.3", []string{"tcp://", "tls://", lines, lines + "  ca: DIR/receiver.pem\n"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			if _, err := exec.LookPath(c.start); err != nil && strings.HasPrefix(c.start, "fluent") {
				t.Skipf("Debian has no %s; put it on the PATH", c.start)
			}
			r := prepare(t, "syslog-collectors.md")
			r.env = append(lab.Environment(), "PATH="+f.programs+":"+os.Getenv("PATH")+":/usr/sbin")
			places := strings.NewReplacer("PROGRAMS", f.programs, "PORT", strings.TrimPrefix(r.syslog, "127.0.0.1:"), "DIR", r.dir)
			for edit := range slices.Chunk(c.edits, 2) {
				if !strings.Contains(r.read("*"), edit[0]) {
					t.Fatalf("the recipes lack %q", edit[0])
				}
				files, _ := os.ReadDir(r.dir)
				for _, file := range files {
					r.write(file.Name(), strings.ReplaceAll(r.read(file.Name()), edit[0], places.Replace(edit[1])))
				}
			}
			if strings.HasPrefix(c.start, netty) {
				r.run("openssl req -x509 -newkey rsa:2048 -nodes -days 1 -subj /CN=r -addext subjectAltName=IP:127.0.0.1 -keyout receiver.key -out receiver.pem")
				r.starts = []string{places.Replace(c.start)}
			}
			r.start("collector", strings.Fields(c.start)[0])
			f.write("forward.yaml", strings.Replace(r.read("forward.yaml"), "collector:", c.name+":", 1)+"  filter: {kind: artifact.store}\n")
			var got []stored
			await(t, "the entries", func() bool {
				text := r.read("received.jsonl")
				if strings.Count(text, "artifact.store") >= len(texts) {
					got = collected(t, text)
				}
				return len(got) >= len(texts)
			})

			whole, seen, omitted := 7000, make(map[string]bool), 0
			if strings.Contains(r.read("forward.yaml"), maxSize) {
				whole = len(texts["large"])
			}
			for _, e := range got {
				want, ours := texts[e.ID]
				if len(want) > whole && e.Omitted == "payload" {
					want = ""
					omitted++
				}
				if !ours || seen[e.ID] || e.Payload.Data.Hash != want {
					t.Errorf("repeated: %t; received %.300s", seen[e.ID], fmt.Sprintf("%+v", e))
				}
				seen[e.ID] = true
			}
			state := regexp.MustCompile(fmt.Sprintf(`(?s)set max-size to at least 90\d{4}\b.*forward  %s to \S+: up to date; no payload for %d entr`, c.name, omitted))
			await(t, "status to say "+state.String(), func() bool { return state.MatchString(f.run("exonode status || true")) })
		})
	}
}

// TestForwardReload changes a destination while entries flow to rsyslog.
func TestForwardReload(t *testing.T) {
	f, r := startForwarder(t), prepare(t, "syslog-collectors.md")
	r.use(f.binary)
	r.start("rsyslog", "rsyslogd")
	recipe := r.read("forward.yaml") + "  filter: {kind: artifact.store}\n"
	var want []string
	for i, text := range []string{recipe, recipe + "  batch: 3\n", "{}", strings.Replace(recipe, "lines", "octets", 1)} {
		f.write("forward.yaml", text)
		await(t, "all nodes to record the change", func() bool {
			for range 20 {
				want = append(want, fmt.Sprint(len(want)))
				f.store(t, want[len(want)-1], "")
			}
			return strings.Count(f.run("exonode list --kind boot.config -o json"), "\n") == 3*(i+2)
		})
	}
	if recorded := f.run("exonode list --kind boot.config -o json"); strings.Count(recorded, "forward collector to tcp://"+r.syslog) != 9 {
		t.Errorf("the nodes have recorded\n%s", recorded)
	}
	want = append(want, "last")
	f.store(t, "last", "")
	var got []string
	await(t, "the entries", func() bool {
		got = nil
		for _, e := range collected(t, r.read("received.jsonl")) {
			got = append(got, e.ID)
		}
		return len(got) >= len(want) && slices.Contains(got, "last")
	})
	slices.Sort(want)
	slices.Sort(got)
	if !slices.Equal(got, want) { // rsyslog's threads can reorder lines
		t.Errorf("rsyslog has %d entries of %d: %v", len(got), len(want), got)
	}
}
