//race:never

package hookfile_test

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/cmd/exonode/internal/cli/hookfile"
	"github.com/exonode/exonode/internal/files/reread"
	"github.com/exonode/exonode/node/nodeapi"
)

// followed is a hooks file that starts empty.
type followed struct {
	*hookfile.File
	t   *testing.T
	dir string
	set reread.Set
	log strings.Builder
}

func follow(t *testing.T) *followed {
	f := &followed{t: t, dir: t.TempDir()}
	log := slog.New(slog.NewTextHandler(&f.log, nil))
	f.set.OnChange(reread.LogTo(log))
	f.write("hooks.yaml", "")
	var err error
	if f.File, err = hookfile.Load(&f.set, filepath.Join(f.dir, "hooks.yaml"), false, log); err != nil {
		t.Fatal(err)
	}
	return f
}

func (f *followed) write(name, text string) {
	if err := os.WriteFile(filepath.Join(f.dir, name), []byte(text), 0o600); err != nil {
		f.t.Fatal(err)
	}
}

// want checks the files, as SIGHUP does. It then compares the hooks, and the problem if there is one.
func (f *followed) want(names, problem string) {
	f.t.Helper()
	f.log.Reset()
	f.set.Check(f.t.Context())
	if got := strings.Join(slices.Sorted(maps.Keys(f.Hooks())), " "); got != names {
		f.t.Errorf("the hooks are %q, want %q", got, names)
	}
	_, err := f.State()
	if (err == nil) != (problem == "") || !strings.Contains(fmt.Sprint(err), problem) {
		f.t.Errorf("the problem is %v, want %q", err, problem)
	}
	if log := f.log.String(); strings.Contains(log, "WARN") != (problem != "") || !strings.Contains(log, problem) {
		f.t.Errorf("the log has %q, want %q", log, problem)
	}
}

func TestBadFileDisplacesNothing(t *testing.T) {
	f := follow(t)
	f.want("", "")
	const good = "a: {kind: a.b}\n"
	for text, problem := range map[string]string{
		"":                                     "the file is empty",
		good + "b: {kind: b.c":                 "line",
		good + "b: {knd: b.c}":                 "knd",
		good + "\x00b: {kind: b.c}":            "NUL",
		"b: {mapping: github}":                 "secret-file is missing",
		"b: {mapping: github, secret-file: s}": "read secret-file",
		"b: {mapping: missing.yaml}":           "missing.yaml",
	} {
		f.write("hooks.yaml", good)
		f.want("a", "")
		f.write("hooks.yaml", text)
		f.want("a", problem)
	}
	if err := os.Remove(filepath.Join(f.dir, "hooks.yaml")); err != nil {
		t.Fatal(err)
	}
	f.want("a", "hooks.yaml")
	f.write("hooks.yaml", "# none\n")
	f.want("", "")
}

func TestFilesArriveInAnyOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := follow(t)
		go f.set.Run(t.Context())
		f.write("hooks.yaml", "b: {mapping: github, secret-file: s}")
		time.Sleep(2500 * time.Millisecond)
		if _, problem := f.State(); problem == nil {
			t.Error("a hook without its secret is no problem")
		}
		f.write("s", "0123456789abcdef")
		time.Sleep(time.Second)
		if _, problem := f.State(); problem != nil || len(f.Hooks()) != 1 {
			t.Errorf("%v, %v", f.Hooks(), problem)
		}
	})
}

func TestReloadKeepsWorkingToken(t *testing.T) {
	f := follow(t)
	const hook = "b: {mapping: github, secret-file: s, token-file: t}\n"
	start := "exo_aaaaaaaaaa_" + strings.Repeat("b", 32)
	f.write("s", "0123456789abcdef")
	f.write("t", start+"old")
	f.write("hooks.yaml", hook)
	f.want("b", "")
	f.write("t", start+"new")
	f.write("hooks.yaml", hook+"a: {kind: a.b}")
	f.want("a b", "")
	var tried []string
	_ = f.Hooks()["b"].Tokens.Try(func(token nodeapi.Secret) error {
		tried = append(tried, strings.TrimPrefix(string(token), start))
		return errors.New("refused")
	})
	if !slices.Equal(tried, []string{"new", "old"}) {
		t.Errorf("tried %q", tried)
	}

	// The files of a removed hook may go.
	f.write("hooks.yaml", "a: {kind: a.b}")
	f.write("t", "")
	f.want("a", "")
}

func TestMappingFileReloads(t *testing.T) {
	f := follow(t)
	f.write("hooks.yaml", "a: {mapping: m.yaml}")
	for _, c := range []struct{ text, family, problem string }{
		{"kind: first.x", "first", ""}, {"knd: x", "first", "knd"}, {"kind: second.x", "second", ""},
	} {
		f.write("m.yaml", c.text)
		f.want("a", c.problem)
		if got := f.Hooks()["a"].Mapping.Family(); got != c.family {
			t.Errorf("after %q, the family is %s", c.text, got)
		}
	}
}
