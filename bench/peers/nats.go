package main

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"strings"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"golang.org/x/sync/errgroup"

	"github.com/exonode/exonode/bench"
)

type natsSystem struct {
	binary string
	// syncAlways makes the servers sync before they acknowledge. By default, they sync every two minutes.
	syncAlways bool
}

// natsCluster stores events in one stream, in files, with a replica per server. Messages have no ID,
// so the servers don't spend time on detecting duplicates.
type natsCluster struct {
	processes
	urls    map[string]string // by server name
	version string
}

// stream is the name of the stream, and its subject.
const stream = "bench"

func (s natsSystem) start(ctx context.Context, dir string, nodes int) (_ bench.Peer, err error) {
	c := &natsCluster{urls: make(map[string]string)}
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
	if err := os.WriteFile(config, fmt.Appendf(nil, "jetstream {\n%s\n}\n", sync), 0o600); err != nil {
		return nil, err
	}
	for i, route := range addrs[:nodes] {
		name, client := fmt.Sprint("n", i), addrs[nodes+i]
		host, port, _ := strings.Cut(client, ":")
		c.urls[name] = "nats://" + client
		home := filepath.Join(dir, name)
		if err := c.run(home, s.binary,
			"--config", config, "--name", name, "--store_dir", home, "--addr", host, "--port", port,
			"--cluster_name", "bench", "--cluster", "nats://"+route, "--routes", "nats://"+strings.Join(addrs[:nodes], ",nats://"),
		); err != nil {
			return nil, err
		}
	}
	return c, c.ask(ctx, func(ctx context.Context, js jetstream.JetStream) error {
		c.version = js.Conn().ConnectedServerVersion()
		_, err := js.CreateStream(ctx, jetstream.StreamConfig{Name: stream, Storage: jetstream.FileStorage, Replicas: nodes})
		return err
	})
}

func dialNATS(url string) (jetstream.JetStream, error) {
	conn, err := nats.Connect(url, nats.NoReconnect())
	if err != nil {
		return nil, err
	}
	js, err := jetstream.New(conn, jetstream.WithDefaultTimeout(patience),
		// Conn.Stream limits the window. The client's own limit would fail after a short wait.
		jetstream.WithPublishAsyncMaxPending(2*bench.StreamWindow), jetstream.WithPublishAsyncTimeout(patience))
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
		if info = s.CachedInfo(); info.Cluster == nil || info.Cluster.Leader == "" {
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
func (c *natsCluster) Connect(ctx context.Context, _ int, payload []byte) (bench.Conn, error) {
	info, err := c.info(ctx)
	if err != nil {
		return bench.Conn{}, err
	}
	js, err := dialNATS(c.urls[info.Cluster.Leader])
	if err != nil {
		return bench.Conn{}, err
	}
	return bench.Conn{
		Submit: func(ctx context.Context, _ int, _ string) error {
			_, err := js.Publish(ctx, stream, payload)
			return err
		},
		Stream: func(ctx context.Context, ids iter.Seq[string], acked func()) error {
			return publishAll(ctx, js, payload, ids, acked)
		},
		Close: func() error { js.Conn().Close(); return nil },
	}, nil
}

// publishAll publishes a message per id, without waiting for each answer.
func publishAll(ctx context.Context, js jetstream.JetStream, payload []byte, ids iter.Seq[string], acked func()) error {
	pending := make(chan jetstream.PubAckFuture, bench.StreamWindow)
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error {
		defer close(pending)
		for range ids {
			answer, err := js.PublishAsync(stream, payload)
			if err != nil {
				return err
			}
			select {
			case pending <- answer:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		return nil
	})
	group.Go(func() error {
		for answer := range pending {
			select {
			case <-answer.Ok():
				acked()
			case err := <-answer.Err():
				return err
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		return nil
	})
	return group.Wait()
}

// Check implements bench.Peer.
func (c *natsCluster) Check(ctx context.Context, acknowledged uint64) error {
	info, err := c.info(ctx)
	if err != nil {
		return err
	}
	return sameCount(info.State.Msgs, acknowledged)
}
