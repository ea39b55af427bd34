package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/export"
	"github.com/exonode/exonode/chain/extract"
	"github.com/exonode/exonode/cmd/exonode/internal/livechain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/fsm/verifier"
	"github.com/exonode/exonode/node/checkpoints"
	"github.com/exonode/exonode/node/datadir"
	"github.com/exonode/exonode/node/ledger"
)

// TargetFlags select the chain to read: that of a cluster's node, a stopped node's data directory, or
// an export.
type TargetFlags struct {
	Node, Data, File string
	// behind is set once the node has failed to catch up. A command that opens the chain again doesn't wait again.
	behind bool
}

// Register adds --node and --data-dir, and --file if file is set.
func (t *TargetFlags) Register(cmd *cobra.Command, a *App, file bool) {
	flags := cmd.Flags()
	flags.StringVar(&t.Node, "node", "", "`node` to read from: its name, address, ID or the start of its ID (default: the first that responds)")
	DataDirFlag(flags, &t.Data, "", "data `directory` of a stopped node")
	if file {
		flags.StringVar(&t.File, "file", "", "export `file`")
	}
	_ = cmd.RegisterFlagCompletionFunc("node", func(cmd *cobra.Command, _ []string, begun string) ([]string, cobra.ShellCompDirective) {
		return a.CompleteOnline(NodeWords)(cmd, nil, begun)
	})
}

// Check refuses flags that name more than one chain.
func (t *TargetFlags) Check() error {
	given := 0
	for _, s := range []string{t.Node, t.Data, t.File} {
		if s != "" {
			given++
		}
	}
	if given > 1 {
		return Usagef("--node, --data-dir and --file name different chains: give one of them")
	}
	return nil
}

// Live reports whether the chain is that of a running node.
func (t *TargetFlags) Live() bool { return t.Data == "" && t.File == "" }

// Again returns an error if the chain comes from standard input. Call it if the chain may be read
// more than once.
func (t *TargetFlags) Again() error {
	if t.File == "-" {
		return Usagef("--file is -, but --trust may have to read the chain again: give it as a file")
	}
	return nil
}

// Target is a chain to verify.
type Target struct {
	Name string
	verifier.Chain
	// Ahead describes the commands in Raft's log beyond the chain; nil if unknown.
	Ahead *datadir.LogAhead
	// Store is the ledger of a stopped node, or nil.
	Store *ledger.Store
	Close func()
	// Each, unless nil, gets the entries that App.Verify accepts, like verifier.Observer.After.
	Each func(*chain.Entry) error
	// History, unless nil, gets them too, so that following a trust file needs no pass of its own.
	History *checkpoints.History
}

// ExtractError is the error of OpenTarget for a file that is an extract. It has the open file, since a pipe can be read only once.
type ExtractError struct {
	Name  string
	Text  io.Reader
	Close func()
}

// Error implements error.
func (e *ExtractError) Error() string {
	return e.Name + " is an extract, which has only chosen entries: use a file from `exonode export` without filters"
}

// OpenTarget opens the chain that the flags name. A running node's chain has every acknowledged event, or
// the user gets a warning. The caller must close the target.
func (a *App) OpenTarget(ctx context.Context, t *TargetFlags) (*Target, error) {
	switch {
	case t.Data != "":
		return awaitData(ctx, t.Data)
	case t.File != "":
		f := io.NopCloser(a.Stdin)
		if t.File != "-" {
			var err error
			if f, err = a.OpenFile(t.File); err != nil {
				return nil, Misuse(CodeFile, "", fmt.Errorf("open --file: %w", err))
			}
		}
		in, closeFile := Interruptible(ctx, f)
		isExtract, in := extract.Detect(in)
		if isExtract {
			return nil, &ExtractError{Name: FileName(t.File), Text: in, Close: closeFile}
		}
		r, err := export.NewReader(savedExport(in))
		if err != nil {
			closeFile()
			return nil, fmt.Errorf("%s: %w", FileName(t.File), err)
		}
		return &Target{Name: FileName(t.File), Chain: verifier.Chain{Source: r}, Close: closeFile}, nil
	}
	node, err := a.OpenNode(ctx, t.Node)
	if err != nil || t.behind {
		return node, err
	}
	if current, err := livechain.Current(ctx, node.Source.(livechain.Source).Reader); err == nil {
		node.Chain = current
	} else if ctx.Err() == nil {
		t.behind = true
		a.Note("warning: the newest entries may be missing, since %s could not confirm that it has them: %v", node.Name, err)
	}
	return node, nil
}

