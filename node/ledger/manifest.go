package ledger

import (
	"encoding/binary"
	"errors"
	"io"
	"os"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/record"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/wal"
)

// Pebble's MANIFEST lists the tables, and names the oldest log whose batches aren't in them yet. Pebble
// takes a damaged record for the file's end, and replays the logs that it finds. If a record or a log is
// lost, the database can therefore have a hole: it has the newest rows, but lacks older ones.
//
// One rule excludes every hole: the logs must continue from the tables, and from each other, without a
// gap in Pebble's sequence numbers. The database is then a prefix of its batches, as after a crash.
// Pebble itself checks that each listed table exists and has the right size.

// manifest is what the readable records of a MANIFEST say about the logs.
type manifest struct {
	path string
	// torn is set if the file continues after its last readable record.
	torn bool
	// oldestLog is the first log to replay. Pebble keeps older logs for some time, but never reads them.
	oldestLog wal.NumWAL
	// atOpen is set if Pebble may have chosen oldestLog while it opened the database. It then uses a
	// number that no file gets. In all other cases, that log exists.
	atOpen bool
	// nextBatch is the sequence number that was next when oldestLog was chosen. The first log begins
	// there or earlier. With atOpen, it begins exactly there, since no batch is written at that time.
	nextBatch uint64
}

const (
	// firstManifest is the MANIFEST of a new database. Pebble begins another one each time it opens it.
	firstManifest = "MANIFEST-000001"
	// firstBatch is the first sequence number of a new database.
	firstBatch = 10
)

// checkFiles returns an error if Pebble would open the database in dir with a hole, or as a new one. It
// changes nothing.
func checkFiles(fs vfs.FS, dir string) (logEnd, error) {
	desc, err := pebble.Peek(dir, fs)
	if err != nil {
		return logEnd{}, err
	}
	if !desc.Exists || desc.FormatMajorVersion == pebble.FormatDefault {
		return logEnd{}, damaged(dir, corrupt("database", nil, "a marker file is missing"))
	}
	if err := checkOptions(fs, dir, desc.OptionsFilename); err != nil {
		return logEnd{}, err
	}
	m, err := readManifest(fs, desc.ManifestFilename)
	if err != nil {
		return logEnd{}, err
	}
	return readLogs(fs, dir, m)
}

// checkOptions returns an error if Pebble would refuse its OPTIONS file. It takes nothing from that file.
func checkOptions(fs vfs.FS, dir, path string) error {
	if path == "" {
		return nil
	}
	text, err := readWhole(fs, path)
	if err != nil {
		return err
	}
	var opts pebble.Options
	opts.EnsureDefaults()
	if opts.CheckCompatibility(dir, string(text)) != nil {
		return damaged(path, corrupt("database", nil, "its options cannot be read"))
	}
	return nil
}

func readManifest(fs vfs.FS, path string) (_ *manifest, err error) {
	f, err := fs.Open(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil, damaged(path, corrupt("database", nil, "its manifest is missing"))
	}
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	m := &manifest{path: path, atOpen: true}
	first := fs.PathBase(path) == firstManifest
	records := 0
	flushes := 0
	for edits := record.NewReader(f, 0); ; records++ {
		r, err := edits.Next()
		var b []byte
		if err == nil {
			b, err = io.ReadAll(r)
		}
		m.torn = record.IsInvalidRecord(err)
		if m.torn || errors.Is(err, io.EOF) {
			break // Pebble takes both for the end
		}
		if err != nil {
			return nil, err
		}
		oldest, last := decodeEdit(b)
		if oldest != 0 {
			if records > 0 {
				flushes++
			}
			m.oldestLog = oldest
			m.atOpen = !first && flushes <= 1
			m.nextBatch = 0
		}
		if m.nextBatch == 0 && last != 0 {
			m.nextBatch = last + 1
		}
	}
	// The first record repeats the previous MANIFEST. Pebble syncs a second one before it uses the file.
	if records == 0 || records == 1 && !first {
		return nil, damaged(path, corrupt("database", nil, "its manifest ends after %d records", records))
	}
	if m.oldestLog == 0 || m.nextBatch == 0 {
		m.nextBatch = firstBatch
	}
	return m, nil
}

// gap returns the error for missing batches. It blames path, unless the MANIFEST is the likelier cause.
func (m *manifest) gap(path, format string, args ...any) error {
	if m.torn {
		return damaged(m.path, corrupt("database", nil, "a record of its manifest cannot be read, and "+format, args...))
	}
	return damaged(path, corrupt("database", nil, format, args...))
}

// These are the first fields of a version edit, as the records of a MANIFEST are called. Each field
// consists of a tag and a value, and may be missing. The comparer comes first, and the others are uvarints.
const (
	editComparer = 1 // string
	editMinLog   = 2
	editNextFile = 3
	editLastSeq  = 4
	editPrevLog  = 9
)

// decodeEdit returns the oldest log needed and the last sequence number assigned. Each is 0 if the
// version edit doesn't contain it.
func decodeEdit(edit []byte) (oldest wal.NumWAL, last uint64) {
	for {
		var tag, value uint64
		tag, edit = uvarint(edit)
		value, edit = uvarint(edit)
		switch tag {
		case editComparer:
			edit = edit[min(value, uint64(len(edit))):]
		case editMinLog:
			oldest = wal.NumWAL(value)
		case editLastSeq:
			last = value
		case editNextFile, editPrevLog:
		default:
			return oldest, last
		}
	}
}

// uvarint reads a number from the front of b, and returns the rest. It returns 0 if there is none.
func uvarint(b []byte) (uint64, []byte) {
	v, n := binary.Uvarint(b)
	if n <= 0 {
		return 0, nil
	}
	return v, b[n:]
}
