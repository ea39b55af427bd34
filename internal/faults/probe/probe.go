// Package probe measures the links between the nodes of a chaos lab, at the end where the bytes arrive.
//
// Probes take the same way as the node's own traffic, and carry the time at which they were sent. All
// nodes share the machine's clock, so the receiver knows how long each one took. The package must not
// know which faults are planned, or how they are injected: it is there to catch an injector that fails.
package probe

import (
	"context"
	"encoding/json"
	"net/http"
	"os"
	"sync"
	"time"
)

// Network is a node's way to its peers.
type Network interface {
	// Ping passes a message to Meter.Answer at a peer address, over a connection, and returns the answer.
	Ping(ctx context.Context, addr string, message []byte) ([]byte, error)
	// Send passes a message to Meter.Hear at a gossip address, in one packet. It must not block.
	Send(addr string, message []byte) error
}

// Target is a node to probe.
type Target struct {
	Name   string `json:"name"`
	Peer   string `json:"peer"`
	Gossip string `json:"gossip"`
	// Packets is the number of gossip packets to send, besides one ping.
	Packets int `json:"packets"`
}

// Probe is a ping, its answer, or a gossip packet.
type Probe struct {
	From   string    `json:"from"`
	To     string    `json:"to"`
	Packet bool      `json:"packet,omitempty"`
	Sent   time.Time `json:"sent"`
	// Arrived is zero in the sender's list.
	Arrived time.Time `json:"arrived,omitzero"`
}

// Reading is what a node has measured.
type Reading struct {
	// Began and Ended enclose the time at which the fields below were read.
	Began time.Time `json:"began"`
	Ended time.Time `json:"ended"`
	// Clock is the time on the node's clock.
	Clock time.Time `json:"clock"`
	// NoFiles reports that the node failed to open a file.
	NoFiles bool `json:"no_files,omitempty"`
	// Sent are the gossip packets of this round. Arrived are the probes that arrived since the previous reading.
	Sent        []Probe      `json:"sent"`
	Arrived     []Probe      `json:"arrived"`
	Connections []Connection `json:"connections"`
}

// Meter sends and receives a node's probes, and counts the bytes of its connections. It is safe for concurrent use.
type Meter struct {
	name string

	mu      sync.Mutex // guards the fields below
	arrived []Probe
	open    map[*counted]struct{}
}

// NewMeter returns the meter of the lab's node with a name.
func NewMeter(name string) *Meter { return &Meter{name: name, open: make(map[*counted]struct{})} }

const (
	// pingLimit is how long a node waits for the answer to a ping.
	pingLimit = 3 * time.Second
	// maxArrived limits the probes that wait for a reading, and maxPackets those for one target.
	maxArrived = 10_000
	maxPackets = 100
)

// message is a probe on its way. It is small, since it shares a throttled link.
type message struct {
	From string `json:"f"`
	Sent int64  `json:"t"`
}

func (m *Meter) message(sent time.Time) []byte {
	b, _ := json.Marshal(message{m.name, sent.UnixNano()}) // its fields always encode
	return b
}

// Hear notes a gossip packet.
func (m *Meter) Hear(b []byte) { m.note(b, true) }

// Answer notes a ping, and returns its answer, which probes the opposite direction.
func (m *Meter) Answer(b []byte) []byte {
	m.note(b, false)
	return m.message(time.Now())
}

func (m *Meter) note(b []byte, packet bool) {
	var in message
	if json.Unmarshal(b, &in) != nil {
		return
	}
	p := Probe{From: in.From, To: m.name, Packet: packet, Sent: time.Unix(0, in.Sent), Arrived: time.Now()}
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.arrived) < maxArrived {
		m.arrived = append(m.arrived, p)
	}
}

// Round returns a reading, and sends new probes without waiting for them. clock is the node's clock.
func (m *Meter) Round(network Network, clock func() time.Time, targets []Target) Reading {
	r := Reading{Began: time.Now(), Clock: clock(), NoFiles: noFiles(), Connections: m.connections()}
	r.Ended = time.Now()
	m.mu.Lock()
	r.Arrived = m.arrived
	m.arrived = nil
	m.mu.Unlock()
	for _, to := range targets {
		go m.ping(network, to.Peer) // ends within pingLimit
		for range min(to.Packets, maxPackets) {
			now := time.Now()
			if network.Send(to.Gossip, m.message(now)) == nil {
				r.Sent = append(r.Sent, Probe{From: m.name, To: to.Name, Packet: true, Sent: now})
			}
		}
	}
	return r
}

func (m *Meter) ping(network Network, addr string) {
	ctx, cancel := context.WithTimeout(context.Background(), pingLimit)
	defer cancel()
	if answer, err := network.Ping(ctx, addr, m.message(time.Now())); err == nil {
		m.note(answer, false)
	}
}

func noFiles() bool {
	file, err := os.Open(os.DevNull)
	return err != nil || file.Close() != nil
}

// Handler serves rounds: a request has the targets as JSON, and its response the Reading.
func (m *Meter) Handler(network Network, clock func() time.Time) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var targets []Target
		if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 1<<20)).Decode(&targets); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(m.Round(network, clock, targets)) // an error means that the client is gone
	})
}
