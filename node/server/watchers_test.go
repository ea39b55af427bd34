package server

import (
	"fmt"
	"testing"

	"github.com/exonode/exonode/chain"
)

// TestWatchersWake checks that an entry wakes all watches whose filter matches, and no others.
func TestWatchersWake(t *testing.T) {
	all := newWatchers(emptyChain{}, new(tracker))
	h := chain.Header{Workspace: "w", Kind: "agent.tool.call", Source: "/s", Principal: "p", Subject: "o", Time: 10}
	wanted := map[*watcher]chain.Filter{}
	add := func(f chain.Filter) *watcher {
		w, err := all.add(t.Context(), f)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(w.remove)
		return w
	}
	for _, f := range []chain.Filter{
		{}, {Kind: "*"}, {Workspace: "w"}, {Kind: "agent.tool.call"}, {Kind: "agent.*"}, {Kind: "a*"}, {Kind: "agent.tool.call*"}, {Source: "/s"}, {Principal: "p"},
		{Workspace: "w", Kind: "agent.*", Source: "/s", Principal: "p"}, {TimeFrom: 10, TimeTo: 11}, {Subject: "o"},
	} {
		wanted[add(f)] = f
	}
	var others []*watcher
	for _, f := range []chain.Filter{
		{Workspace: "v"}, {Kind: "agent"}, {Kind: "b*"}, {Kind: "agent.tool.call.x*"}, {Source: "/"}, {Principal: "q"}, {TimeTo: 10},
		{Source: "/s", Workspace: "v"}, {Kind: "agent.*", Workspace: "v"}, {Principal: "p", Kind: "b*"}, {Subject: "u"},
	} {
		others = append(others, add(f))
	}
	all.look(t.Context(), &h, 7)
	all.look(t.Context(), &h, 8)
	for w, f := range wanted {
		if len(w.wake) != 1 || w.passed() != 7 || w.taken() != 7 || w.passed() != 9 {
			t.Errorf("%+v: was not woken for entry 7", f)
		}
	}
	for _, w := range others {
		if len(w.wake) != 0 || w.passed() != 9 {
			t.Errorf("%+v: was woken", w.filter)
		}
	}
}

// BenchmarkWatchers measures the cost of an entry that matches one watch, with n others that don't
// match.
func BenchmarkWatchers(b *testing.B) {
	for _, n := range []int{0, 1000, 100_000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			all := newWatchers(emptyChain{}, new(tracker))
			for i := range n + 1 {
				w, err := all.add(b.Context(), chain.Filter{Kind: "agent.*", Source: fmt.Sprint("/", i)})
				if err != nil {
					b.Fatal(err)
				}
				defer w.remove()
			}
			h := chain.Header{Workspace: "w", Kind: "agent.tool.call", Source: "/0", Time: 10}
			for seq := uint64(0); b.Loop(); seq++ {
				all.look(b.Context(), &h, seq)
			}
		})
	}
}
