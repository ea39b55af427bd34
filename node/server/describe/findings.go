package describe

import (
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/facts"
)

// longCondition is the size in bytes above which a finding names the matching values instead of the condition.
const longCondition = 160

// Findings describes the items of the protect list that held an event, or else denied it. It also returns the conditions
// that those descriptions leave out. read has the payload that conditions read: the event's, a permit's data or a call's
// arguments. It is nil if that is redacted.
func Findings(state gates.State, e gates.Event, read *chain.Envelope, denied bool) (list, conditions []string) {
	var payload []byte
	if read != nil {
		payload = append([]byte{}, read.Payload...) // not nil, even if it is empty
	}
	e = e.About()
	for _, f := range state.Findings(e, payload) {
		if denied != (f.Deny != "") {
			continue
		}
		text, quoted := finding(&f, &e, payload)
		if denied {
			text = f.Deny + " (" + text + ")"
		}
		list = append(list, text)
		if !quoted && f.If != "" {
			conditions = append(conditions, f.If)
		}
	}
	return list, conditions
}

// finding describes one item, and reports whether the text quotes its condition.
func finding(f *gates.Finding, e *gates.Event, payload []byte) (text string, quoted bool) {
	text = f.What + " needs " + f.Describe()
	if f.Deny != "" {
		text = f.What + " is denied"
	}
	switch {
	case f.Description != "" && f.Doubt != "":
		return "“" + f.Description + "” can't be ruled out (" + f.Doubt + "): " + text, false
	case f.Description != "":
		return "“" + f.Description + "”: " + text, false
	case f.If == "":
		return text, false
	case f.Doubt != "":
		return text + " if " + f.If + ", which is unknown: " + f.Doubt, true
	}
	if len(f.If) > longCondition && payload != nil {
		condition, _ := facts.Parse(f.If) // the policy has passed Check
		header := facts.Header{Workspace: e.Workspace, Source: e.Source, Kind: e.Kind, Subject: e.Subject, Principal: e.Principal}
		if matched := facts.NewReading(&header, payload).Matched(condition); matched != "" {
			return text + ", under the rule that matches " + matched, false
		}
	}
	return text + " if " + f.If, true
}
