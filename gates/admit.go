package gates

import (
	"errors"
	"fmt"

	"github.com/exonode/exonode/catalog"
)

// Admit returns an error unless an event is allowed in the chain, apart from what its gate
// decides. Its kind must be known, or the policy must declare it or accept unknown kinds. The kind must not
// be reserved in the event's workspace, and the payload must be valid. Callers check this
// before they put an event into a command. The state machine doesn't check it, since the result
// depends on the version of the program.
//
// The error is a *catalog.FieldError, or wraps catalog.ErrBadName, catalog.ErrReservedKind,
// catalog.ErrUnknownKind or catalog.ErrRetiredKind.
func (s State) Admit(workspace, kind, contentType string, payload []byte) error {
	if workspace != catalog.SystemWorkspace && catalog.Reserved(kind) && !(IsCall(workspace, kind) && s.Rules() >= CallRules) {
		return fmt.Errorf("gates: %w: %q is only allowed in workspace %s", catalog.ErrReservedKind, kind, catalog.SystemWorkspace)
	}
	kinds := s.catalog.For(workspace, kind)
	if since := addedIn(workspace, kind); since > s.Rules() {
		return fmt.Errorf("gates: %w: %q needs rules version %d", catalog.ErrUnknownKind, kind, since)
	} else if since > 0 {
		kinds = catalog.Set{} // only the built-in kinds
	}
	err := kinds.Validate(kind, contentType, payload)
	switch {
	case catalog.ValidPattern(kind):
		return fmt.Errorf("gates: kind %q: %w", kind, catalog.ErrBadName)
	case err == nil:
		return admitCatalog(s, workspace, kind, payload)
	case !errors.Is(err, catalog.ErrUnknownKind):
		return err
	case !catalog.ValidName(kind):
		return fmt.Errorf("gates: kind %.140q: %w", kind, catalog.ErrBadName)
	case workspace == catalog.SystemWorkspace || s.policy == nil || s.policy.UnknownKinds != AcceptUnknown && !s.guards.declares(kind):
		return err
	}
	return nil
}
