package guard_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/cmd/exoguard/internal/guard"
	"github.com/exonode/exonode/cmd/internal/mask"
	"github.com/exonode/exonode/cmd/internal/shell"
)

// Tokens are put together here, so that no scanner takes this file for a leak.
var (
	random = strings.Repeat("aB3dE6gH9", 4)
	expand = strings.NewReplacer("RANDOM", random, "UPPER", strings.ToUpper(random[:16]), "PEM", "RSA PRIVATE"+" KEY-----", "¶", "\n").Replace
	marks  = regexp.MustCompile(`«(.*?)»`)
	masks  = regexp.MustCompile(`\[masked:[0-9a-f]{16}\]`)
)

// tool returns a shell call for "$ COMMAND", an MCP call for a JSON object, and otherwise a write: of an env file
// after "% ".
func tool(input string) guard.Tool {
	t := guard.Tool{Name: "t", Cwd: "/shop"}
	if command, ok := strings.CutPrefix(input, "$ "); ok {
		script := shell.Read(command, t.Cwd)
		t.Action, t.Command, t.Commands, t.Paths, t.Unresolved = guard.Shell, &command, script.Commands, script.Paths, script.Unresolved
	} else if json.Unmarshal([]byte(input), &t.Input) != nil {
		t.Action, t.Paths = guard.Write, []string{"/shop/file"}
		if rest, ok := strings.CutPrefix(input, "% "); ok {
			input, t.Paths = rest, []string{"/shop/.env.local"}
		}
		content, _ := json.Marshal(input)
		t.Input = map[string]json.RawMessage{"content": content}
	}
	return t
}

func call(t testing.TB, m *mask.Masker, tool guard.Tool) api.Call {
	t.Helper()
	c, err := tool.Call(m)
	if err != nil || !json.Valid(c.Arguments) {
		t.Fatalf("%s: %v", c.Arguments, err)
	}
	return c
}

// Each line of the file is a call. Exactly the parts in «» are masked, in every field.
func TestCalls(t *testing.T) {
	b, err := os.ReadFile("../../../internal/mask/testdata/calls.txt")
	if err != nil {
		t.Fatal(err)
	}
	m := mask.New(t.TempDir())
	for line := range strings.Lines(string(b)) {
		if line = expand(strings.TrimSpace(line)); line == "" || line[0] == '#' {
			continue
		}
		input := tool(marks.ReplaceAllString(line, "$1"))
		want := strings.ReplaceAll(string(call(t, nil, input).Arguments), `\u0026`, "&")
		for _, secret := range marks.FindAllStringSubmatch(line, -1) {
			want = strings.ReplaceAll(want, secret[1], "█")
		}
		got := masks.ReplaceAllString(string(call(t, m, input).Arguments), "█")
		var a, b any
		if json.Unmarshal([]byte(got), &a) != nil || json.Unmarshal([]byte(want), &b) != nil || fmt.Sprint(a) != fmt.Sprint(b) {
			t.Errorf("%s\n got %s\nwant %s", line, got, want)
		}
	}
}

// TestLaunchedProgramsStay puts programs in each form of each setting that starts one.
func TestLaunchedProgramsStay(t *testing.T) {
	names := strings.Fields("GIT_ASKPASS SUDO_ASKPASS SSH_ASKPASS_2 askPass core.askpass credential.helper credential_process apiKeyHelper BORG_PASSCOMMAND")
	for _, word := range mask.Launchers() {
		names = append(names, "DB_PASSWORD_"+strings.ToUpper(word), "GIT_"+strings.ToUpper(word), "API_TOKEN_"+strings.ToUpper(word)+"_PROD", "password-"+word)
	}
	forms := []string{
		"$ NAME='§' tool", `$ export NAME="§"; tool`, "$ env 'NAME=§' tool", "$ docker run -e NAME='§' image", "$ git -c NAME='§' push",
		"$ tool --NAME '§'", `$ ssh host "NAME='§' tool"`, "% NAME=§", "NAME: §", "NAME = §", `{"env": {"NAME": "§"}}`,
		`{"env": ["NAME=§"]}`, `{"env": [{"name": "NAME", "value": "§"}]}`, `{"args": ["--NAME", "§"]}`,
	}
	m := mask.New(t.TempDir())
	for _, name := range names {
		for _, form := range forms {
			for _, program := range []string{"fetch-login", "get2Pass9x7Q", "/opt/aB3dE6gH9/kL2mN5pQ8rS1", "vault read db1"} {
				input := strings.NewReplacer("NAME", name, "§", program).Replace(form)
				if got := call(t, m, tool(input)).Arguments; masks.Match(got) {
					t.Errorf("%s\n got %s", input, got)
				}
			}
		}
	}
}

