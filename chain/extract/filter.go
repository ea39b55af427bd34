package extract

import (
	"slices"
	"strconv"
	"strings"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/entryjson"
)

// headerFilters are the filters that a header decides. The others, such as text, remain the exporter's claim.
var headerFilters = []struct {
	name    string
	matches func(h *chain.Header, value string) bool
}{
	{"workspace", func(h *chain.Header, v string) bool { return h.Workspace == v }},
	{"kind", matchesKind},
	{"source", func(h *chain.Header, v string) bool { return h.Source == v }},
	{"principal", func(h *chain.Header, v string) bool { return h.Principal == v }},
	{"subject", matchesSubject},
	{"actor", func(h *chain.Header, v string) bool { return h.Actor() == v }},
	{"id_prefix", func(h *chain.Header, v string) bool { return strings.HasPrefix(h.ID, v) }},
	{"cause", matchesCause},
	{"verdict", func(h *chain.Header, v string) bool { return h.Verdict != nil && h.Verdict.Decision.String() == v }},
	{"time_from", func(h *chain.Header, v string) bool { return entryjson.Time(h.Time) >= v }},
	{"time_to", func(h *chain.Header, v string) bool { return entryjson.Time(h.Time) < v }},
	{"event_time_from", func(h *chain.Header, v string) bool { return entryjson.Time(h.EventTime()) >= v }},
	{"event_time_to", func(h *chain.Header, v string) bool { return entryjson.Time(h.EventTime()) < v }},
}

// contradicts returns the name of a filter that an entry doesn't match, or "".
func (s *Selection) contradicts(e *chain.Entry) string {
	h := &e.Header
	namesUnknown := e.Lacks() && !h.HasNames()
	for _, f := range headerFilters {
		if namesUnknown && (f.name == "subject" || f.name == "actor") {
			continue
		}
		if value, claimed := s.Filter[f.name]; claimed && !f.matches(h, value) {
			return f.name
		}
	}
	return ""
}

func matchesKind(h *chain.Header, kind string) bool {
	prefix, isPattern := strings.CutSuffix(kind, "*")
	return h.Kind == kind || isPattern && strings.HasPrefix(h.Kind, prefix)
}

// matchesSubject also accepts a permit, whose subject ends with a quoted source and the operation's subject.
func matchesSubject(h *chain.Header, subject string) bool {
	governs := h.Workspace == system && strings.HasPrefix(h.Kind, "governance.")
	return h.Subject == subject || governs && strings.HasSuffix(h.Subject, `" `+subject)
}

func matchesCause(h *chain.Header, cause string) bool {
	return slices.ContainsFunc(h.Causes, func(seq uint64) bool { return strconv.FormatUint(seq, 10) == cause })
}
