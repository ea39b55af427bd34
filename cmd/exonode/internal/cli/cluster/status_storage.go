package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/host/diskspace"
	"github.com/exonode/exonode/internal/text/plural"
)

// printStorage prints the state of each member's files and disk.
func (v *clusterView) printStorage(p *cli.Page) {
	label := "storage"
	for _, m := range v.Members {
		if m.Storage != nil {
			p.Printf("%-8s %s: %s\n", label, cli.Visible(v.name(m.ID)), describeStorage(m.Storage))
			label = ""
		}
	}
	label = "disk"
	for _, m := range v.Members {
		if m.Storage == nil || m.Storage.Usage == nil {
			continue
		}
		p.Printf("%-8s %s: %s\n", label, cli.Visible(v.name(m.ID)), describeUsage(m.Storage.Usage))
		label = ""
	}
}

// printSpace prints the free space of the member that has the least.
func (v *clusterView) printSpace(p *cli.Page) {
	known := slices.DeleteFunc(slices.Clone(v.Members), func(m memberView) bool { return m.Storage == nil || m.Storage.DiskSize == 0 })
	if len(known) == 0 {
		return
	}
	m := slices.MinFunc(known, func(a, b memberView) int { return cmp.Compare(a.Storage.DiskFree, b.Storage.DiskFree) })
	p.Printf("space    %s free on %s%s\n", diskspace.Size(m.Storage.DiskFree), cli.Visible(v.name(m.ID)), describeGrowth(m.Storage))
}

func (v *clusterView) printArchive(p *cli.Page) {
	var archive *api.ArchiveStatus // as the member with the most entries in it sees it
	for _, m := range v.Members {
		if m.Storage == nil || m.Storage.Usage == nil {
			continue
		}
		u := m.Storage.Usage
		if u.Archive != nil && (archive == nil || u.Archive.Entries > archive.Entries) {
			archive = u.Archive
		}
	}
	if archive != nil {
		p.Printf("archive  %s: %s in %s\n", cli.Visible(archive.Location), plural.Of(archive.Entries, "entry"), diskspace.Size(archive.Bytes))
	}
}

// manyUnindexed is the backlog of the search index from which users notice slower searches.
const manyUnindexed = 1 << 16

// printIndex names the members that are filling in their search indexes.
func (v *clusterView) printIndex(p *cli.Page) {
	var left []string
	for _, m := range v.Members {
		if s := m.Storage; s != nil && s.Unindexed >= manyUnindexed {
			left = append(left, plural.Of(s.Unindexed, "entry")+" on "+cli.Visible(v.name(m.ID)))
		}
	}
	if len(left) > 0 {
		p.Printf("index    not indexed yet: %s; searches over them are slower, and may need the archive\n", strings.Join(left, ", "))
	}
}

func describeUsage(u *api.DiskUsage) string {
	size := diskspace.Size
	text := fmt.Sprintf("%s (%s plain, %s compressed, %s indexes, %s Raft)",
		size(u.Bytes()), size(u.Plain.Bytes), size(u.Compressed.Bytes), size(u.IndexBytes+u.Archived.Bytes), size(u.RaftBytes))
	if n := u.Archived.Entries; n > 0 {
		text += fmt.Sprintf("; %s only in the archive", plural.Of(n, "entry"))
	}
	return text
}

// describeGrowth says how fast a disk fills, and when it will be full.
func describeGrowth(s *api.StorageStatus) (text string) {
	if s.DiskFullSeconds > 0 {
		text = ", enough for " + diskspace.Roughly(time.Duration(s.DiskFullSeconds)*time.Second)
	}
	if s.Usage == nil {
		return text
	}
	g := s.Usage.Growth
	if g == nil {
		return text + "; growth not known yet"
	}
	if text == "" && s.DiskSize > 0 && g.BytesPerDay > 0 {
		text = ", enough for over 10 years"
	}
	verb := "grew"
	bytes := uint64(g.BytesPerDay)
	if g.BytesPerDay < 0 {
		verb = "shrank"
		bytes = uint64(-g.BytesPerDay)
	}
	return fmt.Sprintf("%s; %s by %s per day over %s", text, verb, diskspace.Size(bytes), plural.Of(g.Days, "day"))
}

func describeStorage(s *api.StorageStatus) string {
	text := "files not checked yet"
	if !s.ScrubEnded.IsZero() {
		text = "files checked at " + s.ScrubEnded.UTC().Format(time.RFC3339)
	}
	if s.Scrubbing {
		text = fmt.Sprintf("a check is %d%% done; %s", 100*s.ScrubDone/max(s.ScrubTotal, 1), text)
	}
	if s.DiskSize > 0 {
		text += fmt.Sprintf("; %s free", diskspace.Size(s.DiskFree))
	}
	return text + describeGrowth(s)
}
