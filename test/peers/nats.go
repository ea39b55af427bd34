package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/bench"
)

type natsSystem struct {
	binary string
	// syncAlways makes the servers sync before they acknowledge. By default, they sync every two minutes.
	syncAlways bool
	// withIDs gives each message an ID, by which the servers reject a duplicate within two minutes.
	withIDs bool
	net     *network
}

// natsCluster stores events in one stream, in files, with a replica per server.
type natsCluster struct {
	processes
	withIDs bool
	urls    map[string]string // by server name
	version string
	batches atomic.Uint64 // the last ID of a batch
}

// stream is the name of the stream, and its subject.
const stream = "bench"

func (s natsSystem) start(ctx context.Context, dir string, nodes int) (_ bench.Peer, err error) {
	c := &natsCluster{withIDs: s.withIDs, urls: make(map[string]string)}
	defer func() {
		if err != nil {
			err = errors.Join(err, c.Close())
		}
	}()
	addrs, err := c.addrs(2 * nodes)
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	sync := ""
	if s.syncAlways {
		sync = "sync_interval: always"
	}
	config := filepath.Join(dir, "nats.conf")
	if err := os.WriteFile(config, fmt.Appendf(nil, "jetstream {\n%s\nlimits { batch { max_msgs: 4096 } }\n}\n", sync), 0o600); err != nil {
		return nil, err
	}
	for i, route := range addrs[:nodes] {
		name := fmt.Sprint("n", i)
		client := addrs[nodes+i]
		host, port, _ := strings.Cut(client, ":")
		c.urls[name] = "nats://" + client
		listen, err := s.net.relay(route)
		if err != nil {
			return nil, err
		}
		home := filepath.Join(dir, name)
		if err := c.run(home, s.binary,
			"--config", config, "--name", name, "--store_dir", home, "--addr", host, "--port", port,
			"--cluster_name", "bench", "--cluster", "nats://"+listen, "--cluster_advertise", route,
			"--routes", "nats://"+strings.Join(addrs[:nodes], ",nats://"),
		); err != nil {
			return nil, err
		}
	}
	return c, c.ask(ctx, func(ctx context.Context, js jetstream.JetStream) error {
		c.version = js.Conn().ConnectedServerVersion()
		_, err := js.CreateStream(ctx, jetstream.StreamConfig{
			Name: stream, Storage: jetstream.FileStorage, Replicas: nodes, AllowAtomicPublish: true,
		})
		return err
	})
}

func dialNATS(url string) (jetstream.JetStream, error) {
	conn, err := nats.Connect(url, nats.NoReconnect())
	if err != nil {
		return nil, err
	}
	js, err := jetstream.New(conn, jetstream.WithDefaultTimeout(patience))
	if err != nil {
		conn.Close()
	}
	return js, err
}

// ask calls try with a connection until it succeeds.
func (c *natsCluster) ask(ctx context.Context, try func(context.Context, jetstream.JetStream) error) error {
	return c.await(ctx, func(ctx context.Context) error {
		js, err := dialNATS(c.urls["n0"])
		if err != nil {
			return err
		}
		defer js.Conn().Close()
		return try(ctx, js)
	})
}

// info waits until the stream has a leader and its other replicas are current.
func (c *natsCluster) info(ctx context.Context) (info *jetstream.StreamInfo, err error) {
	err = c.ask(ctx, func(ctx context.Context, js jetstream.JetStream) error {
		s, err := js.Stream(ctx, stream)
		if err != nil {
			return err
		}
		info = s.CachedInfo()
		if info.Cluster == nil || info.Cluster.Leader == "" {
			return errors.New("the stream has no leader")
		}
		for _, r := range info.Cluster.Replicas {
			if !r.Current {
				return fmt.Errorf("replica %s is behind", r.Name)
			}
		}
		return nil
	})
	return info, err
}

// Version implements bench.Peer.
func (c *natsCluster) Version() string { return "nats-server " + c.version }

// Connect implements bench.Peer. The writers share a connection, as they do with Exonode's client.
func (c *natsCluster) Connect(ctx context.Context, _ int, _ []byte) (bench.Conn, error) {
	info, err := c.info(ctx)
	if err != nil {
		return bench.Conn{}, err
	}
	js, err := dialNATS(c.urls[info.Cluster.Leader])
	if err != nil {
		return bench.Conn{}, err
	}
	submit := func(ctx context.Context, _ int, e chain.Event) error {
		m := &nats.Msg{Subject: stream, Header: nats.Header{}}
		c.fill(m, &e)
		_, err := js.PublishMsg(ctx, m)
		return err
	}
	batch := func(ctx context.Context, events []chain.Event) error { return c.publishBatch(ctx, js.Conn(), events) }
	return bench.Conn{
		Events: bench.EventConn{Submit: submit, Batch: batch, Stream: inBatches(1024, batch)},
		Close:  func() error { js.Conn().Close(); return nil },
	}, nil
}

// fill puts an event into a message.
func (c *natsCluster) fill(m *nats.Msg, e *chain.Event) {
	m.Data = record(e)
	if c.withIDs {
		m.Header.Set(jetstream.MsgIDHeader, e.ID)
	}
}

// publishBatch stores events as an atomic batch, for which the client library has no API. The server
// only answers the last message, which commits the batch. Short IDs keep the headers small.
func (c *natsCluster) publishBatch(ctx context.Context, conn *nats.Conn, events []chain.Event) error {
	n := len(events)
	m := &nats.Msg{Subject: stream, Header: nats.Header{"Nats-Batch-Id": {strconv.FormatUint(c.batches.Add(1), 36)}}}
	for i := 1; i < n; i++ {
		c.fill(m, &events[i-1])
		m.Header.Set("Nats-Batch-Sequence", strconv.Itoa(i))
		if err := conn.PublishMsg(m); err != nil {
			return err
		}
	}
	c.fill(m, &events[n-1])
	m.Header.Set("Nats-Batch-Sequence", strconv.Itoa(n))
	m.Header.Set("Nats-Batch-Commit", "1")
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	answer, err := conn.RequestMsgWithContext(ctx, m)
	if err != nil {
		return err
	}
	var ack struct{ Count int }
	if err := json.Unmarshal(answer.Data, &ack); err != nil || ack.Count != n {
		return fmt.Errorf("the server answered a batch of %d messages with %s", n, answer.Data)
	}
	return nil
}

func (c *natsCluster) count(ctx context.Context) (uint64, error) {
	info, err := c.info(ctx)
	if err != nil {
		return 0, err
	}
	return info.State.Msgs, nil
}

// Check implements bench.Peer.
func (c *natsCluster) Check(ctx context.Context, acknowledged uint64) error {
	stored, err := c.count(ctx)
	if err != nil {
		return err
	}
	if err := sameCount(stored, acknowledged); err != nil || !c.withIDs {
		return err
	}
	return checkDuplicates(ctx, c, acknowledged, c.count)
}
