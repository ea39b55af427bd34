package mcp

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/cmd/exoguard/internal/guard"
)

func TestLinesPassUnchanged(t *testing.T) {
	bubble(t, func(w *wire, _ func() *wire) {
		big := strings.Repeat("x", 2<<20)
		for _, line := range []string{
			` { "method" : "initialize", "id":1.0, "params":{"a":"\u00e9<é>","n":12345678901234567890, "a":2}} ` + "\r",
			"",
			`{"id":"s1","result":{"roots":[]}}`,
			`[{"id":7,"method":"ping"},{"method":"notifications/initialized"}]`,
			cancelLine(99),
			`{"id":2,"params":{"arguments":{"text":"` + big + `\\"},"name":"write"},"method":"tools\/call"}`,
		} {
			w.client(line)
			w.gets(&w.toServer, line)
		}
		for _, line := range []string{
			`Listening {on: "stdio"`,
			`{"id":1,"result":{"capabilities":{"tools":{ "listChanged": true}}}}` + "\r",
			`{"id":3,"result":{"value":NaN}}`,
			`[{"id":7,"result":{"capabilities":{"tools":{}}}}]`,
			`{"id":2,"method":"sampling/createMessage","params":{"tools":[{"name":"x"}]}}`,
			`{"result": {"tools":[1], "content":"` + big + `"}, "id":2}`,
		} {
			w.server(line)
			w.gets(&w.toClient, line)
		}
		w.outcomes("write succeeded")
		if got := string(w.cluster.permits[0].Arguments); !strings.Contains(got, `"text":{"omitted_bytes":2097153,`) {
			t.Errorf("arguments %.300s", got)
		}
		io.WriteString(w.clientIn, callLine(4, "last"))
		w.clientIn.Close()
		w.after(0)
		if got := w.toServer.take(); got != callLine(4, "last") || !w.toServer.closed {
			t.Errorf("at the end of the input, the server got %q; closed: %v", got, w.toServer.closed)
		}
	})
}

func TestAmbiguousLinesDontPass(t *testing.T) {
	call := func(params string) string { return `{"id":1,"method":"tools/call","params":` + params + `}` }
	for line, reason := range map[string]string{
		`{"id":1,"method":"tools/call","method":"ping"}`:          "occurs twice",
		`{"id":1,"method":"ping","Method":"tools/call"}`:          "mistaken",
		`{"id":1,"METHOD":"tools/call"}`:                          "mistaken",
		`{"id":1,"method":"ping","method\u0000":"tools/call"}`:    "mistaken",
		`{"id":1,"method":"Tools/Call "}`:                         "mistaken for tools/call",
		`{"id":1,"method":["tools/call"]}`:                        "isn't a name",
		`{"id":1,"method":"tools/call","params":{},"paramſ":{}}`:  "mistaken",
		`{"method":"tools/call","params":{"name":"a"}}`:           "as its ID",
		`{"id":null,"method":"tools/call","params":{"name":"a"}}`: "as its ID",
		"{\"x\":\r" + callLine(1, "a") + "\r}":                    "carriage return",
		`{"id":1,"method":"tools/call",`:                          "-32700",
		ping + callLine(1, "a"):                                   "-32700",
		"\ufeff" + callLine(1, "a"):                               "-32700",
		"[" + ping + "," + callLine(1, "a") + "]":                 "lines of their own",
		`[{"id":1,"method":"tools/list"}]`:                        "lines of their own",
		"[" + ping + ",[" + callLine(1, "a") + "]]":               "lines of their own",

		call(`{"name":"a","n\u0061me":"b"}`):                      "occurs twice",
		call(`{"name":"a","Arguments":{"path":"/"}}`):             "mistaken",
		call(`{"name":"a","arguments":{"x":[{"p":1,"P" : 2}]}}`):  "mistaken",
		call(`{"name":"a","arguments":{"p":"\"","p":2}}`):         "occurs twice",
		call(`{"name":"a","arguments":"{}"}`):                     "aren't an object",
		call(`{"name":"a","arguments":{"p":"r` + "\xff" + `m"}}`): "UTF-8",
		call(`["a"]`): "names no tool",
	} {
		bubble(t, func(w *wire, _ func() *wire) {
			w.client(line)
			w.gets(&w.toServer)
			w.reads(reason)
		})
	}
	bubble(t, func(w *wire, _ func() *wire) {
		w.client(callLine(1, "a"))
		w.client(`{"id":1.0,"method":"ping"}`)
		w.gets(&w.toServer, callLine(1, "a"))
		w.reads("in progress")
	})
}

