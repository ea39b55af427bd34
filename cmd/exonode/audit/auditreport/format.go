package auditreport

import (
	"maps"
	"slices"
)

// The versions of the report. Each gives the same bytes for the same input in all releases, so that old
// reports still verify. To change a byte, add a version.
const (
	// Format is the first version. It has no access review: write it only to verify a report.
	Format = "exonode-audit-report/1"
	// Format2 adds the access review, names beside IDs, and more groups of samples.
	Format2 = "exonode-audit-report/2"
	// Format3 adds the actors and own times of events.
	Format3 = "exonode-audit-report/3"
	// FormatPeriod is Format3 with a [Part] of the chain in place of its copy. It also lists the payloads that it has.
	FormatPeriod = "exonode-period-report/1"
	// Format4 and FormatPeriod2 add [Proven] to Format3 and FormatPeriod. Those call a period complete even if the
	// checkpoint is from its middle.
	Format4       = "exonode-audit-report/4"
	FormatPeriod2 = "exonode-period-report/2"
	// Format5 and FormatPeriod3 state their caveats, what became of each approved permit, and an erasure's private reason.
	Format5       = "exonode-audit-report/5"
	FormatPeriod3 = "exonode-period-report/3"
)

// format is a version of the report.
type format struct {
	// first is set for Format. The code that differs by more than these tables asks for it.
	first bool
	// third is set from Format3 on.
	third bool
	// fourth is set from Format4 on.
	fourth bool
	// fifth is set from Format5 on.
	fifth bool
	// part is set if the report has a part of the chain in place of a copy.
	part bool
	// columns are those of each list. Later versions only append, so the cells beyond them are dropped.
	columns map[string][]string
	titles  [][2]string
	strata  [][2]string
	page    string
	cell    func(string) string
	code    func(any) string
	json    func(any) (string, error)
	line    func(string) string
}

var formats = map[string]*format{
	Format: format1, Format2: format2, Format3: format3, Format4: format4, Format5: format4.withCaveats(),
	FormatPeriod: formatPeriod, FormatPeriod2: formatPeriod2, FormatPeriod3: formatPeriod2.withCaveats(),
}

var format2 = &format{
	columns: appended(format1.columns, map[string][]string{
		listAccess:      {"principal", "change", "access", "scope", "expires"},
		listRefused:     {"method", "address", "details"},
		listRequests:    {"details"},
		listEmergencies: {"subject", "review_reason"},
		listQueues:      {"sent_by"},
		listRoles:       {"granted_at", "approved_by", "expires", "suspended"},
		exceptions:      {"principal"},
		listRights:      {"principal", "access", "scope", "from", "until", "expires", "granted_by", "approved_by", "ended", "ended_by", "from_entry", "until_entry"},
		listApprovers:   {"principal", "what", "condition", "needs", "through", "limits", "from", "until", "ended", "from_entry", "until_entry"},
	}),
	titles: titles("access granted and removed: roles, teams, sign-ins, tokens, keys, expiry, suspensions"),
	strata: [][2]string{
		{approved, "changes that people approved"},
		{emergency, "changes made in an emergency"},
		{listChanges, "changes that policy permitted"},
		{undecided, "other changes"},
		{approvedActs, "changes of access and rules that people approved"},
		{listAccess, "other changes of access"},
		{routineAccess, "sign-ins and expired grants"},
		{listRules, "other changes of rules, and of the log"},
	},
	page: "report.md.tmpl", cell: cell, code: code, json: readable, line: line,
}

var (
	format3       = format2.withChanges("actor", "occurred")
	format4       = format3.withProven()
	formatPeriod  = format3.withChanges("payload").withPart()
	formatPeriod2 = formatPeriod.withProven()
)

// withChanges returns a later format, with more columns in the list of changes.
func (f format) withChanges(columns ...string) *format {
	f.third = true
	f.columns = appended(f.columns, map[string][]string{listChanges: columns})
	return &f
}

// withProven returns a later format, which says how much of the period is proven.
func (f format) withProven() *format {
	f.fourth = true
	return &f
}

// withCaveats returns a later format, whose files state their caveats.
func (f format) withCaveats() *format {
	f.fifth = true
	return &f
}

// withPart returns a format that has only a part of the chain.
func (f format) withPart() *format {
	f.part = true
	return &f
}

// appended returns the columns of lists with more columns, and more lists.
func appended(columns, more map[string][]string) map[string][]string {
	all := maps.Clone(columns)
	for list, names := range more {
		all[list] = slices.Concat(all[list], names)
	}
	return all
}
