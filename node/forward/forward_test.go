package forward

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/forward/webhook"
	"github.com/exonode/exonode/node/sharedfile"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// testChain is a Chain in memory.
type testChain struct {
	// evicted makes Header fail, as it does for entries in a slow archive.
	evicted atomic.Bool

	t       testing.TB
	mu      sync.Mutex
	epoch   uint64
	records []chain.Record
	grown   chan struct{}
}

func newChain(t testing.TB) *testChain { return &testChain{t: t, grown: make(chan struct{})} }

func (c *testChain) add(kind string, payloads ...string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, payload := range payloads {
		c.records = append(c.records, record(c.t, c.epoch, uint64(len(c.records)), kind, payload))
	}
	close(c.grown)
	c.grown = make(chan struct{})
}

func record(t testing.TB, epoch, sequence uint64, kind, payload string) chain.Record {
	envelope := chain.Envelope{Payload: []byte(payload)}
	body, err := envelope.AppendBinary(nil)
	must(t, err)
	h := chain.Header{
		Version: chain.FormatVersion, Epoch: epoch, Sequence: sequence, Time: time.Now().UnixNano(),
		Workspace: "app", Source: "test", ID: fmt.Sprint(sequence), Kind: kind, Principal: "anna",
	}
	h.Envelope.ContentType, h.Envelope.Size, h.Envelope.Hash = "application/json", uint64(len(payload)), chain.EnvelopeHash(body)
	header, err := h.AppendBinary(nil)
	must(t, err)
	return chain.Record{Sequence: sequence, Header: header, Envelope: body}
}

func (c *testChain) RedactedBy(uint64) (uint64, error) {
	return 0, errors.New("this chain knows no redactions")
}

func (c *testChain) Extent() (epoch, size uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.epoch, uint64(len(c.records))
}

func (c *testChain) record(sequence uint64) chain.Record {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.records[sequence]
}

func (c *testChain) Header(sequence uint64) (chain.Header, error) {
	if c.evicted.Load() {
		return chain.Header{}, context.DeadlineExceeded
	}
	return chain.DecodeHeader(c.record(sequence).Header)
}

func (c *testChain) Scan(_ context.Context, f chain.Filter, from, to uint64, _ bool) iter.Seq2[chain.Record, error] {
	return func(yield func(chain.Record, error) bool) {
		for n := from; n < to; n++ {
			if h, err := chain.DecodeHeader(c.record(n).Header); (err != nil || f.Match(&h)) && !yield(c.record(n), err) {
				return
			}
		}
	}
}

func (c *testChain) Grown(size uint64) <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if uint64(len(c.records)) > size {
		closed := make(chan struct{})
		close(closed)
		return closed
	}
	return c.grown
}

func (*testChain) Now() time.Time { return time.Now() }

// receiver is a sink that keeps its messages.
type receiver struct {
	mu   sync.Mutex
	down bool
	// refuse, if set, can reject each message, as a webhook does.
	refuse func(message) error
	// pace is the time that it takes to confirm each message.
	pace time.Duration
	got  []message
	// deposed makes the sender lose its leadership, without ending its context.
	deposed atomic.Bool
}

func (r *receiver) send(ctx context.Context, batch []message) error {
	r.mu.Lock()
	if r.down {
		r.mu.Unlock()
		return errors.New("connection refused")
	}
	for i, m := range batch {
		if r.refuse != nil {
			if err := r.refuse(m); err != nil {
				r.mu.Unlock()
				return &partialError{i, err}
			}
		}
		r.got = append(r.got, m)
	}
	r.mu.Unlock()
	if !wait.For(ctx, r.pace*time.Duration(len(batch))) {
		return ctx.Err()
	}
	return nil
}

// expect lets a minute pass, and takes the messages that have arrived.
func (r *receiver) expect(t *testing.T, sequences ...uint64) []message {
	t.Helper()
	<-time.After(time.Minute)
	r.mu.Lock()
	defer r.mu.Unlock()
	var got []uint64
	for _, m := range r.got {
		got = append(got, m.sequence)
	}
	if !slices.Equal(got, sequences) {
		t.Fatalf("received %v, want %v", got, sequences)
	}
	defer func() { r.got = nil }()
	return r.got
}

// lead starts a leader that forwards to receivers named a, b and so on. peer may be nil.
func lead(t *testing.T, c Chain, peer *Forwarder, filter string, to ...*receiver) (f *Forwarder, stop func()) {
	return leadWith(t, c, func() *Forwarder { return peer }, filter, to...)
}

