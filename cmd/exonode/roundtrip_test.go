package main

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/exonode/exonode/chain/entryjson"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/client/clienttest"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// succeed runs a command against a node.
func succeed(t *testing.T, n *clienttest.Node, stdin string, args ...string) (stdout, stderr string) {
	t.Helper()
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	var out, errs strings.Builder
	if code := run(t.Context(), append(args, "--addr", n.Addr()), strings.NewReader(stdin), &out, &errs); code != cli.ExitOK {
		t.Fatalf("%s: exit status %d\n%s%s", args, code, &out, &errs)
	}
	return out.String(), errs.String()
}

// hardEvents have the values that encoders and spreadsheets like to change.
var hardEvents = []string{
	// This one comes first, since its priority would let it overtake others by chance.
	`"data":-5,"subject":"=1+1","priority":1`,
	`"data":{"z":12345678901234567890123,"a":1.10,"a":-0,"e":1e400,"half":"\ud800","html":"<&>\u003c"},"time":"2026-01-31T12:00:00.123456789+02:00"`,
	`"data":{"raw":"` + "\u2028\u202e\u200d" + `"},"subject":"a, \"b\"; ü"`,
	`"data":"=1+1","subject":"'=1+1","extensions":{"n":-2147483648,"b":true,"s":"<&>","digits":"1"}`,
	`"data":"a\r\n\u0000\t\"b\" ","content_type":"text/plain; charset=utf-8","subject":"'tis"`,
	`"data_base64":"/wA=","content_type":"application/octet-stream","data_schema":"urn:x"`,
	`"data_base64":"/w==","content_type":"text/plain"`,
	`"data":"<a/>","content_type":"application/xml","traceparent":"00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"`,
	`"data_base64":"bnVsbA=="`, // null
	`"subject":"no payload"`,
	`"time":"1969-01-01T00:00:00Z","extensions":{"type":"OrderPlaced"}`,
	`"time":"2016-12-31T23:59:60Z"`,
	spacedEvent,
}

// spacedEvent is the last. Only JSON output changes it, by leaving out the spaces between its values.
const spacedEvent = `"data":{ "a": [1,` + "\t" + `2] }`

const hardKind = "app.hard"

func withHardEvents(t *testing.T) (*clienttest.Node, []client.Entry) {
	var lines strings.Builder
	for i, members := range hardEvents {
		fmt.Fprintf(&lines, `{"kind":%q,"source":"s","id":"%d",%s}`+"\n", hardKind, i, members)
	}
	n := clienttest.Start(t)
	succeed(t, n, lines.String(), "submit", "--file", "-")
	return n, n.Entries(hardKind)
}

// untilLines ends a command once it has printed some lines.
type untilLines struct {
	bytes.Buffer
	lines int
	stop  func()
}

func (u *untilLines) Write(p []byte) (int, error) {
	if u.lines -= bytes.Count(p, []byte("\n")); u.lines <= 0 {
		u.stop()
	}
	return u.Buffer.Write(p)
}

