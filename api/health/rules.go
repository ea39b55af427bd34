package health

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/internal/text/plural"
)

// rules find the problems, most urgent first. They only use the nodes' answers, without a clock.
var rules = []func(*cluster) []Problem{
	forks,
	bars,
	copies,
	refusals,
	unformed,
	leaderless,
	joinImpossible,
	builds,
	oldBuilds,
	oldRules,
	missing,
	cutOff,
	standbys,
	unrepaired,
	warnings,
	clocks,
	expiry,
	keeping,
	snapshots,
	disks,
	archives,
	withoutArchive,
	compression,
	runningOut,
	undelivered,
	policyGaps,
	joining,
	strangers,
	unreachable,
	rejoining,
	crashes,
	catchingUp,
	hosts,
	repairs,
	reverts,
	checkpoints,
	webhook,
	forwarding,
	framings,
	destinations,
	unusableFiles,
	sources,
	rehearsals,
	small,
	open,
	backups,
	backupSetup,
	forgotten,
}

// unformed reports a cluster that hasn't formed yet.
func unformed(c *cluster) (out []Problem) {
	if c.view == nil || c.voters > 0 {
		return nil
	}
	for _, a := range c.answers {
		if s := a.Status; s != nil {
			text := cmp.Or(s.GetNotReady(), "the node belongs to no cluster yet")
			j := c.joiner(s.GetNodeId())
			if Code(j.GetCode()) == CodeFormUnconfirmed {
				out = append(out, Problem{CodeFormUnconfirmed, Failure, s.GetNodeId(), text, "Decide whether this is a new cluster: " + j.GetDetail() + "."})
				continue
			}
			if j != nil {
				text += ": " + j.GetDetail()
			}
			out = append(out, Problem{
				CodeNotFormed, Failure, s.GetNodeId(), text,
				"Start the other nodes with the same cluster file and the same --bootstrap-expect, and check that they find each other (--seeds or --mdns).",
			})
		}
	}
	return out
}

// leaderless reports voters that are running without a leader.
func leaderless(c *cluster) []Problem {
	switch {
	case c.leader != nil || c.voters == 0 || c.running < quorum(c.voters) || c.splitByBuilds():
		return nil
	case slices.ContainsFunc(c.nodes, c.fenced):
		return nil // that explains it; a fenced node also knows no leader if there is one
	case c.together < quorum(c.voters):
		return []Problem{{CodeVotersDisconnected, Failure, "", "the voters don't reach each other", c.advertiseRemedy(c.nodes...) + "Check the network between their peer addresses, firewalls included."}}
	}
	return []Problem{{CodeNoLeader, Failure, "", "the cluster has no leader", "An election takes a few seconds. If there is still no leader after that, check the nodes' logs and the network between their peer addresses."}}
}

// missing reports members that no node reaches.
func missing(c *cluster) (out []Problem) {
	for _, n := range c.nodes {
		if !n.regular() || n.running || c.incompatible(n.GetNodeId()) {
			continue
		}
		p := Problem{CodeNodeDown, Warning, n.title(), fmt.Sprintf("%s does not answer", n.title()), "Start it, or restore its connection. If it keeps restarting, check its log and its memory limit. "}
		if addr := n.GetPeerAddr(); addr != "" {
			p.Text += " at " + addr
		}
		next := c.replacement(n)
		switch {
		case c.leader == nil:
			p.Code = CodeQuorumLost
			p.Severity = Failure
			p.Remedy += c.lostQuorumRemedy()
		case slices.Contains(c.blockingVoters(), n):
			p.Remedy = c.blockingVotersRemedy()
		case next == nil && c.blockingLoss() != nil:
			p.Remedy += "Keep its data directory, since no new node can replace it."
		case next == nil && c.joinObstacle() != "":
			p.Remedy += fmt.Sprintf("Keep its data directory: no new node can replace it while %s.", c.joinObstacle())
		case next == nil && c.standbyInPlaceOf(n) != nil:
			p.Remedy = fmt.Sprintf("A new node with its name or address has joined as a standby, since it was started with --standby. "+
				"To let it replace the old node, give it a vote (`exonode cluster promote %s`), and remove its setting standby. "+
				"To keep it as a standby, remove the old node (`exonode cluster remove %s`).", c.standbyInPlaceOf(n).GetNodeId(), n.GetNodeId())
		case next == nil && c.joinerNamed(n) != nil:
			p.Remedy = fmt.Sprintf("A new node with its name (%s) is joining, and will replace it. Otherwise, start the old node.", c.joinerNamed(n).GetNodeId())
		case next == nil:
			p.Remedy += fmt.Sprintf("If its machine or disk is lost, start a new node with the same name and an empty data directory, which replaces it. Give it the same flags, except --bootstrap-expect and --standby. If you don't want a replacement, remove it (`exonode cluster remove %s`).", n.GetNodeId())
		case next.votes():
			p.Code = CodeNodeReplaced
			p.Remedy = fmt.Sprintf("If %s (%s) replaces it, wait: the cluster removes the old node within a minute. Otherwise, start the old node, or remove it (`exonode cluster remove %s`).",
				next.title(), next.GetNodeId(), n.GetNodeId())
		default:
			p.Code = CodeNodeReplaced
			p.Remedy = fmt.Sprintf("Its replacement, %s (%s), is joining. Wait until it votes.", next.title(), next.GetNodeId())
		}
		p.Remedy = c.keepData(n.GetNodeId()) + p.Remedy
		out = append(out, p)
	}
	return out
}

