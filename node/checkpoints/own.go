package checkpoints

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/node/checkpoints/signing"
	"github.com/exonode/exonode/transport"
)

// ownKeys are this node's keys. They are immutable. Each identity key has its own cosigning keys, so
// the identity's file is the only commit point of a rotation. See docs/decisions/0013-node-keys.md.
type ownKeys struct {
	identity *transport.Identity
	// current are the identity's cosigning keys. previous are those from before the last rotation, until
	// they have confirmed the current ones: without them, the previous voters might have no quorum.
	current, previous signers
	cosigner          *signing.Cosigner // signs with both
}

// keyring holds this node's keys, and the record of what they have cosigned.
type keyring struct {
	atomic.Pointer[ownKeys]
	memory *signing.Memory
	// changing is held to replace the keys or their files.
	changing sync.Mutex
}

// signers are an Ed25519 key, and an ML-DSA key if the node uses one.
type signers []*checkpoint.Signer

// vkey returns the i-th key in its text form, or "".
func (s signers) vkey(i int) string {
	if i >= len(s) {
		return ""
	}
	k := s[i].Key()
	return k.String()
}

// keyFiles returns the files of the cosigning keys after a number of rotations, in the order in which
// to remove them. The ML-DSA key comes first, even if it is not in use. If the node crashes in between,
// the other key is still there, and the next start repeats the removal.
func (s *Service) keyFiles(rotations int) []string {
	suffix := ".key"
	if rotations != 0 {
		suffix = fmt.Sprintf("-%d.key", rotations)
	}
	return []string{filepath.Join(s.cfg.Keys, "ml-dsa"+suffix), filepath.Join(s.cfg.Keys, "cosign"+suffix)}
}

// openSigners reads the cosigning keys after a number of rotations, and creates missing ones.
func (s *Service) openSigners(rotations int) (signers, error) {
	name := fsm.CosignerName(s.cfg.Identity.NodeID())
	files := s.keyFiles(rotations)
	key, err := signing.Ed25519Key(files[1], s.cfg.FS)
	if err != nil {
		return nil, err
	}
	first, err := checkpoint.NewCosigner(name, key)
	if err != nil || !s.cfg.MLDSA {
		return signers{first}, err
	}
	seed, err := signing.MLDSASeed(files[0], s.cfg.FS)
	if err != nil {
		return nil, err
	}
	second, err := checkpoint.NewMLDSACosigner(name, seed)
	return signers{first, second}, err
}

// openKeys reads the cosigning keys of an identity, and creates missing ones.
func (s *Service) openKeys(id *transport.Identity) (_ *ownKeys, err error) {
	k := &ownKeys{identity: id}
	rotations := id.Keys().Rotations()
	if k.current, err = s.openSigners(rotations); err != nil {
		return nil, err
	}
	if rotations > 0 {
		if _, err = s.cfg.FS.ReadFile(s.keyFiles(rotations - 1)[1]); err == nil {
			k.previous, err = s.openSigners(rotations - 1)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	k.cosigner, err = signing.NewCosigner(s.own.memory, s.replayer.upto, s.cfg.Now, slices.Concat(k.current, k.previous)...)
	return k, err
}

// recordedIn reports whether a view has the current keys for this node.
func (k *ownKeys) recordedIn(v *fsm.View) bool {
	n, _ := v.Node(k.identity.NodeID())
	return n.Key().Equal(k.identity.PublicKey()) && n.CosignKey == k.current.vkey(0) && n.MLDSAKey == k.current.vkey(1)
}

// OwnKeys returns how often this node has rotated its keys, and whether it has finished doing so: the
// chain has the current keys, and the previous ones are deleted.
func (s *Service) OwnKeys() (rotations int, settled bool) {
	k := s.own.Load()
	return k.identity.Keys().Rotations(), k.previous == nil && k.recordedIn(s.cfg.View())
}

// RotateOwnKeys begins this node's n-th rotation of its identity and cosigning keys. It does nothing
// unless that is the next one, and the previous one has finished, so calls may be repeated. Run
// finishes the rotation, even after a restart.
//
// It also does nothing before the chain's first checkpoint. Until then, no voters would have to confirm the new keys, so a
// trust file with the old ones could never follow.
func (s *Service) RotateOwnKeys(n int) error {
	s.own.changing.Lock()
	defer s.own.changing.Unlock()
	rotations, settled := s.OwnKeys()
	isNext := settled && n == rotations+1
	if !isNext || len(s.cfg.View().Trusted()) == 0 {
		return nil
	}
	id, err := s.own.Load().identity.Next()
	if err != nil {
		return err
	}
	// An attempt that failed may have left unused keys behind, and they may have been copied since.
	if _, err := signing.GiveUp(s.cfg.FS, s.keyFiles(n)...); err != nil {
		return err
	}
	next, err := s.openKeys(id)
	if err != nil {
		return err
	}
	if err := s.cfg.Adopt(id); err != nil {
		return err
	}
	s.own.Store(next)
	s.cfg.Log.Info("rotated this node's keys", "rotations", n)
	s.Want() // makes Run announce them
	return nil
}

// retire deletes the previous cosigning keys once no checkpoint needs their signature.
func (s *Service) retire(v *fsm.View) error {
	s.own.changing.Lock()
	defer s.own.changing.Unlock()
	k := s.own.Load()
	needed := func(c fsm.Cosigner) bool { return slices.Contains(c.Keys, k.previous.vkey(0)) }
	if k.previous == nil || !k.recordedIn(v) || slices.ContainsFunc(v.Trusted(), needed) {
		return nil
	}
	if _, err := signing.GiveUp(s.cfg.FS, s.keyFiles(k.identity.Keys().Rotations()-1)...); err != nil {
		return err
	}
	next, err := s.openKeys(k.identity)
	if err == nil {
		s.own.Store(next)
	}
	return err
}
