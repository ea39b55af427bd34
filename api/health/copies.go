package health

import "fmt"

// copies reports hosts that use the same identity.
func copies(c *cluster) (out []Problem) {
	reported := make(map[[2]string]bool) // by any node, in either order
	for _, s := range c.stores {
		for _, found := range s.GetCopies() {
			seat, addr, title := found.GetSeatAddress(), found.GetAddress(), found.GetNodeId()
			if reported[[2]string{seat, addr}] || reported[[2]string{addr, seat}] {
				continue
			}
			reported[[2]string{seat, addr}] = true
			for _, known := range c.stores {
				if known.id == found.GetNodeId() {
					title = known.title
				}
			}
			p := Problem{
				CodeCopyRunning, Failure, title, fmt.Sprintf("two hosts have the same identity, %s: %s and %s run on copies of one data directory", title, seat, addr),
				"Stop the clone, move its data directory away, and start it again. If it has accepted events, keep that directory, which has their only copy.",
			}
			if found.GetStopped() {
				p.Code = CodeCopyStopped
				p.Severity = Warning
				p.Text = fmt.Sprintf("two hosts had the same identity: %s at %s keeps its seat, and a copy at %s has stopped", title, seat, addr)
				p.Remedy = "To add that host as a new node, move its data directory away, and give it a name of its own. " +
					"This warning ends then, or after ten minutes. If nobody meant to copy the node, its keys may have been stolen: see docs/guides/break-in.md."
			}
			out = append(out, p)
		}
	}
	return out
}
