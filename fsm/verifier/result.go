package verifier

import (
	"slices"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
)

// Result is the outcome of a verification. Its counts cover the entries that were read.
type Result struct {
	chain.VerifyReport
	// From is the first entry. It is 0 unless the chain is a partial export.
	From uint64
	// Replay counts the verdicts and signatures that were checked.
	Replay fsm.ReplayReport
	// Payloads fit the schemas of their kinds. UnknownPayloads are absent, withheld or of an unknown kind.
	Payloads, UnknownPayloads uint64
	// Recoveries are the entries that begin epochs, in order.
	Recoveries []Recovery
	// Losses are those that the entries record.
	Losses chain.Losses
	// Rest is set if a lost entry has ended the replay, and the entries after the last such loss are valid.
	Rest *Rest
	// Covered is how many of the first entries a trusted checkpoint covers. It is nil until Cover sets it.
	Covered *uint64
	// Problems has the first MaxProblems problems, and one more that may have ended verification, in the
	// order of their entries. MoreProblems counts the others.
	Problems     []Problem
	MoreProblems int

	source     chain.Source
	unfinished error // what Verify returned
}

// Rest is the end of a chain that can't be replayed: the entries [From, To). Their encodings, links and payloads'
// hashes were checked, and they lead to the expected head and root.
type Rest struct {
	From uint64     `json:"from"`
	To   uint64     `json:"to"`
	Hash chain.Hash `json:"hash"`
	Root chain.Hash `json:"root"`
}

// Problem is a reason why a chain is invalid.
type Problem struct {
	// Sequence is the bad entry. It is nil if the problem is outside the entries.
	Sequence *uint64
	Part     chain.Part
	Err      error
}

// The parts of a Problem, besides those of packages chain and export.
const (
	PartExport   chain.Part = "export"   // the file is damaged outside its entries
	PartCoverage chain.Part = "coverage" // no trusted checkpoint covers the entry
	PartLost     chain.Part = "lost"     // the entry can't be read because of a recorded loss
)

// MaxProblems limits the memory for a chain in which every entry is bad.
const MaxProblems = 1000

// Recovery is an entry that begins an epoch, with the roles that it grants.
type Recovery struct {
	Sequence uint64          `json:"sequence"`
	Epoch    uint64          `json:"epoch"`
	Grants   []gates.Regrant `json:"grants,omitempty"`
}

// Replayed reports whether verdicts, rights and schemas were checked. They depend on all earlier
// entries, so a partial export only gets the other checks.
func (r *Result) Replayed() bool { return r.From == 0 }

// Err returns nil if the chain is valid. Otherwise, it returns the first problem, or else the error that
// kept verification from finishing. The problem of an entry is a *chain.BadEntryError.
func (r *Result) Err() error {
	if len(r.Problems) == 0 {
		return r.unfinished
	}
	first := r.Problems[0]
	if first.Sequence == nil {
		return first.Err
	}
	return &chain.BadEntryError{Sequence: *first.Sequence, Part: first.Part, Err: first.Err}
}

// Good returns the number of verified entries before the first problem.
func (r *Result) Good() uint64 {
	if len(r.Problems) == 0 || r.Problems[0].Sequence == nil {
		return r.Entries
	}
	return min(r.Entries, max(*r.Problems[0].Sequence, r.From)-r.From)
}

// found adds a problem in the order of entries: some are only found at the end. A problem without an
// entry must be the last one to be added.
func (r *Result) found(seq *uint64, part chain.Part, err error) {
	i := len(r.Problems)
	for seq != nil && i > 0 && *r.Problems[i-1].Sequence > *seq {
		i--
	}
	r.Problems = slices.Insert(r.Problems, i, Problem{seq, part, err})
	if len(r.Problems) > MaxProblems+1 {
		drop := MaxProblems
		if i == drop { // keep the one that was found last: it may have ended verification
			drop++
		}
		r.Problems = slices.Delete(r.Problems, drop, drop+1)
		r.MoreProblems++
	}
}

// noteRecovery adds an entry if it is a recovery. It leaves errors in the entry to the replay.
func (r *Result) noteRecovery(e *chain.Entry) {
	if h := &e.Header; h.Workspace == catalog.SystemWorkspace && h.Kind == catalog.KindChainRecover && e.Envelope != nil {
		recovered, _ := fsm.ReadRecovered(h, e.Envelope.Payload)
		r.Recoveries = append(r.Recoveries, Recovery{h.Sequence, h.Epoch, recovered.Grants})
	}
}
