package seqlist

// Union returns the sequences that are in either of two ascending lists, in a new slice.
func Union(a, b []uint64) []uint64 {
	if len(a)+len(b) == 0 {
		return nil
	}
	all := make([]uint64, 0, len(a)+len(b))
	for len(a) > 0 && len(b) > 0 {
		next := min(a[0], b[0])
		all = append(all, next)
		if a[0] == next {
			a = a[1:]
		}
		if b[0] == next {
			b = b[1:]
		}
	}
	all = append(all, a...)
	return append(all, b...)
}

// Without returns the sequences of an ascending list that another one lacks, in a new slice.
func Without(list, other []uint64) (rest []uint64) {
	for _, seq := range list {
		for len(other) > 0 && other[0] < seq {
			other = other[1:]
		}
		if len(other) == 0 || other[0] != seq {
			rest = append(rest, seq)
		}
	}
	return rest
}
