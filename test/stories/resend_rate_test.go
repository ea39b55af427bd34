package stories

import (
	"fmt"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/test/sim"
)

const pacedPolicy = lastingPolicy + `rules:
  - {id: spawn.burst, branch: executive, severity: critical, when: "gate == 'agent.spawn' && (rate(1) >= 2 || rate(5) >= 100)"}
`

func spawn(n int) chain.Event {
	payload := fmt.Appendf(nil, `{"agent_id":"a%d","pid":71,"parent_pid":1,"program":"x"}`, n)
	return chain.Event{Source: "story", ID: fmt.Sprint(n), Kind: catalog.KindAgentSpawn, Payload: payload}
}

func TestResentEventsWaitForARateRule(t *testing.T) {
	inClinic(t, pacedPolicy, func(t *sim.T, c *clinic) {
		disk := c.snapshot()
		for n := range 5 {
			c.deliver(spawn(n))
			pass(t, 40*time.Second)
		}
		c.lose(disk)
		c.comeBack()
		if got := c.idsOf(catalog.KindAgentSpawn); len(got) != 2 {
			t.Errorf("the rule has let %q in at once", got)
		}
		pass(t, 150*time.Second)
		if got := c.idsOf(catalog.KindAgentSpawn); len(got) != 5 || len(c.idsOf(catalog.KindGovernanceDeny)) > 0 || len(c.refused) > 0 {
			t.Errorf("the ledger has %q, and the sender has set aside %q", got, c.refused)
		}
	})
}

func TestFalseMarkHidesNoDenial(t *testing.T) {
	inClinic(t, pacedPolicy, func(t *sim.T, c *clinic) {
		var events []chain.Event
		for n := range 3 {
			ev := spawn(n)
			ev.MarkResent(chain.ResentMark{Time: time.Now()})
			events = append(events, ev)
		}
		if err := c.officer.AppendBatch(t.Context(), events)[2].Err; api.CodeOf(err) != api.GateDenied {
			t.Errorf("the third event gets %v", err)
		}
	})
}
