package verifier

import (
	"fmt"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/files/outfile"
)

// Scratch is for chain.VerifyOptions.Scratch. Its errors, and those of the file, wrap ErrTemporary.
func Scratch() (chain.Scratch, error) {
	file, err := outfile.Scratch("")
	if err != nil {
		return nil, temporary(err)
	}
	return scratch{file}, nil
}

type scratch struct{ chain.Scratch }

func (s scratch) WriteAt(p []byte, offset int64) (int, error) {
	n, err := s.Scratch.WriteAt(p, offset)
	return n, temporary(err)
}

func (s scratch) ReadAt(p []byte, offset int64) (int, error) {
	n, err := s.Scratch.ReadAt(p, offset)
	return n, temporary(err)
}

func temporary(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", ErrTemporary, err)
}
