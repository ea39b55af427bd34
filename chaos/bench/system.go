package bench

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"os/exec"
	"slices"
	"strings"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/lab"
)

// System takes part in a contest: a build of Exonode, or another program that stores events.
type System struct {
	Name string
	// Binary is an exonode program. "" means the Binary of the Config.
	Binary string
	// Start starts a cluster of another program, in a directory that doesn't exist yet. It is nil for
	// Exonode.
	Start func(ctx context.Context, dir string, nodes int) (Peer, error)
	// DurablePeer marks another program that acknowledges an event only once a quorum has synced it.
	// Reports compare the first system with the fastest of these.
	DurablePeer bool
	// RejectsDuplicates marks a durable peer that stores an event only once, however often it is sent.
	RejectsDuplicates bool
	// Relay puts a proxy between Exonode's nodes. It may be nil. It gets the address at which the other
	// nodes reach a node, and returns the address where that node listens instead. Both have the same port.
	Relay func(addr string) (listen string, err error)
	// Args are additional flags for Exonode's nodes.
	Args []string
}

// Peer is a running cluster of another program.
type Peer interface {
	// Version returns the program's name and version.
	Version() string
	// PIDs returns the process ids of the nodes, or nil if they run in this process. A node's
	// processor time includes that of its child processes.
	PIDs() []int
	// Connect connects writers to the leader. The payload is a typical one, for a Conn that takes
	// only IDs. It returns errors.ErrUnsupported to skip the cell.
	Connect(ctx context.Context, writers int, payload []byte) (Conn, error)
	// Check returns an error unless the cluster holds the given number of events.
	Check(ctx context.Context, acknowledged uint64) error
	// Close stops the cluster.
	Close() error
}

// Conn connects the writers of one cell to a Peer.
type Conn struct {
	// Submit stores an event and waits for the answer. w is the number of the writer. It must be safe
	// for concurrent use.
	Submit func(ctx context.Context, w int, id string) error
	// Stream stores an event per id, with up to StreamWindow unanswered events. It calls acked for each
	// event, in order and from one goroutine. It is nil if the program has no streams.
	Stream func(ctx context.Context, ids iter.Seq[string], acked func()) error
	Close  func() error
	// Batch stores an event per id in one request, and waits for the answer. It must be safe for
	// concurrent use. It is nil if the program has no batches.
	Batch func(ctx context.Context, ids []string) error

	// Events replaces Submit, Stream and Batch, unless its Submit is nil. Only with it does a peer store the same
	// data as Exonode.
	Events EventConn
}

// EventConn is like the same fields of Conn, but takes whole events.
type EventConn struct {
	Submit func(ctx context.Context, w int, e chain.Event) error
	Stream func(ctx context.Context, events iter.Seq[chain.Event], acked func()) error
	Batch  func(ctx context.Context, events []chain.Event) error
}

// events returns c.Events, or else functions that pass on only the IDs.
func (c *Conn) events() (out EventConn) {
	if c.Events.Submit != nil {
		return c.Events
	}
	out.Submit = func(ctx context.Context, w int, e chain.Event) error { return c.Submit(ctx, w, e.ID) }
	if c.Stream != nil {
		out.Stream = func(ctx context.Context, events iter.Seq[chain.Event], acked func()) error {
			return c.Stream(ctx, idsOf(events), acked)
		}
	}
	if c.Batch != nil {
		out.Batch = func(ctx context.Context, events []chain.Event) error {
			return c.Batch(ctx, slices.Collect(idsOf(slices.Values(events))))
		}
	}
	return out
}

func idsOf(events iter.Seq[chain.Event]) iter.Seq[string] {
	return func(yield func(string) bool) {
		events(func(e chain.Event) bool { return yield(e.ID) })
	}
}

// entrant is a running System.
type entrant struct {
	*bench
	Entrant
	servers []*process
	// open returns errors.ErrUnsupported if the system can't run the cell.
	open   func(context.Context, Cell) (*driver, error)
	finish func(context.Context) error
	stop   func() error
}

