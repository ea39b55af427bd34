package health

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/internal/host/diskspace"
	"github.com/exonode/exonode/internal/text/plural"
)

const (
	// A disk is about to fill if it has less than fullBytes or fullWithin left. Raft's log alone
	// takes 16 MiB at a time, and a disk that fills overnight must not wait for a weekly look.
	fullBytes  = 64 << 20
	fullWithin = 24 * time.Hour
	// A disk is low if it has less than lowWithin left, or less than both lowBytes and a quarter of its size.
	lowBytes  = 1 << 30
	lowWithin = 14 * 24 * time.Hour
	// repairShown is how long a repair remains a notice.
	repairShown = 24 * time.Hour
)

// store is the state of one node's files and disk.
type store struct {
	*exonodev1.StorageStatus
	id, title string
}

// stores returns the state of each node that reported it, to the caller or to any other node, sorted by name.
func stores(answers []Answer) (out []store) {
	names := make(map[string]string)
	add := func(id string, s *exonodev1.StorageStatus) {
		if s == nil {
			return
		}
		switch i := slices.IndexFunc(out, func(known store) bool { return known.id == id }); {
		case i < 0:
			out = append(out, store{StorageStatus: s, id: id})
		case s.GetAt().AsTime().After(out[i].GetAt().AsTime()):
			out[i].StorageStatus = s
		}
	}
	for _, a := range answers {
		add(a.Status.GetNodeId(), a.Status.GetStorage())
		for _, m := range a.Status.GetMembers() {
			add(m.GetNodeId(), m.GetStorage())
			names[m.GetNodeId()] = cmp.Or(names[m.GetNodeId()], m.GetName())
		}
	}
	for i := range out {
		out[i].title = cmp.Or(names[out[i].id], out[i].id)
	}
	slices.SortStableFunc(out, func(a, b store) int { return cmp.Compare(a.title, b.title) })
	return out
}

// unrepaired reports damaged entries that no peer has supplied.
func unrepaired(c *cluster) (out []Problem) {
	for _, s := range c.stores {
		if n := s.GetUnrepaired(); n > 0 {
			out = append(out, Problem{
				CodeDamagedEntries, Warning, s.title, fmt.Sprintf("%s has %s that no other node has supplied yet, starting at sequence %d", s.title, plural.Of(n, "damaged entry"), s.GetFirstUnrepaired()),
				"Start the other nodes, so that it can fetch their copies. If no node has an intact copy, stop all nodes, move their data directories away, " +
					"and restore a backup (`exonode restore BACKUP --data-dir DIR --cluster FILE`): see docs/repair/restore.md.",
			})
		}
	}
	return out
}

// disks reports disks that are running out of space. The cluster is only degraded if one is about to fill.
// The fullest comes first.
func disks(c *cluster) (out []Problem) {
	byRoom := func(a, b store) int { return cmp.Compare(a.GetDiskFree(), b.GetDiskFree()) }
	for _, s := range slices.SortedStableFunc(slices.Values(c.stores), byRoom) {
		free := s.GetDiskFree()
		size := s.GetDiskSize()
		left := s.GetDiskFullIn().AsDuration()
		shrinks := s.GetDiskFullIn() != nil
		p := Problem{
			Code: CodeDiskLow, Node: s.title, Text: fmt.Sprintf("the disk of %s has %s of %s left", s.title, diskspace.Size(free), diskspace.Size(size)),
			Remedy: "Enlarge the disk, or remove other files from it. A node stops when its disk is full. Never remove files from its data directory.",
		}
		switch {
		case size == 0:
			continue
		case free < fullBytes || shrinks && left < fullWithin:
			p.Severity = Warning
		case free < min(lowBytes, size/4) || shrinks && left < lowWithin:
			p.Severity = Notice
		default:
			continue
		}
		if u := s.GetUsage(); shrinks && u != nil && u.GetArchived().GetEntries() == 0 {
			p.Remedy += " To slow the growth, let payloads expire, or move old entries to an archive (--archive and --local-window)."
		}
		if shrinks {
			p.Text += fmt.Sprintf(", and will be full in %s at the current rate", diskspace.Roughly(left))
		}
		out = append(out, p)
	}
	return out
}

// rejoining reports nodes that are replacing their damaged state.
func rejoining(c *cluster) (out []Problem) {
	for _, s := range c.stores {
		if s.GetRejoining() {
			out = append(out, Problem{
				CodeRejoining, Notice, s.title, fmt.Sprintf("%s has set its state aside, and is joining again under a new ID", s.title),
				"Wait until it has caught up and votes before you stop another node.",
			})
		}
	}
	return out
}

// repairs reports nodes that have repaired damage recently.
func repairs(c *cluster) (out []Problem) {
	for _, s := range c.stores {
		age := s.GetAt().AsTime().Sub(s.GetLastRepairAt().AsTime())
		if s.GetLastRepairAt() != nil && age < repairShown {
			out = append(out, Problem{
				CodeFilesRepaired, Notice, s.title, fmt.Sprintf("%s repaired damaged files %s ago: %s", s.title, diskspace.Roughly(max(age, 0)), s.GetLastRepair()),
				"Unless you know the cause, check its disk, which may be failing. The chain records every repair (`exonode list --workspace system --kind cluster.repair`).",
			})
		}
	}
	return out
}
