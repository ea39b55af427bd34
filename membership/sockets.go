package membership

import (
	"fmt"
	"log"
	"log/slog"
	"net"
	"net/netip"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/exonode/exonode/internal/network/conns"
)

// sockets is memberlist's own transport with a limit on the connections that it accepts.
// Memberlist gives up on each connection after some seconds, but accepts any number until then.
type sockets struct {
	*memberlist.NetTransport
	pool     *conns.Pool
	links    Links // may be nil
	accepted chan net.Conn
	stop     chan struct{}
	done     chan struct{} // accept has returned
}

// streamPatience is how long a connection may stay silent while others wait. Memberlist sends
// its message at once.
const streamPatience = 100 * time.Millisecond

// listenAttempts is how many times to look for a port that is free for both TCP and UDP.
const listenAttempts = 10

// newSockets listens as memberlist would by itself, and stores the chosen port in
// its configuration.
func newSockets(c *memberlist.Config, most int, links Links, log *slog.Logger, listLog *log.Logger) (*sockets, error) {
	var nt *memberlist.NetTransport
	var err error
	for range listenAttempts {
		nt, err = memberlist.NewNetTransport(&memberlist.NetTransportConfig{
			BindAddrs: []string{c.BindAddr}, BindPort: c.BindPort, Logger: listLog,
		})
		if err == nil || c.BindPort != 0 {
			break
		}
	}
	if err != nil {
		addr, _ := netip.ParseAddr(c.BindAddr) // always valid: memberlistConfig set it
		bind := netip.AddrPortFrom(addr, uint16(c.BindPort))
		return nil, fmt.Errorf("membership: gossip on %s: %w", bind, listenError(bind, err))
	}
	if c.BindPort == 0 {
		c.BindPort = nt.GetAutoBindPort()
		c.AdvertisePort = c.BindPort
	}
	s := &sockets{NetTransport: nt, links: links, accepted: make(chan net.Conn), stop: make(chan struct{}), done: make(chan struct{})}
	s.pool = conns.NewPool(most, streamPatience, func() {
		log.Warn("too many gossip connections; closing silent ones", "connections", most)
	})
	go s.accept() // Shutdown waits for it
	return s, nil
}

// listenError tries to listen once more to find out why gossip can't: memberlist returns the
// reason only as text. If it succeeds, it returns err.
func listenError(bind netip.AddrPort, err error) error {
	stream, again := net.ListenTCP("tcp", net.TCPAddrFromAddrPort(bind))
	if again != nil {
		return again
	}
	defer stream.Close() // it was never used
	packets, again := net.ListenUDP("udp", net.UDPAddrFromAddrPort(bind))
	if again != nil {
		return again
	}
	defer packets.Close()
	return err
}

// accept passes connections on once the pool has room for them.
func (s *sockets) accept() {
	defer close(s.done)
	for {
		select {
		case c := <-s.NetTransport.StreamCh():
			if s.links != nil {
				c = s.links.Accepted(c)
			}
			held := s.pool.Add(c)
			if held == nil {
				continue
			}
			select {
			case s.accepted <- held:
			case <-s.stop:
				_ = held.Close()
			}
		case <-s.stop:
			return
		}
	}
}

// StreamCh implements memberlist.Transport.
func (s *sockets) StreamCh() <-chan net.Conn { return s.accepted }

// Shutdown implements memberlist.Transport. The listener's goroutine may be waiting for accept
// to take a connection, so accept continues until the listener has ended.
func (s *sockets) Shutdown() error {
	s.pool.Close()
	err := s.NetTransport.Shutdown()
	close(s.stop)
	<-s.done
	return err
}
