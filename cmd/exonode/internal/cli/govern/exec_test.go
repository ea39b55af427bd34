package govern

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// TestQuoted checks that a shell parses a quoted command back into the same arguments.
func TestQuoted(t *testing.T) {
	args := []string{"printf", "<%s>", "plain", "", "a b", "it's", "$HOME", "a\nb", "é", `\`, "*"}
	out, err := exec.Command("sh", "-c", cli.Quoted(args)).Output()
	if want := "<" + strings.Join(args[2:], "><") + ">"; err != nil || string(out) != want {
		t.Errorf("%s: %q, %v", cli.Quoted(args), out, err)
	}
}

// TestBackground checks that a command has ended when its process has, even if a background process
// still holds its output.
func TestBackground(t *testing.T) {
	stdin, hold, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer stdin.Close()
	defer hold.Close()
	late := time.AfterFunc(time.Minute, func() { hold.Close() }) // ends the background process
	var out bytes.Buffer
	a := &cli.App{Printer: cli.Printer{Stdout: &out, Stderr: os.Stderr}, Stdin: stdin}
	var done execution
	sum := sha256.Sum256([]byte("started\n"))
	if err := runCommand(t.Context(), a, "/bin/sh", []string{"sh", "-c", "exec 3<&0; cat <&3 & echo started; exit 3"}, &done); err != nil {
		t.Fatal(err)
	}
	if !late.Stop() || done.ExitCode != 3 || done.Millis >= time.Minute.Milliseconds() || out.String() != "started\n" || done.OutputHash != hex.EncodeToString(sum[:]) {
		t.Errorf("%+v, output %q", done, &out)
	}
}

// TestStuckReader checks that exec reports the command after SIGTERM, even if nobody reads the
// command's output.
func TestStuckReader(t *testing.T) {
	stuck, stdout, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer stdout.Close()
	late := time.AfterFunc(time.Minute, func() { stuck.Close() })
	a := &cli.App{Printer: cli.Printer{Stdout: stdout, Stderr: os.Stderr}, Stdin: os.Stdin}
	var done execution
	if err := runCommand(t.Context(), a, "/bin/sh", []string{"sh", "-c", "trap '' TERM; head -c 120000 /dev/zero; kill -TERM $PPID; exit 3"}, &done); err != nil {
		t.Fatal(err)
	}
	if !late.Stop() || done.ExitCode != 3 || done.OutputHash != "" {
		t.Errorf("%+v", done)
	}
	stuck.Close()
}

// TestSlowReader checks that output written before the command ended is forwarded, even after the
// deadline.
func TestSlowReader(t *testing.T) {
	from, to, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer to.Close()
	if _, err := to.Write(make([]byte, 50_000)); err != nil {
		t.Fatal(err)
	}
	if err := from.SetReadDeadline(time.Unix(1, 0)); err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	(&hashedOutput{to: &out, sum: sha256.New()}).follow(from)
	if out.Len() != 50_000 {
		t.Errorf("%d bytes were passed on", out.Len())
	}
}

func TestCommandIsRecordedWithoutEscapes(t *testing.T) {
	args := []string{"echo", `<a> && \u003c`}
	action, err := (&execFlags{ttl: time.Hour}).action(args, maskedLine(args))
	done := execution{Command: maskedLine(args)}
	for _, got := range [][]byte{action.Arguments, reportOf(&action, client.Permit{}, done.outcome()).Payload} {
		if want := `"command":"echo '<a> && \\u003c'"`; err != nil || !strings.Contains(string(got), want) {
			t.Errorf("got %s, %v; want %s", got, err, want)
		}
	}
}
