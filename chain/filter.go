package chain

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// Filter selects entries. A zero field matches everything.
type Filter struct {
	Workspace string
	// Kind is a kind, or a prefix with a trailing "*", such as "agent.*".
	Kind      string
	Source    string
	Principal string
	// TimeFrom (inclusive) and TimeTo (exclusive) limit the entry's time in Unix nanoseconds.
	// TimeTo 0 means no limit.
	TimeFrom, TimeTo int64

	// Subject also selects the permits for an operation on that subject; see [Header.OperationSubject].
	Subject string
	// Actor is that of [Header.Actor].
	Actor string
	// Verdict is the gate's decision. Deny selects the entries that record denials, and Escalate
	// those that record requests for approval, whether or not they have ended.
	Verdict  Decision
	IDPrefix string
	// EventTimeFrom and EventTimeTo are like TimeFrom and TimeTo, but limit [Header.EventTime].
	EventTimeFrom, EventTimeTo int64
	// Cause is a sequence that the entry names among its causes. It counts only if HasCause is set.
	Cause    uint64
	HasCause bool

	// Text is a text that the payload contains, in any case. Where is a condition on the payload's
	// fields, such as `data.order == "4711"`. A node's API applies these two; Match ignores them.
	Text, Where string
	// Person has IDs, names or email addresses, separated by newlines. An entry matches if its actor, subject or
	// payload has one of them, whole. A node's API applies it; Match ignores it.
	Person string
	// Others narrows Person. "omit" leaves out the entries whose subject is someone or something else, and "only" selects them.
	Others string
}

// ReadsPayloads reports whether the filter has a field that Match ignores, because it depends on the payload.
func (f *Filter) ReadsPayloads() bool { return f.Text != "" || f.Where != "" || f.Person != "" }

// Match reports whether the filter selects an entry with header h.
func (f *Filter) Match(h *Header) bool {
	return (f.Workspace == "" || f.Workspace == h.Workspace) &&
		f.MatchKind(h.Kind) &&
		(f.Source == "" || f.Source == h.Source) &&
		(f.Principal == "" || f.Principal == h.Principal) &&
		during(h.Time, f.TimeFrom, f.TimeTo) &&
		(f.Subject == "" || f.Subject == h.Subject || f.Subject == h.OperationSubject()) &&
		(f.Actor == "" || f.Actor == h.Actor()) &&
		(f.Verdict == 0 || h.Verdict != nil && f.Verdict == h.Verdict.Decision) &&
		strings.HasPrefix(h.ID, f.IDPrefix) &&
		during(h.EventTime(), f.EventTimeFrom, f.EventTimeTo) &&
		(!f.HasCause || slices.Contains(h.Causes, f.Cause))
}

func during(t, from, to int64) bool { return from <= t && (to == 0 || t < to) }

// MatchKind reports whether the filter's kind, or its prefix of kinds, matches kind.
func (f *Filter) MatchKind(kind string) bool {
	if prefix, ok := strings.CutSuffix(f.Kind, "*"); ok {
		return strings.HasPrefix(kind, prefix)
	}
	return f.Kind == "" || f.Kind == kind
}

// EventTime returns when the event happened according to its submitter. If the submitter gave no
// time, it returns that of the entry.
func (h *Header) EventTime() int64 { return cmp.Or(h.ClientTime, h.Time) }

// OperationSubject returns the subject of the operation that an entry permits, denies or holds for
// approval. Such an entry's own subject is `WORKSPACE KIND "SOURCE" SUBJECT`. For other entries, it
// returns Subject.
func (h *Header) OperationSubject() string {
	if h.Workspace == "system" && strings.HasPrefix(h.Kind, "governance.") {
		if subject, ok := cutOperation(h.Subject); ok {
			return subject
		}
	}
	return h.Subject
}

// cutOperation returns the last part of a permit's subject. ok is false if text has another form.
func cutOperation(text string) (subject string, ok bool) {
	_, text, _ = strings.Cut(text, " ")
	_, text, _ = strings.Cut(text, " ")
	source, err := strconv.QuotedPrefix(text)
	if err != nil || source[0] != '"' {
		return "", false
	}
	return strings.CutPrefix(text[len(source):], " ")
}
