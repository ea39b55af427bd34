package audit

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"path/filepath"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/cmd/exonode/audit/auditreport"
	"github.com/exonode/exonode/cmd/exonode/audit/period"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/cmd/exonode/internal/livechain"
	"github.com/exonode/exonode/fsm/verifier"
	"github.com/exonode/exonode/internal/files/outfile"
)

// erasureWait is how long a report waits for the erasures that touch its period.
const erasureWait = 10 * time.Minute

// savePeriod saves the entries of a report that has a part of the chain, and sets the input's checkpoint.
func savePeriod(ctx context.Context, a *cli.App, r *reporting, dir string, in *auditreport.Input) error {
	if other, ok := r.otherReport(); ok {
		return copyPeriod(ctx, other, dir, in)
	}
	waiting, cancel := context.WithTimeout(ctx, erasureWait)
	defer cancel()
	for tries := 1; ; tries++ {
		s, note, err := r.open(ctx, a)
		if err != nil {
			return reportFailed(err)
		}
		err = readPeriod(ctx, &a.Printer, s, note, dir, in)
		entry, erased := errors.AsType[period.ErasedError](err)
		node, live := s.Source.(livechain.Source)
		retry := false
		if erased && live {
			failed := period.Await(waiting, node.Reader, uint64(entry), func(erasure uint64) {
				a.Note("erasure %d is deleting payloads of the period: waiting up to %.0f minutes for its end", erasure, erasureWait.Minutes())
				tries = 0 // only attempts that no erasure explains count
			})
			err = errors.Join(err, failed)
			retry = failed == nil && tries < 3
		}
		s.Close()
		if !erased {
			return reportFailed(err)
		}
		if !retry {
			return cli.Failf(cli.CodeStale, "if an erasure is under way, wait for its end; with --checkpoint, pass a newer one", "%w", err)
		}
	}
}

func readPeriod(ctx context.Context, pr *cli.Printer, s *cli.Target, note *checkpoint.Note, dir string, in *auditreport.Input) error {
	in.Checkpoint = note
	if note.Checkpoint.Size > s.Source.Size() {
		return fmt.Errorf("%w: it covers %d entries, the chain has %d", auditreport.ErrCheckpoint, note.Checkpoint.Size, s.Source.Size())
	}
	bar := pr.LongProgress("reading the period from "+s.Name, 0)
	defer bar.Done()
	count := bar.Counter()
	src, done, err := indexed(ctx, s, count)
	if err != nil {
		return err
	}
	defer done()
	scan := src.Scan
	src.Scan = func(ctx context.Context, f chain.Filter, from, to uint64, page int) iter.Seq2[chain.Record, error] {
		return withCount(scan(ctx, f, from, to, page), count)
	}
	p, err := period.Find(ctx, src, note, in.From, in.To)
	if err != nil {
		return err
	}
	if left := s.Source.Size() - note.Checkpoint.Size; left > 0 && p.End == note.Checkpoint.Size {
		pr.Note("warning: the report ends with the checkpoint, so it lacks the chain's last %d entries: pass a newer --checkpoint to include them", left)
	}
	samples := make(map[uint64]bool)
	none := in.Payloads == auditreport.PayloadsNone
	write := func() error {
		return writeBuffered(ctx, filepath.Join(dir, auditreport.PermitsFile), func(permits io.Writer) error {
			return writeBuffered(ctx, filepath.Join(dir, auditreport.EntriesFile), func(entries io.Writer) error {
				return p.Write(ctx, entries, permits, none, samples)
			})
		})
	}
	err = write()
	if errors.Is(err, chain.ErrProof) {
		return fmt.Errorf("%w: %w", auditreport.ErrCheckpoint, err)
	}
	if err != nil {
		return err
	}
	if !none || in.Sample == 0 {
		return nil
	}
	// The draw needs only headers, and tells which payloads to add.
	drawing := *in
	drawing.Progress = func(p chain.Progress) { bar.Set(p.Done) }
	draft, err := auditreport.Write(ctx, drawing, discardOutput{})
	if err != nil {
		return err
	}
	for _, drawn := range draft.Drawn {
		for _, sample := range drawn.Samples {
			samples[sample.Entry] = true
		}
	}
	return write()
}

