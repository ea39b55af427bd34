package delivered

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"

	"github.com/exonode/exonode/internal/files/diskqueue"
)

// Waiting has the records of resent events that the ledger can't take yet. No limit deletes them. Its folder exists only
// while it has some. It isn't safe for concurrent use.
type Waiting struct {
	dir     string
	damaged func(*diskqueue.CorruptError)
	q       *diskqueue.Queue // nil while there is no folder
}

// OpenWaiting reads a folder, which need not exist. damaged is as in diskqueue.Options.
func OpenWaiting(dir string, damaged func(*diskqueue.CorruptError)) (*Waiting, error) {
	w := &Waiting{dir: dir, damaged: damaged}
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		return w, nil
	}
	return w, w.open()
}

func (w *Waiting) open() (err error) {
	w.q, err = diskqueue.Open(w.dir, diskqueue.Options{MaxBytes: math.MaxInt64, Damaged: w.damaged})
	return err
}

// Len returns the number of records.
func (w *Waiting) Len() int {
	if w.q == nil {
		return 0
	}
	return w.q.Len()
}

// Add returns once records are synced.
func (w *Waiting) Add(records []Record) error {
	if w.q == nil && len(records) > 0 {
		if err := w.open(); err != nil {
			return err
		}
	}
	var items [][]byte
	size := 0
	for i := range records {
		item := appendRecord(nil, &records[i])
		items = append(items, item)
		size += len(item)
		if size < fileBytes && i < len(records)-1 {
			continue
		}
		if _, err := w.q.Append(items...); err != nil {
			return err
		}
		items = nil
		size = 0
	}
	return nil
}

// Take passes each record to settle once, up to n at a time, and removes them when it returns nil. settle may call Add.
func (w *Waiting) Take(n int, settle func([]Record) error) error {
	if w.q == nil {
		return nil
	}
	for left := w.Len(); left > 0; {
		items, err := w.q.Peek(min(n, left))
		if err != nil {
			return err
		}
		var records []Record
		for _, item := range items {
			parsed, unread := parseRecords(item.Data)
			if unread > 0 {
				return fmt.Errorf("item %d in %s is damaged", item.ID, w.dir)
			}
			records = append(records, parsed...)
		}
		if err := settle(records); err != nil {
			return err
		}
		if err := w.q.Ack(items[len(items)-1].ID); err != nil {
			return err
		}
		left -= len(items)
	}
	if w.Len() > 0 {
		return w.q.Shed()
	}
	return errors.Join(w.Close(), os.RemoveAll(w.dir))
}

// Close closes the files. It may be called more than once.
func (w *Waiting) Close() error {
	q := w.q
	w.q = nil
	if q == nil {
		return nil
	}
	return q.Close()
}
