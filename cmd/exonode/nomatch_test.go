package main

import (
	"regexp"
	"strings"
	"testing"

	"github.com/exonode/exonode/client/clienttest"
)

// TestNoMatch checks what list says about an empty result. The entries that explain it are older than those
// from which it takes similar names.
func TestNoMatch(t *testing.T) {
	n := clienttest.Start(t)
	submit := func(lines string) { succeed(t, n, lines, "submit", "--file", "-", "--source", "web-01") }
	submit(`{"workspace":"shop-1","kind":"web.request","data":{}}
		{"kind":"m365.audit","time":"2025-03-04T09:00:01Z","data":{"AuditData":"{\"ClientIP\":\"a\"}","Tags":"[1]","a b":{"log":"{\"user\":1}\n"},"note":"no user"}}
		{"kind":"host.log","content_type":"text/plain","data":"user ann"}`)
	submit(strings.Repeat(`{"workspace":"shop-2","kind":"web.request.get","source":"web-02","time":"2020-01-01T00:00:00Z"}`+"\n", 1001))

	const nothing = `^no entry matches\n$`
	for args, want := range map[string]string{
		"--source|web-01|--subject|x":    nothing,
		"--workspace|shop-1|--subject|x": nothing,
		"--kind|web.request|--subject|x": nothing,
		"--kind|host.*|--subject|x":      nothing,
		"--source|web-03":                `did you mean web-02\?`,
		"--workspace|shop-3":             `did you mean shop-2\?`,

		`--where|data.AuditData.ClientIP == "a"`:         `(?s)data.AuditData is a string that holds JSON.*--json-columns AuditData.*--mapping m365`,
		`--where|x == 1 && AuditData.ClientIP == "a"`:    `--json-columns AuditData`,
		`--where|data.Tags[0] == 1`:                      `--json-columns Tags`,
		`--where|data["a b"].log.user == 1`:              `data\["a b"\].log is a string.*\nwarning: left out 1 entry`,
		`--where|data.note.user == 1`:                    nothing,
		`--where|data.AuditData.ClientIP == 1|--to|1`:    nothing,
		`--where|data.user == "ann"|--kind|host.log`:     `is plain text.*--pattern`,
		`--where|event.subject == "x"|--kind|host.log`:   nothing,
		"--to-event-time|2019-01-01T00:00:00Z":           `(?s)\(host.log\) has no event time.*--time-from`,
		"--to-event-time|2019-01-01T00:00:00Z|--text|zz": nothing,
		"--from-event-time|2200-01-01T00:00:00Z":         nothing,
		"--to-time|2021-01-01T00:00:00Z":                 `use --from-event-time`,
		"--to-time|2019-01-01T00:00:00Z":                 nothing,
	} {
		stdout, stderr := succeed(t, n, "", strings.Split("list|"+args, "|")...)
		if stdout != "" || !regexp.MustCompile(want).MatchString(stderr) {
			t.Errorf("list %s: got %q and %q, want %s", args, stdout, stderr, want)
		}
	}
}

// TestNoMatchBeyondSample checks the hints about entries that are older than those whose payloads the hints read.
func TestNoMatchBeyondSample(t *testing.T) {
	n := clienttest.Start(t)
	submit := func(lines string) { succeed(t, n, lines, "submit", "--file", "-", "--source", "web-01") }
	submit(`{"kind":"m365.audit","time":"2020-03-04T09:00:01Z","data":{"AuditData":"{\"ClientIP\":\"a\"}","by":"Ann Lee"}}
		{"kind":"host.log","data":{"by":"Bob"}}`)
	submit(strings.Repeat(`{"kind":"web.request","time":"2020-01-01T00:00:00Z","data":{}}`+"\n", 2100))

	for args, want := range map[string]string{
		`--where|data.AuditData.ClientIP == "a"`:                                    `(?s)^no entry matches\nwarning: left out 1 entry.*JSON that is stored as a string`,
		`--where|data.AuditData.ClientIP == "a"|--kind|m365.audit`:                  `--json-columns AuditData`,
		"--to-time|2021-01-01T00:00:00Z|--person|Ann Lee":                           `use --from-event-time`,
		"--to-time|2019-01-01T00:00:00Z|--person|Ann Lee":                           `^no entry matches\n$`,
		"--from-time|2019-01-01T00:00:00Z|--to-time|2200-01-01T00:00:00Z|--text|zz": `^no entry matches\n$`,
		"--to-event-time|2019-01-01T00:00:00Z|--text|Bob":                           `\(host.log\) has no event time`,
	} {
		stdout, stderr := succeed(t, n, "", strings.Split("list|"+args, "|")...)
		if stdout != "" || !regexp.MustCompile(want).MatchString(stderr) {
			t.Errorf("list %s: got %q and %q, want %s", args, stdout, stderr, want)
		}
	}
}
