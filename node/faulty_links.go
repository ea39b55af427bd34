package node

import (
	"context"
	"fmt"
	"net"
	"net/http"

	"github.com/exonode/exonode/node/server"
	"github.com/exonode/exonode/transport"
)

// This file connects the faults of links, and their measurement, to the node. It has no effect without Config.Faults.

// methodProbe is the call with which the chaos lab pings a node.
const methodProbe = "lab-probe"

// dialThroughFaults gives every connection that the node opens to a peer the faults of their link.
func (c *Config) dialThroughFaults() {
	if c.Faults != nil {
		c.Platform.Dial = c.Faults.Dial(transport.DialTCP)
	}
}

// faultyPeers does the same for the connections that a listener accepts. It belongs directly above the socket.
func (p *process) faultyPeers(l net.Listener) net.Listener {
	if p.cfg.Faults == nil {
		return l
	}
	return p.cfg.Faults.Listen(l)
}

// faultyAPI adds the faults of links to clients to the server's configuration.
func (n *Node) faultyAPI(c server.Config) (server.Config, error) {
	if n.cfg.Faults == nil {
		return c, nil
	}
	sockets, ok := c.Listener.(*net.TCPListener)
	if !ok {
		return c, fmt.Errorf("faults can't be injected into the API's listener, a %T", c.Listener)
	}
	c.Listener, c.Wrap = n.cfg.Faults.Clients(sockets)
	c.Node = labNode{n}
	return c, nil
}

// meterTransport counts the bytes of a transport's connections, above TLS and its faults.
func (p *process) meterTransport(c *transport.Config) {
	if meter := p.cfg.Meter; meter != nil {
		c.Conn = func(_ transport.Class, _, _ string, conn net.Conn) net.Conn { return meter.Count(conn) }
	}
}

// ProbeHandler answers the probes of other nodes from now on, and returns the handler with which the lab asks for
// rounds of this node's own, until ctx ends. It requires Config.Meter. Call it once.
func (n *Node) ProbeHandler(ctx context.Context) (http.Handler, error) {
	// With the node's own key, a ping would tell the transports that their peer is alive, and so speed up the recovery.
	pinger, err := copiesNode{n.net}.StrangerTransport()
	if err != nil {
		return nil, fmt.Errorf("prepare the lab's probes: %w", err)
	}
	context.AfterFunc(ctx, func() { _ = pinger.Close() }) // it never fails
	n.net.trans.Handle(transport.ClassJoin, methodProbe, func(_ context.Context, _ transport.Peer, ping []byte) ([]byte, error) {
		return n.cfg.Meter.Answer(ping), nil
	})
	return n.cfg.Meter.Handler(probeNetwork{n.net, pinger}, n.faults.Now), nil
}

// probeNetwork implements probe.Network.
type probeNetwork struct {
	net    *network
	pinger *transport.Transport
}

func (p probeNetwork) Ping(ctx context.Context, addr string, message []byte) ([]byte, error) {
	answer, _, err := p.pinger.Call(ctx, transport.ClassJoin, transport.PeerRef{Addr: addr}, methodProbe, message)
	return answer, err
}

func (p probeNetwork) Send(addr string, message []byte) error {
	return p.net.gossip.Send(addr, message)
}
