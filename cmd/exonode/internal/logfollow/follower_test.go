package logfollow

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/internal/text/textfile"
)

// followRig writes and rotates a log, and counts the lines that a follower submits.
type followRig struct {
	*follower
	t         testing.TB
	path      string
	header    string
	same      bool // all lines are equal
	lines     int
	want, got map[string]int
	notes     []string
}

func newFollowRig(t testing.TB, header string, same bool) *followRig {
	r := &followRig{t: t, path: filepath.Join(t.TempDir(), "app.log"), header: header, same: same, want: map[string]int{}, got: map[string]int{}}
	r.follower = &follower{files: new(State)}
	r.restart()
	return r
}

func (r *followRig) must(errs ...error) {
	r.t.Helper()
	if err := errors.Join(errs...); err != nil {
		r.t.Fatal(err)
	}
}

// restart keeps only what the state file has.
func (r *followRig) restart() {
	state, err := json.Marshal(r.files)
	r.follower = New(new(State), r.count, func(format string, args ...any) { r.notes = append(r.notes, fmt.Sprintf(format, args...)) })
	r.must(err, json.Unmarshal(state, r.files))
}

func (r *followRig) count(log *Reader, file *File, _ bool) error {
	text, err := io.ReadAll(textfile.Reader(log.Content()))
	var at client.LinePosition
	for line := range strings.Lines(string(text)) {
		if at.Line++; at.Line > file.Last.Line {
			r.got[line]++
			file.Last = at
		}
		at.Offset += int64(len(line))
	}
	return err
}

// touch gives a file the time of the last line, since a file system's clock is too coarse.
func (r *followRig) touch(path string) {
	r.must(os.Chtimes(path, time.Time{}, time.Unix(int64(1e9+r.lines), 0)))
}

func (r *followRig) write(lines int) {
	old, _ := os.ReadFile(r.path)
	text := ""
	if len(old) == 0 {
		text = r.header
	}
	for range lines {
		r.lines++
		if r.same {
			text += "backup done\n"
		} else {
			text += fmt.Sprintf("line %d\n", r.lines)
		}
	}
	for line := range strings.Lines(text) {
		r.want[line]++
	}
	r.must(os.WriteFile(r.path, append(old, text...), 0o600))
	r.touch(r.path)
}

func (r *followRig) copy(from, to string) {
	text, err := os.ReadFile(from)
	if strings.HasSuffix(to, ".gz") {
		var b bytes.Buffer
		z, _ := gzip.NewWriterLevel(&b, gzip.HuffmanOnly)
		_, err := z.Write(text)
		r.must(err, z.Close())
		text = b.Bytes()
	}
	r.must(err, os.WriteFile(to, text, 0o600))
	r.touch(to)
}

// rotate calls between after each step that a poll can see.
func (r *followRig) rotate(style string, between func()) {
	to := fmt.Sprintf("%s.%d", r.path, r.lines)
	switch style {
	case "rename":
		r.must(os.Rename(r.path, to))
	case "any name":
		r.must(os.Rename(r.path, filepath.Join(filepath.Dir(to), fmt.Sprint("old", r.lines))))
	case "copytruncate":
		r.copy(r.path, to)
		between()
		r.must(os.Truncate(r.path, 0))
	case "gzip and truncate":
		r.copy(r.path, to+".gz")
		between()
		r.must(os.Truncate(r.path, 0))
	case "rename and gzip":
		r.must(os.Rename(r.path, to), os.WriteFile(r.path, nil, 0o600))
		between()
		r.copy(to, to+".gz")
		between()
		r.must(os.Remove(to))
	}
	between()
}

func (r *followRig) check() {
	r.t.Helper()
	r.must(r.Poll(r.path), r.Poll(r.path))
	for line, want := range r.want {
		if r.got[line] != want {
			r.t.Fatalf("after line %d, %.20q was submitted %d times, want %d; notes: %q", r.lines, line, r.got[line], want, r.notes)
		}
	}
	if slices.ContainsFunc(r.notes, func(note string) bool { return !strings.HasPrefix(note, "waiting for") }) {
		r.t.Fatalf("after line %d, the notes are %q", r.lines, r.notes)
	}
}

func TestFollowRotations(t *testing.T) {
	headers := map[string]string{"plain": "", "equal lines": "", "table": "a,b\n", "banner": strings.Repeat("#", 3000) + "\nstarted\n"}
	for content, header := range headers {
		for _, style := range []string{"rename", "any name", "copytruncate", "gzip and truncate", "rename and gzip"} {
			for stopped := range 3 { // for this many rotations
				if style == "any name" && stopped > 1 {
					continue
				}
				t.Run(fmt.Sprint(content, ", ", style, ", ", stopped), func(t *testing.T) {
					r := newFollowRig(t, header, content == "equal lines")
					r.write(5)
					r.check()
					for _, lines := range []int{6, 0, 3, 1} {
						r.write(1)
						if style == "any name" || r.same && stopped == 0 {
							r.check() // otherwise, only its name or its text could identify a file
						}
						r.write(1)
						if stopped == 0 {
							r.rotate(style, func() { r.must(r.Poll(r.path)) })
						} else {
							r.restart()
							r.rotate(style, func() {})
						}
						if stopped == 2 {
							r.write(9)
							r.rotate(style, func() {})
						}
						r.write(lines)
						r.check()
					}
				})
			}
		}
	}
}

