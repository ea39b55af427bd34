package node

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/internal/datadir"
	"github.com/exonode/exonode/internal/wait"
	"github.com/exonode/exonode/node/acts"
	"github.com/exonode/exonode/node/forward"
	"github.com/exonode/exonode/node/shared"
	"github.com/exonode/exonode/transport"
)

// openForwarder connects the forwarder with the chain and the peers, and pauses it for transfers of leadership.
func (n *Node) openForwarder() {
	exchange := serve(n.net.trans, n.id, "positions", func(_ context.Context, theirs forward.Positions) (forward.Positions, error) {
		return n.forwarder.Keep(theirs)
	})
	n.forwarder = forward.Open(shared.Config[forward.Positions]{
		Path: n.store.dir.Path(datadir.PositionsFile), FS: n.store.dir.Files(), Peers: n.net.members.others, Voters: n.net.members.otherVoters, Log: n.log,
		Exchange: func(ctx context.Context, nodeID string, mine forward.Positions) (forward.Positions, error) {
			theirs, err := exchange(ctx, nodeID, mine)
			if remote := new(transport.RemoteError); errors.As(err, &remote) && remote.Code == transport.CodeUnknownMethod {
				return nil, nil // version 0.1 keeps no positions, and must not stop forwarding during an upgrade
			}
			return theirs, err
		},
	}, forwardChain{n.reader, n.Acts, n.store}, n.cfg.Forward)
	n.host.pause = n.forwarder.Pause
}

// followDestinations applies the changes of the file of destinations. It records each in another boot.config first, so
// that no entry goes to a destination that the chain won't show. Every rules version accepts that from any node.
func (n *Node) followDestinations(ctx context.Context) error {
	file := n.cfg.ForwardFile
	for change := 1; file != nil && wait.On(ctx, file.Changed()); change++ {
		cfg := n.cfg
		cfg.Forward = file.Destinations()
		hash, err := cfg.hash()
		if err != nil {
			return fmt.Errorf("hash the configuration: %w", err)
		}
		if err := n.journal.record(fmt.Sprintf("config/forward/%d", change), "", catalog.BootConfig{NodeID: n.id, ConfigHash: hash, Sources: cfg.recordedSources()}); err != nil {
			return err
		}
		n.forwarder.Replace(cfg.Forward)
	}
	return nil
}

// unusableFiles returns the flags whose files have a change that the node can't use. The reasons stay in the log, since
// they can quote the files.
func (c *Config) unusableFiles() (flags []string) {
	if c.ForwardFile != nil && c.ForwardFile.Unusable() {
		flags = append(flags, "--forward")
	}
	if c.API.HookFile != nil {
		if _, problem := c.API.HookFile.State(); problem != nil {
			flags = append(flags, "--hooks")
		}
	}
	return flags
}

// forwardChain implements forward.Chain.
type forwardChain struct {
	*reader
	acts    *acts.Acts
	storage *storage
}

func (c forwardChain) Extent() (epoch, size uint64) {
	view := c.view()
	return view.Epoch(), view.Head().Size
}

func (c forwardChain) Expiry() *chain.Expiry { return c.view().Expiry() }

func (c forwardChain) LostBy(r *chain.Record) uint64 { return c.acts.LostBy(r) }

// Scan leaves out lost entries, which would hold up all later ones for ever.
func (c forwardChain) Scan(ctx context.Context, f chain.Filter, from, to uint64, reverse bool) iter.Seq2[chain.Record, error] {
	var warned chain.Loss
	return scanAround(c.read(ctx), f, from, to, reverse, func(e *chain.LostError) {
		if e.Loss != warned {
			warned = e.Loss
			c.storage.log.Warn("skipping entries that can't be forwarded", "sequence", e.Sequence, "error", e)
		}
	})
}

func (c forwardChain) Header(sequence uint64) (chain.Header, error) {
	ctx, cancel := context.WithTimeout(context.Background(), optionalRead)
	defer cancel()
	return c.storage.header(ctx, sequence)
}

// recordedSources returns the sources for boot.config. They name each destination and the archive, so that the chain
// shows where its entries go.
func (c *Config) recordedSources() []string {
	sources := slices.Clone(c.Sources)
	for _, d := range c.Forward {
		sources = append(sources, forwardSource(d.Name, d.Target, d.Settings))
	}
	if at := c.Storage.Tiers.location(); at != "" {
		if b, err := bucket.Open(at); err == nil { // validate has reported the error
			sources = append(sources, archiveSource+b.String())
		}
	}
	return sources
}

// archiveSource comes before an archive's location.
const archiveSource = "archive "

func forwardSource(name, target, settings string) string {
	return fmt.Sprintf("forward %s to %s, settings %s", name, target, settings)
}

// parseForwardSource splits the result of forwardSource.
func parseForwardSource(source string) (name, target, settings string, ok bool) {
	rest, ok := strings.CutPrefix(source, "forward ")
	name, rest, _ = strings.Cut(rest, " to ")
	target, settings, _ = strings.Cut(rest, ", settings ")
	return name, target, settings, ok
}
