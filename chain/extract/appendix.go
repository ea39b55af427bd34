package extract

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
)

// maxRepeats limits the breaks, the steps, and the shares.
const maxRepeats = 10_000

// These are how the lines of an appendix begin.
const (
	genesisStart = `{"genesis":`
	breakStart   = `{"break":`
	stepStart    = `{"step":`
	shareStart   = `{"expiry":`
)

// maxRepeatedBytes limits the lines of one sort, which stay in memory. It is enough for a thousand steps with ML-DSA.
const maxRepeatedBytes = 64 << 20

// Appendix has the lines between the entries and the last line. Only an extract with Info.WithSteps has any.
type Appendix struct {
	// Genesis proves when the log began. It may be nil.
	Genesis *Genesis
	// Claims describe the log's breaks, oldest first. A Reader checks only their form.
	Claims []BreakClaim
	// Steps are the changes of the log's keys. A Reader doesn't look into them.
	Steps []string
	// Shares prove expiry. They need Info.ProvesExpiry. A Reader doesn't look into them.
	Shares []Share
}

// Genesis is the header of entry 0, with its inclusion proof.
type Genesis struct {
	Header []byte `json:"genesis"`
	Proof  Hashes `json:"proof,omitempty"`
}

type breakLine struct {
	Break BreakClaim `json:"break"`
}

type stepLine struct {
	Step string `json:"step"`
}

// beginsAppendix reports whether a line is meant as one of the appendix.
func beginsAppendix(line []byte) bool {
	return slices.ContainsFunc([]string{genesisStart, breakStart, stepStart, shareStart}, func(start string) bool {
		return bytes.HasPrefix(line, []byte(start))
	})
}

// readAppendix takes the first line after the entries. It returns the appendix, and the line that follows it.
func (r *Reader) readAppendix(line []byte) (a Appendix, last []byte, _ error) {
	geneses, line, err := readLines[Genesis](r, line, genesisStart, 1)
	if err != nil {
		return a, nil, err
	}
	if len(geneses) > 0 {
		a.Genesis = &geneses[0]
	}
	breaks, line, err := readLines[breakLine](r, line, breakStart, maxRepeats)
	if err != nil {
		return a, nil, err
	}
	for _, l := range breaks {
		a.Claims = append(a.Claims, l.Break)
	}
	steps, line, err := readLines[stepLine](r, line, stepStart, maxRepeats)
	if err != nil {
		return a, nil, err
	}
	for _, l := range steps {
		a.Steps = append(a.Steps, l.Step)
	}
	if r.ProvesExpiry {
		if a.Shares, line, err = readLines[Share](r, line, shareStart, maxRepeats); err != nil {
			return a, nil, err
		}
	}
	if !bytes.HasPrefix(line, []byte(lastStart)) {
		return a, nil, fmt.Errorf("%w: line %d is out of order", ErrFormat, r.lines.number)
	}
	return a, line, nil
}

// readLines decodes the lines with one start, from the current line on. It also returns the line that follows them.
func readLines[T any](r *Reader, line []byte, start string, limit int) (list []T, next []byte, err error) {
	size := 0
	for bytes.HasPrefix(line, []byte(start)) {
		size += len(line)
		if size > maxRepeatedBytes {
			return nil, nil, fmt.Errorf("%w: the lines of one sort up to line %d have more than %d bytes", ErrFormat, r.lines.number, maxRepeatedBytes)
		}
		if len(list) == limit {
			return nil, nil, fmt.Errorf("%w: line %d is one too many of its sort, whose limit is %d", ErrFormat, r.lines.number, limit)
		}
		var l T
		if err := r.decode(line, &l); err != nil {
			return nil, nil, err
		}
		if c, ok := any(&l).(*breakLine); ok && !c.Break.wellFormed() {
			return nil, nil, fmt.Errorf("%w: line %d describes a break as no exporter does", ErrFormat, r.lines.number)
		}
		list = append(list, l)
		if line, err = r.line(); err != nil {
			return nil, nil, err
		}
	}
	return list, line, nil
}

// verify returns the header, if it is the first one under a checkpoint.
func (g *Genesis) verify(id chain.ID, c *checkpoint.Checkpoint) (*chain.Header, error) {
	h, err := chain.DecodeHeader(g.Header)
	if err != nil || h.Sequence != 0 || h.ChainID != id {
		return nil, fmt.Errorf("%w: its genesis is not the header of this chain's entry 0", ErrEntry)
	}
	if err := chain.VerifyInclusion(chain.LeafHash(g.Header), 0, c.Size, c.Root, g.Proof); err != nil {
		return nil, fmt.Errorf("its genesis: %w", err)
	}
	return &h, nil
}

func (w *Writer) writeAppendix() error {
	var lines []any
	if w.Genesis != nil {
		lines = append(lines, w.Genesis)
	}
	for _, claim := range w.Claims {
		lines = append(lines, breakLine{claim})
	}
	for _, step := range w.Steps {
		lines = append(lines, stepLine{step})
	}
	for _, share := range w.Shares {
		lines = append(lines, share)
	}
	switch {
	case len(lines) > 0 && !w.withSteps:
		return errors.New("extract: this format has no appendix")
	case max(len(w.Claims), len(w.Steps), len(w.Shares)) > maxRepeats:
		return fmt.Errorf("extract: there are %d breaks, %d steps and %d shares, but the format allows only %d of each",
			len(w.Claims), len(w.Steps), len(w.Shares), maxRepeats)
	}
	for _, line := range lines {
		if err := w.line(line); err != nil {
			return err
		}
	}
	return nil
}
