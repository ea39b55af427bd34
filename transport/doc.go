// Package transport carries the traffic between the nodes of a cluster, except gossip: raft's RPCs,
// calls (forwarded requests), range fetches, and the calls for forming and joining. One listener
// serves all four classes. The TLS application protocol gives a connection's class.
//
// This package is not meant for use in other programs.
// To work with a cluster, use [github.com/exonode/exonode/client].
//
// The peer is authenticated before any payload is read. Every node has its own Ed25519 key, and its
// node ID is a hash of that key. So the mutual TLS 1.3 handshake proves the ID, with self-signed
// certificates. After a rotation, the certificate links the new key to the first one. A dialer
// states the ID that it expects; only a join may accept any node.
//
// Members, which package members implements with raft's latest configuration, decides what a peer may
// do. Only members may send raft's RPCs and calls. Fetch and join connections instead prove that
// they know the cluster's secret, with a proof that is bound to their TLS session.
//
// After the handshake, the two ends exchange one frame each, in every class. From then on, only the
// dialer sends requests, and the acceptor answers them.
//
//	dialer                                    acceptor
//	  hello {version, rules, own server ID,
//	         target server ID, tag, proof}  →
//	                                        ←  welcome {version, status, proof, rules}
//
// Tag and proof are empty on raft and call connections, on which a meeting may follow (see Runs). Every frame is a big-endian uint32 length
// followed by that many bytes. The length excludes its own four bytes.
//
// An acceptor that is slow to answer sends signs of life (signs.go), and a dialer replaces a connection that stays
// silent (silence.go). A transfer doesn't time out while it makes progress (progress.go).
//
// The package makes no decisions about membership, and holds no state except its connections. It
// knows nothing about entries or commands: the payloads of calls are opaque. Package node
// constructs it, and only its parts call it.
package transport