// TestJSONReadsBack submits the entries again as each way out prints them. The cluster compares events byte
// for byte, so they are equal if they are duplicates.
func TestJSONReadsBack(t *testing.T) {
	n, entries := withHardEvents(t)
	spaced, entries := entries[len(entries)-1], entries[:len(entries)-1]
	end := fmt.Sprint(spaced.Sequence)
	output := func(args ...string) string {
		stdout, _ := succeed(t, n, "", args...)
		return stdout
	}
	member := func(text, name string) string {
		var members map[string]json.RawMessage
		if err := json.Unmarshal([]byte(text), &members); err != nil {
			t.Fatal(err)
		}
		return string(members[name])
	}
	web := func(path string) string {
		res, err := http.Get("http://" + n.Addr() + path)
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		body, _ := io.ReadAll(res.Body)
		return string(body)
	}
	ways := map[string]string{
		"list":        output("list", "--kind", hardKind, "--to", end, "-o", "json"),
		"/v1/entries": member(web("/v1/entries?kind="+hardKind+"&to="+end), "entries"),
	}
	file := filepath.Join(t.TempDir(), "chain.jsonl")
	output("export", "--out", file)
	text, _ := os.ReadFile(file)
	exported := slices.Collect(strings.Lines(string(text)))
	for _, e := range entries {
		ways["get"] += output("get", fmt.Sprint(e.Sequence), "-o", "json")
		ways["lookup"] += member(output("lookup", "default", "s", e.Header.ID, "-o", "json"), "entry")
		ways["/v1/entries/N"] += web(fmt.Sprint("/v1/entries/", e.Sequence))
		ways["export"] += member(exported[1+e.Sequence], "entry")
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	tailed := &untilLines{lines: len(hardEvents), stop: cancel}
	run(ctx, []string{"tail", "--kind", hardKind, "--after", "0", "-o", "json", "--addr", n.Addr()}, strings.NewReader(""), tailed, io.Discard)
	ways["tail"] = strings.Join(slices.Collect(strings.Lines(tailed.String()))[:len(entries)], "")

	for way, text := range ways {
		stdout, stderr := succeed(t, n, text, "submit", "--file", "-")
		if want := fmt.Sprintf("0 sealed, %d duplicates", len(entries)); !strings.Contains(stdout, want) {
			t.Errorf("%s: want %s, got %s%s", way, want, stdout, stderr)
		}
	}
	if ev, err := client.DecodeLine([]byte(output("get", end, "-o", "json")), client.LineOptions{}); err != nil || string(ev.Payload) != `{"a":[1,2]}` {
		t.Errorf("a payload with spaces reads back as %s, %v", ev.Payload, err)
	}
	succeed(t, n, "", "submit", "--kind", "agent.spawn", "--effect", "risk=0.0001", "--data", `{"agent_id":"a","pid":2,"parent_pid":1,"program":"p"}`)
	if got, _ := succeed(t, n, output("list", "--kind", "agent.spawn", "-o", "json"), "submit", "--file", "-"); !strings.Contains(got, "0 sealed, 1 duplicate") {
		t.Errorf("an entry with a declared effect: %s", got)
	}
	for members, want := range map[string]string{
		`"causes":[1]`: "has causes", `"omitted":"payload"`: "without its payload", `"payload":{"size":2,"redacted":true}`: "redacted", `"payload":{"size":2}`: "lacks its payload",
	} {
		if _, err := client.DecodeLine([]byte(`{"sequence":1,"hash":"","kind":"a.b",`+members+"}"), client.LineOptions{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("an entry with %s: %v, want %q", members, err, want)
		}
	}
}

// TestExactPayloads checks the ways out that keep every byte: get --payload, and CSV as its help describes it.
func TestExactPayloads(t *testing.T) {
	n, entries := withHardEvents(t)
	table, _ := succeed(t, n, "", "list", "--kind", hardKind, "-o", "csv")
	rows, err := csv.NewReader(strings.NewReader(table)).ReadAll()
	if err != nil || len(rows) != 1+len(hardEvents) {
		t.Fatalf("%d rows, %v", len(rows), err)
	}
	succeed(t, n, table, "submit", "--raw", "--format", "csv", "--kind", "app.row", "--file", "-")
	imported := n.Entries("app.row")
	for i, e := range entries {
		want := string(e.Envelope.Payload)
		if got, _ := succeed(t, n, "", "get", fmt.Sprint(e.Sequence), "--payload"); got != want {
			t.Errorf("get --payload: %q, want %q", got, want)
		}
		row := make(map[string]string)
		for j, name := range rows[0] {
			row[name] = rows[1+i][j]
		}
		var again map[string]string
		if err := json.Unmarshal(imported[i].Envelope.Payload, &again); err != nil || !cmp.Equal(row, again) {
			t.Errorf("row %d changed on import: %v\n%s", i, err, cmp.Diff(row, again))
		}

		payload := row["payload"]
		if exact, _ := base64.StdEncoding.DecodeString(row["payload_base64"]); len(exact) > 0 {
			payload = string(exact)
		} else if strings.HasPrefix(row["content_type"], "text/") {
			_ = json.Unmarshal([]byte(payload), &payload)
		}
		subject := row["subject"]
		if strings.HasPrefix(strings.TrimLeft(subject, "'"), "=") {
			subject = subject[1:]
		}
		if payload != want || subject != e.Header.Subject || e.Header.ClientTime != 0 && row["occurred"] != entryjson.Time(e.Header.ClientTime) {
			t.Errorf("row %d is %q, want the payload %q and the subject %q", i, row, want, e.Header.Subject)
		}
	}
	if got, _ := succeed(t, n, "", "get", fmt.Sprint(entries[3].Sequence)); !strings.Contains(got, `"s":"<&>"`) || !strings.Contains(table, `""s"":""<&>""`) {
		t.Errorf("an extension is missing or escaped:\n%s%s", got, table)
	}
}
