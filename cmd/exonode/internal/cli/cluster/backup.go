package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/backup"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/cmd/exonode/internal/livechain"
	"github.com/exonode/exonode/fsm/verifier"
	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/internal/files/outfile"
	"github.com/exonode/exonode/internal/host/hostinfo"
)

func backupCommand(a *cli.App) *cobra.Command {
	var node, out, after, series string
	cmd := &cobra.Command{
		Use:   "backup",
		Short: "Back up a running cluster",
		Long: `Back up a running cluster from any of its nodes. You need the auditor role, without a
scope. For backups that run by themselves, use "exonode backup follow".

The backup contains all entries that were acknowledged before it began, the events that
wait for approval, and a final checkpoint. It contains neither private keys nor the
cluster's secret. It isn't encrypted.

For incremental backups, use --series. The first run writes a full backup into the
directory, and each later run adds a file with the new entries. The command refuses a
series from which a file is missing. If you prefer to name the files yourself, use --out
and --after.

All three flags also take s3://BUCKET/PATH, and then need no room on the local disk. The
credentials come from the usual places, such as AWS_ACCESS_KEY_ID (see docs/run/BUCKETS.md).
If the store is busy, the command repeats each request for up to five minutes. If the
node can't read an entry from its archive, the command waits for three times --timeout.

The command verifies the entries as it reads them. The file appears only once it is
complete. If the file already exists and has entries that the node lacks, the command
doesn't replace it.

A cluster without a quorum can't make a checkpoint final. If there is no final checkpoint
within --timeout, the command backs up the entries that the node has, and exits with
status 4.

The command can't tell whether the other end of a pipe has stored the backup. So the status
counts it only after "exonode backup confirm", or once you have verified it.`,
		Example: `  exonode backup --out full.backup
  exonode backup --series /backup/exonode
  exonode backup --series s3://acme-backups/exonode
  set -o pipefail
  exonode backup --after full.backup --out - | gzip > monday.backup.gz && exonode backup confirm`,
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := checkLocations(out, after, series); err != nil {
				return err
			}
			switch {
			case (out == "") == (series == ""):
				return cli.Usagef("set either --out to a file or -, or --series to a directory")
			case series != "" && after != "":
				return cli.Usagef("--after is for --out: a series continues its newest file")
			case out == "-" && cli.IsTerminal(a.Stdout):
				return cli.Usagef("--out is -, but standard output is a terminal: redirect it")
			case namesFolder(out):
				return cli.Usagef("--out needs the name of an object, as in s3://BUCKET/full.backup; for a folder, use --series")
			case outfile.SameFile(out, after) || sameObject(out, after):
				return cli.Usagef("--out would replace --after: name a new file")
			}
			if series != "" && !bucket.IsS3(series) {
				unlock, err := lockSeries(series)
				if err != nil {
					return err
				}
				defer unlock()
			}
			b := &backingUp{app: a, patience: a.Timeout}
			began := time.Now()
			ctx := patiently(cmd.Context(), &a.Printer)
			// The flags must stay as typed, for ExplainSort.
			after := after
			out := out
			err := b.findStart(ctx, series, after)
			if series != "" && err == nil {
				after = series
				out, err = partPath(series, b.start.Head.Size)
			}
			if err == nil {
				err = b.open(ctx, node, after, out)
			}
			if err != nil {
				return cli.ExplainLoss(fmt.Errorf("nothing was backed up: %w", err))
			}
			defer b.close()
			if err := b.run(ctx, out, series != ""); err != nil {
				return err
			}
			reportBackup(cmd.Context(), a, node, b.report(out, after, series, time.Since(began)))
			return nil
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&node, "node", "", "`node` to read from: its name, address, ID or the start of its ID (default: the first that responds)")
	flags.StringVar(&out, "out", "", "output `file`, s3://BUCKET/NAME, or - for standard output")
	flags.StringVar(&after, "after", "", "write only the entries that are newer than this earlier backup `file`")
	flags.StringVar(&series, "series", "", "`directory` of an incremental series, created if missing, or s3://BUCKET/PREFIX")
	cmd.AddCommand(backupFollowCommand(a), backupUnfollowCommand(a), backupDeletedCommand(a), backupConfirmCommand(a), backupVerifyCommand(a))
	return cmd
}

