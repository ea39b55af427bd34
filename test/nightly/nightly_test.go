//go:build unix

//level:full
//race:never

// Package nightly tests how .ci/nightly keeps its results. It runs the script with fake parts, in a repository of its own.
package nightly

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// fakeParts note that they have run. Part b also runs the commands in $B, and part c needs the program $C.
const fakeParts = `
job first
part a '' 'echo ran:a'
part b '' 'echo ran:b; eval "${B-}"'
job second
part c '' "echo ran:c $(repeat usual long)"
needs c "${C-bash}"
`

const commit = "git add -A && git -c user.name=test -c user.email=test@example.com commit -q --allow-empty -m change"

type checkout struct {
	t   *testing.T
	dir string
}

func newCheckout(t *testing.T) checkout {
	t.Parallel()
	script, err := os.ReadFile("../../.ci/nightly")
	if err != nil {
		t.Fatal(err)
	}
	before, _, hasParts := strings.Cut(string(script), "\njob ")
	_, after, hasUsage := strings.Cut(string(script), "\nusage=")
	if !hasParts || !hasUsage {
		t.Fatal("the script's parts were not found")
	}
	c := checkout{t, t.TempDir()}
	c.run("git init -q && mkdir .ci && echo /bin/ >.gitignore && echo : >.ci/install && echo : >.ci/functions", "", 0)
	if err := os.WriteFile(filepath.Join(c.dir, ".ci/nightly"), []byte(before+fakeParts+"usage="+after), 0o600); err != nil {
		t.Fatal(err)
	}
	c.run("chmod +x .ci/* && "+commit, "", 0)
	return c
}

// run runs a command. It checks which parts ran, the exit status, and that the output matches the patterns.
func (c checkout) run(command, parts string, status int, patterns ...string) {
	c.t.Helper()
	cmd := exec.CommandContext(c.t.Context(), "bash", "-c", command+"; exit $?")
	cmd.Dir = c.dir
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + c.dir}
	out, err := cmd.CombinedOutput()
	ran := ""
	for _, m := range regexp.MustCompile(`(?m)^ran:(.)`).FindAllSubmatch(out, -1) {
		ran += string(m[1])
	}
	if ran != parts || cmd.ProcessState.ExitCode() != status {
		c.t.Fatalf("%s: ran %q (%v), want %q and status %d:\n%s", command, ran, err, parts, status, out)
	}
	for _, pattern := range patterns {
		if !regexp.MustCompile("(?m)" + pattern).Match(out) {
			c.t.Errorf("%s: nothing matches %s:\n%s", command, pattern, out)
		}
	}
}

func TestInterruptedRunContinues(t *testing.T) {
	c := newCheckout(t)
	c.run(`B='kill -KILL $PPID' .ci/nightly`, "ab", 137)
	c.run(`B='kill -TERM $PPID $$' .ci/nightly`, "b", 143)
	c.run(`for f in bin/nightly/*/a; do echo ok 6000 >$f; done`, "", 0)
	c.run(".ci/nightly", "bc", 0, `^commit [0-9a-f]{40}`, `^a +ok +100:00`, `^total +ok +10\d:`)
	c.run(".ci/nightly", "", 0, `^c +ok`)
	c.run(".ci/nightly --again", "abc", 0)
	c.run(commit+" && .ci/nightly", "abc", 0)
}

func TestFailureIsKept(t *testing.T) {
	c := newCheckout(t)
	c.run("B=false .ci/nightly", "abc", 1, `^b +FAILED`)
	c.run(".ci/nightly", "", 1, `^b +FAILED`, `^total +1 FAILED`)
	c.run(".ci/nightly b", "b", 0)
	c.run(".ci/nightly", "", 0, `^b +ok .*failed before`)
}

func TestPartWithoutItsProgramIsListed(t *testing.T) {
	c := newCheckout(t)
	c.run("C=absent .ci/nightly", "ab", 0, `^c +NOT RUN .*needs absent`, `^total +ok .*not run: c$`)
	c.run("C=absent .ci/nightly --again", "ab", 0, `^c +NOT RUN`)
	c.run("C=absent .ci/nightly c", "", 2, "needs absent")
	c.run(".ci/nightly", "c", 0, `^total +ok +[0-9:]+$`)
}

func TestJobsShareTheParts(t *testing.T) {
	c := newCheckout(t)
	c.run(".ci/nightly --jobs", "", 0, `\Afirst\nsecond\n\z`)
	c.run(".ci/nightly --job first", "ab", 0)
	c.run("C=absent .ci/nightly --job second", "", 0, `^c +NOT RUN`)
	c.run(".ci/nightly --job second", "c", 0)
	c.run(".ci/nightly --job third", "", 2, "one of these: first second")
	c.run(".ci/nightly --job", "", 2)
}

func TestOtherSettingsDoNotCount(t *testing.T) {
	c := newCheckout(t)
	c.run("ARGS=-v .ci/nightly", "abc", 0, `^c +ok .*not kept`)
	c.run(".ci/nightly", "abc", 0, `^ran:c usual`)
	c.run(".ci/nightly --long", "abc", 0, `^ran:c long`)
	c.run(".ci/nightly --long", "", 0, `^c +ok`)
}

func TestOtherCodeDoesNotCount(t *testing.T) {
	c := newCheckout(t)
	c.run("B='touch new.go' .ci/nightly", "abc", 0, `^b +ok .*not kept`, `^c +ok .*not kept`)
	c.run(".ci/nightly", "abc", 0, "uncommitted changes")
	c.run("rm new.go && B='"+commit+"' .ci/nightly", "bc", 0)
	c.run("git checkout -q HEAD~ && .ci/nightly", "bc", 0)
	c.run("rm -rf .git && .ci/nightly", "abc", 0, "not kept")
}
