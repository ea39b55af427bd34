package years

import (
	"fmt"
	"time"
)

// amendments changes the policy. An amendment waits for a day, so this part is the last of its week.
type amendments struct {
	idle
	*story
	// waiting is the request of this week's amendment, or 0.
	waiting uint64
}

// updateTeam makes the policy list exactly the current members of finance.
func (a *amendments) updateTeam() {
	a.submit([]string{"policy", "amend", a.draft(), "--reason", "the team has changed"})
}

// draft returns the file of a policy that lists all members of finance.
func (a *amendments) draft() string {
	for _, p := range a.staff.holding(finance) {
		p.listed = true
	}
	return a.staff.writePolicy()
}

// submit runs a command that amends the policy, and confirms its question. It replaces an earlier one of the same week.
func (a *amendments) submit(command []string) {
	if a.waiting != 0 {
		a.try(a.staff.able(legislator), "request", "withdraw", fmt.Sprint(a.waiting), "--reason", "a newer amendment follows").succeeded()
	}
	a.waiting = a.run(a.staff.able(legislator), append(command, "--yes")...).request()
}

// week lets the day pass. After a jump of a whole week, the request would have expired.
func (a *amendments) week() {
	if a.waiting == 0 {
		return
	}
	a.ahead.Add(int64(day + time.Hour))
	a.cluster.followClock()
	await("the amendment", func() error {
		if _, pending := a.cluster.view().Gates().Request(a.waiting); pending {
			return errNotYet
		}
		return nil
	})
	a.waiting = 0
	for _, p := range a.staff.holding(finance) {
		if !a.cluster.view().Gates().Member(p.name, "finance") {
			failf("the amendment hasn't added %s", p.name)
		}
	}
}
