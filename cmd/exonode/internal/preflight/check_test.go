package preflight

import (
	"crypto/x509"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/transport"
)

// TestFindings covers what the script check.txtar can't arrange.
func TestFindings(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	certificate := func(from, to time.Duration, host string, names ...string) Finding {
		return Certificate(&x509.Certificate{NotBefore: now.Add(from), NotAfter: now.Add(to), DNSNames: names}, host, now)
	}
	// Each seed takes three seconds to respond.
	clock := func(ahead ...time.Duration) Finding {
		var seeds []seedAnswer
		for _, d := range ahead {
			seeds = append(seeds, seedAnswer{About: node.About{Clock: now.Add(d), Sent: now, Received: now.Add(3 * time.Second)}})
		}
		return judgeClock(seeds, now, now, now)
	}
	for i, c := range []struct {
		got          Finding
		result, text string
	}{
		{certificate(-day, 80*day, "a", "a"), ResultOK, "valid until"},
		{certificate(-time.Hour, day, "", "a"), ResultOK, "valid until"},
		{certificate(-80*day, 10*day, "", "a"), ResultWarning, "expires"},
		{certificate(-day, 80*day, "b", "a"), ResultWarning, "not valid for b"},
		{certificate(-2*day, -day, "", "a"), ResultFailed, "expired"},
		{certificate(day, 2*day, "", "a"), ResultFailed, "not valid before"},
		{certificate(-day, day, ""), ResultFailed, "names no host"},
		{judgeSpace(50e9, 100e9), ResultOK, "50.00 of 100.0 GB"},
		{judgeSpace(4e9, 100e9), ResultWarning, ""},
		{judgeSpace(50e6, 100e9), ResultFailed, ""},
		{judgeSyncs([]time.Duration{time.Second, time.Millisecond, time.Millisecond}, time.Minute), ResultOK, "takes 1ms"},
		{judgeSyncs([]time.Duration{50 * time.Millisecond}, time.Minute), ResultWarning, "takes 50ms"},
		{judgeSyncs([]time.Duration{time.Minute}, time.Second), ResultFailed, "--write-timeout"},
		{FileLimit(256), ResultWarning, "256"},
		{Memory(0), ResultOK, "no cgroup"},
		{Memory(256 << 20), ResultOK, "256 MiB"},
		{Memory(128 << 20), ResultWarning, "128 MiB"},
		{Disk(t.Context(), t.TempDir(), "in memory (tmpfs)", 0)[0], ResultWarning, "is in memory"},
		{clock(2 * time.Second), ResultOK, "by 0s"},
		{clock(0, time.Hour), ResultOK, "by 0s"},
		{clock(5 * time.Second), ResultWarning, "by 2s"},
		{clock(-time.Minute, -time.Minute, 0), ResultFailed, "by 1m0s"},
		{judgeClock(nil, now, now.Add(day), time.Time{}), ResultWarning, "cluster file"},
		{judgeClock(nil, now, now, now.Add(day)), ResultWarning, "data directory"},
		{judgeVersions([]seedAnswer{{About: node.About{Version: "1"}}, {err: errors.New("down")}}, "1"), ResultOK, ""},
		{judgeVersions([]seedAnswer{{About: node.About{Version: "1", Rules: 1000}}}, "1"), ResultFailed, "can't work with"},
		{judgeVersions([]seedAnswer{{err: transport.ErrVersion}}, "1"), ResultFailed, "can't work with"},
	} {
		if c.got.Result != c.result || !strings.Contains(c.got.Message, c.text) || (c.got.Remedy == "") != (c.result == ResultOK) {
			t.Errorf("case %d: got %+v, want %s with %q", i, c.got, c.result, c.text)
		}
	}
}

func TestLoopback(t *testing.T) {
	if found := judgeLoopback(t.Context(), node.Listen{Peer: "127.0.0.1:7480", Gossip: "0.0.0.0:7481"}, nil, true); len(found) != 1 {
		t.Errorf("with --mdns: %+v", found)
	}
	for _, c := range []struct {
		listen     node.Listen
		seed, want string
	}{
		{node.Listen{Peer: "127.0.0.1:7480", Gossip: "127.0.0.1:7481", Advertise: "127.0.0.1"}, "127.0.0.2:7480", ""},
		{node.Listen{Peer: "0.0.0.0:7480", Gossip: ":7481"}, "192.0.2.1:7480", ""},
		{node.Listen{Peer: "127.0.0.1:0", Gossip: ":7481"}, "192.0.2.1:7480", "--peer-listen"},
		{node.Listen{Peer: "localhost:7480", Gossip: "[::1]:7481"}, "unresolved.example", "--peer-listen --gossip-listen"},
		{node.Listen{Peer: ":7480", Gossip: ":7481", Advertise: "localhost"}, "192.0.2.1:7480", "--advertise"},
	} {
		var flags []string
		for _, f := range judgeLoopback(t.Context(), c.listen, []seedAnswer{{addr: "[::1]:7480"}, {addr: c.seed}}, false) {
			flags = append(flags, strings.Fields(f.Message)[0])
		}
		if got := strings.Join(flags, " "); got != c.want {
			t.Errorf("%+v with seed %s: warnings about %q, want %q", c.listen, c.seed, got, c.want)
		}
	}
}
