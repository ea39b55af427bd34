package netns

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// blockedChain counts the packets that a firewall drops.
const blockedChain = "BLOCKED"

// Port is a port that a firewall opens. Protocol is "tcp" or "udp".
type Port struct {
	Protocol string
	Number   uint16
}

// Firewall drops all packets in both directions, except those to the given ports, their replies, loopback
// traffic, ICMP and IGMP. Net.Heal doesn't remove it.
func (h *Host) Firewall(ctx context.Context, open ...Port) error {
	rules := []string{
		"*filter", ":INPUT DROP", ":OUTPUT DROP", ":" + blockedChain + " -",
		"-A INPUT -i lo -j ACCEPT", "-A OUTPUT -o lo -j ACCEPT",
		"-A " + blockedChain + " -p tcp --syn -j DROP", "-A " + blockedChain + " -p udp -j DROP",
	}
	for _, chain := range []string{"-A INPUT ", "-A OUTPUT "} {
		for _, match := range []string{"-m conntrack --ctstate ESTABLISHED,RELATED", "-p 1", "-p 2", "-p 58"} {
			rules = append(rules, chain+match+" -j ACCEPT")
		}
		for _, p := range open {
			rules = append(rules, fmt.Sprintf("%s-p %s --dport %d -j ACCEPT", chain, p.Protocol, p.Number))
		}
		rules = append(rules, chain+"-p udp --sport 5353 -j DROP", chain+"-j "+blockedChain)
	}
	return h.restore(ctx, rules)
}

// DropAll is like Drop for several matches, whose rules take effect together. Each match is one line of arguments.
func (h *Host) DropAll(ctx context.Context, matches []string) error {
	rules := []string{"*filter"}
	for _, match := range matches {
		rules = append(rules, "-A "+cutChain+" "+match+" -j DROP")
	}
	return h.restore(ctx, rules)
}

// restore adds rules in the format of iptables-restore.
func (h *Host) restore(ctx context.Context, rules []string) error {
	for _, tool := range h.filters() {
		cmd, err := h.net.Exec(ctx, h.name, tool+"-restore", "--noflush")
		if err != nil {
			return err
		}
		cmd.Stdin = strings.NewReader(strings.Join(rules, "\n") + "\nCOMMIT\n")
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("firewall of %s: %w: %s", h.name, err, out)
		}
	}
	return nil
}

// Blocked returns the number of connection attempts and datagrams that the firewall has dropped. It leaves
// out the unicast answers of multicast DNS.
func (h *Host) Blocked(ctx context.Context) (int, error) { return h.packets(ctx, blockedChain) }

// CountSent starts counting the outgoing packets that match, as in Drop. It returns a function that reads the
// count. Call it once per host.
func (h *Host) CountSent(ctx context.Context, match ...string) (func(context.Context) (int, error), error) {
	const chain = "SENT"
	var commands []command
	for _, tool := range h.filters() {
		commands = append(commands,
			h.tool(tool, "-N", chain), h.tool(tool, slices.Concat([]string{"-A", chain}, match)...), h.tool(tool, "-I", "OUTPUT", "-j", chain))
	}
	return func(ctx context.Context) (int, error) { return h.packets(ctx, chain) }, runAll(ctx, commands...)
}

// packets returns the number of packets that the rules of a chain have matched.
func (h *Host) packets(ctx context.Context, chain string) (total int, err error) {
	for _, tool := range h.filters() {
		out, err := h.tool(tool, "-nvxL", chain).output(ctx)
		if err != nil {
			return 0, err
		}
		// Two lines of headings precede the rules, each of which begins with its count.
		for _, line := range strings.Split(strings.TrimSpace(out), "\n")[2:] {
			packets, err := strconv.Atoi(strings.Fields(line)[0])
			if err != nil {
				return 0, fmt.Errorf("%s on %s: %q: %w", tool, h.name, line, err)
			}
			total += packets
		}
	}
	return total, nil
}
