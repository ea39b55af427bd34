package audit

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/client/tiledir"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/files/outfile"
	"github.com/exonode/exonode/internal/text/plural"
)

// tilesFlags are the flags of export --tiles.
type tilesFlags struct{ dir, policy string }

// check refuses flags of the other kind of export.
func (f *tilesFlags) check(cmd *cobra.Command) error {
	if f.dir == "" {
		if f.policy != "" {
			return cli.Usagef("--trust is for --tiles: an export to a file has no checkpoint")
		}
		return nil
	}
	for _, name := range []string{"out", "format", "from", "to", "archive"} {
		if cmd.Flags().Changed(name) {
			return cli.Usagef("--%s cannot be combined with --tiles, which exports the whole log", name)
		}
	}
	if cmd.Flags().Changed("data-dir") {
		return cli.Usagef("a data directory has no final checkpoint: --tiles reads from a running cluster")
	}
	return nil
}

// tilesView is the result of export --tiles.
type tilesView struct {
	Directory string     `json:"directory"`
	Origin    string     `json:"origin"`
	From      uint64     `json:"from"`
	To        uint64     `json:"to"`
	Root      chain.Hash `json:"root"`
	Files     int        `json:"files"`
	Bytes     int64      `json:"bytes"`
	Removed   int        `json:"removed"`
	// Restored counts missing bundles of earlier runs.
	Restored int `json:"restored"`
	// Verified is set if a policy accepted the checkpoint.
	Verified bool    `json:"verified"`
	Seconds  float64 `json:"seconds"`
	Rate     float64 `json:"entries_per_second"`
}

// exportTiles updates a directory to the cluster's newest final checkpoint.
func exportTiles(ctx context.Context, a *cli.App, node string, f *tilesFlags) error {
	var policy *checkpoint.Policy
	if f.policy != "" {
		var err error
		if policy, err = a.ReadTrustPolicy(f.policy); err != nil {
			return err
		}
	}
	c, err := a.NodeClient(ctx, node)
	if err != nil {
		return err
	}
	defer c.Close()
	began := time.Now()
	note, err := newestCheckpoint(ctx, a, c, policy)
	if err != nil {
		return err
	}
	if policy == nil {
		a.Note("warning: no --trust, so the checkpoint's signatures are not verified")
	}
	p := &note.Checkpoint
	bar := a.NewProgress("exporting "+p.Origin, int64(p.Size), false)
	progress := func(done uint64) {
		bar.Set(done)
		outfile.Reached("tiles")
	}
	report, err := tiledir.Write(ctx, tiledir.Config{Dir: f.dir, Source: c.Reader, Progress: progress}, note)
	bar.Done()
	if err != nil {
		return tilesFailed(f.dir, err)
	}
	v := tilesView{
		Directory: f.dir, Origin: p.Origin, From: report.From, To: report.Size, Root: report.Root, Files: report.Files, Bytes: report.Bytes,
		Removed: report.Removed, Restored: report.Restored, Verified: policy != nil, Seconds: time.Since(began).Seconds(),
	}
	v.Rate = float64(v.To-v.From) / max(v.Seconds, 1e-6)
	if v.Restored > 0 {
		a.Note("restored missing files of earlier runs: %s of entries", plural.Of(v.Restored, "bundle"))
	}
	if v.From == v.To {
		return a.Say(v, "%s is up to date: %s\n  log   %s\n  root  %s\n", v.Directory, plural.Of(v.To, "entry"), v.Origin, v.Root)
	}
	return a.Say(v, "wrote %s: entries %d to %d, %s, %d bytes\n  log   %s\n  root  %s\n  rate  %.0f entries/s in %.2f s\n",
		v.Directory, v.From, v.To-1, plural.Of(v.Files, "file"), v.Bytes, v.Origin, v.Root, v.Rate, v.Seconds)
}

// newestCheckpoint returns the newest final checkpoint that a policy accepts; nil accepts any.
// Outside witnesses may not have cosigned the newest one yet.
func newestCheckpoint(ctx context.Context, a *cli.App, c *client.Client, policy *checkpoint.Policy) (*checkpoint.Note, error) {
	note, err := c.Checkpoint(ctx, 0)
	if err != nil {
		return nil, fmt.Errorf("get the newest final checkpoint: %w", err)
	}
	if policy == nil {
		return note, nil
	}
	_, refused := policy.Verify(note)
	if errors.Is(refused, checkpoint.ErrQuorum) {
		ctx, cancel := context.WithTimeout(ctx, a.Timeout)
		defer cancel()
		if witnessed, err := c.Witnessed().Checkpoint(ctx, 0); err == nil { // else there is none
			note = witnessed
			_, refused = policy.Verify(note)
		}
	}
	if refused != nil {
		return nil, untrusted.Wrap(refused, "nothing was exported: ")
	}
	return note, nil
}

// untrusted are the codes and hints for a checkpoint that the policy rejects.
var untrusted = cli.ErrorCodes{
	{checkpoint.ErrQuorum, cli.CodeNoQuorum, "the trust file may be outdated, or for another cluster: " + renewPolicy},
	{checkpoint.ErrSignature, cli.CodeNotVerified, "the node returned a false signature: choose another one with --node"},
}

// tilesFailed returns the error of an export that left the published log as it was.
func tilesFailed(dir string, err error) error {
	if fork, ok := errors.AsType[*tiledir.ForkError](err); ok {
		file, pathErr := filepath.Abs(dir)
		file += ".fork"
		if pathErr == nil {
			pathErr = outfile.WriteBytes(context.Background(), file, 0o644, fork.Evidence.Bytes())
		}
		if pathErr != nil {
			return cli.Failf(cli.CodeFork, "", "nothing was exported: %w; failed to save the evidence: %w; it follows:\n%w", err, pathErr, cli.Attachment(fork.Evidence.Bytes()))
		}
		return cli.Failf(cli.CodeFork, fmt.Sprintf("keep %s as evidence, and check it with `exonode evidence verify %[1]s --trust FILE`; `exonode verify --node` shows which chain each node has",
			file), "nothing was exported: %w", err)
	}
	if (cli.Is[*fs.PathError](err) || cli.Is[*os.LinkError](err)) && !errors.Is(err, tiledir.ErrDamaged) && !errors.Is(err, tiledir.ErrBusy) {
		return cli.Failf(cli.CodeFile, "", "%s was not updated: %w", dir, err)
	}
	return fmt.Errorf("%s was not updated: %w", dir, err)
}
