//go:build unix

package main

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

type zeros struct{}

func (zeros) Read(p []byte) (int, error) { clear(p); return len(p), nil }

// TestEndlessFiles checks that a file from somebody else is only read up to the maximum size of its
// kind.
func TestEndlessFiles(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("XDG_CONFIG_HOME", dir)
	policy, endless := filepath.Join(dir, "policy.txt"), filepath.Join(dir, "endless")
	if err := os.WriteFile(policy, []byte("quorum none\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Mkfifo(endless, 0o644); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{
		{"receipt", "verify", endless, "--trust", policy},
		{"receipt", "verify", policy, "--trust", endless},
		{"evidence", "verify", endless, "--trust", policy},
		{"policy", "check", endless},
		{"policy", "diff", endless},
	} {
		written := make(chan int64)
		go func() {
			f, err := os.OpenFile(endless, os.O_WRONLY, 0)
			if err != nil {
				t.Error(err)
			}
			n, _ := io.Copy(f, io.LimitReader(zeros{}, 64<<20)) // fails once the reader closes the pipe
			_ = f.Close()
			written <- n
		}()
		var out, complaints bytes.Buffer
		status := run(t.Context(), args, nil, &out, &complaints)
		if n := <-written; status == 0 || n > 9<<20 || !strings.Contains(out.String()+complaints.String(), "is too large: ") {
			t.Errorf("%v: status %d, %d bytes were read:\n%s%s", args, status, n, &out, &complaints)
		}
	}
}
