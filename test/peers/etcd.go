package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/bench"
)

// etcdRequestBytes is the largest limit for requests that etcd recommends.
const etcdRequestBytes = 10 << 20

type etcdSystem struct {
	binary string
	net    *network
}

// etcdCluster stores each event under a new key, and each batch in a transaction. etcd acknowledges it once
// a quorum has synced it.
type etcdCluster struct {
	processes
	clientAddrs []string
	version     string
}

func (s etcdSystem) start(ctx context.Context, dir string, nodes int) (_ bench.Peer, err error) {
	c := new(etcdCluster)
	defer func() {
		if err != nil {
			err = errors.Join(err, c.Close())
		}
	}()
	addrs, err := c.addrs(2 * nodes)
	if err != nil {
		return nil, err
	}
	c.clientAddrs = addrs[nodes:]
	var members []string
	for i, peer := range addrs[:nodes] {
		members = append(members, fmt.Sprintf("n%d=http://%s", i, peer))
	}
	for i, client := range c.clientAddrs {
		name, peer, _ := strings.Cut(members[i], "=")
		listen, err := s.net.relay(addrs[i])
		if err != nil {
			return nil, err
		}
		home := filepath.Join(dir, name)
		if err := c.run(home, s.binary,
			"--name", name, "--data-dir", filepath.Join(home, "data"), "--initial-cluster", strings.Join(members, ","),
			"--listen-peer-urls", "http://"+listen, "--initial-advertise-peer-urls", peer,
			"--listen-client-urls", "http://"+client, "--advertise-client-urls", "http://"+client,
			"--quota-backend-bytes", "8589934592", // the largest size that etcd recommends
			"--max-txn-ops", "4096", "--max-request-bytes", fmt.Sprint(etcdRequestBytes), // for batches
			"--log-level", "error", // by default, it logs every request that takes over 100 ms
		); err != nil {
			return nil, err
		}
	}
	_, err = c.leader(ctx)
	return c, err
}

func dialEtcd(addrs ...string) (*clientv3.Client, error) {
	return clientv3.New(clientv3.Config{Endpoints: addrs, Logger: zap.NewNop(), MaxCallSendMsgSize: etcdRequestBytes})
}

// leader returns the leader's address.
func (c *etcdCluster) leader(ctx context.Context) (leader string, _ error) {
	client, err := dialEtcd(c.clientAddrs...)
	if err != nil {
		return "", err
	}
	defer client.Close()
	err = c.await(ctx, func(ctx context.Context) error {
		for _, addr := range c.clientAddrs {
			s, err := client.Status(ctx, addr)
			if err != nil {
				return fmt.Errorf("status of %s: %w", addr, err)
			}
			if s.Leader == s.Header.MemberId {
				leader = addr
				c.version = s.Version
				return nil
			}
		}
		return errors.New("no leader")
	})
	return leader, err
}

// Version implements bench.Peer.
func (c *etcdCluster) Version() string { return "etcd " + c.version }

// Connect implements bench.Peer. The writers share a connection, as they do with Exonode's client.
func (c *etcdCluster) Connect(ctx context.Context, _ int, _ []byte) (bench.Conn, error) {
	leader, err := c.leader(ctx)
	if err != nil {
		return bench.Conn{}, err
	}
	client, err := dialEtcd(leader)
	if err != nil {
		return bench.Conn{}, err
	}
	submit := func(ctx context.Context, _ int, e chain.Event) error {
		_, err := client.Put(ctx, e.ID, string(record(&e)))
		return err
	}
	batch := func(ctx context.Context, events []chain.Event) error {
		puts := make([]clientv3.Op, len(events))
		for i := range events {
			puts[i] = clientv3.OpPut(events[i].ID, string(record(&events[i])))
		}
		_, err := client.Txn(ctx).Then(puts...).Commit()
		return err
	}
	return bench.Conn{Events: bench.EventConn{Submit: submit, Batch: batch, Stream: inBatches(512, batch)}, Close: client.Close}, nil
}

// Check implements bench.Peer.
func (c *etcdCluster) Check(ctx context.Context, acknowledged uint64) error {
	client, err := dialEtcd(c.clientAddrs...)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	res, err := client.Get(ctx, "", clientv3.WithPrefix(), clientv3.WithCountOnly())
	if err != nil {
		return fmt.Errorf("count keys: %w", err)
	}
	return sameCount(uint64(res.Count), acknowledged)
}
