package checkpoints

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/files/atomicfile"
	"github.com/exonode/exonode/node/checkpoints/signing"
)

// logKeyPath returns the file of a log key. The chain says which key is in use. Each key has
// its own file, so that none overwrites another.
func logKeyPath(dir string, public []byte) string {
	return filepath.Join(dir, "log-"+hex.EncodeToString(public[:16])+".key")
}

// ReadLogKey reads the log key with the given public half from a directory. The error wraps
// fs.ErrNotExist if the node does not have it, or the file contains another key.
func ReadLogKey(dir string, fsys atomicfile.FS, public []byte) (ed25519.PrivateKey, error) {
	path := logKeyPath(dir, public)
	key, err := signing.ReadEd25519Key(path, fsys)
	if err == nil && !bytes.Equal(key.Public().(ed25519.PublicKey), public) {
		return nil, fmt.Errorf("%s contains another key: %w", path, fs.ErrNotExist)
	}
	return key, err
}

// KeepLogKey saves the log's current or next key. The key is on disk when it returns.
func KeepLogKey(dir string, fsys atomicfile.FS, key ed25519.PrivateKey) error {
	return signing.KeepEd25519Key(logKeyPath(dir, key.Public().(ed25519.PublicKey)), fsys, key)
}

// BeginLog generates the key of a new log, and returns its public half. The key is on disk before
// it is used, since a chain whose key is lost can't sign checkpoints.
func (s *Service) BeginLog() ([ed25519.PublicKeySize]byte, error) {
	key := signing.NewKey()
	return [ed25519.PublicKeySize]byte(key.Public().(ed25519.PublicKey)), s.keepKey(key)
}

// prepare makes sure that this node can sign: it publishes the node's own keys before the node
// becomes a voter, and fetches the log's key afterwards. The chain accepts no keys of a node
// that is being removed.
func (s *Service) prepare(ctx context.Context) {
	view := s.cfg.View()
	id := s.cfg.Identity.NodeID()
	if view.Genesis() == nil || !slices.ContainsFunc(view.Configuration().Servers, func(v fsm.Server) bool { return fsm.NodeID(v.ID) == id }) {
		return
	}
	if s.cfg.Voter(id) && s.key(view) == nil {
		s.fetchKey(ctx, view)
	}
	if err := s.retire(view); err != nil {
		s.cfg.Log.Error("failed to delete this node's previous cosigning keys", "error", err)
	}
	own := s.own.Load()
	if view.Removed(id) || own.recordedIn(view) {
		return
	}
	if !s.cfg.Voter(id) && !s.replayer.follows(ctx, view.Head().Size) {
		return // a new voter must sign at once, so its promotion waits for its keys
	}
	if s.written.announcedKeys == own && time.Since(s.written.announcedAt) < announceEvery {
		return
	}
	s.written.announcedKeys = own
	s.written.announcedAt = time.Now()
	s.written.announced++
	if err := s.announce(own); err != nil {
		s.cfg.Log.Error("failed to publish this node's cosigning keys", "error", err)
	}
}

// key returns the log's current key, or nil if this node does not have it.
func (s *Service) key(view *fsm.View) ed25519.PrivateKey {
	public := view.Genesis().LogKey
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.logKey != nil && bytes.Equal(s.logKey.Public().(ed25519.PublicKey), public[:]) {
		return s.logKey
	}
	key, err := ReadLogKey(s.cfg.Keys, s.cfg.FS, public[:])
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			s.cfg.Log.Error("failed to read the log's signing key", "error", err)
		}
		return nil
	}
	s.logKey = key
	return key
}

// HasLogKey reports whether this node has the log's current key.
func (s *Service) HasLogKey() bool {
	view := s.cfg.View()
	return view.Genesis() != nil && s.key(view) != nil
}

// fetchKey asks the members for the log's key, the leader first.
func (s *Service) fetchKey(ctx context.Context, view *fsm.View) {
	for _, id := range append([]string{s.cfg.Leader()}, s.cfg.Members()...) {
		if id == "" || id == s.cfg.Identity.NodeID() {
			continue
		}
		seed, err := s.call(ctx, id, MethodKey, nil)
		if err == nil && len(seed) != ed25519.SeedSize {
			err = fmt.Errorf("the key seed has %d bytes", len(seed))
		}
		if err != nil {
			s.cfg.Log.Debug("failed to fetch the log's signing key", "member", id, "error", err)
			continue
		}
		key := ed25519.NewKeyFromSeed(seed)
		if !bytes.Equal(key.Public().(ed25519.PublicKey), view.Genesis().LogKey[:]) {
			// That is normal while either node catches up with a rotation.
			s.cfg.Log.Info("ignored a member's signing key, since this node's chain names another", "member", id)
			continue
		}
		if err := s.keepKey(key); err != nil {
			s.cfg.Log.Error("failed to save the log's signing key", "error", err)
		}
		return
	}
}

func (s *Service) keepKey(key ed25519.PrivateKey) error { return KeepLogKey(s.cfg.Keys, s.cfg.FS, key) }

func (s *Service) serveKey(from string) ([]byte, error) {
	view := s.cfg.View()
	if view.Genesis() == nil || !s.cfg.Voter(from) {
		return nil, errors.New("only voters get the log's signing key")
	}
	key := s.key(view)
	if key == nil {
		return nil, errors.New("this node does not have the log's signing key")
	}
	return key.Seed(), nil
}

func (s *Service) announce(own *ownKeys) error {
	keys := signing.PublicKeys(own.current)
	id := own.identity
	payload := catalog.ClusterPeerKeys{
		NodeID: id.NodeID(), CosignKey: own.current.vkey(0), MLDSAKey: own.current.vkey(1),
		TLSKey: hex.EncodeToString(id.PublicKey()), TLSProof: hex.EncodeToString(id.Sign(checkpoint.Possession(s.cfg.Chain, id.NodeID(), keys...))),
	}
	if id.Keys().Rotations() > 0 {
		payload.TLSSuccession = hex.EncodeToString(id.Keys().Bytes())
	}
	for i, proof := range []*string{&payload.CosignProof, &payload.MLDSAProof}[:len(keys)] {
		b, err := own.current[i].ProvePossession(s.cfg.Chain, id.NodeID(), keys...)
		if err != nil {
			return err
		}
		*proof = hex.EncodeToString(b)
	}
	return s.cfg.Write(catalog.KindClusterPeerKeys, fmt.Sprintf("keys/%d", s.written.announced), id.NodeID(), payload)
}