// replacement returns the live member that has the name or address of a lost one. If several live
// members have them, they don't identify a machine, and replacement returns nil.
func (c *cluster) replacement(lost *node) (next *node) {
	for _, n := range c.nodes {
		if n == lost || !n.member() || !n.working || !n.sharesMachineWith(lost) {
			continue
		}
		if n.GetStandby() != lost.GetStandby() {
			continue
		}
		if next != nil {
			return nil
		}
		next = n
	}
	return next
}

// sharesMachineWith reports whether two nodes have the same name or address.
func (n *node) sharesMachineWith(other *node) bool {
	same := func(a, b string) bool { return a != "" && a == b }
	return same(n.GetName(), other.GetName()) || same(n.GetPeerAddr(), other.GetPeerAddr())
}

// cutOff reports members that are running without contact to the leader.
func cutOff(c *cluster) (out []Problem) {
	if c.leader == nil {
		return nil
	}
	for _, n := range c.nodes {
		outOfContact := n.regular() && n.running && !n.working
		if outOfContact && !c.fenced(n) && !c.incompatible(n.GetNodeId()) {
			out = append(out, Problem{
				CodeNodeCutOff, Warning, n.title(), fmt.Sprintf("%s runs, but is cut off from the leader %s", n.title(), c.leader.title()),
				c.advertiseRemedy(n, c.leader) + fmt.Sprintf("Check the network between %s and %s, in both directions.", cmp.Or(n.GetPeerAddr(), n.title()), cmp.Or(c.leader.GetPeerAddr(), c.leader.title())),
			})
		}
	}
	return out
}

// warningRemedies adds to the nodes' own warnings. The texts of the other warnings say what to do.
var warningRemedies = map[Code]string{
	CodeFinalityStalled: "Start the voters that are down, and correct wrong clocks and full disks. If the previous voters are lost for good, or timestamps " +
		"are far ahead, stop all nodes, and begin a new epoch (`exonode cluster recover --data-dir DIR`): see docs/repair/recover.md.",
}

// warnings returns the nodes' own warnings.
func warnings(c *cluster) (out []Problem) {
	seen := make(map[string]bool)
	for _, a := range c.answers {
		if text := a.Status.GetOtherWarning(); text != "" && !seen[text] {
			seen[text] = true
			code := cmp.Or(Code(a.Status.GetOtherWarningCode()), CodeNodeWarning)
			remedy := warningRemedies[code]
			if code == CodeFinalityStalled && c.blockingVoters() != nil {
				remedy = c.blockingVotersRemedy()
			}
			out = append(out, Problem{code, Warning, c.find(a.Status.GetNodeId()).title(), text, remedy})
		}
	}
	return out
}

// snapshots reports nodes that can't take a snapshot.
func snapshots(c *cluster) (out []Problem) {
	for _, a := range c.answers {
		if why := a.Status.GetSnapshotProblem(); why != "" {
			name := c.find(a.Status.GetNodeId()).title()
			out = append(out, Problem{
				CodeSnapshotFailing, Warning, name, fmt.Sprintf("%s can't take a snapshot, so its log grows and keeps redacted payloads: %s", name, why),
				"Check the disk with its data directory. The node retries automatically.",
			})
		}
	}
	return out
}

