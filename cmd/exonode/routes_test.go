package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
)

// TestRoutes runs the scripts that talk to a node without the commands' help.
func TestRoutes(t *testing.T) {
	t.Parallel()
	testscript.Run(t, routeParams(t, "testdata/routes"))
}

// routeParams adds the commands of this file to scriptParams.
func routeParams(t *testing.T, dir string) testscript.Params {
	source, err := os.ReadFile("../../node/server/openapi.yaml") // TestOpenAPI checks that it lists every route
	if err != nil {
		t.Fatal(err)
	}
	var c crawler
	var path string
	for _, m := range regexp.MustCompile(`(?m)^  (/\S*):$|^    (get|post):$`).FindAllStringSubmatch(string(source), -1) {
		if path = cmp.Or(m[1], path); m[2] == "get" && path != "/v1/watch" { // crawl adds a watch that ends
			c.paths = append(c.paths, path)
		} else if m[2] == "post" {
			c.posts = append(c.posts, path)
		}
	}
	protoregistry.GlobalFiles.RangeFilesByPackage("exonode.v1", func(f protoreflect.FileDescriptor) bool {
		for i := range f.Services().Len() {
			for methods, j := f.Services().Get(i).Methods(), 0; j < methods.Len(); j++ {
				if m := methods.Get(j); !m.IsStreamingClient() && !m.IsStreamingServer() {
					c.methods = append(c.methods, m)
				}
			}
		}
		return true
	})
	params := scriptParams(t, dir)
	params.Cmds["crawl"], params.Cmds["fetch"], params.Cmds["shrink"] = c.crawl, fetchRoute, shrink
	params.Cmds["reconnect"], params.Cmds["send"], params.Cmds["agree"] = reconnect, sendRoute, agree
	return params
}

// crawler knows every plain route and RPC that can show something.
type crawler struct {
	paths, posts []string
	methods      []protoreflect.MethodDescriptor
}

// crawl implements `crawl PRINCIPAL WORKSPACE SOURCE ID`. It calls each route, for each entry if the route takes
// one, and prints the route with each word of its answers that begins with "private-". Refusals count too.
func (c *crawler) crawl(ts *testscript.TestScript, _ bool, args []string) {
	who, key := args[0], map[string]string{"workspace": args[1], "source": args[2], "id": args[3]}
	auditor := scriptClient(ts, "auditor")
	var sequences []uint64
	for e, err := range auditor.List(context.Background(), client.ListQuery{}) {
		ts.Check(err)
		if h := &e.Header; h.Workspace != "system" || strings.HasPrefix(h.Kind, "governance.") || strings.HasPrefix(h.Kind, "chain.") && h.Kind != "chain.checkpoint" {
			sequences = append(sequences, e.Sequence)
		}
	}
	var lines []string
	call := func(route, method, path string, body []byte) {
		_, text := request(ts, who, method, path, "Content-Type: application/proto", body)
		for _, word := range regexp.MustCompile(`private-[a-z]+`).FindAllString(text, -1) {
			lines = append(lines, route+" "+word+"\n")
		}
	}
	queries := map[string]string{"/v1/lookup": fmt.Sprintf("?workspace=%s&source=%s&id=%s", args[1], args[2], args[3]), "/v1/entries": "?limit=1000"}
	for _, path := range slices.Concat(c.paths, []string{"/v1/watch?from=0", fmt.Sprint("/tile/entries/000.p/", slices.Max(sequences)+1)}) {
		for _, seq := range sequences {
			route, _, _ := strings.Cut(path, "000")
			call(route, "GET", strings.Replace(path, "{sequence}", fmt.Sprint(seq), 1)+queries[path], nil)
			if !strings.Contains(path, "{sequence}") {
				break
			}
		}
	}
	for _, path := range c.posts {
		call(path, "POST", path, []byte("environment: development"))
	}
	for _, m := range c.methods {
		req, fields := dynamicpb.NewMessage(m.Input()), m.Input().Fields()
		for name, value := range key {
			if f := fields.ByName(protoreflect.Name(name)); f != nil && m.Name() == "Lookup" {
				req.Set(f, protoreflect.ValueOfString(value))
			}
		}
		for _, seq := range sequences {
			f := fields.ByName("sequence")
			if f != nil {
				req.Set(f, protoreflect.ValueOfUint64(seq))
			}
			body, err := proto.Marshal(req)
			ts.Check(err)
			call(string(m.Name()), "POST", fmt.Sprintf("/%s/%s", m.Parent().FullName(), m.Name()), body)
			if f == nil {
				break
			}
		}
	}
	slices.Sort(lines)
	fmt.Fprint(ts.Stdout(), strings.Join(slices.Compact(lines), ""))
}

