package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
)

// items are what must leave entries. The catalog says which kinds belong to an item: C are critical, H have
// high priority.
var items = []struct{ name, about string }{
	{"C-1", "phases of a node's start"},
	{"C-2", "approvals, vetoes and emergencies"},
	{"C-3", "tools and their sandbox"},
	{"C-4", "start and end of agents"},
	{"C-5", "models: trained, drifted, saved, loaded"},
	{"H-1", "new nodes and edges of the causal graph"},
	{"H-2", "nodes removed from it"},
	{"H-3", "vectors"},
	{"H-4", "cross references"},
	{"H-5", "impulses"},
	{"H-6", "the interval between ticks"},
	{"H-7", "connections between nodes"},
	{"H-8", "discovery of nodes"},
	{"H-9", "members and leaders"},
	{"H-10", "settings"},
	{"H-11", "roles and refused calls"},
	{"H-12", "scheduled jobs"},
	{"H-13", "skills"},
	{"H-14", "assessments"},
	{"H-15", "workspaces"},
	{"H-16", "knowledge graphs"},
}

// evidence is what the chain of a run contains.
type evidence struct {
	kinds map[string]uint64 // the first entry of each kind
	gates map[decided]outcomes
}

// decided names a gate, and the kind of the events that it decided about.
type decided struct{ gate, kind string }

// outcomes are what has happened to events of one kind. An emergency counts as approved.
type outcomes struct{ permitted, approved, denied bool }

func (c *town) evidence() *evidence {
	c.t.Helper()
	found := &evidence{kinds: map[string]uint64{}, gates: map[decided]outcomes{}}
	requests := map[string]decided{} // by sequence
	for e, err := range c.auditor.List(c.t.Context(), client.ListQuery{}) {
		must(c.t, err)
		h := &e.Header
		if _, ok := found.kinds[h.Kind]; !ok {
			found.kinds[h.Kind] = e.Sequence
		}
		if h.Kind == catalog.KindGovernanceReject { // people can deny what policy can't
			about := requests[h.Subject]
			o := found.gates[about]
			o.denied = true
			found.gates[about] = o
		}
		v := h.Verdict
		if v == nil || v.Permit != 0 { // reports of permitted operations aren't decided again
			continue
		}
		payload := struct{ Action string }{h.Kind}
		if strings.HasPrefix(h.Kind, "governance.") { // denials, requests and permits name the kind
			must(c.t, json.Unmarshal(e.Envelope.Payload, &payload))
		}
		about := decided{v.Gate, payload.Action}
		o := found.gates[about]
		switch {
		case v.Decision == chain.Escalate:
			requests[fmt.Sprint(e.Sequence)] = about
		case v.Decision == chain.Deny:
			o.denied = true
		case v.Request != 0 || v.Decision == chain.Emergency:
			o.approved = true
		default:
			o.permitted = true
		}
		found.gates[about] = o
	}
	return found
}

// sheet returns what the pages say. Its values don't depend on the run's times.
func (c *town) sheet(r results, peer absence) *sheet {
	c.t.Helper()
	found := c.evidence()
	dir := c.t.TempDir()
	trust := filepath.Join(dir, "policy.txt")
	must(c.t, os.WriteFile(trust, []byte(c.do("auditor", "trust", "export")), 0o600))
	c.do("auditor", "verify", "--trust", trust, "--full-coverage")

	s := &sheet{total: map[string]int{}, passed: map[string]int{}, rows: map[string]string{}}
	for _, item := range items {
		class, _, _ := strings.Cut(item.name, "-")
		var kinds []string
		for _, k := range catalog.Kinds() {
			if _, ok := found.kinds[k.Name]; ok && k.Item == item.name {
				kinds = append(kinds, k.Name)
			}
		}
		if !s.count(class, len(kinds) > 0) {
			c.t.Errorf("item %s has no entry", item.name)
			continue
		}
		receipt := filepath.Join(dir, item.name)
		c.do("auditor", "receipt", fmt.Sprint(found.kinds[kinds[0]]), "--out", receipt)
		c.do("auditor", "receipt", "verify", receipt, "--trust", trust)
		s.row("ITEMS", item.name, item.about, code(kinds...))
	}
	for _, gate := range catalog.Gates() {
		i := slices.IndexFunc(catalog.Kinds(), func(k catalog.Kind) bool {
			return found.gates[decided{gate.Name, k.Name}] == outcomes{permitted: true, approved: true, denied: true}
		})
		if !s.count("gates", i >= 0) {
			c.t.Errorf("gate %s has not permitted, held back and denied events of the same kind", gate.Name)
			continue
		}
		s.rows["GATES"] += fmt.Sprintf("%-18s%s\n", gate.Name, catalog.Kinds()[i].Name)
	}
	known, err := c.auditor.Kinds(c.t.Context(), "")
	must(c.t, err)
	s.total["kinds"], s.passed["kinds"] = len(known), len(found.kinds)
	c.addGaps(s, r)
	c.addBridges(s, r)
	c.addPeer(s, peer)
	return s
}

// fill puts the sheet's rows and counts into the text of a template.
func (s *sheet) fill(text string) string {
	for table, rows := range s.rows {
		text = strings.Replace(text, table+"\n", rows, 1)
	}
	for what, all := range s.total {
		text = strings.ReplaceAll(text, "{"+what+"}", fmt.Sprintf("%d of %d", s.passed[what], all))
	}
	return text
}
