package auditreport

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/text/celltext"
)

var entryColumns = []string{"entry", "time", "kind", "subject", "requested_by", "decision", "approved_by", "details", "gate", "reasons", "request", "permit", "workspace", "source", "id"}

// format1 is frozen, with all that this file has: TestFirstFormat compares it with released reports.
var format1 = &format{
	first: true,
	columns: map[string][]string{
		listChanges:     entryColumns,
		listAccess:      entryColumns,
		listRules:       entryColumns,
		listRefused:     {"entry", "time", "kind", "principal", "attempted", "reason", "times"},
		listRequests:    {"request", "requested_at", "kind", "subject", "requested_by", "approved_by", "outcome", "ended_at", "ended_by_entry", "gate", "workspace", "source", "id"},
		listEmergencies: {"entry", "time", "operation", "declared_by", "reason", "event", "review_due", "reviewed_at", "reviewed_by", "verdict", "state"},
		listQueues:      {"queue", "source", "last_number", "last_time", "lost"},
		listRoles:       {"principal", "role", "scope", "granted_by", "granted_by_entry"},
		listKinds:       {"list", "kind", "entries"},
		exceptions:      {"check", "entry", "time", "exception"},
	},
	titles: titles("access granted and revoked: roles, tokens, keys, suspensions"),
	strata: [][2]string{
		{listChanges, "changes that a gate decided about"},
		{undecided, "other changes"},
		{listAccess, "changes of access"},
		{listRules, "changes of rules, and of the log"},
	},
	page: "report1.md.tmpl", cell: cell1, json: indented, line: line1,
	code: func(text any) string { return fenced(line1(fmt.Sprint(text))) },
}

// titles returns what each list contains, given the text for listAccess.
func titles(access string) [][2]string {
	return [][2]string{
		{listChanges, "changes that applications and people recorded"},
		{listAccess, access},
		{listRules, "changes of rules, kinds of events, legal holds, signing keys and nodes; deleted contents"},
		{listRequests, "requests for approval that were decided, or were pending at the end"},
		{listPermits, "operations allowed in advance"},
		{listEmergencies, "changes that could not wait for approval, and their reviews"},
		{listRefused, "refused attempts"},
		{ownRecords, "the log's own records, such as node starts and checkpoints"},
	}
}

func cell1(s string) string {
	s = line1(s)
	if s == strings.TrimLeft(s, celltext.Ignored) && celltext.IsFormula(s) {
		return "'" + s
	}
	return s
}

func line1(s string) string {
	return strings.Map(func(r rune) rune {
		if r < ' ' || r >= 0x7f && r < 0xa0 || r >= 0x2028 && r <= 0x202e || r >= 0x2066 && r <= 0x2069 {
			return ' '
		}
		return r
	}, s)
}

// roles1 lists the grants at the end of the period.
func (l *lists) roles1(s gates.State) {
	for _, g := range s.Grants() {
		l.add(listRoles, g.Principal, string(g.Role), g.Scope.String(), cmp.Or(g.By, firstEntry), number(g.Sequence))
	}
}
