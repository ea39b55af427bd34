package main

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/servertest"
)

// equalLine has no ID, so only its place tells it from the next one.
const equalLine = `{"kind":"app.note","data":{"n":1}}` + "\n"

// importer submits a file with three equal lines.
type importer struct {
	*testing.T
	node       *servertest.Node
	addr, file string
}

func newImporter(t *testing.T) *importer {
	home := t.TempDir()
	for _, name := range []string{"XDG_CONFIG_HOME", "HOME", "APPDATA"} {
		t.Setenv(name, home)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	i := &importer{T: t, node: servertest.New(), addr: l.Addr().String(), file: filepath.Join(t.TempDir(), "lines")}
	served(t, i.node, l)
	i.write(strings.Repeat(equalLine, 3), 1)
	return i
}

// write replaces the file, and dates it to a day.
func (i *importer) write(text string, day int) {
	at := time.Date(2026, 1, day, 0, 0, 0, 0, time.UTC)
	if err := os.WriteFile(i.file, []byte(text), 0o600); err != nil {
		i.Fatal(err)
	}
	if err := os.Chtimes(i.file, at, at); err != nil {
		i.Fatal(err)
	}
}

func (i *importer) submit(ctx context.Context, args ...string) (int, string) {
	var stdout, stderr strings.Builder
	stdin := strings.NewReader(strings.Repeat(equalLine, 3))
	code := run(ctx, append([]string{"submit", "--addr", i.addr, "--timeout", "1m"}, args...), stdin, &stdout, &stderr)
	return code, stdout.String() + stderr.String()
}

// interrupt ends a run once an event is in the chain, and before that is acknowledged. It returns the output.
func (i *importer) interrupt(args ...string) string {
	i.Helper()
	ctx, cancel := context.WithCancel(i.Context())
	defer cancel()
	i.node.SetHooks(servertest.Hooks{Lost: func([]chain.Event) error {
		cancel()
		return context.Canceled
	}})
	code, out := i.submit(ctx, args...)
	i.node.SetHooks(servertest.Hooks{})
	if code == cli.ExitOK {
		i.Fatalf("the run wasn't interrupted: %s", out)
	}
	return out
}

// finish runs the command to its end, and checks a part of its output.
func (i *importer) finish(want string, args ...string) {
	i.Helper()
	if code, out := i.submit(i.Context(), args...); code != cli.ExitOK || !regexp.MustCompile(want).MatchString(out) {
		i.Fatalf("status %d, want %q in:\n%s", code, want, out)
	}
}

func (i *importer) wantEntries(want int) {
	i.Helper()
	got := 0
	for _, record := range i.node.Ledger().Records() {
		if h, _ := chain.DecodeHeader(record.Header); h.Kind == "app.note" {
			got++
		}
	}
	if got != want {
		i.Errorf("the chain has %d of the events, want %d", got, want)
	}
}

const (
	continued = "continuing the interrupted run"
	allNew    = " sealed, 0 duplicates"
)

func TestRepeatContinuesAnInterruptedRun(t *testing.T) {
	for name, flags := range map[string]func(i *importer) []string{
		"events": func(i *importer) []string { return []string{"--file", i.file} },
		"records": func(i *importer) []string {
			return []string{"--raw", "--kind", "app.note", "--check", "--file", i.file}
		},
		"a directory": func(i *importer) []string { return []string{"--file", filepath.Dir(i.file)} },
	} {
		t.Run(name, func(t *testing.T) {
			i := newImporter(t)
			i.interrupt(flags(i)...)
			i.interrupt(flags(i)...)
			i.finish(continued, flags(i)...)
			i.wantEntries(3)
			i.finish(allNew, flags(i)...) // a finished run isn't continued
			i.wantEntries(6)
		})
	}
}

func TestRepeatAfterARefusedCaller(t *testing.T) {
	i := newImporter(t)
	i.interrupt("--file", i.file)
	i.node.SetHooks(servertest.Hooks{Submit: func(nodeapi.Caller, []chain.Event) error {
		return &api.Error{Code: api.Unauthorized, Message: "the token has expired"}
	}})
	if code, out := i.submit(t.Context(), "--file", i.file); code == cli.ExitOK {
		t.Fatalf("the run wasn't refused: %s", out)
	}
	i.node.SetHooks(servertest.Hooks{})
	i.finish(continued, "--file", i.file)
	i.wantEntries(3)
}

func TestOtherInputIsNoRepeat(t *testing.T) {
	for name, change := range map[string]func(i *importer){
		"equal lines of a later day":      func(i *importer) { i.write(strings.Repeat(equalLine, 3), 2) },
		"more lines":                      func(i *importer) { i.write(strings.Repeat(equalLine, 4), 1) },
		"another line, with size and age": func(i *importer) { i.write(equalLine+equalLine+strings.Replace(equalLine, "1", "2", 1), 1) },
		"another path": func(i *importer) {
			i.file += "2"
			i.write(strings.Repeat(equalLine, 3), 1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			i := newImporter(t)
			i.interrupt("--file", i.file)
			change(i)
			i.finish(allNew, "--file", i.file)
		})
	}
	t.Run("standard input", func(t *testing.T) {
		i := newImporter(t)
		i.interrupt("--file", "-")
		i.finish(allNew, "--file", "-")
	})
}

func TestNamedRunFinishesTheInterruptedOne(t *testing.T) {
	i := newImporter(t)
	advice := regexp.MustCompile(`--run (\w+)`).FindStringSubmatch(i.interrupt("--file", i.file))
	if advice == nil {
		t.Fatal("the interrupted run doesn't print its name")
	}
	i.finish("3 events", "--file", i.file, "--run", advice[1])
	i.wantEntries(3)
	i.finish(allNew, "--file", i.file)
}

func TestSubmitWithoutAPlaceForRuns(t *testing.T) {
	i := newImporter(t)
	for _, name := range []string{"XDG_CONFIG_HOME", "HOME", "APPDATA"} {
		t.Setenv(name, "")
	}
	i.finish("can't remember this run", "--file", i.file)
	i.wantEntries(3)
}
