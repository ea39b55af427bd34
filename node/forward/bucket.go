package forward

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/klauspost/compress/gzip"

	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/internal/text/period"
)

const (
	// An object ends with the entry that exceeds objectBytes, before compression.
	objectBytes = 16 << 20
	// objectWindow is the maximum number of entries that one object is selected from.
	objectWindow  = 1_000_000
	objectSuffix  = ".jsonl.gz"
	defaultMaxAge = "5m"
)

func (d *Destination) toBucket(s *settings) error {
	store, err := bucket.OpenS3(s.values["bucket"])
	if err != nil {
		return fmt.Errorf("bucket: %w", err)
	}
	if s.values["batch"] != "" {
		return errors.New("a bucket has no setting batch: use max-age")
	}
	if d.maxAge, err = period.Duration(cmp.Or(s.values["max-age"], defaultMaxAge)); err != nil || d.maxAge < time.Second || d.maxAge > 24*time.Hour {
		return errors.New("max-age: want a duration from 1s to 24h, such as 5m")
	}
	d.Target = store.String()
	d.sink = &objects{store: store, name: d.Name}
	d.format.strict = true
	return nil
}

// objectLimits are those of a batch for a bucket, which becomes one object.
var objectLimits = limits{count: math.MaxInt, bytes: objectBytes, together: func(a, b *message) bool {
	return a.epoch == b.epoch && a.day() == b.day()
}}

func (m *message) day() int64 { return m.time / int64(24*time.Hour) }

// objects writes each batch as an object named dt=DATE/DESTINATION.CHAIN.EPOCH.SEQUENCE.jsonl.gz, after its first
// entry. It leaves out the entries that the day's newest object already covers, and never replaces an object.
// Two leaders that find the same newest object choose the same name, so only one of them succeeds. That way, no
// entry is written twice, even if a deposed leader's request arrives late.
type objects struct {
	store *bucket.S3
	name  string
	// known is an object whose last entry has the sequence last. That saves reading it.
	known string
	last  uint64
}

func (o *objects) send(ctx context.Context, batch []message) error {
	first := &batch[0]
	prefix := fmt.Sprintf("dt=%s/%s.%.8s.%d.", time.Unix(0, first.time).UTC().Format(time.DateOnly), o.name, first.chain.String(), first.epoch)
	for taken := ""; ; {
		next, err := o.next(ctx, prefix)
		if err != nil {
			return err
		}
		i := slices.IndexFunc(batch, func(m message) bool { return m.sequence >= next })
		if i < 0 {
			return nil
		}
		name := objectName(prefix, batch[i].sequence)
		if name == taken {
			return fmt.Errorf("%s exists, but the server doesn't list it yet", o.store.Locate(name))
		}
		content, err := compress(batch[i:])
		if err == nil {
			err = o.store.Create(ctx, name, content, int64(content.Len()))
		}
		if err == nil {
			o.known = name
			o.last = batch[len(batch)-1].sequence
		}
		if !errors.Is(err, fs.ErrExist) {
			return err
		}
		taken = name // by another leader, or by an earlier attempt, and perhaps with fewer entries
	}
}

func objectName(prefix string, first uint64) string {
	return fmt.Sprintf("%s%012d%s", prefix, first, objectSuffix)
}

// next returns the sequence after the last entry in the objects with a prefix, or 0 if there are none.
func (o *objects) next(ctx context.Context, prefix string) (uint64, error) {
	newest := ""
	for object, err := range o.store.List(ctx, prefix, "") {
		if err != nil {
			return 0, err
		}
		var first uint64
		_, _ = fmt.Sscanf(strings.TrimPrefix(object.Name, prefix), "%d", &first) // the name is compared next
		if object.Name == objectName(prefix, first) {
			newest = max(newest, object.Name)
		}
	}
	if newest == "" {
		return 0, nil
	}
	if newest != o.known {
		r, err := o.store.Get(ctx, newest, 0, -1)
		if err != nil {
			return 0, err
		}
		defer r.Close()
		last, err := lastSequence(r)
		if err != nil {
			return 0, fmt.Errorf("find the last entry in %s: %w; if the object is damaged, move it away", o.store.Locate(newest), err)
		}
		o.known = newest
		o.last = last
	}
	return o.last + 1, nil
}

func compress(batch []message) (*bytes.Buffer, error) {
	var content bytes.Buffer
	w := gzip.NewWriter(&content)
	for i := range batch {
		_, _ = w.Write(batch[i].json) // Close returns the first error
		_, _ = w.Write([]byte{'\n'})
	}
	return &content, w.Close()
}

// lastSequence reads an object, and returns the sequence of its last entry.
func lastSequence(object io.Reader) (sequence uint64, _ error) {
	r, err := gzip.NewReader(object)
	if err != nil {
		return 0, err
	}
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, 4*objectBytes)
	var start []byte
	for lines.Scan() {
		start = append(start[:0], lines.Bytes()[:min(len(lines.Bytes()), 64)]...)
	}
	if err := lines.Err(); err != nil {
		return 0, err
	}
	if _, err := fmt.Sscanf(string(start), `{"sequence":%d,`, &sequence); err != nil {
		return 0, errors.New("its last line is not an entry")
	}
	return sequence, nil
}
