package main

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
	certificate := func(from, to time.Duration, host string, names ...string) finding {
		return judgeCertificate(&x509.Certificate{NotBefore: now.Add(from), NotAfter: now.Add(to), DNSNames: names}, host, now)
	}
	// Each seed takes three seconds to respond.
	clock := func(ahead ...time.Duration) finding {
		var seeds []seedAnswer
		for _, d := range ahead {
			seeds = append(seeds, seedAnswer{About: node.About{Clock: now.Add(d), Sent: now, Received: now.Add(3 * time.Second)}})
		}
		return judgeClock(seeds, now, now, now)
	}
	for i, c := range []struct {
		got          finding
		result, text string
	}{
		{certificate(-day, 80*day, "a", "a"), resultOK, "valid until"},
		{certificate(-time.Hour, day, "", "a"), resultOK, "valid until"},
		{certificate(-80*day, 10*day, "", "a"), resultWarning, "expires"},
		{certificate(-day, 80*day, "b", "a"), resultWarning, "not valid for b"},
		{certificate(-2*day, -day, "", "a"), resultFailed, "expired"},
		{certificate(day, 2*day, "", "a"), resultFailed, "not valid before"},
		{certificate(-day, day, ""), resultFailed, "names no host"},
		{judgeSpace(50e9, 100e9), resultOK, "50.00 of 100.0 GB"},
		{judgeSpace(4e9, 100e9), resultWarning, ""},
		{judgeSpace(50e6, 100e9), resultFailed, ""},
		{judgeSyncs([]time.Duration{time.Second, time.Millisecond, time.Millisecond}, time.Minute), resultOK, "takes 1ms"},
		{judgeSyncs([]time.Duration{50 * time.Millisecond}, time.Minute), resultWarning, "takes 50ms"},
		{judgeSyncs([]time.Duration{time.Minute}, time.Second), resultFailed, "--write-timeout"},
		{judgeFileLimit(256), resultWarning, "256"},
		{clock(2 * time.Second), resultOK, "by 0s"},
		{clock(0, time.Hour), resultOK, "by 0s"},
		{clock(5 * time.Second), resultWarning, "by 2s"},
		{clock(-time.Minute, -time.Minute, 0), resultFailed, "by 1m0s"},
		{judgeClock(nil, now, now.Add(day), time.Time{}), resultWarning, "cluster file"},
		{judgeClock(nil, now, now, now.Add(day)), resultWarning, "data directory"},
		{judgeVersions([]seedAnswer{{About: node.About{Version: "1"}}, {err: errors.New("down")}}, "1"), resultOK, ""},
		{judgeVersions([]seedAnswer{{About: node.About{Version: "1", Rules: 1000}}}, "1"), resultFailed, "can't work with"},
		{judgeVersions([]seedAnswer{{err: transport.ErrVersion}}, "1"), resultFailed, "can't work with"},
	} {
		if c.got.Result != c.result || !strings.Contains(c.got.Message, c.text) || (c.got.Remedy == "") != (c.result == resultOK) {
			t.Errorf("case %d: got %+v, want %s with %q", i, c.got, c.result, c.text)
		}
	}
}
