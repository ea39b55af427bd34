//go:build linux && netns

package netns_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/exonode/exonode/client"
)

const (
	// commitWindow is how long a node has to commit an event under a fault. That is enough for several elections.
	commitWindow = 7 * time.Second
	// attemptLimit limits one attempt to commit a small event. The next attempt uses a new connection.
	attemptLimit = 2 * time.Second
	// smallEvent is the size of a small event's payload.
	smallEvent = 100
)

// roles are the names of the nodes in the table: the leader before the fault, and its followers.
var roles = []string{"L", "A", "B", "C", "D"}

// observer watches a testbed through the nodes' API alone. Its methods take roles, or the joiner's name.
type observer struct {
	t    *testing.T
	bed  testbed
	http *http.Client
	rpc  *http.Transport
	// names has the nodes' names by role.
	names map[string]string
	// before is the leader's status before the fault.
	before client.Status
	// healthy has the latency of a commit before the fault, by role.
	healthy map[string]time.Duration
}

// newObserver waits until the cluster works, and assigns the roles. It leaves connections open, from the
// application to each node and between the nodes, so that a fault meets old connections as well as new ones.
func newObserver(ctx context.Context, t *testing.T, bed testbed) *observer {
	dial := func(ctx context.Context, _, addr string) (net.Conn, error) {
		name, _, _ := strings.Cut(addr, ":")
		return bed.dial(ctx, name)
	}
	var h2c http.Protocols
	h2c.SetUnencryptedHTTP2(true)
	o := &observer{
		t:       t,
		bed:     bed,
		http:    &http.Client{Transport: &http.Transport{DialContext: dial}},
		rpc:     &http.Transport{DialContext: dial, Protocols: &h2c, DisableKeepAlives: true},
		names:   map[string]string{joiner: joiner},
		healthy: make(map[string]time.Duration),
	}
	t.Cleanup(o.http.CloseIdleConnections)
	eventually(ctx, t, "the cluster forms", o.assignRoles)
	for _, role := range roles {
		o.healthy[role] = o.latency(ctx, role)
	}
	return o
}

// assignRoles fails unless all founders are ready, vote, and follow the same leader.
func (o *observer) assignRoles(ctx context.Context) error {
	var leaders []string
	lead := ""
	for _, name := range founders {
		s, err := o.statusOf(ctx, name)
		if err != nil {
			return err
		}
		if !s.Ready || len(voters(s)) != len(founders) {
			return fmt.Errorf("%s sees %d voters, and waits for %q", name, len(voters(s)), s.NotReady)
		}
		leaders = append(leaders, s.Leader)
		if s.NodeID == s.Leader {
			lead = name
			o.before = s
		}
	}
	if lead == "" || len(slices.Compact(leaders)) != 1 {
		return errors.New("the nodes don't agree on a leader")
	}
	for i, name := range append([]string{lead}, except(founders, lead)...) {
		o.names[roles[i]] = name
	}
	return nil
}

// do carries out commands, after replacing their roles by names.
func (o *observer) do(ctx context.Context, commands ...string) {
	o.t.Helper()
	for _, command := range commands {
		for _, role := range roles {
			command = strings.ReplaceAll(command, role, o.names[role])
		}
		must(o.t, o.bed.do(ctx, command))
	}
}

func (o *observer) status(ctx context.Context, role string) (client.Status, error) {
	return o.statusOf(ctx, o.names[role])
}

func (o *observer) statusOf(ctx context.Context, name string) (client.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	c, err := client.New(client.Config{Addresses: []string{name + ":80"}, Transport: o.rpc})
	if err != nil {
		return client.Status{}, err
	}
	defer c.Close()
	return c.Status(ctx)
}

// commit sends a new event to one node, once, and returns its sequence. The payload can't be compressed.
func (o *observer) commit(ctx context.Context, role string, size int) (uint64, error) {
	payload := make([]byte, size)
	rand.Read(payload) // never fails
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+o.names[role]+"/v1/events", bytes.NewReader(payload))
	if err != nil {
		return 0, err
	}
	req.Host = "localhost"
	req.Header.Set("Content-Type", "application/octet-stream")
	req.Header.Set("Ce-Specversion", "1.0")
	req.Header.Set("Ce-Type", "test.note")
	req.Header.Set("Ce-Source", "/test")
	req.Header.Set("Ce-Id", rand.Text())
	res, err := o.http.Do(req)
	if err != nil {
		return 0, err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err != nil {
		return 0, err
	}
	if res.StatusCode != http.StatusCreated {
		return 0, fmt.Errorf("%s: %s: %s", role, res.Status, bytes.TrimSpace(body))
	}
	var ack struct{ Sequence json.Number }
	if err := json.Unmarshal(body, &ack); err != nil {
		return 0, err
	}
	sequence, err := ack.Sequence.Int64()
	return uint64(sequence), err
}

