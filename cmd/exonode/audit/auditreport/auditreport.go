// Package auditreport writes an auditor's report about a period of a chain: what changed, who allowed
// it, and how anyone can check that nothing is missing.
//
// A report is a pure function of the chain, a checkpoint and [Parameters]: the same input gives the
// same bytes. To verify a report, compute it again with a [Comparison] as the output. Governance is
// never interpreted here: package fsm folds the entries, as it does for every verification.
package auditreport

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"strings"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/export"
)

// MaxSample is the largest number of samples of each list.
const MaxSample = 1000

// Parameters are what a report depends on besides the chain and its checkpoint.
type Parameters struct {
	// Format is Format5 or FormatPeriod3 for a new report. All that is said of FormatPeriod holds for its later versions too.
	Format string `json:"format"`
	// From (inclusive) and To (exclusive) are the period, by the chain's time.
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
	// Sample is how many entries to draw from each list, in an order that follows from Word.
	Sample int    `json:"sample,omitempty"`
	Word   string `json:"word,omitempty"`
	// Covered is how many entries the input's checkpoint covers; 0 if there is none. Write sets it.
	Covered uint64 `json:"checkpoint_entries,omitempty"`
	// Payloads is PayloadsPeriod or PayloadsNone for FormatPeriod, and otherwise "".
	Payloads string `json:"payloads,omitempty"`
}

// Input is the complete input of a report.
type Input struct {
	Parameters
	// Open opens the chain, from entry 0 on. It is called once for each pass.
	Open func() (*export.Reader, io.Closer, error)
	// Dir replaces Open for FormatPeriod. It has EntriesFile and PermitsFile.
	Dir fs.FS
	// Checkpoint is a checkpoint of the chain, to which receipts refer. Without one, there are no receipts. FormatPeriod needs one.
	Checkpoint *checkpoint.Note
	// Progress may be nil. It starts again with each pass.
	Progress func(chain.Progress)
}

// Output receives the files of a report. Names contain slashes. Several files are open at a time.
type Output interface {
	Create(name string) (io.WriteCloser, error)
}

// Errors that tell the caller what to change.
var (
	// ErrParameters: the parameters are invalid.
	ErrParameters = errors.New("invalid parameters")
	// ErrEmpty: the chain has no entry in the period.
	ErrEmpty = errors.New("the period has no entries")
	// ErrPartial: the export doesn't begin with entry 0, so the rules in force are unknown.
	ErrPartial = errors.New("the export does not begin with entry 0")
	// ErrCheckpoint: the checkpoint isn't one of this chain.
	ErrCheckpoint = errors.New("the checkpoint does not belong to this chain")
)

// Check returns an error that wraps ErrParameters if p is invalid.
func (p *Parameters) Check() error {
	problem := ""
	f := formats[p.Format]
	switch {
	case f == nil:
		problem = fmt.Sprintf("the report has format %.40q, this version writes %s", p.Format, FormatPeriod3)
	case !p.payloadsFitFormat():
		problem = fmt.Sprintf("payloads is %.40q, want %s or %s, with the format %s", p.Payloads, PayloadsPeriod, PayloadsNone, FormatPeriod3)
	case !p.From.Before(p.To):
		problem = fmt.Sprintf("the period ends at %s, which is not after its start, %s; the end is exclusive, so a day ends at the next date", instant(p.To), instant(p.From))
	case p.Sample < 0 || p.Sample > MaxSample:
		problem = fmt.Sprintf("%d samples, want 0 to %d", p.Sample, MaxSample)
	case p.Sample > 0 && (p.Word == "" || len(p.Word) > 100 || p.Word != f.line(p.Word) || strings.Contains(p.Word, "'")):
		problem = "samples need a word that the auditor names: 1 to 100 printable characters without an apostrophe"
	case p.Sample == 0 && p.Word != "":
		problem = "a word without samples"
	default:
		return nil
	}
	return fmt.Errorf("%w: %s", ErrParameters, problem)
}

// hasPart reports whether the report has a part of the chain in place of a copy.
func (p *Parameters) hasPart() bool {
	f := formats[p.Format]
	return f != nil && f.part
}

func (p *Parameters) payloadsFitFormat() bool {
	if p.hasPart() {
		return p.Payloads == PayloadsPeriod || p.Payloads == PayloadsNone
	}
	return p.Payloads == ""
}

// Write verifies the chain as `exonode verify` does, and writes the report. If an entry is bad, the error
// is a [*chain.BadEntryError] for the first one. After any error, the output is incomplete.
//
// A chain with more than a million entries needs 24 bytes per entry in the temporary directory.
func Write(ctx context.Context, in Input, out Output) (*Report, error) {
	if err := in.Check(); err != nil {
		return nil, err
	}
	in.From = in.From.UTC()
	in.To = in.To.UTC()
	in.Covered = 0
	if in.Checkpoint != nil {
		in.Covered = in.Checkpoint.Checkpoint.Size
	} else if in.hasPart() {
		return nil, Damaged(ParametersFile, "it names no checkpoint")
	}
	p, err := findPeriod(ctx, &in)
	if err != nil {
		return nil, err
	}
	c, err := newCollector(&in, p, out)
	if err != nil {
		return nil, err
	}
	if err = in.save(out); err == nil {
		err = c.collect(ctx)
	}
	if err := errors.Join(err, c.lists.close()); err != nil {
		return nil, err
	}
	proofs, err := c.prove(ctx)
	if err != nil {
		return nil, err
	}
	r, err := c.summary(proofs)
	if err != nil {
		return nil, err
	}
	if err := c.writeSamples(r, proofs, out); err != nil {
		return nil, err
	}
	return r, c.format.write(r, out)
}

// The files from which a report can be computed again. The caller saves the chain.
const (
	ParametersFile = "verify/parameters.json"
	CheckpointFile = "verify/checkpoint.txt"
	ChainFile      = "verify/chain.bin"
	// EntriesFile and PermitsFile replace ChainFile in FormatPeriod.
	EntriesFile = "verify/entries.jsonl"
	PermitsFile = "verify/permits.txt"
)

// save saves the input, except the chain.
func (in *Input) save(out Output) error {
	b, err := json.Marshal(in.Parameters)
	if err != nil {
		return err
	}
	if err := writeFile(out, ParametersFile, append(b, '\n')); err != nil || in.Checkpoint == nil {
		return err
	}
	return writeFile(out, CheckpointFile, in.Checkpoint.Bytes())
}

// records yields a source's first entries for a pass that verifies nothing, and reports the progress.
func (in *Input) records(ctx context.Context, r chain.Source, to uint64) iter.Seq2[chain.Record, error] {
	return func(yield func(chain.Record, error) bool) {
		p := chain.Progress{Total: to}
		if in.hasPart() { // it has only some of them
			p.Total = 0
		}
		r.Records(ctx, 0, to)(func(rec chain.Record, err error) bool {
			if in.Progress != nil && p.Done%chain.TileWidth == 0 {
				in.Progress(p)
			}
			p.Done++
			return yield(rec, err)
		})
	}
}

// read makes one pass over the chain.
func (in *Input) read(do func(chain.Source) error) error {
	if in.hasPart() {
		part, files, err := in.OpenPart()
		if err != nil {
			return err
		}
		err = do(part)
		return errors.Join(inPart(err), files.Close())
	}
	r, file, err := in.Open()
	if err != nil {
		return err
	}
	if r.Info().From > 0 {
		err = fmt.Errorf("%w, but with entry %d", ErrPartial, r.Info().From)
	} else {
		err = do(r)
	}
	return errors.Join(err, file.Close())
}