func TestMasksFollowSecretAndKey(t *testing.T) {
	state := t.TempDir()
	arguments := func(state, password string) string {
		return string(call(t, mask.New(state), tool("$ PGPASSWORD="+password+" psql")).Arguments)
	}
	var hooks sync.WaitGroup
	got := make([]string, 16)
	for i := range got {
		hooks.Go(func() { got[i] = arguments(state, "hunter2") })
	}
	hooks.Wait()
	for _, again := range got {
		if again != got[0] || again == arguments(state, "hunter3") {
			t.Fatalf("got %s and %s", got[0], again)
		}
	}
	if got[0] == arguments(t.TempDir(), "hunter2") {
		t.Error("the mask doesn't depend on the key")
	}
	if info, err := os.Stat(filepath.Join(state, "masking", "key")); err != nil || info.Mode() != 0o600 && runtime.GOOS != "windows" {
		t.Errorf("the key: %v, %v", info, err)
	}
}

func TestNothingLeavesWithoutTheKey(t *testing.T) {
	damaged := t.TempDir()
	call(t, mask.New(damaged), tool("PASSWORD=hunter2"))
	if err := os.Truncate(filepath.Join(damaged, "masking", "key"), 0); err != nil {
		t.Fatal(err)
	}
	for state, remedy := range map[string]string{damaged: "delete", os.DevNull: "--state"} {
		m := mask.New(state)
		call(t, m, tool("$ ls"))
		if _, err := tool("PASSWORD=hunter2").Call(m); err == nil || !strings.Contains(err.Error(), remedy) {
			t.Errorf("got %v, want %q", err, remedy)
		}
		if got := m.Hash("abc", []byte("PASSWORD=hunter2")); got != "[masked]" {
			t.Errorf("the hash is %s", got)
		}
	}
}

func TestContextIsMaskedApart(t *testing.T) {
	m, input := mask.New(t.TempDir()), tool("$ TOKEN="+random+" git push origin main")
	plain := call(t, m, input)
	input.Context = map[string]any{"description": "Use " + random + " and PASSWORD=main"}
	if c := call(t, m, input); string(c.Arguments) != string(plain.Arguments) || len(masks.FindAll(c.Context, -1)) != 2 {
		t.Errorf("got %s with %s", c.Arguments, c.Context)
	}
}

func TestHashesAllowNoGuesses(t *testing.T) {
	m, large := mask.New(t.TempDir()), tool("PASSWORD=hunter2\n"+strings.Repeat("x ", 1<<19))
	if got := call(t, m, large).Arguments; string(got) == string(call(t, nil, large).Arguments) {
		t.Errorf("the hash of an omitted value is unkeyed: %s", got)
	}
	for texts, want := range map[[2]string]bool{
		{`{"command":"ls"}`, "a b"}: false, {`{"command":"PASSWORD=hunter2 x"}`, "hunter2"}: true, {"", `{"content":"A=1\nPASSWORD=hunter2\n"}`}: true,
	} {
		if got := guard.Result(m, []byte(texts[0]), []byte(texts[1])); masks.Match(got) != want {
			t.Errorf("%q: %s", texts, got)
		}
	}
}

func FuzzCall(f *testing.F) {
	for _, seed := range []string{"$ mysql -p'a b' --token=x://u:p@h", `{"a":[{"name":"PWD","value":"\\"}]}`, expand("-----BEGIN PEM\\nRANDOM")} {
		f.Add(seed)
	}
	m := mask.New(f.TempDir())
	f.Fuzz(func(t *testing.T, input string) { call(t, m, tool(input)) })
}

// The speed must be the same at both sizes.
func BenchmarkCall(b *testing.B) {
	m := mask.New(b.TempDir())
	for name, line := range map[string]string{
		"code": "\tif token := next(s, %d); token != nil {\n", "secrets": "API_KEY=aB3dE6gH9%d\n", "names": "password=%d=",
		"quotes": `token:'%d `, "flags": "mysql -p%d ", "headers": "-----BEGIN PEM%d", "urls": "ab://%d", "prefixes": "eyJ%d.",
	} {
		for _, size := range []int{100_000, 1_000_000} {
			var text strings.Builder
			for i := 0; text.Len() < size; i++ {
				fmt.Fprintf(&text, expand(line), i)
			}
			object, _ := json.Marshal(tool(text.String()))
			b.Run(fmt.Sprint(name, "/", size), func(b *testing.B) {
				b.SetBytes(int64(size))
				for b.Loop() {
					if object := json.RawMessage(object); m.JSON(&object) != nil {
						b.Fatal("no key")
					}
				}
			})
		}
	}
}
