package history

import (
	"encoding/json"
	"maps"
	"slices"
	"strconv"

	"github.com/exonode/exonode/catalog"
)

// Suspend is the act of an entry that suspends a principal. No workload has such an operation, so
// Kinds omits it.
const Suspend Kind = "suspend"

// acts maps kinds of entries in workspace system to the operations that leave them.
var acts = map[string]Kind{
	catalog.KindChainRedact:           Redact,
	catalog.KindChainHold:             Hold,
	catalog.KindChainRelease:          Release,
	catalog.KindChainRotate:           Rotate,
	catalog.KindChainEmergency:        Emergency,
	catalog.KindGovernanceReviewClose: Review,
	catalog.KindGovernanceVeto:        Veto,
	catalog.KindGovernanceAmend:       Amend,
	catalog.KindAuthRevoke:            Revoke,
	catalog.KindAuthSuspend:           Suspend,
}

// governing lists the operations in acts.
var governing = slices.Collect(maps.Values(acts))

// Governs reports whether operations of this kind leave an entry in workspace system.
func (k Kind) Governs() bool { return slices.Contains(governing, k) }

// Act returns the operation that leaves entries of this kind, or "" if there is none.
func (e *Entry) Act() Kind { return acts[e.Kind] }

// EndsRequest reports whether the entry exists to end a request without its event.
func (e *Entry) EndsRequest() bool {
	switch e.Kind {
	case catalog.KindGovernanceReject, catalog.KindGovernanceWithdraw, catalog.KindGovernanceExpire:
		return true
	}
	return e.Act() == Veto
}

// Ended returns the request that such an entry ends.
func (e *Entry) Ended() (request uint64, err error) {
	var p struct {
		Request uint64 `json:"request_seq"`
		Target  string `json:"target"` // of a veto
	}
	err = json.Unmarshal(e.Payload, &p)
	if e.Act() == Veto {
		p.Request, _ = strconv.ParseUint(p.Target, 10, 64) // anything but a number is not a request
	}
	return p.Request, err
}

// StandsIn reports whether a lookup may return the entry in place of an event that wasn't admitted.
func (e *Entry) StandsIn() bool {
	return e.Kind == catalog.KindGovernanceDeny || e.Kind == catalog.KindGovernanceEscalate || e.EndsRequest() || e.Act() == Redact
}
