//level:full

package conns_test

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/internal/network/conns"
)

func TestPool(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		full := 0
		p := conns.NewPool(2, 500*time.Millisecond, func() { full++ })
		var ends []net.Conn
		add := func() *conns.Conn {
			a, b := net.Pipe()
			ends = append(ends, a)
			return p.Add(b)
		}
		open := func(c *conns.Conn) bool {
			_ = c.SetReadDeadline(time.Now())
			_, err := c.Read(make([]byte, 1))
			return err != io.ErrClosedPipe //nolint:errorlint // a pipe's own
		}
		first, second := add(), add()
		first.Busy(true)
		first.Busy(false) // it served a request, so others are closed first
		began := time.Now()
		third := add()
		if took := time.Since(began); took != 500*time.Millisecond {
			t.Errorf("waited %v for a place", took)
		}
		if !open(first) || open(second) {
			t.Error("want the connection closed that never had a request")
		}
		first.Busy(true)
		third.Busy(true)
		time.AfterFunc(time.Hour, func() { _ = first.Close() })
		began = time.Now()
		fourth := add()
		if took := time.Since(began); took != time.Hour || !open(third) {
			t.Errorf("waited %v while all were busy", took)
		}
		if full < 2 || full > 100 {
			t.Errorf("told %d times that the pool is full", full)
		}
		fourth.Busy(true)
		time.AfterFunc(time.Second, p.Close)
		if add() != nil {
			t.Error("a place in a closed pool")
		}
		for _, c := range append(ends, third, fourth) {
			_ = c.Close()
		}
	})
}

func TestSlowReaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := conns.NewPool(1, 500*time.Millisecond, nil)
		p.LimitWrites(time.Second)
		a, b := net.Pipe()
		c := p.Add(b)
		defer c.Close()
		read := make(chan int)
		go func() {
			n, buf := 0, make([]byte, 32<<10)
			for range 10 { // a slow reader that still makes progress
				m, _ := io.ReadFull(a, buf)
				n += m
				time.Sleep(400 * time.Millisecond)
			}
			read <- n
		}()
		n, err := c.Write(make([]byte, 1<<20))
		if got := <-read; err == nil || n != got || n != 320<<10 {
			t.Errorf("wrote %d bytes of which %d were read: %v", n, got, err)
		}
	})
}

func TestShare(t *testing.T) {
	for _, limit := range []int{256, 1024, 4096, conns.Unlimited} {
		s := conns.Share(limit)
		if s.Clients < 64 || s.Peers < 32 || s.Gossip < 8 || s.Clients+s.Peers+s.Gossip > limit/2 {
			t.Errorf("%d open files: %+v", limit, s)
		}
	}
	if n := conns.FileLimit(); n < 64 {
		t.Errorf("limit %d", n)
	}
}
