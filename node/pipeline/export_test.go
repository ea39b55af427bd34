package pipeline

import "github.com/exonode/exonode/fsm"

// NotComparable returns the error for an event whose ID was taken by an entry of a kind, and can't be compared with it.
func NotComparable(view *fsm.View, kind string) error {
	return ackOf(view, new(fsm.Proposal), &fsm.Result{Status: fsm.NotComparable, Kind: kind}).Err
}

const SharedEvents = sharedEvents
