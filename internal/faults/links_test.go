package faults_test

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/internal/faults"
)

const second = faults.Duration(time.Second)

func toTwo(l faults.Link) faults.Plan { return faults.Plan{Links: map[string]faults.Link{"n2": l}} }

// pair is a connection over a link, and what its other end has heard, with when.
type pair struct {
	near  net.Conn
	far   net.Conn
	heard chan arrival
}

// arrival is what one read has returned. "EOF" is the end of the connection.
type arrival struct {
	text string
	at   time.Duration
}

// lab is the Set of n1 in a bubble, with one way of getting connections.
type lab struct {
	*testing.T
	*faults.Set
	dials bool
}

// bothWays runs a test with connections that n1 has dialled, and with those that it has accepted.
func bothWays(t *testing.T, test func(t lab)) {
	for name, dials := range map[string]bool{"dialled": true, "accepted": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, _ := newSet(t)
				test(lab{t, s, dials})
				apply(t, s, faults.Plan{}) // ends the connections that a cut keeps open
			})
		})
	}
}

func (t lab) set(l faults.Link) { apply(t.T, t.Set, toTwo(l)) }

// connect returns a connection to a peer. The peer "" is none of the lab's.
func (t lab) connect(peer string) *pair {
	near, far := net.Pipe()
	p := &pair{far: far, heard: make(chan arrival, 1<<14)}
	if t.dials {
		if peer != "" {
			go func() { _, _ = io.ReadFull(far, make([]byte, len("\x00n1\n"))) }()
		}
		var err error
		if p.near, err = t.Dial(func(context.Context, string) (net.Conn, error) { return near, nil })(t.Context(), peer); err != nil {
			t.Fatal(err)
		}
	} else {
		p.near = t.Accepted(near)
		greeting := "\x00" + peer + "\n" + "hello"
		if peer == "" {
			greeting = "hello"
		}
		go func() { _, _ = io.WriteString(far, greeting) }()
		if _, err := io.ReadFull(p.near, make([]byte, len("hello"))); err != nil {
			t.Fatal(err)
		}
	}
	began := time.Now()
	go func() { // ends with the connection
		defer close(p.heard)
		for buf := make([]byte, 64<<10); ; {
			n, err := far.Read(buf)
			if errors.Is(err, io.EOF) {
				p.heard <- arrival{"EOF", time.Since(began)}
			}
			if err != nil {
				return
			}
			p.heard <- arrival{string(buf[:n]), time.Since(began)}
		}
	}()
	return p
}

func (t lab) write(p *pair, text string) {
	t.Helper()
	if n, err := p.near.Write([]byte(text)); n != len(text) || err != nil {
		t.Fatalf("write %d bytes: %d, %v", len(text), n, err)
	}
}

// end lets a day pass, closes the connection, and returns what was heard.
func (p *pair) end() (all []arrival) {
	time.Sleep(24 * time.Hour)
	_ = p.far.Close()
	_ = p.near.Close()
	for a := range p.heard {
		all = append(all, a)
	}
	return all
}

func (t lab) hears(p *pair, want ...arrival) {
	t.Helper()
	if got := p.end(); !slices.Equal(got, want) {
		t.Errorf("heard %v, want %v", got, want)
	}
}

func last(heard []arrival) time.Duration { return heard[len(heard)-1].at }

func TestCutHoldsBackInOrder(t *testing.T) {
	bothWays(t, func(t lab) {
		p, other := t.connect("n2"), t.connect("n3")
		t.write(p, "a")
		t.set(faults.Link{Cut: true})
		t.write(p, "b")
		t.write(p, "c")
		t.write(other, "x") // another link
		time.Sleep(time.Minute)
		t.set(faults.Link{})
		synctest.Wait()
		t.write(p, "d")
		t.hears(p, arrival{"a", 0}, arrival{"bc", time.Minute}, arrival{"d", time.Minute})
		t.hears(other, arrival{"x", 0})
	})
}

