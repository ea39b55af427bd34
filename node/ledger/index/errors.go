package index

import (
	"fmt"
)

// Damage describes stored bytes that are wrong. Its fields mean the same as those of ledger.CorruptError.
type Damage struct {
	Part        string
	Sequence    uint64
	HasSequence bool
	Found       string
	Err         error
}

// corruptAt returns the store's error for damage at an entry.
func (x *Index) corruptAt(part string, seq uint64, cause error, format string, args ...any) error {
	return x.store.Corrupt(Damage{Part: part, Sequence: seq, HasSequence: true, Found: fmt.Sprintf(format, args...), Err: cause})
}

// corrupt is like corruptAt, but names no entry.
func (x *Index) corrupt(part string, cause error, format string, args ...any) error {
	return x.store.Corrupt(Damage{Part: part, Found: fmt.Sprintf(format, args...), Err: cause})
}

// wrap adds the operation to an error that leaves the package. err may be nil.
func wrap(op string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", op, err)
}
