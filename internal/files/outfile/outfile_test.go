//level:full

package outfile

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// TestWriteFile checks that an existing file keeps its type, mode and owner.
func TestWriteFile(t *testing.T) {
	errFull := &fs.PathError{Op: "write", Path: "x", Err: syscall.ENOSPC}
	for _, test := range []struct {
		name string
		// prepare creates the existing files, and returns the expected ones by name.
		prepare func(t *testing.T, dir string) map[string]string
		fails   error
	}{
		{"new", func(*testing.T, string) map[string]string { return map[string]string{"out": "-rw-r----- new"} }, nil},
		{"existing", func(t *testing.T, dir string) map[string]string {
			put(t, dir, "out", 0o660)
			return map[string]string{"out": "-rw-rw---- new"}
		}, nil},
		{"readable by all", func(t *testing.T, dir string) map[string]string {
			put(t, dir, "out", 0o666)
			return map[string]string{"out": "-rw-r----- new"}
		}, nil},
		{"link", func(t *testing.T, dir string) map[string]string {
			put(t, dir, "target", 0o600)
			link(t, dir, "middle", "out")
			link(t, dir, "target", "middle")
			return map[string]string{"out": "L--------- new", "middle": "L--------- new", "target": "-rw------- new"}
		}, nil},
		{"link to nothing", func(t *testing.T, dir string) map[string]string {
			link(t, dir, "target", "out")
			return map[string]string{"out": "L--------- new", "target": "-rw-r----- new"}
		}, nil},
		{"full disk", func(t *testing.T, dir string) map[string]string {
			put(t, dir, "out", 0o600)
			return map[string]string{"out": "-rw------- old"}
		}, errFull},
		{"full disk, new", func(*testing.T, string) map[string]string { return nil }, errFull},
		{"interrupted", func(t *testing.T, dir string) map[string]string {
			put(t, dir, "out", 0o600)
			return map[string]string{"out": "-rw------- old"}
		}, context.Canceled},
	} {
		t.Run(test.name, func(t *testing.T) {
			dir := t.TempDir()
			want := test.prepare(t, dir)
			err := Write(t.Context(), filepath.Join(dir, "out"), 0o640, func(f *os.File) error {
				_, err := f.WriteString("new")
				return errors.Join(err, test.fails)
			})
			if !errors.Is(err, test.fails) {
				t.Errorf("error %v, want %v", err, test.fails)
			}
			left, err := os.ReadDir(dir)
			if err != nil || len(left) != len(want) {
				t.Errorf("files %v, want %v (%v)", left, want, err)
			}
			for name, is := range want {
				info, err := os.Lstat(filepath.Join(dir, name))
				if err != nil {
					t.Fatal(err)
				}
				b, err := os.ReadFile(filepath.Join(dir, name))
				mode := info.Mode().String()
				if strings.HasPrefix(mode, "L") {
					mode = "L---------"
				}
				if got := mode + " " + string(b); got != is || err != nil {
					t.Errorf("%s is %s, want %s (%v)", name, got, is, err)
				}
			}
		})
	}
}

func TestPublicFileKeepsItsMode(t *testing.T) {
	dir := t.TempDir()
	put(t, dir, "out", 0o664)
	path := filepath.Join(dir, "out")
	if err := WriteBytes(t.Context(), path, 0o644, []byte("new")); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(path); err != nil || info.Mode() != 0o664 {
		t.Errorf("it is %v, %v", info, err)
	}
}

// TestWriteFilePipe checks that a named pipe isn't replaced, and that its reader gets the content.
// Without a reader, the command can be interrupted.
func TestWriteFilePipe(t *testing.T) {
	path := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Skip(err)
	}
	got := make(chan string, 1)
	go func() {
		b, err := os.ReadFile(path)
		if err != nil {
			t.Error(err)
		}
		got <- string(b)
	}()
	if err := WriteBytes(t.Context(), path, 0o600, []byte("new")); err != nil {
		t.Error(err)
	}
	if text := <-got; text != "new" {
		t.Errorf("the reader got %q", text)
	}
	if info, err := os.Lstat(path); err != nil || info.Mode()&fs.ModeNamedPipe == 0 {
		t.Errorf("it is %v, %v", info, err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	write := func(*os.File) error { cancel(); return nil }
	if err := Write(ctx, path, 0o600, write); !errors.Is(err, context.Canceled) {
		t.Errorf("without a reader: %v", err)
	}
}

func put(t *testing.T, dir, name string, mode fs.FileMode) {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := errors.Join(os.WriteFile(path, []byte("old"), mode), os.Chmod(path, mode)); err != nil {
		t.Fatal(err)
	}
}

func link(t *testing.T, dir, to, name string) {
	t.Helper()
	if err := os.Symlink(to, filepath.Join(dir, name)); err != nil {
		t.Fatal(err)
	}
}
