package explain

import (
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/operations"
)

// Operation says what a policy makes of an operation of the API.
type Operation struct {
	Action string `json:"action"`
	// Name is the kind by which a policy protects the operation. If there is none, Reason says why.
	Name   string `json:"name,omitempty"`
	Reason string `json:"reason,omitempty"`
	Cases  []Case `json:"cases,omitempty"`
	// Guarded is set if the operator repeats the command after its approval.
	Guarded bool `json:"guarded,omitempty"`
}

// Operations explains the operations that change something, except for submitting events. time is as for Gates.
func Operations(s gates.State, time int64) (list []Operation) {
	for _, o := range operations.All() {
		if o.Way == operations.Events {
			continue
		}
		explained := Operation{Action: o.Action, Reason: o.Reason}
		if o.Way != operations.Immediate {
			explained.Name = o.Name
			explained.Cases = Kind(s, gates.Event{Workspace: catalog.SystemWorkspace, Kind: o.Name, Time: time}, "")
		}
		explained.Guarded = operations.Guards(s.Policy(), o.Name)
		list = append(list, explained)
	}
	return list
}

// Remarks returns what a case doesn't say about an event that stands for an operation of the API.
func Remarks(p *gates.Policy, e gates.Event, c Case) (remarks []string) {
	if e.Workspace != catalog.SystemWorkspace {
		return nil
	}
	for _, gap := range operations.Gaps(p) {
		if gap.Name == e.Kind {
			remarks = append(remarks, gap.Problem)
		}
	}
	switch o := operations.Named(e.Kind); {
	case o.Way == operations.Immediate && remarks == nil:
		remarks = []string{operations.Immediacy(o)}
	case o.Way == operations.Guarded && c.Asks != nil:
		remarks = append(remarks, "once that is approved, the operator repeats the command")
	}
	return remarks
}
