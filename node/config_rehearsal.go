package node

import (
	"context"
	"errors"
	"fmt"
	"net"
)

// isolate drops the settings with which a rehearsal would reach the real cluster's receivers, witnesses or archive.
// Operators start it with their usual settings, which may come from a file.
func (c *Config) isolate() {
	c.Receivers = Receivers{}
	c.Checkpoints = Checkpoints{Interval: c.Checkpoints.Interval, Off: c.Checkpoints.Off, MLDSA: c.Checkpoints.MLDSA}
	c.Storage.Tiers = Tiers{SegmentAge: c.Storage.Tiers.SegmentAge}
}

// errUnrecoveredCopy refuses a rehearsal on a directory that still belongs to the real cluster.
var errUnrecoveredCopy = fmt.Errorf("%w: --rehearsal: the data directory is a standby's; "+
	"copy it, run `exonode cluster recover` on the copy, and start that", ErrConfig)

// rehearsesTakeover reports whether this node runs on a copy of a standby. That has the real standby's key and secret.
func (s *storage) rehearsesTakeover() bool { return s.cfg.Rehearsal && s.dir.WasStandby() }

// avoidPeers keeps a node from reaching any other, and from being found.
func (c *Config) avoidPeers() {
	c.Discovery = Discovery{}
	c.Listen = Listen{Peer: "127.0.0.1:0", Gossip: "127.0.0.1:0"}
	c.Platform.Dial = func(context.Context, string) (net.Conn, error) {
		return nil, errors.New("a rehearsal on a copy of a standby contacts no other node")
	}
}
