package sim

import (
	"encoding/json"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/nodeapi"
)

// gateRow is what a gate does.
type gateRow struct {
	gate string
	// kind is one that passes it and that clients write. Where the catalog has none,
	// the test registers it.
	kind string
	// effect is in ten-thousandths: risk, fairness, privacy, novelty, security.
	effect chain.Effect
	// by are the verdicts on it in development, staging and production.
	by [3]chain.Decision
}

// gateRows is the design's table of gates, as the built-in policies have it.
var gateRows = []gateRow{
	{"agent.elevate", "capability.elevate", chain.Effect{6000, 0, 0, 0, 5000}, inProduction},
	{"agent.kill", "agent.kill", chain.Effect{4000, 0, 0, 0, 0}, never},
	{"agent.spawn", "agent.spawn", chain.Effect{2000, 0, 0, 3000, 0}, never},
	{"assess.run", "assess.start", chain.Effect{1000, 0, 0, 1000, 0}, never},
	{"auth.grant", "auth.credential.rotate", chain.Effect{0, 0, 5000, 0, 7000}, inProduction},
	{"auth.revoke", "capability.revoked", chain.Effect{0, 0, 0, 0, 5000}, never},
	{"chain.emergency", "drill.emergency", chain.Effect{8000, 0, 0, 0, 8000}, fromStaging},
	{"config.mutate", "config.set", chain.Effect{3000, 2000, 0, 0, 0}, never},
	{"cron.create", "cron.add", chain.Effect{2000, 0, 0, 2000, 0}, never},
	{"cron.execute", "cron.execute", chain.Effect{3000, 0, 0, 0, 0}, never},
	{"eml.load", "eml.loaded", chain.Effect{1000, 0, 0, 0, 0}, never},
	{"eml.train", "eml.trained", chain.Effect{0, 0, 0, 2000, 0}, never},
	{"governance.amend", "env.switch", chain.Effect{9000, 7000, 0, 0, 0}, fromStaging},
	{"governance.veto", "drill.veto", chain.Effect{5000, 8000, 0, 0, 0}, fromStaging},
	{"mesh.connect", "mesh.peer.add", chain.Effect{2000, 0, 3000, 0, 0}, never},
	{"mesh.disconnect", "mesh.peer.remove", chain.Effect{1000, 0, 0, 0, 0}, never},
	{"tool.execute", "tool.execute", chain.Effect{3000, 0, 1000, 0, 0}, never},
	{"tool.sign", "tool.signed", chain.Effect{0, 0, 0, 0, 5000}, never},
	{"wasm.fuel", "wasm.fuel", chain.Effect{1000, 0, 0, 0, 0}, never},
	{"wasm.load", "wasm.load", chain.Effect{3000, 0, 0, 0, 4000}, never},
	{"workspace.delete", "hnsw.clear", chain.Effect{4000, 0, 0, 0, 0}, never},
}

// Where a gate asks for approval of what has no more than its own effect.
var (
	never        = [3]chain.Decision{chain.Permit, chain.Permit, chain.Permit}
	inProduction = [3]chain.Decision{chain.Permit, chain.Permit, chain.Escalate}
	fromStaging  = [3]chain.Decision{chain.Permit, chain.Escalate, chain.Escalate}
)

// endings are what becomes of an event at a gate, by the risk that it declares and what
// an approver says.
var endings = [...]string{"permitted", "approved", "rejected", "expired", "denied"}

// TestEveryGate holds each gate against its row, and has an event come to each of its
// ends there: on three nodes, through one that does not lead.
func TestEveryGate(t *testing.T) {
	all := catalog.Gates()
	if len(all) != 21 || len(gateRows) != len(all) {
		t.Fatalf("%d gates, %d rows", len(all), len(gateRows))
	}
	for i, row := range gateRows {
		if row.gate != all[i].Name || row.effect != all[i].Effect {
			t.Errorf("row %+v is of gate %+v", row, all[i])
		}
		for k, env := range []gates.Environment{gates.Development, gates.Staging, gates.Production} {
			p, err := gates.BuiltIn(env)
			if err != nil {
				t.Fatal(err)
			}
			if v := gates.Evaluate(gates.Input{Policy: &p, Gate: all[i], Workspace: "app", Kind: "some.kind"}); v.Decision != row.by[k] {
				t.Errorf("%s in %s: %s, want %s", row.gate, env, v.Decision, row.by[k])
			}
		}
	}
	policy := testPolicy(t, gates.Approval{Needs: gates.Needs{Count: 1, Roles: []gates.Role{gates.Approver}, TTL: time.Minute}})
	inCourt(t, policy, func(t *testing.T, c *court) {
		leader := c.lead()
		at := c.follower()
		for i := range gateRows {
			row := &gateRows[i]
			if _, known := catalog.Lookup(row.kind); !known {
				if _, err := at.node.RegisterKind(c.ctx, as("olga"), row.kind, row.gate, []byte("{}")); err != nil {
					t.Fatal(err)
				}
			}
		}
		var events []chain.Event
		for i := range gateRows {
			for _, ending := range endings {
				events = append(events, gateRows[i].event(ending))
			}
		}
		acks := c.submit(at, events...)
		for i := range gateRows {
			for k, ending := range endings {
				c.comesToGate(at, &gateRows[i], ending, acks[i*len(endings)+k])
			}
		}
		for i := range gateRows {
			c.leavesGate(at, &gateRows[i], "expired", acks[i*len(endings)+3].Err)
		}
		// Voters evaluate every verdict again before they sign.
		head, err := at.node.Head(c.ctx)
		must(err)
		if _, err := at.node.FinalCheckpoint(c.ctx, head.Size, false); err != nil {
			t.Errorf("the verdicts are not final: %v", err)
		}
		if c.lead() != leader {
			t.Error("another node leads by now: who was asked may have led")
		}
	})
}

