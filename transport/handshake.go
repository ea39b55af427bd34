package transport

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/chain/succession"
)

// tlsConfig returns the part of the TLS configuration that both ends share. expect is the node ID
// that the peer must prove; "" accepts any. The handshake stores the peer's keys in keys.
func (t *Transport) tlsConfig(expect string, keys *succession.Keys) *tls.Config {
	return &tls.Config{
		Certificates: []tls.Certificate{*t.cert.Load()},
		MinVersion:   tls.VersionTLS13,
		// VerifyConnection pins node IDs, so names, dates and issuers don't matter.
		InsecureSkipVerify: true,
		ClientAuth:         tls.RequireAnyClientCert,
		// Sessions are never resumed. Even if one were, VerifyConnection would run, unlike VerifyPeerCertificate.
		SessionTicketsDisabled:      true,
		DynamicRecordSizingDisabled: true,
		VerifyConnection: func(cs tls.ConnectionState) (err error) {
			if *keys, err = peerKeys(cs); err != nil {
				return err
			}
			switch nodeID := keys.NodeID(); {
			case nodeID == t.NodeID():
				return ErrSelf
			case expect != "" && nodeID != expect:
				return fmt.Errorf("%w: %s, not %s", ErrWrongIdentity, nodeID, expect)
			}
			return nil
		},
	}
}

// peerKeys returns the keys in the peer's leaf certificate. The handshake proves
// possession of the last one.
func peerKeys(cs tls.ConnectionState) (none succession.Keys, err error) {
	if !classOf(cs.NegotiatedProtocol).valid() {
		return none, fmt.Errorf("%w: no class agreed", ErrProtocol)
	}
	if len(cs.PeerCertificates) == 0 {
		return none, fmt.Errorf("%w: no certificate", ErrProtocol)
	}
	return certifiedKeys(cs.PeerCertificates[0])
}

// handshakeTLS runs the TLS handshake over raw, and wraps the result. Afterwards, both ends know
// each other's ID. raw keeps a deadline until the welcome has been exchanged.
func (t *Transport) handshakeTLS(ctx context.Context, raw net.Conn, inbound bool, class Class, expect string) (*conn, *session, error) {
	if err := raw.SetDeadline(time.Now().Add(t.cfg.Limits.Handshake)); err != nil {
		return nil, nil, err
	}
	var keys succession.Keys
	cfg := t.tlsConfig(expect, &keys)
	audible := audibleConn{Conn: raw, activity: new(activity)}
	var tc *tls.Conn
	if inbound {
		cfg.NextProtos = protocols(ClassRaft, ClassCall, ClassFetch, ClassJoin)
		tc = tls.Server(audible, cfg)
	} else {
		cfg.NextProtos = protocols(class)
		tc = tls.Client(audible, cfg)
	}
	if err := tc.HandshakeContext(ctx); err != nil {
		return nil, nil, err
	}
	cs := tc.ConnectionState()
	nodeID := keys.NodeID()
	exporter, err := cs.ExportKeyingMaterial(exporterLabel, nil, exporterSize)
	if err != nil {
		return nil, nil, err
	}
	class = classOf(cs.NegotiatedProtocol)
	s := &session{exporter: exporter, class: class, dialer: t.NodeID(), acceptor: nodeID, genesis: t.cfg.Genesis}
	if inbound {
		s.dialer, s.acceptor = s.acceptor, s.dialer
	}
	wrapped := net.Conn(tc)
	if t.cfg.Conn != nil {
		wrapped = t.cfg.Conn(class, t.NodeID(), nodeID, tc)
	}
	peer := Peer{NodeID: nodeID, PublicKey: keys.Current(), Class: class, Addr: raw.RemoteAddr().String(), keys: keys, joinKey: t.joinKey.Load()}
	c := newConn(wrapped, audible, peer, inbound, &t.cfg.Limits, t.counters.class(class))
	// The deadline on raw still applies. The wrapper needs its own, since it may hold back data.
	_ = c.SetDeadline(time.Now().Add(t.cfg.Limits.Handshake))
	return c, s, nil
}

