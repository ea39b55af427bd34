package chaos

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/exonode/exonode/faults"
)

const verbArchive = "archive"

// The values of Action.Archive.
const (
	archiveDown    = "down"
	archiveSlow    = "slow"
	archiveFull    = "full"
	archiveChanged = "changed"
	archiveMissing = "missing"
)

func parseArchive(a *Action, w []string) (err error) {
	if len(w) == 0 {
		return errWords
	}
	a.Groups, a.Archive, w = [][]string{{All}}, w[0], w[1:]
	switch a.Archive {
	case archiveDown, archiveFull, archiveChanged, archiveMissing:
		return noWords(a, w)
	case archiveSlow:
		if len(w) != 1 {
			return errWords
		}
		if a.Delay, err = time.ParseDuration(w[0]); err == nil && a.Delay <= 0 {
			return fmt.Errorf("a delay of %v is invalid: use more than 0, such as 500ms", a.Delay)
		}
		return err
	}
	return fmt.Errorf("%q is invalid: use down, slow, full, changed or missing", a.Archive)
}

// Archives reports whether the scenario's cluster needs an archive, since a step breaks it.
func (s *Scenario) Archives() bool {
	return slices.ContainsFunc(s.Steps, func(st Step) bool {
		a, err := ParseAction(st.Do)
		return err == nil && a.Verb == verbArchive
	})
}

// archiveFaults returns the sum of the faults of requests to the archive. They affect nodes that joined later too.
func (c *Controller) archiveFaults() (f faults.Archive) {
	for _, a := range c.active {
		f.Down, f.Full = f.Down || a.Archive == archiveDown, f.Full || a.Archive == archiveFull
		if a.Archive == archiveSlow {
			f.Slow = max(f.Slow, faults.Duration(a.Delay))
		}
	}
	return f
}

// spoiled is an object that a fault has changed or removed.
type spoiled struct {
	path string
	// was is the object's content before the fault, and now that after it, or nil.
	was, now []byte
}

// breakArchive checks an action on the archive, and spoils an object if it asks for that. The caller holds c.mu.
func (c *Controller) breakArchive(act *Active) error {
	dir := c.lab.Archive()
	if dir == "" {
		return fmt.Errorf("%w: this lab has no archive: start one with --with-archive", ErrAction)
	}
	if act.Archive != archiveChanged && act.Archive != archiveMissing {
		return nil
	}
	names, _ := fs.Glob(os.DirFS(dir), "*/segments/*") // the pattern is valid
	names = slices.DeleteFunc(names, func(name string) bool {
		return slices.ContainsFunc(c.spoiled, func(a *Active) bool { return a.object.path == filepath.Join(dir, name) })
	})
	if len(names) == 0 {
		return errors.New("the archive has no intact segment yet: wait a few seconds")
	}
	object := &spoiled{path: filepath.Join(dir, names[c.rand.IntN(len(names))])}
	var err error
	if object.was, err = os.ReadFile(object.path); err != nil || len(object.was) == 0 {
		return cmp.Or(err, fmt.Errorf("%s is empty", object.path))
	}
	if act.Archive == archiveMissing {
		err = os.Remove(object.path)
	} else {
		object.now = bytes.Clone(object.was)
		object.now[c.rand.IntN(len(object.now))] ^= 1
		err = os.WriteFile(object.path, object.now, 0o600)
	}
	if err == nil {
		act.object, c.spoiled = object, append(c.spoiled, act)
	}
	return err
}

// restoreObjects puts back the objects of healed faults, as an operator would. It leaves those that the leader has
// replaced. The caller holds c.mu.
func (c *Controller) restoreObjects() (failed error) {
	c.spoiled = slices.DeleteFunc(c.spoiled, func(act *Active) bool {
		if slices.ContainsFunc(c.active, func(a *Active) bool { return a.ID == act.ID }) {
			return false
		}
		if now, _ := os.ReadFile(act.object.path); bytes.Equal(now, act.object.now) { // a missing object reads as nil
			failed = errors.Join(failed, os.WriteFile(act.object.path, act.object.was, 0o600))
		}
		return true
	})
	return failed
}

// sayArchive describes a fault of the archive.
func (a *Active) sayArchive() string {
	switch {
	case a.object != nil:
		return fmt.Sprintf("the archive's object %s is %s", filepath.Base(a.object.path), a.Archive)
	case a.Archive == archiveSlow:
		return fmt.Sprintf("the archive is %v slower", a.Delay)
	}
	return "the archive is " + a.Archive
}
