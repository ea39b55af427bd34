package check

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/internal/text/plural"
)

// Porcupine is an independent checker. It checks small parts of the history and draws them. Any
// selection of operations can be checked by itself, since other operations are assumed to have
// happened at whatever time helps.

const (
	// windowOps is the number of operations that Porcupine gets at once, and windowTime its time
	// limit.
	windowOps  = 60
	windowTime = 500 * time.Millisecond
	// windowsAtFaults is the number of windows that start at a fault, and windowsBetween that of
	// windows spread over the run.
	windowsAtFaults, windowsBetween = 6, 4
)

// step is an operation on the log, in the form of the model.
type step struct {
	does action
	// n is the appended entry or the observed size.
	n  uint64
	op *history.Op
}

type action int

const (
	appends action = iota // appends entry n if the log has n entries
	exactly               // sees a log with n entries
	atLeast               // sees at least n entries
	atMost                // sees at most n entries
)

// model is a log whose state is its length. owned are the entries that operations in the window
// append, sorted. The log can grow by any other entry at any time.
func model(start uint64, owned []uint64) porcupine.Model {
	// reach reports whether the log can grow from one size to another only by entries that the
	// window doesn't own.
	reach := func(from, to uint64) bool {
		i, _ := slices.BinarySearch(owned, from)
		return from <= to && (i == len(owned) || owned[i] >= to)
	}
	return porcupine.Model{
		Init: func() any { return start },
		Step: func(state, input, _ any) (bool, any) {
			size := state.(uint64)
			s := input.(step)
			switch s.does {
			case appends:
				return reach(size, s.n), s.n + 1
			case exactly:
				return reach(size, s.n), s.n
			case atLeast:
				// Growing only as far as necessary leaves the most possibilities.
				return size >= s.n || reach(size, s.n), max(size, s.n)
			}
			return size <= s.n, size
		},
		DescribeOperation: func(input, _ any) string { return tell(input.(step).op) },
		DescribeState:     func(state any) string { return fmt.Sprintf("%d entries", state) },
	}
}

// step returns what an operation did to the log, and the latest time for it. ok is false if the
// operation shows nothing.
func (r *run) step(i int32) (s step, until time.Duration, ok bool) {
	op := &r.h.Ops[i]
	s = step{op: op}
	until = op.Return
	if op.Kind == history.Append {
		e := &r.events[r.eventOf[i]]
		switch {
		case e.times != 1:
			return s, 0, false // other checkers report this, or it never happened
		case e.tried == i:
			// If there were several attempts, the first call and the first acknowledgement limit
			// the append.
			s.does = appends
			s.n = e.first
			until = math.MaxInt64
			if e.acked != none {
				until = r.h.Ops[e.acked].Return
			}
			return s, until, true
		}
	}
	n := r.hides(int(i))
	has := shows(op)
	switch {
	case op.Consistency == history.Linearizable && op.Kind == history.Head && op.Outcome == history.OK:
		s.does = exactly
		s.n = op.Size
	case op.Consistency == history.Linearizable && n != absent:
		s.does = atMost
		s.n = n
	case has > 0:
		s.does = atLeast
		s.n = has
	default:
		return s, 0, false
	}
	return s, until, true
}

// window is a selection of operations, in the order of their calls.
type window struct {
	name string
	ops  []int32
}

// porcupine checks windows at faults, windows spread over the run, and a window with the operations
// of a conflict. It draws those that fail, or else the busiest one.
func (r *run) porcupine(c *conflict) (history.Verdict, map[string][]byte) {
	f := find(Porcupine, "In selected windows of the history, Porcupine finds an order of the operations that is valid for a log.")
	pictures := make(map[string][]byte)
	windows := r.windows(c)
	busiest := -1
	most := 0
	undecided := 0
	for i, w := range windows {
		m, ops, busy := r.prepare(w)
		if len(ops) == 0 {
			continue
		}
		switch result := porcupine.CheckOperationsTimeout(m, ops, windowTime); result {
		case porcupine.Unknown:
			undecided++
		case porcupine.Illegal:
			f.Checked += len(ops)
			f.wrong("no order is valid for the %d operations of the window %s", len(ops), w.name)
			if page := draw(m, ops); page != nil && len(pictures) < 3 {
				pictures["porcupine-"+fmt.Sprint(len(pictures)+1)] = page
			}
		default:
			f.Checked += len(ops)
			if busy > most {
				busiest = i
				most = busy
			}
		}
	}
	if len(pictures) == 0 && busiest >= 0 {
		m, ops, _ := r.prepare(windows[busiest])
		if page := draw(m, ops); page != nil {
			pictures["porcupine"] = page
		}
		f.note("picture: the window %s", windows[busiest].name)
	}
	f.note("%s with up to %d operations; %d of them took too long to decide", plural.Of(len(windows), "window"), windowOps, undecided)
	return f.verdict(), pictures
}

