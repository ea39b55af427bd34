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

// tlsConfig is the part of the TLS configuration that both ends share. expect
// is the node id that the peer must prove; "" takes any. The handshake stores the
// peer's keys in keys.
func (t *Transport) tlsConfig(expect string, keys *succession.Keys) *tls.Config {
	return &tls.Config{
		Certificates: []tls.Certificate{*t.cert.Load()},
		MinVersion:   tls.VersionTLS13,
		// Ids are pinned below; names, dates and issuers mean nothing.
		InsecureSkipVerify: true,
		ClientAuth:         tls.RequireAnyClientCert,
		// VerifyConnection, unlike VerifyPeerCertificate, also runs on a
		// resumed session; and there are none to resume.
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
	if !Class(cs.NegotiatedProtocol).valid() {
		return none, fmt.Errorf("%w: no class agreed", ErrProtocol)
	}
	if len(cs.PeerCertificates) == 0 {
		return none, fmt.Errorf("%w: no certificate", ErrProtocol)
	}
	return certifiedKeys(cs.PeerCertificates[0])
}

// secure runs the TLS handshake over raw and wraps the outcome: from here on
// both ends are known. Raw carries a deadline until the welcome has passed.
func (t *Transport) secure(ctx context.Context, raw net.Conn, inbound bool, class Class, expect string) (*conn, *session, error) {
	if err := raw.SetDeadline(time.Now().Add(t.cfg.Limits.Handshake)); err != nil {
		return nil, nil, err
	}
	var keys succession.Keys
	cfg := t.tlsConfig(expect, &keys)
	var tc *tls.Conn
	if inbound {
		cfg.NextProtos = []string{string(ClassRaft), string(ClassCall), string(ClassFetch), string(ClassJoin)}
		tc = tls.Server(raw, cfg)
	} else {
		cfg.NextProtos = []string{string(class)}
		tc = tls.Client(raw, cfg)
	}
	if err := tc.HandshakeContext(ctx); err != nil {
		return nil, nil, err
	}
	cs, nodeID := tc.ConnectionState(), keys.NodeID()
	exporter, err := cs.ExportKeyingMaterial(exporterLabel, nil, exporterSize)
	if err != nil {
		return nil, nil, err
	}
	class = Class(cs.NegotiatedProtocol)
	s := &session{exporter: exporter, class: class, dialer: t.NodeID(), acceptor: nodeID, genesis: t.cfg.Genesis}
	if inbound {
		s.dialer, s.acceptor = s.acceptor, s.dialer
	}
	wrapped := net.Conn(tc)
	if t.cfg.Conn != nil {
		wrapped = t.cfg.Conn(class, t.NodeID(), nodeID, tc)
	}
	peer := Peer{NodeID: nodeID, PublicKey: keys.Current(), Class: class, Addr: raw.RemoteAddr().String(), keys: keys, joinKey: t.joinKey.Load()}
	c := newConn(wrapped, raw, peer, inbound, &t.cfg.Limits, t.counters.class(class))
	// Beneath the wrapper's eyes the deadline still stands; it needs its
	// own, since it may hold back what passes it.
	_ = c.SetDeadline(time.Now().Add(t.cfg.Limits.Handshake))
	return c, s, nil
}

// introduce is the dialer's side of hello and welcome.
func (t *Transport) introduce(c *conn, s *session, target raft.ServerID) error {
	h := hello{rules: t.rules(), server: t.ServerID(), target: target}
	if s.class.proven() {
		h.target = "" // nodes find each other here before ids are settled
		h.tag, h.proof = s.tag(), s.proof(*c.peer.joinKey, roleDialer)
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
	proven := !s.class.proven() || hmac.Equal(w.proof, s.proof(*c.peer.joinKey, roleAcceptor))
	switch {
	case !proven && (err == nil || errors.Is(err, ErrRemoved)):
		// It took our proof and has none: it does not have the secret. That
		// we were removed, which is for ever, only a member may say.
		return ErrWrongSecret
	case proven && errors.Is(err, ErrVersion):
		return cmp.Or(t.checkRules(s.class, w.rules), err)
	case err != nil:
		return err
	}
	return c.settle()
}

// receive is the acceptor's side: it reads the hello, registers the connection
// and answers. A refusal is answered too and then returned.
func (t *Transport) receive(c *conn, s *session) error {
	frame, err := readFrame(c.br, helloLimit)
	if err != nil {
		return err
	}
	if err := checkVersion(frame); err != nil {
		return errors.Join(err, t.welcome(c, welcome{status: statusBadHello}))
	}
	h, err := decodeHello(frame)
	if err != nil {
		return errors.Join(fmt.Errorf("%w: hello: %w", ErrProtocol, err), t.welcome(c, welcome{status: statusBadHello}))
	}
	w := welcome{status: statusOK}
	if err = t.admit(c, s, h); err != nil {
		w.status = statusOf(err)
	}
	known := err == nil || errors.Is(err, ErrVersion)
	if known {
		w.rules = t.rules()
	}
	if s.class.proven() && (known || errors.Is(err, ErrRemoved)) {
		w.proof = s.proof(*c.peer.joinKey, roleAcceptor) // to one that has proven it
	}
	if err != nil {
		_ = t.welcome(c, w) // the refusal is the error to report
		return err
	}
	if err := t.welcome(c, w); err != nil {
		return err
	}
	return c.settle()
}

func (t *Transport) welcome(c *conn, w welcome) error {
	_, err := c.Conn.Write(endFrame(w.append(beginFrame(nil)), 0))
	return err
}

// admit decides over a hello, and registers the connection where it is let in.
// The order matters: until a stranger has proven the secret it learns nothing
// about the cluster but its own standing.
func (t *Transport) admit(c *conn, s *session, h hello) error {
	if s.class.proven() {
		if !hmac.Equal(h.tag, s.tag()) {
			return ErrForeignCluster
		}
		if !hmac.Equal(h.proof, s.proof(*c.peer.joinKey, roleDialer)) {
			return ErrWrongSecret
		}
	} else {
		c.peer.ServerID = h.server
	}
	if err := t.allowed(c.peer); err != nil {
		return err
	}
	if err := t.checkRules(s.class, h.rules); err != nil {
		return err
	}
	if !s.class.proven() && h.target != t.ServerID() {
		return ErrWrongServer
	}
	if s.class == ClassRaft && t.attached() == nil {
		return ErrNotReady
	}
	return t.register(c)
}

// allowed says whether the peer of a connection may (still) use it. It is the
// one place that asks Members who is who.
func (t *Transport) allowed(p Peer) error {
	if t.retired(p) {
		return ErrRetiredKey
	}
	if p.Class.proven() {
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
