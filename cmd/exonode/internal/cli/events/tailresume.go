package events

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"reflect"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/files/atomicfile"
	"github.com/exonode/exonode/internal/files/outfile"
	"github.com/exonode/exonode/internal/files/smallfile"
)

// tailFormat names the format of the file of `tail --resume`.
const tailFormat = "exonode-tail/1"

// tailState is the progress of tail. Its file may be behind the output, but is never ahead of it.
type tailState struct {
	Format string   `json:"format"`
	Chain  chain.ID `json:"chain"`
	Epoch  uint64   `json:"epoch"`
	// Filter has the filter's flags as they were written.
	Filter string `json:"filter"`
	// Next is the first entry to consider.
	Next uint64 `json:"next"`
	// Printed is the sequence after the last printed entry, and Hash is that entry's. Before the first one,
	// Printed is the start, and Hash is zero.
	Printed uint64     `json:"printed"`
	Hash    chain.Hash `json:"hash,omitzero"`
	// Offset is where that entry ends in the output, if that is a regular file.
	Offset int64 `json:"offset"`
	// Rights are those of client.Position.
	Rights []string `json:"rights,omitempty"`
}

// resumeTail is tail with a state file. It starts at q.From if the file doesn't exist.
func resumeTail(ctx context.Context, a *cli.App, r client.Reader, q client.WatchQuery, path, filter string) (err error) {
	unlock, err := atomicfile.Lock(path + ".lock")
	if err != nil {
		return cli.Misuse(cli.CodeFile, "each consumer needs its own file, in a directory that it can write to", fmt.Errorf("--resume: %w", err))
	}
	defer func() { err = errors.Join(err, unlock()) }()
	head, err := r.Head(ctx)
	if err != nil {
		return err
	}
	s := tailState{Format: tailFormat, Chain: head.Chain, Epoch: head.Epoch, Filter: filter, Next: q.From, Printed: q.From, Offset: -1}
	if err := s.resume(ctx, r, path); err != nil {
		return err
	}
	out, err := openTailOutput(a.Stdout, s.Offset)
	if err != nil {
		return cli.Misuse(cli.CodeFile, "", fmt.Errorf("read the output of the previous run: %w", err))
	}
	var saved tailState
	save := func() error {
		s.Offset = out.offset
		if reflect.DeepEqual(s, saved) {
			return nil
		}
		if err := out.sync(); err != nil {
			return cli.Misuse(cli.CodeFile, "", fmt.Errorf("write the output: %w", err))
		}
		b, _ := json.MarshalIndent(s, "", "  ") // plain data
		if err := outfile.WriteBytes(context.WithoutCancel(ctx), path, 0o600, append(b, '\n')); err != nil {
			return cli.Misuse(cli.CodeFile, "", fmt.Errorf("write --resume: %w", err))
		}
		saved = s
		return nil
	}
	if err := save(); err != nil { // a first run must know where its output begins
		return err
	}
	defer a.SampleSearch(ctx, r, client.ListQuery{Filter: q.Filter, From: s.Next}, cli.Progress{})()
	watching, stop := context.WithCancel(ctx)
	defer stop()
	at := &client.Position{Chain: s.Chain, Epoch: s.Epoch, Next: s.Next, Delivered: s.Printed, Rights: s.Rights}
	q.Position = at
	q.Progress = func(uint64) {
		s.Next = at.Next
		s.Epoch = at.Epoch
		s.Rights = at.Rights
		if save() != nil {
			stop() // the last save reports the error
		}
	}
	p := newEntryPrinter(a, nil) // the next run recognises rows by their text, so they must not depend on the members
	if out.offset > 0 {
		p.printed = 1 // the file has its headings
	}
	var text bytes.Buffer
	a.Stdout = &text
	defer func() { a.Stdout = out.w }()
	watcher, stopReminders := a.RemindOfOutages(r)
	defer stopReminders()
	for e, failure := range watcher.OnDoubts(a.DoubtsAtOnce(p.aside)).Watch(watching, q) {
		if err = failure; err == nil {
			text.Reset()
			err = p.print(&e)
		}
		if err == nil {
			err = out.write(text.Bytes(), e.Hash)
		}
		if err != nil {
			break
		}
		s.Next = at.Next
		s.Epoch = at.Epoch
		s.Printed = at.Delivered
		s.Hash = e.Hash
	}
	if failure := save(); failure != nil {
		return failure
	}
	if e := api.AsError(err); e != nil && e.Code == api.Unauthorized && e.Field == "rights" {
		e.Hint = fmt.Sprintf(`get the rights back, and run the same command; to do without these entries, remove "rights" from %s`, path)
		return e
	}
	return err
}

// resume replaces a fresh state with the one in a file, if that exists.
func (s *tailState) resume(ctx context.Context, r client.Reader, path string) error {
	b, err := smallfile.Text(path, smallfile.Settings)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return cli.Misuse(cli.CodeFile, "", fmt.Errorf("read --resume: %w", err))
	}
	var old tailState
	switch {
	case json.Unmarshal(b, &old) != nil || old.Format != tailFormat:
		return cli.Usagef("--resume %s is not a state file of `exonode tail`: give the file of an earlier run, or a new name", path)
	case old.Chain != s.Chain:
		return cli.Usagef("--resume %s belongs to chain %s, but this cluster has chain %s: check --addr, or use a new file", path, old.Chain, s.Chain)
	case old.Filter != s.Filter && addsWorkspace(old.Filter, s.Filter):
		return cli.Usagef("--resume %s was begun with other filters (%s), for all workspaces: use the same ones with --all-workspaces, or a new file",
			path, cli.OrDash(old.Filter))
	case old.Filter != s.Filter:
		return cli.Usagef("--resume %s was begun with other filters (%s): use the same ones, or a new file", path, cli.OrDash(old.Filter))
	}
	// A recovery can reuse sequences. The node checks the position too, but those of earlier releases don't.
	if old.Epoch != s.Epoch && !old.Hash.IsZero() {
		e, err := r.Get(ctx, old.Printed-1)
		if err != nil && api.CodeOf(err) != api.NotFound {
			return err
		}
		if e.Hash != old.Hash {
			return cli.Misuse(cli.CodeFile, "find the recovery with `exonode list --workspace system --kind chain.recover`, and continue before it with --after and a new file",
				fmt.Errorf("--resume %s: the cluster was recovered or restored without entry %d, which was already printed", path, old.Printed-1))
		}
		old.Epoch = s.Epoch
		old.Next = old.Printed
	}
	*s = old
	return nil
}

// addsWorkspace reports whether only the second of two results of cli.FilterText has a workspace.
func addsWorkspace(was, is string) bool {
	return !strings.Contains(was, "--workspace ") && strings.Contains(is, "--workspace ")
}
