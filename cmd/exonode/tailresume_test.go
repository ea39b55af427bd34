package main

import (
	"bytes"
	"context"
	"regexp"
	"strings"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/exonode/exonode/internal/files/outfile"
)

// writerFunc is a function as an io.Writer.
type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(b []byte) (int, error) { return f(b) }

// tailUntil implements `tailuntil FILE TEXT FLAGS…`. It runs `tail --resume FILE` in this process, and
// interrupts it once it has printed the text.
func tailUntil(ts *testscript.TestScript, _ bool, args []string) {
	ctx, interrupt := context.WithCancel(context.Background())
	defer interrupt()
	out := writerFunc(func(b []byte) (int, error) {
		if strings.Contains(string(b), args[1]) {
			interrupt()
		}
		return ts.Stdout().Write(b)
	})
	var complaints bytes.Buffer
	command := []string{"tail", "--addr=" + ts.Getenv("EXONODE_ADDR"), "-o", "json", "--resume", ts.MkAbs(args[0])}
	if code := run(ctx, append(command, args[2:]...), nil, out, &complaints); code != 0 {
		ts.Fatalf("status %d: %s", code, complaints.String())
	}
}

// setField implements `setfield FILE NAME VALUE`, for a file of indented JSON.
func setField(ts *testscript.TestScript, _ bool, args []string) {
	field := regexp.MustCompile(`("` + args[1] + `": )[^,\n]+`)
	ts.Check(outfile.WriteBytes(context.Background(), ts.MkAbs(args[0]), 0o600, field.ReplaceAll([]byte(ts.ReadFile(args[0])), []byte("${1}"+args[2]))))
}
