// Package backups keeps the series of a following backup in a store: it writes, finds, reads and deletes them. It doesn't
// talk to nodes or verify entries, which the commands do. Decision 29 has the reasons, and docs/FORMAT.md the layout.
package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/backup"
	"github.com/exonode/exonode/internal/bucket"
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
}

// Series is a full backup and the parts that continue it, as they were at some time.
type Series struct {
	ID string
	header
	// parts is the number of parts, and last the newest one's index.
	parts uint64
	last  index
	// damage is set if the header or that index is unreadable. Choose also sets it if the last indexes are lost.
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

// since returns when the first part was begun. Without an index, it returns the time in the ID.
func (s *Series) since() time.Time {
	named, _ := time.Parse(idTime, s.ID[:len(idTime)]) // an impossible date counts as long ago
	return cmp.Or(s.last.Since, named)
}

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

// Exist reports whether a store shows a series. It ignores errors, since a backup of another form may need no listing.
func Exist(ctx context.Context, store bucket.Store) bool {
	ids, _ := findIDs(ctx, store)
	return len(ids) > 0
}

// findIDs also finds a series that has lost its header. A restore must not pass over that in silence.
func findIDs(ctx context.Context, store bucket.Store) (ids []string, _ error) {
	for object, err := range store.List(ctx, headerPrefix, "") {
		if err != nil {
			return nil, err
		}
		id, isHeader := strings.CutSuffix(strings.TrimPrefix(object.Name, headerPrefix), headerSuffix)
		if isHeader && IsID(id) {
			ids = append(ids, id)
		}
	}
	folders, err := store.Folders(ctx)
	for _, id := range folders {
		if !IsID(id) || slices.Contains(ids, id) {
			continue
		}
		_, uploaded, err := (&Series{ID: id}).present(ctx, store, "data")
		if err != nil {
			return ids, err
		}
		if uploaded > 0 {
			ids = append(ids, id)
		}
	}
	return ids, err
}

// List returns a store's series, oldest first. Those without a readable header come before all others.
func List(ctx context.Context, store bucket.Store) ([]Series, error) {
	ids, err := findIDs(ctx, store)
	if err != nil {
		return nil, err
	}
	all := make([]Series, len(ids))
	for i, id := range ids {
		all[i].ID = id
		if err := all[i].load(ctx, store); isDamage(err) {
			all[i].damage = err
		} else if err != nil {
			return nil, err
		}
	}
	slices.SortStableFunc(all, func(a, b Series) int { return a.Began.Compare(b.Began) })
	return all, nil
}

// isDamage reports whether an error is a fault of a series, and not of the store.
func isDamage(err error) bool {
	return errors.Is(err, backup.ErrDamaged) || errors.Is(err, backup.ErrSeries)
}

func (s *Series) load(ctx context.Context, store bucket.Store) (err error) {
	if err := readRecord(ctx, store, s.headerName(), &s.header); err != nil {
		return err
	}
	s.parts, err = s.count(ctx, store)
	if err != nil || s.parts == 0 {
		return err
	}
	return readRecord(ctx, store, s.indexName(s.parts-1), &s.last)
}

// count returns the number of parts. It needs the same number of requests for a series of any age.
func (s *Series) count(ctx context.Context, store bucket.Store) (parts uint64, _ error) {
	for step := uint64(1 << 24); step >= bucket.PageSize/2; step /= 2 {
		_, err := store.Stat(ctx, s.indexName(parts+step-1))
		if err == nil {
			parts += step
		} else if !errors.Is(err, fs.ErrNotExist) {
			return 0, err
		}
	}
	// A listing finds the rest. It also leads past a missing index, which the bisection takes for the end.
	after := ""
	if parts > 0 {
		after = s.indexName(parts - 1)
	}
	for object, err := range store.List(ctx, s.ID+"/index/", after) {
		if err != nil {
			return 0, err
		}
		if number, ok := numberOf(object.Name); ok {
			parts = max(parts, number+1)
		}
	}
	return parts, nil
}

// present counts the numbers from 0 on for which the store lists a file of a kind, up to the first gap. end follows the highest.
func (s *Series) present(ctx context.Context, store bucket.Store, kind string) (count, end uint64, _ error) {
	for object, err := range store.List(ctx, s.ID+"/"+kind+"/", "") {
		if err != nil {
			return 0, 0, err
		}
		number, ok := numberOf(object.Name)
		if !ok {
			continue
		}
		if number == count {
			count++
		}
		end = max(end, number+1)
	}
	return count, end, nil
}

// checkEnd returns an error if the series has lost its last indexes. One part without an index is normal: a writer may
// be adding it, or have crashed.
func (s *Series) checkEnd(ctx context.Context, store bucket.Store) error {
	_, uploaded, err := s.present(ctx, store, "data")
	if err != nil || uploaded <= s.parts+1 {
		return err
	}
	parts, err := s.count(ctx, store) // a writer may have added some
	if err != nil || uploaded <= parts+1 {
		return err
	}
	return missing(s.indexName(parts))
}

// checkListing returns an error if a file is missing. It reads only the header.
func (s *Series) checkListing(ctx context.Context, store bucket.Store) error {
	for _, kind := range []string{"data", "index"} {
		count, _, err := s.present(ctx, store, kind)
		if err != nil {
			return err
		}
		if count < s.parts {
			return missing(s.name(kind, count) + "*")
		}
	}
	return cmp.Or(s.damage, readRecord(ctx, store, s.headerName(), new(header)), s.checkEnd(ctx, store))
}

func missing(name string) error { return fmt.Errorf("%w: %s is missing", backup.ErrSeries, name) }
