package client

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/api/exonode/v1/exonodev1connect"
	"github.com/exonode/exonode/api/framed"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/network/outbound/outboundtest"
)

// conduct is how a linkedNode and its link behave.
type conduct struct {
	trip   time.Duration // of the link
	uplink int           // bytes per second, which all connections share; 0 is unlimited
	frozen time.Time     // no bytes pass until then

	proxied bool          // the client must send batches
	commit  time.Duration // before an acknowledgement
	probe   time.Duration // before the answer to /livez
	status  int           // of that answer, unless 0
	leader  leaderClaim
	epoch   uint64
}

// linkedNode is a node in memory with TLS, behind a link that can be slow. It acknowledges every event.
type linkedNode struct {
	pipeHost // as a listener
	ctx      context.Context

	guard   sync.Mutex // guards the fields below
	conduct conduct
	free    time.Time // when the uplink has sent its queue
	ids     []string  // of the events that have arrived
	probes  []*http.Request
}

// linkedCluster returns a client of three nodes with a leader. It must run in a bubble.
func linkedCluster(t *testing.T, proxied bool) (*Client, []*linkedNode) {
	addresses := []string{"127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"}
	var nodes []*linkedNode
	for range addresses {
		n := &linkedNode{ctx: t.Context(), conduct: conduct{trip: time.Millisecond, proxied: proxied, leader: hasLeader}}
		n.conns = make(chan net.Conn)
		n.done = make(chan struct{})
		s := &http.Server{Handler: n, ErrorLog: log.New(io.Discard, "", 0), TLSConfig: &tls.Config{
			Certificates: []tls.Certificate{outboundtest.Certificate()}, CurvePreferences: []tls.CurveID{tls.X25519},
		}}
		go s.ServeTLS(n, "", "") // ends with Close
		t.Cleanup(func() {
			synctest.Wait()
			s.Close()
			synctest.Wait()
		})
		nodes = append(nodes, n)
	}
	c, err := New(Config{
		Addresses: addresses, Source: "test",
		TLS:   &tls.Config{RootCAs: outboundtest.Roots(), CurvePreferences: []tls.CurveID{tls.X25519}},
		Token: func(context.Context) (string, error) { return "secret", nil },
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	c.ownHTTP.dialer = func(ctx context.Context, _, address string) (net.Conn, error) {
		return nodes[slices.Index(addresses, address)].dial(ctx)
	}
	return c, nodes
}

func (n *linkedNode) set(change func(*conduct)) {
	n.guard.Lock()
	defer n.guard.Unlock()
	change(&n.conduct)
}

func (n *linkedNode) now() conduct {
	n.guard.Lock()
	defer n.guard.Unlock()
	return n.conduct
}

func (n *linkedNode) freeze(d time.Duration) {
	n.set(func(c *conduct) { c.frozen = time.Now().Add(d) })
}

func (n *linkedNode) seen() (ids []string, probes []*http.Request) {
	n.guard.Lock()
	defer n.guard.Unlock()
	return slices.Clone(n.ids), slices.Clone(n.probes)
}

func (n *linkedNode) dial(ctx context.Context) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(n.ctx, cancel)()
	if err := sleep(ctx, n.now().trip); err != nil {
		return nil, err
	}
	near, clientSide := net.Pipe()
	far, nodeSide := net.Pipe()
	context.AfterFunc(n.ctx, func() {
		clientSide.Close()
		nodeSide.Close()
	})
	go n.carry(clientSide, nodeSide, true)
	go n.carry(nodeSide, clientSide, false)
	select {
	case n.conns <- far:
		return near, nil
	case <-n.done:
		return nil, net.ErrClosed
	}
}

// carry copies one direction of a connection. Like a router with large buffers, it accepts bytes faster than it sends them.
func (n *linkedNode) carry(from, to net.Conn, up bool) {
	type packet struct {
		bytes []byte
		due   time.Time
	}
	packets := make(chan packet, 1024)
	defer close(packets)
	go func() {
		defer to.Close()
		for p := range packets {
			_ = sleep(n.ctx, time.Until(p.due))
			_ = sleep(n.ctx, time.Until(n.now().frozen))
			_, _ = to.Write(p.bytes)
		}
	}()
	buffer := make([]byte, 32<<10)
	for {
		size, err := from.Read(buffer)
		if err != nil {
			return
		}
		packets <- packet{slices.Clone(buffer[:size]), n.arrival(size, up)}
	}
}

func (n *linkedNode) arrival(size int, up bool) time.Time {
	n.guard.Lock()
	defer n.guard.Unlock()
	sent := time.Now()
	if up && n.conduct.uplink > 0 {
		queued := max(time.Until(n.free), 0)
		sent = sent.Add(queued + time.Duration(size)*time.Second/time.Duration(n.conduct.uplink))
		n.free = sent
	}
	return sent.Add(n.conduct.trip / 2)
}

func (n *linkedNode) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c := n.now()
	body, _ := io.ReadAll(r.Body)
	id := chain.ID{1}
	w.Header().Set(api.HistoryHeader, api.History{Chain: id, Epoch: c.epoch}.Header())
	w.Header().Set("Content-Type", "application/proto")
	var answer proto.Message
	hash := make([]byte, 32)
	switch r.URL.Path {
	case "/livez":
		n.livez(w, r, c)
	case framed.Path:
		n.stream(w)
	case exonodev1connect.LedgerServiceAppendBatchProcedure:
		batch := new(exonodev1.AppendBatchResponse)
		for range n.commit(body) {
			batch.Acks = append(batch.Acks, &exonodev1.Ack{Hash: hash})
		}
		answer = batch
	case exonodev1connect.LedgerServiceHeadProcedure:
		answer = &exonodev1.HeadResponse{Head: &exonodev1.ChainHead{ChainId: id.String(), Epoch: c.epoch, Size: 1, Hash: hash, Root: hash}}
	}
	encoded, _ := proto.Marshal(answer)
	_, _ = w.Write(encoded)
}

