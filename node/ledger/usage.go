package ledger

import (
	"github.com/exonode/exonode/node/ledger/archive"
	"github.com/exonode/exonode/node/ledger/segments"
)

func text(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

// Usage says where a ledger's entries are, and how much space they take.
type Usage struct {
	// Each entry counts in one tier: the one that reads use. So Archived has the entries that are only in the
	// archive, and its Bytes are those of the stubs on this disk.
	Plain, Compressed, Archived Tier
	// IndexBytes is the size of the database, with its logs.
	IndexBytes int64
	// Problem says why segments aren't compressed or rewritten, or is empty.
	Problem string
	// Archive is nil if the ledger has none.
	Archive *ArchiveUsage
}

// Tier is a part of Usage.
type Tier struct {
	Entries uint64
	// Bytes is the space on this node's disk.
	Bytes int64
}

// ArchiveUsage describes the archive as this node last saw it.
type ArchiveUsage struct {
	Location string
	// Entries is the number of entries whose copies this node has checked. Bytes is the size of those copies.
	Entries  uint64
	Bytes    int64
	Problems []ArchiveProblem
	// Faults has the entries behind a problem of kind ArchiveObject.
	Faults []archive.Fault
	// Unfinished says why unfinished uploads may still have payloads that count as erased. It is "" if there is no such doubt.
	Unfinished string
}

// ArchiveProblem describes a fault of the archive. There is at most one of each kind.
type ArchiveProblem struct {
	Kind archive.ProblemKind
	Text string
}

// Usage returns the current usage. It asks neither peers nor the archive.
func (s *Store) Usage() (u Usage) {
	if s.enter() != nil {
		return u
	}
	defer s.leave()
	size := s.stagedSize()
	list, _ := s.files.Below(size) // the layout is loaded unless there are no entries
	for _, segment := range list {
		tier := [...]*Tier{&u.Plain, &u.Compressed, &u.Archived}[segment.Tier]
		tier.Entries += min(segment.To, size) - segment.From
		if segment.Tier != segments.Archived {
			tier.Bytes += s.files.Bytes(segment)
		}
	}
	u.Plain.Bytes += int64(s.files.Unsynced())
	stubs, _ := s.files.Stubs()
	for _, stub := range stubs {
		u.Archived.Bytes += s.files.Bytes(stub)
	}
	names, _ := s.fs.List(s.path(dbDir))
	for _, name := range names {
		if info, err := s.fs.Stat(s.fs.PathJoin(s.dir, dbDir, name)); err == nil {
			u.IndexBytes += info.Size()
		}
	}
	u.Problem = text(s.erasures.Segments.Obstacle())
	u.Archive = s.ArchiveUsage()
	if u.Archive != nil {
		u.Archive.Entries = covered(stubs)
	}
	return u
}

// ArchiveUsage returns Usage().Archive without its Entries, and costs almost nothing.
func (s *Store) ArchiveUsage() *ArchiveUsage {
	if s.archive == nil {
		return nil
	}
	status := s.archiver.Load().Status()
	u := &ArchiveUsage{Location: s.archive.bucket.String(), Faults: status.Faults, Unfinished: text(status.Unfinished)}
	if status.Listing != nil {
		u.Bytes = status.Listing.Bytes
	}
	for _, p := range status.Problems {
		u.Problems = append(u.Problems, ArchiveProblem{p.Kind, p.Err.Error()})
	}
	return u
}

// stagedSize returns the number of entries, including staged ones, without waiting for the writer.
func (s *Store) stagedSize() uint64 { return max(s.Meta().Head.Size, s.files.Size()) }

// covered returns the number of entries in sorted segments that may overlap.
func covered(list []segments.Segment) (n uint64) {
	var end uint64
	for _, segment := range list {
		n += max(end, segment.To) - max(end, segment.From)
		end = max(end, segment.To)
	}
	return n
}
