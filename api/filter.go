package api

import (
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
)

// FilterFromProto returns p as a Filter. A nil p selects all entries.
func FilterFromProto(p *exonodev1.Filter) (chain.Filter, error) {
	f := chain.Filter{
		Workspace: p.GetWorkspace(), Kind: p.GetKind(), Source: p.GetSource(), Principal: p.GetPrincipal(),
		Subject: p.GetSubject(), Actor: p.GetActor(), IDPrefix: p.GetIdPrefix(), Text: p.GetText(), Where: p.GetWhere(),
		Cause: p.GetCause(), HasCause: p != nil && p.Cause != nil,
	}
	if i := strings.IndexByte(f.Kind, '*'); i >= 0 && i != len(f.Kind)-1 {
		return f, &Error{Code: BadField, Field: "kind", Message: fmt.Sprintf("kind is %q, but a * may only stand at the end", f.Kind)}
	}
	var err error
	for _, t := range []struct {
		field string
		from  *timestamppb.Timestamp
		to    *int64
	}{
		{"filter.time_from", p.GetTimeFrom(), &f.TimeFrom},
		{"filter.time_to", p.GetTimeTo(), &f.TimeTo},
		{"filter.event_time_from", p.GetEventTimeFrom(), &f.EventTimeFrom},
		{"filter.event_time_to", p.GetEventTimeTo(), &f.EventTimeTo},
	} {
		if *t.to, err = nanos(t.field, t.from); err != nil {
			return f, err
		}
	}
	f.Verdict, err = ParseVerdict(p.GetVerdict())
	return f, err
}

// FilterToProto is the inverse of FilterFromProto.
func FilterToProto(f chain.Filter) *exonodev1.Filter {
	if f == (chain.Filter{}) {
		return nil
	}
	limit := func(ns int64) *timestamppb.Timestamp {
		if ns == 0 {
			return nil
		}
		return timestamppb.New(time.Unix(0, ns))
	}
	p := &exonodev1.Filter{
		Workspace: f.Workspace, Kind: f.Kind, Source: f.Source, Principal: f.Principal,
		Subject: f.Subject, Actor: f.Actor, IdPrefix: f.IDPrefix, Text: f.Text, Where: f.Where,
		TimeFrom: limit(f.TimeFrom), TimeTo: limit(f.TimeTo), EventTimeFrom: limit(f.EventTimeFrom), EventTimeTo: limit(f.EventTimeTo),
	}
	if f.Verdict != 0 {
		p.Verdict = f.Verdict.String()
	}
	if f.HasCause {
		p.Cause = &f.Cause
	}
	return p
}

// Searches reports whether a filter has a field that nodes of version 0.1 ignore.
func Searches(f *chain.Filter) bool {
	return *f != chain.Filter{Workspace: f.Workspace, Kind: f.Kind, Source: f.Source, Principal: f.Principal, TimeFrom: f.TimeFrom, TimeTo: f.TimeTo}
}

// verdictWords has the names of decisions, and the words that people use for them.
var verdictWords = map[string]chain.Decision{
	"permit": chain.Permit, "permitted": chain.Permit,
	"warn": chain.Warn, "warned": chain.Warn,
	"escalate": chain.Escalate, "escalated": chain.Escalate, "approval": chain.Escalate, "waits": chain.Escalate,
	"deny": chain.Deny, "denied": chain.Deny,
	"emergency": chain.Emergency,
}

// ParseVerdict reads the verdict of a filter: the name of a decision, or a word such as "denied" or
// "waits". For "", it returns 0.
func ParseVerdict(word string) (chain.Decision, error) {
	d, ok := verdictWords[strings.ToLower(word)]
	if !ok && word != "" {
		return 0, &Error{Code: BadField, Field: "verdict", Message: fmt.Sprintf("verdict %.40q is unknown", word), Hint: "use permit, warn, escalate (or waits), deny or emergency"}
	}
	return d, nil
}
