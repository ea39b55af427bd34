package membership

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/timing/wait"
)

// Profile tunes gossip to a network.
type Profile string

// The profiles.
const (
	// LAN detects a dead node within about ten seconds.
	LAN Profile = "lan"
	// Loopback is for nodes on one machine. It takes about three seconds.
	Loopback Profile = "loopback"
)

// GossipConfig configures Gossip.
type GossipConfig struct {
	// NodeID is this node's name in gossip.
	NodeID string
	// Meta is what this node tells others about itself.
	Meta Meta
	// Genesis identifies the cluster. Packets of other clusters are dropped unread.
	Genesis chain.Hash
	// Key is the key that encrypts gossip: 32 bytes.
	Key []byte
	// Bind is the address to listen on, for TCP and UDP. Port 0 picks a free port.
	Bind netip.AddrPort
	// Advertise is the address that other nodes are told. It defaults to Bind. Gossip transmits
	// no zones, so a link-local IPv6 address doesn't work.
	Advertise netip.AddrPort
	// Connections is the maximum number of incoming connections at a time. It defaults to 128.
	Connections int
	// Profile defaults to LAN.
	Profile Profile
	// Transport replaces the sockets for simulation and fault injection. If it is nil, gossip
	// uses TCP and UDP. The connections that it dials must already have a deadline: memberlist
	// writes the label before it sets its own.
	Transport memberlist.Transport
	// Links, if not nil, injects faults between this node's sockets and those of other nodes.
	Links Links
	// Allowed returns false for a node that was removed. It is called under a lock of
	// memberlist, so it must not block.
	Allowed func(nodeID string) bool
	// OnEvent is called for every change that memberlist reports, in order, from a goroutine of
	// its own. It may block, and may be nil.
	OnEvent func(GossipEvent)
	// OnMessage gets what other nodes pass to Send. It must neither block nor keep the message, and may be nil.
	OnMessage func(message []byte)
	Log       *slog.Logger
}

// GossipState is the state of a node according to gossip.
type GossipState string

// The states.
const (
	GossipAlive GossipState = "alive"
	GossipDead  GossipState = "dead" // doesn't answer
	GossipLeft  GossipState = "left" // announced that it leaves
)

// GossipMember is what gossip knows about a node.
type GossipMember struct {
	NodeID string      `json:"node_id"`
	Meta   Meta        `json:"meta"`
	Addr   string      `json:"addr"` // the address of its gossip
	State  GossipState `json:"state"`
	// Since is when this node saw the member enter State.
	Since time.Time `json:"since"`
}

// GossipEvent is a change of a member: a new state, or new metadata or a new address
// in the same state.
type GossipEvent struct {
	GossipMember
	// Before is the previous state, or "" if the member is new.
	Before GossipState
}

// Gossip takes part in the gossip of this node's cluster. It knows which nodes seem alive, and
// decides nothing. It is safe for concurrent use.
type Gossip struct {
	cfg GossipConfig // Move changes Advertise, Bind and Meta under life

	// life guards shut and lost, and keeps Leave and Move from running after Close: memberlist
	// panics if it is told to leave after its shutdown.
	life sync.Mutex
	shut bool
	lost bool // the last Move failed, and current is shut down
	// keys has the one key in use. It outlives a Move.
	keys *memberlist.Keyring
	// current is replaced by Move.
	current atomic.Pointer[listening]
	routes  sync.Map   // see Route
	bound   netip.Addr // the IP address of cfg.Bind, for readers that don't hold life

	// mu guards the fields below. Memberlist's callbacks take it while they hold memberlist's
	// own lock, so never call memberlist while holding mu.
	mu      sync.Mutex
	meta    []byte // this node's, encoded
	members map[string]GossipMember
	queue   []GossipEvent
	closed  bool

	wake chan struct{} // signals a change of queue or closed; has capacity 1
	// done is closed when the goroutine that calls OnEvent has ended.
	done chan struct{}
}

// listening is a memberlist that listens at one address.
type listening struct {
	list     *memberlist.Memberlist
	delegate *gossipDelegate
	// addr is the advertised address. It is read once, before any other node is contacted:
	// memberlist changes its local node under a lock that callers can't take.
	addr netip.AddrPort
}

// NewGossip starts to listen. It contacts no other node until Join is called.
func NewGossip(cfg GossipConfig) (*Gossip, error) {
	if len(cfg.Key) != 32 {
		return nil, fmt.Errorf("membership: gossip key of %d bytes, want 32", len(cfg.Key))
	}
	meta, err := cfg.Meta.Encode()
	if err != nil {
		return nil, err
	}
	keys, err := memberlist.NewKeyring(nil, cfg.Key)
	if err != nil {
		return nil, fmt.Errorf("membership: gossip key: %w", err)
	}
	g := &Gossip{
		cfg:     cfg,
		bound:   cfg.Bind.Addr(),
		keys:    keys,
		meta:    meta,
		members: make(map[string]GossipMember),
		wake:    make(chan struct{}, 1),
		done:    make(chan struct{}),
	}
	if err := g.listen(); err != nil {
		return nil, err
	}
	go g.deliver() // Close waits for it, through done
	return g, nil
}