func TestFollowSkipsCopies(t *testing.T) {
	r := newFollowRig(t, "", false)
	r.write(3)
	r.check()
	r.copy(r.path, r.path+".20260131")
	r.write(1)
	r.rotate("copytruncate", func() {})
	r.write(1)
	r.must(r.Poll(r.path))
	// An editor replaces the log with a longer version.
	r.copy(r.path, r.path+".tmp")
	r.must(os.Rename(r.path+".tmp", r.path))
	r.write(1)
	r.must(r.Poll(r.path))
	if !maps.Equal(r.got, r.want) || !strings.Contains(fmt.Sprint(r.notes), "20260131 while it looks like a copy") {
		t.Errorf("submitted %v, with the notes %q", r.got, r.notes)
	}
}

func TestFollowReportsLostFile(t *testing.T) {
	r := newFollowRig(t, "", false)
	r.write(3)
	r.check()
	r.restart()
	r.must(os.Remove(r.path))
	r.write(1)
	r.must(r.Poll(r.path), r.Poll(r.path))
	if len(r.notes) != 1 || !strings.Contains(r.notes[0], "after line 3 are missing") {
		t.Errorf("the notes are %q", r.notes)
	}
}

// link makes a symbolic link lead to the rig's log.
func (r *followRig) link(name string) {
	_ = os.Remove(name) // it may not exist yet
	target, err := filepath.Rel(filepath.Dir(name), r.path)
	r.must(err)
	if os.Symlink(target, name) != nil {
		r.t.Skip("this system has no symbolic links")
	}
}

// The kubelet rotates a link's target, in another directory.
func TestFollowLinkWithoutTarget(t *testing.T) {
	r := newFollowRig(t, "", false)
	link := filepath.Join(t.TempDir(), "pod.log")
	r.link(link)
	r.must(os.WriteFile(r.path+".0", []byte("older than the run\n"), 0o600), r.Poll(link))
	r.write(3)
	r.must(r.Poll(link))
	r.write(2)
	r.rotate("rename", func() {})
	r.must(r.Poll(link))
	if !maps.Equal(r.got, r.want) {
		t.Errorf("submitted %v, want %v", r.got, r.want)
	}
}

// Cronolog points a link at each day's file.
func TestFollowLinkToEachFile(t *testing.T) {
	r := newFollowRig(t, "", false)
	link := r.path
	for day, steps := range []string{"link poll", "link", "link restart poll", "poll link poll", "link poll"} {
		r.path = fmt.Sprint(link, ".2026010", day+1)
		r.write(2)
		for step := range strings.FieldsSeq(steps) {
			switch step {
			case "link":
				r.link(link)
			case "restart":
				r.restart()
			case "poll":
				r.must(r.Poll(link))
			}
		}
	}
	if !maps.Equal(r.got, r.want) || r.notes != nil {
		t.Errorf("submitted %v, with the notes %q", r.got, r.notes)
	}
}

func TestFollowWaitsForDirectory(t *testing.T) {
	r := newFollowRig(t, "", false)
	dir := filepath.Dir(r.path)
	r.must(os.Remove(dir), r.Poll(r.path), os.Mkdir(dir, 0o700))
	r.write(3)
	r.rotate("rename", func() {})
	r.write(1)
	r.check()
	r.must(os.Rename(dir, dir+".away"))
	for range 1001 {
		r.files.match(nil, nil) // as a poll does
	}
	r.must(r.Poll(r.path), os.Rename(dir+".away", dir))
	r.check()
}

// BenchmarkFollowIdle measures a poll that finds nothing new among many rotated files.
func BenchmarkFollowIdle(b *testing.B) {
	for _, files := range []int{365, 3650} {
		b.Run(fmt.Sprint(files), func(b *testing.B) {
			r := newFollowRig(b, "", false)
			for range files {
				r.write(1)
				r.rotate("rename", func() {})
			}
			r.write(1)
			r.must(r.Poll(r.path))
			for b.Loop() {
				r.must(r.Poll(r.path))
			}
		})
	}
}

// TestFollowReadsLittle counts the bytes that polls read of a log and a rotated file that begin with NUL bytes.
func TestFollowReadsLittle(t *testing.T) {
	r := newFollowRig(t, "", false)
	read := func(polls int) (n int) {
		for _, sign := range []int{-1, 1} {
			stats, err := os.ReadFile("/proc/self/io")
			if err != nil {
				t.Skip(err)
			}
			var total int
			fmt.Sscanf(string(stats), "rchar: %d", &total)
			for n += sign * total; polls > 0; polls-- {
				r.must(r.Poll(r.path))
			}
		}
		return n
	}
	hole := make([]byte, 1<<20)
	r.submit = func(*Reader, *File, bool) error { return nil }
	r.must(os.WriteFile(r.path, hole, 0o600), os.WriteFile(r.path+".1", hole, 0o600))
	r.write(1)
	read(1 + settlePolls)
	if n := read(10); n > headBytes {
		t.Errorf("idle polls read %d bytes", n)
	}
	r.write(1)
	if n := read(10); n > len(hole)/10 {
		t.Errorf("polls read %d bytes for one more line", n)
	}
}
