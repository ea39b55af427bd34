package gates_test

import (
	"errors"
	"testing"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// TestNoSweepIfNothingExpires amends a policy while a sweep is on its way. It also tries a sweep with the new policy's rules.
func TestNoSweepIfNothingExpires(t *testing.T) {
	for _, retain := range []string{``, `{what: "*", for: forever}`} {
		c := newCalendar(t, `{what: "*", for: 1d}`)
		event := c.event("shop")
		c.pass(2 * aDay)
		stale := c.NextSweep()
		c.amend(retain)
		if next := c.NextSweep(); next != nil {
			t.Errorf("retain [%s]: the sweep %+v is due", retain, next)
		}
		for _, sweep := range []*chain.Sweep{stale, c.SweepAt(c.Policy(), stale.Size, stale.Clock)} {
			attempt := *c
			if err := attempt.try(catalog.KindChainExpire, sweep.Encode()); !errors.Is(err, gates.ErrSweep) {
				t.Errorf("retain [%s], sweep %+v: got %v, want %v", retain, sweep, err, gates.ErrSweep)
			}
			if attempt.Expiry().Covers(event) {
				t.Errorf("retain [%s], sweep %+v: the payload has expired", retain, sweep)
			}
		}
	}
}
