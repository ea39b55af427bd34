//level:full

package smallfile_test

import (
	"bytes"
	"compress/gzip"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/iotest"

	"github.com/exonode/exonode/internal/files/smallfile"
)

// TestText checks that Text decodes files that people edit, and that Read returns the exact bytes.
func TestText(t *testing.T) {
	path := filepath.Join(t.TempDir(), "f")
	const saved = "\ufeffa: 1\r\n"
	if err := os.WriteFile(path, []byte(saved), 0o600); err != nil {
		t.Fatal(err)
	}
	if b, err := smallfile.Text(path, 100); err != nil || string(b) != "a: 1\n" {
		t.Errorf("got %q, %v", b, err)
	}
	if b, err := smallfile.Read(path, 100); err != nil || string(b) != saved {
		t.Errorf("got %q, %v", b, err)
	}
	var large *smallfile.Error
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	if _, err := z.Write(make([]byte, 1<<20)); err != nil || z.Close() != nil {
		t.Fatal(err)
	}
	if _, err := smallfile.TextOf(&packed, "f", 10_000); !errors.As(err, &large) {
		t.Errorf("a small file that becomes large: got %v", err)
	}
}

func TestRead(t *testing.T) {
	path := filepath.Join(t.TempDir(), "f")
	if err := os.WriteFile(path, []byte("12345"), 0o600); err != nil {
		t.Fatal(err)
	}
	if b, err := smallfile.Read(path, 5); err != nil || string(b) != "12345" {
		t.Errorf("got %q, %v", b, err)
	}
	// The size alone rejects a sparse file, without reading it.
	if err := os.Truncate(path, 1<<40); err != nil {
		t.Fatal(err)
	}
	var large *smallfile.Error
	if _, err := smallfile.Read(path, 5); !errors.As(err, &large) || *large != (smallfile.Error{Name: path, Size: 1 << 40, Limit: 5}) {
		t.Errorf("got %v", err)
	}
	// A device has neither a size nor an end.
	if _, err := smallfile.Read("/dev/zero", 1000); err == nil { // a missing /dev/zero is an error too
		t.Error("/dev/zero was read to its end")
	}
	broken := errors.New("broken")
	if _, err := smallfile.ReadAll(iotest.ErrReader(broken), "x", 5); !errors.Is(err, broken) {
		t.Errorf("got %v", err)
	}
}
