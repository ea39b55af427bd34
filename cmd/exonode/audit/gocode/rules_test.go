package gocode

import (
	"context"
	"errors"
	"slices"
	"testing"
)

// TestRules audits the auditor: without any one of its rules, the result for the test module differs.
func TestRules(t *testing.T) {
	cfg := Config{Dir: shop(t)}
	m, err := load(t.Context(), &cfg)
	if err != nil {
		t.Fatal(err)
	}
	want := expected(t, m.root)
	for name, off := range map[string]struct{ before, after func(*program) }{
		"all":                  {},
		"1 names at the edge":  {before: func(p *program) { p.known = withConditions(func(condition) condition { return "" }) }},
		"2 reading statements": {before: func(p *program) { p.known = withConditions(alwaysDatabase) }},
		"3 checked records": {after: func(p *program) {
			for _, s := range p.sites {
				s.fails = s.fails && (s.record == nil || !ignored(s.call))
			}
		}},
		"4 failure of the record": {after: func(p *program) {
			for _, s := range p.sites {
				s.fails = s.fails && (s.record == nil || ignored(s.call))
			}
		}},
		"5 functions passed to Do": {before: func(p *program) {
			k := *p.known
			k.Surrounds, p.known = nil, &k
		}},
		"5 implementations": {before: func(p *program) { clear(p.dynamic) }},
		"6 permission first": {before: func(p *program) {
			p.settings.changes = slices.Clone(p.settings.changes)
			p.settings.changes[0].permit = false
		}},
		"7 named memory": {before: func(p *program) { p.state = nil }},
	} {
		t.Run(name, func(t *testing.T) {
			s, err := readSettings(m.root)
			if err != nil {
				t.Fatal(err)
			}
			p := build(m, s)
			if off.before != nil {
				off.before(p)
			}
			p.scan()
			if off.after != nil {
				off.after(p)
			}
			if err := p.summariseAll(t.Context()); err != nil {
				t.Fatal(err)
			}
			if same := slices.Equal(want, found(p.result())); same != (name == "all") {
				t.Errorf("the result is the expected one: %v", same)
			}
		})
	}
}

// TestCancel checks that an analysis can be ended at any time.
func TestCancel(t *testing.T) {
	m, err := load(t.Context(), &Config{Dir: shop(t)})
	if err != nil {
		t.Fatal(err)
	}
	p := build(m, &settings{})
	p.scan()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := p.summariseAll(ctx); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}

// withConditions returns what is built in, with other conditions.
func withConditions(change func(condition) condition) *known {
	k := *builtin()
	k.Changes = nil
	for _, entry := range builtin().Changes {
		other := map[string]words{"packages": entry["packages"]}
		for cond, names := range entry {
			if cond != "packages" {
				to := string(change(condition(cond)))
				other[to] = append(slices.Clone(other[to]), names...)
			}
		}
		k.Changes = append(k.Changes, other)
	}
	return &k
}

func alwaysDatabase(j condition) condition {
	if j == condSQL || j == condQuery {
		return condition(Database)
	}
	return j
}
