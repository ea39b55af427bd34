package reread

import (
	"fmt"
	"slices"
)

// Setting is one thing that a file configures, such as a hook.
type Setting struct {
	// Name tells it from the file's other settings, and Details continues that text. Both are public.
	Name, Details string
	// Private has whatever else can change. It is only compared, so it may contain secrets.
	Private string
}

// Empty returns the setting that stands for the file of a flag while that file says nothing, not even "none".
func Empty(flag string) Setting { return Setting{Name: "empty file of " + flag} }

// Change describes a replacement without its secrets.
type Change struct {
	// Summary names the file, and each setting that was added, changed or removed. It is empty in the first Change.
	Summary []string
	// Settings are those of all files afterwards, except for the files of branches.
	Settings []string
}

// Record makes record learn of each replacement in the set and its branches, before anything can use it. That includes
// a replacement on trial. If record fails, the old value stays, and the next check tries again.
//
// Record first calls it with the present settings, and returns that call's error. Calls don't overlap. record must not
// use the Set or its files.
func (s *Set) Record(record func(Change) error) error {
	if s == nil {
		return record(Change{})
	}
	s.recording.Lock()
	defer s.recording.Unlock()
	s.record = record
	return record(Change{Settings: s.settings()})
}

// listing has the settings of a file's newest version. Set.recording guards it.
type listing struct{ settings []Setting }

// trunk returns the set that records for s.
func (s *Set) trunk() *Set {
	if s != nil && s.parent != nil {
		return s.parent.trunk()
	}
	return s
}

// list adds a file to those whose settings each Change has.
func (s *Set) list(file *listing) {
	if s == nil || s.parent != nil {
		return
	}
	s.recording.Lock()
	defer s.recording.Unlock()
	s.listed = append(s.listed, file)
}

// settings returns the texts of the listed settings. The caller holds recording.
func (s *Set) settings() (texts []string) {
	for _, file := range s.listed {
		for _, setting := range file.settings {
			texts = append(texts, setting.Name+setting.Details)
		}
	}
	return texts
}

// admit records that a file gets other settings. A file without a description passes described = false.
func (s *Set) admit(what string, file *listing, next []Setting, described bool) error {
	s = s.trunk()
	if s == nil {
		return nil
	}
	s.recording.Lock()
	defer s.recording.Unlock()
	old := file.settings
	differences := compare(old, next)
	file.settings = next
	onlyWording := described && len(differences) == 0
	if s.record == nil || onlyWording {
		return nil
	}
	summary := slices.Concat([]string{"reloaded " + what}, differences)
	if err := s.record(Change{Summary: summary, Settings: s.settings()}); err != nil {
		file.settings = old
		return fmt.Errorf("record the change: %w", err)
	}
	return nil
}

// compare returns a line for each setting that differs.
func compare(old, next []Setting) (lines []string) {
	unmatched := make(map[string]Setting)
	for _, s := range old {
		unmatched[s.Name] = s
	}
	for _, s := range next {
		if before, known := unmatched[s.Name]; !known {
			lines = append(lines, "added "+s.Name)
		} else if before != s {
			lines = append(lines, "changed "+s.Name)
		}
		delete(unmatched, s.Name)
	}
	for _, s := range old {
		if _, gone := unmatched[s.Name]; gone {
			lines = append(lines, "removed "+s.Name)
		}
	}
	return lines
}
