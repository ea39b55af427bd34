package health

import (
	"fmt"
	"slices"
	"strings"
	"time"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/internal/text/plural"
)

// forwardLag is the lag at which a destination needs attention.
const forwardLag = time.Minute

// forwarding reports destinations that fail or lag.
func forwarding(c *cluster) (out []Problem) {
	if c.leader == nil {
		return nil
	}
	if all := c.view.GetDestinations(); c.leader.own == nil && len(all) > 0 {
		return []Problem{{
			CodeForwardUnknown, Notice, c.leader.title(), fmt.Sprintf("the lag, errors and omitted payloads of %s are unknown, since the leader's API was not reached", plural.Of(len(all), "destination")),
			fmt.Sprintf("Run `exonode status` on the machine of %s, or add its API address to --addr.", c.leader.title()),
		}}
	}
	for _, d := range c.leader.own.GetDestinations() {
		lag := d.GetLag().AsDuration()
		p := Problem{
			CodeForwardLagging, Notice, c.leader.title(), fmt.Sprintf("destination %s is %s (%v) behind", d.GetName(), plural.Of(d.GetBehind(), "entry"), lag.Round(time.Second)),
			"If the lag doesn't shrink, raise the destination's setting batch, narrow its filter or speed up its receiver.",
		}
		if d.GetProblem() != "" {
			p.Code = CodeForwardFailing
			p.Text += ": " + d.GetProblem()
			p.Remedy = fmt.Sprintf("Check that %s accepts entries from %s. The leader keeps trying, and skips nothing.", d.GetTarget(), c.leader.title())
			if lag >= forwardLag {
				p.Severity = Warning
			}
		}
		if d.GetProblem() != "" || lag >= forwardLag {
			out = append(out, p)
		}
		out = append(out, tooLarge(c, d)...)
		out = append(out, skipped(c, d)...)
		out = append(out, withheld(d)...)
	}
	return out
}

// tooLarge reports the entries that lost their payload on the way to a destination, under any leader.
func tooLarge(c *cluster, d *exonodev1.Destination) []Problem {
	var count, size uint64
	for _, n := range c.nodes {
		for _, o := range n.own.GetDestinations() {
			if o.GetName() == d.GetName() && o.GetSettings() == d.GetSettings() {
				count += o.GetTooLarge()
				size = max(size, o.GetNeededSize())
			}
		}
	}
	if count == 0 {
		return nil
	}
	return []Problem{{
		CodeForwardTooLarge, Notice, "", fmt.Sprintf("destination %s got no payload for %s above its max-size", d.GetName(), plural.Of(count, "entry")),
		fmt.Sprintf("Raise the receiver's limit, then set max-size to at least %d. To send all entries again, also rename the destination.", size),
	}}
}

// skipped reports the entries that a destination has refused, for each node that has led.
func skipped(c *cluster, d *exonodev1.Destination) (out []Problem) {
	for _, n := range c.nodes {
		for _, o := range n.own.GetDestinations() {
			if o.GetName() != d.GetName() || o.GetSkipped() == 0 {
				continue
			}
			out = append(out, Problem{
				CodeForwardSkipped, Notice, n.title(), fmt.Sprintf("destination %s refused %s, most recently %s", d.GetName(), plural.Of(o.GetSkipped(), "entry"), o.GetLastSkipped()),
				fmt.Sprintf("The log of %s lists them, after \"skipped\". To send all entries again, correct the receiver, and then rename the destination.", n.title()),
			})
		}
	}
	return out
}

// withheld reports the entries that a destination didn't get, since its filter can't decide them.
func withheld(d *exonodev1.Destination) []Problem {
	if d.GetUndecidedWithheld() == 0 {
		return nil
	}
	count := plural.Of(d.GetUndecidedWithheld(), "entry")
	return []Problem{{
		CodeForwardUndecided, Notice, "", fmt.Sprintf("destination %s didn't get %s that its filter can't decide, most recently entry %d", d.GetName(), count, d.GetLastWithheld()),
		fmt.Sprintf("Look at it with `exonode get %d`. If the destination should get such entries, change its filter. To send all entries again, also rename the destination.", d.GetLastWithheld()),
	}}
}

// framings reports syslog destinations without the setting framing. Every node knows them, not only the leader.
func framings(c *cluster) (out []Problem) {
	for _, d := range c.view.GetDestinations() {
		if d.GetFramingUnset() {
			out = append(out, Problem{
				CodeForwardFraming, Notice, "", fmt.Sprintf("destination %s has no framing, so a receiver that splits at line feeds drops its entries in silence", d.GetName()),
				"If entries arrive, set `framing: octets`. If not, set `framing: lines`, and rename the destination to send all entries again.",
			})
		}
	}
	return out
}

// destinations reports members that would forward differently from the leader.
func destinations(c *cluster) (out []Problem) {
	if c.leader == nil || c.leader.own == nil {
		return nil
	}
	ours := c.leader.own.GetDestinations()
	for _, n := range c.nodes {
		if !n.member() || n.own == nil {
			continue
		}
		names := slices.Concat(unmatched(ours, n.own.GetDestinations()), unmatched(n.own.GetDestinations(), ours))
		slices.Sort(names)
		if len(names) > 0 {
			out = append(out, Problem{
				CodeForwardDiffers, Warning, n.title(), fmt.Sprintf("%s and the leader, %s, differ in what they forward to %s", n.title(), c.leader.title(), strings.Join(slices.Compact(names), ", ")),
				"Only the leader's settings apply. Give all nodes the same --forward file. If they have it, look in their logs for why one can't use it.",
			})
		}
	}
	return out
}

// unmatched returns the names of the destinations in a that b lacks, or has with other settings.
func unmatched(a, b []*exonodev1.Destination) (names []string) {
	for _, d := range a {
		if !slices.ContainsFunc(b, func(o *exonodev1.Destination) bool {
			return o.GetName() == d.GetName() && o.GetSettings() == d.GetSettings()
		}) {
			names = append(names, d.GetName())
		}
	}
	return names
}