// commitEventually sends small events to one node, until it acknowledges one or ctx ends.
func (o *observer) commitEventually(ctx context.Context, role string) (sequence uint64, ok bool) {
	for ctx.Err() == nil {
		attempt, cancel := context.WithTimeout(ctx, attemptLimit)
		sequence, err := o.commit(attempt, role, smallEvent)
		cancel()
		if err == nil {
			return sequence, true
		}
		select {
		case <-ctx.Done():
		case <-time.After(tick):
		}
	}
	return 0, false
}

// committers returns the roles of the nodes that acknowledge an event in time, and the highest sequence.
func (o *observer) committers(ctx context.Context, limit time.Duration) (_ string, last uint64) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	committed := make([]string, len(roles))
	sequences := make([]uint64, len(roles))
	var wg sync.WaitGroup
	for i, role := range roles {
		wg.Go(func() {
			if sequence, ok := o.commitEventually(ctx, role); ok {
				committed[i] = role
				sequences[i] = sequence
			}
		})
	}
	wg.Wait()
	return strings.Join(committed, ""), slices.Max(sequences)
}

// leadership says what has become of the leader.
type leadership string

const (
	sameLeader leadership = "same leader"
	newLeader  leadership = "new leader"
	noLeader   leadership = "no leader"
	reelected  leadership = "re-elected leader"
)

// leadership compares the newest leader that any node follows with the leader before the fault.
func (o *observer) leadership(ctx context.Context) leadership {
	var newest client.Status
	for _, role := range roles {
		s, err := o.status(ctx, role) // fails if the application is cut off from the node
		if err == nil && s.Leader != "" && s.Term > newest.Term {
			newest = s
		}
	}
	switch {
	case newest.Leader == "":
		return noLeader
	case newest.Leader != o.before.Leader:
		return newLeader
	case newest.Term != o.before.Term:
		return reelected
	}
	return sameLeader
}

// heal ends all faults. It returns the time until every founder has committed an event, and has those of the others.
func (o *observer) heal(ctx context.Context) time.Duration {
	o.t.Helper()
	o.do(ctx, "heal")
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, healed)
	defer cancel()
	committed, last := o.committers(ctx, healed)
	if committed != everyNode {
		o.t.Fatalf("only %q commit within %v after the heal", committed, healed)
	}
	for _, role := range roles {
		o.awaitEntry(ctx, role, last)
	}
	return time.Since(began)
}

// awaitEntry waits until a node's chain has an entry, and returns the size of that chain.
func (o *observer) awaitEntry(ctx context.Context, role string, sequence uint64) (size uint64) {
	o.t.Helper()
	eventually(ctx, o.t, fmt.Sprintf("%s has entry %d", role, sequence), func(ctx context.Context) error {
		s, err := o.status(ctx, role)
		size = s.Head.Size
		if err == nil && size <= sequence {
			return fmt.Errorf("it has %d entries", size)
		}
		return err
	})
	return size
}

// latency returns the shortest time that a node takes to commit a small event. Longer times include waits that
// aren't the link's, as for a processor or for an earlier request of Raft.
func (o *observer) latency(ctx context.Context, role string) time.Duration {
	o.t.Helper()
	var times []time.Duration
	for range 9 {
		began := time.Now()
		_, err := o.commit(ctx, role, smallEvent)
		must(o.t, err)
		times = append(times, time.Since(began))
	}
	return slices.Min(times)
}

// upload commits events at a node, over several connections at once. It returns their sequences in ascending order.
func (o *observer) upload(ctx context.Context, role string, connections, eventsEach, size int) []uint64 {
	o.t.Helper()
	sequences := make([]uint64, connections*eventsEach)
	errs := make([]error, len(sequences))
	var wg sync.WaitGroup
	for c := range connections {
		wg.Go(func() {
			for i := c; i < len(sequences); i += connections {
				sequences[i], errs[i] = o.commit(ctx, role, size)
			}
		})
	}
	wg.Wait()
	must(o.t, errors.Join(errs...))
	slices.Sort(sequences)
	return sequences
}

// medianTime sends events to a node at once, and returns the median time of a commit. A failure counts as the limit.
func (o *observer) medianTime(ctx context.Context, role string, size int, limit time.Duration) time.Duration {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	times := make([]time.Duration, 21)
	var wg sync.WaitGroup
	for i := range times {
		wg.Go(func() {
			began := time.Now()
			_, err := o.commit(ctx, role, size)
			times[i] = time.Since(began)
			if err != nil {
				times[i] = limit
			}
		})
	}
	wg.Wait()
	slices.Sort(times)
	return times[len(times)/2]
}
