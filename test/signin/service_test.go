package signin

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// service runs login --keep-running with sessions of an hour, so only the test causes renewals.
func (w *world) service(t *testing.T) {
	const login, signedIn = "login --keep-running --id-token-file projected/token", "signed in as ci until"
	pod := w.user(t, "pod")
	projected := filepath.Join(w.dir, "projected")
	out := filepath.Join(w.dir, "pod.token")
	token := func() string {
		b, err := os.ReadFile(out)
		check(t, err)
		return string(b)
	}

	project(t, projected, w.provider.jobToken(t, map[string]any{"aud": "other"}))
	pod.fails(login+" --out pod.token", "its audience is")

	project(t, projected, "")
	sidecar := background(t, pod.command(login+" --out pod.token"))
	sidecar.await(1, "error: not signed in yet; will retry: --id-token-file projected/token is empty")
	project(t, projected, w.provider.jobToken(t, map[string]any{"exp": time.Now().Unix() - 60}))
	sidecar.await(1, "error: not signed in yet; will retry: the ID token expired at")
	project(t, projected, "\ufeff"+w.provider.jobToken(t, nil)+"\r\n")
	sidecar.await(1, signedIn)
	first := token()

	project(t, projected, w.provider.jobToken(t, nil)[:50])
	check(t, sidecar.cmd.Process.Signal(syscall.SIGHUP))
	sidecar.await(1, "warning: failed to renew the session, which ends in .*this is not an ID token")
	project(t, projected, w.provider.jobToken(t, nil))
	sidecar.await(2, signedIn)
	if token() == first {
		t.Error("the file still has the first token")
	}
	w.user(t, "slow", "EXONODE_TOKEN="+first).ok("principal show", "submitter")

	w.founder(t, "olga").ok("token revoke "+strings.Split(token(), "_")[1], "")
	sidecar.await(1, "(?s)no longer accepts token.*"+signedIn)
	sidecar.stop()
	pod.ok("principal show --token-file pod.token", "submitter")
	wantMode(t, out, 0o600)

	check(t, os.Chmod(out, 0o640)) // for an application that runs as another user
	restarted := background(t, pod.command(login+" --out pod.token -o json"))
	restarted.await(1, `(?m)^\{.*"principal":"ci".*\}$`)
	restarted.stop()
	wantMode(t, out, 0o640)

	saving := background(t, pod.command(login))
	saving.await(1, signedIn)
	pod.ok("principal show", "submitter")
	saving.stop()
}

func wantMode(t *testing.T, path string, want os.FileMode) {
	t.Helper()
	info, err := os.Stat(path)
	check(t, err)
	if info.Mode() != want {
		t.Errorf("%s has the mode %v, want %v", path, info.Mode(), want)
	}
}