// backingUp is a backup in progress. It is also the source that is verified, up to its end.
type backingUp struct {
	livechain.Source
	app   *cli.App
	name  string
	close func()
	// patience is how long to wait for a final checkpoint.
	patience time.Duration
	start    chain.Start
	// end is the last entry to write, and root the root up to there. note is its checkpoint. If there
	// is none, unsigned says why.
	end      chain.Head
	root     chain.Hash
	note     *checkpoint.Note
	unsigned error
	out      *backup.Writer
	// lost counts the payloads that the backup lacks because of losses.
	lost   uint64
	losses chain.Losses
	// lastLoss is the last entry written that records a loss, and epoch the epoch of the last entry written.
	lastLoss, epoch uint64
	// ephemeral says where the backup is, if that won't outlast a restart. It is from hostinfo.Ephemeral.
	ephemeral string
	// written is the beginning of the file.
	written fileStart
}

// findStart sets the start to the end of a series or an earlier backup, if there is one.
func (b *backingUp) findStart(ctx context.Context, series, after string) error {
	switch {
	case series != "":
		parts, err := partsIn(ctx, series)
		if len(parts) == 0 {
			return err
		}
		bar := b.app.LongProgress("reading the end of "+series, 0)
		defer bar.Done()
		if b.start, err = backup.ScanEnd(ctx, parts, bar.Counter()); errors.Is(err, backup.ErrSeries) || errors.Is(err, backup.ErrDamaged) {
			return cli.Failf("", "a restore needs every file of a series: repair it from a copy, or begin a new one in another directory", "%w", err)
		}
		return err
	case after != "":
		previous, err := (&backupInput{once: true}).open(ctx, b.app, []string{after})
		if err != nil {
			return err
		}
		b.start = previous.End
	}
	return nil
}

// open connects to the node, and finds the end of the backup. It checks that the node's chain continues
// the backup named after, and any that out would replace.
func (b *backingUp) open(ctx context.Context, node, after, out string) (err error) {
	t, err := b.app.OpenNode(ctx, node)
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			t.Close()
		}
	}()
	b.Source = t.Source.(livechain.Source)
	b.name = t.Name
	b.close = t.Close
	// A rehearsal's epoch would end the real cluster's series. If the node gives no status, the next step says why.
	if s, err := b.Reader.Status(ctx); err == nil && s.Rehearsal {
		return errRehearsal(b.name)
	}
	if err := b.findEnd(ctx); err != nil {
		return err
	}
	if b.start.Head.Size > 0 {
		err = b.continues(ctx, b.start.Head, after, "begin a new series")
	} else {
		var first chain.Entry
		first, err = b.header(ctx, 0)
		b.start.ChainID = first.Header.ChainID
	}
	if err != nil || out == "-" {
		return err
	}
	return b.mayReplace(ctx, out)
}

func errRehearsal(node string) error {
	return &api.Error{
		Code: api.Precondition, Message: node + " only rehearses a restore",
		Hint: "remove its address from --addr, or name a node of the real cluster with --node",
	}
}

// mayReplace returns an error if a file is a backup with entries that the node lacks. After a cluster has
// lost its disks and begun an empty ledger, a scheduled backup must not destroy the last copy.
func (b *backingUp) mayReplace(ctx context.Context, path string) error {
	file := backupFile(path)
	if bucket.IsS3(path) {
		var err error
		if file, err = findObject(ctx, path); errors.Is(err, fs.ErrNotExist) {
			return nil
		} else if err != nil {
			return bucketError(err)
		}
	} else if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	old, err := scanBackup(ctx, &b.app.Printer, path, []backup.File{file})
	if errors.Is(err, backup.ErrDamaged) {
		return nil // no backup that could be restored
	} else if err != nil {
		return err
	}
	return b.continues(ctx, old.End.Head, path, "write to a new file, and keep this one: it may be the only copy of its entries")
}

