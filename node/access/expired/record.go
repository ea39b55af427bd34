package expired

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/exonode/exonode/gates"
)

const (
	// keptFor is how long a token stays after the folded state has dropped it, or a caller has last tried it.
	keptFor = 30 * 24 * time.Hour
	// maxTokens limits the record. Beyond it, the principals with the most tokens lose their oldest.
	maxTokens = 1024
)

// Record is what the members share, by token ID.
type Record map[string]entry

type entry struct {
	Principal string `json:"principal"`
	Name      string `json:"name,omitempty"`
	By        string `json:"by,omitempty"`
	Hash      []byte `json:"hash"`
	Expires   int64  `json:"expires"`
	// Issued is the entry that issued the token. A certificate keeps its ID if it is registered again.
	Issued uint64 `json:"issued"`
	// Seen is the chain's time from which keptFor counts, in Unix nanoseconds.
	Seen    int64 `json:"seen"`
	Revoked bool  `json:"revoked,omitempty"`
}

func newEntry(t *gates.Token, seen int64) entry {
	return entry{Principal: t.Principal, Name: t.Name, By: t.By, Hash: slices.Clone(t.Hash[:]), Expires: t.Expires, Issued: t.Sequence, Seen: seen}
}

func (e *entry) token(id string) gates.Token {
	t := gates.Token{ID: id, Principal: e.Principal, Name: e.Name, By: e.By, Expires: e.Expires, Sequence: e.Issued}
	copy(t.Hash[:], e.Hash)
	return t
}

// merge keeps the later registration of each ID, and any node's word that it is revoked. It drops what is too old at a time.
func merge(a, b Record, now int64) Record {
	merged := make(Record)
	maps.Copy(merged, a)
	for id, e := range b {
		old, known := merged[id]
		if known && old.Issued > e.Issued {
			continue
		}
		if known && old.Issued == e.Issued {
			e.Seen = max(e.Seen, old.Seen)
			e.Revoked = e.Revoked || old.Revoked
		}
		merged[id] = e
	}
	maps.DeleteFunc(merged, func(_ string, e entry) bool { return now-e.Seen >= int64(keptFor) })
	if len(merged) == 0 {
		return nil // equal to a record that was never written
	}
	merged.shrink()
	return merged
}

// shrink enforces maxTokens. Every principal keeps its newest token before any keeps its second.
func (r Record) shrink() {
	if len(r) <= maxTokens {
		return
	}
	ids := slices.SortedFunc(maps.Keys(r), func(a, b string) int {
		return cmp.Or(cmp.Compare(r[b].Seen, r[a].Seen), cmp.Compare(r[b].Issued, r[a].Issued), cmp.Compare(a, b))
	})
	rank := make(map[string]int)
	owned := make(map[string]int)
	for _, id := range ids {
		rank[id] = owned[r[id].Principal]
		owned[r[id].Principal]++
	}
	slices.SortStableFunc(ids, func(a, b string) int { return cmp.Compare(rank[a], rank[b]) })
	for _, id := range ids[maxTokens:] {
		delete(r, id)
	}
}
