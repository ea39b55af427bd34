package node

import (
	"encoding/json"
	"io/fs"
	"math"
	"path/filepath"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/internal/host/diskspace"
	"github.com/exonode/exonode/node/datadir"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/ledger/archive"
)

// readGrowth returns an empty history if the file is missing or damaged.
func readGrowth(d *datadir.Dir) (h diskspace.History) {
	if b, err := d.Files().ReadFile(d.Path(datadir.GrowthFile)); err != nil || json.Unmarshal(b, &h) != nil {
		return diskspace.History{}
	}
	return h
}

func writeGrowth(d *datadir.Dir, h *diskspace.History) error {
	b, err := json.Marshal(h)
	if err != nil {
		return err
	}
	return d.Replace(datadir.GrowthFile, b)
}

// usage measures what takes the space in the data directory. It sets all fields but Growth.
func (s *storage) usage() *api.DiskUsage {
	l := s.ledger.Usage()
	tier := func(t ledger.Tier) api.Tier { return api.Tier{Entries: t.Entries, Bytes: uint64(t.Bytes)} }
	return &api.DiskUsage{
		Plain:      tier(l.Plain),
		Compressed: tier(l.Compressed),
		Archived:   tier(l.Archived),
		IndexBytes: uint64(l.IndexBytes),
		RaftBytes:  bytesIn(s.dir.Path(datadir.RaftDir)),
		Problem:    l.Problem,
		Archive:    archiveStatus(l.Archive),
	}
}

// archiveStatus returns nil for nil.
func archiveStatus(a *ledger.ArchiveUsage) *api.ArchiveStatus {
	if a == nil {
		return nil
	}
	s := &api.ArchiveStatus{Location: a.Location, Entries: a.Entries, Bytes: uint64(a.Bytes), Faults: archiveFaults(a.Faults)}
	for _, p := range a.Problems {
		s.Problems = append(s.Problems, api.ArchiveProblem{Kind: string(p.Kind), Text: p.Text})
	}
	return s
}

func archiveFaults(faults []archive.Fault) (list []api.ArchiveFault) {
	for _, f := range faults {
		list = append(list, api.ArchiveFault{First: f.From, Last: f.To - 1, Headers: f.Headers, Erased: f.Erased, Local: f.Local})
	}
	return list
}

// bytesIn returns the size of the files below a directory. It skips those that disappear meanwhile.
func bytesIn(dir string) (n uint64) {
	_ = filepath.WalkDir(dir+string(filepath.Separator), func(_ string, e fs.DirEntry, err error) error { // dir may be a link
		if err != nil || e.IsDir() {
			return nil
		}
		if info, err := e.Info(); err == nil {
			n += uint64(info.Size())
		}
		return nil
	})
	return n
}

// sampleOf returns the ledger's part of a usage, and tells a history what compression achieves. Raft's files don't
// count, since snapshots limit them.
func sampleOf(u *api.DiskUsage, at time.Time, h *diskspace.History) diskspace.Sample {
	switch c := u.Compressed; {
	case u.Problem != "":
		h.PerEntry = 0
	case c.Entries > 0: // otherwise, all may be in the archive by now
		h.PerEntry = float64(c.Bytes) / float64(c.Entries)
	}
	return diskspace.Sample{
		At: at, PlainEntries: u.Plain.Entries, PlainBytes: u.Plain.Bytes,
		OtherBytes: u.Compressed.Bytes + u.Archived.Bytes + u.IndexBytes,
	}
}

// growthOf returns a history's growth, or nil if it isn't known yet.
func growthOf(h *diskspace.History) *api.Growth {
	perDay, days := h.Growth()
	if days == 0 {
		return nil
	}
	return &api.Growth{BytesPerDay: int64(math.Round(perDay)), Days: uint32(days)}
}