// listen starts a memberlist that is configured by cfg, and makes it the current one.
func (g *Gossip) listen() error {
	d := &gossipDelegate{g: g, known: make(map[string]bool)}
	conf, err := g.memberlistConfig(d)
	if err != nil {
		return err
	}
	list, err := memberlist.Create(conf)
	if err != nil {
		return fmt.Errorf("membership: gossip on %s: %w", g.cfg.Bind, err)
	}
	local := list.LocalNode()
	ip, _ := netip.AddrFromSlice(local.Addr) // always valid: it comes from memberlist
	g.current.Store(&listening{list: list, delegate: d, addr: netip.AddrPortFrom(ip.Unmap(), local.Port)})
	return nil
}

// leaveFor limits each wait of Move for its news to be sent.
const leaveFor = time.Second

// Move advertises this node at an address, with new metadata. Memberlist can't change the
// address of a running node, so for another one the node leaves, and joins again with a new memberlist. If
// Move fails, this node takes no part in gossip until another Move succeeds.
func (g *Gossip) Move(to netip.Addr, meta Meta) error {
	data, err := meta.Encode()
	if err != nil {
		return err
	}
	g.life.Lock()
	defer g.life.Unlock()
	if g.shut {
		return errors.New("membership: move after close")
	}
	old := g.current.Load()
	if to == old.addr.Addr() && !g.lost {
		g.mu.Lock()
		g.cfg.Meta = meta
		g.meta = data
		g.mu.Unlock()
		_ = old.list.UpdateNode(leaveFor) // after a timeout, the update is still sent
		return nil
	}
	old.delegate.replaced.Store(true)
	_ = g.leave(leaveFor) // a node that misses this accepts the new address once the old one is silent
	if err := old.list.Shutdown(); err != nil {
		return fmt.Errorf("membership: close gossip at %s: %w", old.addr, err)
	}
	g.cfg.Meta = meta
	g.cfg.Advertise = netip.AddrPortFrom(to, old.addr.Port())
	if g.cfg.Bind.Port() == 0 { // keep the port that other nodes know
		g.cfg.Bind = netip.AddrPortFrom(g.cfg.Bind.Addr(), old.addr.Port())
	}
	g.mu.Lock()
	g.meta = data
	g.mu.Unlock()
	err = g.listen()
	g.lost = err != nil
	for _, m := range g.Members() {
		if m.NodeID != g.cfg.NodeID && m.State == GossipAlive {
			go g.rejoin(g.current.Load(), m) // ends within the profile's stream timeout
		}
	}
	return err
}

