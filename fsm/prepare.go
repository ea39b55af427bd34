package fsm

import (
	"iter"
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
)

// prepared is a log entry after the work that doesn't depend on the state: its command is decoded, and
// the envelopes are hashed.
type prepared struct {
	log     *raft.Log
	command Command
	err     error
	// wrapped has an element for each event of a batch.
	wrapped []chain.Wrapped
	events  decodedEvents
}

// aheadBytes is the size from which a command is worth another goroutine.
const aheadBytes = 16 << 10

// prepare yields log entries in order. While the caller applies one, a goroutine prepares the next.
// Each is valid until the caller continues. The caller holds f.mu.
func (f *FSM) prepare(logs []*raft.Log) iter.Seq2[int, *prepared] {
	return func(yield func(int, *prepared) bool) {
		// If one of the commands changes the setting, Seal encodes the later envelopes again.
		named := f.view.Load().state.policyErasesNames()
		var ahead sync.WaitGroup
		current := &f.spare.prepared[0]
		next := &f.spare.prepared[1]
		defer func() {
			ahead.Wait()
			current.reset()
			next.reset()
		}()
		for i, l := range logs {
			ahead.Wait()
			if current.log == nil {
				current.read(l, named)
			}
			if i+1 < len(logs) && len(logs[i+1].Data) >= aheadBytes {
				p := next // the loop changes next while the goroutine runs
				ahead.Go(func() { p.read(logs[i+1], named) })
			}
			if !yield(i, current) {
				return
			}
			current.reset()
			current, next = next, current
		}
	}
}

func (p *prepared) read(l *raft.Log, named bool) {
	p.log = l
	if l.Type != raft.LogCommand {
		return
	}
	p.err = p.command.decode(l.Data, &p.events)
	if b := p.command.Batch; b != nil {
		p.wrapped = wrap(p.wrapped, b.Events, named)
	}
}

// reset keeps the memory, but no reference to the command.
func (p *prepared) reset() {
	clear(p.wrapped)
	p.events.reset()
	*p = prepared{wrapped: p.wrapped[:0], events: p.events}
}

// wrapTogether is the number of envelopes that are hashed together.
const wrapTogether = 16

// wrap returns the envelopes of proposals, in the memory of spare. It skips acts: nodes keep their
// envelopes in memory, which would keep the others too. named puts the names into the envelopes.
func wrap(spare []chain.Wrapped, proposals []Proposal, named bool) []chain.Wrapped {
	wrapped := slices.Grow(spare[:0], len(proposals))[:len(proposals)]
	for first := 0; first < len(proposals); first += wrapTogether {
		var events [wrapTogether]*chain.Event
		n := min(len(proposals)-first, wrapTogether)
		for i := range n {
			if p := &proposals[first+i]; p.Workspace != catalog.SystemWorkspace {
				events[i] = &p.Event
			}
		}
		if named {
			chain.WrapWithNames(wrapped[first:], events[:n])
		} else {
			chain.Wrap(wrapped[first:], events[:n])
		}
	}
	return wrapped
}
