// Package logfollow follows a log file through rotations: renames, copies, truncations, compression and
// moving links. It finds the files that have new lines, and leaves reading the lines and saving the
// State to its caller, `exonode submit --follow`.
package logfollow

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/exonode/exonode/internal/text/textfile"
)

// follower reads a log and its rotated files. It holds no file open between polls, since that would
// prevent rotations on Windows.
type follower struct {
	files  *State
	submit SubmitFunc
	note   func(format string, args ...any)

	seen map[string]*sighting // the previous poll's sightings, by name
	// scans are those of the previous poll, also of the log itself and of files without text, by path.
	scans, nextScans map[string]*Reader
	done             map[*File]visit
	said             map[string]bool
}

// SubmitFunc submits the lines of a file that follow file.Last. grows is set if the file's last line may
// still be incomplete. If the file no longer has the line at file.Last, the error must wrap ErrChanged.
type SubmitFunc func(log *Reader, file *File, grows bool) error

var (
	// ErrChanged means that a file differs from the one in which a position was recorded.
	ErrChanged = errors.New("the input has changed")
	// ErrShorter is an ErrChanged for a file that ends before that position.
	ErrShorter = fmt.Errorf("%w: it is shorter", ErrChanged)
)

// New returns a follower that continues from files, and updates them. note prints a line for the user.
func New(files *State, submit SubmitFunc, note func(format string, args ...any)) *follower {
	return &follower{files: files, submit: submit, note: note, done: make(map[*File]visit), said: make(map[string]bool)}
}

// visit identifies a version of a file that needs no further reading.
type visit struct {
	info  os.FileInfo
	grows bool
}

// say prints a note once.
func (f *follower) say(note string) {
	if !f.said[note] {
		f.note("%s", note)
	}
	f.said[note] = true
}

// Poll submits what is new in the rotated files, and then in the log itself.
func (f *follower) Poll(link string) error {
	path := linkTarget(link)
	f.scans = f.nextScans
	f.nextScans = make(map[string]*Reader)
	// Open the log before listing the others: if it is rotated in between, it is seen twice, and not missed.
	log, err := openLogFile(path)
	var opened os.FileInfo
	switch {
	case errors.Is(err, fs.ErrNotExist):
		f.say("waiting for " + path + " to be created")
	case err != nil:
		return err
	default:
		defer log.Close()
		if opened, err = log.Stat(); err != nil {
			return err
		}
	}
	others, err := f.scanRotated(path, link, opened)
	if err != nil {
		return err
	}
	var live *sighting
	if log != nil {
		if err := f.scan(log); err != nil {
			return err
		}
		if len(log.head) > 0 {
			live = &log.sighting
		}
	}
	if lost := f.files.match(others, live); lost != nil {
		f.note("%s was rotated, but the old file is not beside it: any lines after line %d are missing", path, lost.Last.Line)
	}
	return f.submitNew(path, log, live, others)
}

// submitNew submits the new lines of the rotated files, and then those of the log. live is nil if the log has no text.
func (f *follower) submitNew(path string, log *Reader, live *sighting, others []*sighting) error {
	before := f.seen
	f.seen = make(map[string]*sighting, len(others))
	for _, s := range others {
		f.seen[s.info.Name()] = s
	}
	maps.DeleteFunc(f.done, func(file *File, _ visit) bool { return file.absent > 0 })
	for _, s := range others {
		name := filepath.Join(filepath.Dir(path), s.info.Name())
		// A writer can continue in a renamed file until it has written to the new one.
		grows := !s.compressed && (live == nil || s.info.ModTime().After(live.info.ModTime()))
		if s.file == nil {
			if old := sameState(before, s); !s.stray && old != nil && old.file == nil {
				f.say("skipping " + name + " while it looks like a copy of another file of the log")
			}
			continue
		}
		if f.pending(s, grows) {
			if err := f.submitRotated(name, s, grows); err != nil {
				return err
			}
		}
	}
	if live != nil && f.pending(live, true) {
		if err := f.submit(log, live.file, true); err != nil {
			return err
		}
		f.done[live.file] = visit{live.info, true}
	}
	return nil
}