// rejoin contacts a member after a Move. The member counts as dead if the new memberlist doesn't learn of it.
func (g *Gossip) rejoin(l *listening, m GossipMember) {
	listens := !l.delegate.replaced.Load()
	if listens {
		_, _ = l.list.Join([]string{m.NodeID + "/" + m.Addr})
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	rejoined := listens && l.delegate.known[m.NodeID]
	if !rejoined && l == g.current.Load() {
		m.State = GossipDead
		m.Since = time.Now()
		g.members[m.NodeID] = m
		g.queue = append(g.queue, GossipEvent{GossipMember: m, Before: GossipAlive})
		wait.Wake(g.wake, struct{}{})
	}
}

// SetKey replaces the key with a different one. Nodes that still have the old key soon count as dead. Calls
// must not overlap.
func (g *Gossip) SetKey(key []byte) error {
	old := g.keys.GetPrimaryKey()
	if err := errors.Join(g.keys.AddKey(key), g.keys.UseKey(key), g.keys.RemoveKey(old)); err != nil {
		return fmt.Errorf("membership: replace the gossip key: %w", err)
	}
	return nil
}

func (g *Gossip) memberlistConfig(d *gossipDelegate) (*memberlist.Config, error) {
	var c *memberlist.Config
	switch g.cfg.Profile {
	case LAN, "":
		c = memberlist.DefaultLANConfig()
	case Loopback:
		c = memberlist.DefaultLocalConfig()
		c.ProbeInterval = 500 * time.Millisecond
		c.SuspicionMult = 2
	default:
		return nil, fmt.Errorf("membership: unknown gossip profile %q", g.cfg.Profile)
	}
	c.Name = g.cfg.NodeID
	c.Label = g.cfg.Genesis.String()
	c.Keyring = g.keys
	c.Transport = g.cfg.Transport
	c.Logger = log.New(&gossipLog{log: g.cfg.Log}, "", 0)
	c.LogOutput = nil
	// Packets of a few hundred bytes hardly shrink, and compressing each one allocates a table
	// of 64 KiB. Compressed packets from other nodes can still be read.
	c.EnableCompression = false
	// Encrypted packets must fit networks with an MTU of 1,280.
	c.UDPBufferSize = 1200
	// Let a node that restarts at another address reclaim its name almost at once.
	c.DeadNodeReclaimTime = time.Second
	c.Delegate = d
	c.Events = d
	c.Alive = d
	c.Merge = d
	c.BindAddr = g.cfg.Bind.Addr().String()
	c.BindPort = int(g.cfg.Bind.Port())
	if g.cfg.Transport != nil {
		return c, nil
	}
	if !g.cfg.Bind.IsValid() {
		return nil, errors.New("membership: GossipConfig.Bind is not set")
	}
	adv := cmp.Or(g.cfg.Advertise, g.cfg.Bind)
	if adv.Addr().Zone() != "" || adv.Addr().IsUnspecified() {
		return nil, fmt.Errorf("membership: cannot advertise gossip at %s", adv.Addr())
	}
	// With port 0, memberlist advertises the port that it gets.
	c.AdvertiseAddr = adv.Addr().String()
	c.AdvertisePort = int(adv.Port())
	s, err := newSockets(c, cmp.Or(g.cfg.Connections, 128), g.cfg.Links, g.cfg.Log, c.Logger)
	if err != nil {
		return nil, err
	}
	c.Transport = routedTransport{s, &g.routes}
	if g.cfg.Links != nil {
		c.Transport = routedTransport{newFaultyTransport(s, g.cfg.Links), &g.routes}
	}
	return c, nil
}

// Addr returns the address at which this node advertises its gossip.
func (g *Gossip) Addr() netip.AddrPort { return g.current.Load().addr }

// Send sends a message to a gossip address in one packet, which may be lost.
func (g *Gossip) Send(addr string, message []byte) error {
	return g.current.Load().list.SendToAddress(memberlist.Address{Addr: addr}, message)
}

// Join contacts gossip addresses (IP:port) one after the other, and returns how many of them
// answered. It returns an error only if none did. Each address may take the profile's stream
// timeout. Join checks ctx between addresses.
func (g *Gossip) Join(ctx context.Context, addrs []string) (int, error) {
	joined := 0
	var errs []error
	self := g.Addr().String()
	for _, a := range addrs {
		if err := ctx.Err(); err != nil {
			errs = append(errs, err)
			break
		}
		if a == self {
			continue
		}
		if _, err := netip.ParseAddrPort(a); err != nil {
			errs = append(errs, fmt.Errorf("membership: gossip address %q: %w", a, err))
			continue
		}
		n, err := g.current.Load().list.Join([]string{a})
		joined += n
		if err != nil {
			errs = append(errs, fmt.Errorf("membership: gossip with %s: %w", a, err))
		}
	}
	if joined > 0 {
		return joined, nil
	}
	return 0, errors.Join(errs...)
}

// Members returns all nodes that gossip knows or has known, including this one, sorted by node
// ID. It leaves out removed nodes.
func (g *Gossip) Members() []GossipMember {
	g.mu.Lock()
	all := slices.Collect(maps.Values(g.members))
	g.mu.Unlock()
	all = slices.DeleteFunc(all, func(m GossipMember) bool {
		return m.NodeID != g.cfg.NodeID && !g.cfg.Allowed(m.NodeID)
	})
	slices.SortFunc(all, func(a, b GossipMember) int { return strings.Compare(a.NodeID, b.NodeID) })
	return all
}

// Leave tells the other nodes that this one is leaving, so that they don't consider it failed.
// It may take up to twice the timeout. Call Close afterwards; it waits for Leave.
func (g *Gossip) Leave(timeout time.Duration) error {
	g.life.Lock()
	defer g.life.Unlock()
	return g.leave(timeout)
}

func (g *Gossip) leave(timeout time.Duration) error {
	meta := g.cfg.Meta
	meta.Leaving = true
	data, err := meta.Encode()
	if err != nil {
		return err
	}
	if g.shut || g.lost {
		return errors.New("membership: leave gossip: not listening")
	}
	g.mu.Lock()
	g.meta = data
	g.mu.Unlock()
	// Memberlist's events don't distinguish a departure from a failure. The Leaving flag in the
	// metadata does, so it must be sent first.
	list := g.current.Load().list
	if err := errors.Join(list.UpdateNode(timeout), list.Leave(timeout)); err != nil {
		return fmt.Errorf("membership: leave gossip: %w", err)
	}
	return nil
}

// Close stops gossip and waits for its goroutine. Events that haven't been delivered are
// dropped. It may be called twice, but not from OnEvent. Memberlist doesn't wait for its own
// goroutines: a running probe ends within seconds after Close.
func (g *Gossip) Close() error {
	g.life.Lock()
	g.shut = true
	err := g.current.Load().list.Shutdown()
	g.life.Unlock()
	g.mu.Lock()
	g.closed = true
	g.mu.Unlock()
	wait.Wake(g.wake, struct{}{})
	<-g.done
	if err != nil {
		return fmt.Errorf("membership: close gossip: %w", err)
	}
	return nil
}

// deliver calls OnEvent without holding memberlist's locks.
func (g *Gossip) deliver() {
	defer close(g.done)
	for {
		g.mu.Lock()
		events := g.queue
		closed := g.closed
		g.queue = nil
		g.mu.Unlock()
		if closed {
			return
		}
		for _, e := range events {
			if g.cfg.OnEvent != nil {
				g.cfg.OnEvent(e)
			}
		}
		if len(events) == 0 {
			<-g.wake
		}
	}
}

// seen records what memberlist reports about a node, and queues an event.
func (d *gossipDelegate) seen(n *memberlist.Node, dead bool) {
	g := d.g
	meta, err := DecodeMeta(n.Meta) // never fails: NotifyAlive has rejected such nodes
	if err != nil || d.replaced.Load() {
		return
	}
	m := GossipMember{NodeID: n.Name, Meta: meta, Addr: n.Address(), State: GossipAlive, Since: time.Now()}
	switch {
	case dead && meta.Leaving:
		m.State = GossipLeft
	case dead:
		m.State = GossipDead
	}
	g.mu.Lock()
	before := g.members[n.Name]
	if before.State == m.State {
		m.Since = before.Since
	}
	g.members[n.Name] = m
	d.known[n.Name] = true
	g.queue = append(g.queue, GossipEvent{GossipMember: m, Before: before.State})
	g.mu.Unlock()
	wait.Wake(g.wake, struct{}{})
}

// gossipDelegate implements the callbacks of memberlist. It calls some of them under its node lock.
type gossipDelegate struct {
	g *Gossip
	// replaced is set by Move. A memberlist's timers go on giving up nodes after its shutdown.
	replaced atomic.Bool
	known    map[string]bool // the nodes that this memberlist has reported; guarded by g.mu
}

func (d *gossipDelegate) NotifyJoin(n *memberlist.Node)   { d.seen(n, false) }
func (d *gossipDelegate) NotifyUpdate(n *memberlist.Node) { d.seen(n, false) }
func (d *gossipDelegate) NotifyLeave(n *memberlist.Node)  { d.seen(n, true) }

// NodeMeta returns this node's metadata. Encode keeps it within the limit: memberlist
// panics otherwise.
func (d *gossipDelegate) NodeMeta(int) []byte {
	d.g.mu.Lock()
	defer d.g.mu.Unlock()
	return d.g.meta
}

func (d *gossipDelegate) NotifyMsg(message []byte) {
	if hear := d.g.cfg.OnMessage; hear != nil {
		hear(message)
	}
}

func (*gossipDelegate) GetBroadcasts(int, int) [][]byte { return nil }
func (*gossipDelegate) LocalState(bool) []byte          { return nil }
func (*gossipDelegate) MergeRemoteState([]byte, bool)   {}

var errNotAllowed = errors.New("the node was removed")

// NotifyAlive rejects nodes that were removed or that use another format. It must accept what
// is said about this node itself: memberlist needs that for its local node, and to refute what
// other nodes remember from before a restart.
func (d *gossipDelegate) NotifyAlive(n *memberlist.Node) error {
	if n.Name == d.g.cfg.NodeID {
		return nil
	}
	if _, err := DecodeMeta(n.Meta); err != nil {
		return err
	}
	if !d.g.cfg.Allowed(n.Name) {
		return errNotAllowed
	}
	return nil
}

// NotifyMerge rejects a join if none of the live nodes in it is acceptable, as when a removed
// node comes back that considers only itself alive. This doesn't keep a removed node from
// listening: it has the key, and memberlist has already answered it.
func (d *gossipDelegate) NotifyMerge(peers []*memberlist.Node) error {
	refused := errNotAllowed
	for _, n := range peers {
		if n.State != memberlist.StateAlive || n.Name == d.g.cfg.NodeID {
			continue
		}
		err := d.NotifyAlive(n)
		if err == nil {
			return nil
		}
		refused = err
	}
	return refused
}
