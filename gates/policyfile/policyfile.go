// Package policyfile reads and writes policy files: YAML or JSON documents for people. The
// chain stores the canonical form of package gates instead.
//
// A document names an environment, and the values that differ from its built-in ones:
//
//	environment: production        # development, staging or production
//	protect:                       # what needs approval by other people
//	  - {what: app.deploy, approvals: 1, by: sre}
//	  - {what: "prod/payment.*", if: amount > 1000, approvals: 2, ttl: 3d}
//	  - {what: shell.exec, if: "command.matches('^sudo ')", deny: ask an operator to run it}
//	teams: {sre: [ann, bob]}
//	kinds:
//	  payment.send: {risk: medium, facts: [amount]}
//	elevate:                       # one number for all, or all five
//	  {risk: 0.5, fairness: 0.5, privacy: 0.4, novelty: 0.5, security: 0.6}
//	norm: 0.75
//	reject: 0.75
//	unknown_kinds: refuse          # or accept
//	separation: static             # or dynamic, or none
//	overrides:                     # by gate, or by kind
//	  - gate: tool.execute
//	    elevate: 0.2
//	  - workspace: payments        # default: all workspaces
//	    kind: shell.exec
//	    at_least: escalate         # or warn, or deny
//	rules:
//	  - id: night.work
//	    branch: executive          # or legislative, or judicial
//	    severity: blocking         # or advisory, warning, critical
//	    when: hour < 6
//	    shadow: true               # record the result, but decide nothing
//	approvals:                     # what a request needs; events of the kinds named here always wait
//	  - roles: [approver]          # no selector: all other requests
//	    ttl: 24h
//	  - gate: governance.amend
//	    count: 2                   # default: 1
//	    roles: [legislator, judge]
//	    branches: [judicial]       # each of them must approve
//	    ttl: 7d
//	    wait: 1d12h                # after the last approval; default: 0
//	read_logging: [payments]       # record who reads entries of these workspaces
//	retain:                        # when payloads expire
//	  - {what: "invoice.*", for: 7 years}
//
// Items of overrides, rules and approvals add to the built-in ones. An item with the same
// selector (gate; workspace and kind; or id) replaces the built-in one, or removes it with
// "remove: true". An override replaces only the values that it sets, and null removes one.
//
// Numbers have at most four decimals. The error lists all problems, each with its line.
package policyfile

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/text/yamldoc"
)

// MaxSize is the largest document, in bytes.
const MaxSize = 1 << 20

// Problem is a mistake in a document.
type Problem struct {
	// Line counts from 1. 0 means unknown.
	Line int `json:"line,omitempty"`
	// Path is the field, such as "overrides[2].norm", or "" for the whole document.
	Path string `json:"path,omitempty"`
	Text string `json:"text"`
}

func (p Problem) String() string {
	var b strings.Builder
	if p.Line > 0 {
		fmt.Fprintf(&b, "line %d: ", p.Line)
	}
	if p.Path != "" {
		b.WriteString(p.Path + ": ")
	}
	return b.String() + p.Text
}

// Error lists all problems of a document in the order of its lines.
type Error struct{ Problems []Problem }

// Error implements error, with one problem per line.
func (e *Error) Error() string {
	lines := make([]string, len(e.Problems))
	for i, p := range e.Problems {
		lines[i] = p.String()
	}
	return "policy: " + strings.Join(lines, "\npolicy: ")
}

// Parse reads a policy. The error is an *Error.
func Parse(text []byte) (gates.Policy, error) {
	p, _, err := Check(text, nil)
	return p, err
}

// Check is Parse with warnings: it also returns possible mistakes, such as items for kinds that
// don't exist. kinds maps a cluster's kinds to their gates. The built-in kinds are always known.
func Check(text []byte, kinds map[string]string) (gates.Policy, []Problem, error) {
	if len(text) > MaxSize {
		return gates.Policy{}, nil, &Error{[]Problem{{Text: fmt.Sprintf("too large: at most %d bytes", MaxSize)}}}
	}
	root, err := yamldoc.Parse(text)
	if err != nil {
		return gates.Policy{}, nil, &Error{[]Problem{{Text: err.Error()}}}
	}
	r := &reader{gates: map[string]string{}, places: map[string]place{}}
	for _, k := range catalog.Kinds() {
		r.gates[k.Name] = k.Gate
	}
	maps.Copy(r.gates, kinds)
	p := r.policy(root)
	if len(r.problems) > 0 {
		slices.SortStableFunc(r.problems, func(a, b Problem) int { return a.Line - b.Line })
		return gates.Policy{}, nil, &Error{r.problems}
	}
	slices.SortStableFunc(r.doubts, func(a, b Problem) int { return a.Line - b.Line })
	return p, r.doubts, nil
}