func scriptClient(ts *testscript.TestScript, who string) *client.Client {
	token := ts.ReadFile("credentials/" + who + ".token")
	c, err := client.New(client.Config{Addresses: []string{ts.Getenv("EXONODE_ADDR")}, Token: func(context.Context) (string, error) { return token, nil }})
	ts.Check(err)
	ts.Defer(func() { _ = c.Close() }) // the script has already ended
	return c
}

// request returns the status and body of a response. It reads a watch until that has sent an entry of kind test.end.
func request(ts *testscript.TestScript, who, method, path, header string, body []byte) (int, string) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, "http://"+ts.Getenv("EXONODE_ADDR")+path, bytes.NewReader(body))
	ts.Check(err)
	req.Header.Set("Authorization", "Bearer "+strings.TrimSpace(ts.ReadFile("credentials/"+who+".token")))
	if name, value, ok := strings.Cut(header, ": "); ok {
		req.Header.Set(name, value)
	}
	res, err := http.DefaultClient.Do(req)
	ts.Check(err)
	defer res.Body.Close()
	var text []byte
	watch := res.Header.Get("Content-Type") == "text/event-stream"
	if watch && !strings.Contains(path, "from=") && header == "" {
		return res.StatusCode, ""
	}
	for buf := make([]byte, 64<<10); err == nil && !(watch && bytes.Contains(text, []byte(`"kind":"test.end"`))); {
		var n int
		n, err = res.Body.Read(buf)
		text = append(text, buf[:n]...)
	}
	if err != io.EOF {
		ts.Check(err)
	}
	return res.StatusCode, string(text)
}

// fetchRoute implements `fetch PRINCIPAL PATH [HEADER]`. It prints the status and body of a GET request.
func fetchRoute(ts *testscript.TestScript, _ bool, args []string) {
	status, text := request(ts, args[0], "GET", args[1], strings.Join(args[2:], " "), nil)
	fmt.Fprintf(ts.Stdout(), "HTTP %d\n%s\n", status, text)
}

// sendRoute implements `send PRINCIPAL PATH JSON`. It is like fetch, for a POST request.
func sendRoute(ts *testscript.TestScript, _ bool, args []string) {
	status, text := request(ts, args[0], "POST", args[1], "Content-Type: application/json", []byte(args[2]))
	fmt.Fprintf(ts.Stdout(), "HTTP %d\n%s\n", status, text)
}

// agree implements `agree TO PRINCIPAL…`. For each principal, it checks that lists and counts of the entries below TO have
// those that it can get one by one. It prints their number.
func agree(ts *testscript.TestScript, _ bool, args []string) {
	to, err := strconv.Atoi(args[0])
	ts.Check(err)
	for _, who := range args[1:] {
		var want []int
		for seq := range to {
			if status, _ := request(ts, who, "GET", fmt.Sprint("/v1/entries/", seq), "", nil); status == http.StatusOK {
				want = append(want, seq)
			}
		}
		for _, own := range []string{"", "&user_events=true"} {
			var answer struct {
				Entries []struct {
					Sequence        int
					Kind, Workspace string
				}
				Buckets []struct{ Count int }
				Top     struct{ Kinds, Workspaces []nameCount }
			}
			for _, path := range []string{"/v1/entries?limit=1000&to=", "/v1/histogram?top=true&to="} {
				_, text := request(ts, who, "GET", path+args[0]+own, "", nil)
				ts.Check(json.Unmarshal([]byte(text), &answer))
			}
			var listed []int
			kinds, workspaces := map[string]int{}, map[string]int{}
			for _, e := range answer.Entries {
				listed = append(listed, e.Sequence)
				kinds[e.Kind]++
				workspaces[e.Workspace]++
			}
			if !sameCounts(answer.Top.Kinds, kinds) || !sameCounts(answer.Top.Workspaces, workspaces) {
				ts.Fatalf("%s%s counts %v, but lists %v and %v", who, own, answer.Top, kinds, workspaces)
			}
			counted := 0
			for _, b := range answer.Buckets {
				counted += b.Count
			}
			if counted != len(listed) || own == "" && !slices.Equal(listed, want) {
				ts.Fatalf("%s%s counts %d entries, lists %d, and gets %d", who, own, counted, listed, want)
			}
			fmt.Fprintln(ts.Stdout(), who+own, counted)
		}
	}
}

