package netns

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Host is one host of a Net. Its methods are safe for concurrent use.
type Host struct {
	net   *Net
	name  string
	ns    string
	port  string // the other end of its cable
	addr  netip.Addr
	addr6 netip.Addr // link-local; invalid if the machine has no IPv6
	// fd is the namespace's file. It stays open until the Net closes.
	fd *os.File
}

// Name returns the name given to Net.Host.
func (h *Host) Name() string { return h.name }

// Addr returns the host's IPv4 address.
func (h *Host) Addr() netip.Addr { return h.addr }

// At returns the host's address with a port, as host:port.
func (h *Host) At(port uint16) string { return netip.AddrPortFrom(h.addr, port).String() }

// At6 is like At, for the host's link-local IPv6 address without a zone.
func (h *Host) At6(port uint16) string { return netip.AddrPortFrom(h.addr6, port).String() }

// tool returns a command that runs a packet filter program on the host.
func (h *Host) tool(name string, args ...string) command {
	return append(ip("netns", "exec", h.ns, name, "-w", "10"), args...)
}

// DialContext connects as a process on the host would. The address must be an IP address and a
// port: names aren't resolved.
func (h *Host) DialContext(ctx context.Context, network, addr string) (conn net.Conn, err error) {
	if _, err := netip.ParseAddrPort(addr); err != nil {
		return nil, fmt.Errorf("dial from %s: %w", h.name, err)
	}
	ierr := h.inside(func() {
		var d net.Dialer
		conn, err = d.DialContext(ctx, network, addr)
	})
	return conn, errors.Join(ierr, err)
}

// ListenPacket listens for datagrams as a process on the host would.
func (h *Host) ListenPacket(ctx context.Context, network, addr string) (conn net.PacketConn, err error) {
	ierr := h.inside(func() {
		var lc net.ListenConfig
		conn, err = lc.ListenPacket(ctx, network, addr)
	})
	return conn, errors.Join(ierr, err)
}

// inside runs f on a thread in the host's namespace. A socket always belongs to the namespace of
// the thread that creates it. The thread is never unlocked, so it ends with the goroutine, and
// nothing else runs on it.
func (h *Host) inside(f func()) error {
	done := make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		if err := unix.Setns(int(h.fd.Fd()), unix.CLONE_NEWNET); err != nil {
			done <- fmt.Errorf("enter the namespace of %s: %w", h.name, err)
			return
		}
		f()
		done <- nil
	}()
	return <-done
}

// NoMulticast disables multicast on the host's interface. The packet filter also drops multicast
// packets in both directions.
func (h *Host) NoMulticast(ctx context.Context) error {
	commands := []command{
		ip("-n", h.ns, "link", "set", "eth0", "multicast", "off"),
		h.tool("iptables", "-A", "INPUT", "-d", "224.0.0.0/4", "-j", "DROP"),
		h.tool("iptables", "-A", "OUTPUT", "-d", "224.0.0.0/4", "-j", "DROP"),
	}
	if h.addr6.IsValid() {
		commands = append(commands,
			h.tool("ip6tables", "-A", "INPUT", "-d", "ff00::/8", "-j", "DROP"),
			h.tool("ip6tables", "-A", "OUTPUT", "-d", "ff00::/8", "-j", "DROP"),
		)
	}
	return runAll(ctx, commands...)
}

// Drop silently drops incoming packets that match, until Net.Heal. match consists of arguments for
// the packet filter, such as "-p", "udp". It applies to IPv4 and IPv6, so it can't contain
// addresses.
func (h *Host) Drop(ctx context.Context, match ...string) error {
	var commands []command
	for _, tool := range h.filters() {
		commands = append(commands, h.tool(tool, slices.Concat([]string{"-A", cutChain}, match, []string{"-j", "DROP"})...))
	}
	return runAll(ctx, commands...)
}

// Lose is like Drop, but drops each matching packet with a probability from 0 to 1.
func (h *Host) Lose(ctx context.Context, probability float64, match ...string) error {
	return h.Drop(ctx, append(match, "-m", "statistic", "--mode", "random",
		"--probability", strconv.FormatFloat(probability, 'f', 3, 64))...)
}

