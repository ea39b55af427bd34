package erasurereport

import (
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
	Names     Remainder = "names"
	Facts     Remainder = "facts"
	InHeaders Remainder = "in_headers"
	DerivedID Remainder = "derived_id"
)

// InReason is a name in the erasure's own reason.
const InReason Remainder = "reason"

// The remainders outside the chain.
const (
	Disks     Remainder = "disks"
	Forwarded Remainder = "forwarded"
	Uploads   Remainder = "uploads"
	Unchecked Remainder = "unchecked"
)

// texts are also read by the person who asked, before and after the erasure. %s is a number of entries.
var texts = map[Remainder]string{
	Payloads:  "For %s, the payload stays, since this erasure isn't allowed to erase it.",
	Omitted:   "This erasure leaves out %s in which the person appears.",
	Undecided: "This erasure leaves out %s that may or may not match the search.",
	Names:     "For %s, the ledger keeps who acted, or whom or what the event was about.",
	Facts:     "For %s, the ledger keeps values on which an automatic decision was based.",
	InHeaders: "A part of the searched name or text stays in the ID, source or extensions of %s.",
	DerivedID: "For %s, the ID stays, and may have been computed from the payload. Someone who guesses the payload can then confirm the guess.",
	InReason:  "The reason that was given for the erasure stays, and may have a part of the name.",
	Disks:     "Storage that the ledger no longer uses may have a copy.",
	Forwarded: "A copy may have been forwarded to another system.",
	Uploads:   "An unfinished upload to the archive may have a copy.",
	Unchecked: "The search for other copies was incomplete.",
}

// Uncounted describes a remainder that has no count.
func (r Remainder) Uncounted() api.ErasureRemainder {
	return api.ErasureRemainder{Code: string(r), Text: texts[r]}
}

// InChain describes the remainders whose count isn't 0.
func InChain(counts map[Remainder]int) (list []api.ErasureRemainder) {
	for _, r := range []Remainder{Payloads, Omitted, Undecided, Names, Facts, InHeaders, DerivedID} {
		if n := counts[r]; n > 0 {
			list = append(list, api.ErasureRemainder{Code: string(r), Count: n, Text: fmt.Sprintf(texts[r], plural.Long(n, "entry"))})
		}
	}
	return list
}
