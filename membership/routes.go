package membership

import (
	"net"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

// route says where to send the gossip for a node that announces an address.
type route struct{ announced, reached string }

// Route sends a node's gossip to the address reached, for as long as gossip knows the node at the address announced.
// If the node announces another one, it must fall silent at the previous one: only then does memberlist accept the change.
func (g *Gossip) Route(nodeID, announced, reached string) {
	g.routes.Store(nodeID, route{announced, reached})
}

// routedTransport follows the routes, which it holds by node ID.
type routedTransport struct {
	memberlist.NodeAwareTransport
	routes *sync.Map
}

func (t routedTransport) follow(a memberlist.Address) memberlist.Address {
	if r, ok := t.routes.Load(a.Name); ok && r.(route).announced == a.Addr {
		a.Addr = r.(route).reached
	}
	return a
}

// WriteToAddress implements memberlist.NodeAwareTransport.
func (t routedTransport) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	return t.NodeAwareTransport.WriteToAddress(b, t.follow(a))
}

// DialAddressTimeout implements memberlist.NodeAwareTransport.
func (t routedTransport) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	return t.NodeAwareTransport.DialAddressTimeout(t.follow(a), timeout)
}
