package node

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strconv"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/discovery"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/transport"
)

// nobody is the transport.Members of a node that doesn't belong to a cluster yet.
type nobody struct{}

func (nobody) Member(string) (raft.ServerID, bool) { return "", false }
func (nobody) Leader() string                      { return "" }
func (nobody) Voter(string) bool                   { return false }
func (nobody) Removed(string) bool                 { return false }

// CheckSeed checks that the node at a seed address has the same cluster secret and genesis.
// Both sides prove theirs, as when a node joins. CheckSeed uses a temporary key, and requests
// nothing. Errors wrap membership.ErrWrongSecret or ErrForeignCluster, or say that no node
// answered.
func CheckSeed(ctx context.Context, cluster *ClusterFile, seed string) error {
	return visitSeed(cluster, nil, seed, func(t *transport.Transport, addr string) error {
		hello, err := json.Marshal(membership.Hello{
			Genesis: cluster.Hash, Self: membership.Member{NodeID: t.NodeID(), ServerID: string(t.ServerID())}, State: membership.Forming,
		})
		if err != nil {
			return err
		}
		// Both sides prove the secret while they connect. The answer to the greeting adds nothing.
		_, _, err = callAt(ctx, t, addr, membership.MethodHello, hello)
		return err
	})
}

// visitSeed calls visit with a seed's address, and a transport. If self is nil, the transport has a temporary key.
func visitSeed(cluster *ClusterFile, self *transport.Identity, seed string, visit func(t *transport.Transport, addr string) error) (err error) {
	where, err := discovery.ParseSeed(seed, DefaultPeerPort)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrConfig, err)
	}
	t, err := strangerTransport(cluster.Secret, cluster.Hash, self, nil)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, t.Close()) }()
	host := where.Name
	if host == "" {
		host = where.Addr.String()
	}
	return visit(t, net.JoinHostPort(host, strconv.Itoa(int(where.Port))))
}

// strangerTransport returns a transport that only makes calls of the join class. If self is nil, it has a
// temporary key. dial may be nil.
func strangerTransport(secret transport.Secret, genesis chain.Hash, self *transport.Identity, dial func(context.Context, string) (net.Conn, error)) (*transport.Transport, error) {
	return callingTransport(secret, genesis, self, dial, transport.Rules{Newest: gates.NewestRules})
}

// callingTransport is strangerTransport with the rules versions that it names to its peers.
func callingTransport(
	secret transport.Secret, genesis chain.Hash, self *transport.Identity,
	dial func(context.Context, string) (net.Conn, error), rules transport.Rules,
) (*transport.Transport, error) {
	if self == nil {
		self = temporaryIdentity()
	}
	incarnation, err := transport.NewIncarnation()
	if err != nil {
		return nil, err
	}
	return transport.New(transport.Config{
		Identity:    self,
		Incarnation: incarnation,
		Listener:    deaf{},
		Dial:        dial,
		Members:     nobody{},
		Resolve:     func(string) (string, bool) { return "", false },
		Secret:      secret,
		Genesis:     genesis,
		Logger:      slog.New(slog.DiscardHandler),
		Rules:       func() transport.Rules { return rules },
		RulesFloor:  gates.LiveRules,
	})
}

func temporaryIdentity() *transport.Identity {
	var key [ed25519.SeedSize]byte
	rand.Read(key[:])
	return transport.NewIdentity(key)
}

// deaf is the listener of a transport that accepts no connections.
type deaf struct{}

func (deaf) Accept() (net.Conn, error) { return nil, net.ErrClosed }
func (deaf) Close() error              { return nil }
func (deaf) Addr() net.Addr            { return new(net.TCPAddr) }