type nameCount struct {
	Name  string
	Count int
}

func sameCounts(list []nameCount, want map[string]int) bool {
	got := map[string]int{}
	for _, n := range list {
		got[n.Name] = n.Count
	}
	return maps.Equal(got, want)
}

// capture implements `capture NAME PATTERN`. It sets NAME to the group of the last match in the standard output.
func capture(ts *testscript.TestScript, _ bool, args []string) {
	all := regexp.MustCompile(args[1]).FindAllStringSubmatch(ts.ReadFile("stdout"), -1)
	if all == nil {
		ts.Fatalf("nothing matches %s", args[1])
	}
	ts.Setenv(args[0], all[len(all)-1][1])
}

// shrink implements `shrink WATCHER PRINCIPAL ARGS… [then PRINCIPAL ARGS…]`. It starts a watch. It then runs each
// command like `as`, submits an event, and waits for it. It prints the watch's error, or the last event's sequence.
func shrink(ts *testscript.TestScript, _ bool, args []string) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	var last *client.Ack
	commands := strings.Split(strings.Join(args[1:], " "), " then ")
	next := func() {
		runAs(ts, false, strings.Fields(commands[0]))
		ack, err := scriptClient(ts, "submitter").Append(ctx, chain.Event{Workspace: "shop", Source: "s", Kind: "test.note", Payload: []byte("{}")})
		ts.Check(err)
		last, commands = &ack, commands[1:]
	}
	q := client.WatchQuery{NewOnly: true, Progress: func(uint64) {
		if last == nil {
			next()
		}
	}}
	for e, err := range scriptClient(ts, args[0]).Watch(ctx, q) {
		if err != nil {
			fmt.Fprintln(ts.Stdout(), err)
		} else if last != nil && e.Sequence == last.Sequence {
			if len(commands) > 0 {
				next()
				continue
			}
			fmt.Fprintln(ts.Stdout(), "got entry "+strconv.FormatUint(e.Sequence, 10))
			return
		}
	}
}

// reconnect implements `reconnect WATCHER PRINCIPAL ARGS…`. It follows /v1/watch, and runs a command like `as`
// that ends the stream. Like EventSource, it then asks again with the last ID, which it stores in LAST_ID.
func reconnect(ts *testscript.TestScript, _ bool, args []string) {
	req, err := http.NewRequest("GET", "http://"+ts.Getenv("EXONODE_ADDR")+"/v1/watch", nil)
	ts.Check(err)
	req.Header.Set("Authorization", "Bearer "+strings.TrimSpace(ts.ReadFile("credentials/"+args[0]+".token")))
	res, err := (&http.Client{Timeout: time.Minute}).Do(req)
	ts.Check(err)
	defer res.Body.Close()
	runAs(ts, false, args[1:])
	runAs(ts, false, strings.Fields("submitter submit --workspace shop --kind test.end"))
	text, err := io.ReadAll(res.Body)
	ts.Check(err)
	ids := regexp.MustCompile(`(?m)^id: (.*)$`).FindAllSubmatch(text, -1)
	ts.Setenv("LAST_ID", string(ids[len(ids)-1][1]))
	fetchRoute(ts, false, []string{args[0], "/v1/watch", "Last-Event-ID:", ts.Getenv("LAST_ID")})
}
