package transport_test

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/exonode/exonode/transport"
)

// TestRules checks that builds talk to each other while both support the rules in force, and that only
// a member can tell a node that it is outdated.
func TestRules(t *testing.T) {
	old, upgraded, raised := transport.Rules{InForce: 4, Newest: 4}, transport.Rules{InForce: 4, Newest: 5}, transport.Rules{InForce: 5, Newest: 5}
	for name, tc := range map[string]struct {
		dialer, acceptor transport.Rules
		class            transport.Class
		want             error
		outdated         uint64
	}{
		"mixed builds":       {old, upgraded, transport.ClassCall, nil, 0},
		"behind the raise":   {upgraded, raised, transport.ClassCall, nil, 0},
		"not a node":         {transport.Rules{}, raised, transport.ClassJoin, nil, 0},
		"old dialer":         {old, raised, transport.ClassCall, transport.ErrVersion, 5},
		"old acceptor":       {raised, old, transport.ClassCall, transport.ErrVersion, 5},
		"old joiner":         {old, raised, transport.ClassJoin, transport.ErrVersion, 0},
		"joiner with claims": {raised, old, transport.ClassJoin, transport.ErrVersion, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var outdated atomic.Uint64
				with := func(r transport.Rules) func(*transport.Config) {
					return func(c *transport.Config) {
						c.Rules, c.Outdated = func() transport.Rules { return r }, outdated.Store
					}
				}
				w := newWorld(t)
				a, b := w.start(t, "a", with(tc.dialer)), w.start(t, "b", with(tc.acceptor))
				a.members.add(a, b)
				b.members.add(a, b)
				b.echo(tc.class)
				if _, err := a.call(b, tc.class, "echo", ""); !errors.Is(err, tc.want) || outdated.Load() != tc.outdated {
					t.Errorf("error %v, outdated by version %d; want %v and %d", err, outdated.Load(), tc.want, tc.outdated)
				}
				// A node that catches up only dials.
				if got := a.PeerRules(); tc.want == nil && got != tc.acceptor.InForce {
					t.Errorf("the dialer has learnt of version %d, want %d", got, tc.acceptor.InForce)
				}
			})
		})
	}
}

// TestRulesFloor checks that a node refuses a build below its floor in both directions, although that build accepts it.
func TestRulesFloor(t *testing.T) {
	for newest, want := range map[uint64]error{6: transport.ErrVersion, 7: nil} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			current := w.start(t, "current", func(c *transport.Config) {
				c.Rules = func() transport.Rules { return transport.Rules{InForce: 4, Newest: 7} }
				c.RulesFloor = 7
			})
			old := w.start(t, "old", func(c *transport.Config) {
				c.Rules = func() transport.Rules { return transport.Rules{InForce: 4, Newest: newest} }
			})
			for _, n := range []*node{current, old} {
				n.members.add(current, old)
				n.echo(transport.ClassCall)
			}
			if _, err := old.call(current, transport.ClassCall, "echo", ""); !errors.Is(err, want) {
				t.Errorf("a dialer with rules version %d gets %v, want %v", newest, err, want)
			}
			_, err := current.call(old, transport.ClassCall, "echo", "")
			if !errors.Is(err, want) || err != nil && !strings.Contains(err.Error(), "up to version 6, but this node needs version 7") {
				t.Errorf("an acceptor with rules version %d gives %v, want %v", newest, err, want)
			}
		})
	}
}
