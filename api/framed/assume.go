package framed

import "sync"

// assumed has the addresses of AssumeDirect as its keys.
var assumed sync.Map

// AssumeDirect lets this process's clients try the protocol at some addresses, as host:port, without seeing the mark.
// Only benchmarks call it, for nodes that they have started. Nodes before 0.3.0 may have the protocol, but lack the mark.
func AssumeDirect(addrs ...string) (forget func()) {
	for _, addr := range addrs {
		assumed.Store(addr, true)
	}
	return func() {
		for _, addr := range addrs {
			assumed.Delete(addr)
		}
	}
}

// AssumedDirect reports whether AssumeDirect applies to an address.
func AssumedDirect(addr string) bool {
	_, ok := assumed.Load(addr)
	return ok
}
