package client

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/api/framed"
)

// avoidUpgrade is how long new streams use batches after an address left an upgrade unanswered.
const avoidUpgrade = 5 * time.Minute

// appendStream is a stream of events to one node. One goroutine sends, and another receives. If the stream
// is broken, Send returns io.EOF, and Receive the reason.
type appendStream interface {
	Send(*rawRequest) error
	// Receive appends the acknowledgements of one message to acks.
	Receive(acks []framed.Ack) ([]framed.Ack, error)
	// History returns the history that the node named for the last message, or the zero value. Only the receiver calls it.
	History() api.History
	CloseRequest() error
	CloseResponse() error
}

// errNoUpgrade means that the framed protocol can't be used at an address. If the address is wrong, a call says why.
var errNoUpgrade = errors.New("the upgrade was declined")

// openStream opens a stream that ends with ctx. If the client reaches a node directly, it uses the framed protocol, which
// costs less. Proxies get batches, which are ordinary calls. A caller's Transport can't carry the framed
// protocol, and gets the streaming RPC if that passes.
func (c *Client) openStream(ctx context.Context, ep *endpoint) (appendStream, error) {
	stream, err := c.upgrade(ctx, ep)
	if err == nil {
		context.AfterFunc(ctx, stream.conn.Close)
		c.wg.Go(stream.conn.KeepAlive)
		c.detector.reached.Store(true)
		return stream, nil
	}
	if !errors.Is(err, errNoUpgrade) {
		return nil, err
	}
	batches := &batchStream{ctx: ctx, ep: ep, queue: make(chan []byte, 64), limit: maxMessageBytes}
	proxied, err := c.sendEmptyBatch(ctx, ep)
	if err != nil {
		return nil, err
	}
	if proxied || c.ownHTTP != nil {
		return batches, nil
	}
	streams, err := c.carriesStreams(ctx, ep)
	if err != nil {
		return nil, err
	}
	if !streams {
		return batches, nil
	}
	return rpcStream{ep.rpc().stream.CallBidiStream(ctx)}, nil
}

// upgrade opens a connection with the framed protocol. It first asks for the mark, since some proxies count an upgrade as
// a failure of the node. Both requests use one connection, so they take the same path.
func (c *Client) upgrade(ctx context.Context, ep *endpoint) (*framedStream, error) {
	silent := ep.silent.Load()
	latelySilent := silent != nil && time.Since(*silent) <= avoidUpgrade
	if c.ownHTTP == nil || latelySilent {
		return nil, errNoUpgrade
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, ep.base+framed.Path, nil)
	if err != nil || !c.ownHTTP.direct(req) {
		return nil, errNoUpgrade
	}
	if err := c.detector.rests.check(req.URL.Host); err != nil {
		return nil, errNoUpgrade // a call says why
	}
	if err := c.authorizeRequest(req); err != nil {
		return nil, connect.NewError(connect.CodeUnauthenticated, err)
	}
	raw, err := c.ownHTTP.dial(ctx, "tcp", req.URL.Host)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, framed.Patience)
	defer cancel()
	stop := context.AfterFunc(ctx, func() { raw.Close() })
	h := newHandshake(raw, req.URL, c.tlsConfig())
	var stream *framedStream
	marked := h.askMark(ctx, ep.base)
	if marked {
		stream = h.askUpgrade(req)
	}
	if !stop() {
		// Probably the node has stopped, and it must get the framed protocol again when it resumes. But if it has just
		// answered, something in between may swallow upgrades.
		if marked {
			ep.silent.Store(new(time.Now()))
		}
		return nil, errStalled
	}
	if stream == nil {
		raw.Close()
		return nil, errNoUpgrade
	}
	return stream, nil
}

// handshake makes the requests that precede the framed protocol on a connection.
type handshake struct {
	conn net.Conn
	in   *bufio.Reader
}

