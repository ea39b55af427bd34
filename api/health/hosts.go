package health

import (
	"cmp"
	"fmt"
	"net"
	"slices"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/internal/host/hostinfo"
)

// views returns what each answer says about a node.
func (c *cluster) views(n *node) (all []*exonodev1.Member) {
	for _, a := range c.answers {
		members := a.Status.GetMembers()
		if i := slices.IndexFunc(members, func(m *exonodev1.Member) bool { return m.GetNodeId() == n.GetNodeId() }); i >= 0 {
			all = append(all, members[i])
		}
	}
	return all
}

// crashes reports members that have crashed repeatedly, whether or not they run now.
func crashes(c *cluster) (out []Problem) {
	for _, n := range c.nodes {
		var count uint64
		for _, m := range c.views(n) {
			count = max(count, m.GetCrashes())
		}
		if n.member() && count >= 2 {
			out = append(out, Problem{
				CodeNodeCrashing, Notice, n.title(),
				fmt.Sprintf("%s has crashed or was killed at least %d times in the last hour", n.title(), count),
				"Check its log. If that names no cause, check its memory limit, and whether its supervisor kills it. This notice ends an hour after the crashes.",
			})
		}
	}
	return out
}

// hosts reports data directories that won't last, and memory limits that are too low.
func hosts(c *cluster) (out []Problem) {
	for _, n := range c.nodes {
		notice := func(code Code, problem, remedy string) {
			out = append(out, Problem{code, Notice, n.title(), "on " + n.title() + ", " + problem, sentence(remedy)})
		}
		s := cmp.Or(n.own.GetStorage(), n.GetStorage())
		if place := s.GetEphemeral(); place != "" {
			notice(CodeDataEphemeral, hostinfo.EphemeralProblem(place), hostinfo.EphemeralRemedy+". To keep its entries, first stop the node, and move the directory there")
		}
		if problem := hostinfo.MemoryProblem(s.GetMemoryLimit()); problem != "" {
			notice(CodeMemoryLow, problem, hostinfo.MemoryRemedy)
		}
	}
	return out
}

// advertiseRemedy returns sentences that name --advertise, with a space after them, if one of the nodes announces an IP
// address at which its peers don't know it. Otherwise it returns "".
func (c *cluster) advertiseRemedy(nodes ...*node) string {
	for _, n := range nodes {
		views := c.views(n)
		for _, announced := range views {
			own := hostOf(announced.GetApiAddr())
			if ip := net.ParseIP(own); ip == nil || ip.IsLoopback() {
				continue
			}
			for _, m := range views {
				known := hostOf(m.GetPeerAddr())
				if known != "" && known != own {
					return fmt.Sprintf("%s announces the address %s, but its peers know it as %s. "+
						"If it runs in a container or behind NAT, start it with `--advertise %[3]s`, and publish each port under its own number. ", n.title(), own, known)
				}
			}
		}
	}
	return ""
}

func hostOf(addr string) string {
	host, _, _ := net.SplitHostPort(addr)
	return host
}
