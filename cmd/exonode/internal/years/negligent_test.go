package years

import (
	"errors"
	"slices"
	"strings"
)

// negligent ignores the status until a harm has happened. The story reads it for him each week, and checks that he was
// warned. His own calendar renews the staff's tokens, except for those of finance. In the last months, he forgets the
// administrators too, and the lock-out ends the story.
type negligent struct {
	idle
	*story
	unread []status
	// suffered counts the harms by sort.
	suffered map[string]int
	// longest is the most lines that a weekly status has had.
	longest int
}

var errUnnoticed = errors.New("the status doesn't name the refused sender")

// lastWeeks is longer than the life of an administrator's token.
const lastWeeks = 20

func newNegligent(s *story) operator { return &negligent{story: s, suffered: make(map[string]int)} }

func (n *negligent) week() {
	posts := []post{administrator, approver, platform, legislator, judge}
	if n.weeks > n.years*weeksPerYear-lastWeeks {
		posts = posts[1:]
	}
	for _, post := range posts {
		for _, p := range n.staff.holding(post) {
			if !p.token.validAt(n.now().Add(2*week)) && len(n.staff.working(administrator)) > 0 {
				n.issue(n.staff.able(administrator), &p.account, n.staff.tokenLife(post))
			}
		}
	}
	n.unread = append(n.unread, n.readStatus())
	n.longest = max(n.longest, n.checkStatusFits())
}

func (n *negligent) suffer(h harm) {
	n.note("%s", strings.SplitN(h.Error(), "\n", 2)[0])
	n.suffered[h.sort]++
	n.checkWarned(h)
	switch {
	case h.sort == lockOut:
		n.over = true
	case h.repair != nil:
		h.repair()
	default:
		n.repair(h)
	}
}

// checkWarned checks the last status that is at least a week older than a harm.
func (n *negligent) checkWarned(h harm) {
	for _, st := range slices.Backward(n.unread) {
		if st.at.After(h.at.Add(-week)) {
			continue
		}
		if slices.ContainsFunc(st.RunningOut, h.foretold) {
			return
		}
		break
	}
	failf("the status didn't warn a week earlier of %w", h)
}

// repair reads the status after a harm, and follows its advice about that one.
func (n *negligent) repair(h harm) {
	st := n.readStatus()
	refusal := slices.IndexFunc(st.Undelivered, func(it item) bool { return it.Principal == h.sender })
	noticed := refusal >= 0 && st.has(codeRefused)
	if h.sender != "" && !noticed {
		failf("%w: %w", errUnnoticed, h)
	}
	switch {
	case slices.ContainsFunc(st.RunningOut, h.foretold):
		n.followAll(st, h.foretold)
	case noticed:
		n.follow(st.Undelivered[refusal])
	default:
		failf("the status has no remedy for %w", h)
	}
}

// end checks that the story has shown each sort of harm.
func (n *negligent) end() {
	for _, sort := range []string{
		refusedEvent + " token", refusedEvent + " client_certificate", refusedEvent + " grant",
		failedTLS + " leaf", failedTLS + " intermediate", failedTLS + " root",
		blockedTeam, fullLimit, lockOut,
	} {
		if n.suffered[sort] == 0 {
			failf("the story lacks %s", sort)
		}
		n.note("%3d times, he was warned of %s", n.suffered[sort], sort)
	}
	n.note("the longest weekly status had %d lines", n.longest)
}
