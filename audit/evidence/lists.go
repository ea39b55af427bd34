package evidence

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// The lists of entries. Every entry in the period belongs to one of them, or to the log's own records,
// which are only counted.
const (
	listChanges     = "changes"
	listAccess      = "access"
	listRules       = "rules"
	listRefused     = "refused"
	listRequests    = "requests"
	listPermits     = "permits"
	listEmergencies = "emergencies"
	ownRecords      = "own records"

	exceptions = "exceptions" // what the checks found
)

// listOf returns the list of a kind in workspace system. A kind follows its family, unless kindLists has it.
func listOf(kind string) string {
	if name, ok := kindLists[kind]; ok {
		return name
	}
	family, _, _ := strings.Cut(kind, ".")
	if how, _ := gates.Ending(kind, "", nil); how != "" && family == "governance" {
		return listRequests // it ends one
	}
	return cmp.Or(familyLists[family], ownRecords)
}

// familyLists has the lists of kinds by their first word. All other families are the log's own records.
var familyLists = map[string]string{"auth": listAccess, "catalog": listRules, "chain": listRules, "governance": listRules}

// kindLists has the kinds that don't follow their family.
var kindLists = map[string]string{
	catalog.KindClusterPeerAdd:    listRules,
	catalog.KindClusterPeerRemove: listRules,
	catalog.KindClusterPromote:    listRules,
	catalog.KindClusterDemote:     listRules,

	catalog.KindGovernanceDeny: listRefused,
	catalog.KindAuthAttempt:    listRefused,
	catalog.KindAuthDecision:   listRefused,

	catalog.KindGovernanceEscalate: listRequests,
	catalog.KindGovernanceApprove:  listRequests,
	catalog.KindGovernanceExpire:   listRequests,

	catalog.KindGovernancePermit: listPermits,
	catalog.KindGovernanceWarn:   listPermits,

	catalog.KindChainEmergency:          listEmergencies,
	catalog.KindChainRecover:            listEmergencies,
	catalog.KindGovernanceReviewOpen:    listEmergencies,
	catalog.KindGovernanceReviewClose:   listEmergencies,
	catalog.KindGovernanceReviewOverdue: listEmergencies,

	catalog.KindChainCheckpoint: ownRecords,
	catalog.KindChainExport:     ownRecords,
	catalog.KindChainVerify:     ownRecords,
	catalog.KindGovernanceRule:  ownRecords,
}

// The columns of the lists.
var (
	entryColumns = []string{"entry", "time", "kind", "subject", "requested_by", "decision", "approved_by", "details", "gate", "reasons", "request", "permit", "workspace", "source", "id"}
	columns      = map[string][]string{
		listChanges:     entryColumns,
		listAccess:      entryColumns,
		listRules:       entryColumns,
		listRefused:     {"entry", "time", "kind", "principal", "attempted", "reason", "times"},
		listRequests:    {"request", "requested_at", "kind", "subject", "requested_by", "approved_by", "outcome", "ended_at", "ended_by_entry", "gate", "workspace", "source", "id"},
		listEmergencies: {"entry", "time", "operation", "declared_by", "reason", "event", "review_due", "reviewed_at", "reviewed_by", "verdict", "state"},
		"queues":        {"queue", "source", "last_number", "last_time", "lost"},
		"roles":         {"principal", "role", "scope", "granted_by", "granted_by_entry"},
		"kinds":         {"list", "kind", "entries"},
		exceptions:      {"check", "entry", "time", "exception"},
	}
)

// list lists an entry in the period, and counts it.
func (c *collector) list(e *chain.Entry, d *decision, system bool) {
	h, name := &e.Header, listChanges
	var f facts
	if system {
		name, f = listOf(h.Kind), factsOf(e)
	}
	if name == listRefused && (f.Success || f.Allowed) {
		name = ownRecords // access that was allowed
	}
	c.lists.kinds[[2]string{name, h.Kind}]++
	c.count(e, d, &f, name)
	switch name {
	case listChanges, listAccess, listRules:
		c.lists.entry(name, h, d, &f)
		if c.Sample > 0 {
			c.offer(name, h.Sequence, d)
		}
	case listRefused:
		c.lists.refused(h, &f)
	}
}