// filters returns the packet filter programs for the host's address families.
func (h *Host) filters() []string {
	if h.addr6.IsValid() {
		return []string{"iptables", "ip6tables"}
	}
	return []string{"iptables"}
}

// Blackhole removes the host's IPv4 route to another host until Net.Heal. Packets to that host are
// dropped, but packets from it still arrive.
func (h *Host) Blackhole(ctx context.Context, to *Host) error {
	return ip("-n", h.ns, "route", "add", "blackhole", to.addr.String()+"/32").run(ctx)
}

// Readdress gives the host another IPv4 address, as a new DHCP lease would. Addr still returns the
// first one.
func (h *Host) Readdress(ctx context.Context, addr string) error {
	return runAll(ctx,
		ip("-n", h.ns, "addr", "flush", "dev", "eth0", "scope", "global"),
		ip("-n", h.ns, "addr", "add", addr+"/"+strconv.Itoa(prefixBits), "dev", "eth0"),
	)
}

// Container makes a host behind this one, as Docker does: its address is 172.17.0.2, and it reaches other hosts through
// NAT. This host publishes all its ports under the same numbers. Call it once per host.
func (h *Host) Container(ctx context.Context, name string) (*Host, error) {
	c, err := h.net.Host(ctx, name, "172.17.0.2")
	if err != nil {
		return nil, err
	}
	return c, runAll(ctx,
		ip("-n", h.net.switchNS(), "link", "set", c.port, "netns", h.ns),
		ip("-n", h.ns, "addr", "add", "172.17.0.1/24", "dev", c.port),
		ip("-n", h.ns, "link", "set", c.port, "up"),
		ip("-n", c.ns, "route", "add", "default", "via", "172.17.0.1"),
		ip("netns", "exec", h.ns, "sh", "-c", "echo 1 >/proc/sys/net/ipv4/ip_forward"),
		h.tool("iptables", "-t", "nat", "-A", "PREROUTING", "-i", "eth0", "-j", "DNAT", "--to-destination", c.addr.String()),
		h.tool("iptables", "-t", "nat", "-A", "POSTROUTING", "-o", "eth0", "-j", "MASQUERADE"),
	)
}

// IP runs the program ip on the host, for example with "addr flush dev eth0".
func (h *Host) IP(ctx context.Context, args string) error {
	return ip(append([]string{"-n", h.ns}, strings.Fields(args)...)...).run(ctx)
}

// Link unplugs the host's cable, or plugs it in again. An unplugged host has no route to anywhere,
// so sending fails with an error.
func (h *Host) Link(ctx context.Context, up bool) error {
	if !up {
		return ip("-n", h.ns, "link", "set", "eth0", "down").run(ctx)
	}
	commands := []command{ip("-n", h.ns, "link", "set", "eth0", "up")}
	if h.addr6.IsValid() { // the kernel removed the address
		commands = append(commands, ip("-n", h.ns, "addr", "replace", h.addr6.String()+"/64", "dev", "eth0", "nodad"))
	}
	return runAll(ctx, commands...)
}

// UseDNS makes processes that start on the host later use a single name server, by way of their own
// resolv.conf.
func (h *Host) UseDNS(server netip.Addr) error {
	dir := filepath.Join(etcDir, h.ns)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("name server of %s: %w", h.name, err)
	}
	text := fmt.Sprintf("nameserver %s\noptions timeout:1 attempts:1\n", server)
	if err := os.WriteFile(filepath.Join(dir, "resolv.conf"), []byte(text), 0o644); err != nil {
		return fmt.Errorf("name server of %s: %w", h.name, err)
	}
	return nil
}

// removeFiles removes the files that UseDNS wrote, and the parent directory if it is then empty.
func (h *Host) removeFiles() error {
	dir := filepath.Join(etcDir, h.ns)
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	_ = os.Remove(etcDir) // fails if the directory has other files, as it should
	return nil
}
