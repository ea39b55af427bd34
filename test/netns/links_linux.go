package netns

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// This file has the faults of single links. Net.Heal doesn't undo them.

// Nft runs a script of nftables commands on the host, as one transaction. It needs the program nft.
func (h *Host) Nft(ctx context.Context, script string) error {
	return h.script(ctx, script, "nft", "-f", "-")
}

// script runs a program on the host that reads its commands from standard input.
func (h *Host) script(ctx context.Context, script string, argv ...string) error {
	cmd, err := h.net.Exec(ctx, h.name, argv...)
	if err != nil {
		return err
	}
	cmd.Stdin = strings.NewReader(script + "\n")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s on %s: %w: %s", argv[0], h.name, err, out)
	}
	return nil
}

// SendSingleSegments makes the host send one TCP segment per packet, as on a cable. By default, a virtual link
// carries up to 64 kB per packet, which a packet filter would drop as one.
func (h *Host) SendSingleSegments(ctx context.Context) error {
	return h.IP(ctx, "link set eth0 gso_max_segs 1")
}

// Throttle limits the bytes per second that the host sends to each of the other hosts, including headers. Each link
// queues a tenth of a second of traffic, or at least ten packets. Call Unthrottle before you call it again.
func (h *Host) Throttle(ctx context.Context, rate int, to ...*Host) error {
	const packet = 1514
	queue := max(rate/10, 10*packet)
	lines := []string{"qdisc add dev eth0 root handle 1: htb"}
	for i, other := range to {
		class := fmt.Sprintf("1:%x", i+1)
		lines = append(lines,
			fmt.Sprintf("class add dev eth0 parent 1: classid %s htb rate %dbps quantum %d", class, rate, packet),
			fmt.Sprintf("qdisc add dev eth0 parent %s bfifo limit %d", class, queue),
			fmt.Sprintf("filter add dev eth0 parent 1: protocol ip u32 match ip dst %s/32 flowid %s", other.addr, class),
		)
	}
	return h.script(ctx, strings.Join(lines, "\n"), "tc", "-batch", "-")
}

// Unthrottle undoes Throttle.
func (h *Host) Unthrottle(ctx context.Context) error {
	return h.script(ctx, "qdisc del dev eth0 root", "tc", "-batch", "-")
}

// Detour carries the IPv4 packets from one host to another through this process, which delays them. It replaces
// tc's netem, which small kernels lack. Its packets pass the receiver's packet filter, but not the sender's Throttle.
type Detour struct {
	entry, exit *os.File // TUN devices on the sender and the receiver
	delay       atomic.Int64
	running     sync.WaitGroup
}

// delayedPacket is an IP packet in a Detour.
type delayedPacket struct {
	data []byte
	due  time.Time
}

// Detour opens a detour to another host, at first without a delay. The caller closes it.
func (h *Host) Detour(ctx context.Context, to *Host) (*Detour, error) {
	entry, device, err := h.openTUN(ctx)
	if err != nil {
		return nil, err
	}
	exit, _, err := to.openTUN(ctx)
	if err != nil {
		return nil, errors.Join(err, entry.Close())
	}
	d := &Detour{entry: entry, exit: exit}
	packets := make(chan delayedPacket, 4096)
	d.running.Go(func() { d.receive(packets) })
	d.running.Go(func() { d.deliver(packets) })
	if err := h.IP(ctx, fmt.Sprintf("route add %s/32 dev %s src %s", to.addr, device, h.addr)); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

// AddDelay makes later packets take longer.
func (d *Detour) AddDelay(delay time.Duration) { d.delay.Add(int64(delay)) }

// Close restores the direct route. The packets that are still on the detour are lost.
func (d *Detour) Close() error {
	err := errors.Join(d.entry.Close(), d.exit.Close())
	d.running.Wait()
	return err
}

func (d *Detour) receive(packets chan<- delayedPacket) {
	defer close(packets)
	for {
		data := make([]byte, 1500)
		n, err := d.entry.Read(data)
		if err != nil {
			return
		}
		packets <- delayedPacket{data[:n], time.Now().Add(time.Duration(d.delay.Load()))}
	}
}

func (d *Detour) deliver(packets <-chan delayedPacket) {
	for p := range packets {
		time.Sleep(time.Until(p.due))
		_, _ = d.exit.Write(p.data) // fails after Close
	}
}

// openTUN creates a TUN device on the host. The device and its routes disappear when the file is closed.
func (h *Host) openTUN(ctx context.Context) (_ *os.File, device string, err error) {
	var tun *os.File
	ierr := h.inside(func() { tun, device, err = newTUN() })
	if err := errors.Join(ierr, err); err != nil {
		return nil, "", fmt.Errorf("create a TUN device on %s: %w", h.name, err)
	}
	if err := h.IP(ctx, "link set "+device+" up"); err != nil {
		return nil, "", errors.Join(err, tun.Close())
	}
	return tun, device, nil
}

// newTUN creates a TUN device in the namespace of the current thread.
func newTUN() (_ *os.File, device string, err error) {
	// Answers leave by another device, so the host must not check the reverse path.
	for _, scope := range []string{"all", "default"} {
		if err := os.WriteFile("/proc/sys/net/ipv4/conf/"+scope+"/rp_filter", []byte("0"), 0o644); err != nil {
			return nil, "", err
		}
	}
	request, err := unix.NewIfreq("detour%d")
	if err != nil {
		return nil, "", err
	}
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, "", err
	}
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil {
		return nil, "", errors.Join(err, unix.Close(fd))
	}
	return os.NewFile(uintptr(fd), request.Name()), request.Name(), nil
}