// clocks reports nodes whose clock differs from that of a quorum by a second or more.
func clocks(c *cluster) (out []Problem) {
	for _, a := range c.answers {
		ahead := a.Status.GetClockAhead().AsDuration()
		if ahead.Abs() < time.Second {
			continue
		}
		side := "ahead of"
		if ahead < 0 {
			side = "behind"
		}
		node := c.find(a.Status.GetNodeId()).title()
		out = append(out, Problem{
			CodeClockSkew, Warning, node, fmt.Sprintf("the clock of %s is %v %s those of the other voters", node, ahead.Abs().Round(100*time.Millisecond), side),
			"Set up time synchronisation (NTP) on its machine. A node whose clock is more than 10 s off does not lead.",
		})
	}
	return out
}

// expiry reports that no payloads expire, because of a jump of the chain's time, or a recovery.
func expiry(c *cluster) []Problem {
	jump := c.view.GetExpiryPaused()
	if jump == nil {
		return nil
	}
	from := jump.GetFrom().AsTime()
	to := jump.GetTo().AsTime()
	text := fmt.Sprintf("expiry is paused, since the chain's time jumped from %s to %s at entry %d", from.Format(time.RFC3339), to.Format(time.RFC3339), jump.GetSequence())
	if from.Equal(to) {
		text = fmt.Sprintf("expiry is paused, since the cluster was restored or recovered at entry %d", jump.GetSequence())
	}
	return []Problem{{
		CodeExpiryPaused, Warning, "", text,
		"Check that the nodes' clocks are right, and that no legal hold or amendment was lost. Then run `exonode expiry resume --reason TEXT` (docs/audit/RECORDS.md).",
	}}
}

// strangers reports nodes that answer, but aren't members, and don't say that they are joining.
func strangers(c *cluster) (out []Problem) {
	if c.voters == 0 {
		return nil
	}
	for _, a := range c.answers {
		s := a.Status
		if s == nil || c.find(s.GetNodeId()).member() {
			continue
		}
		reportedElsewhere := c.incompatible(s.GetNodeId()) || c.joiner(s.GetNodeId()) != nil
		if !reportedElsewhere {
			text := fmt.Sprintf("the node at %s is not a member of the cluster", a.Address)
			if why := s.GetNotReady(); why != "" {
				text += ": " + why
			}
			remedy := "A new node becomes a member once it has fetched the chain. A node that was removed can join again with an empty data directory."
			remedy = c.keepData(s.GetNodeId()) + c.unlessJoinFails(remedy)
			out = append(out, Problem{CodeNotAMember, Notice, c.find(s.GetNodeId()).title(), text, remedy})
		}
	}
	return out
}

// unreachable reports addresses that didn't answer the caller. The node may work anyway, since the
// other nodes use another address.
func unreachable(c *cluster) (out []Problem) {
	for _, a := range c.answers {
		if a.Status != nil || a.NotReady || c.view == nil { // joining reports those that aren't ready
			continue
		}
		p := Problem{CodeAddressSilent, Notice, "", fmt.Sprintf("no status from %s: %s", a.Address, a.Err), "If a node belongs there, start it. Otherwise, remove the address from --addr or EXONODE_ADDR."}
		// Containers on different hosts may announce the same address.
		i := slices.IndexFunc(c.nodes, func(n *node) bool { return n.GetApiAddr() == a.Address && n.own == nil })
		if i < 0 {
			i = slices.IndexFunc(c.nodes, func(n *node) bool { return n.GetApiAddr() == a.Address })
		}
		if i >= 0 && !c.nodes[i].running {
			continue // missing reports these
		}
		if i >= 0 {
			p.Code = CodeAPIUnreachable
			p.Node = c.nodes[i].title()
			p.Text = fmt.Sprintf("%s is running, but returns no status at %s: %s", p.Node, a.Address, a.Err)
			p.Remedy = cmp.Or(strings.TrimSpace(c.advertiseRemedy(c.nodes[i])),
				"Only this client can't reach it. If you need this address, check TLS, the token and firewalls.")
			if net.ParseIP(hostOf(a.Address)).IsLoopback() {
				p.Remedy = "It announces a loopback address, which works only on its own host. If it runs in a container, publish this port too."
			}
		}
		out = append(out, p)
	}
	return out
}