// sendHello is the dialer's side of the exchange: it sends the hello, and checks the welcome.
func (t *Transport) sendHello(c *conn, s *session, target raft.ServerID) error {
	h := hello{rules: t.rules(), server: t.ServerID(), target: target}
	if s.class.provesSecret() {
		h.target = "" // nodes use these classes before they know each other's server IDs
		h.tag = s.tag()
		h.proof = s.proof(*c.peer.joinKey, roleDialer)
	} else {
		c.peer.ServerID = target
	}
	if _, err := c.Conn.Write(endFrame(h.append(beginFrame(nil)), 0)); err != nil {
		return err
	}
	frame, err := readFrame(c.br, helloLimit)
	if err != nil {
		return err
	}
	if err := checkVersion(frame); err != nil {
		return err
	}
	w, err := decodeWelcome(frame)
	if err != nil {
		return fmt.Errorf("%w: welcome: %w", ErrProtocol, err)
	}
	err = w.status.err()
	proven := !s.class.provesSecret() || hmac.Equal(w.proof, s.proof(*c.peer.joinKey, roleAcceptor))
	switch {
	case !proven && (err == nil || errors.Is(err, ErrRemoved)):
		// The acceptor sent no valid proof, so it doesn't have the secret. Removal is permanent, so
		// only a member may report it.
		return ErrWrongSecret
	case proven && errors.Is(err, ErrVersion):
		return cmp.Or(t.checkRules(s.class, w.rules), err)
	case err != nil:
		return err
	}
	if err := t.checkRules(s.class, w.rules); err != nil { // the acceptor doesn't know this node's floor
		return err
	}
	return t.meet(c, h.rules, w.rules)
}

// answerHello is the acceptor's side of the exchange: it reads the hello, registers the connection,
// and sends the welcome. If it refuses the dialer, it sends the reason and then returns it.
func (t *Transport) answerHello(c *conn, s *session) error {
	frame, err := readFrame(c.br, helloLimit)
	if err != nil {
		return err
	}
	if err := checkVersion(frame); err != nil {
		return errors.Join(err, t.sendWelcome(c, welcome{status: statusBadHello}))
	}
	h, err := decodeHello(frame)
	if err != nil {
		return errors.Join(fmt.Errorf("%w: hello: %w", ErrProtocol, err), t.sendWelcome(c, welcome{status: statusBadHello}))
	}
	w := welcome{status: statusOK}
	if err = t.admit(c, s, h); err != nil {
		w.status = statusOf(err)
	}
	known := err == nil || errors.Is(err, ErrVersion)
	if known {
		w.rules = t.rules()
	}
	if s.class.provesSecret() && (known || errors.Is(err, ErrRemoved)) {
		w.proof = s.proof(*c.peer.joinKey, roleAcceptor) // only for a dialer that has proven the secret
	}
	if err != nil {
		_ = t.sendWelcome(c, w) // the refusal is the error to report
		return err
	}
	if err := t.sendWelcome(c, w); err != nil {
		return err
	}
	return t.meet(c, w.rules, h.rules)
}

func (t *Transport) sendWelcome(c *conn, w welcome) error {
	_, err := c.Conn.Write(endFrame(w.append(beginFrame(nil)), 0))
	return err
}

// admit checks a hello, and registers the connection if it is accepted. The order of the checks
// matters: until a stranger has proven the secret, it must learn nothing about the cluster except
// its own status.
func (t *Transport) admit(c *conn, s *session, h hello) error {
	if s.class.provesSecret() {
		if !hmac.Equal(h.tag, s.tag()) {
			return ErrForeignCluster
		}
		if !hmac.Equal(h.proof, s.proof(*c.peer.joinKey, roleDialer)) {
			return ErrWrongSecret
		}
	} else {
		c.peer.ServerID = h.server
	}
	if err := t.checkPeer(c.peer); err != nil {
		return err
	}
	if err := t.checkRules(s.class, h.rules); err != nil {
		return err
	}
	if !s.class.provesSecret() && h.target != t.ServerID() {
		return ErrWrongServer
	}
	if s.class == ClassRaft && t.attached() == nil {
		return ErrNotReady
	}
	return t.register(c)
}

// checkPeer returns an error if a peer may not use its connection, or may no longer use it. All
// checks of membership go through it.
func (t *Transport) checkPeer(p Peer) error {
	if t.retired(p) {
		return ErrRetiredKey
	}
	if p.Class.provesSecret() {
		if p.joinKey != nil && p.joinKey != t.joinKey.Load() {
			return ErrWrongSecret
		}
		if t.cfg.Members.Removed(p.NodeID) {
			return ErrRemoved
		}
		return nil
	}
	id, ok := t.cfg.Members.Member(p.NodeID)
	switch {
	case ok && id == p.ServerID:
		return nil
	case ok:
		return ErrWrongServer
	case t.cfg.Members.Removed(p.NodeID):
		return ErrRemoved
	default:
		return ErrNotMember
	}
}
