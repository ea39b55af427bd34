package membership

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/exonode/exonode/internal/timing/backoff"
)

// dials spaces out the attempts to reach addresses that don't answer. It isn't safe
// for concurrent use.
type dials struct {
	rand  func() float64
	state map[string]*dial
}

type dial struct {
	failures int
	next     time.Time
	last     string // last logged error
	never    bool
}

// due returns the addresses to contact now, without duplicates.
func (d *dials) due(now time.Time, addrs []string) []string {
	var out []string
	for _, a := range addrs {
		s := d.state[a]
		if s == nil {
			if len(d.state) >= maxAsked {
				continue
			}
			s = &dial{}
			d.state[a] = s
		}
		if !s.never && !now.Before(s.next) && !slices.Contains(out, a) {
			out = append(out, a)
		}
	}
	return out
}

// done records the result of an attempt. It logs an error unless it is the same as the last one.
func (d *dials) done(addr string, err error, now time.Time, log *slog.Logger) {
	s := d.state[addr]
	if err == nil {
		*s = dial{}
		return
	}
	delay := backoff.Delay(formEvery, dialMax, s.failures)
	s.failures++
	s.next = now.Add(delay/2 + time.Duration(d.rand()*float64(delay)/2))
	if text := err.Error(); text != s.last && !errors.Is(err, context.Canceled) {
		log.Info("no Exonode peer at a candidate address", "address", addr, "error", err)
		s.last = text
	}
}

// ignore excludes an address from all further attempts.
func (d *dials) ignore(addr string) { d.state[addr].never = true }

// except removes one address, and all empty ones.
func except(addrs []string, drop string) []string {
	return slices.DeleteFunc(addrs, func(a string) bool { return a == "" || a == drop })
}

// AddAddr appends an address to a list, unless it is empty or known, or the list has reached limit.
func AddAddr(addrs []string, addr string, limit int) []string {
	if addr == "" || len(addrs) >= limit || slices.Contains(addrs, addr) {
		return addrs
	}
	return append(addrs, addr)
}
