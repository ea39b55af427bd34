package segments

import "slices"

// The cache keeps single headers of archived entries, once they are checked. A block takes a hundred times their room,
// so a second pass over scattered entries would otherwise download their blocks again.

// fewEntries is the length from which a read counts as dense. It then neither keeps single headers, nor looks for them.
const fewEntries = 16

func headerKey(p *pack, seq uint64) cacheKey {
	return blockInfo{Range: Range{seq, seq + 1}}.key(p, headers, cachedHeader)
}

// keepsHeaders reports whether a read of only the headers of some entries needs no block.
func (f *Files) keepsHeaders(p *pack, entries Range) bool {
	if entries.len() >= fewEntries {
		return false
	}
	for seq := entries.From; seq < entries.To; seq++ {
		if f.cache.get(headerKey(p, seq)) == nil {
			return false
		}
	}
	return true
}

// sparsePart is like part, for a read of few entries with their parts up to last.
func (r *packReader) sparsePart(seq uint64, p, last Part) ([]byte, error) {
	if p != Header || !r.pack.archived {
		return r.part(seq, p)
	}
	c := &r.from.files.cache
	key := headerKey(r.pack, seq)
	header, kept := c.get(key).([]byte)
	if kept && last == Header { // the check of a payload needs the whole block
		return header, nil
	}
	header, err := r.part(seq, Header)
	if err == nil && !kept {
		c.put(&cacheItem{key, slices.Clone(header), len(header) + itemBytes})
	}
	return header, err
}
