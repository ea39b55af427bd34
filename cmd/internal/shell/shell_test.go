package shell

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// The scripts in this file are only parsed.

func read(t testing.TB, script string) Script {
	t.Setenv("HOME", "/home/dev")
	t.Setenv("USERPROFILE", "/home/dev")
	return Read(script, "/project")
}

func TestSpellings(t *testing.T) {
	for _, script := range []string{
		`rm -rf x`, `rm -fr x`, `rm -r -f x`, `rm x -Rf`, `rm --recursive --force x`, `rm --rec --f -- x`,
		`\rm -rf x`, `/bin/rm -rf x`, `'r'"m" -rf "x"`, `$'\x72m' -rf x`, `{rm,-rf,x}`, `RM.exe -rf x`, "r\\\nm -rf x",
		`a=rm b='-rf x'; $a $b`, `rm${IFS}-rf${IFS}x`, `a=(rm -rf); "${a[@]}" x`, `$(echo rm) -rf x`, `${none:-rm} -rf x`,
		`ls | rm -rf x`, `ls && ls || rm -rf x &`, `echo "$(rm -rf x)"`, "echo `rm -rf x`", `cat <(rm -rf x)`, "cat <<E\n$(rm -rf x)\nE",
		`[[ $(rm -rf x) ]]`, `echo $(( $(rm -rf x) ))`, `if a; then b; else rm -rf x; fi`, `case a in b) rm -rf x;; esac`,
		`for f in x; do rm -rf $f; done`, `f() { rm -rf "$1"; }; f x`, `f() { rm -rf x; }`, `trap 'rm -rf x' EXIT`, `alias ls='rm -rf x'`,
		`sh -c 'rm -rf x'`, `bash -euo pipefail -lc 'rm -rf "$1"' - x`, `eval rm -rf x`, `sh <<< 'rm -rf x'`,
		`echo 'rm -rf x' > s; sh s`, `sudo -u a env -i A=1 timeout -s 9 5 nice -n 1 nohup rm -rf x`, `env -S 'rm -rf' x`,
		`echo x | xargs -n 1 rm -rf`, `echo x | xargs -I % sh -c 'rm -rf %'`, `find . -exec rm -rf x \;`, `ssh -p 1 host 'rm -rf x'`,
		`docker exec -u a box rm -rf x`, `python3 -c 'import os; os.system("rm -rf x")'`, `cd sub; rm -rf ../x`,
		`exonode --addr a exec --subject b -- rm -rf x`,
	} {
		s := read(t, script)
		if len(s.Unresolved) > 0 || !slices.ContainsFunc(s.Commands, func(c Command) bool {
			return c.Program == "rm" && slices.Contains(c.Flags, "-r") && slices.Contains(c.Flags, "-f") && slices.Equal(c.Paths, []string{"./x"})
		}) {
			t.Errorf("%s: %+v", script, s)
		}
	}
}

func TestTextIsNoCommand(t *testing.T) {
	for _, script := range []string{
		`echo rm -rf x`, `grep 'rm -rf x' .`, `ls # rm -rf x`, `echo '$(rm x)'`, "cat > s <<'E'\n$(rm x)\nE", `git commit -m "rm x"`, `command -v rm`,
	} {
		if s := read(t, script); len(s.Unresolved) > 0 || len(s.Commands) != 1 || s.Commands[0].Program == "rm" {
			t.Errorf("%s: %+v", script, s)
		}
	}
}

func TestFields(t *testing.T) {
	const want = `[{"program":"git","args":["-C","../api","push","--force","origin","main"],"flags":["-C","-f"],"subcommand":"push",` +
		`"words":"git push origin main","files":["/api"],"paths":[],"outside":false,"code":"","sends_to":[],"dry_run":false}]`
	if got, _ := json.Marshal(read(t, "git -C ../api push --force origin main").Commands); string(got) != want {
		t.Errorf("got %s", got)
	}
	for script, want := range map[string]string{
		`curl -d a https://u@example.com:1/x`: "[example.com]", `curl -XPUT localhost:80`: "[]", `curl example.com`: "[]",
	} {
		if got := fmt.Sprint(read(t, script).Commands[0].SendsTo); got != want {
			t.Errorf("%s sends to %s, want %s", script, got, want)
		}
	}
}

