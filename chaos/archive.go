package chaos

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/exonode/exonode/internal/faults"
	"github.com/exonode/exonode/internal/text/period"
)

const verbArchive = "archive"

// The values of Action.Archive.
const (
	archiveDown    = "down"
	archiveSlow    = "slow"
	archiveFull    = "full"
	archiveChanged = "changed"
	archiveDamaged = "damaged"
	archiveMissing = "missing"
	archiveEmpty   = "empty"
)

// These patterns match objects in the archive's directory.
const (
	allObjects     = "[^.]*/*/*"
	segmentObjects = "*/segments/*"
)

var errNoArchive = fmt.Errorf("%w: this lab has no archive: start one with --with-archive", ErrAction)

func parseArchive(a *Action, w []string) (err error) {
	if len(w) == 0 {
		return errWords
	}
	a.Groups = [][]string{{All}}
	a.Archive = w[0]
	w = w[1:]
	switch a.Archive {
	case archiveDown, archiveFull, archiveChanged, archiveDamaged, archiveMissing, archiveEmpty:
		return noWords(a, w)
	case archiveSlow:
		if len(w) != 1 {
			return errWords
		}
		if a.Delay, err = period.Duration(w[0]); err == nil && a.Delay <= 0 {
			return fmt.Errorf("a delay of %v is invalid: use more than 0, such as 500ms", a.Delay)
		}
		return err
	}
	return fmt.Errorf("%q is invalid: use down, slow, full, changed, damaged, missing or empty", a.Archive)
}

// Archives reports whether the scenario's cluster needs an archive, since a step breaks or shares it.
func (s *Scenario) Archives() bool {
	return slices.ContainsFunc(s.Steps, func(st Step) bool {
		a, err := ParseAction(st.Do)
		return err == nil && (a.Verb == verbArchive || a.runsCopy())
	})
}

// archiveFaults returns the sum of the faults of requests to the archive. They affect nodes that joined later too.
func (c *Controller) archiveFaults() (f faults.Archive) {
	for _, a := range c.active {
		f.Down = f.Down || a.Archive == archiveDown
		f.Full = f.Full || a.Archive == archiveFull
		if a.Archive == archiveSlow {
			f.Slow += faults.Duration(a.Delay)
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

// breakArchive checks an action on the archive, and spoils objects if it asks for that. The caller holds c.mu.
func (c *Controller) breakArchive(act *Active) error {
	dir := c.lab.Archive()
	switch {
	case dir == "":
		return errNoArchive
	case act.Archive == archiveDown, act.Archive == archiveSlow, act.Archive == archiveFull:
		return nil
	case act.Archive == archiveEmpty:
		time.AfterFunc(evictionTime, func() { c.leaveToNodes(act) })
	}
	names := c.objectsToSpoil(dir, act.Archive)
	if len(names) == 0 {
		return errors.New("the archive has no intact segment yet: wait a few seconds")
	}
	c.excuseCopies()
	c.spoiled = append(c.spoiled, act)
	for _, name := range names {
		object, err := c.spoil(filepath.Join(dir, name), act.Archive)
		if err != nil {
			return err
		}
		act.objects = append(act.objects, object)
	}
	return nil
}

// objectsToSpoil returns the names of all objects for archiveEmpty. For other faults, it picks one intact segment's
// object, if there is any. The caller holds c.mu.
func (c *Controller) objectsToSpoil(dir, how string) []string {
	if how == archiveEmpty {
		all, _ := fs.Glob(os.DirFS(dir), allObjects) // the pattern is valid
		return all
	}
	names, _ := fs.Glob(os.DirFS(dir), segmentObjects) // the pattern is valid
	intact := slices.DeleteFunc(names, func(name string) bool { return c.isSpoiled(filepath.Join(dir, name)) })
	if len(intact) == 0 {
		return nil
	}
	return []string{intact[c.rand.IntN(len(intact))]}
}

func (c *Controller) isSpoiled(path string) bool {
	return slices.ContainsFunc(c.spoiled, func(a *Active) bool {
		return slices.ContainsFunc(a.objects, func(o *spoiled) bool { return o.path == path })
	})
}

// spoil changes or removes an object, as a value of Action.Archive says.
func (c *Controller) spoil(path, how string) (*spoiled, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	if len(content) == 0 {
		return nil, fmt.Errorf("%s is empty", path)
	}
	object := &spoiled{path: path, was: content}
	if how == archiveMissing || how == archiveEmpty {
		return object, os.Remove(path)
	}
	object.now = bytes.Clone(content)
	object.now[c.rand.IntN(len(object.now))] ^= 1
	if err := os.WriteFile(path, object.now, 0o600); err != nil {
		return object, err
	}
	if how == archiveDamaged { // unlike a change, damage leaves the object's time as it was
		return object, os.Chtimes(path, time.Time{}, info.ModTime())
	}
	return object, nil
}

// evictionTime is how long an eviction may take after the node's last look at the archive.
const evictionTime = 2 * time.Second

// leaveToNodes forgets the removed objects whose entries a node still has. So these entries are lost if that node evicts them.
func (c *Controller) leaveToNodes(act *Active) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, name := range c.members() {
		// The names of files and objects begin with their first sequence, in 16 digits. Nodes evict the oldest segments first.
		local, _ := fs.Glob(os.DirFS(c.lab.DataDir(name)), "ledger/entries/*.payloads") // the pattern is valid
		if len(local) == 0 {
			continue
		}
		oldest := filepath.Base(local[0])
		act.objects = slices.DeleteFunc(act.objects, func(o *spoiled) bool {
			isSegment := filepath.Base(filepath.Dir(o.path)) == "segments"
			return isSegment && filepath.Base(o.path) >= oldest[:16]
		})
	}
}

// restoreObjects puts back the objects of healed faults, as an operator would. It leaves those that the leader has
// replaced. The caller holds c.mu.
func (c *Controller) restoreObjects() (failed error) {
	c.spoiled = slices.DeleteFunc(c.spoiled, func(act *Active) bool {
		if c.isActive(act.ID) {
			return false
		}
		c.excuseCopies()
		for _, o := range act.objects {
			if now, _ := os.ReadFile(o.path); bytes.Equal(now, o.now) { // a missing object reads as nil
				failed = errors.Join(failed, os.WriteFile(o.path, o.was, 0o600))
			}
		}
		return true
	})
	return failed
}

// sayArchive describes a fault of the archive.
func (a *Active) sayArchive() string {
	switch {
	case len(a.objects) > 0 && a.Archive != archiveEmpty:
		return fmt.Sprintf("the archive's object %s is %s", filepath.Base(a.objects[0].path), a.Archive)
	case a.Archive == archiveSlow:
		return fmt.Sprintf("the archive is %v slower", a.Delay)
	}
	return "the archive is " + a.Archive
}
