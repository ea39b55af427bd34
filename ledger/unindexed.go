package ledger

// Unindexed returns the number of entries that the search index has yet to reach in the background. Searches over them
// are slower, and may need the archive. The newest entries don't count until their section is complete.
func (s *Store) Unindexed() uint64 {
	complete := s.Meta().Head.Size / sectionSize
	return (complete - min(s.indexed.Load(), complete)) * sectionSize
}
