package erasurereport

import (
	"cmp"
	"fmt"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/internal/text/plural"
)

// Remainder is a kind of thing that an erasure can leave. Its value is the code in the API.
type Remainder string

// The remainders in the chain. Each has a count.
const (
	Payloads  Remainder = "payloads"
	Omitted   Remainder = "omitted"
	Undecided Remainder = "undecided"
	// NearMisses counts spellings, and not entries.
	NearMisses Remainder = "near_misses"
	Names      Remainder = "names"
	Facts      Remainder = "facts"
	InHeaders  Remainder = "in_headers"
	DerivedID  Remainder = "derived_id"
)

const (
	// InReason is a name in the erasure's own reason.
	InReason Remainder = "reason"
	// Unsearched stands for the entries that the caller may not read, or that couldn't be read.
	Unsearched Remainder = "unsearched"
)

// The remainders outside the chain.
const (
	Disks     Remainder = "disks"
	Forwarded Remainder = "forwarded"
	Uploads   Remainder = "uploads"
	Unchecked Remainder = "unchecked"
)

// texts are also read by the person who asked, before and after the erasure. %s is a number of entries.
var texts = map[Remainder]string{
	Payloads:   "For %s, the payload stays, since this erasure isn't allowed to erase it.",
	Omitted:    "This erasure leaves out %s in which the person appears.",
	Undecided:  "This erasure leaves out %s that may or may not match the search.",
	NearMisses: "This erasure leaves out the entries with %s of the name, which may mean the same person.",
	Unsearched: "The search didn't cover all entries in which the person may appear.",
	Names:      "For %s, the ledger keeps who acted, or whom or what the event was about.",
	Facts:      "For %s, the ledger keeps values on which an automatic decision was based.",
	InHeaders:  "A part of the searched name or text stays in the %[2]s of %[1]s.",
	DerivedID:  "For %s, the ID stays, and may have been computed from the payload. Someone who guesses the payload can then confirm the guess.",
	InReason:   "The reason that was given for the erasure stays, and may have a part of the name.",
	Disks:      "Storage that the ledger no longer uses may have a copy.",
	Forwarded:  "A copy may have been forwarded to another system.",
	Uploads:    "An unfinished upload to the archive may have a copy.",
	Unchecked:  "The search for other copies was incomplete.",
}

// Uncounted describes a remainder that has no count.
func (r Remainder) Uncounted() api.ErasureRemainder {
	return api.ErasureRemainder{Code: string(r), Text: texts[r]}
}

// InChain describes the remainders whose count isn't 0. fields is as api.ErasureSearch.InFields.
func InChain(counts map[Remainder]int, fields string) (list []api.ErasureRemainder) {
	for _, r := range []Remainder{Payloads, Omitted, Undecided, NearMisses, Names, Facts, InHeaders, DerivedID} {
		n := counts[r]
		if n == 0 {
			continue
		}
		values := []any{plural.Long(n, "entry")}
		switch r {
		case NearMisses:
			values[0] = plural.Long(n, "similar spelling")
		case InHeaders:
			values = append(values, cmp.Or(fields, "ID, source or extensions")) // earlier releases recorded no fields
		}
		list = append(list, api.ErasureRemainder{Code: string(r), Count: n, Text: fmt.Sprintf(texts[r], values...)})
	}
	return list
}