// draw returns Porcupine's page, or nil if drawing takes too long.
func draw(m porcupine.Model, ops []porcupine.Operation) []byte {
	result, info := porcupine.CheckOperationsVerbose(m, ops, windowTime)
	if result == porcupine.Unknown {
		return nil
	}
	var page bytes.Buffer
	if err := porcupine.Visualize(m, info, &page); err != nil {
		return nil // the verdict is valid without a picture
	}
	return page.Bytes()
}

// windows selects the windows to check.
func (r *run) windows(c *conflict) []window {
	var byCall []int32
	for i := range r.h.Ops {
		if _, _, ok := r.step(int32(i)); ok {
			byCall = append(byCall, int32(i))
		}
	}
	call := func(i int32) time.Duration { return r.h.Ops[i].Call }
	slices.SortStableFunc(byCall, func(a, b int32) int { return cmp.Compare(call(a), call(b)) })
	from := func(t time.Duration) int {
		i, _ := slices.BinarySearchFunc(byCall, t, func(i int32, t time.Duration) int { return cmp.Compare(call(i), t) })
		return max(0, min(i, len(byCall)-windowOps))
	}
	cut := func(start, n int) []int32 { return slices.Clone(byCall[start:min(start+n, len(byCall))]) }
	var all []window
	if c != nil {
		w := window{name: "of a conflict"}
		if c.late.op != none {
			w.ops = cut(max(0, from(c.late.at)-windowOps/2), windowOps-2)
			w.ops = append(w.ops, c.late.op)
		}
		if c.early.op != none {
			w.ops = append(w.ops, c.early.op)
		}
		slices.Sort(w.ops)
		w.ops = slices.Compact(w.ops)
		slices.SortStableFunc(w.ops, func(a, b int32) int { return cmp.Compare(call(a), call(b)) })
		all = append(all, w)
	}
	taken := make(map[int]bool)
	add := func(t time.Duration, what string) {
		start := from(t)
		if len(byCall) == 0 || taken[start] {
			return
		}
		taken[start] = true
		ops := cut(start, windowOps)
		all = append(all, window{fmt.Sprintf("from %s on, %s", at(call(ops[0])), what), ops})
	}
	n := len(r.h.Faults)
	for i := range min(n, windowsAtFaults) {
		fault := &r.h.Faults[i*n/min(n, windowsAtFaults)]
		add(fault.At, "at "+fault.Kind)
	}
	for i := range windowsBetween {
		add(r.h.Length*time.Duration(i)/windowsBetween, "by the clock")
	}
	return all
}

// prepare converts a window for Porcupine. busy is the number of operations that overlap the
// previous one.
func (r *run) prepare(w window) (m porcupine.Model, ops []porcupine.Operation, busy int) {
	if len(w.ops) == 0 {
		return m, nil, 0
	}
	return r.prepareFrom(w, r.before(r.h.Ops[w.ops[0]].Call))
}

// prepareFrom is prepare for a log that already has start entries.
func (r *run) prepareFrom(w window, start uint64) (m porcupine.Model, ops []porcupine.Operation, busy int) {
	var end time.Duration
	for _, i := range w.ops {
		end = max(end, r.h.Ops[i].Call, r.h.Ops[i].Return)
	}
	var owned []uint64
	var lanes []lane
	for _, i := range w.ops {
		s, until, ok := r.step(i)
		if !ok {
			continue
		}
		if s.does == appends {
			owned = append(owned, s.n)
		}
		// Anything that may still happen may also happen after the window.
		until = min(until, end+1)
		if len(ops) > 0 && int64(s.op.Call) <= ops[len(ops)-1].Return {
			busy++
		}
		ops = append(ops, porcupine.Operation{
			ClientId: place(&lanes, s.op, until), Input: s, Call: int64(s.op.Call), Return: int64(until),
		})
	}
	slices.Sort(owned)
	return model(start, owned), ops, busy
}

// before returns the minimum number of entries before a time, according to what was acknowledged or
// seen.
func (r *run) before(t time.Duration) uint64 {
	size := uint64(0)
	for i := range r.h.Ops {
		if op := &r.h.Ops[i]; op.Return < t {
			size = max(size, shows(op))
		}
	}
	return size
}

// lane is a row of the picture: a client, or an additional row for a client whose operations
// overlap.
type lane struct {
	client int
	until  time.Duration
}

func place(lanes *[]lane, op *history.Op, until time.Duration) int {
	for i := range *lanes {
		if l := &(*lanes)[i]; l.client == op.Client && l.until < op.Call {
			l.until = until
			return i
		}
	}
	*lanes = append(*lanes, lane{op.Client, until})
	return len(*lanes) - 1
}