// continues returns an error unless the node's chain contains the head of an earlier backup.
func (b *backingUp) continues(ctx context.Context, head chain.Head, name, remedy string) error {
	hint := "if the node is behind, use another; if this is another cluster, or one that lost entries, " + remedy
	if b.end.Size < head.Size {
		return cli.Failf(cli.CodeSeries, hint, "%s has %d entries, but %s ends after %d", b.name, b.end.Size, name, head.Size)
	}
	e, err := b.header(ctx, head.Size-1)
	if err == nil && e.Hash != head.Hash {
		return cli.Failf(cli.CodeSeries, hint, "the chain of %s does not continue %s", b.name, name)
	}
	return err
}

// findEnd sets the end to a final checkpoint that covers every acknowledged entry. Without one, it
// takes the node's own head.
func (b *backingUp) findEnd(ctx context.Context) error {
	final, cancel := context.WithTimeout(ctx, b.patience)
	defer cancel()
	h, err := b.Reader.At(client.Linearizable).Head(final)
	if err == nil {
		b.note, err = b.Reader.Checkpoint(final, h.Size)
	}
	b.unsigned = err
	if err != nil {
		b.note = nil
		if b.end, b.root, err = b.Source.Grow(ctx); err == nil && b.end.Size == 0 {
			return cli.ErrNoGenesis
		}
		return err
	}
	last, err := b.header(ctx, b.note.Checkpoint.Size-1)
	b.end = chain.Head{Size: b.note.Checkpoint.Size, Hash: last.Hash, Time: last.Header.Time}
	b.root = b.note.Checkpoint.Root
	return err
}

// header returns an entry's header and hash. It waits until the node has the entry.
func (b *backingUp) header(ctx context.Context, sequence uint64) (chain.Entry, error) {
	for r, err := range b.Records(ctx, sequence, sequence+1) {
		if err != nil {
			return chain.Entry{}, err
		}
		return r.Decode()
	}
	return chain.Entry{}, errors.Join(ctx.Err(), fmt.Errorf("%s did not send entry %d", b.name, sequence))
}

// Records implements chain.Source. A node gives up on a busy archive at once, and the client after --timeout. So that a
// minute of that doesn't end the backup, Records asks for an entry three times.
func (b *backingUp) Records(ctx context.Context, from, to uint64) iter.Seq2[chain.Record, error] {
	return func(yield func(chain.Record, error) bool) {
		for next, failures, again := from, 0, true; again; {
			again = false
			for r, err := range b.Source.Records(ctx, next, to) {
				if err == nil {
					next++
					failures = 0
				} else {
					failures++
				}
				if err != nil && failures < 3 && api.CodeOf(err) == api.NotReady && !cli.Is[*client.UnreachableError](err) {
					text, _ := b.app.Describe(err)
					b.app.Note("%s; trying again", text)
					again = true
					break
				}
				if !yield(r, err) {
					return
				}
			}
		}
	}
}

// Size implements chain.Source.
func (b *backingUp) Size() uint64 { return b.end.Size }

// Grow implements chain.Growing. A payload was redacted while the backup ran, so the backup needs
// another section, with the entry that records this.
func (b *backingUp) Grow(ctx context.Context) (chain.Head, chain.Hash, error) {
	if err := b.findEnd(ctx); err != nil {
		return b.end, b.root, err
	}
	return b.end, b.root, b.out.Section(b.end.Size, b.note)
}

