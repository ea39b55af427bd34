//go:build unix

package main

import (
	"encoding/json"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/exonode/exonode/client/clienttest"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// readingEvents is the size of the ledger in BenchmarkReading.
const readingEvents = 40_000

// BenchmarkReading compares what auditors and customers wait for with an anchor. It reports processor time per entry, of
// the command and the node together. docs/BENCHMARKS.md has the promised ratios.
func BenchmarkReading(b *testing.B) {
	b.Setenv("XDG_CONFIG_HOME", b.TempDir())
	n := clienttest.Start(b)
	command := func(b *testing.B, stdin string, args ...string) {
		var errs strings.Builder
		if code := run(b.Context(), append(args, "--addr", n.Addr()), strings.NewReader(stdin), io.Discard, &errs); code != cli.ExitOK {
			b.Fatalf("%s: exit status %d\n%s", args, code, &errs)
		}
	}
	dir := b.TempDir()
	trust, lines, binary := filepath.Join(dir, "trust.txt"), filepath.Join(dir, "chain.jsonl"), filepath.Join(dir, "chain.bin")
	command(b, "", "trust", "export", "--out", trust)
	command(b, variedEvents(readingEvents), "submit", "--file", "-")
	command(b, "", "export", "--out", lines)
	command(b, "", "export", "--out", binary, "--format", "binary")

	text := []string{"list", "--text", "Ann Lee"}
	where := []string{"list", "--where", `data.request.id == "7"`}
	for _, c := range []struct {
		name        string
		job, anchor []string
	}{
		{"verify", []string{"verify", "--file", lines, "--trust", trust}, []string{"verify", "--file", binary}},
		{"person", []string{"list", "--person", "Ann Lee", "--person", "user/7"}, text},
		{"person-common-words", []string{"list", "--person", "Grace Young", "--person", "grace@example.org"}, text},
		{"nothing-where", []string{"list", "--where", `data.request.id == "none"`}, where},
		{"nothing-text", []string{"list", "--text", "nobody", "--workspace", "shop"}, []string{"list", "--text", "Ann Lee", "--workspace", "shop"}},
		{"nothing-period", []string{"list", "--text", "nobody", "--to-time", "2200-01-01T00:00:00Z"}, text},
	} {
		b.Run(c.name, func(b *testing.B) {
			cost := func(args []string) float64 {
				before := processorTime(b)
				command(b, "", args...)
				return float64(processorTime(b)-before) / readingEvents
			}
			job, anchor := math.Inf(1), math.Inf(1) // the best round of each counts, since the node has work of its own
			for b.Loop() {
				job = min(job, cost(c.job))
				anchor = min(anchor, cost(c.anchor))
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(job, "cpu-ns/entry")
			b.ReportMetric(anchor, "anchor-ns/entry")
			b.ReportMetric(job/anchor, "ratio")
		})
	}
}

func processorTime(b *testing.B) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// variedEvents returns lines for submit, whose payloads have about 400 bytes on average. One names Ann Lee, and a tenth
// another Ann. All have the words Grace and Young, but not as a name.
func variedEvents(count int) string {
	r := rand.New(rand.NewPCG(1, 2))
	words := func(n int) string {
		var text []byte
		for range n {
			for range 3 + r.IntN(8) {
				text = append(text, "abcdefghilmnoprstu"[r.IntN(18)])
			}
			text = append(text, ' ')
		}
		return string(text)
	}
	firstNames := strings.Fields("Ann Bob Cho Dev Eve Finn Gus Hana Ivo Jörg")
	var lines strings.Builder
	out := json.NewEncoder(&lines)
	for i := range count {
		user := r.IntN(20_000)
		name := firstNames[user%len(firstNames)] + " K" + words(1)
		if i == count/2 {
			name = "Ann Lee"
		}
		data := map[string]any{
			"name": name, "email": fmt.Sprintf("u%d@example.org", user), "amount": r.IntN(100_000),
			"agent": "Grace K" + words(1), "team": "Young Savers",
			"request": map[string]any{"id": fmt.Sprint(i), "note": words(5 + r.IntN(25))},
		}
		if i%10 == 0 {
			data["details"] = words(150)
		}
		_ = out.Encode(map[string]any{ // a Builder doesn't fail
			"workspace": "shop", "kind": "order.placed", "subject": fmt.Sprint("order/", i), "actor": fmt.Sprint("user/", user), "data": data,
		})
	}
	return lines.String()
}