// enter starts a system in dir.
func (b *bench) enter(ctx context.Context, s System, dir string) (*entrant, error) {
	e := &entrant{bench: &bench{cfg: b.cfg, report: b.report, ports: b.ports}}
	e.Entrant = Entrant{Name: s.Name, DurablePeer: s.DurablePeer, RejectsDuplicates: s.RejectsDuplicates}
	if s.Start != nil {
		return e, e.startPeer(ctx, s, dir)
	}
	if s.Binary != "" {
		e.cfg.Binary = s.Binary
	}
	return e, e.startExonode(ctx, s, dir)
}

func (e *entrant) startExonode(ctx context.Context, s System, dir string) error {
	version := exec.CommandContext(ctx, e.cfg.Binary, "version")
	version.Env = lab.Environment()
	out, err := version.Output()
	if err != nil {
		return fmt.Errorf("run %s version: %w", e.cfg.Binary, err)
	}
	e.Version, _, _ = strings.Cut(string(out), "\n")
	if !strings.HasPrefix(e.Version, "exonode ") {
		return fmt.Errorf("%s is not a build of exonode: its version is %q", e.cfg.Binary, e.Version)
	}
	cfg := lab.Config{Dir: dir, Environment: "production", Args: s.Args}
	var relayErr error
	if s.Relay != nil {
		cfg.NodeArgs = func(n lab.Node) []string {
			listen, err := s.Relay(n.Peer)
			if err != nil {
				relayErr = err
				return nil
			}
			host, _, _ := strings.Cut(n.Peer, ":")
			return []string{"--peer-listen", listen, "--advertise", host}
		}
	}
	if err := e.start(ctx, cfg); err != nil {
		return errors.Join(relayErr, err)
	}
	if relayErr != nil {
		return errors.Join(relayErr, e.lab.Close())
	}
	admin, err := e.begin()
	if err != nil {
		return errors.Join(err, e.lab.Close())
	}
	e.servers = e.nodes()
	e.open = func(ctx context.Context, c Cell) (*driver, error) {
		if err := e.leaderFirst(ctx, admin); err != nil {
			return nil, err
		}
		return e.connect(c)
	}
	e.finish = func(ctx context.Context) (err error) {
		if err := e.leaderFirst(ctx, admin); err != nil {
			return err
		}
		e.Check, err = e.check(ctx, admin)
		return err
	}
	e.stop = func() error { return errors.Join(admin.Close(), e.lab.Close()) }
	return nil
}

func (e *entrant) startPeer(ctx context.Context, s System, dir string) error {
	p, err := s.Start(ctx, dir, e.cfg.Nodes)
	if err != nil {
		return err
	}
	e.Version = p.Version()
	e.acked = newAcked()
	e.stop = p.Close
	for _, pid := range p.PIDs() {
		e.servers = append(e.servers, &process{pid: pid, parent: true})
	}
	e.open = func(ctx context.Context, c Cell) (*driver, error) {
		conn, err := p.Connect(ctx, c.Writers, newEvents(c, "", e.cfg.Payload, "").next().Payload)
		if err != nil {
			return nil, err
		}
		to := conn.events()
		if c.Client == GoStream && to.Stream == nil || c.Client == HTTPBatch && to.Batch == nil {
			if err := conn.Close(); err != nil {
				return nil, err
			}
			return nil, errors.ErrUnsupported
		}
		return &driver{
			submit: func(ctx context.Context, w int, e chain.Event) (receipt, error) {
				return receipt{}, to.Submit(ctx, w, e)
			},
			stream: func(ctx context.Context, _ int, events iter.Seq[chain.Event], acked func(receipt)) error {
				return to.Stream(ctx, events, func() { acked(receipt{}) })
			},
			batch: func(ctx context.Context, events []chain.Event) ([]receipt, error) {
				return make([]receipt, len(events)), to.Batch(ctx, events)
			},
			close: conn.Close,
		}, nil
	}
	e.finish = func(ctx context.Context) error { return p.Check(ctx, e.acked.count) }
	return nil
}
