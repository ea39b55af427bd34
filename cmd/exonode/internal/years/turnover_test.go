package years

import (
	"fmt"
	"slices"
	"time"

	"github.com/exonode/exonode/gates"
)

// turnover lets people join and leave, by the steps in docs/govern/change-policy.md. A member of finance leaves each
// year, but one joins only every other year. So the team sometimes becomes too small.
type turnover struct {
	idle
	*story
	// These are weeks of the current year.
	financeLeaves, financeJoins, administratorLeaves int

	hired int
	// departure is when a member of finance last left.
	departure time.Time
}

func (t *turnover) week() {
	switch t.weekOfYear() {
	case 1:
		t.financeJoins = t.between(30, 35)
		t.financeLeaves = t.between(41, 46)
		t.administratorLeaves = t.between(47, 51)
	case t.financeJoins:
		if t.year()%2 == 0 {
			t.joinFinance(t.hire(finance))
		}
	case t.financeLeaves:
		t.leaveFinance(t.pick(finance))
	case t.administratorLeaves:
		t.replaceAdministrator(t.pick(administrator))
	}
}

func (t *turnover) pick(post post) *person {
	people := t.staff.holding(post)
	return people[t.dice.IntN(len(people))]
}

// hire gives a new person a token and a key.
func (t *turnover) hire(post post) *person {
	t.hired++
	p := &person{account: account{name: fmt.Sprint(post, t.hired)}, post: post}
	t.note("%s joins", p.name)
	t.issue(t.staff.able(administrator), &p.account, t.staff.tokenLife(post))
	p.keyFile = t.newFile(p.name)
	t.offline("key", "new", p.keyFile).succeeded()
	t.run(&p.account, "key", "register", p.keyFile)
	t.staff.people = append(t.staff.people, p)
	return p
}

// joinFinance adds a member by a grant, unless the team is too small to approve that.
func (t *turnover) joinFinance(p *person) {
	others := len(t.staff.working(finance)) - 1
	if others < refundApprovals {
		t.amendments.updateTeam()
		return
	}
	t.run(t.staff.able(administrator), "grant", "add", p.name, "finance")
}

func (t *turnover) leaveFinance(p *person) {
	t.dismiss(p)
	t.departure = t.now()
	if slices.ContainsFunc(t.cluster.view().Gates().Grants(), func(g gates.Grant) bool { return g.Principal == p.name && g.Role == "team:finance" }) {
		t.run(t.staff.able(administrator), "grant", "revoke", p.name, "finance")
	}
	// The cluster refuses a policy whose team is too small. The next amendment then drops the name.
	if p.listed && len(t.staff.holding(finance)) >= refundApprovals {
		t.amendments.updateTeam()
	}
}

func (t *turnover) replaceAdministrator(leaver *person) {
	// The cluster wouldn't let the successor become the only operator who can act.
	for _, p := range t.staff.holding(administrator) {
		if p != leaver && !p.token.validAt(t.now()) {
			t.issue(t.staff.able(administrator), &p.account, t.staff.tokenLife(administrator))
		}
	}
	successor := t.hire(administrator)
	t.run(t.staff.able(administrator), "grant", "add", successor.name, "operator")
	t.run(t.staff.able(administrator), "grant", "add", successor.name, "approver")
	t.dismiss(leaver)
	t.run(t.staff.able(administrator), "grant", "revoke", leaver.name, "operator")
	t.run(t.staff.able(administrator), "grant", "revoke", leaver.name, "approver")
}

// dismiss revokes a person's tokens, and suspends them.
func (t *turnover) dismiss(p *person) {
	t.note("%s leaves", p.name)
	t.staff.people = slices.DeleteFunc(t.staff.people, func(other *person) bool { return other == p })
	var principals []struct{ Tokens []struct{ ID string } }
	t.run(t.staff.able(administrator), "token", "list", p.name).decode(&principals)
	for _, principal := range principals {
		for _, token := range principal.Tokens {
			t.run(t.staff.able(administrator), "token", "revoke", token.ID)
		}
	}
	t.run(t.staff.able(judge), "principal", "suspend", p.name)
}
