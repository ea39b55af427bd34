package e2e

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// act is a block of docs/govern/require-approval.md: commands of a terminal, or what one sees there.
type act struct {
	terminal string
	shows    bool
	lines    []string
}

// governWalk returns the page's first policy, and the blocks whose first line names a terminal after
// "sh" or "text".
func governWalk(t *testing.T) (policy string, acts []act) {
	t.Helper()
	page, err := os.ReadFile("../../docs/govern/require-approval.md")
	must(t, err)
	for i, block := range strings.Split(string(page), "\n```") {
		if i%2 == 0 {
			continue
		}
		head, text, _ := strings.Cut(block, "\n")
		language, terminal, ok := strings.Cut(head, " ")
		if ok {
			acts = append(acts, act{terminal, language == "text", strings.Split(text, "\n")})
		} else if language == "yaml" && policy == "" {
			policy = text
		}
	}
	return policy, acts
}

// TestGovernanceWalk runs the first commands of docs/govern/require-approval.md as written, each in its terminal,
// and compares their output with the page.
func TestGovernanceWalk(t *testing.T) {
	t.Parallel()
	policy, acts := governWalk(t)
	if len(acts) < 6 || acts[0].terminal != "cluster" || len(acts[0].lines) != 1 {
		t.Fatalf("the page has %d blocks, the first of %+v", len(acts), acts[0])
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, "policy.yaml"), []byte(policy), 0o600))
	env := append(os.Environ(), "EXONODE_TIMEOUT=1m", "PATH="+filepath.Dir(exonode)+":"+os.Getenv("PATH"))
	env = append(env, "EXONODE_ADDR="+startDev(ctx, t, dir, env, acts[0].lines[0]))
	terminals := make(map[string]*terminal)
	numbers := make(map[string]string)
	for _, a := range acts[1:] {
		on := terminals[a.terminal]
		if on == nil {
			on = &terminal{shell: openShell(ctx, t, env), name: a.terminal, numbers: numbers}
			terminals[a.terminal] = on
			_, err := fmt.Fprintf(on.in, "cd '%s'\n", dir)
			must(t, err)
		}
		if a.shows {
			on.see(a.lines)
		} else {
			on.end()
			on.begin(a.lines)
		}
	}
	for _, on := range terminals {
		on.end()
	}
}

// startDev runs the page's first command until the test ends, and returns the address of
// a node: ports may be taken.
func startDev(ctx context.Context, t *testing.T, dir string, env []string, command string) (address string) {
	t.Helper()
	cmd := exec.CommandContext(ctx, "sh", "-c", "exec "+command)
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.Dir, cmd.Env = dir, env
	out, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Signal(os.Interrupt) // it may have ended
		_ = cmd.Wait()                       // the directory is removed next
	})
	found := regexp.MustCompile(`http://(\S+)`)
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if m := found.FindStringSubmatch(lines.Text()); m != nil && address == "" {
			address = m[1]
		}
		if strings.HasPrefix(lines.Text(), "Ctrl-C") {
			return address
		}
	}
	t.Fatalf("%s ended", command)
	return ""
}

// terminal is a shell whose commands may wait for what is done in another one.
type terminal struct {
	*shell
	name string
	busy bool
	// more: the page leaves out what is shown from here on.
	more bool
	// numbers has, for those of entries on the page, what they are now.
	numbers map[string]string
}

const ended = "the status was "

func (s *terminal) begin(commands []string) {
	s.t.Helper()
	text := strings.Join(commands, "\n")
	text = number.ReplaceAllStringFunc(text, func(n string) string {
		if now, ok := s.numbers[n]; ok {
			return now
		}
		return n
	})
	_, err := fmt.Fprintf(s.in, "%s\necho '%s'$?\n", text, ended)
	must(s.t, err)
	s.busy, s.more = true, false
}

// end returns once the last commands have ended well, and have shown what they should.
func (s *terminal) end() {
	s.t.Helper()
	for s.busy {
		line := s.line()
		status, over := strings.CutPrefix(line, ended)
		switch {
		case over && status != "0":
			s.t.Fatalf("%s: exit status %s", s.name, status)
		case over:
			s.busy = false
		case !s.more:
			s.t.Fatalf("%s: the page does not show %q", s.name, line)
		}
	}
}

func (s *terminal) line() string {
	s.t.Helper()
	line, err := s.out.ReadString('\n')
	if err != nil {
		s.t.Fatalf("%s: %v after %q", s.name, err, line)
	}
	return strings.TrimSuffix(line, "\n")
}

// see reads the lines that the page shows. A line of "…" is any number of them.
func (s *terminal) see(lines []string) {
	s.t.Helper()
	for _, want := range lines {
		if want == "…" {
			s.more = true
			continue
		}
		for {
			line := s.line()
			if s.same(want, line) {
				break
			}
			if !s.more || strings.HasPrefix(line, ended) {
				s.t.Fatalf("%s shows %q, and the page %q (%v)", s.name, line, want, s.numbers)
			}
		}
		s.more = false
	}
}

var (
	// number is one of an entry: others on the page have one digit, or a point.
	number = regexp.MustCompile(`\b[1-9][0-9]\b`)
	when   = regexp.MustCompile(`\d{4}-\d\d-\d\dT[0-9:.]+Z`)
	spaces = regexp.MustCompile(` +`)
)

// same compares a line with the page's, but for times, and learns what numbers are now.
func (s *terminal) same(page, line string) bool {
	page, line = when.ReplaceAllString(page, "TIME"), when.ReplaceAllString(line, "TIME")
	pattern := regexp.QuoteMeta(page)
	pattern = number.ReplaceAllString(pattern, `(\d+)`)
	pattern = spaces.ReplaceAllString(strings.ReplaceAll(pattern, "…", ".*"), " +")
	m := regexp.MustCompile("^" + pattern + "$").FindStringSubmatch(line)
	if m == nil {
		return false
	}
	for i, n := range number.FindAllString(page, -1) {
		if now, ok := s.numbers[n]; ok && now != m[i+1] {
			return false
		}
		s.numbers[n] = m[i+1]
	}
	return true
}
