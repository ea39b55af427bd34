package pipeline

import (
	"sync/atomic"
	"time"

	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
)

// outlook is the state that the dispatcher expects after the commands in flight. Rules depend on
// how often a principal's events reached a gate, and when.
type outlook struct {
	forecast *fsm.Forecast
	memo     gates.Memo
	// stamp is the newest command's timestamp. Later timestamps must not be lower while it is in
	// flight.
	stamp int64
	// wrong is set by the reaper if the state machine counted differently.
	wrong atomic.Bool
}

// drain waits until nothing is in flight if the outlook was wrong: an expected event turned out
// to be in the chain already. The events that came back as stale are then at the front of their
// lines, without such events between them, and are evaluated against the applied state. So each
// event is evaluated a few times at most, whatever else arrives. The caller holds a slot.
func (p *Pipeline) drain() {
	if !p.outlook.wrong.Load() {
		return
	}
	p.acquire(cap(p.slots) - 1)
	p.outlook.wrong.Store(false)
	p.free(cap(p.slots) - 1)
}

// forecast returns the state to evaluate the next command against, and the command's timestamp. ok
// is false if this node's clock is in doubt. The caller holds a slot. If exclusive is set, no other
// command is in flight.
func (p *Pipeline) forecast(exclusive bool) (forecast *fsm.Forecast, stamp int64, ok bool) {
	// Read the clock before checking it. Don't keep a doubtful time, since later timestamps would
	// continue from it.
	now := p.cfg.Clock().UnixNano()
	if p.cfg.Steady != nil && !p.cfg.Steady() {
		return nil, 0, false
	}
	o := &p.outlook
	last := o.forecast
	if exclusive || len(p.slots) == 1 { // a slot is freed once its command is applied
		last = nil
		o.stamp = 0
	}
	view := p.cfg.View()
	o.forecast = view.Forecast(last)
	o.stamp = max(now, o.stamp, view.Head().Time+1)
	// A command's entries are some nanoseconds apart, and must all be in the same minute.
	if next := o.stamp + int64(time.Millisecond); !gates.SameMinute(o.stamp, next) {
		o.stamp = next - next%int64(time.Minute)
	}
	return o.forecast, o.stamp, true
}