// leadWith is lead with a peer that can change.
func leadWith(t *testing.T, c Chain, peer func() *Forwarder, filter string, to ...*receiver) (f *Forwarder, stop func()) {
	var destinations []*Destination
	for i, r := range to {
		all, err := parse(nil, fmt.Appendf(nil, "%c: {directory: x, filter: {%s}}", 'a'+i, filter), "", "")
		must(t, err)
		all[0].sink = r
		destinations = append(destinations, all...)
	}
	f = Open(sharedfile.Config[Positions]{
		Path: filepath.Join(t.TempDir(), "positions.json"), Log: slog.New(slog.DiscardHandler), Peers: func() []string { return []string{"peer"} },
		Voters: func() ([]string, bool) {
			if peer() == nil {
				return nil, true
			}
			return []string{"peer"}, true
		},
		Exchange: func(_ context.Context, _ string, mine Positions) (Positions, error) {
			if peer() == nil {
				return nil, errors.New("no peer")
			}
			return peer().Keep(mine)
		},
	}, c, destinations)
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { f.Lead(ctx, func() bool { return !to[0].deposed.Load() }) })
	t.Cleanup(wg.Wait)
	return f, func() { cancel(); wg.Wait() }
}

func TestNextLeaderResumes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const filter = `kind: order.*, where: data.n > 1`
		c, r := newChain(t), new(receiver)
		c.add("order.paid", `{"n":1}`, `{"n":2}`)
		first, stop := lead(t, c, nil, filter, r)
		r.expect(t, 1)
		c.add("user.left", `{"n":3}`)
		r.expect(t)
		if p, s := first.Get()["a"], first.Status()[0]; p.Next != 2 || s.Next != 3 || s.Behind != 0 {
			t.Errorf("after an entry that doesn't match, the position is %+v and the status %+v", p, s)
		}
		stop()
		if first.Status()[0].Sending {
			t.Error("the previous leader says that it sends")
		}
		c.add("order.sent", `{"n":4}`)
		lead(t, c, first, filter, r)
		r.expect(t, 3)
	})
}

// TestDownForADay checks that a destination catches up without the payloads that were redacted meanwhile, and
// doesn't hold up another one.
func TestDownForADay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, down, up := newChain(t), &receiver{down: true}, new(receiver)
		f, _ := lead(t, c, nil, "", down, up)
		c.add("order.paid", `"private"`, `"public"`)
		up.expect(t, 0, 1)
		<-time.After(24 * time.Hour)
		if s := f.Status()[0]; s.Behind != 2 || s.Lag < 24*time.Hour || s.Problem != "entry 0: connection refused" || s.Failures < 2000 || s.Failures > 4000 {
			t.Errorf("after a day: %+v", s)
		}
		c.mu.Lock()
		c.records[0].Envelope = nil
		c.mu.Unlock()
		down.mu.Lock()
		down.down = false
		down.mu.Unlock()
		if got := string(down.expect(t, 0, 1)[0].json); strings.Contains(got, "private") || !strings.Contains(got, `"redacted":true`) {
			t.Errorf("the redacted entry arrived as %s", got)
		}
		if s := f.Status()[0]; s.Behind != 0 || s.Lag != 0 || s.Problem != "" || s.Sent != 2 {
			t.Errorf("after catching up: %+v", s)
		}
	})
}

// TestSlowReceiver checks that a backlog arrives without repeats, although it takes longer than one delivery may.
func TestSlowReceiver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newChain(t)
		c.add("order.paid", slices.Repeat([]string{"1"}, 1000)...)
		f, _ := lead(t, c, nil, "", &receiver{pace: 2 * time.Second})
		<-time.After(time.Hour)
		if s := f.Status()[0]; s.Behind != 0 || s.Sent != 1000 || s.Failures != 0 {
			t.Errorf("after an hour: %+v", s)
		}
	})
}

// TestRecovery checks that entries are forwarded although lost ones had their sequences.
func TestRecovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, r := newChain(t), new(receiver)
		c.add("order.paid", "0", "1", "2", "3")
		first, stop := lead(t, c, nil, "", r)
		r.expect(t, 0, 1, 2, 3)
		stop()
		c.epoch, c.records = 1, c.records[:2]
		c.evicted.Store(true)
		c.add("order.paid", "2", "3", "4")
		second, stop := lead(t, c, first, "", r)
		r.expect(t, 2, 3, 4)
		stop()
		second.Add(Positions{"a": {Epoch: 0, Next: 9}})
		c.add("order.paid", "5")
		lead(t, c, second, "", r)
		r.expect(t, 5)
	})
}

