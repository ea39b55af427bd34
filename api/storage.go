package api

import (
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
)

// StorageStatus is the state of a node's files and disk. All times are from that node's clock.
// Members send it to each other as JSON.
type StorageStatus struct {
	// At is when the node made this report. Started is when the node started.
	At      time.Time `json:"at"`
	Started time.Time `json:"started"`

	// Scrubbing is set during a scrub, the background pass that checks all files. ScrubDone of
	// its ScrubTotal steps are done.
	Scrubbing  bool   `json:"scrubbing"`
	ScrubDone  uint64 `json:"scrub_done,omitempty"`
	ScrubTotal uint64 `json:"scrub_total,omitempty"`
	// ScrubBegan and ScrubEnded are the times of the last complete scrub, or zero.
	ScrubBegan time.Time `json:"scrub_began,omitzero"`
	ScrubEnded time.Time `json:"scrub_ended,omitzero"`
	// That scrub has read ScrubArchived entries in the archive, and has skipped ScrubSkipped others there.
	ScrubArchived uint64 `json:"scrub_archived,omitempty"`
	ScrubSkipped  uint64 `json:"scrub_skipped,omitempty"`

	// Unrepaired is the number of damaged entries that no peer has supplied yet. FirstUnrepaired
	// is the lowest of their sequences.
	Unrepaired      uint64 `json:"unrepaired"`
	FirstUnrepaired uint64 `json:"first_unrepaired,omitempty"`
	// Repairs counts the repairs since Started. LastRepair describes the newest one.
	Repairs      uint64    `json:"repairs"`
	LastRepair   string    `json:"last_repair,omitempty"`
	LastRepairAt time.Time `json:"last_repair_at,omitzero"`
	// Rejoining is set if the node has set its state aside, and hasn't caught up yet.
	Rejoining bool `json:"rejoining,omitempty"`
	// Forked says how the node's chain differs from a final checkpoint or from its leader's, or is "".
	Forked string `json:"forked,omitempty"`
	// Copies are the hosts that the node has recently found to use another's identity, or nil. The pointer keeps
	// this type comparable.
	Copies *[]Copy `json:"copies,omitempty"`

	// Refusals are the processes with a member's identity that the node refuses, or nil.
	Refusals *[]Refusal `json:"refusals,omitempty"`
	// Bar is set if the node's disk seems to have gone back to an earlier state, and the node can't join again.
	Bar *Bar `json:"bar,omitempty"`
	// RevertedAt is when the node set such a disk's state aside, to join again. It is zero unless this process did.
	RevertedAt time.Time `json:"reverted_at,omitzero"`
	// Split is set if the node has forked, and has found a member with the other history.
	Split *Split `json:"split,omitempty"`
	// LogEnd is the end of the node's Raft log. Only a node without a leader reports it, in its own status.
	LogEnd *LogPosition `json:"log_end,omitempty"`

	// DiskFree and DiskSize describe the file system of the data directory. DiskSize is 0 if it is unknown.
	DiskFree uint64 `json:"disk_free_bytes"`
	DiskSize uint64 `json:"disk_size_bytes"`
	// DiskFullSeconds is the time until the disk is full at the current rate, or 0 if that isn't known, or is over
	// ten years.
	DiskFullSeconds int64 `json:"disk_full_seconds,omitempty"`
	// Usage says what takes the space.
	Usage *DiskUsage `json:"usage,omitempty"`
	// Unindexed is the number of entries that the search index has yet to reach, as after an upgrade or a rebuild.
	// Searches over them are slower, and may need the archive.
	Unindexed uint64 `json:"unindexed,omitempty"`

	// Ephemeral says where the data directory is, such as "in memory (tmpfs)", if it won't outlast a restart or its container.
	Ephemeral string `json:"ephemeral,omitempty"`
	// MemoryLimit is the memory limit of the node's cgroup in bytes, or 0 if there is none.
	MemoryLimit uint64 `json:"memory_limit_bytes,omitempty"`
}

// Copy describes two processes that have answered with one node's identity.
type Copy struct {
	NodeID string `json:"node_id"`
	// SeatAddress is the peer address of the process that counts as the node, and Address that of the other.
	SeatAddress string `json:"seat_address"`
	Address     string `json:"address"`
	// Stopped is set if the other was told to stop. It isn't if no peer could decide between them.
	Stopped bool `json:"stopped"`
}

