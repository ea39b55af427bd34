package forward

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/exonode/exonode/internal/files/atomicfile"
)

// fileBytes is the size at which a file is complete.
const fileBytes = 64 << 20

// directory appends messages to JSON Lines files named DESTINATION.CHAIN.EPOCH.SEQUENCE.jsonl, after their first
// entry. It reads the end of the newest file before each write, under a lock. So it writes no entry twice, even if
// a deposed leader is still writing.
type directory struct {
	path, name string
	fileBytes  int64
	// busy is full during a write.
	busy chan struct{}
}

func newDirectory(path, name string) *directory {
	return &directory{path: path, name: name, fileBytes: fileBytes, busy: make(chan struct{}, 1)}
}

// send abandons the write if ctx ends. A network file system can hang, and must not hold up a change of leader.
func (d *directory) send(ctx context.Context, batch []message) error {
	select {
	case d.busy <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	done := make(chan error, 1)
	go func() {
		defer func() { <-d.busy }()
		done <- d.write(batch)
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (d *directory) write(batch []message) (err error) {
	// The directory must exist. Creating it would hide a volume that isn't mounted.
	unlock, err := atomicfile.Lock(filepath.Join(d.path, "."+d.name+".lock"))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, unlock()) }()
	prefix := fmt.Sprintf("%s.%.8s.", d.name, batch[0].chain.String())
	for len(batch) > 0 && err == nil {
		var first Position
		var found bool
		if first, found, err = d.newest(prefix); err != nil {
			return err
		}
		if found {
			batch, err = d.extend(prefix, first, batch)
		}
		if len(batch) > 0 && err == nil {
			err = d.create(prefix, batch[0].position())
		}
	}
	return err
}

func (m *message) position() Position { return Position{Epoch: m.epoch, Next: m.sequence} }

func (d *directory) file(prefix string, first Position) string {
	return filepath.Join(d.path, fmt.Sprintf("%s%d.%012d.jsonl", prefix, first.Epoch, first.Next))
}

// newest returns the position at which the newest file starts.
func (d *directory) newest(prefix string) (first Position, found bool, _ error) {
	files, err := os.ReadDir(d.path)
	for _, f := range files {
		var p Position
		_, _ = fmt.Sscanf(strings.TrimPrefix(f.Name(), prefix), "%d.%d", &p.Epoch, &p.Next) // the name is compared next
		if filepath.Base(d.file(prefix, p)) == f.Name() && p.compare(first) >= 0 {
			first = p
			found = true
		}
	}
	return first, found, err
}

func (d *directory) create(prefix string, first Position) error {
	f, err := os.OpenFile(d.file(prefix, first), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o640)
	if err != nil {
		return err
	}
	return errors.Join(f.Close(), atomicfile.SyncDir(d.path))
}

// extend appends the messages that the newest file lacks, and returns those that need a new file.
func (d *directory) extend(prefix string, first Position, batch []message) (rest []message, err error) {
	f, err := os.OpenFile(d.file(prefix, first), os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	last, torn, end, err := lastLine(f)
	if err != nil {
		return nil, err
	}
	next := first
	if end > 0 {
		if _, err := fmt.Fscanf(bytes.NewReader(last), `{"sequence":%d,`, &next.Next); err != nil {
			return nil, fmt.Errorf("the last line of %s is not an entry: remove the line, or move the file away", f.Name())
		}
		next.Next++
	}
	rest = slices.DeleteFunc(slices.Clone(batch), func(m message) bool { return m.position().compare(next) < 0 })
	if len(rest) == 0 {
		return nil, f.Sync() // the writer of these lines may have crashed before its sync
	}
	var lines []byte
	for len(rest) > 0 && rest[0].epoch == first.Epoch && end+int64(len(lines)) < d.fileBytes {
		lines = append(append(lines, rest[0].json...), '\n')
		rest = rest[1:]
	}
	// Complete a line that a crash tore, if possible: collectors read a file again if it shrinks.
	if !bytes.HasPrefix(lines, torn) {
		if err := f.Truncate(end); err != nil {
			return nil, err
		}
	}
	if _, err := f.WriteAt(lines, end); err != nil {
		return nil, err
	}
	return rest, f.Sync()
}

// lastLine returns a file's last complete line, the bytes after it, and the offset of those.
func lastLine(f *os.File) (last, torn []byte, end int64, _ error) {
	info, err := f.Stat()
	if err != nil {
		return nil, nil, 0, err
	}
	for n := int64(8 << 10); ; n *= 4 {
		from := max(info.Size()-n, 0)
		tail := make([]byte, info.Size()-from)
		if _, err := f.ReadAt(tail, from); err != nil {
			return nil, nil, 0, err
		}
		stop := bytes.LastIndexByte(tail, '\n') + 1
		if start := bytes.LastIndexByte(tail[:max(stop-1, 0)], '\n') + 1; start > 0 || from == 0 {
			return tail[start:stop], tail[stop:], from + int64(stop), nil
		}
	}
}
