package extract

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// ErrExpected means that the extract is intact, but doesn't prove what the caller expects. Ask for another one.
var ErrExpected = errors.New("the extract does not prove what you expect")

// Expect is what the person who verifies has asked for. Unlike a [Selection], the exporter can't choose it.
type Expect struct {
	// Workspace is the only workspace of the extract. If it is empty, Complete is about all workspaces, but From and To
	// accept the log of one.
	Workspace string `json:"workspace,omitempty"`
	// Complete asks for a proof that no entry is missing.
	Complete bool `json:"complete,omitempty"`
	// From (inclusive) and To (exclusive) are commit times, and each implies Complete. Without From, the proof must start
	// with the log. Without To, it may end at any time.
	From *time.Time `json:"from,omitempty"`
	To   *time.Time `json:"to,omitempty"`
	// Kept says for how long events must have their content, unless an erasure is recorded: "13 months, debug.*=30 days".
	Kept string `json:"kept,omitempty"`
	// Intact refuses a break, an erasure, a loss, or absent content for which Kept has no period. It accepts those that
	// Options.Previous showed too.
	Intact bool `json:"intact,omitempty"`
}

// Span is a period of commit times from which an extract has every entry. Its times sort as texts.
type Span struct {
	// Workspace is empty for all workspaces.
	Workspace string `json:"workspace,omitempty"`
	// From is inclusive. It is empty if the span starts with the log.
	From string `json:"from,omitempty"`
	// To is exclusive.
	To string `json:"to"`
}

// String returns the span's times for people.
func (s *Span) String() string {
	if s.From == "" {
		return "from the log's start up to " + s.To
	}
	return "from " + s.From + " up to " + s.To
}

// covers reports whether a period lies within the span. An empty from is the log's start, and an empty to is the span's end.
func (s *Span) covers(from, to string) bool {
	return s.From <= from && from < s.To && to <= s.To
}

// spanTime returns a time as a Span has it. Unlike view.Time, it handles years that nanoseconds can't hold.
func spanTime(t *time.Time) string {
	switch {
	case t == nil:
		return ""
	case t.UTC().Year() > 9999: // a fifth digit would sort too early
		return "9999-12-31T23:59:59.999999999Z"
	}
	return t.UTC().Format("2006-01-02T15:04:05.000000000Z")
}

// Check refuses a period that ends before it starts, and a malformed Kept.
func (x Expect) Check() error {
	if x.From != nil && x.To != nil && !x.From.Before(*x.To) {
		return errors.New("the expected period must end after its start; the end is exclusive, so a day ends at the next date")
	}
	_, err := parseKept(x.Kept)
	return err
}

// unmet says why a valid extract isn't the expected one, or returns "".
func (x Expect) unmet(r *Result) string {
	problem := x.unproven(r)
	news := strings.Join(r.news().clauses(true), "; ")
	switch {
	case problem != "" || !x.Intact || news == "":
		return problem
	case r.Previous != nil:
		return "new since the previous extract: " + news
	}
	return news
}

// completeness reports whether x asks for a proof that no entry is missing.
func (x Expect) completeness() bool { return x.Complete || x.From != nil || x.To != nil }

// unproven is unmet without regard to Intact.
func (x Expect) unproven(r *Result) string {
	workspace := r.Selection.Filter["workspace"]
	switch {
	case x == Expect{}:
		return ""
	case !r.Trusted:
		return "without a trust file, it proves nothing"
	case x.Workspace != "" && workspace == "":
		return fmt.Sprintf("it isn't limited to the workspace %q", x.Workspace)
	case x.Workspace != "" && workspace != x.Workspace:
		return fmt.Sprintf("it is of the workspace %q, and not of %q", workspace, x.Workspace)
	case r.early.Events > 0:
		return r.early.describe(" within the period that you expect")
	case !x.completeness():
		return ""
	case r.Proven == nil:
		return "it has no proof that it is complete"
	case r.Proven.Workspace != x.Workspace && (x.Complete || x.Workspace != ""):
		return fmt.Sprintf("it is complete only for the workspace %q; if that is yours, name it as the expected one", r.Proven.Workspace)
	case !r.Proven.covers(spanTime(x.From), spanTime(x.To)):
		return fmt.Sprintf("it is proven complete only %v", r.Proven)
	}
	return ""
}