// event is one that is to come to an end at the row's gate.
func (r *gateRow) event(ending string) chain.Event {
	kind, _ := catalog.Lookup(r.kind)
	payload := make(map[string]any)
	for _, f := range kind.Fields {
		payload[f.Name] = map[catalog.Type]any{
			catalog.TypeString: "x", catalog.TypeInteger: 1, catalog.TypeNumber: 0.5, catalog.TypeBoolean: true,
			catalog.TypeArray: []any{}, catalog.TypeObject: struct{}{},
		}[f.Type]
	}
	b, err := json.Marshal(payload)
	must(err)
	e := chain.Event{Workspace: "app", Source: r.gate, ID: ending, Kind: r.kind, Payload: b, ContentType: "application/json"}
	switch ending {
	case "permitted":
	case "denied":
		e.DeclaredEffect = &chain.Effect{deniedRisk}
	default:
		e.DeclaredEffect = &chain.Effect{askedRisk}
	}
	return e
}

// comesToGate checks the answer to an event, and has anna decide what waits for her.
func (c *court) comesToGate(at *life, row *gateRow, ending string, ack nodeapi.Ack) {
	c.t.Helper()
	if ending == "permitted" {
		if ack.Err != nil {
			c.t.Errorf("%s, %s: %v", row.gate, ending, ack.Err)
			return
		}
		c.stands(at, row, ending, ack.Sequence, row.kind, chain.Permit, 0)
		return
	}
	e := api.AsError(ack.Err)
	want, kind, decision := api.Escalated, catalog.KindGovernanceEscalate, chain.Escalate
	if ending == "denied" {
		want, kind, decision = api.GateDenied, catalog.KindGovernanceDeny, chain.Deny
	}
	if e == nil || e.Code != want || !e.HasSequence {
		c.t.Errorf("%s, %s: %+v", row.gate, ending, ack)
		return
	}
	c.stands(at, row, ending, e.Sequence, kind, decision, 0)
	if ending == "approved" || ending == "rejected" {
		if _, closed, err := c.decide(at, "anna", e.Sequence, ending == "approved"); err != nil || !closed {
			c.t.Errorf("%s, %s: closed: %t, %v", row.gate, ending, closed, err)
			return
		}
		c.leavesGate(at, row, ending, e)
	}
}

// leavesGate checks what ended a request, once that is there.
func (c *court) leavesGate(at *life, row *gateRow, ending string, asked error) {
	c.t.Helper()
	var e *api.Error
	if !errors.As(asked, &e) {
		return // which comesToGate told
	}
	var found nodeapi.Lookup
	ended := c.within(5*time.Minute, func() bool {
		var err error
		found, err = at.node.Lookup(c.ctx, chain.Key{Workspace: "app", Source: row.gate, ID: ending})
		return err == nil && found.State != "pending"
	})
	if !ended {
		c.t.Fatalf("%s, %s: request %d still waits", row.gate, ending, e.Sequence)
	}
	how := map[string]string{
		"approved": fmt.Sprint("was approved: its event is entry ", found.Sequence), "rejected": "was rejected by anna", "expired": "has expired",
	}[ending]
	if r, told, err := at.node.Ended(c.ctx, e.Sequence); err != nil || r.Actor != "sven" || told != how {
		c.t.Errorf("%s, %s: request %d of %s %s, %v", row.gate, ending, e.Sequence, r.Actor, told, err)
	}
	if ending == "approved" {
		if found.State != "sealed" {
			c.t.Errorf("%s, %s: %+v", row.gate, ending, found)
		}
		c.stands(at, row, ending, found.Sequence, row.kind, chain.Permit, e.Sequence)
		return
	}
	want, by := catalog.KindGovernanceExpire, ""
	if ending == "rejected" {
		want, by = catalog.KindGovernanceReject, "anna"
	}
	h := c.entry(at, found.Sequence)
	if found.State != "closed" || h.Kind != want || by != "" && h.Principal != by {
		c.t.Errorf("%s, %s: %+v: %s by %s", row.gate, ending, found, h.Kind, h.Principal)
	}
	if opened := c.entry(at, e.Sequence).Time; ending == "expired" && h.Time < opened+int64(time.Minute) {
		c.t.Errorf("%s: expired after %v", row.gate, time.Duration(h.Time-opened))
	}
}

// stands checks the verdict that an entry has.
func (c *court) stands(at *life, row *gateRow, ending string, seq uint64, kind string, decision chain.Decision, request uint64) {
	c.t.Helper()
	effect := row.effect
	if declared := row.event(ending).DeclaredEffect; declared != nil {
		effect[0] = declared[0]
	}
	h := c.entry(at, seq)
	if v := h.Verdict; h.Kind != kind || h.Principal != "sven" || v == nil || v.Gate != row.gate || v.Decision != decision || v.Effective != effect || v.Request != request {
		c.t.Errorf("%s, %s: entry %d is %s by %s with %+v", row.gate, ending, seq, h.Kind, h.Principal, v)
	}
}
