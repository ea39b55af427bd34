package bench

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"strings"

	"connectrpc.com/connect"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/api/exonode/v1/exonodev1connect"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
)

// The events of a benchmark. Both kinds are built in and have a schema, so the cluster validates
// every payload. One of them has a gate.
const (
	workspace = "bench"
	gatedKind = "agent.spawn"
	plainKind = "agent.exit"
)

// payload returns a payload of the given size.
func payload(gated bool, size int) []byte {
	format := `{"agent_id":"%s","pid":4711,"exit_code":0}`
	if gated {
		format = `{"agent_id":"agent-1","pid":4711,"parent_pid":1,"program":"%s"}`
	}
	fixed := len(format) - len("%s")
	return fmt.Appendf(nil, format, strings.Repeat("x", max(0, size-fixed)))
}

func (c Cell) kind() string {
	if c.Gated {
		return gatedKind
	}
	return plainKind
}

// submitter submits the payload as an event with an id, and waits for the answer. w is the number of
// the writer. It is safe for concurrent use.
type submitter func(ctx context.Context, w int, id string) (receipt, error)

// streamer submits the payload once per id, with up to StreamWindow unanswered events. It calls acked
// for each event, in order. w is the number of the stream.
type streamer func(ctx context.Context, w int, ids iter.Seq[string], acked func(receipt)) error

// driver connects the writers of a cell to a cluster. Cells of GoStream use stream, and others submit.
type driver struct {
	submit submitter
	stream streamer
	close  func() error
}

// receipt is the content of an acknowledgement.
type receipt struct {
	id       string
	sequence uint64
	hash     chain.Hash
}

// event has the fields that all events of a cell share.
type event struct {
	source, kind string
	payload      []byte
}

// connections are the clients of a cell.
type connections struct {
	clients    []*client.Client
	transports []*http.Transport
}

func (c *connections) client(addrs []string, cfg *tls.Config, ev event, spread bool) (*client.Client, error) {
	cl, err := client.New(client.Config{Addresses: addrs, TLS: cfg, Workspace: workspace, Source: ev.source, Spread: spread})
	if err == nil {
		c.clients = append(c.clients, cl)
	}
	return cl, err
}

func (c *connections) http(t *http.Transport) *http.Client {
	c.transports = append(c.transports, t)
	return &http.Client{Transport: t}
}

func (c *connections) close() (err error) {
	for _, t := range c.transports {
		t.CloseIdleConnections()
	}
	for _, cl := range c.clients {
		err = errors.Join(err, cl.Close())
	}
	return err
}

// connect returns the driver for a cell. The caller must close it.
func (b *bench) connect(c Cell) (d *driver, err error) {
	conns := new(connections)
	ev := event{source: b.acked.source, kind: c.kind(), payload: payload(c.Gated, b.cfg.Payload)}
	d = &driver{close: conns.close}
	if c.Client == GoStream {
		d.stream, err = b.streamer(conns, c, ev)
	} else {
		d.submit, err = b.submitter(conns, c, ev)
	}
	if err != nil {
		return nil, errors.Join(err, conns.close())
	}
	return d, nil
}

func (b *bench) streamer(conns *connections, c Cell, ev event) (_ streamer, err error) {
	clients := make([]*client.Client, c.Writers)
	for w := range clients {
		if clients[w], err = conns.client(b.addrs[w%len(b.addrs):][:1], b.cfg.TLS, ev, false); err != nil {
			return nil, err
		}
	}
	return func(ctx context.Context, w int, ids iter.Seq[string], acked func(receipt)) error {
		return pump(ctx, clients[w], acked, func(yield func(chain.Event, error) bool) {
			for id := range ids {
				if !yield(chain.Event{ID: id, Kind: ev.kind, Payload: ev.payload}, nil) {
					return
				}
			}
		})
	}, nil
}

// pump submits events on one stream, and stops at the first failure.
func pump(ctx context.Context, c *client.Client, acked func(receipt), events iter.Seq2[chain.Event, error]) error {
	_, err := c.Pump(ctx, events, client.PumpOptions{Window: StreamWindow, Acked: func(_ uint64, ack client.Ack, err error) error {
		if err == nil {
			acked(receipt{ack.Key.ID, ack.Sequence, ack.Hash})
		}
		return err
	}})
	return err
}