func TestDelay(t *testing.T) {
	bothWays(t, func(t lab) {
		p := t.connect("n2")
		t.set(faults.Link{Delay: second})
		t.write(p, "a")
		time.Sleep(100 * time.Millisecond)
		t.write(p, "b")
		time.Sleep(1900 * time.Millisecond)
		t.write(p, "c") // it meets a cut, and still needs its second afterwards
		t.set(faults.Link{Delay: second, Cut: true})
		time.Sleep(3 * time.Second)
		t.set(faults.Link{Delay: second})
		time.Sleep(2 * time.Second)
		t.write(p, "d")
		_ = p.near.Close()
		t.hears(p, arrival{"a", time.Second}, arrival{"b", 1100 * time.Millisecond}, arrival{"c", 6 * time.Second}, arrival{"d", 8 * time.Second}, arrival{"EOF", 8 * time.Second})
	})
}

func TestNobodyOvertakes(t *testing.T) {
	bothWays(t, func(t lab) {
		p := t.connect("n2")
		t.set(faults.Link{Delay: second, Jitter: second, Drop: 0.3})
		want := ""
		for i := range 50 {
			text := string(rune('A' + i))
			t.write(p, text)
			want += text
			time.Sleep(10 * time.Millisecond)
		}
		got := ""
		for _, a := range p.end() {
			if a.at < time.Second {
				t.Errorf("%s came after %v, the link takes a second", a.text, a.at)
			}
			got += a.text
		}
		if got != want {
			t.Errorf("heard %s", got)
		}
	})
}

// TestHealIsImmediate checks each fault with data that already waits.
func TestHealIsImmediate(t *testing.T) {
	for name, l := range map[string]faults.Link{"cut": {Cut: true}, "delay": {Delay: 3600 * second}, "rate": {Rate: 100}, "drop": {Drop: 0.99}} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t lab) {
				p := t.connect("n2")
				t.set(l)
				t.write(p, strings.Repeat("x", 400_000))
				time.Sleep(2 * time.Second)
				t.set(faults.Link{})
				if at := last(p.end()); at != 2*time.Second {
					t.Errorf("healed after 2s, but the data took %v", at)
				}
			})
		})
	}
}

func TestConnectionsShareTheRate(t *testing.T) {
	bothWays(t, func(t lab) {
		var all []*pair
		for range 8 {
			all = append(all, t.connect("n2"))
		}
		t.set(faults.Link{Rate: 10 * faults.Segment})
		for _, p := range all {
			t.write(p, strings.Repeat("x", 10*faults.Segment))
		}
		time.Sleep(1050 * time.Millisecond)
		t.set(faults.Link{Rate: 10 * faults.Segment, Reorder: 1}) // another fault doesn't disturb it
		var took time.Duration
		for _, p := range all {
			heard := p.end()
			took = max(took, last(heard))
			if heard[0].at > 800*time.Millisecond {
				t.Errorf("a connection was silent for %v", heard[0].at)
			}
		}
		if took != 8*time.Second-faults.Burst {
			t.Errorf("eight seconds of data took %v", took)
		}
	})
}

// TestLossHitsSegments checks that a long write meets many losses. Without a timeout, 700 segments survive a loss
// of 30% less than once in 10^50 times.
func TestLossHitsSegments(t *testing.T) {
	bothWays(t, func(t lab) {
		p := t.connect("n2")
		t.set(faults.Link{Drop: 0.3})
		t.write(p, strings.Repeat("x", 700*faults.Segment))
		if took := last(p.end()); took < 5*time.Second {
			t.Errorf("a megabyte took %v", took)
		}
	})
}

// A writer waits once the send buffer is full, until its deadline, and no longer.
func TestFullLink(t *testing.T) {
	bothWays(t, func(t lab) {
		p := t.connect("n2")
		t.set(faults.Link{Cut: true})
		began := time.Now()
		err := p.near.SetWriteDeadline(began.Add(5 * time.Second))
		written := 0
		for err == nil {
			var n int
			n, err = p.near.Write(make([]byte, 10_000))
			written += n
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) || time.Since(began) != 5*time.Second || written > 300_000 {
			t.Errorf("%v after %v and %d bytes", err, time.Since(began), written)
		}
		p.end()
	})
}

// Close returns at once, but the other end learns of it only after the repair.
func TestCloseOverACutLink(t *testing.T) {
	bothWays(t, func(t lab) {
		p := t.connect("n2")
		t.set(faults.Link{Cut: true})
		t.write(p, "bye")
		if err := p.near.Close(); err != nil {
			t.Fatal(err)
		}
		if _, err := p.near.Read(make([]byte, 1)); !errors.Is(err, net.ErrClosed) {
			t.Errorf("read: %v", err)
		}
		if _, err := p.near.Write([]byte("x")); !errors.Is(err, net.ErrClosed) {
			t.Errorf("write: %v", err)
		}
		time.Sleep(time.Minute)
		t.set(faults.Link{})
		t.hears(p, arrival{"bye", time.Minute}, arrival{"EOF", time.Minute})
	})
}

