package node

import (
	"context"
	"fmt"
	"iter"
	"strings"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/acts"
	"github.com/exonode/exonode/node/datadir"
	"github.com/exonode/exonode/node/forward"
	"github.com/exonode/exonode/node/reads"
	"github.com/exonode/exonode/node/sharedfile"
)

// openForwarder connects the forwarder with the chain and the peers, and pauses it for transfers of leadership.
func openForwarder(p eventParts) *forward.Forwarder {
	var forwarder *forward.Forwarder
	exchange := serve(p.net.trans, p.id, "positions", func(_ context.Context, theirs forward.Positions) (forward.Positions, error) {
		return forwarder.Keep(theirs)
	})
	forwarder = forward.Open(sharedfile.Config[forward.Positions]{
		Path: p.store.dir.Path(datadir.PositionsFile), FS: p.store.dir.Files(), Peers: p.members.Others, Voters: p.members.OtherVoters, Log: p.log,
		Exchange: exchange,
	}, forwardChain{p.reader, p.acts, p.store}, p.cfg.Forward)
	p.host.Pause = forwarder.Pause
	return forwarder
}

// followDestinations applies the changes of the file of destinations. The configRecorder has recorded them already.
func (n *Node) followDestinations(ctx context.Context) error {
	file := n.cfg.ForwardFile
	for file != nil && wait.On(ctx, file.Changed()) {
		n.forwarder.Replace(file.Destinations())
	}
	return nil
}

// forwardChain implements forward.Chain.
type forwardChain struct {
	*reader
	acts    *acts.Acts
	storage *storage
}

func (c forwardChain) Extent() (epoch, size uint64) {
	view := c.View()
	return view.Epoch(), view.Head().Size
}

func (c forwardChain) Expiry() *chain.Expiry { return c.View().Expiry() }

func (c forwardChain) LostBy(r *chain.Record) uint64 { return c.acts.LostBy(r) }

func (c forwardChain) RedactedBy(target uint64) (uint64, error) { return c.acts.RedactedBy(target) }

// Scan leaves out lost entries, which would hold up all later ones for ever.
func (c forwardChain) Scan(ctx context.Context, f chain.Filter, from, to uint64, reverse bool) iter.Seq2[chain.Record, error] {
	var warned chain.Loss
	return reads.ScanAround(c.storage.read(ctx), f, from, to, reverse, func(e *chain.LostError) {
		if e.Loss != warned {
			warned = e.Loss
			c.storage.log.Warn("skipping entries that can't be forwarded", "sequence", e.Sequence, "error", e)
		}
	})
}

func (c forwardChain) Header(sequence uint64) (chain.Header, error) {
	ctx, cancel := context.WithTimeout(context.Background(), reads.Optional)
	defer cancel()
	return c.storage.header(ctx, sequence)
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
