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

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/api/exonode/v1/exonodev1connect"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
)

// submitter submits an event, and waits for the answer. w is the number of the writer. It is safe for
// concurrent use.
type submitter func(ctx context.Context, w int, e chain.Event) (receipt, error)

// streamer submits events, with up to StreamWindow unanswered ones. It calls acked for each event, in
// order. w is the number of the stream.
type streamer func(ctx context.Context, w int, events iter.Seq[chain.Event], acked func(receipt)) error

// batcher submits events in one request, and waits for the answer. It is safe for concurrent use.
type batcher func(ctx context.Context, events []chain.Event) ([]receipt, error)

// driver connects the writers of a cell to a cluster. Cells of GoStream use stream, those of HTTPBatch
// use batch, and others submit.
type driver struct {
	submit submitter
	stream streamer
	batch  batcher
	close  func() error
}

// receipt is the content of an acknowledgement.
type receipt struct {
	key      chain.Key
	sequence uint64
	hash     chain.Hash
}

// connections are the clients of a cell.
type connections struct {
	clients    []*client.Client
	transports []*http.Transport
}

func (c *connections) client(addrs []string, cfg *tls.Config, source string, spread bool) (*client.Client, error) {
	cl, err := client.New(client.Config{Addresses: addrs, TLS: cfg, Workspace: workspace, Source: source, Spread: spread})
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
	d = &driver{close: conns.close}
	switch c.Client {
	case GoStream:
		d.stream, err = b.streamer(conns, c)
	case HTTPBatch:
		plain := conns.http(&http.Transport{MaxIdleConnsPerHost: c.Writers, TLSClientConfig: b.cfg.TLS.Clone()})
		leader := b.addrs[0]
		d.batch = func(ctx context.Context, events []chain.Event) ([]receipt, error) {
			return postBatch(ctx, plain, leader, events)
		}
	default:
		d.submit, err = b.submitter(conns, c)
	}
	if err != nil {
		return nil, errors.Join(err, conns.close())
	}
	return d, nil
}