// follower returns a node that only keeps positions, in a directory.
func follower(dir string) *Forwarder {
	return Open(sharedfile.Config[Positions]{Path: filepath.Join(dir, "positions.json"), Log: slog.New(slog.DiscardHandler)}, nil, nil)
}

func upTo(n uint64) (all []uint64) {
	for i := range n {
		all = append(all, i)
	}
	return all
}

// TestChangeOfLeader ends a leader while a batch is in flight. Its successor learns the position from the disk
// of a third node.
func TestChangeOfLeader(t *testing.T) {
	for _, orderly := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			c, r, dir := newChain(t), &receiver{pace: 10 * time.Millisecond}, t.TempDir()
			c.add("order.paid", slices.Repeat([]string{"1"}, 20)...)
			first, stop := lead(t, c, follower(dir), "", r)
			<-time.After(45 * time.Millisecond) // entries 3 to 6 have arrived, but aren't confirmed
			want := slices.Concat(upTo(7), upTo(20)[3:])
			if orderly {
				defer first.Pause()()
				first.Pause()() // as in a shutdown with a transfer
				r.expect(t, upTo(7)...)
				want = upTo(20)[7:]
			}
			stop()
			lead(t, c, follower(dir), "", r)
			r.expect(t, want...)
		})
	}
}

func TestPauseEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, hung, r := newChain(t), &receiver{pace: time.Hour}, new(receiver)
		f, _ := lead(t, c, nil, "", hung, r)
		c.add("order.paid", "0")
		<-time.After(time.Second)
		resume := f.Pause()
		c.add("order.paid", "1")
		r.expect(t, 0)
		resume() // the transfer has failed
		r.expect(t, 1)
	})
}

func TestDeposedLeaderSendsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, r := newChain(t), new(receiver)
		lead(t, c, nil, "", r)
		r.deposed.Store(true)
		c.add("order.paid", "0")
		r.expect(t)
	})
}

// TestNoQuorum checks that the leader waits while it can't store the position, and says so.
func TestNoQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, r, dir := newChain(t), new(receiver), filepath.Join(t.TempDir(), "later")
		c.add("order.paid", "0", "1", "2")
		f, _ := lead(t, c, follower(dir), "", r)
		r.expect(t)
		if s := f.Status()[0]; s.Behind != 3 || !strings.Contains(s.Problem, "no quorum") {
			t.Errorf("the status is %+v", s)
		}
		must(t, os.Mkdir(dir, 0o700))
		r.expect(t, 0, 1, 2)
	})
}

// TestRateLimit refuses an entry in the middle of a batch.
func TestRateLimit(t *testing.T) {
	for asked, minutes := range map[time.Duration]int{150 * time.Second: 2, 24 * time.Hour: 10} {
		synctest.Test(t, func(t *testing.T) {
			c, r := newChain(t), new(receiver)
			r.refuse = func(m message) error {
				if m.sequence < 5 {
					return nil
				}
				r.refuse = nil
				return &webhook.RefusedError{Status: 429, RetryAfter: asked}
			}
			c.add("order.paid", slices.Repeat([]string{"1"}, 7)...)
			f, _ := lead(t, c, nil, "", r)
			r.expect(t, upTo(5)...)
			if s := f.Status()[0]; s.Sent != 5 || s.Behind != 2 || s.Problem != "entry 5: the receiver answered 429 Too Many Requests" {
				t.Errorf("the status is %+v", s)
			}
			<-time.After(time.Duration(minutes-2)*time.Minute - time.Second)
			r.expect(t)
			r.expect(t, 5, 6)
		})
	}
}

// TestNewVoters grows a cluster while its destination is quiet. The leader then pauses at once, or crashes soon.
func TestNewVoters(t *testing.T) {
	for _, orderly := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			c, r, dir := newChain(t), new(receiver), t.TempDir()
			var joined atomic.Pointer[Forwarder]
			c.add("order.paid", "0")
			first, stop := leadWith(t, c, joined.Load, "", r)
			r.expect(t, 0)
			synctest.Wait()
			joined.Store(follower(dir))
			if orderly {
				defer first.Pause()()
			} else {
				<-time.After(time.Second)
			}
			stop()
			lead(t, c, follower(dir), "", r)
			r.expect(t)
		})
	}
}
