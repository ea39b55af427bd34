package replace

import (
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/onboarding/credential"
)

func TestVerdict(t *testing.T) {
	used := time.Unix(1_800_000_000, 0)
	for name, c := range map[string]struct {
		old, next client.Token
		want      State
	}{
		"nothing has used either":         {want: AwaitsUse},
		"only the old one is used":        {old: client.Token{LastUsed: used}, want: AwaitsUse},
		"another program's token is used": {old: client.Token{LastUsed: used, Idle: time.Hour}, want: AwaitsUse},
		"one host has the old one":        {old: client.Token{LastUsed: used, Idle: time.Minute}, next: client.Token{LastUsed: used}, want: AwaitsIdle},
		"all hosts have switched":         {old: client.Token{LastUsed: used, Idle: 5 * time.Minute}, next: client.Token{LastUsed: used}, want: Done},
		"only the new one was ever used":  {next: client.Token{LastUsed: used}, want: Done},
	} {
		if got := verdict(token{Token: c.old}, token{Token: c.next}, 5*time.Minute); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

// TestProgramCanStillReadItsFile checks that a file keeps its mode, and the text around its token.
func TestProgramCanStillReadItsFile(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	old := credential.NewToken()
	next := credential.NewToken()
	for _, mode := range []os.FileMode{0o400, 0o600, 0o640, 0o644} {
		if mode == 0o400 && os.Geteuid() != 0 { // only root can write that
			continue
		}
		path := filepath.Join(t.TempDir(), "env")
		must(os.WriteFile(path, []byte("EXONODE_TOKEN="+old.Text()+"\n"), 0o600))
		must(os.Chmod(path, mode))
		before, err := readFile(path)
		must(err)
		must(before.write(t.Context(), path, next))
		after, err := readFile(path)
		must(err)
		if after.text != "EXONODE_TOKEN="+next.Text()+"\n" || after.mode != mode && runtime.GOOS != "windows" {
			t.Errorf("a file with mode %o has %q, and mode %o", mode, after.text, after.mode)
		}
	}
}
