package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/chaos/lab"
)

// The tests named TestAdvice… cause a problem, do what `exonode status` says, and end with a healthy cluster:
//
//	c.kill("n3")
//	a := c.advice(health.CodeNodeDown)
//	a.says("If you don't want a replacement") // a step in words, which the test then takes
//	a.run("exonode cluster remove")           // a command, as the remedy prints it
//	a.resolved()
//
// `.ci/nightly e2e` runs them. test/arch checks that each code has one.

// advice is a problem that status has reported.
type advice struct {
	health.Problem
	c *cluster
	// addrs is the operator's EXONODE_ADDR. If it is empty, it has the lab's nodes that are running.
	addrs []string
	// env has further variables of the operator's shell.
	env []string
	// through is a command that runs the operator's commands elsewhere, or nil.
	through []string
}

// advice waits until status reports a problem. Status asks the nodes at addrs, or else the lab's running nodes.
func (c *cluster) advice(code health.Code, addrs ...string) *advice {
	c.t.Helper()
	a := &advice{c: c, addrs: addrs}
	a.advice(code)
	return a
}

// advice waits until status, in the same shell, reports another problem.
func (a *advice) advice(code health.Code) {
	a.c.t.Helper()
	a.await(string(code), func(r health.Report, _ int) bool {
		i := slices.IndexFunc(r.Problems, func(p health.Problem) bool { return p.Code == code })
		if i >= 0 {
			a.Problem = r.Problems[i]
		}
		return i >= 0
	})
	a.c.t.Logf("%s: %s [%s]\n  %s", a.Severity, a.Text, a.Code, a.Remedy)
}

// says checks that the problem or its remedy contains all texts. Call it before a step that isn't a command.
func (a *advice) says(texts ...string) {
	a.c.t.Helper()
	a.c.contains(a.Text+"\n"+a.Remedy, texts...)
}

var (
	codeSpan    = regexp.MustCompile("`([^`]+)`")
	placeholder = regexp.MustCompile(`^[A-Z][A-Z_]+$`)
)

// command returns the arguments of the first command in the remedy that starts with prefix. fill has pairs of a
// placeholder, such as FILE, and its value.
func (a *advice) command(prefix string, fill ...string) []string {
	a.c.t.Helper()
	for _, m := range codeSpan.FindAllStringSubmatch(a.Remedy, -1) {
		if !strings.HasPrefix(m[1], prefix) {
			continue
		}
		words := strings.Fields(m[1])
		for i, word := range words {
			if !placeholder.MatchString(word) {
				continue
			}
			at := slices.Index(fill, word)
			if at < 0 {
				a.c.t.Fatalf("the test has no value for %s in `%s`", word, m[1])
			}
			words[i] = fill[at+1]
		}
		return words[1:]
	}
	a.c.t.Fatalf("the remedy has no command `%s`: %s", prefix, a.Remedy)
	return nil
}

// run runs a command of the remedy, which must succeed, and returns its output. See command for the arguments.
func (a *advice) run(prefix string, fill ...string) string {
	a.c.t.Helper()
	return a.exonode(a.command(prefix, fill...)...)
}

// confirm is like run for a command that asks before it acts. Without a terminal, --yes is the answer.
func (a *advice) confirm(prefix string, fill ...string) string {
	a.c.t.Helper()
	return a.exonode(append(a.command(prefix, fill...), "--yes")...)
}

// exonode runs the program in the operator's shell, and returns its output. It must succeed.
func (a *advice) exonode(args ...string) string {
	a.c.t.Helper()
	out, err := a.shell(args...).CombinedOutput()
	if err != nil {
		a.c.t.Fatalf("exonode %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}

// asks is like exonode, for a command whose change must wait for approval.
func (a *advice) asks(args ...string) string {
	a.c.t.Helper()
	const waiting = 6
	cmd := a.shell(args...)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != waiting {
		a.c.t.Fatalf("exonode %s doesn't wait: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}

// shell prepares a command as the operator would run it: in the lab's directory, and with EXONODE_ADDR set.
func (a *advice) shell(args ...string) *exec.Cmd {
	addrs := slices.Clone(a.addrs)
	if len(addrs) == 0 {
		for _, name := range a.c.running() {
			addrs = append(addrs, a.c.addr(name))
		}
	}
	words := slices.Concat(a.through, []string{exonode}, args)
	cmd := exec.CommandContext(a.c.ctx, words[0], words[1:]...)
	cmd.Dir = a.c.Dir()
	cmd.Env = append(lab.Environment(), "EXONODE_ADDR="+strings.Join(addrs, ","))
	if file := a.c.Access().TokenFile; file != "" {
		cmd.Env = append(cmd.Env, "EXONODE_TOKEN_FILE="+file)
	}
	cmd.Env = append(cmd.Env, a.env...)
	return cmd
}

// resolved waits until the problem is gone and status exits with 0. Then the cluster must accept an event.
func (a *advice) resolved() {
	a.c.t.Helper()
	a.await("a healthy cluster without "+string(a.Code), func(r health.Report, exit int) bool {
		return exit == 0 && !slices.ContainsFunc(r.Problems, func(p health.Problem) bool { return p.Code == a.Code })
	})
	a.exonode("submit", "--kind", "app.advice.followed", "--data", "{}")
}

// healthy is like resolved for a notice that stays for a fixed time after its cause has ended.
func (a *advice) healthy() {
	a.c.t.Helper()
	a.await("a healthy cluster", func(_ health.Report, exit int) bool { return exit == 0 })
	a.exonode("submit", "--kind", "app.advice.followed", "--data", "{}")
}

// await runs `exonode status` until done accepts its report and exit status.
func (a *advice) await(what string, done func(r health.Report, exit int) bool) {
	a.c.t.Helper()
	tick := time.NewTicker(300 * time.Millisecond) // each attempt starts a process
	defer tick.Stop()
	var last error
	a.c.await(what, func(context.Context) (bool, error) {
		report, exit, err := a.status()
		if err == nil && done(report, exit) {
			return true, nil
		}
		if err == nil {
			err = fmt.Errorf("status exits with %d: %+v", exit, report)
		}
		if a.c.ctx.Err() == nil { // otherwise the test's end has killed the command
			last = err
		}
		<-tick.C
		return false, last
	})
}

// status runs `exonode status` once.
func (a *advice) status() (report health.Report, exit int, err error) {
	var stderr bytes.Buffer
	cmd := a.shell("status", "-o", "json")
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	var view struct{ Health *health.Report }
	if json.Unmarshal(out, &view) != nil || view.Health == nil {
		return health.Report{}, 0, fmt.Errorf("status: %v: %s%s", err, out, &stderr)
	}
	return *view.Health, cmd.ProcessState.ExitCode(), nil
}