// The kernel closes the connections of a killed node, whatever its plan said. That news must not cross a cut.
func TestDeathBehindACut(t *testing.T) {
	bothWays(t, func(t lab) {
		p := t.connect("n2")
		t.set(faults.Link{Deaf: true})
		_ = p.far.Close()
		_ = p.near.SetReadDeadline(time.Now().Add(time.Minute))
		if _, err := p.near.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("during the cut: %v", err)
		}
		t.set(faults.Link{})
		_ = p.near.SetReadDeadline(time.Time{})
		if _, err := p.near.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
			t.Errorf("after the cut: %v", err)
		}
		p.end()
	})
}

// A connection whose other end is unknown works only while there are no faults that it could miss.
func TestStrangerIsAnError(t *testing.T) {
	bothWays(t, func(t lab) {
		p := t.connect("")
		t.write(p, "a")
		t.set(faults.Link{Delay: second})
		if _, err := p.near.Write([]byte("b")); !errors.Is(err, faults.ErrStranger) {
			t.Errorf("write: %v", err)
		}
		if _, err := t.Dial(nil)(t.Context(), "elsewhere"); !errors.Is(err, faults.ErrStranger) {
			t.Errorf("dial: %v", err)
		}
		t.hears(p, arrival{"a", 0}, arrival{"EOF", 0})
	})
}

func TestDialling(t *testing.T) {
	refused := errors.New("refused")
	for name, c := range map[string]struct {
		link faults.Link
		addr string
		want time.Duration
	}{
		"cut":          {faults.Link{Cut: true}, "n2", time.Minute},
		"deaf":         {faults.Link{Deaf: true}, "n2", time.Minute},
		"slow":         {faults.Link{Delay: second}, "n2", 2 * time.Second},
		"very slow":    {faults.Link{Delay: 3600 * second}, "n2", time.Minute},
		"lossy":        {faults.Link{Drop: 1}, "n2", time.Minute},
		"another link": {faults.Link{Cut: true}, "n3", 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, _ := newSet(t)
			apply(t, s, toTwo(c.link))
			defer time.AfterFunc(time.Minute, func() { _ = s.Apply(faults.Plan{}) }).Stop()
			began := time.Now()
			_, err := s.Dial(func(context.Context, string) (net.Conn, error) { return nil, refused })(t.Context(), c.addr)
			if !errors.Is(err, refused) || time.Since(began) != c.want {
				t.Errorf("%s: %v after %v, want %v", name, err, time.Since(began), c.want)
			}
		})
	}
}

func TestPackets(t *testing.T) {
	for name, c := range map[string]struct {
		link faults.Link
		addr string
		// lost and late are out of 1,000 packets, give or take slack. Chance exceeds 150 less than once in 10^19 times.
		lost, late, slack int64
	}{
		"cut":          {link: faults.Link{Cut: true}, addr: "n2", lost: 1000},
		"another link": {link: faults.Link{Cut: true}, addr: "n3"},
		"a stranger":   {link: faults.Link{Cut: true}, addr: "elsewhere", lost: 1000},
		"slow":         {link: faults.Link{Delay: second}, addr: "n2", late: 1000},
		"drop":         {link: faults.Link{Drop: 0.5}, addr: "n2", lost: 500, slack: 150},
		"reorder":      {link: faults.Link{Reorder: 0.5}, addr: "n2", late: 500, slack: 150},
		"throttle":     {link: faults.Link{Rate: 10_000}, addr: "n2", lost: 900, late: 100, slack: 3},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, _ := newSet(t)
			apply(t, s, toTwo(c.link))
			var arrived atomic.Int64
			for range 1000 {
				s.Packet(c.addr, 100, func() { arrived.Add(1) })
			}
			synctest.Wait()
			prompt := arrived.Load()
			time.Sleep(time.Minute)
			lost, late := 1000-arrived.Load(), arrived.Load()-prompt
			if max(lost-c.lost, c.lost-lost, late-c.late, c.late-late) > c.slack {
				t.Errorf("%s: %d packets were lost, and %d late", name, lost, late)
			}
		})
	}
}
