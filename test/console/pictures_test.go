package console

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/exonode/exonode/chaos/bench"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/test/kit/processes"
)

var pictures = flag.Bool("pictures", false, "with -shots, also draw the pictures that only the manual needs")

func onlyForPictures(t *testing.T) {
	if !*pictures || *shots == "" {
		t.Skip("make pictures runs this")
	}
}

// TestPictureOfReport runs the command that the picture's caption names. It takes over two minutes.
func TestPictureOfReport(t *testing.T) {
	onlyForPictures(t)
	report := filepath.Join(t.TempDir(), "report.html")
	cmd := exec.CommandContext(t.Context(), processes.Binary(t), "chaos", "run", "ci", "--seed", "21", "--report", report)
	cmd.Env = append(lab.Environment(), "TMPDIR="+t.TempDir())
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	p := newPage(t)
	p.do(chromedp.EmulateViewport(1280, 900))
	p.visit("file://" + report)
	p.until(`window.target = [...document.querySelectorAll("h2")].find((e) => e.textContent == "Timeline")`)
	var bottom int64
	p.eval(&bottom, `Math.ceil(target.parentElement.getBoundingClientRect().bottom)`)
	p.do(chromedp.EmulateViewport(1280, bottom+12))
	p.shoot("report")
}

// TestPictureOfPeers draws the sustained rates in the first table of BENCHMARKS.md, so that the chart always has the published figures.
func TestPictureOfPeers(t *testing.T) {
	onlyForPictures(t)
	rows := firstTable(t, "../../docs/BENCHMARKS.md")
	var c bench.Contest
	c.Config.Nodes = 3 // as that page's first paragraph says
	c.Config.Payload = 256
	c.Machine.CPUs = 2
	end := slices.IndexFunc(rows[0], func(name string) bool { return strings.Contains(name, "not durable") })
	if end < 2 {
		t.Fatalf("want the durable systems before one that is not durable, got %q", rows[0])
	}
	for _, name := range rows[0][1:end] {
		c.Systems = append(c.Systems, bench.Entrant{Name: name, DurablePeer: true})
	}
	for _, row := range rows[2:] {
		heat := bench.Heat{Cell: loadOf(t, row[0])}
		if heat.RoundTrip > 0 && heat.Writers == 1 {
			continue // all systems wait for the network alike
		}
		for _, figures := range row[1:end] {
			result := new(bench.Result)
			scanFigures(t, figures, "%f", &result.Sustained)
			heat.Results = append(heat.Results, result)
		}
		c.Heats = append(c.Heats, heat)
	}
	var chart bytes.Buffer
	must(t, c.SVG(&chart))
	must(t, os.WriteFile(filepath.Join(*shots, "peers.svg"), chart.Bytes(), 0o644))
}

// firstTable returns the cells of a Markdown file's first table, including the rule below its head.
func firstTable(t *testing.T, path string) (rows [][]string) {
	text, err := os.ReadFile(path)
	must(t, err)
	_, table, found := strings.Cut(string(text), "\n|")
	if !found {
		t.Fatalf("%s has no table", path)
	}
	table, _, _ = strings.Cut(table, "\n\n")
	for line := range strings.Lines(table) {
		rows = append(rows, strings.Split(strings.Trim(line, "| \n"), " | "))
	}
	return rows
}

// loadOf reads a row's label, such as "64 writers, 20 ms RTT".
func loadOf(t *testing.T, label string) (c bench.Cell) {
	switch {
	case strings.HasPrefix(label, "HTTP"):
		c.Client = bench.HTTPBatch
		scanFigures(t, label, "HTTP batches %d × %d", &c.Writers, &c.Batch)
	case strings.Contains(label, "stream"):
		c.Client = bench.GoStream
		scanFigures(t, label, "%d stream", &c.Writers)
	default:
		scanFigures(t, label, "%d writer", &c.Writers)
	}
	c.Mixed = strings.Contains(label, "mixed")
	if strings.HasSuffix(label, "RTT") {
		var ms int
		scanFigures(t, label[strings.LastIndex(label, ","):], "%d ms", &ms)
		c.RoundTrip = bench.Millis(time.Duration(ms) * time.Millisecond)
	}
	return c
}

// scanFigures is like fmt.Sscanf, but ignores commas.
func scanFigures(t *testing.T, text, format string, into ...any) {
	t.Helper()
	if _, err := fmt.Sscanf(strings.ReplaceAll(text, ",", ""), format, into...); err != nil {
		t.Fatalf("read %q: %v", text, err)
	}
}