// write verifies the entries and writes them.
func (b *backingUp) write(ctx context.Context, w io.Writer) (err error) {
	if b.out, err = backup.NewWriter(io.MultiWriter(w, &b.written), b.start); err != nil {
		return err
	}
	if err := b.out.Section(b.end.Size, b.note); err != nil {
		return err
	}
	bar := b.app.LongProgress("backing up "+b.name, b.end.Size-b.start.Head.Size)
	defer bar.Done()
	end := b.end
	root := b.root
	var failed error // a full disk says nothing about the entry
	report, err := chain.Verify(ctx, b, chain.VerifyOptions{
		Start: &b.start, Head: &end, Root: &root, Progress: func(p chain.Progress) { bar.Set(p.Done) }, Scratch: verifier.Scratch,
		Check: func(e *chain.Entry) error {
			recorded, _ := e.Losses() // it is verified
			b.losses = append(b.losses, recorded...)
			if len(recorded) > 0 {
				b.lastLoss = e.Header.Sequence
			}
			b.epoch = e.Header.Epoch
			failed = b.out.Write(e)
			return failed
		},
	})
	if failed != nil {
		return failed
	} else if err != nil {
		return err
	}
	b.lost = report.Lost
	return b.out.Close()
}

// ephemeralPlace is hostinfo.Ephemeral for a backup's file, which is missing if a series had no new entries.
// It returns "" for a bucket, a pipe and a device.
func ephemeralPlace(out string) string {
	if out == "-" || bucket.IsS3(out) {
		return ""
	}
	info, err := os.Stat(out)
	if err != nil {
		return hostinfo.Ephemeral(filepath.Dir(out))
	}
	if !info.Mode().IsRegular() {
		return ""
	}
	return hostinfo.Ephemeral(out) // it may be a link, or a mount of its own
}

// backupView is the output for a backup.
type backupView struct {
	File string     `json:"file,omitempty"`
	From uint64     `json:"from"`
	To   uint64     `json:"to"`
	Hash chain.Hash `json:"hash"`
	Root chain.Hash `json:"root"`
	// Final is set if a final checkpoint covers all entries.
	Final bool   `json:"final"`
	Lost  uint64 `json:"lost,omitempty"`
}

// run writes the backup, and reports it. A series gets no empty parts.
func (b *backingUp) run(ctx context.Context, out string, series bool) (err error) {
	report := &cli.Printer{Stdout: b.app.Stdout, Stderr: b.app.Stderr, Output: b.app.Output}
	file := out
	switch {
	case series && b.end.Size == b.start.Head.Size:
		out = ""
	case out == "-":
		err = b.write(ctx, b.app.Stdout)
		report.Stdout = b.app.Stderr
	case bucket.IsS3(out):
		err = upload(ctx, out, series, b.write)
	default:
		err = outfile.Write(ctx, out, 0o600, func(f *os.File) error { return b.write(ctx, f) })
	}
	if cli.Is[*os.PathError](err) {
		return cli.Failf(cli.CodeFile, "", "the backup failed: %w", err)
	} else if err != nil {
		return cli.ExplainLoss(fmt.Errorf("the backup failed: %w", err))
	}
	v := backupView{out, b.start.Head.Size, b.end.Size, b.end.Hash, b.root, b.note != nil, b.lost}
	b.app.NoteLost(b.lost, b.losses)
	b.ephemeral = ephemeralPlace(file)
	if b.ephemeral != "" {
		b.app.Note("notice: %s\n  %s", hostinfo.EphemeralBackupProblem(b.ephemeral), hostinfo.EphemeralBackupRemedy)
	}
	err = report.Show(v, func(p *cli.Page) {
		if v.From == v.To {
			p.Printf("no entries are new since the previous backup\n")
			return
		}
		if out == "-" {
			out = "standard output"
		}
		p.Printf("wrote %s: entries %d to %d, verified\n  head  %s\n  root  %s\n", out, v.From, v.To-1, v.Hash, v.Root)
	})
	if err != nil || v.Final {
		return err
	}
	why, _ := b.app.Describe(b.unsigned)
	return cli.WithStatus(cli.ExitPending, cli.Failf("", "the backup can be restored; `exonode status` shows what is wrong with the cluster",
		"the backup has no final checkpoint, and may lack the newest entries: %s", why))
}