// ScrubbedSince reports whether the node has completed a scrub that began no earlier than t.
func (s *StorageStatus) ScrubbedSince(t time.Time) bool {
	return !s.ScrubEnded.IsZero() && !s.ScrubBegan.Before(t)
}

// StorageToProto returns s as a message, or nil for nil.
func StorageToProto(s *StorageStatus) *exonodev1.StorageStatus {
	if s == nil {
		return nil
	}
	stamp := func(t time.Time) *timestamppb.Timestamp {
		if t.IsZero() {
			return nil
		}
		return timestamppb.New(t)
	}
	p := &exonodev1.StorageStatus{
		At:              stamp(s.At),
		Started:         stamp(s.Started),
		ScrubBegan:      stamp(s.ScrubBegan),
		ScrubEnded:      stamp(s.ScrubEnded),
		Unrepaired:      s.Unrepaired,
		FirstUnrepaired: s.FirstUnrepaired,
		Repairs:         s.Repairs,
		LastRepair:      strings.ToValidUTF8(s.LastRepair, "\uFFFD"),
		LastRepairAt:    stamp(s.LastRepairAt),
		Rejoining:       s.Rejoining,
		Forked:          strings.ToValidUTF8(s.Forked, "\uFFFD"),
		DiskFree:        s.DiskFree,
		DiskSize:        s.DiskSize,
		Usage:           usageToProto(s.Usage),
		ScrubArchived:   s.ScrubArchived,
		ScrubSkipped:    s.ScrubSkipped,
		Ephemeral:       strings.ToValidUTF8(s.Ephemeral, "\uFFFD"),
		MemoryLimit:     s.MemoryLimit,
		Unindexed:       s.Unindexed,
		RevertedAt:      stamp(s.RevertedAt),
	}
	if s.Copies != nil {
		for _, c := range *s.Copies {
			p.Copies = append(p.Copies, &exonodev1.NodeCopy{NodeId: c.NodeID, SeatAddress: c.SeatAddress, Address: c.Address, Stopped: c.Stopped})
		}
	}
	s.seatToProto(p)
	if s.Scrubbing {
		p.Scrub = &exonodev1.Progress{Have: s.ScrubDone, Want: s.ScrubTotal}
	}
	if s.DiskFullSeconds > 0 {
		p.DiskFullIn = &durationpb.Duration{Seconds: s.DiskFullSeconds}
	}
	return p
}

// StorageFromProto is the inverse of StorageToProto.
func StorageFromProto(p *exonodev1.StorageStatus) *StorageStatus {
	if p == nil {
		return nil
	}
	at := func(t *timestamppb.Timestamp) time.Time {
		if t == nil {
			return time.Time{}
		}
		return t.AsTime()
	}
	s := &StorageStatus{
		RevertedAt:      at(p.GetRevertedAt()),
		At:              at(p.GetAt()),
		Started:         at(p.GetStarted()),
		ScrubBegan:      at(p.GetScrubBegan()),
		ScrubEnded:      at(p.GetScrubEnded()),
		Scrubbing:       p.GetScrub() != nil,
		ScrubDone:       p.GetScrub().GetHave(),
		ScrubTotal:      p.GetScrub().GetWant(),
		Unrepaired:      p.GetUnrepaired(),
		FirstUnrepaired: p.GetFirstUnrepaired(),
		Repairs:         p.GetRepairs(),
		LastRepair:      p.GetLastRepair(),
		LastRepairAt:    at(p.GetLastRepairAt()),
		Rejoining:       p.GetRejoining(),
		Forked:          p.GetForked(),
		DiskFree:        p.GetDiskFree(),
		DiskSize:        p.GetDiskSize(),
		DiskFullSeconds: p.GetDiskFullIn().GetSeconds(),
		Usage:           usageFromProto(p.GetUsage()),
		ScrubArchived:   p.GetScrubArchived(),
		ScrubSkipped:    p.GetScrubSkipped(),
		Ephemeral:       p.GetEphemeral(),
		MemoryLimit:     p.GetMemoryLimit(),
		Unindexed:       p.GetUnindexed(),
	}
	var copies []Copy
	for _, c := range p.GetCopies() {
		copies = append(copies, Copy{NodeID: c.GetNodeId(), SeatAddress: c.GetSeatAddress(), Address: c.GetAddress(), Stopped: c.GetStopped()})
	}
	if copies != nil {
		s.Copies = &copies
	}
	s.seatFromProto(p)
	return s
}
