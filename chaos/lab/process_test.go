//level:full
//race:nightly

package lab_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/chaos/lab"
)

// TestEnvironment checks that the caller's settings for other clusters don't affect the lab's
// nodes, nor the command that creates their cluster file.
func TestEnvironment(t *testing.T) {
	for name, value := range map[string]string{
		"EXONODE_API_LISTEN": "192.0.2.1:1", "EXONODE_PRINCIPAL": "ann=operator", "EXONODE_CONFIG": "/their/own", "EXONODE_PLANTED": "head", "OTHER": "x",
	} {
		t.Setenv(name, value)
	}
	dir := t.TempDir()
	binary := filepath.Join(dir, "told")
	// The script prints its environment instead of creating a cluster file or writing a log.
	script := "#!/bin/sh\nif [ \"$1\" = init ]; then exec env > \"$3\"; fi\nexec env\n"
	if err := os.WriteFile(binary, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	l, err := lab.New(t.Context(), lab.Config{Binary: binary, Nodes: 1, Dir: filepath.Join(dir, "lab")})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }() // the node has ended
	if err := l.Start("n1"); err != nil {
		t.Fatal(err)
	}
	<-l.Ended()
	for _, file := range []string{l.ClusterFile(), l.LogFile("n1")} {
		b, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for line := range strings.Lines(string(b)) {
			if line = strings.TrimSpace(line); strings.HasPrefix(line, "EXONODE_") || strings.HasPrefix(line, "OTHER") {
				got = append(got, line)
			}
		}
		slices.Sort(got)
		if want := []string{"EXONODE_CONFIG=" + os.DevNull, "EXONODE_PLANTED=head", "OTHER=x"}; !slices.Equal(got, want) {
			t.Errorf("%s: %q, want %q", filepath.Base(file), got, want)
		}
	}
}

// TestDamaged checks that a node's log shows whether its data is damaged, so that a restart won't
// help.
func TestDamaged(t *testing.T) {
	for last, want := range map[string]bool{
		"exonode: open the ledger: corrupt header (corrupt)\n  remove the node":        true,
		"level=ERROR msg=\"the node must stop\" code=corrupt error=\"corrupt header\"": true,
		"exonode: data directory is incomplete: the ledger is missing (data_missing)":  true,
		"exonode: no space left on device (disk_full)":                                 false,
	} {
		dir := t.TempDir()
		binary := filepath.Join(dir, "node")
		script := "#!/bin/sh\n[ \"$1\" = init ] && exec touch \"$3\"\ncat <<'END'\n" + last + "\nEND\nexit 1\n"
		if err := os.WriteFile(binary, []byte(script), 0o700); err != nil {
			t.Fatal(err)
		}
		l, err := lab.New(t.Context(), lab.Config{Binary: binary, Nodes: 1, Dir: filepath.Join(dir, "lab")})
		if err != nil {
			t.Fatal(err)
		}
		if err := l.Start("n1"); err != nil {
			t.Fatal(err)
		}
		<-l.Ended()
		if got := l.Damaged("n1"); got != want {
			t.Errorf("%q: %v", last, got)
		}
		_ = l.Close() // the node has ended
	}
}
