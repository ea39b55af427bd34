package main

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/exonode/exonode/chain/view"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/gates"
)

// viewOf renders an entry.
func viewOf(e *client.Entry) (view.Entry, error) {
	decoded, err := e.Record.Decode()
	if err != nil {
		return view.Entry{}, fmt.Errorf("entry %d: %w", e.Sequence, err)
	}
	return view.New(&decoded), nil
}

// printEntry prints an entry for people.
func printEntry(p *page, v view.Entry) {
	p.field("sequence", fmt.Sprint(v.Sequence))
	p.field("time", v.Time)
	p.field("event time", v.Extra.ClientTime)
	p.field("workspace", v.Workspace)
	p.field("kind", v.Kind)
	p.field("source", v.Source)
	p.field("id", v.ID)
	p.field("subject", v.Subject)
	p.field("principal", v.Principal)
	if v.Verdict != nil {
		p.field("verdict", verdictText(v.Verdict.Decision, v.Verdict.Gate, v.Verdict.Reasons))
		p.field("effect", effectText(&v.Verdict.Effective))
		for _, name := range slices.Sorted(maps.Keys(v.Verdict.Facts)) {
			p.field("fact", name+" = "+string(v.Verdict.Facts[name]))
		}
	}
	if len(v.Causes) > 0 {
		p.field("caused by", "entry "+strings.ReplaceAll(strings.Trim(fmt.Sprint(v.Causes), "[]"), " ", ", entry "))
	}
	if len(v.Extra.Extensions) > 0 {
		text, _ := json.Marshal(v.Extra.Extensions) // strings, numbers and booleans always encode
		p.field("extensions", string(text))
	}
	p.field("hash", v.Hash.String())
	p.field("previous", v.Extra.Previous.String())
	p.field("sealed by", v.Extra.SealingNode)
	p.field("vouched by", v.Extra.Attestation)
	payload := fmt.Sprintf("%d bytes", v.Payload.Size)
	if v.Payload.ContentType != "" {
		payload += ", " + v.Payload.ContentType
	}
	if v.Payload.Redacted {
		payload += ", redacted"
	}
	p.field("payload", payload)
	printData(p, v.Payload.Data)
	if v.Beside != nil {
		p.field("held back", "the payload of the event that awaits approval")
		printData(p, *v.Beside)
	}
}

func printData(p *page, d view.Data) {
	switch {
	case len(d.JSON) > 0:
		p.payload(string(d.JSON))
	case len(d.Base64) > 0:
		p.printf("  base64 %q\n", base64.StdEncoding.EncodeToString(d.Base64))
	}
}

func verdictText(decision, gate string, reasons []string) string {
	text := decision
	if gate != gates.GateEventSubmit { // which stands for the policy itself
		text += " by gate " + gate
	}
	if len(reasons) > 0 {
		text += ": " + strings.Join(reasons, ", ")
	}
	return text
}

func effectText(e *view.Effect) string {
	var parts []string
	for _, x := range []struct {
		name  string
		value json.Number
	}{{"risk", e.Risk}, {"fairness", e.Fairness}, {"privacy", e.Privacy}, {"novelty", e.Novelty}, {"security", e.Security}} {
		if x.value != "0" {
			parts = append(parts, x.name+"="+string(x.value))
		}
	}
	return strings.Join(parts, " ")
}
