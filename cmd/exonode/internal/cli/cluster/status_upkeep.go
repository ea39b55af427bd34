package cluster

import (
	"time"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/node/upkeep/undelivered"
)

// runningOutView is the output for something that runs out. The text shows it as a problem.
type runningOutView struct {
	What      string          `json:"what"`
	Severity  health.Severity `json:"severity"`
	Subject   string          `json:"subject,omitempty"`
	Principal string          `json:"principal,omitempty"`
	Node      string          `json:"node,omitempty"`
	// It has either Expires, or Left and Limit.
	Expires time.Time `json:"expires,omitzero"`
	Left    *uint64   `json:"left,omitempty"`
	Limit   uint64    `json:"limit,omitempty"`
	Problem string    `json:"problem"`
	Remedy  string    `json:"remedy"`
}

func runningOutViews(upkeep *exonodev1.Upkeep) (views []runningOutView) {
	for _, item := range upkeep.GetRunningOut() {
		v := runningOutView{
			What: item.GetWhat(), Severity: health.Notice, Subject: item.GetSubject(), Principal: item.GetPrincipal(), Node: item.GetNode(),
			Limit: item.GetLimit(), Problem: item.GetProblem(), Remedy: item.GetRemedy(),
		}
		if item.GetWarning() {
			v.Severity = health.Warning
		}
		if item.GetExpires() != nil {
			v.Expires = item.GetExpires().AsTime()
		} else {
			v.Left = new(item.GetLeft())
		}
		views = append(views, v)
	}
	return views
}

// undeliveredView is the output for a sender's refused or slowed events. The text shows it as a problem.
type undeliveredView struct {
	Principal string    `json:"principal,omitempty"`
	Hook      string    `json:"hook,omitempty"`
	Outcome   string    `json:"outcome"`
	Reason    string    `json:"reason"`
	Events    uint64    `json:"events"`
	Requests  uint64    `json:"requests"`
	First     time.Time `json:"first"`
	Last      time.Time `json:"last"`
	// Accepted is when the cluster first took such an event again. Ongoing is set while the refusals continue.
	Accepted time.Time `json:"accepted,omitzero"`
	Ongoing  bool      `json:"ongoing,omitempty"`
	Problem  string    `json:"problem"`
	Remedy   string    `json:"remedy"`
}

func undeliveredViews(upkeep *exonodev1.Upkeep) (views []undeliveredView) {
	for _, u := range upkeep.GetUndelivered() {
		v := undeliveredView{
			Principal: u.GetPrincipal(), Hook: u.GetHook(), Outcome: undelivered.Refused, Reason: u.GetReason(),
			Events: u.GetEvents(), Requests: u.GetRequests(), First: u.GetFirst().AsTime(), Last: u.GetLast().AsTime(),
			Ongoing: u.GetOngoing(), Problem: u.GetProblem(), Remedy: u.GetRemedy(),
		}
		if u.GetAccepted() != nil {
			v.Accepted = u.GetAccepted().AsTime()
		}
		if u.GetSlowed() {
			v.Outcome = undelivered.Slowed
		}
		views = append(views, v)
	}
	return views
}
