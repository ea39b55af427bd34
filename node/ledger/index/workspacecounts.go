package index

// CountWorkspaces returns how many of the entries [from, next) each workspace has. next is to, unless an earlier section
// is missing. It never needs the archive.
func (r Reader) CountWorkspaces(from, to uint64) (_ map[string]uint64, next uint64, _ error) {
	counts := make(workspaceCounts)
	rest, err := r.countSections(span{from, to}, counts)
	if err != nil {
		return nil, from, err
	}
	out := make(map[string]uint64, len(counts))
	for workspace, count := range counts {
		out[workspace] = *count
	}
	return out, rest.from, nil
}

// workspaceCounts has pointers, so that adding to a known workspace doesn't allocate.
type workspaceCounts map[string]*uint64

func (c workspaceCounts) add(workspace []byte, n uint64) {
	if count := c[string(workspace)]; count != nil {
		*count += n
	} else if n > 0 {
		c[string(workspace)] = new(n)
	}
}

// countSections adds to counts, and returns the entries from the first missing section on.
func (r Reader) countSections(entries span, counts workspaceCounts) (rest span, _ error) {
	for !entries.empty() {
		if err := r.ctx.Err(); err != nil {
			return entries, err
		}
		first := entries.from &^ placeMask
		end := min(entries.to, first+SectionSize)
		s := section{reader: r, first: first, summary: r.index.summaries().of(first / SectionSize)}
		if s.summary == nil && end == entries.to {
			s.open = r.openSection(end)
		}
		if s.summary == nil && s.open == nil {
			break
		}
		workspaces, err := s.names(columnWorkspace)
		if err != nil {
			return entries, err
		}
		byNumber := make([]uint64, len(workspaces.values))
		for seq := entries.from; seq < end; seq++ {
			byNumber[workspaces.number(int(seq-first))]++
		}
		for number, n := range byNumber {
			counts.add(workspaces.values[number], n)
		}
		entries.from = end
	}
	return entries, nil
}
