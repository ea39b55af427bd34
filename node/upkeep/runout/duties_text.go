package runout

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/internal/text/plural"
)

// mostNamed limits the people whom an item names.
const mostNamed = 10

const handOver = "Have any request approved, and give each owner the new credential."

// dutyItems describes duties. It leaves one out if renewing the people of the earlier ones is enough for it.
func (p *people) dutyItems(duties []duty) (items []Item) {
	var advised []string
	for _, d := range duties {
		item, renewals := p.dutyItem(&d)
		isNew := func(renewal string) bool { return !slices.Contains(advised, renewal) }
		if renewals == nil || slices.ContainsFunc(renewals, isNew) {
			items = append(items, item)
		}
		advised = append(advised, renewals...)
	}
	return items
}

// dutyItem describes a duty. If renewals are enough to save it, it returns those too.
func (p *people) dutyItem(d *duty) (item Item, renewals []string) {
	now := p.in.Now
	life := d.life()
	weakest := d.weakest()
	item = Item{What: d.what, Subject: d.subject}
	rescue := p.rescue(d)
	locksOut := d.what == Administrators && !rescue.Until.After(life.Until)
	var causes, maySignIn []string
	for _, who := range d.endangering(now) {
		causes = append(causes, who.why)
		if who.needsToken && p.maySignIn(who.name) {
			maySignIn = append(maySignIn, who.name)
		}
		if who.renewal != "" {
			renewals = append(renewals, who.renewal)
		}
	}
	if short := len(weakest.people) < weakest.count; short {
		causes = append(causes, fmt.Sprintf("it takes %s, and there are %d", plural.Of(weakest.count, "approver"), len(weakest.people)))
	} else {
		// A cluster that never had the people has chosen to do without them.
		item.Warning = d.what == Administrators && life.pressing(now) && rescue.pressing(now)
	}

	if life.over(now) {
		item.Left = len(weakest.able(now))
		item.Limit = weakest.count
		item.Problem = "too few people can " + d.task
	} else {
		item.Expires = life.Until
		item.Problem = fmt.Sprintf("from %s, too few people can %s", moment(life.Until, now), d.task)
	}
	if locksOut {
		item.Problem += ", which locks the administrators out"
	}
	item.Problem += ": " + strings.Join(causes, "; ")

	renew := strings.Join(renewals, ", and ")
	switch {
	case d.what == Administrators && life.over(now) && !rescue.over(now):
		item.Remedy = fmt.Sprintf("A judge can still help, with someone's approval. Ask one to %s.", cmp.Or(renew, "issue the missing tokens (`exonode token issue NAME --out FILE`)"))
	case d.what == Administrators && life.over(now):
		item.Remedy = `Appoint administrators by a recovery: see "When people are locked out" in docs/repair/recover.md.`
	case locksOut:
		item.Remedy = fmt.Sprintf("Before then, %s. %s Afterwards, it takes a recovery, for which every node must stop.", renew, handOver)
	case d.what == Administrators:
		item.Remedy = fmt.Sprintf("Before then, %s. %s Afterwards, only a judge can renew them.", renew, handOver)
	case !life.Until.IsZero():
		item.Remedy = fmt.Sprintf("Unless they are leaving, %s.", renew)
	case weakest.team:
		item.Remedy = "Restore a member's access. Or give a new member a token and a key, add them under teams in the policy, and run `exonode policy amend FILE --reason TEXT`. " +
			"That command says if it needs more holders of a role first: see docs/govern/change-policy.md."
	default:
		item.Remedy = "Give another person the role, a token and a key, or restore a holder's access: see docs/run/tokens.md."
	}
	if maySignIn != nil {
		item.Remedy = fmt.Sprintf("If %s can sign in, `exonode login` may be enough. If not: %s", strings.Join(maySignIn, " or "), item.Remedy)
	}
	if life.Until.IsZero() {
		return item, nil
	}
	return item, renewals
}

// endangering returns the people whose end matters: it is near, or no later than the duty's, and their quorum ends too.
func (d *duty) endangering(now time.Time) (list []person) {
	end := d.life().Until
	matters := func(life Period) bool { return life.due(now) || !life.Until.After(end) }
	for _, q := range d.quorums {
		if !matters(q.life()) {
			continue
		}
		for _, who := range q.people {
			listed := slices.ContainsFunc(list, func(o person) bool { return o.name == who.name })
			if matters(who.life) && !listed {
				list = append(list, who)
			}
		}
	}
	return list[:min(len(list), mostNamed)]
}