func (b *bench) submitter(conns *connections, c Cell, ev event) (submitter, error) {
	addrs := b.addrs
	if c.Target == Leader {
		addrs = addrs[:1]
	}
	switch c.Client {
	case GRPC:
		return grpcSubmitter(conns, addrs, b.cfg.TLS, ev, c.Writers), nil
	case HTTP: // each writer has its own connection
		plain := conns.http(&http.Transport{MaxIdleConnsPerHost: c.Writers, TLSClientConfig: b.cfg.TLS.Clone()})
		return func(ctx context.Context, w int, id string) (receipt, error) {
			return post(ctx, plain, addrs[w%len(addrs)], ev, id)
		}, nil
	}
	cl, err := conns.client(addrs, b.cfg.TLS, ev, c.Target == All)
	return func(ctx context.Context, _ int, id string) (receipt, error) {
		ack, err := cl.Append(ctx, chain.Event{ID: id, Kind: ev.kind, Payload: ev.payload})
		return receipt{id, ack.Sequence, ack.Hash}, err
	}, err
}

// baseURL returns the URL for an address.
func baseURL(addr string) string {
	if strings.Contains(addr, "://") {
		return strings.TrimRight(addr, "/")
	}
	return "http://" + addr
}

// writersPerConn is the number of writers per gRPC connection. This simulates several clients with
// moderate concurrency, instead of one with a thousand calls.
const writersPerConn = 64

// grpcSubmitter uses gRPC over HTTP/2, with the client of Connect.
func grpcSubmitter(conns *connections, addrs []string, cfg *tls.Config, ev event, writers int) submitter {
	clients := make([]exonodev1connect.LedgerServiceClient, max(len(addrs), (writers+writersPerConn-1)/writersPerConn))
	for i := range clients {
		t := &http.Transport{Protocols: new(http.Protocols), TLSClientConfig: cfg.Clone()}
		t.Protocols.SetHTTP2(true)
		t.Protocols.SetUnencryptedHTTP2(true)
		clients[i] = exonodev1connect.NewLedgerServiceClient(conns.http(t), baseURL(addrs[i%len(addrs)]), connect.WithGRPC())
	}
	return func(ctx context.Context, w int, id string) (receipt, error) {
		res, err := clients[w%len(clients)].Append(ctx, &exonodev1.AppendRequest{Event: &exonodev1.Event{
			Workspace: workspace, Source: ev.source, Id: id, Kind: ev.kind, Data: ev.payload, ContentType: "application/json",
		}})
		r, hash := receipt{id: id, sequence: res.GetAck().GetSequence()}, res.GetAck().GetHash()
		if err == nil && copy(r.hash[:], hash) != len(r.hash) {
			err = fmt.Errorf("the acknowledgement of %s has a hash with %d bytes", id, len(hash))
		}
		return r, err
	}
}

// post posts a CloudEvent in structured mode.
func post(ctx context.Context, c *http.Client, addr string, ev event, id string) (receipt, error) {
	body := fmt.Appendf(nil, `{"specversion":"1.0","id":%q,"source":%q,"type":%q,"workspace":%q,"datacontenttype":"application/json","data":%s}`,
		id, ev.source, ev.kind, workspace, ev.payload)
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, baseURL(addr)+"/v1/events", bytes.NewReader(body))
	if err != nil {
		return receipt{}, err
	}
	req.Header.Set("Content-Type", "application/cloudevents+json")
	res, err := c.Do(req)
	if err != nil {
		return receipt{}, err
	}
	answer, err := io.ReadAll(res.Body)
	if err = errors.Join(err, res.Body.Close()); err != nil {
		return receipt{}, err
	}
	if res.StatusCode/100 != 2 {
		return receipt{}, fmt.Errorf("POST /v1/events: %s: %s", res.Status, bytes.TrimSpace(answer))
	}
	var ack struct {
		Sequence json.Number `json:"sequence"`
		Hash     chain.Hash  `json:"hash"`
	}
	if err := json.Unmarshal(answer, &ack); err != nil {
		return receipt{}, fmt.Errorf("POST /v1/events: %w: %s", err, bytes.TrimSpace(answer))
	}
	seq, err := ack.Sequence.Int64()
	return receipt{id, uint64(seq), ack.Hash}, err
}
