package main

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/exonode/exonode/chain"
)

const (
	day        = 24 * time.Hour
	workspaces = 1000
	actors     = 100_000
	// perSubject is the mean number of events per subject.
	perSubject = 20
	// rareKinds is the number of rare kinds, so that each round can ask for another one.
	rareKinds = 20
	// pageSize is the size of a workspace's newest page.
	pageSize = 100
)

var (
	newYear   = time.Date(2025, 1, 1, 0, 0, 0, 0, time.UTC)
	resources = []string{"orders", "invoices", "secrets", "users", "reports"}
	kinds     = []string{"app.request", "app.login", "app.logout", "app.search", "app.export",
		"record.create", "record.read", "record.update", "record.delete", "record.share"}
)

// year is a year of typical events. Its value is their number.
type year int

// event returns event i, and the address in its payload. Some subjects and kinds occur only in the first tenth
// of the year, so that a question about them has the same answer in that tenth as in the whole year.
func (y year) event(i int) (_ chain.Event, ip string) {
	r := rand.New(rand.NewPCG(uint64(i)*0x9e3779b97f4a7c15, uint64(i)))
	pick := func(words ...string) string { return words[r.IntN(len(words))] }
	at := newYear.Add(365*day/time.Duration(y)*time.Duration(i) + time.Duration(r.Int64N(int64(time.Minute))))
	subject := r.IntN(int(y) / perSubject)
	actor := fmt.Sprintf("user%d@example.org", r.IntN(actors))
	ip = fmt.Sprint("192.0.2.", r.IntN(255))
	resource := resources[subject%len(resources)]
	e := chain.Event{
		ID:         fmt.Sprintf("%08x-%04x-%04x-%04x-%012x", r.Uint32(), r.IntN(1<<16), r.IntN(1<<16), r.IntN(1<<16), r.Uint64()>>16),
		Workspace:  fmt.Sprint("customer-", r.IntN(workspaces)),
		Source:     "shop",
		Kind:       pick(kinds...),
		Subject:    fmt.Sprint(resource, "/", subject),
		ClientTime: at.Truncate(time.Microsecond).UnixNano(), // PostgreSQL's precision
		Payload: fmt.Appendf(nil, `{"user":%q,"verb":%q,"resource":%q,"ip":%q,"status":%s,"agent":"shop-frontend/4.12 (linux; amd64)",`+
			`"region":%q,"duration_ms":%d,"request":"%016x","note":"completed without incident"}`,
			actor, pick("get", "list", "update", "delete", "create"), resource, ip,
			pick("200", "200", "200", "201", "403", "404"), pick("eu-west", "us-east"), r.IntN(900), r.Uint64()),
	}
	e.SetActor(actor)
	// In ten million events, each of these kinds has about 100 events, and each of these subjects about 20.
	early := i < int(y)/10
	n := r.IntN(5000)
	switch {
	case n == 0:
		e.Kind = fmt.Sprint("alert.type", r.IntN(rareKinds))
	case early && n <= 10:
		e.Kind = fmt.Sprint("migration.step", r.IntN(rareKinds))
	case early && n <= 60:
		e.Subject = fmt.Sprint("imports/", r.IntN(y.imports()))
	}
	return e, ip
}

// plainEvent returns only event i.
func (y year) plainEvent(i int) chain.Event {
	e, _ := y.event(i)
	return e
}

// imports returns the number of subjects that occur only in the first tenth.
func (y year) imports() int { return int(y) / 1000 / perSubject }

// question is one question with its parameters.
type question struct {
	name string
	chain.Filter
	ip     string // the value of the payload's field, or ""
	newest bool   // asks only for the newest page
	perDay bool   // asks for the count per day
}

// questions returns the six questions of a round. If early is set, the first tenth of the year has their whole answers,
// except for the newest page.
func (y year) questions(round int, early bool) []question {
	r := rand.New(rand.NewPCG(uint64(round), 1))
	days := 365
	kind := "alert.type"
	if early {
		days = 36
		kind = "migration.step"
	}
	// sample returns a period of whole days, and an event within it. A question about that event has an answer.
	sample := func(length int) (from, to int64, e chain.Event, ip string) {
		first := r.IntN(days - length + 1)
		dayOfYear := float64(first) + 0.01 + r.Float64()*(float64(length)-0.02) // away from the period's ends
		e, ip = y.event(int(dayOfYear / 365 * float64(y)))
		return newYear.AddDate(0, 0, first).UnixNano(), newYear.AddDate(0, 0, first+length).UnixNano(), e, ip
	}
	_, _, some, _ := sample(days)
	if early {
		some.Subject = fmt.Sprint("imports/", round%y.imports())
	}
	weekFrom, weekTo, inWeek, _ := sample(7)
	countFrom, countTo, _, _ := sample(30)
	monthFrom, monthTo, inMonth, ip := sample(30)
	return []question{
		{name: "a subject", Filter: chain.Filter{Subject: some.Subject}},
		{name: "an actor in one week", Filter: chain.Filter{Actor: inWeek.Actor(), EventTimeFrom: weekFrom, EventTimeTo: weekTo}},
		{name: "a workspace's newest page", Filter: chain.Filter{Workspace: some.Workspace}, newest: true},
		{name: "a rare kind", Filter: chain.Filter{Kind: fmt.Sprint(kind, round%rareKinds)}},
		{name: "the count per day over a month", Filter: chain.Filter{EventTimeFrom: countFrom, EventTimeTo: countTo}, perDay: true},
		{name: "a payload field in one workspace and month", ip: ip,
			Filter: chain.Filter{Workspace: inMonth.Workspace, EventTimeFrom: monthFrom, EventTimeTo: monthTo}},
	}
}
