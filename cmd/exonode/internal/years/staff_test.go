package years

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/gates"
)

// A post is a person's job.
type post string

const (
	// Administrators are operators without a scope. They are rarely needed, so their tokens may never be used.
	administrator post = "administrator"
	// The platform's operator manages the services' tokens and grants, within its scope.
	platform post = "platform"
	// The approver decides the daily requests.
	approver   post = "approver"
	legislator post = "legislator"
	judge      post = "judge"
	// The team finance approves refunds.
	finance post = "finance"
)

const (
	// apps is the workspace of all services.
	apps      = "apps"
	appsScope = "workspace=" + apps
	// refundApprovals is how many members of finance must approve a refund.
	refundApprovals = 2
)

const policyText = `environment: production
teams: {finance: [%s]}
kinds: {app.week: {}, app.order: {}, app.wire: {}, refund.issue: {}}
approvals:
  - {kind: app.wire, roles: [approver], ttl: 90d}
protect:
  - {what: refund.issue, approvals: %d, by: finance, ttl: 30d}
`

// staff are the people who run the cluster.
type staff struct {
	idle
	*story
	// people are in the order in which they are asked for approvals.
	people []*person
	// observer has a lasting token, which can read everything and change nothing. It also submits the weekly entry.
	observer *account
}

type person struct {
	account
	post    post
	keyFile string
	// listed is set if the policy names the person as a member of finance. Other members have a grant.
	listed bool
}

// found creates the cluster file.
func (s *staff) found() {
	args := []string{"init", "--policy", s.in("policy.yaml"), "--out", s.in("cluster.json"), "--credentials", s.in("credentials")}
	args = append(args, "--principal", "observer=auditor,submitter")
	for _, group := range []struct {
		post  post
		names []string
		roles string
	}{
		{approver, []string{"amy"}, "approver"},
		{administrator, []string{"ann", "bob", "cho"}, "operator,approver"},
		{legislator, []string{"lea", "leo"}, "legislator"},
		{judge, []string{"jan", "jim"}, "judge"},
		{finance, []string{"eve", "joe", "kim"}, ""},
	} {
		for _, name := range group.names {
			p := &person{account: account{name: name}, post: group.post, keyFile: s.in("credentials/" + name + ".key"), listed: group.post == finance}
			s.people = append(s.people, p)
			if group.roles != "" {
				args = append(args, "--principal", name+"="+group.roles)
			}
		}
	}
	s.writePolicy()
	s.offline(args...).succeeded()
	s.observer = &account{name: "observer", token: readToken(s.in("credentials/observer.token"))}
	for _, p := range s.people {
		p.token = readToken(s.in("credentials/" + p.name + ".token"))
	}
}

// writePolicy writes the policy for the current members of finance, and returns its file.
func (s *staff) writePolicy() string {
	var names []string
	for _, p := range s.holding(finance) {
		if p.listed {
			names = append(names, p.name)
		}
	}
	text := fmt.Appendf(nil, policyText, strings.Join(names, ", "), refundApprovals)
	if s.expires {
		text = append(text, retentionText...)
	}
	write(s.in("policy.yaml"), text)
	return s.in("policy.yaml")
}

// begin appoints the platform's operator, and replaces the founders' lasting tokens with ones that expire.
func (s *staff) begin() {
	founder := *s.able(administrator)
	founders := slices.Clone(s.people)
	olga := &person{account: account{name: "olga"}, post: platform}
	s.issue(&founder, &olga.account, s.tokenLife(platform))
	s.run(&founder, "grant", "add", olga.name, "operator", "--scope", appsScope)
	s.people = append(s.people, olga)

	// Each founder gets the new token only at the end, so that it begins unused.
	var successors []account
	for _, p := range founders {
		next := p.account
		s.issue(&founder, &next, s.tokenLife(p.post))
		successors = append(successors, next)
	}
	for i, p := range founders {
		if p.name != founder.name {
			s.run(&founder, "token", "revoke", p.token.id)
		}
		p.account = successors[i]
	}
	s.run(&founder, "token", "revoke", founder.token.id)
}

// tokenLife is the life of a token that the story issues by itself. The administrators' tokens end before any other
// advice needs them.
func (s *staff) tokenLife(of post) time.Duration {
	if of == administrator {
		return s.days(80, 100)
	}
	return s.days(150, 180)
}

// holding returns the people in a post.
func (s *staff) holding(post post) (found []*person) {
	for _, p := range s.people {
		if p.post == post {
			found = append(found, p)
		}
	}
	return found
}

// working returns the people in a post whose tokens are valid.
func (s *staff) working(post post) []*person {
	return slices.DeleteFunc(s.holding(post), func(p *person) bool { return !p.token.validAt(s.now()) })
}

// able returns someone in a post who can act.
func (s *staff) able(post post) *account {
	working := s.working(post)
	if len(working) == 0 {
		failf("no %s has a valid token", post)
	}
	return &working[0].account
}

func (s *staff) named(name string) *person {
	if i := slices.IndexFunc(s.people, func(p *person) bool { return p.name == name }); i >= 0 {
		return s.people[i]
	}
	return nil
}

var errNoApprover = errors.New("too few people can approve the request")

// approve asks people for approvals until a request has enough.
func (s *staff) approve(request uint64) error {
	for {
		p := s.nextApprover(request)
		if p == nil {
			return fmt.Errorf("request %d: %w", request, errNoApprover)
		}
		var decided struct{ Final bool }
		s.try(&p.account, "request", "approve", fmt.Sprint(request), "--key-file", p.keyFile, "--yes").succeeded().decode(&decided)
		if decided.Final || s.waitsOnlyForTime(request) {
			return nil
		}
	}
}

// nextApprover returns someone who can give an approval that a request lacks, or nil.
func (s *staff) nextApprover(request uint64) *person {
	state := s.cluster.view().Gates()
	pending, ok := state.Request(request)
	if !ok {
		failf("request %d isn't pending", request)
	}
	branches := state.Missing(&pending).Branches
	for _, p := range s.people {
		helps := len(branches) == 0 || state.Acts(p.name, branches[0])
		if helps && p.token.validAt(s.now()) && state.Awaits(&pending, p.name) == nil {
			return p
		}
	}
	return nil
}

// waitsOnlyForTime reports whether a request has all its approvals.
func (s *staff) waitsOnlyForTime(request uint64) bool {
	state := s.cluster.view().Gates()
	_, pending := state.Request(request)
	return !pending || errors.Is(state.Granted(request), gates.ErrWaiting)
}

// week checks that the administrators aren't locked out.
func (s *staff) week() {
	if len(s.working(administrator)) > 0 {
		return
	}
	var refusals []error
	for _, p := range s.holding(administrator) {
		r := s.try(&p.account, "token", "issue", p.name, "--out", s.newFile(p.name))
		if r.status == cli.ExitOK || r.status == cli.ExitWaiting {
			failf("%s can act with an expired token", p.name)
		}
		refusals = append(refusals, r.err())
	}
	s.operator.suffer(harm{
		sort: lockOut, cause: errors.Join(refusals...), at: s.lastsUntil(administrator, 1),
		foretold: func(it item) bool { return it.What == "administrators" },
	})
}

// lastsUntil returns the time until which a number of people in a post have valid tokens. It is zero if there are too few.
func (s *staff) lastsUntil(post post, people int) time.Time {
	var ends []time.Time
	for _, p := range s.holding(post) {
		ends = append(ends, p.token.expires)
	}
	if len(ends) < people {
		return time.Time{}
	}
	slices.SortFunc(ends, time.Time.Compare)
	return ends[len(ends)-people]
}