// openData opens the ledger of a stopped node, after the same checks of the directory that the node
// makes.
func openData(dir string) (*Target, error) {
	const hint = "set --data-dir to the directory that the node was started with"
	if _, err := os.Stat(dir); err != nil {
		return nil, Failf(CodeNoLedger, hint, "no data directory: %w", err)
	}
	genesis, err := datadir.Genesis(dir)
	if errors.Is(err, datadir.ErrNewerData) { // the directory is the right one
		return nil, err
	}
	if err != nil {
		return nil, Failf("", hint, "%w", err)
	}
	store, err := ledger.OpenReadOnly(filepath.Join(dir, "ledger"), ledger.Options{})
	switch {
	case errors.Is(err, ledger.ErrLocked):
		return nil, Failf("", "stop the node first, or verify it while it runs, with --addr", "%w", err)
	case errors.Is(err, ledger.ErrNotExist):
		return nil, Failf("", hint, "%w", err)
	case err != nil:
		return nil, err
	}
	// The verifier reports damage, and accepts a loss only if an entry records it.
	if losses, err := fsm.LossesIn(store, store); err == nil {
		store.SetLosses(losses)
	}
	m := store.Meta()
	t := &Target{
		Name:  dir,
		Store: store,
		Chain: verifier.Chain{Source: store.Source(), Head: &m.Head, Root: &m.Root, Tiles: store.Source(), Lookup: store.Source().Slot},
		Close: func() { _ = store.Close() }, // no error matters after reading
	}
	t.ReadTile = func(_ context.Context, level int, index uint64, width int) ([]byte, error) {
		return store.ReadTile(level, index, width)
	}
	ahead, err := datadir.ReadLogAhead(dir, m.Applied)
	if err == nil {
		t.Ahead = &ahead
		err = checkGenesis(store.Source(), genesis)
	}
	if err != nil {
		t.Close()
		return nil, err
	}
	return t, nil
}

// awaitData is openData until ctx ends. Opening a ledger may read the archive, and takes no context.
func awaitData(ctx context.Context, dir string) (*Target, error) {
	var t *Target
	opened := make(chan error)
	go func() {
		var err error
		t, err = openData(dir)
		select {
		case opened <- err:
		case <-ctx.Done():
			if err == nil {
				t.Close()
			}
		}
	}()
	select {
	case err := <-opened:
		return t, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// checkGenesis compares entry 0 with the genesis that the data directory was created for. The verifier
// reports an entry that can't be read or doesn't match its header.
func checkGenesis(source chain.Source, want string) error {
	for r, err := range source.Records(context.Background(), 0, min(source.Size(), 1)) {
		if err != nil {
			return nil
		}
		e, err := r.Check()
		if err != nil || e.Envelope == nil {
			return nil
		}
		var genesis catalog.ChainGenesis
		if json.Unmarshal(e.Envelope.Payload, &genesis) != nil {
			return nil
		}
		if got := chain.GenesisHash([]byte(genesis.Document)).String(); got != want {
			return Failf(CodeGenesis, "the ledger and the directory's FORMAT file belong to different clusters: restore the one that was replaced",
				"entry 0 is genesis %s, but the data directory was created for %s", got, want)
		}
	}
	return nil
}
