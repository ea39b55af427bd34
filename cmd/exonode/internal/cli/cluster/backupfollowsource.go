package cluster

import (
	"context"
	"errors"
	"io"
	"math"
	"sync"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/tlogtiles"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/backupstore"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/cmd/exonode/internal/livechain"
	"github.com/exonode/exonode/internal/timing/wait"
)

// followPatience is how long a following backup waits for a leader, and then for a final checkpoint. It is short, since
// a cluster without them may be about to fail altogether.
const followPatience = 5 * time.Second

var errRecovered = errors.New("the cluster was recovered meanwhile")

// followedNodes gives a following backup its entries. It is safe for concurrent use.
type followedNodes struct {
	app *cli.App
	// location is the backup's name in reports.
	location string
	every    time.Duration
	// ephemeral says where the location is, if it won't last.
	ephemeral func() string

	mu sync.Mutex // guards the fields below
	// failed is the address that the last attempt has used, if that failed. The node may be at fault.
	failed string
	// chosen is the epoch of the last node that was chosen, or nil. rivals has those of the clusters that have worked beside it.
	chosen *uint64
	rivals []uint64
	// led is when that node's cluster last had a leader, or when the backup started.
	led time.Time
}

// open implements backups.Follower.Open. Each call has a new client, since an old one would refuse a restored cluster.
func (n *followedNodes) open(ctx context.Context, held []uint64) (_ *backupstore.Source, err error) {
	c, err := n.app.Connect(ctx)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			c.Close()
		}
	}()
	b := &backingUp{app: n.app, patience: followPatience}
	node, rival, err := n.bestNode(ctx, c, held)
	if err != nil {
		return nil, err
	}
	avoid := func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.failed = node.Address
	}
	stopWatching := wait.Spawn(ctx, func(ctx context.Context) { closeIfSilent(ctx, c, node.Address) })
	defer func() {
		if err != nil {
			stopWatching()
			avoid()
		}
	}()
	if err := b.useNode(ctx, c, node.Status); err != nil {
		return nil, err
	}
	if err := b.findEnd(ctx); err != nil {
		return nil, err
	}
	last, err := b.header(ctx, b.end.Size-1)
	if err != nil {
		return nil, err
	}
	if last.Header.Epoch != node.Head.Epoch {
		return nil, errRecovered
	}
	b.start.ChainID = last.Header.ChainID
	return &backupstore.Source{
		Name:     b.name,
		Chain:    last.Header.ChainID,
		Epoch:    last.Header.Epoch,
		End:      backupstore.Point{Size: b.end.Size, Root: b.root},
		NotFinal: b.unsigned,
		Clock:    node.clock(n.app.Now),
		First: func() (backupstore.FirstEntry, error) {
			first, err := b.header(ctx, 0)
			return backupstore.FirstEntry{Hash: first.Hash, Epoch: first.Header.Epoch, Time: first.Header.Time}, err
		},
		Rival:  rival,
		Tiles:  nodeTiles{ctx, b.Reader},
		Report: func(ctx context.Context, r api.BackupReport) error { return n.report(ctx, node.url, r) },
		Avoid:  avoid,
		Close: func() {
			stopWatching()
			c.Close()
		},
		Write: func(ctx context.Context, w io.Writer, after *chain.Tree) (backupstore.Contents, error) {
			contents, err := b.writeAfter(ctx, w, after)
			if err == nil && b.epoch > last.Header.Epoch {
				err = errRecovered
			}
			return contents, err
		},
	}, nil
}

// closeIfSilent closes a client once the node at an address has stopped answering, which ends the reads. They would
// otherwise retry that node until --timeout, although the client has others.
func closeIfSilent(ctx context.Context, c *client.Client, address string) {
	node, err := c.On(address)
	if err != nil || len(c.Addresses()) == 1 {
		return
	}
	for err == nil && wait.For(ctx, time.Second) {
		asking, cancel := context.WithTimeout(ctx, followPatience)
		_, err = node.Status(asking)
		cancel()
	}
	if ctx.Err() == nil {
		c.Close()
	}
}

// report is like sendReport, but uses only one address, which may be a proxy's. After a recovery, the other addresses
// may reach another history.
func (n *followedNodes) report(ctx context.Context, address string, r api.BackupReport) error {
	ctx, cancel := context.WithTimeout(ctx, 2*followPatience) // the next part waits meanwhile
	defer cancel()
	c, err := n.app.ConnectTo(ctx, []string{address}, client.Config{})
	if err != nil {
		return err
	}
	defer c.Close()
	r.Location = n.location
	r.Ephemeral = n.ephemeral()
	return c.DescribeBackup(ctx, r)
}

func (b *backingUp) useNode(ctx context.Context, c *client.Client, s client.Status) error {
	if err := livechain.ReadsAll(ctx, c); err != nil {
		return err
	}
	b.name = s.Address + " (node " + s.NodeID + ")"
	if s.Rehearsal {
		return errRehearsal(b.name)
	}
	r, err := c.On(s.Address)
	// Without an end, it lists short ranges. Behind some proxies, each watch would begin ten seconds late.
	b.Source = livechain.Source{Reader: r.At(client.Stale), End: math.MaxUint64}
	return err
}

// writeAfter implements backups.Source.Write.
func (b *backingUp) writeAfter(ctx context.Context, w io.Writer, after *chain.Tree) (backupstore.Contents, error) {
	if size := after.Size(); size > 0 {
		previous, err := b.header(ctx, size-1)
		if err != nil {
			return backupstore.Contents{}, err
		}
		if !endsWith(ctx, b.Reader, after, previous.Record.Header) {
			return backupstore.Contents{}, errors.New(b.name + " can't prove the entry at which the backup ends")
		}
		b.start.Epoch = previous.Header.Epoch
		b.start.Head = chain.Head{Size: size, Hash: previous.Hash, Time: previous.Header.Time}
		b.start.Tree = after
	}
	err := b.write(ctx, w)
	return backupstore.Contents{End: backupstore.Point{Size: b.end.Size, Root: b.root}, Final: b.note != nil, Lost: b.lost, LastLoss: b.lastLoss}, err
}

// endsWith reports whether a node can show that a header is the last one in a tree.
func endsWith(ctx context.Context, r client.Reader, tree *chain.Tree, header []byte) bool {
	rebuilt, err := chain.OpenTree(tree.Size()-1, nodeTiles{ctx, r})
	if err != nil {
		return false
	}
	rebuilt.Append(header, nil)
	return rebuilt.Root() == tree.Root()
}

// nodeTiles implements chain.TileReader.
type nodeTiles struct {
	ctx    context.Context
	reader client.Reader
}

func (t nodeTiles) ReadTile(level int, index uint64, width int) ([]byte, error) {
	return t.reader.Tile(t.ctx, tlogtiles.Tile{Level: level, Index: index, Width: width})
}