// withCount calls count before it yields a record.
func withCount(records iter.Seq2[chain.Record, error], count func(*chain.Record)) iter.Seq2[chain.Record, error] {
	return func(yield func(chain.Record, error) bool) {
		records(func(r chain.Record, err error) bool {
			count(&r)
			return yield(r, err)
		})
	}
}

// indexed returns a target's chain with its indexes. Call done after the last use.
func indexed(ctx context.Context, s *cli.Target, count func(*chain.Record)) (_ period.Source, done func(), err error) {
	if node, live := s.Source.(livechain.Source); live {
		// Reading the checkpoint's last entry waits until the node has it.
		for _, readErr := range node.Records(ctx, node.End-1, node.End) {
			err = readErr
		}
		return period.OfNode(node.Reader, s.Chain), func() {}, err
	}
	if s.Store != nil {
		return period.OfLedger(s.Store), func() {}, nil
	}
	file, err := verifier.Scratch()
	if err != nil {
		return period.Source{}, nil, err
	}
	done = func() { _ = file.Close() } // nothing in it is needed any more
	src, err := period.OfExport(withCount(s.Source.Records(ctx, 0, s.Source.Size()), count), file)
	if err != nil {
		done()
	}
	return src, done, err
}

// otherReport reports whether --file names the entries of another report. dir is where a report with that file would be.
func (r *reporting) otherReport() (dir string, ok bool) {
	dir = filepath.Join(filepath.Dir(r.target.File), "..")
	_, err := os.Stat(filepath.Join(dir, auditreport.PermitsFile))
	return dir, err == nil && filepath.Base(r.target.File) == filepath.Base(auditreport.EntriesFile)
}

// copyPeriod takes the entries and the checkpoint of another report, from which an auditor draws samples.
func copyPeriod(ctx context.Context, from, to string, in *auditreport.Input) error {
	old, err := auditreport.Load(os.DirFS(from))
	if err != nil {
		return cli.Misuse(cli.CodeFile, "run `exonode audit verify` on it", fmt.Errorf("--file is not in a complete report: %w", err))
	}
	same := old.Payloads == in.Payloads && old.From.Equal(in.From) && old.To.Equal(in.To)
	onlyItsSamples := old.Payloads == auditreport.PayloadsNone && old.Sample > 0
	if !same || onlyItsSamples {
		return cli.Misuse(cli.CodeUsage, "pass the --from and --to that its report.md shows, and omit --payloads; or ask the cluster's operators for a new report",
			errors.New("--file has only the entries and payloads for its own report"))
	}
	in.Checkpoint = old.Checkpoint
	_, files, err := old.OpenPart() // it refuses links and pipes
	if err != nil {
		return reportFailed(err)
	}
	err = files.Close()
	for _, name := range []string{auditreport.EntriesFile, auditreport.PermitsFile} {
		copyErr := copyFile(ctx, filepath.Join(from, name), filepath.Join(to, name))
		err = errors.Join(err, copyErr)
	}
	return err
}

func copyFile(ctx context.Context, from, to string) error {
	return writeBuffered(ctx, to, func(w io.Writer) error {
		f, err := os.Open(from)
		if err != nil {
			return err
		}
		_, err = io.Copy(w, f)
		return errors.Join(err, f.Close())
	})
}

func writeBuffered(ctx context.Context, path string, write func(io.Writer) error) error {
	return outfile.Write(ctx, path, 0o600, func(f *os.File) error {
		w := bufio.NewWriterSize(f, 64<<10)
		if err := write(w); err != nil {
			return err
		}
		return w.Flush()
	})
}

// discardOutput is an output that keeps nothing.
type discardOutput struct{}

func (discardOutput) Create(string) (io.WriteCloser, error) { return discardOutput{}, nil }
func (discardOutput) Write(b []byte) (int, error)           { return len(b), nil }
func (discardOutput) Close() error                          { return nil }