func (n *linkedNode) livez(w http.ResponseWriter, r *http.Request, c conduct) {
	if framed.Marked(r.Header) {
		if !c.proxied {
			framed.Mark(w.Header())
		}
		return
	}
	n.guard.Lock()
	n.probes = append(n.probes, r)
	n.guard.Unlock()
	_ = sleep(n.ctx, c.probe)
	if c.leader != leaderUnstated {
		w.Header().Set(api.LeaderHeader, strconv.FormatBool(c.leader == hasLeader))
	}
	if c.status != 0 {
		w.WriteHeader(c.status)
	}
}

func (n *linkedNode) stream(w http.ResponseWriter) {
	var head strings.Builder
	w.Header().Set("Upgrade", framed.Protocol)
	_ = w.Header().Write(&head)
	raw, buffered, _ := http.NewResponseController(w).Hijack()
	fmt.Fprintf(raw, "HTTP/1.1 101 Switching Protocols\r\n%s\r\n", head.String())
	conn := framed.New(raw, buffered.Reader, framed.NodePatience)
	defer conn.Close()
	go conn.KeepAlive()
	for {
		_, message, err := conn.Receive(maxReadBytes, nil)
		if err != nil {
			return
		}
		acks, _ := framed.AppendAcks(nil, make([]framed.Ack, n.commit(message)))
		_ = conn.Send(framed.Message, acks)
	}
}

// commit records the events of a message, and returns their number.
func (n *linkedNode) commit(message []byte) int {
	var req exonodev1.AppendBatchRequest
	_ = proto.Unmarshal(message, &req)
	n.guard.Lock()
	for _, ev := range req.GetEvents() {
		n.ids = append(n.ids, ev.GetId())
	}
	n.guard.Unlock()
	if len(req.GetEvents()) > 0 {
		_ = sleep(n.ctx, n.now().commit)
	}
	return len(req.GetEvents())
}
