// Package backupstore keeps the series of a following backup in a store: it writes, finds, reads and deletes them. It doesn't
// talk to nodes or verify entries, which the commands do. Decision 29 has the reasons, and docs/FORMAT.md the layout.
package backupstore

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"time"

	"github.com/exonode/exonode/chain"
)

// Point identifies the first entries of a chain.
type Point struct {
	Size uint64     `json:"size"`
	Root chain.Hash `json:"root"`
}

// header describes a series. It is written before the first part, and deleted after the last.
type header struct {
	Chain chain.ID  `json:"chain"`
	Epoch uint64    `json:"epoch"`
	Began time.Time `json:"began"`
	// Base is the chain at that time.
	Base Point `json:"base"`
	// Keys has the fingerprints of the public keys, in order. It is empty if the parts aren't encrypted.
	Keys []string `json:"keys,omitempty"`
	// Includes has the ends of the other epochs' series that Base continues.
	Includes []Point `json:"includes,omitempty"`
	// First is nil in a series of 0.4.0.
	First *FirstEntry `json:"first,omitempty"`
	// After has the IDs of the earlier series whose dates may be later. Damaged has those that were known to be damaged.
	After   []string `json:"after,omitempty"`
	Damaged []string `json:"damaged,omitempty"`
}

// FirstEntry identifies a ledger. A restore and a recovery keep it, but a cluster that begins with empty disks has another.
type FirstEntry struct {
	Hash  chain.Hash `json:"hash"`
	Epoch uint64     `json:"epoch"`
	// Time is in Unix nanoseconds.
	Time int64 `json:"time"`
}

// Contents describes a series, or only one part, up to that part's end.
type Contents struct {
	End Point `json:"end"`
	// Final is set if a final checkpoint covers End.
	Final bool `json:"final"`
	// Lost counts the payloads that are absent because of losses. LastLoss is the newest entry that records one, or 0.
	Lost     uint64 `json:"lost,omitempty"`
	LastLoss uint64 `json:"last_loss,omitempty"`
}

// index commits a part. Its Contents are those of the whole series so far.
type index struct {
	Contents
	// File is the part's name in the store.
	File    string    `json:"file"`
	Bytes   int64     `json:"bytes"`
	SHA256  string    `json:"sha256"`
	Written time.Time `json:"written"`
	// Since is when the first part was begun. After failed attempts, that is later than the header says.
	Since time.Time `json:"since"`
	// Total is the size of all parts so far. It leaves out those that 0.4.0 has added to the first.
	Total int64 `json:"total,omitempty"`
	// Locked is the end of the longest lock that the writer has seen on an earlier part.
	Locked time.Time `json:"locked,omitzero"`
}

// Series is a full backup and the parts that continue it, as they were at some time.
type Series struct {
	ID string
	header
	// parts is the number of parts, and last the newest one's index.
	parts uint64
	last  index
	// unindexed is set if a later part has no index, and encrypted if the header or a part's name shows that.
	unindexed, encrypted bool
	// damage is set if the series' end is unknown: the header or the last indexes are lost or unreadable.
	damage error
}

// A header's name ends like those of older backups, so that earlier releases read it, and refuse the location.
const headerPrefix, headerSuffix = "series-", ".backup"

var (
	idForm     = regexp.MustCompile(`^\d{8}T\d{6}Z-[a-z2-7]{8}$`)
	numberForm = regexp.MustCompile(`/\d{6}/(\d{9})(\.json|-[a-z2-7]{8}\.zst(\.age)?)$`)
)

// IsID reports whether a folder is named like that of a series.
func IsID(name string) bool { return idForm.MatchString(name) }

// idTime is the layout of the time in an ID.
const idTime = "20060102T150405Z"

// LastWritten returns when the last indexed part was written, or zero.
func (s *Series) LastWritten() time.Time { return s.last.Written.UTC() }

// named returns the time in the ID.
func (s *Series) named() time.Time {
	at, _ := time.Parse(idTime, s.ID[:len(idTime)]) // an impossible date counts as long ago
	return at
}

// since returns when the first part was begun. Without an index, it returns the time in the ID.
func (s *Series) since() time.Time { return cmp.Or(s.last.Since, s.named()) }

func (s *Series) headerName() string { return headerPrefix + s.ID + headerSuffix }

// name returns the start of a file's name. A folder has at most 1,000 parts.
func (s *Series) name(kind string, number uint64) string {
	return fmt.Sprintf("%s/%s/%06d/%09d", s.ID, kind, number/1000, number)
}

func (s *Series) indexName(number uint64) string { return s.name("index", number) + ".json" }

// numberOf returns the number in the name of a part or an index.
func numberOf(name string) (uint64, bool) {
	match := numberForm.FindStringSubmatch(name)
	if match == nil {
		return 0, false
	}
	number, err := strconv.ParseUint(match[1], 10, 64)
	return number, err == nil
}

// end returns what a chain must include to continue or replace the series.
func (s *Series) end() Point {
	if s.parts == 0 {
		return s.Base
	}
	return s.last.End
}

func (s *Series) sameEpoch(other *Series) bool {
	return s.Chain == other.Chain && s.Epoch == other.Epoch
}

// otherLedger reports whether a series is known to belong to another chain, or to begin with a different first entry.
func (s *Series) otherLedger(id chain.ID, first *FirstEntry) bool {
	switch {
	case s.Began.IsZero(): // without the header, only the date tells
		return first != nil && s.named().Add(time.Second).Before(time.Unix(0, first.Time))
	case s.Chain != id:
		return true
	case first == nil:
		return false
	case s.First != nil:
		return *s.First != *first
	}
	return s.Epoch < first.Epoch
}
