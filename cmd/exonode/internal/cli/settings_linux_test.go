package cli

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
)

// TestOptionalConfig checks that only a config file named by the user has to exist and be readable.
func TestOptionalConfig(t *testing.T) {
	for _, test := range []struct {
		name    string
		mode    os.FileMode // of the configuration directory
		content os.FileMode // of the file; 0: no file
		notes   string
	}{
		{"none", 0o700, 0, ""},
		{"another user's home", 0, 0o600, ""},
		{"another user's file", 0o755, 0o200, "are not used"},
	} {
		t.Run(test.name, func(t *testing.T) {
			home := t.TempDir()
			t.Setenv("XDG_CONFIG_HOME", home)
			t.Setenv("HOME", home)
			dir := filepath.Join(home, "exonode")
			if err := os.Mkdir(dir, 0o755); err != nil {
				t.Fatal(err)
			}
			if test.content != 0 {
				if err := os.WriteFile(filepath.Join(dir, "config.yaml"), []byte("addr: 127.0.0.1:1\n"), test.content); err != nil {
					t.Fatal(err)
				}
			}
			if err := os.Chmod(home, test.mode); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = os.Chmod(home, 0o700) })
			if os.Getuid() == 0 { // root can read everything: use another user, on a thread that ends with the test
				if err := os.Chmod(filepath.Dir(home), 0o755); err != nil {
					t.Fatal(err)
				}
				runtime.LockOSThread()
				if err := syscall.Setfsuid(65534); err != nil {
					t.Fatal(err)
				}
				defer func() { _ = syscall.Setfsuid(0) }() // the cleanup needs root
			}
			var notes strings.Builder
			settings, err := readConfig("", &notes)
			if settings != nil || err != nil || !strings.Contains(notes.String(), test.notes) || test.notes == "" && notes.Len() > 0 {
				t.Errorf("%v, %v, %q", settings, err, &notes)
			}
		})
	}
	// The home directory may be a file, such as /dev/null.
	file := filepath.Join(t.TempDir(), "null")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("XDG_CONFIG_HOME", file)
	t.Setenv("HOME", file)
	if _, err := readConfig("", os.Stderr); err != nil {
		t.Error(err)
	}
	if _, err := readConfig(filepath.Join(file, "x"), os.Stderr); err == nil {
		t.Error("a file that was asked for is not missed")
	}
}
