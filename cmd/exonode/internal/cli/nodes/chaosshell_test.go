package nodes

import (
	"strings"
	"testing"
)

func TestOtherCluster(t *testing.T) {
	lab := []string{"127.0.0.1:20001", "127.0.0.1:20002"}
	const demo = "127.0.0.1:7482"
	listens := func(addr string) bool {
		if !strings.HasPrefix(addr, "127.") {
			t.Errorf("%s was dialled, although it isn't on this machine", addr)
		}
		return addr == demo
	}
	for shell, want := range map[string]string{
		demo:                              demo,
		"127.0.0.1:7492," + demo:          demo,
		"http://localhost:7482/":          "http://localhost:7482/",
		"https://ledger.example.com":      "https://ledger.example.com",
		"127.0.0.1:7492":                  "",
		"127.0.0.1:20002":                 "",
		"https://localhost:20001":         "",
		"127.0.0.1:20001,127.0.0.1:20002": "",
	} {
		if got := otherCluster(strings.Split(shell, ","), lab, listens); got != want {
			t.Errorf("%s: got %q, want %q", shell, got, want)
		}
	}
}
