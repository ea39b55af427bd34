package delivered

import (
	"slices"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/internal/files/atomicfile"
)

// Oldest returns the first entry in a history's oldest file, or false if the history has no records.
func (s *Store) Oldest(h api.History) (uint64, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range s.files {
		file := &s.files[i]
		if file.History != h {
			continue
		}
		if file.oldest == 0 { // an earlier process has written it
			records, _ := s.parse(*file) // Read reports a failure
			for _, r := range records {
				file.note(r.Entry)
			}
		}
		if file.oldest != 0 {
			return file.oldest, true
		}
	}
	return 0, false
}

// Rewrite replaces the data of a history's records for some entries.
func (s *Store) Rewrite(h api.History, entries []uint64, replace func(data []byte) []byte) error {
	entries = slices.Sorted(slices.Values(entries))
	for _, file := range s.Files(h) {
		if file.oldest > entries[len(entries)-1] {
			continue
		}
		if err := s.rewriteFile(file, entries, replace); err != nil {
			return err
		}
	}
	return nil
}

// rewriteFile takes the lock for one file, so that deliveries continue between files.
func (s *Store) rewriteFile(file File, entries []uint64, replace func([]byte) []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	at := slices.IndexFunc(s.files, func(other File) bool { return other.name() == file.name() })
	if at < 0 {
		return nil
	}
	return s.rewrite(at, entries, replace)
}

// rewrite replaces the data of some sorted entries in a file, and deletes its void records.
func (s *Store) rewrite(at int, entries []uint64, replace func([]byte) []byte) error {
	file := &s.files[at]
	records, err := s.parse(*file)
	all := len(records)
	records = slices.DeleteFunc(records, func(r Record) bool { return r.Sequence >= file.limit })
	changed := len(records) < all
	for i := range records {
		if _, found := slices.BinarySearch(entries, records[i].Entry); found {
			records[i].Data = replace(records[i].Data)
			changed = true
		}
	}
	if err != nil || !changed {
		return err
	}
	var text []byte
	for i := range records {
		text = appendRecord(text, &records[i])
	}
	file.size = int64(len(text))
	return atomicfile.Replace(atomicfile.OS{}, s.path(*file), text)
}
