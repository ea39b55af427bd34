package gates_test

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/test/kit/property"
)

const minute = 60_000_000_000

// counting returns a policy with one rule.
func counting(t testing.TB, when string) *gates.Policy {
	p := builtIn(t, gates.Development)
	p.Rules = []gates.Rule{{ID: "a.rule", Branch: gates.Executive, Severity: gates.Advisory, When: when}}
	if err := p.Check(); err != nil {
		t.Fatal(err)
	}
	return p
}

// recode encodes a state and decodes it again.
func recode(t interface{ Fatalf(string, ...any) }, s gates.State) gates.State {
	b, err := s.AppendBinary(nil)
	if err != nil {
		t.Fatalf("%v", err)
	}
	again, err := gates.DecodeState(b, hash)
	if err != nil {
		t.Fatalf("%v", err)
	}
	return again
}

// TestMeterCounts compares the meter with a list of all counted events, and checks that an
// earlier state hasn't changed.
func TestMeterCounts(t *testing.T) {
	const window = 90
	policy := counting(t, fmt.Sprintf("rate(%d) > 3 && first_time", window))
	property.Check(t, func(t *rapid.T) {
		type event struct {
			principal, gate string
			time            int64
		}
		var events []event
		s := gates.NewState(hash).Under(policy)
		time := int64(29_000_000 * minute)
		check := func(s gates.State, events []event, now int64) {
			for p := range 4 {
				principal, gate := fmt.Sprint("p", p), fmt.Sprint("gate.", p%2)
				for _, w := range []int64{1, 5, window} {
					var one, all uint64
					for _, e := range events {
						if e.gate == gate && e.time/minute > now/minute-w {
							all++
							if e.principal == principal {
								one++
							}
						}
					}
					if got := s.Rate(principal, gate, now, w); got != one {
						t.Fatalf("%s at %s within %d minutes: %d, want %d", principal, gate, w, got, one)
					}
					if got := s.Rate("", gate, now, w); got != all {
						t.Fatalf("all at %s within %d minutes: %d, want %d", gate, w, got, all)
					}
				}
				var seen bool
				for _, e := range events {
					seen = seen || e.principal == principal && e.gate == gate
				}
				if s.Seen(principal, gate) != seen {
					t.Fatalf("%s at %s: seen %t", principal, gate, !seen)
				}
			}
		}
		var old gates.State
		var oldEvents []event
		var oldTime int64
		for i := range rapid.IntRange(1, 80).Draw(t, "events") {
			time += rapid.SampledFrom([]int64{1, minute / 3, minute, 40 * minute, 300 * minute}).Draw(t, "gap")
			e := event{fmt.Sprint("p", rapid.IntRange(0, 3).Draw(t, "principal")), fmt.Sprint("gate.", rapid.IntRange(0, 1).Draw(t, "gate")), time}
			events = append(events, e)
			s = s.Count(e.principal, e.gate, e.time)
			if rapid.IntRange(0, 9).Draw(t, "restart") == 0 {
				s = recode(t, s)
			}
			if i == 20 {
				old, oldEvents, oldTime = s, events, time
			}
		}
		check(s, events, time)
		check(s, events, time+7*minute)
		if oldTime > 0 {
			check(old, oldEvents, oldTime) // later events haven't changed it
		}
	})
}

// TestMeterAfterRestarts checks that encoding and decoding a state makes no difference to what
// follows, whatever the policies were.
func TestMeterAfterRestarts(t *testing.T) {
	var policies []*gates.Policy
	for _, when := range []string{"rate(5) > 1", "rate_all(60) > 1", "first_time", "first_time && rate(3) > 0", "true"} {
		policies = append(policies, counting(t, when))
	}
	property.Check(t, func(t *rapid.T) {
		s := gates.NewState(hash).Under(policies[0])
		again := s
		time := int64(29_000_000 * minute)
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			time += rapid.SampledFrom([]int64{1, minute, 4 * minute, 100 * minute}).Draw(t, "gap")
			switch rapid.IntRange(0, 9).Draw(t, "step") {
			case 0:
				p := rapid.SampledFrom(policies).Draw(t, "policy")
				s, again = s.Under(p), again.Under(p)
			case 1, 2:
				again = recode(t, again)
			default:
				principal := fmt.Sprint("p", rapid.IntRange(0, 2).Draw(t, "principal"))
				s, again = s.Count(principal, "a.gate", time), again.Count(principal, "a.gate", time)
			}
			a, _ := s.AppendBinary(nil)
			b, _ := again.AppendBinary(nil)
			if !bytes.Equal(a, b) {
				t.Fatalf("%x\n%x", a, b)
			}
		}
	})
}

