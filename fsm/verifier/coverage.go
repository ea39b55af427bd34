package verifier

import "errors"

// ErrUncovered is the problem of the first entry that no trusted checkpoint covers.
var ErrUncovered = errors.New("no checkpoint that satisfies the policy covers this entry and those after it")

// Cover records that a trusted checkpoint covers the first signed entries, as checkpoints.History finds
// it. A valid chain alone proves little: anyone can create one. With full, an entry that isn't covered is
// a problem. If the chain is already invalid, Cover does nothing: a signature can't make it valid.
func (r *Result) Cover(signed uint64, full bool) {
	if r.Err() != nil {
		return
	}
	covered := min(signed, r.Head.Size) // a node's chain may have grown
	r.Covered = &covered
	if full && covered < r.Head.Size {
		r.found(&covered, PartCoverage, ErrUncovered)
	}
}
