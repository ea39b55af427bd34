package auditreport

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/about"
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
)

// The other lists.
const (
	exceptions    = "exceptions" // what the checks found
	listQueues    = "queues"
	listKinds     = "kinds"
	listRoles     = "roles"
	listRights    = "rights"
	listApprovers = "approvers"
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

// list lists an entry in the period, and counts it.
func (c *collector) list(e *chain.Entry, d *decision, system bool) {
	h := &e.Header
	name := listChanges
	var f facts
	if system {
		name = listOf(h.Kind)
		f = factsOf(e)
		f.Reason = c.format.reason(h, &f)
	}
	if !c.format.first && gates.ActOf(h.Workspace, h.Kind).People {
		name = listAccess
	}
	if name == listRefused && (f.Success || f.Allowed) {
		name = ownRecords // access that was allowed
	}
	if c.ofErasure(h.Kind, &f) {
		name = ownRecords // the erasure stands for them
	}
	c.lists.kinds[[2]string{name, h.Kind}]++
	c.count(e, d, &f, name)
	// An entry of any list can change access, as an amendment does if it adds someone to a team.
	changesAccess := c.review != nil && len(c.review.changes) > 0
	if changesAccess {
		c.listAccessChanges(h, d, &f)
	}
	switch name {
	case listChanges, listAccess, listRules:
		if name != listAccess || !changesAccess {
			row := c.entryRow(h, d, join(": ", c.details(h), f.Scope, f.Reason))
			if name == listChanges {
				c.lists.add(name, append(row, h.Actor(), stamp(h.ClientTime), c.payloadText(e))...)
			} else {
				c.lists.add(name, append(row, f.Principal, "", "", f.Scope, "")...)
			}
		}
		if c.Sample > 0 {
			c.offer(name, h, d)
		}
	case listRefused:
		c.listRefused(e, &f)
	}
}

// payloadText returns an event's payload for a list. Only a report about a period lists payloads, since its author chose
// to hand them over.
func (c *collector) payloadText(e *chain.Entry) string {
	switch payload := payloadOf(e); {
	case c.Payloads != PayloadsPeriod:
		return ""
	case e.Envelope == nil:
		return "(no longer in the log)"
	case utf8.Valid(payload):
		return string(payload)
	default:
		return "base64:" + base64.StdEncoding.EncodeToString(payload)
	}
}

// entryRow returns the cells for entryColumns.
func (c *collector) entryRow(h *chain.Header, d *decision, details string) []string {
	var gate, reasons, request, permit string
	if v := h.Verdict; v != nil {
		gate = v.Gate
		reasons = strings.Join(v.Reasons, " ")
		request = orNone(v.Request)
		permit = orNone(v.Permit)
	}
	return append(make([]string, 0, 20), number(h.Sequence), stamp(h.Time), h.Kind, h.Subject, c.requester(h), d.how, d.approvers, details,
		gate, reasons, request, permit, h.Workspace, h.Source, h.ID)
}

// details says how the current entry changed access, or else what its subject stands for. It adds the fields
// of the payload that the policy read.
func (c *collector) details(h *chain.Header) string {
	text := c.about(h.Workspace, h.Kind, h.Subject)
	if c.review != nil && len(c.review.changes) > 0 {
		text = c.review.changed()
	}
	if h.Verdict == nil || c.format.first {
		return text
	}
	for _, count := range h.Verdict.Counts {
		if name, value, ok := count.Fact(); ok {
			text = join(", ", text, name+" "+cmp.Or(value, "unknown"))
		}
	}
	return text
}

func (c *collector) listRefused(e *chain.Entry, f *facts) {
	h := &e.Header
	principal := cmp.Or(f.Principal, h.Principal)
	attempted := cmp.Or(f.Resource, h.Subject)
	reason := f.Reason
	details := c.about(catalog.SystemWorkspace, f.Method, attempted) // an act's method is its kind
	if h.Kind == catalog.KindGovernanceDeny && h.Verdict != nil {
		denied, _ := about.SubmittedIn(e) // of an unknown event, the list shows the subject
		operation := denied.Operation()
		attempted = strings.TrimSpace(operation.Kind + " " + operation.Subject)
		reason = strings.Join(h.Verdict.Reasons, " ")
		details = cmp.Or(c.about(operation.Workspace, operation.Kind, operation.Subject), c.details(h))
	} else if !c.format.first {
		principal = cmp.Or(f.Principal, "an unknown caller") // the entry's principal is the node that refused it
		if h.Kind == catalog.KindAuthAttempt {
			attempted = "a call"
		}
	}
	c.lists.add(listRefused, number(h.Sequence), stamp(h.Time), h.Kind, c.names.who(principal), attempted, reason, number(max(f.Count, 1)), f.Method, f.Remote, details)
}

// requestRow returns the cells for a request that an entry ended, or that is pending. c.before must have it.
func (c *collector) requestRow(r *gates.Request, outcome string, by *chain.Header) []string {
	var endedAt, entry string
	if by != nil {
		endedAt = stamp(by.Time)
		entry = number(by.Sequence)
	}
	about := c.askedIn(r)
	return []string{
		number(r.Sequence), stamp(r.Opened), about.Kind, about.Subject, c.names.who(r.Actor), granted(r.Sequence, c.before).approvers, outcome,
		endedAt, entry, r.Gate, about.Workspace, about.Source, r.ID, c.asked[r.Sequence],
	}
}

func (l *lists) emergency(x *emergencyCase, state string) {
	l.add(listEmergencies, number(x.Sequence), stamp(x.time), x.Operation, x.Principal, x.reason, orNone(x.event), stamp(x.Deadline),
		stamp(x.reviewed), x.reviewer, x.verdict, state, x.subject, x.finding)
}

// countKinds lists how many entries of each kind the period has. The sum is the number of its entries.
func (l *lists) countKinds() {
	for _, k := range slices.SortedFunc(maps.Keys(l.kinds), func(a, b [2]string) int { return cmp.Or(cmp.Compare(a[0], b[0]), cmp.Compare(a[1], b[1])) }) {
		l.add(listKinds, k[0], k[1], number(l.kinds[k]))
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
	Method, Remote, Rule, Issuer, Subject, Name string
	NodeID                                      string `json:"node_id"`
	PeerAddr                                    string `json:"peer_addr"`
	PrivateReason                               string `json:"private_reason"`
	Teams                                       []string
	Success, Allowed, Flagged                   bool
	Grants                                      []gates.Regrant
	Count, Erasure                              uint64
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