func (b *bench) streamer(conns *connections, c Cell) (_ streamer, err error) {
	clients := make([]*client.Client, c.Writers)
	for w := range clients {
		if clients[w], err = conns.client(b.addrs[w%len(b.addrs):][:1], b.cfg.TLS, b.acked.source, false); err != nil {
			return nil, err
		}
	}
	return func(ctx context.Context, w int, events iter.Seq[chain.Event], acked func(receipt)) error {
		return pump(ctx, clients[w], acked, func(yield func(chain.Event, error) bool) {
			for e := range events {
				if !yield(e, nil) {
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
			acked(receipt{ack.Key, ack.Sequence, ack.Hash})
		}
		return err
	}})
	return err
}

func (b *bench) submitter(conns *connections, c Cell) (submitter, error) {
	addrs := b.addrs
	if c.Target == Leader {
		addrs = addrs[:1]
	}
	switch c.Client {
	case GRPC:
		return grpcSubmitter(conns, addrs, b.cfg.TLS, c.Writers), nil
	case HTTP: // each writer has its own connection
		plain := conns.http(&http.Transport{MaxIdleConnsPerHost: c.Writers, TLSClientConfig: b.cfg.TLS.Clone()})
		return func(ctx context.Context, w int, e chain.Event) (receipt, error) {
			return post(ctx, plain, addrs[w%len(addrs)], &e)
		}, nil
	}
	cl, err := conns.client(addrs, b.cfg.TLS, b.acked.source, c.Target == All)
	return func(ctx context.Context, _ int, e chain.Event) (receipt, error) {
		ack, err := cl.Append(ctx, e)
		return receipt{e.Key(), ack.Sequence, ack.Hash}, err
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
func grpcSubmitter(conns *connections, addrs []string, cfg *tls.Config, writers int) submitter {
	clients := make([]exonodev1connect.LedgerServiceClient, max(len(addrs), (writers+writersPerConn-1)/writersPerConn))
	for i := range clients {
		t := &http.Transport{Protocols: new(http.Protocols), TLSClientConfig: cfg.Clone()}
		t.Protocols.SetHTTP2(true)
		t.Protocols.SetUnencryptedHTTP2(true)
		clients[i] = exonodev1connect.NewLedgerServiceClient(conns.http(t), baseURL(addrs[i%len(addrs)]), connect.WithGRPC())
	}
	return func(ctx context.Context, w int, e chain.Event) (receipt, error) {
		e.ContentType = "application/json"
		res, err := clients[w%len(clients)].Append(ctx, &exonodev1.AppendRequest{Event: api.EventToProto(&e)})
		r := receipt{key: e.Key(), sequence: res.GetAck().GetSequence()}
		hash := res.GetAck().GetHash()
		if err == nil && copy(r.hash[:], hash) != len(r.hash) {
			err = fmt.Errorf("the acknowledgement of %s has a hash with %d bytes", e.ID, len(hash))
		}
		return r, err
	}
}

// appendJSON appends an event as a CloudEvent. None of its texts needs escaping.
func appendJSON(b []byte, e *chain.Event) []byte {
	for _, piece := range [...]string{
		`{"specversion":"1.0","id":"`, e.ID, `","source":"`, e.Source, `","type":"`, e.Kind, `","workspace":"`, e.Workspace,
		`","subject":"`, e.Subject, `","` + chain.ActorExtension + `":"`, e.Actor(), `","datacontenttype":"application/json","data":`,
	} {
		b = append(b, piece...)
	}
	b = append(b, e.Payload...)
	return append(b, '}')
}

// ackJSON is the answer for one event over HTTP.
type ackJSON struct {
	Sequence json.Number `json:"sequence"`
	Hash     chain.Hash  `json:"hash"`
}

func (a ackJSON) receipt(e *chain.Event) (receipt, error) {
	seq, err := a.Sequence.Int64()
	return receipt{e.Key(), uint64(seq), a.Hash}, err
}

// post posts a CloudEvent in structured mode.
func post(ctx context.Context, c *http.Client, addr string, e *chain.Event) (receipt, error) {
	var ack ackJSON
	if err := postJSON(ctx, c, addr, "application/cloudevents+json", appendJSON(nil, e), &ack); err != nil {
		return receipt{}, err
	}
	return ack.receipt(e)
}

// postBatch posts CloudEvents in batched mode.
func postBatch(ctx context.Context, c *http.Client, addr string, events []chain.Event) (_ []receipt, err error) {
	body := append(make([]byte, 0, len(events)*(len(events[0].Payload)+320)), '[')
	for i := range events {
		body = append(appendJSON(body, &events[i]), ',')
	}
	body[len(body)-1] = ']'
	var answer struct {
		Results []ackJSON `json:"results"`
	}
	if err := postJSON(ctx, c, addr, "application/cloudevents-batch+json", body, &answer); err != nil {
		return nil, err
	}
	if len(answer.Results) != len(events) {
		return nil, fmt.Errorf("POST /v1/events: %d results for %d events", len(answer.Results), len(events))
	}
	receipts := make([]receipt, len(events))
	for i, ack := range answer.Results {
		if receipts[i], err = ack.receipt(&events[i]); err != nil {
			return nil, err
		}
	}
	return receipts, nil
}

// postJSON posts events, and decodes the answer. It fails unless all events are in the chain.
func postJSON(ctx context.Context, c *http.Client, addr, contentType string, body []byte, answer any) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, baseURL(addr)+"/v1/events", bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", contentType)
	req.Header.Set("Prefer", "return=minimal") // only shortens the answer to a batch
	res, err := c.Do(req)
	if err != nil {
		return err
	}
	text, err := io.ReadAll(res.Body)
	if err = errors.Join(err, res.Body.Close()); err != nil {
		return err
	}
	if res.StatusCode != http.StatusOK && res.StatusCode != http.StatusCreated {
		return fmt.Errorf("POST /v1/events: %s: %.1000s", res.Status, bytes.TrimSpace(text))
	}
	if err := json.Unmarshal(text, answer); err != nil {
		return fmt.Errorf("POST /v1/events: %w: %.1000s", err, bytes.TrimSpace(text))
	}
	return nil
}