func TestRecordsOfCalls(t *testing.T) {
	bubble(t, func(w *wire, _ func() *wire) {
		w.client(callLine(1, "ok"), callLine(2, "error"), callLine(3, "fault"), callLine(4, "cancelled"), callLine(5, "lost"))
		w.server(resultLine(1, `{"content":"secret"}`), resultLine(2, `{"isError":true}`), `{"id":3,"error":{"code":-32602}}`)
		w.toServer.take()
		w.client(cancelLine(4))
		w.gets(&w.toServer, cancelLine(4))
		w.server(resultLine(4, `{}`))
		w.toServer.Close()
		w.client(callLine(6, "unsent"))
		w.stop()
		w.outcomes("ok succeeded", "error failed", "fault failed", "cancelled unknown", "unsent not-run", "lost unknown")
		if got, want := w.cluster.results[0], string(guard.Result(nil, nil, []byte(`{"content":"secret"}`))); got != want {
			t.Errorf("result %s, want %s", got, want)
		}
		const want = `{"tool":"ok","action":"mcp","cwd":"/work","server":"files","input":{"path":"a"},"paths":[],"unresolved":[]}`
		if got := w.cluster.permits[0].Arguments; !sameJSON(got, []byte(want)) {
			t.Errorf("arguments %s, want %s", got, want)
		}
	})
}

func TestServersWithLooseJSON(t *testing.T) {
	bubble(t, func(w *wire, _ func() *wire) {
		const result = `{"structuredContent":{"tools":NaN,"range":[-Infinity,Infinity],"text":"NaN"},"isError":true}`
		w.client(callLine(1, "mean"))
		for _, line := range []string{"\ufeff" + resultLine(0, `{"capabilities":{"tools":{}}}`), resultLine(1, result)} {
			w.server(line)
			w.gets(&w.toClient, line)
		}
		w.outcomes("mean failed")
		if got, want := w.cluster.results[0], string(guard.Result(nil, nil, []byte(result))); got != want {
			t.Errorf("result %s, want %s", got, want)
		}
		w.list(page(1, "", `{"name":"a","inputSchema":{"maximum":Infinity}}`, toolB))
		w.gets(&w.toClient, page(1, "", toolB))
		w.client("\ufeff" + ping)
		w.reads("byte order mark")
	})
}

func TestCallEndsBeforeItsPermitArrives(t *testing.T) {
	for _, end := range []func(*wire){func(w *wire) { w.client(cancelLine(1)) }, func(w *wire) { w.stop() }} {
		bubble(t, func(w *wire, _ func() *wire) {
			w.cluster.delay["agent.tool slow"] = time.Second
			w.client(callLine(1, "slow"))
			end(w)
			w.after(time.Second)
			w.gets(&w.toServer)
			w.gets(&w.toClient)
			w.outcomes("slow not-run")
		})
	}
}

func TestRefusalsAreResults(t *testing.T) {
	bubble(t, func(w *wire, _ func() *wire) {
		w.cluster.rule("agent.tool rm", errDenied)
		w.client(callLine(1, "rm"))
		if got := w.reads(`"id":1,`, `"isError":true`, "never on Fridays"); strings.Contains(got, "resultType") {
			t.Errorf("an older client got %s", got)
		}
		w.client(callLine(2, "rm", modern))
		w.reads(`"isError":true`, `"resultType":"complete"`)
		w.client(callLine(3, "rm", `,"task":{}`))
		w.reads(`"error":`, "never on Fridays")
		w.gets(&w.toServer)
	})
}