func newHandshake(conn net.Conn, u *url.URL, cfg *tls.Config) handshake {
	if u.Scheme == "https" {
		cfg = cfg.Clone()
		if cfg == nil {
			cfg = new(tls.Config)
		}
		if cfg.ServerName == "" {
			cfg.ServerName = u.Hostname()
		}
		cfg.NextProtos = []string{"http/1.1"}
		conn = tls.Client(conn, cfg)
	}
	return handshake{conn, bufio.NewReader(io.LimitReader(&http1Conn{Conn: conn}, maxProbeBytes))}
}

// askMark reports whether the response to an ordinary request has the mark.
func (h handshake) askMark(ctx context.Context, base string) bool {
	req, err := livezRequest(ctx, base)
	if err != nil {
		return false
	}
	framed.Mark(req.Header)
	res, err := h.exchange(req)
	if err != nil {
		return false
	}
	if !framed.Marked(res.Header) {
		return false
	}
	return res.Body.Close() == nil // this reads the rest of the body
}

// askUpgrade returns the stream, or nil if the upgrade wasn't accepted.
func (h handshake) askUpgrade(req *http.Request) *framedStream {
	req.Header.Set("Connection", "Upgrade")
	req.Header.Set("Upgrade", framed.Protocol)
	res, err := h.exchange(req) //nolint:bodyclose // the body is the connection
	if err != nil || res.StatusCode != http.StatusSwitchingProtocols || !strings.EqualFold(res.Header.Get("Upgrade"), framed.Protocol) {
		return nil
	}
	return &framedStream{conn: framed.New(h.conn, h.in, framed.Patience), history: historyIn(res.Header)}
}

func (h handshake) exchange(req *http.Request) (*http.Response, error) {
	if err := req.Write(h.conn); err != nil {
		return nil, err
	}
	return http.ReadResponse(h.in, req)
}

// framedStream is an appendStream in the framed protocol.
type framedStream struct {
	conn    *framed.Conn
	history api.History
}

// Send implements appendStream.
func (s framedStream) Send(req *rawRequest) error {
	if s.conn.Send(framed.Message, req.bytes) != nil {
		return io.EOF
	}
	return nil
}

// Receive implements appendStream.
func (s framedStream) Receive(acks []framed.Ack) ([]framed.Ack, error) {
	kind, payload, err := s.conn.Receive(maxReadBytes, nil)
	if err != nil {
		return nil, err
	}
	if kind == framed.End {
		detail := new(exonodev1.ErrorDetail)
		if proto.Unmarshal(payload, detail) != nil || detail.GetCode() == "" {
			return nil, io.EOF
		}
		return nil, api.ErrorFromProto(detail)
	}
	return framed.ReadAcks(acks, payload)
}

// History implements appendStream.
func (s framedStream) History() api.History { return s.history }

// CloseRequest implements appendStream.
func (s framedStream) CloseRequest() error { s.conn.Close(); return nil }

// CloseResponse implements appendStream.
func (s framedStream) CloseResponse() error { return nil }

// rpcStream is an appendStream over the RPC.
type rpcStream struct {
	*connect.BidiStreamForClient[rawRequest, exonodev1.AppendStreamResponse]
}

// Receive implements appendStream.
func (s rpcStream) Receive(acks []framed.Ack) ([]framed.Ack, error) {
	res, err := s.BidiStreamForClient.Receive()
	if err != nil {
		return nil, err
	}
	return appendAcks(acks, res.GetAcks())
}

// History implements appendStream.
func (s rpcStream) History() api.History { return historyIn(s.ResponseHeader()) }

// appendAcks converts the acknowledgements of an RPC.
func appendAcks(acks []framed.Ack, messages []*exonodev1.Ack) ([]framed.Ack, error) {
	for _, m := range messages {
		a, err := fromAck(m)
		if err != nil && a.Err == nil {
			return nil, fmt.Errorf("malformed acknowledgement: %v", err) //nolint:errorlint // an *api.Error would pass for the node's refusal
		}
		acks = append(acks, a)
	}
	return acks, nil
}
