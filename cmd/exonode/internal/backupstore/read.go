package backupstore

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"iter"
	"sync"

	"filippo.io/age"

	"github.com/exonode/exonode/chain/backup"
	"github.com/exonode/exonode/internal/bucket"
)

// digester counts and hashes what is read through it.
type digester struct {
	r     io.Reader
	hash  hash.Hash
	bytes int64
}

func (d *digester) Read(p []byte) (int, error) {
	n, err := d.r.Read(p)
	d.hash.Write(p[:n])
	d.bytes += int64(n)
	return n, err
}

// read passes a part's stored bytes to use, and then compares their digest. Damage explains any error of use, so it comes first.
func (part *index) read(ctx context.Context, store bucket.Store, use func(io.Reader) error) error {
	r, err := store.Read(ctx, part.File)
	if err != nil {
		return blame(part.File, err)
	}
	defer r.Close()
	stored := &digester{r: io.LimitReader(r, part.Bytes+1), hash: sha256.New()}
	failure := use(stored)
	if err := ctx.Err(); err != nil {
		return err
	}
	if _, err := io.Copy(io.Discard, stored); err != nil {
		return blame(part.File, err)
	}
	if hex.EncodeToString(stored.hash.Sum(nil)) != part.SHA256 {
		return fmt.Errorf("%w: %s doesn't match the digest in its index", backup.ErrDamaged, part.File)
	}
	return failure
}

func (part *index) check(ctx context.Context, store bucket.Store) error {
	return part.read(ctx, store, func(io.Reader) error { return nil })
}

// A series has many small parts, so a reader fetches up to partsAhead at once, if they have at most smallPart bytes.
const partsAhead, smallPart = 32, 1 << 20

// fetched is a part's index, with its checked bytes if it is small.
type fetched struct {
	index
	stored []byte
}

func (s *Series) fetch(ctx context.Context, store bucket.Store, number uint64) (f fetched, err error) {
	err = readRecord(ctx, store, s.indexName(number), &f.index)
	if err != nil || f.Bytes > smallPart {
		return f, err
	}
	err = f.read(ctx, store, func(r io.Reader) (err error) {
		f.stored, err = io.ReadAll(r)
		return err
	})
	return f, err
}

// all yields the parts in order.
func (s *Series) all(ctx context.Context, store bucket.Store) iter.Seq2[fetched, error] {
	return func(yield func(fetched, error) bool) {
		var running sync.WaitGroup
		defer running.Wait()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		var results [partsAhead]func() (fetched, error)
		started := uint64(0)
		for number := range s.parts {
			for ; started < min(s.parts, number+partsAhead); started++ {
				ahead := started
				done := make(chan struct{})
				var part fetched
				var err error
				running.Go(func() {
					defer close(done)
					part, err = s.fetch(ctx, store, ahead)
				})
				results[ahead%partsAhead] = func() (fetched, error) {
					<-done
					return part, err
				}
			}
			if !yield(results[number%partsAhead]()) {
				return
			}
		}
	}
}

// each passes the stored bytes of each part to use. An error about damage says up to when the series is intact.
func (s *Series) each(ctx context.Context, store bucket.Store, use func(io.Reader) error) error {
	var intact index
	for part, err := range s.all(ctx, store) {
		switch {
		case err != nil:
		case part.stored != nil:
			err = use(bytes.NewReader(part.stored))
		default:
			err = part.read(ctx, store, use)
		}
		if isDamage(err) && intact.File != "" {
			return intact.precedes(err)
		}
		if isDamage(err) {
			return fmt.Errorf("%w; to restore another series, name its folder", err)
		}
		if err != nil {
			return err
		}
		intact = part.index
	}
	return nil
}

// File returns all parts in a row, decrypted and decompressed. Its memory doesn't grow with their number.
func (s *Series) File(ctx context.Context, store bucket.Store, identities []age.Identity) backup.File {
	return backup.File{Name: "series " + s.ID, Open: func() (io.ReadCloser, error) {
		ctx, cancel := context.WithCancel(ctx)
		r, w := io.Pipe()
		go func() {
			err := s.unpack(ctx, store, identities, w)
			if errors.Is(err, backup.ErrDamaged) {
				err = fmt.Errorf("%w; if `backup follow` still writes this series, move that file away and restart the writer, which then begins a new one", err)
			}
			w.CloseWithError(err)
		}()
		return unpacked{r, cancel}, nil
	}}
}

type unpacked struct {
	*io.PipeReader
	cancel func()
}

func (u unpacked) Close() error {
	u.cancel()
	return u.PipeReader.Close()
}

func (s *Series) unpack(ctx context.Context, store bucket.Store, identities []age.Identity, w io.Writer) error {
	if len(s.Keys) > 0 && len(identities) == 0 {
		return ErrKey
	}
	decoder, err := newDecoder(nil)
	if err != nil {
		return err
	}
	defer decoder.Close()
	return s.each(ctx, store, func(r io.Reader) (err error) {
		if len(s.Keys) > 0 {
			r, err = age.Decrypt(r, identities...)
		}
		if _, wrongKey := errors.AsType[*age.NoIdentityMatchError](err); wrongKey {
			return fmt.Errorf("%w to another key", ErrKey)
		}
		if err != nil {
			return err
		}
		if err := decoder.Reset(r); err != nil {
			return err
		}
		_, err = decoder.WriteTo(w)
		return err
	})
}
