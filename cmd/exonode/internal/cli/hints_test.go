package cli

import "testing"

func TestFitHint(t *testing.T) {
	usable := func(flag string) bool { return flag == "addr" }
	for hint, want := range map[string]string{
		"retry, or add --stale to read what this node has":           "retry",
		"retry, or run `exonode status`; to read, add --stale":       "retry, or run `exonode status`",
		"add the --workspace that you may read, or ask for the role": "ask for the role",
		"check --addr; add --stale, or wait":                         "check --addr; wait",
		"check --addr, or add --stale; then wait":                    "check --addr; then wait",
		"pass `--run a`":                     "",
		"choose another one (--peer-listen)": "",
	} {
		if got := fitHint(hint, usable); got != want {
			t.Errorf("%q: got %q, want %q", hint, got, want)
		}
	}
	for _, hint := range []string{
		"", "check --addr; retry, or wait", "run `exonode list --kind a; exonode get --stale`", "use it: exonode init --policy p",
		`write "a --b"`, "pass `--addr 'a --b'`", "retry\ndetails: --stale is unknown", "see a--b",
	} {
		if got := fitHint(hint, usable); got != hint {
			t.Errorf("%q became %q", hint, got)
		}
	}
}
