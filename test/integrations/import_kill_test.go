package integrations_test

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/test/kit/kills"
)

// rotatingLog writes numbered lines, and rotates its file in the ways of logrotate.
type rotatingLog struct {
	t                *testing.T
	path             string
	file             *os.File
	lines, rotations int
	rest             string // of the last line
}

func (l *rotatingLog) open() {
	var err error
	l.file, err = os.OpenFile(l.path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	must(l.t, err)
}

// finish completes the last line.
func (l *rotatingLog) finish() {
	_, err := l.file.WriteString(l.rest)
	must(l.t, err)
	l.rest = ""
}

// add writes the beginning of the next line. Some files get five lines, and others far more than a KiB.
func (l *rotatingLog) add() {
	if l.lines++; l.lines%97 == 0 || l.lines%97 == 5 {
		l.rotate()
	}
	l.finish()
	line := fmt.Sprintf(`{"level":"info","message":"the same in each line","n":%d}`+"\n", l.lines)
	cut := l.lines % len(line)
	l.rest = line[:cut]
	l.finish()
	l.rest = line[cut:]
}

// rotate compresses app.log.1, and replaces it with the log.
func (l *rotatingLog) rotate() {
	name := func(n int) string { return fmt.Sprintf("%s.%d.gz", l.path, n) }
	for n := l.rotations; n >= 2; n-- {
		must(l.t, os.Rename(name(n), name(n+1)))
	}
	if text, err := os.ReadFile(l.path + ".1"); err == nil {
		out, err := os.Create(name(2))
		must(l.t, err)
		z := gzip.NewWriter(out)
		_, err = z.Write(text)
		must(l.t, errors.Join(err, z.Close(), out.Close(), os.Remove(l.path+".1")))
	}
	if l.rotations++; l.rotations%3 == 0 { // copytruncate
		l.finish()
		text, err := os.ReadFile(l.path)
		must(l.t, errors.Join(err, os.WriteFile(l.path+".1", text, 0o600), l.file.Truncate(0)))
		return
	}
	must(l.t, errors.Join(os.Rename(l.path, l.path+".1"), os.WriteFile(l.path, nil, 0o600)))
	l.finish() // the writer hasn't noticed yet
	must(l.t, l.file.Close())
	l.open()
}

// TestKillImporter kills `submit --follow`, and sometimes the leader, while the log grows and is rotated.
// The lines have no IDs of their own.
func TestKillImporter(t *testing.T) {
	t.Parallel()
	c, dir := kills.Start(t), t.TempDir()
	log := &rotatingLog{t: t, path: filepath.Join(dir, "app.log")}
	log.open()
	defer func() { log.file.Close() }()
	must(t, os.WriteFile(log.path+"-20200101", []byte(`{"n":1}`+"\n"), 0o600)) // older than the run
	var notes bytes.Buffer
	importer := func(more ...string) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), c.Binary, append(more, "--raw", "--follow", "--file", "app.log", "--resume", "state",
			"--kind", kills.Kind, "--addr", strings.Join(c.Addrs(), ","))...)
		cmd.Dir, cmd.Env, cmd.Stderr = dir, lab.Environment(), &notes
		return cmd
	}
	for life := range *kills.Kills {
		c.Revive()
		cmd := importer("submit", "--acks")
		out, err := cmd.StdoutPipe()
		must(t, err)
		goal := 10 + life*7%40
		for range 3 + life%4/3*150 { // sometimes, several rotations while the importer is dead
			log.add()
		}
		must(t, cmd.Start())
		for n, acks := 1, bufio.NewScanner(out); acks.Scan(); n++ {
			log.add()
			log.add()
			if n == goal/2 && life%5 == 4 {
				c.KillLeader()
			}
			if n == goal {
				must(t, cmd.Process.Kill())
				break
			}
		}
		exit := cmd.Wait()
		if cmd.ProcessState.ExitCode() != -1 {
			t.Fatalf("the importer ended by itself: %v\n%s", exit, &notes)
		}
	}
	c.Revive()
	log.finish()
	last := importer("submit")
	must(t, last.Start())
	// A new line shows that this importer is running, and can be interrupted.
	log.add()
	log.finish()
	await(t, "the last line", func() bool {
		var state struct{ Done int }
		text, _ := os.ReadFile(filepath.Join(dir, "state"))
		return json.Unmarshal(text, &state) == nil && state.Done >= log.lines
	})
	must(t, last.Process.Signal(os.Interrupt))
	if err := last.Wait(); err != nil || strings.Contains(notes.String(), ", line ") {
		t.Errorf("the importers refused lines, or the last one failed: %v\n%s", err, &notes)
	}
	for n := range log.lines {
		c.Accepted = append(c.Accepted, n+1)
	}
	c.Check()
	t.Logf("%d rotations", log.rotations)
	for note := range strings.Lines(notes.String()) {
		if !strings.HasPrefix(note, "continuing run") {
			t.Log(strings.TrimSpace(note))
		}
	}
}
