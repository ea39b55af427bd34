package mcp

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/exonode/exonode/cmd/exoguard/internal/guard"
)

func TestGuessName(t *testing.T) {
	for command, want := range map[string]string{
		"npx -y @modelcontextprotocol/server-filesystem@2026.8.31 /work": "@modelcontextprotocol/server-filesystem",
		"cmd /c npx.cmd -y tool-server@latest":                           "tool-server",
		"uvx --python 3.12 mcp-server-git==1.0 --repository .":           "mcp-server-git",
		"/usr/bin/python3 -m weather":                                    "weather",
		"node /srv/node_modules/@a/b/index.js":                           "/srv/node_modules/@a/b/index.js",
		"docker run -i --rm -e TOKEN=secret -v a:b example/server:1.2":   "example/server",
		`C:\bin\server.exe stdio`:                                        `C:\bin\server.exe`,
		"env PASSWORD=secret server":                                     "server",
		"sh -c anything":                                                 "sh",
	} {
		if got := guessName(strings.Fields(command)); got != want {
			t.Errorf("%s: %q, want %q", command, got, want)
		}
	}
}

func TestCommandTellsUnnamedServersApart(t *testing.T) {
	arguments := func(command ...string) string {
		r := &relay{config: config{state: t.TempDir(), guard: new(guard.Guard)}}
		if err := r.complete(command); err != nil {
			t.Fatal(err)
		}
		line := []byte(callLine(1, "drop"))
		m, _ := parse(line)
		c, err := r.newCall(line, m)
		if err != nil || trim(c.ask.Arguments) == nil || strings.Contains(string(c.ask.Arguments), command[1]) {
			t.Fatalf("%s: %v", c.ask.Arguments, err)
		}
		return string(c.ask.Arguments)
	}
	if a, again, b := arguments("db", "staging"), arguments("db", "staging"), arguments("db", "production"); a != again || a == b {
		t.Errorf("staging: %s, then %s; production: %s", a, again, b)
	}
}

func TestSecretsOfSavedTokenFiles(t *testing.T) {
	const token = "exo_Ab-c_9"
	wide := strings.Join(strings.Split(token+"\r\n", ""), "\x00")
	for _, content := range []string{"\ufeff" + token + "\r\n", "\xff\xfe" + wide + "\x00", "\xfe\xff\x00" + wide, token + "\u00a0"} {
		file := filepath.Join(t.TempDir(), "token")
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if env, err := withoutSecrets([]string{"COPY=" + token}, nil, secrets(&guard.Settings{TokenFile: file})); len(env) > 0 || err != nil {
			t.Errorf("with the file %q, the server gets %q: %v", content, env, err)
		}
	}
}

func TestBatchLine(t *testing.T) {
	got, err := batchLine([]string{`C:\Program Files\npx.cmd`, "a&b", `{"k":1}`, `C:\dir\`, "%PATH%", ""})
	const want = `cmd.exe /e:on /v:off /d /s /c ""C:\Program Files\npx.cmd" "a&b" "{""k"":1}" "C:\dir\\" "%%cd:~,%PATH%%cd:~,%" """`
	if got != want || err != nil {
		t.Errorf("got %s, %v; want %s", got, err, want)
	}
	if _, err := batchLine([]string{"npx.cmd", "a\nb"}); err == nil || !strings.Contains(err.Error(), "line break") {
		t.Errorf("a line break: %v", err)
	}
}