func TestPaths(t *testing.T) {
	for script, want := range map[string]string{
		`ls >a 2>&1 </b 2>/dev/null`: "/project/a",
		`(cd /a; tee b); touch ~/c`:  "/a/b /home/dev/c",
		`mv a.txt b.txt`:             "/project/b.txt /project/a.txt",
		`cp a b /c`:                  "/c/a /c/b",
		`sed -i.bak s/a/b/ c`:        "/project/c",
		`sed s/a/b/ c`:               "",
		`find a -name '*.b' -delete`: "/project/a/**/*.b",
		`dd if=a of=/dev/sda`:        "/dev/sda",
		`ssh host rm a`:              "",
	} {
		if got := strings.Join(read(t, script).Paths, " "); got != want {
			t.Errorf("%s changes %q, want %q", script, got, want)
		}
	}
}

func TestUnresolved(t *testing.T) {
	for script, want := range map[string]string{
		`$X -rf a`:                        "the program $X",
		`X=ls; if a; then X=rm; fi; $X b`: "the program $X",
		`/bin/r? a`:                       "the program /bin/r?",
		`git $X`:                          "the subcommand of git",
		`eval "$(cat a)"`:                 "only known when the command runs",
		`base64 -d a | sh`:                "the output of another command",
		`curl -o a example.com; sh a`:     "runs a download",
		`bash`:                            "whatever it is given later",
		`echo "a`:                         "syntax error",
		`f() { f; }`:                      "calls itself",
		`pwsh -c ls`:                      "can't read",
	} {
		if got := fmt.Sprint(read(t, script).Unresolved); !strings.Contains(got, want) {
			t.Errorf("%s: %s, want %q", script, got, want)
		}
	}
}

func TestLimits(t *testing.T) {
	many := strings.Repeat
	often := func(body string) string { return many("for i in 1 2 3 4 5 6 7 8 9 0; do ", 2) + body + "; done; done" }
	for name, script := range map[string]string{
		"long":          many("a", maxScript+1),
		"braces":        "echo " + many("{a,b}", 100),
		"doubling":      "a=b;" + many("a=$a$a;", 100),
		"loops":         many("for a in 1 2 3 4; do ", 30) + "b" + many("; done", 30),
		"long names":    often(many("a", 100_000) + "=1"),
		"long uses":     often("a=${" + many("a", 100_000) + ":+b}"),
		"long function": often(many("f", 100_000) + "() { :; }"),
		"long escapes":  often(`a=$'\0` + many("a", 100_000) + "'"),
		"wrappers":      many("env ", 100_000),
		"subshells":     many("( ", 20_000),
		"substitutions": many("$(", 20_000),
		"arithmetic":    "((" + many("(", 20_000),
		"negations":     "[[ " + many("! ", 20_000) + "a ]]",
		"nested braces": many("{a,", 100_000) + many("}", 100_000),
		"open braces":   many("{", 500_000),
	} {
		t.Run(name, func(t *testing.T) {
			if got := fmt.Sprint(read(t, script).Unresolved); !strings.Contains(got, "deeply nested") && !strings.Contains(got, "nesting is deeper") {
				t.Errorf("unresolved: %.200s", got)
			}
		})
	}
	if s := read(t, "cat > a <<'E'\n"+many("a line (of text)\n", 50_000)+"E\nrm b"); len(s.Unresolved) > 0 || len(s.Paths) != 2 {
		t.Errorf("a large here-document: %v, %v", s.Unresolved, s.Paths)
	}
}

func FuzzRead(f *testing.F) {
	for _, seed := range []string{
		`a=(b c) d+=e; for f in "${a[@]:-g}" {h,i}; do find . -exec xargs -I{} sh -c 'cp $1 ~/j' \; ; done <<E` + "\nk\nE",
		`f() { local -n a=b; git -C c mv d e | curl -d @- f; }; fd -x; printf '\x41' >g; python -m h; chmod; ssh`,
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, script string) {
		for _, c := range Read(script, "/project").Commands {
			if c.Args == nil || c.Flags == nil || c.Files == nil || c.Paths == nil || c.SendsTo == nil {
				t.Errorf("a list is null, so conditions on it are unknown: %#v", c)
			}
		}
	})
}
