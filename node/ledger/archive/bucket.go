package archive

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"sort"
	"strconv"
	"strings"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/node/ledger/segments"
)

// Bucket is one chain's part of a bucket. It has these objects:
//
//	CHAIN/segments/FIRST-LAST-HASH.headers    a compressed segment (see node/ledger/segments); HASH is the
//	CHAIN/segments/FIRST-LAST-HASH.payloads   beginning of the hash of entry LAST
//	CHAIN/checkpoints/SIZE-HASH.txt           a final checkpoint; HASH is that of the object
//	CHAIN/owners/NUMBER-EPOCH                 the epoch with the highest number may write; see checkpoints.go
//	CHAIN/owners/NUMBER-EPOCH.contested       two histories of that epoch have used the archive, so neither may write
//
// Because of the hashes, two histories of one chain never use the same name for different entries.
type Bucket struct {
	bucket.Bucket
	ChainID string
}

// Pack is a compressed segment of which the archive has at least one object.
type Pack struct {
	segments.Range
	// Name is that of its objects, without their suffixes.
	Name string
	// Headers and Payloads are zero if they are missing.
	Headers, Payloads bucket.Object
}

// Tags changes whenever one of the objects does.
func (p *Pack) Tags() string { return p.Headers.Tag + " " + p.Payloads.Tag }

// hasBothObjects reports whether neither of the objects is missing.
func (p *Pack) hasBothObjects() bool { return p.Headers.Name != "" && p.Payloads.Name != "" }

// Object returns the name of the object that has a part.
func (p *Pack) Object(part segments.Part) string { return segments.Copy{Name: p.Name}.Object(part) }

// Listing describes the objects of an archive at one time.
type Listing struct {
	// Packs are sorted by their names, and so by their first entries.
	Packs []Pack
	// Checkpoints are sorted by their sizes.
	Checkpoints []Published
	// Owner is the epoch that may write. Owners is the number of its claim, or 0 if there is none.
	Owner, Owners uint64
	// Contested is set if that claim is.
	Contested bool
	// Bytes is the size of the packs.
	Bytes int64
}

// Name returns the name of the pack whose last entry has a hash.
func (b Bucket) Name(entries segments.Range, last chain.Hash) string {
	return fmt.Sprintf("%s%v-%x", b.packFolder(), entries, last[:8])
}

func (b Bucket) packFolder() string { return b.ChainID + "/segments/" }

// listTimeout is how long a listing may stall. The bucket's own retries would hide an outage for minutes.
const listTimeout = 20 * time.Second

// Read lists the archive. It ignores objects with other names.
func (b Bucket) Read(ctx context.Context) (*Listing, error) { return b.read(ctx, "", true) }

// ReadPacks is like Read, but skips the checkpoints, which are most of an old archive's objects.
func (b Bucket) ReadPacks(ctx context.Context) (*Listing, error) {
	return b.read(ctx, b.afterCheckpoints(), true)
}

// afterCheckpoints returns a name that sorts after those of all checkpoints.
func (b Bucket) afterCheckpoints() string {
	return b.checkpointName(Published{Size: 9_999_999_999_999_999})
}

// read lists the objects after a name. Unless whole is set, it stops before the packs.
func (b Bucket) read(ctx context.Context, after string, whole bool) (*Listing, error) {
	l := &Listing{}
	packs := map[string]*Pack{}
	ctx, answered, stop := limitSilence(ctx, b.Bucket, listTimeout)
	defer stop()
	for object, err := range b.List(ctx, b.ChainID+"/", after) {
		if err != nil {
			return nil, cmp.Or(context.Cause(ctx), err)
		}
		answered()
		folder, file, _ := strings.Cut(strings.TrimPrefix(object.Name, b.ChainID+"/"), "/")
		base, suffix, _ := strings.Cut(file, ".")
		dash := max(0, strings.LastIndexByte(base, '-'))
		number, _ := strconv.ParseUint(base[:dash], 10, 63)
		entries, isRange := segments.ParseRange(base[:dash])
		switch {
		case folder == "segments" && !whole:
			return l, nil
		case folder == "segments" && isRange:
			l.Bytes += object.Size
			name := strings.TrimSuffix(object.Name, "."+suffix)
			p := cmp.Or(packs[name], &Pack{Range: entries, Name: name})
			switch object.Name {
			case p.Object(segments.Header):
				p.Headers = object
				packs[name] = p
			case p.Object(segments.Envelope):
				p.Payloads = object
				packs[name] = p
			}
		case folder == "checkpoints":
			if p, ok := parsePublished(base); ok && suffix == "txt" {
				l.Checkpoints = append(l.Checkpoints, p)
			}
		case folder == "owners" && number > 0 && number >= l.Owners:
			if epoch, err := strconv.ParseUint(base[dash+1:], 10, 64); err == nil {
				l.Owner = epoch
				l.Owners = number
				l.Contested = "."+suffix == contestedSuffix // it sorts after its claim
			}
		}
	}
	for _, p := range packs {
		l.Packs = append(l.Packs, *p)
	}
	slices.SortFunc(l.Packs, func(a, b Pack) int { return strings.Compare(a.Name, b.Name) })
	return l, nil
}

// With returns a complete pack that has an entry, or nil. l may be nil.
func (l *Listing) With(seq uint64) *Pack { return l.find(seq, (*Pack).hasBothObjects) }

// Begun reports whether the upload of a pack with an entry has begun, but not finished. l may be nil.
func (l *Listing) Begun(seq uint64) bool {
	return l.find(seq, func(p *Pack) bool { return p.Payloads.Name == "" }) != nil
}

func (l *Listing) find(seq uint64, wanted func(*Pack) bool) *Pack {
	if l == nil {
		return nil
	}
	later := sort.Search(len(l.Packs), func(i int) bool { return l.Packs[i].From > seq })
	for i := later - 1; i >= 0 && l.Packs[i].From/segments.Length == seq/segments.Length; i-- {
		if p := &l.Packs[i]; seq < p.To && wanted(p) {
			return p
		}
	}
	return nil
}

func (b Bucket) claimName(number, epoch uint64) string {
	return fmt.Sprintf("%s/owners/%06d-%d", b.ChainID, number, epoch)
}

func (b Bucket) checkpointName(p Published) string {
	return fmt.Sprintf("%s/checkpoints/%v.txt", b.ChainID, p)
}

func publishedAs(size uint64, note []byte) Published {
	hash := sha256.Sum256(note)
	return Published{size, binary.BigEndian.Uint64(hash[:])}
}

// PutCheckpoint stores a signed checkpoint of a size. lockUntil is as for Put.
func (b Bucket) PutCheckpoint(ctx context.Context, size uint64, note []byte, lockUntil time.Time) error {
	return b.Put(ctx, b.checkpointName(publishedAs(size, note)), bytes.NewReader(note), int64(len(note)), lockUntil)
}
