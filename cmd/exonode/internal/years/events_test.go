package years

import (
	"fmt"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
)

// events knows every event that a service wanted to record, and checks the chain for them.
type events struct {
	idle
	*story
	// made counts them by source. Their IDs count from 1.
	made map[string]int
}

func (e *events) begin() {
	e.made = make(map[string]int)
	e.run(e.staff.observer, "trust", "export", "--out", e.in("trust.txt"))
}

// next returns a new event, which must be in the chain at the end.
func (e *events) next(source, kind string) chain.Event {
	e.made[source]++
	id := fmt.Sprint(e.made[source])
	return chain.Event{Workspace: apps, Source: source, Kind: kind, ID: id, Payload: payloadOf(source, id)}
}

func payloadOf(source, id string) []byte {
	return fmt.Appendf(nil, `{"from":%q,"number":%s}`, source, id)
}

// end checks each node's chain, with the keys that follow from the first day's trust file.
func (e *events) end() {
	e.wires.decideAll()
	e.cluster.settle()
	e.run(e.staff.observer, "trust", "follow", "--trust", e.in("trust.txt"), "--out", e.in("last-trust.txt"))
	for _, m := range e.cluster.machines {
		e.tryAt(m, e.staff.observer, "verify", "--trust", e.in("last-trust.txt")).succeeded()
	}
	found := e.recorded()
	total := 0
	for source, made := range e.made {
		total += made
		for n := 1; n <= made; n++ {
			if copies := found[string(payloadOf(source, fmt.Sprint(n)))]; copies != 1 {
				failf("event %d of %s is in the chain %d times", n, source, copies)
			}
		}
	}
	e.note("all %d events are in the chain, which has %d entries and verifies", total, e.cluster.view().Head().Size)
}

// recorded counts the payloads in the services' workspace.
func (e *events) recorded() map[string]int {
	c := e.cluster.connect(e.cluster.entrance, e.staff.observer)
	defer c.Close()
	found := make(map[string]int)
	for entry, err := range c.List(e.ctx, client.ListQuery{Filter: chain.Filter{Workspace: apps}}) {
		must(err)
		if entry.Envelope != nil {
			found[string(entry.Envelope.Payload)]++
		}
	}
	return found
}
