package api

import (
	"slices"
	"strings"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
)

// DiskUsage says what takes the space in a node's data directory, and how fast that grows.
type DiskUsage struct {
	// Each entry counts in one tier. Archived has the entries that are only in the archive; its bytes are those that
	// the node keeps to find and check them.
	Plain      Tier `json:"plain"`
	Compressed Tier `json:"compressed"`
	Archived   Tier `json:"archived"`
	// IndexBytes is the size of the ledger's indexes, and RaftBytes that of Raft's files.
	IndexBytes uint64 `json:"index_bytes"`
	RaftBytes  uint64 `json:"raft_bytes"`
	// Growth is nil until the node has measured a whole day.
	Growth *Growth `json:"growth,omitempty"`
	// Problem says why the node can't compress or rewrite its segments, or is "".
	Problem string `json:"problem,omitempty"`
	// Archive is nil if the node has none.
	Archive *ArchiveStatus `json:"archive,omitempty"`
}

// Tier is a part of the chain, with the space that it takes on a node's disk.
type Tier struct {
	Entries uint64 `json:"entries"`
	Bytes   uint64 `json:"bytes"`
}

// Growth is the average growth of a node's ledger over the last Days. Plain entries count with the size that they
// will have once compressed. BytesPerDay is negative if the ledger has shrunk.
type Growth struct {
	BytesPerDay int64  `json:"bytes_per_day"`
	Days        uint32 `json:"days"`
}

// ArchiveStatus describes the archive as a node last saw it.
type ArchiveStatus struct {
	Location string `json:"location"`
	// Entries is the number of entries whose copies the node has checked. Bytes is the size of the archived segments.
	Entries uint64 `json:"entries"`
	Bytes   uint64 `json:"bytes"`
	// Problems has at most one problem of each kind.
	Problems []ArchiveProblem `json:"problems,omitempty"`
	// Faults has the entries behind a problem of kind ArchiveObject, in order. It is cut off after 1,000 ranges.
	Faults []ArchiveFault `json:"faults,omitempty"`
}

// Disagreement returns the problem that shows that the archive disagrees with the chain, or nil. No node should give
// up a copy of any entry meanwhile. An outage is no disagreement. a may be nil.
func (a *ArchiveStatus) Disagreement() *ArchiveProblem {
	if a == nil {
		return nil
	}
	disagrees := func(p ArchiveProblem) bool { return p.Kind == ArchiveObject || p.Kind == ArchiveHistory }
	if i := slices.IndexFunc(a.Problems, disagrees); i >= 0 {
		return &a.Problems[i]
	}
	return nil
}

// ArchiveFault is a range of entries that the archive should supply, but doesn't.
type ArchiveFault struct {
	First uint64 `json:"first"`
	Last  uint64 `json:"last"`
	// Headers is set if the entries' headers are affected, and not only their payloads.
	Headers bool `json:"headers,omitempty"`
	// Erased is set if the object is intact, but was written without some of these payloads. Another history of the
	// chain may have redacted them, or let them expire.
	Erased bool `json:"erased,omitempty"`
	// Local is set if the node still has the entries on its own disk.
	Local bool `json:"local,omitempty"`
}

// ArchiveProblem is something that keeps the archive from its job.
type ArchiveProblem struct {
	Kind string `json:"kind"`
	Text string `json:"text"`
}

// The kinds of ArchiveProblem. Later versions may add more.
const (
	ArchiveUnavailable = "unavailable" // a request failed
	ArchiveObject      = "object"      // an object is missing or changed
	ArchiveErasure     = "erasure"     // redacted or expired payloads are still in the archive
	ArchiveOwner       = "owner"       // another epoch owns the archive
	ArchiveHistory     = "history"     // another history of the same epoch uses the archive too
)

// Bytes returns the space that all parts take on the node's disk.
func (u *DiskUsage) Bytes() uint64 {
	return u.Plain.Bytes + u.Compressed.Bytes + u.Archived.Bytes + u.IndexBytes + u.RaftBytes
}

func usageToProto(u *DiskUsage) *exonodev1.DiskUsage {
	if u == nil {
		return nil
	}
	valid := func(text string) string { return strings.ToValidUTF8(text, "\uFFFD") }
	tier := func(t Tier) *exonodev1.Tier { return &exonodev1.Tier{Entries: t.Entries, Bytes: t.Bytes} }
	p := &exonodev1.DiskUsage{
		Plain: tier(u.Plain), Compressed: tier(u.Compressed), Archived: tier(u.Archived),
		IndexBytes: u.IndexBytes, RaftBytes: u.RaftBytes, Problem: valid(u.Problem),
	}
	if g := u.Growth; g != nil {
		p.Growth = &exonodev1.Growth{BytesPerDay: g.BytesPerDay, Days: g.Days}
	}
	if a := u.Archive; a != nil {
		p.Archive = &exonodev1.ArchiveStatus{Location: valid(a.Location), Entries: a.Entries, Bytes: a.Bytes, Faults: faultsToProto(a.Faults)}
		for _, problem := range a.Problems {
			p.Archive.Problems = append(p.Archive.Problems, &exonodev1.ArchiveProblem{Kind: problem.Kind, Text: valid(problem.Text)})
		}
	}
	return p
}

func usageFromProto(p *exonodev1.DiskUsage) *DiskUsage {
	if p == nil {
		return nil
	}
	tier := func(t *exonodev1.Tier) Tier { return Tier{t.GetEntries(), t.GetBytes()} }
	u := &DiskUsage{
		Plain: tier(p.GetPlain()), Compressed: tier(p.GetCompressed()), Archived: tier(p.GetArchived()),
		IndexBytes: p.GetIndexBytes(), RaftBytes: p.GetRaftBytes(), Problem: p.GetProblem(),
	}
	if g := p.GetGrowth(); g != nil {
		u.Growth = &Growth{g.GetBytesPerDay(), g.GetDays()}
	}
	if a := p.GetArchive(); a != nil {
		u.Archive = &ArchiveStatus{Location: a.GetLocation(), Entries: a.GetEntries(), Bytes: a.GetBytes(), Faults: faultsFromProto(a.GetFaults())}
		for _, problem := range a.GetProblems() {
			u.Archive.Problems = append(u.Archive.Problems, ArchiveProblem{problem.GetKind(), problem.GetText()})
		}
	}
	return u
}