func (l *lists) entry(name string, h *chain.Header, d *decision, f *facts) {
	gate, reasons, request, permit := "", "", "", ""
	if v := h.Verdict; v != nil {
		gate, reasons, request, permit = v.Gate, strings.Join(v.Reasons, " "), orNone(v.Request), orNone(v.Permit)
	}
	details := strings.Join(slices.DeleteFunc([]string{f.Scope, f.Reason}, func(s string) bool { return s == "" }), ": ")
	l.add(name, number(h.Sequence), stamp(h.Time), h.Kind, h.Subject, h.Principal, d.how, d.approvers, details,
		gate, reasons, request, permit, h.Workspace, h.Source, h.ID)
}

func (l *lists) refused(h *chain.Header, f *facts) {
	principal, attempted, reason := cmp.Or(f.Principal, h.Principal), cmp.Or(f.Resource, h.Subject), f.Reason
	if h.Kind == catalog.KindGovernanceDeny && h.Verdict != nil {
		denied := gates.Event{Workspace: f.Workspace, Kind: f.Kind, Subject: h.Subject}
		about := denied.About()
		attempted, reason = strings.TrimSpace(about.Kind+" "+about.Subject), strings.Join(h.Verdict.Reasons, " ")
	}
	l.add(listRefused, number(h.Sequence), stamp(h.Time), h.Kind, principal, attempted, reason, number(max(f.Count, 1)))
}

func (l *lists) request(r *gates.Request, d *decision, outcome string, by *chain.Header) {
	endedAt, entry := "", ""
	if by != nil {
		endedAt, entry = stamp(by.Time), number(by.Sequence)
	}
	asked := gates.Event{Workspace: r.Workspace, Source: r.Source, ID: r.ID, Kind: r.Kind, Subject: r.Subject, Principal: r.Actor}
	about := asked.About() // for a permit, the operation
	l.add(listRequests, number(r.Sequence), stamp(r.Opened), about.Kind, about.Subject, r.Actor, d.approvers, outcome,
		endedAt, entry, r.Gate, about.Workspace, about.Source, r.ID)
}

func (l *lists) emergency(x *emergencyCase, state string) {
	l.add(listEmergencies, number(x.Sequence), stamp(x.time), x.Operation, x.Principal, x.reason, orNone(x.event), stamp(x.Deadline),
		stamp(x.reviewed), x.reviewer, x.verdict, state)
}

// roles lists who had which role when the period ended.
func (l *lists) roles(s gates.State) {
	for _, g := range s.Grants() {
		l.add("roles", g.Principal, string(g.Role), g.Scope.String(), cmp.Or(g.By, "the log's first entry"), number(g.Sequence))
	}
}

// countKinds lists how many entries of each kind the period has. The sum is the number of its entries.
func (l *lists) countKinds() {
	for _, k := range slices.SortedFunc(maps.Keys(l.kinds), func(a, b [2]string) int { return cmp.Or(cmp.Compare(a[0], b[0]), cmp.Compare(a[1], b[1])) }) {
		l.add("kinds", k[0], k[1], number(l.kinds[k]))
	}
}

func number(n uint64) string { return strconv.FormatUint(n, 10) }

func orNone(n uint64) string {
	if n == 0 {
		return ""
	}
	return number(n)
}

// facts are the members of governance payloads that the lists show.
type facts struct {
	Principal, Resource, Reason, Scope, Verdict string
	Workspace, Source, ID, Kind, Outcome, Code  string
	Success, Allowed, Flagged                   bool
	Grants                                      []gates.Regrant
	Count                                       uint64
}

// factsOf reads an entry of workspace system. Folding has checked its form as far as it matters.
func factsOf(e *chain.Entry) (f facts) {
	_ = json.Unmarshal(payloadOf(e), &f) // what is missing or has another type stays empty
	return f
}

// payloadOf returns an entry's payload, or nil if it was deleted.
func payloadOf(e *chain.Entry) []byte {
	if e.Envelope == nil {
		return nil
	}
	return e.Envelope.Payload
}