// catchingUp reports nodes that are still fetching entries, or stay far behind.
func catchingUp(c *cluster) (out []Problem) {
	for _, n := range c.nodes {
		if c.fetchFails(n.GetNodeId()) || n.GetStandby() {
			continue // joining and standbys report these
		}
		if p := n.own.GetCatchUp(); p != nil {
			out = append(out, Problem{
				CodeCatchingUp, Notice, n.title(), fmt.Sprintf("%s is catching up: it has %d of %d entries", n.title(), p.GetHave(), p.GetWant()),
				"Wait until it has all of them before you stop another node.",
			})
		} else if n.working && n.staysBehind() {
			out = append(out, Problem{
				CodeNodeBehind, Notice, n.title(), fmt.Sprintf("%s is far behind: it has only %s", n.title(), plural.Of(n.GetEntries(), "entry")),
				"Wait until it has caught up before you stop another node. If it stays behind, check its memory, disk and network.",
			})
		}
	}
	return out
}

// checkpoints reports that no newer checkpoint becomes final.
func checkpoints(c *cluster) []Problem {
	text := c.view.GetCheckpoint().GetProblem()
	if text == "" || c.leader == nil || strings.Contains(c.view.GetWarning(), text) { // if it lasts, it is already a warning
		return nil
	}
	return []Problem{{CodeFinalityDelayed, Notice, "", "no newer checkpoint becomes final: " + text, "Events are accepted, but there are no receipts for them yet."}}
}

// small reports a cluster that is too small to survive a failure. Two voters need attention, since
// the cluster stops if either fails. A single node is a choice.
func small(c *cluster) []Problem {
	if c.leader == nil || c.voters >= 3 {
		return nil
	}
	few := fmt.Sprintf("the cluster has only %s", plural.Of(c.voters, "voter"))
	for _, n := range c.nodes {
		awaitsPromotion := n.working && !n.votes() && !n.GetStandby()
		if awaitsPromotion && !c.fetchFails(n.GetNodeId()) && !c.finalityStalled() {
			remedy := fmt.Sprintf("Wait: %s has joined, and becomes a voter automatically. Until then, trust files lack its key.", n.title())
			return []Problem{{CodeVoterPending, Notice, n.title(), few, remedy}}
		}
	}
	severity := Notice
	if c.voters == 2 {
		severity = Warning
		few += ", and stops if either fails"
	}
	return []Problem{{
		CodeFewVoters, severity, "", few,
		c.unlessJoinFails(fmt.Sprintf("To survive the failure of a node, add %s. On each new machine, copy the cluster file and run `exonode cluster join --seeds %s`, which prints the command that starts the node. "+
			"Add the flags that all nodes share, such as --archive and --forward. "+
			"If this node runs in a container or behind NAT, first start it with `--advertise`.",
			plural.Of(3-c.voters, "node"), cmp.Or(c.leader.GetPeerAddr(), "HOST:7480"))),
	}}
}

// open reports a cluster without principals. It is only a notice: principals can't be added to an
// existing cluster, and its operators may have restricted access to the network.
func open(c *cluster) []Problem {
	for _, a := range c.answers {
		if a.Status.GetOpen() {
			return []Problem{{
				CodeClusterOpen, Notice, c.find(a.Status.GetNodeId()).title(), "the cluster is open: it has no principals, so anyone who can reach its API can do everything",
				"Restrict access to the API (with a firewall, or `--api-listen 127.0.0.1:7482`), or create a new cluster with `exonode init --people ann,bob,cho`.",
			}}
		}
	}
	return nil
}

// forgotten reports tokens that never expire and are no longer used.
func forgotten(c *cluster) []Problem {
	var names []string
	for _, t := range c.view.GetForgottenTokens() {
		names = append(names, fmt.Sprintf("%s (%s)", t.GetId(), t.GetPrincipal()))
	}
	if len(names) == 0 {
		return nil
	}
	return []Problem{{
		CodeTokensUnused, Notice, "", fmt.Sprintf("%s without expiry went unused for 90 days: %s", plural.Of(len(names), "token"), strings.Join(names, ", ")),
		"Run `exonode token revoke ID` for each that is no longer needed. `exonode token list` shows the last use. " +
			"If the cluster can't do without a token's holder, first issue a new token (`exonode token issue PRINCIPAL --out FILE`).",
	}}
}
