package main

import (
	"crypto/ed25519"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/node/server/servertest"
)

// TestSubmitWitnessed checks that, with --wait witnessed, the output names the outside witnesses
// that cosigned. The log and the voters aren't witnesses.
func TestSubmitWitnessed(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	note := &checkpoint.Note{Checkpoint: checkpoint.Checkpoint{Origin: "log.example", Size: 9}}
	for i, name := range []string{"log.example", "exonode/node/n1", "one.example", "one.example", "exonode/witness/n2"} {
		note.Add(checkpoint.Signature{Name: name, KeyID: uint32(i), Bytes: make([]byte, ed25519.SignatureSize)})
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	command := served(t, &unwitnessed{servertest.New(), note, note}, l)
	lines := filepath.Join(t.TempDir(), "lines")
	if err := os.WriteFile(lines, []byte(`{"kind":"app.note"}`+"\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	const by = "witnessed by one.example, exonode/witness/n2\n"
	for _, test := range []struct{ args, want string }{
		{"--kind app.note --wait witnessed", "final    in the checkpoint of 9 entries, " + by},
		{"--kind app.note --wait witnessed -o json", `"witnessed": [`},
		{"--kind app.note --wait final", "final    in the checkpoint of 9 entries\n"},
		{"--file " + lines + " --wait witnessed", "all final in the checkpoint of 9 entries, " + by},
	} {
		code, stdout, stderr := command(append([]string{"submit"}, strings.Fields(test.args)...)...)
		if code != cli.ExitOK || !strings.Contains(stdout, test.want) {
			t.Errorf("%s: exit status %d\n%s%s", test.args, code, stdout, stderr)
		}
	}
}
