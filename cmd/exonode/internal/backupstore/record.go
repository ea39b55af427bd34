package backupstore

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/exonode/exonode/chain/backup"
	"github.com/exonode/exonode/internal/bucket"
)

// Headers and indexes are records of three lines: the format, a JSON object, and the SHA-256 of the first two lines.
const (
	recordFormat = "exonode-series/1\n"
	maxRecord    = 1 << 20
)

func digestLine(text []byte) []byte { return fmt.Appendf(nil, "%x\n", sha256.Sum256(text)) }

// createRecord never replaces a record.
func createRecord(ctx context.Context, store bucket.Store, name string, v any) error {
	text, err := encodeRecord(name, v)
	if err != nil {
		return err
	}
	return store.Create(ctx, name, bytes.NewReader(text), int64(len(text)))
}

func encodeRecord(name string, v any) ([]byte, error) {
	object, err := json.Marshal(v)
	if err != nil {
		return nil, fmt.Errorf("encode %s: %w", name, err)
	}
	text := fmt.Appendf(nil, "%s%s\n", recordFormat, object)
	return append(text, digestLine(text)...), nil
}

func readRecord(ctx context.Context, store bucket.Store, name string, v any) error {
	r, err := store.Read(ctx, name)
	if err != nil {
		return blame(name, err)
	}
	defer r.Close()
	text, err := io.ReadAll(io.LimitReader(r, maxRecord))
	if err != nil {
		return blame(name, err)
	}
	if err := decodeRecord(text, v); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

func decodeRecord(text []byte, v any) error {
	end := max(0, len(text)-len(digestLine(nil)))
	if !bytes.Equal(text[end:], digestLine(text[:end])) {
		return fmt.Errorf("%w: the file doesn't match its digest", backup.ErrDamaged)
	}
	object, known := bytes.CutPrefix(text[:end], []byte(recordFormat))
	if !known {
		return unreadable{errors.New("a newer version of exonode has written it")}
	}
	return json.Unmarshal(object, v)
}
