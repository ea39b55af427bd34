package main

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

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

// entryPrinter prints entries one by one, each as a table row or as a line of JSON.
type entryPrinter struct {
	a       *app
	printed uint64
}

// columns are the fixed widths of a row, because entries are printed as they arrive. Longer cells are cut.
// The id comes last and is never cut, since people copy it.
var columns = []int{9, 24, 10, 26, 10, 20, 24, 16, 24}

func row(cells ...string) string {
	var b strings.Builder
	for i, c := range cells {
		if i == len(columns) {
			return b.String() + visible(c) + "\n"
		}
		text := []rune(visible(c))
		if w := columns[i]; len(text) > w {
			text = append(text[:w-1], '…')
		}
		b.WriteString(string(text))
		b.WriteString(strings.Repeat(" ", columns[i]-len(text)+1))
	}
	return b.String()
}

func (p *entryPrinter) print(e *client.Entry) error {
	v, err := viewOf(e)
	if err != nil {
		return err
	}
	p.printed++
	if p.a.output == "json" {
		return p.a.emitLine(v)
	}
	if p.printed == 1 {
		if _, err := io.WriteString(p.a.stdout, row("SEQUENCE", "TIME", "WORKSPACE", "KIND", "VERDICT", "SUBJECT", "SOURCE", "PRINCIPAL", "OCCURRED", "ID")); err != nil {
			return err
		}
	}
	verdict := "-"
	if v.Verdict != nil {
		verdict = v.Verdict.Decision
	}
	subject := orDash(v.Subject)
	if v.Payload.Redacted {
		subject = "[redacted] " + subject
	}
	_, err = io.WriteString(p.a.stdout, row(fmt.Sprint(v.Sequence), milliseconds(v.Time), v.Workspace, v.Kind, verdict, subject, v.Source, orDash(v.Principal), occurred(&v), v.ID))
	return err
}

// occurred returns an event's own time, or "-" if that is within a minute of when the event was sealed.
func occurred(v *view.Entry) string {
	sealed, err := time.Parse(time.RFC3339, v.Time)
	own, ownErr := time.Parse(time.RFC3339, v.Extra.ClientTime)
	if err == nil && ownErr == nil && own.Sub(sealed).Abs() < time.Minute {
		return "-"
	}
	return orDash(milliseconds(v.Extra.ClientTime))
}

// milliseconds shortens a time with nine decimals to three.
func milliseconds(t string) string {
	if dot := strings.IndexByte(t, '.'); dot > 0 && len(t) > dot+4 {
		return t[:dot+4] + "Z"
	}
	return t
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
