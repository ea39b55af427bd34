package node

import (
	"context"
	"errors"
	"net"
)

// isolate drops the settings with which a rehearsal would reach the real cluster's receivers, witnesses or archive.
// Operators start it with their usual settings, which may come from a file.
func (c *Config) isolate() {
	c.Receivers = Receivers{}
	c.Checkpoints = Checkpoints{Interval: c.Checkpoints.Interval, Off: c.Checkpoints.Off, MLDSA: c.Checkpoints.MLDSA}
	c.Storage.Tiers = Tiers{SegmentAge: c.Storage.Tiers.SegmentAge}
}

// avoidPeers keeps a node from reaching any other, and from being found.
func (c *Config) avoidPeers() {
	c.Discovery = Discovery{}
	c.Listen = Listen{Peer: "127.0.0.1:0", Gossip: "127.0.0.1:0"}
	c.Platform.Dial = func(context.Context, string) (net.Conn, error) {
		return nil, errors.New("a rehearsal on a copy of a standby contacts no other node")
	}
}
