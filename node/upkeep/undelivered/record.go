package undelivered

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"
)

const (
	// remembered is how long a row stays after its last refusal.
	remembered = 7 * 24 * time.Hour
	// ongoing is how long after the last refusal a burst goes on. The alert lasts as long.
	ongoing = 5 * time.Minute
	// maxRows limits the record. Beyond it, the rows with the oldest refusals are forgotten.
	maxRows = 1024
	// maxKinds limits Refusal.EarlierKinds.
	maxKinds = 8
)

// Refusal is one or more deliveries that have failed for the same reason.
type Refusal struct {
	// Principal is the sender. Hook is set if it came through one; Principal may then be "".
	Principal string `json:"principal,omitempty"`
	Hook      string `json:"hook,omitempty"`
	// Source is that of the hook's events, if it sets one.
	Source string `json:"source,omitempty"`
	// Signed is set if the sender had the hook's signature. The principal and token are then the hook's own.
	Signed bool   `json:"signed,omitempty"`
	Reason Reason `json:"reason"`
	// Events counts single events, and Requests the requests that were refused as a whole.
	Events   uint64 `json:"events,omitempty"`
	Requests uint64 `json:"requests,omitempty"`
	// Token, Workspace and Kind are those of the last refusal, as far as they are known.
	Token     string `json:"token,omitempty"`
	Workspace string `json:"workspace,omitempty"`
	Kind      string `json:"kind,omitempty"`
	// EarlierKinds has other kinds that were unknown, separated by spaces.
	EarlierKinds string `json:"earlier_kinds,omitempty"`
}

// cause tells the refusals of one sender and reason from the others.
func (r *Refusal) cause() string { return r.Principal + " " + r.Hook + " " + string(r.Reason) }

// add adds a later refusal with the same cause.
func (r *Refusal) add(later Refusal) {
	later.Events += r.Events
	later.Requests += r.Requests
	if later.Workspace == "" {
		later.Workspace = r.Workspace
		later.Kind = r.Kind
	}
	if later.Reason == UnknownKind {
		kinds := strings.Fields(r.Kind + " " + later.EarlierKinds + " " + r.EarlierKinds)
		slices.Sort(kinds)
		kinds = slices.DeleteFunc(slices.Compact(kinds), func(kind string) bool { return kind == later.Kind })
		later.EarlierKinds = strings.Join(kinds[:min(len(kinds), maxKinds)], " ")
	}
	*r = later
}

// row has one node's refusals with one cause. Only that node changes it. Times are the chain's, in Unix nanoseconds.
type row struct {
	Refusal
	First int64 `json:"first"`
	Last  int64 `json:"last"`
	// Burst counts the events and requests since the last pause of five minutes.
	Burst uint64 `json:"burst"`
}

// with returns the row after another refusal.
func (r row) with(next Refusal, now int64) row {
	if now-r.Last >= int64(remembered) {
		r = row{First: now}
	}
	if now-r.Last >= int64(ongoing) {
		r.Burst = 0
	}
	r.add(next)
	r.Last = max(now, r.Last)
	r.Burst += next.Events + next.Requests
	return r
}

func compareRows(a, b row) int {
	return cmp.Or(cmp.Compare(a.Last, b.Last), cmp.Compare(a.Events+a.Requests, b.Events+b.Requests), cmp.Compare(a.cause(), b.cause()))
}

// Record is what the members share: the rows by node ID and cause.
type Record map[string]row

// merge keeps the later version of each row, and drops the rows that are too old at a time.
func merge(a, b Record, now int64) Record {
	merged := make(Record)
	maps.Copy(merged, a)
	for key, r := range b {
		if compareRows(r, merged[key]) > 0 {
			merged[key] = r
		}
	}
	maps.DeleteFunc(merged, func(_ string, r row) bool { return now-r.Last >= int64(remembered) })
	if len(merged) == 0 {
		return nil // equal to a record that was never written
	}
	oldestFirst := slices.SortedFunc(maps.Keys(merged), func(a, b string) int {
		return cmp.Or(compareRows(merged[a], merged[b]), cmp.Compare(a, b))
	})
	for _, key := range oldestFirst[:max(0, len(merged)-maxRows)] {
		delete(merged, key)
	}
	return merged
}

// Report has the refusals of all nodes with one cause. Its message in exonode.proto explains the fields.
type Report struct {
	Refusal
	First, Last time.Time
	// Ongoing counts the events and requests of the bursts that haven't ended.
	Ongoing uint64
	// Accepted is when the cluster first took such an event again, after Last. It is zero if it hasn't.
	Accepted        time.Time
	Problem, Remedy string
}

// reports returns a report for each cause, the latest first.
func (record Record) reports(now time.Time) (list []Report) {
	byCause := make(map[string]*Report)
	for _, r := range slices.SortedFunc(maps.Values(record), compareRows) {
		first := time.Unix(0, r.First)
		last := time.Unix(0, r.Last)
		if now.Sub(last) >= remembered {
			continue
		}
		report := cmp.Or(byCause[r.cause()], &Report{First: first})
		byCause[r.cause()] = report
		report.add(r.Refusal)
		report.Last = last
		if first.Before(report.First) {
			report.First = first
		}
		if now.Sub(last) < ongoing {
			report.Ongoing += r.Burst
		}
	}
	for _, report := range byCause {
		report.describe(now)
		list = append(list, *report)
	}
	slices.SortFunc(list, func(a, b Report) int { return cmp.Or(b.Last.Compare(a.Last), cmp.Compare(a.cause(), b.cause())) })
	return list
}
