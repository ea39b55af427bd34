package fsm

import (
	"errors"
	"fmt"
)

// errUpgrade means that a release from before CommandVersion folded the state, possibly by other
// rules. Fold the entries again.
var errUpgrade = fmt.Errorf("%w: an older build's", ErrState)

// Renew completes the first start after an upgrade from version 0.1. It drops staged entries whose state an older
// build folded. If New had to fold the state again for the same reason, Renew calls before and then
// stores the new state. Until it succeeds, every start folds the state and calls before again.
func (f *FSM) Renew(before func() error) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if _, err := f.staged(); f.older || errors.Is(err, errUpgrade) {
		if err := f.cfg.Staging.DropStaging(); err != nil {
			return fmt.Errorf("fsm: drop staging: %w", err)
		}
	}
	if !f.older {
		return nil
	}
	if err := before(); err != nil {
		return err
	}
	a := f.newApplier()
	a.changed = true
	if err := a.commit(); err != nil {
		return fmt.Errorf("fsm: %w", err)
	}
	f.older = false
	return nil
}
