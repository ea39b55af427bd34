package gates

import (
	"cmp"
	"fmt"
	"time"
)

// Barred checks whether a suspension is all that keeps a principal from using a role for a
// workspace, kind and source. If so, the error wraps ErrSuspended and says when the suspension
// ends. Barred returns nil if the principal can use the role, or does not have it.
func (s State) Barred(principal string, role Role, workspace, kind, source string) error {
	unsuspended := s
	unsuspended.people.suspensions = nil
	if s.Holds(principal, role, workspace, kind, source) || !unsuspended.Holds(principal, role, workspace, kind, source) {
		return nil
	}
	return s.Stopped(principal, workspace, kind)
}

// Stopped checks whether a principal is suspended from a kind in a workspace, regardless of its
// roles. "" stands for all. If so, the error wraps ErrSuspended and says when the suspension ends.
func (s State) Stopped(principal, workspace, kind string) error {
	gate := s.GateIn(workspace, kind)
	return s.suspensionError(func(x *Suspension) bool { return x.stops(principal, workspace, gate) })
}

// Curbed checks whether a principal has any active suspension, whatever its scope. If so, the error
// wraps ErrSuspended and describes the suspension that ends last.
func (s State) Curbed(principal string) error {
	return s.suspensionError(func(x *Suspension) bool { return x.Principal == principal })
}

// suspensionError returns an error that describes the selected active suspension that ends last, or
// nil if there is none.
func (s State) suspensionError(selected func(*Suspension) bool) error {
	var last Suspension
	for _, x := range s.people.suspensions {
		longer := last.Principal == "" || last.Until != 0 && (x.Until == 0 || x.Until > last.Until)
		if longer && !s.past(x.Until) && selected(&x) {
			last = x
		}
	}
	if last.Principal == "" {
		return nil
	}
	until := "until a judge lifts the suspension"
	if last.Until != 0 {
		until = "until " + time.Unix(0, last.Until).UTC().Format(time.RFC3339)
	}
	return fmt.Errorf("%w: %s, from %s, %s", ErrSuspended, last.Principal, cmp.Or(last.Scope(), "everything"), until)
}