// TestOwnersChangeNobodysState checks that events are counted in the same way with an Owner and
// without one. A state that was handed out must not change when the next Owner continues from it.
func TestOwnersChangeNobodysState(t *testing.T) {
	property.Check(t, func(r *rapid.T) {
		s := gates.NewState(hash).Under(counting(t, "rate(60) > 5 && first_time"))
		type given struct {
			state gates.State
			as    []byte
		}
		var kept []given
		plain, owner := s, new(gates.Owner)
		at := int64(noon)
		for range rapid.IntRange(1, 300).Draw(r, "events") {
			principal := fmt.Sprint("p", rapid.IntRange(0, 20).Draw(r, "principal"))
			gate := rapid.SampledFrom([]string{"a.gate", "b.gate"}).Draw(r, "gate")
			at += rapid.SampledFrom([]int64{0, 0, 0, minute, 40 * minute}).Draw(r, "pause")
			s.CountIn(owner, catalog.SystemWorkspace, principal, gate, at)
			plain = plain.Count(principal, gate, at)
			if rapid.IntRange(0, 9).Draw(r, "keep") == 0 {
				kept, owner = append(kept, given{s, encode(t, plain)}), new(gates.Owner)
			}
		}
		for i, k := range append(kept, given{s, encode(t, plain)}) {
			if !bytes.Equal(encode(t, k.state), k.as) {
				r.Fatalf("state %d of %d has changed", i, len(kept))
			}
		}
	})
}

// TestMeterIsBounded checks that, of very many principals, the latest ones are remembered.
func TestMeterIsBounded(t *testing.T) {
	s := gates.NewState(hash).Under(counting(t, "first_time"))
	const many = 22_000
	for i := range int64(many) {
		s = s.Count(fmt.Sprint("principal-", i), "a.gate", i*minute)
	}
	known := 0
	for i := range many {
		if s.Seen(fmt.Sprint("principal-", i), "a.gate") {
			known++
		} else if i > many-10_000 {
			t.Fatalf("principal %d is forgotten", i)
		}
	}
	if known != 64*256 {
		t.Errorf("%d principals are known", known)
	}
	if a, b := encode(t, s), encode(t, recode(t, s)); !bytes.Equal(a, b) {
		t.Error("it comes back otherwise")
	}
}

// counted returns a state that counted some events.
func counted(t testing.TB) gates.State {
	s := gates.NewState(hash).Under(counting(t, "rate(60) > 5 && first_time"))
	for i, principal := range []string{"ann", "ann", "bob", "ann", "ann", "node:n1"} {
		s = s.Count(principal, "a.gate", noon+int64(i)*25*minute).Count(principal, "b.gate", noon+int64(i)*25*minute)
	}
	return s
}

func TestMeterEncoding(t *testing.T) {
	want := encode(t, counted(t))
	golden(t, "state_counted.bin", want)
	// The meter comes last, and the state would be valid without it. A truncated one
	// must be rejected.
	for n := len(want) - 20; n < len(want); n++ {
		if _, err := gates.DecodeState(want[:n], hash); !errors.Is(err, gates.ErrState) {
			t.Fatalf("cut to %d bytes: %v", n, err)
		}
	}
}

func BenchmarkCount(b *testing.B) {
	s := gates.NewState(hash).Under(counting(b, "rate(1440) > 1 && first_time"))
	principals := make([]string, 1000)
	for i := range principals {
		principals[i] = fmt.Sprint("principal-", i)
	}
	for _, burst := range []int{1, 100} {
		b.Run(fmt.Sprintf("burst=%d", burst), func(b *testing.B) {
			b.ReportAllocs()
			owner := new(gates.Owner)
			for i := 0; b.Loop(); i++ {
				s.CountIn(owner, catalog.SystemWorkspace, principals[i/burst%len(principals)], "a.gate", int64(i)*20_000)
			}
		})
	}
}
