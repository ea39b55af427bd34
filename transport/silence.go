package transport

import (
	"errors"
	"time"
)

// This file has the rule for all outgoing connections: after a silence, the next attempt uses a new connection.
// A firewall that restarts drops open connections without telling either end, while new ones work at once.
//
// Silence alone doesn't show that. The peer may be frozen, or the network slow, and then a new connection would only
// repeat the work. So a connection counts as dead once a new one has completed its handshake in the meantime. That takes
// several round trips, while a sign of life needs at most one. The peer's other silent connections end with the dead one.

var (
	errSilent = errors.New("peer silent")
	errDead   = errors.New("connection silent, while a new one works")
)

// patience returns how long a silence may last before a new connection is tried. A transfer that has been under way
// for a while gets longer, so that a link that sometimes stalls doesn't restart it again and again.
func (l *Limits) patience(progress time.Duration) time.Duration {
	return min(l.Ping/2+progress, 2*l.Ping)
}

// watch closes an outgoing connection if it is dead. probe opens and closes a new connection to the same peer.
// watch returns when the connection has ended.
func (t *Transport) watch(c *conn, probe func() error) {
	limits := &t.cfg.Limits
	for {
		s, waiting := c.activity.silence()
		left := limits.patience(s.progress) - time.Since(s.since)
		pause := limits.patience(0) // no later silence is due before that
		switch {
		case !waiting || c.patient.Load():
		case left > 0:
			pause = min(pause, left)
		default:
			t.checkSilence(c, s, probe)
			pause = limits.signEvery()
		}
		if !c.sleep(pause) {
			return
		}
	}
}

// checkSilence finds out whether a silent connection is dead. If it is, the peer's silent connections end.
func (t *Transport) checkSilence(c *conn, s silence, probe func() error) {
	probed := time.Now()
	if err := probe(); err != nil {
		return
	}
	// A process that was frozen may answer the probe first.
	if !c.sleep(2 * t.cfg.Limits.signEvery()) {
		return
	}
	if c.activity.heard().After(s.since) {
		return
	}
	nodeID := c.peer.NodeID
	t.cfg.Logger.Warn("replacing silent connections to a peer; a firewall may have dropped them",
		"peer", nodeID, "class", string(c.peer.Class), "silence", time.Since(s.since).Round(time.Millisecond))
	t.closeIdle(nodeID, probed)
	t.closeWhere(errDead, func(other *conn) bool { return other.silentSince(nodeID, probed) })
}

// closeIdle closes the idle connections on which a node has sent nothing since a silence. Call it before the silent
// connection's requests fail. Their retries would otherwise try these connections one after another.
func (t *Transport) closeIdle(nodeID string, since time.Time) {
	t.closeWhere(errSilent, func(c *conn) bool { return c.silentSince(nodeID, since) && c.activity.retireIfIdle() })
}

// silentSince reports whether c is an outgoing connection to a node, on which nothing has arrived since a time.
func (c *conn) silentSince(nodeID string, since time.Time) bool {
	return !c.inbound && c.peer.NodeID == nodeID && c.activity.heard().Before(since)
}

// sleep waits for some time. It returns false if the connection ends first.
func (c *conn) sleep(d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-c.done:
		return false
	}
}