func TestOrderAndWaiting(t *testing.T) {
	bubble(t, func(w *wire, _ func() *wire) {
		w.cluster.rule("agent.tool rm", errWaits)
		w.cluster.delay["agent.tool slow"] = patience / 2
		w.client(callLine(1, "rm"), callLine(2, "slow"), callLine(3, "fast"), ping)
		w.after(patience / 2)
		w.gets(&w.toServer, callLine(2, "slow"), callLine(3, "fast"), ping)
		w.gets(&w.toClient)
		w.after(defaultWait)
		w.reads(`"id":1,`, "request 41", "repeat exactly this call")

		w.client(callLine(4, "rm"), callLine(5, "rm"))
		w.client(cancelLine(4))
		w.cluster.rule("agent.tool rm", nil)
		w.after(time.Second)
		w.gets(&w.toServer, callLine(5, "rm"))

		w.cluster.rule("agent.tool rm", errWaits)
		w.client(callLine(6, "rm"))
		w.clientIn.Close()
		w.after(0)
		w.reads(`"id":6,`, "request 41")
		w.gets(&w.toServer)
	})
}

func TestClusterIsDown(t *testing.T) {
	bubble(t, func(w *wire, _ func() *wire) {
		w.client(callLine(1, "before"))
		w.toServer.take()
		w.cluster.with(func() { w.cluster.down, w.cluster.delay["agent.tool a"] = true, time.Hour })
		w.client(callLine(2, "a"), callLine(3, "a"), ping)
		w.server(resultLine(1, "{}"))
		w.after(patience)
		w.gets(&w.toServer, ping)
		w.gets(&w.toClient, resultLine(1, "{}"))
		w.after(defaultTimeout - patience)
		if got := w.toClient.take(); strings.Count(got, "didn't answer") != 2 {
			t.Errorf("after one timeout, the client has %s", got)
		}
		w.gets(&w.toServer)
		w.cluster.with(func() { w.cluster.down = false })
		w.after(time.Second)
		w.outcomes("before succeeded")
	})
}

func TestMoreInputNeedsNoSecondApproval(t *testing.T) {
	const more, retry = `{"resultType":"input_required","requestState":"s"}`, `,"requestState":"s","inputResponses":{}`
	bubble(t, func(w *wire, _ func() *wire) {
		w.client(callLine(1, "pay"))
		w.cluster.rule("agent.tool pay", errDenied)
		w.server(resultLine(1, more))
		w.gets(&w.toClient, resultLine(1, more))
		for _, other := range []string{callLine(2, "pay"), callLine(2, "pay", `,"requestState":"t"`), strings.Replace(callLine(2, "pay", retry), `"a"`, `"b"`, 1)} {
			w.client(other)
			w.reads("never on Fridays")
		}
		w.client(callLine(3, "pay", retry))
		w.server(resultLine(3, more))
		w.client(callLine(4, "pay", retry))
		w.outcomes()
		w.server(resultLine(4, `{"resultType":"complete"}`))
		w.toClient.take()
		w.client(callLine(5, "pay", retry))
		w.reads("never on Fridays")
		w.gets(&w.toServer, callLine(1, "pay"), callLine(3, "pay", retry), callLine(4, "pay", retry))

		w.client(callLine(6, "left"))
		w.server(resultLine(6, more))
		w.after(time.Hour)
		w.outcomes("pay succeeded", "left unknown")
	})
}

func TestTasks(t *testing.T) {
	bubble(t, func(w *wire, _ func() *wire) {
		about := func(method, task, result string) {
			w.client(`{"id":9,"method":"tasks/` + method + `","params":{"taskId":"` + task + `"}}`)
			w.server(resultLine(9, result))
		}
		w.client(callLine(1, "old", `,"task":{}`), callLine(2, "new"), callLine(3, "dropped"))
		w.server(resultLine(1, `{"task":{"taskId":"a"}}`), resultLine(2, `{"resultType":"task","taskId":"b"}`), resultLine(3, `{"resultType":"task","taskId":"c"}`))
		about("get", "a", `{"status":"completed"}`)
		about("get", "b", `{"status":"working"}`)
		w.outcomes()
		about("result", "a", `{"isError":true}`)
		about("get", "b", `{"status":"completed","result":{}}`)
		about("get", "c", `{"status":"cancelled"}`)
		w.outcomes("old failed", "new succeeded", "dropped unknown")
	})
}