// scanRotated returns the rotated files that have text, oldest first. live is nil if the log doesn't exist.
func (f *follower) scanRotated(path, link string, live os.FileInfo) (found []*sighting, err error) {
	// A log may be renamed to anything, so look at all names while the last live file is missing.
	last := f.files.lastLive()
	moved := last != nil && (live == nil || inodeOf(path, live) != last.Inode)
	names := make(map[string]bool)
	inodes := make(map[uint64]bool)
	alike := make(map[[2]int64][]*sighting)
	for _, file := range f.files.Files {
		names[file.Name] = true
		inodes[file.Inode] = true
	}
	listed, err := rotated(path, link, func(name string) bool { return moved || names[name] })
	for _, s := range listed {
		name := filepath.Join(filepath.Dir(path), s.info.Name())
		if s.stray && !inodes[inodeOf(name, s.info)] {
			continue
		}
		if old := sameState(f.seen, s); old != nil {
			s.inode = old.inode
			s.head = old.head
			s.compressed = old.compressed
			s.utf16 = old.utf16
		} else if log := f.open(name); log != nil {
			log.Close()
			log.stray = s.stray
			s = &log.sighting
		}
		state := [2]int64{s.info.Size(), s.info.ModTime().UnixNano()}
		switch ext := filepath.Ext(name); {
		case len(s.head) == 0, os.SameFile(s.info, live):
		case slices.ContainsFunc(alike[state], func(other *sighting) bool { return os.SameFile(s.info, other.info) }): // a hard link
		case ext == ".zst" || ext == ".xz" || ext == ".bz2":
			if f.files.Begun && !f.said[string(s.head)] {
				f.note("skipping %s, which %s", name, textfile.Problem(s.head))
			}
			f.said[string(s.head)] = true // whatever its next name is
		default:
			found = append(found, s)
			alike[state] = append(alike[state], s)
		}
	}
	return found, err
}

// sameState returns the earlier sighting of a file that hasn't changed, or nil.
func sameState(earlier map[string]*sighting, s *sighting) *sighting {
	if old := earlier[s.info.Name()]; old != nil && unchanged(old.info, s.info) {
		return old
	}
	return nil
}

// open opens and scans a rotated file. It returns nil if that must wait for a later poll.
func (f *follower) open(path string) *Reader {
	log, err := openLogFile(path)
	if err == nil {
		if err = f.scan(log); err == nil {
			return log
		}
		log.Close()
	}
	if !errors.Is(err, fs.ErrNotExist) {
		f.say("cannot read " + path + " yet: " + err.Error())
	}
	return nil
}

// settlePolls is the number of polls for which a file must look unchanged. A file system's clock is too coarse to show every write.
const settlePolls = 5

// scan scans a file, unless the previous poll's scan still holds.
func (f *follower) scan(log *Reader) error {
	info, err := log.Stat()
	if err != nil {
		return err
	}
	if old := f.scans[log.Name()]; old != nil && unchanged(old.info, info) {
		log.scanned = old.scanned
		log.polls++
		if log.polls > settlePolls {
			log.sighting = old.sighting
			f.nextScans[log.Name()] = log
			log.file = nil
			return nil
		}
	} else if old != nil && os.SameFile(old.info, info) {
		log.hole = old.hole
	}
	if err = log.scan(); err == nil {
		f.nextScans[log.Name()] = log
	}
	return err
}

// pending reports whether a file may have lines that no poll has read.
func (f *follower) pending(s *sighting, grows bool) bool {
	if s.file.Closed || !s.continues(s.file) {
		return false
	}
	v, ok := f.done[s.file]
	stoppedGrowing := v.grows && !grows // its unfinished last line counts now
	return !ok || !unchanged(v.info, s.info) || stoppedGrowing
}

// submitRotated submits the rest of a rotated file. Only errors of the cluster and the state file stop it.
func (f *follower) submitRotated(path string, s *sighting, grows bool) error {
	log := f.open(path)
	if log == nil {
		return nil
	}
	defer log.Close()
	if !os.SameFile(log.info, s.info) || !bytes.HasPrefix(log.head, s.head) {
		return nil // it was just renamed
	}
	s.file.Head = log.head
	switch err := f.submit(log, s.file, grows); {
	case err == nil:
		s.file.Closed = s.compressed
	case errors.Is(err, ErrShorter): // a copy lacks what was written just before the truncation
	case errors.Is(err, ErrChanged) || errors.Is(err, io.ErrUnexpectedEOF):
		f.say("cannot read all of " + path + ": " + err.Error())
	default:
		return err
	}
	f.done[s.file] = visit{log.info, grows}
	return nil
}
