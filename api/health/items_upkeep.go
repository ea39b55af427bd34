package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/internal/text/plural"
)

// This file folds the refused events, and what runs out.

// The reasons for refusals that have a cause elsewhere in the status. docs/API.md lists all reasons.
const (
	reasonExpired     = "credential_expired"
	reasonUnavailable = "unavailable"
)

// nouns has the things that run out in numbers, by their kind.
var nouns = map[string]string{
	"token": "token", "client_certificate": "client certificate", "grant": "grant", "node_certificate": "certificate",
	"operation": "approved operation",
}

func upkeepItems(c *cluster) (out []Item) {
	var open, mended []*exonodev1.Undelivered
	for _, u := range c.upkeep().GetUndelivered() {
		switch {
		case u.GetAccepted() != nil:
			mended = append(mended, u)
		case c.leader != nil || u.GetReason() != reasonUnavailable:
			open = append(open, u)
		}
	}
	// A credential that has expired is the cause of its sender's refusals, whose item has the remedy.
	refusedFor := func(r *exonodev1.RunningOut) bool {
		isCredential := r.GetWhat() == "token" || r.GetWhat() == "client_certificate"
		return isCredential && slices.ContainsFunc(open, func(u *exonodev1.Undelivered) bool {
			return u.GetReason() == reasonExpired && u.GetPrincipal() == r.GetPrincipal() && !u.GetLast().AsTime().Before(r.GetExpires().AsTime())
		})
	}
	for _, group := range groups(open, func(u *exonodev1.Undelivered) string { return fmt.Sprint(u.GetReason(), u.GetOngoing()) }) {
		out = append(out, refusalItem(group))
	}
	for _, group := range groups(slices.DeleteFunc(slices.Clone(c.upkeep().GetRunningOut()), refusedFor), runningOutGroup) {
		out = append(out, runningOutItem(group))
	}
	if len(mended) > 0 {
		out = append(out, historyItem(mended))
	}
	return out
}

// groups splits a list by a key. The groups are in the order of their first elements.
func groups[T any](all []T, key func(T) string) (out [][]T) {
	index := make(map[string]int)
	for _, v := range all {
		i, known := index[key(v)]
		if !known {
			i = len(out)
			index[key(v)] = i
			out = append(out, nil)
		}
		out[i] = append(out[i], v)
	}
	return out
}

func runningOutGroup(r *exonodev1.RunningOut) string {
	if nouns[r.GetWhat()] == "" { // each has a remedy of its own
		return r.GetProblem()
	}
	if r.GetWhat() == "node_certificate" { // each sort has a remedy of its own
		return fmt.Sprint(r.GetSubject(), r.GetWarning())
	}
	return fmt.Sprint(r.GetWhat(), r.GetWarning())
}

// runningOutItem takes things of one kind, beginning with the one that ends first.
func runningOutItem(group []*exonodev1.RunningOut) Item {
	first := group[0]
	item := Item{Problem: runningOutProblem(first), Count: len(group)}
	if len(group) == 1 {
		return item
	}
	var owners []string
	for _, r := range group {
		owners = append(owners, cmp.Or(r.GetPrincipal(), r.GetNode(), r.GetSubject()))
	}
	item.Node = ""
	item.Text = fmt.Sprintf("%s of %s run out; first, %s", plural.Of(len(group), nouns[first.GetWhat()]), list(distinct(owners), mostNamed), first.GetProblem())
	item.Remedy += seeDetails
	return item
}

// refusalItem takes the refusals with one reason, beginning with the latest.
func refusalItem(group []*exonodev1.Undelivered) Item {
	item := Item{Problem: undeliveredProblem(group[0]), Count: len(group), Now: group[0].GetOngoing() && !group[0].GetSlowed()}
	if len(group) > 1 {
		item.Text += "; likewise from " + list(senders(group[1:]), mostNamed)
		item.Remedy += seeDetails
	}
	return item
}

// historyItem takes the refusals of senders whose events are accepted again.
func historyItem(mended []*exonodev1.Undelivered) Item {
	item := Item{Problem: undeliveredProblem(mended[0]), Count: len(mended), Past: true}
	if len(mended) > 1 {
		item.Text = fmt.Sprintf("the cluster accepts events from %s again; it last refused or slowed one at %s",
			list(senders(mended), mostNamed), mended[0].GetLast().AsTime().Format(time.RFC3339))
	}
	return item
}

func senders(all []*exonodev1.Undelivered) (names []string) {
	for _, u := range all {
		name := cmp.Or(u.GetPrincipal(), "a sender")
		if u.GetHook() != "" {
			name = "hook " + u.GetHook()
		}
		names = append(names, name)
	}
	return distinct(names)
}

func distinct(names []string) (out []string) {
	for _, group := range groups(names, strings.Clone) {
		out = append(out, group[0])
	}
	return out
}

// refusedNow returns the senders whose events are being refused.
func refusedNow(c *cluster) []string {
	over := func(u *exonodev1.Undelivered) bool { return !u.GetOngoing() || u.GetSlowed() }
	return senders(slices.DeleteFunc(slices.Clone(c.upkeep().GetUndelivered()), over))
}
