package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/files/atomicfile"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/cluster/rotation"
	"github.com/exonode/exonode/node/datadir"
	"github.com/exonode/exonode/transport"
)

const (
	// methodSecret exchanges rotation.State. Members prove their keys for it, not the secret, so it also
	// reaches those that missed a rotation.
	methodSecret = "secret"
	// exchangeFor limits how long a member may take to store a rotation.
	exchangeFor = 5 * time.Second
)

// secretKeeper owns the cluster secret in force. A rotation counts once a quorum of the voters has stored it, and
// a node asks a quorum before it trusts a stranger. See docs/decisions/0012-secret.md.
type secretKeeper struct {
	net      *network
	exchange memberCall[rotation.State, rotation.State]
	// doubt signals that a peer has another secret.
	doubt chan struct{}

	mu      sync.Mutex // guards the fields below, and the file
	state   rotation.State
	inForce transport.Secret
	// lost is set if this node has lost its state, and no quorum has answered since.
	lost bool
}

// readSecret returns the directory's state of rotations, and the secret in force with a cluster file's. lost
// reports whether the state was lost to damage.
func readSecret(d *datadir.Dir, file transport.Secret, fsys atomicfile.FS) (state rotation.State, inForce transport.Secret, lost bool, err error) {
	if _, err := judgeSecret(d, file); err != nil {
		return state, inForce, false, err
	}
	b, err := fsys.ReadFile(d.Path(datadir.SecretFile))
	if errors.Is(err, fs.ErrNotExist) || string(b) == datadir.LostSecret {
		return state, file, err == nil, nil
	}
	if err != nil {
		return state, inForce, false, datadir.AccessError(d.DataDir, err)
	}
	if json.Unmarshal(b, &state) == nil {
		if _, err := transport.ParseSecret(state.Secret); err == nil {
			inForce, err = state.InForce(file)
			return state, inForce, false, err
		}
	}
	return state, inForce, false, fmt.Errorf("%w: %s is damaged: delete it, and start the node with the newest cluster file", datadir.ErrDataMissing, d.Path(datadir.SecretFile))
}

func openSecret(n *network) (k *secretKeeper, err error) {
	k = &secretKeeper{net: n, doubt: make(chan struct{}, 1)}
	if err := n.adoptSecret(); err != nil {
		return nil, err
	}
	if k.state, k.inForce, k.lost, err = readSecret(n.store.dir, n.cfg.Cluster.Secret, n.store.dir.Files()); err != nil {
		return nil, err
	}
	if !k.inForce.Equal(n.cfg.Cluster.Secret) {
		n.log.Warn("the cluster file has a retired secret; using the current one from the data directory", "hint", replaceClusterFile)
	}
	return k, k.record(k.state)
}

// record puts the fingerprints of a state into the chain, and so into backups. A node does so at every start,
// too: an earlier release may have rotated the secret, or a crash may have followed the rotation.
func (k *secretKeeper) record(s rotation.State) error {
	if s.Secret == "" {
		return nil
	}
	resource, reason, err := s.Record()
	if err != nil {
		return err
	}
	return k.net.journal.Record(fmt.Sprintf("secret/%s/%d", resource, len(s.Retired)), "", catalog.AuthDecision{
		Principal: fsm.NodePrincipal(k.net.id), Method: rotation.MethodRecord, Resource: resource, Allowed: true, Reason: reason,
	})
}

// awaitRecord waits until the node's own events are in the chain, so that the next backup has them.
func (k *secretKeeper) awaitRecord(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, exchangeFor)
	defer cancel()
	for k.net.store.dir.Outbox.Len() > 0 {
		if !wait.For(ctx, 5*time.Millisecond) {
			return // the outbox delivers them later
		}
	}
}

// current returns the secret in force.
func (k *secretKeeper) current() transport.Secret {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.inForce
}

// known returns the state of rotations.
func (k *secretKeeper) known() rotation.State {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.state
}

const replaceClusterFile = "replace the cluster file with the one that `exonode cluster rotate-secret` or `exonode restore` wrote"

// update changes the state, and returns the result. It stores the state before the node uses or reports it.
func (k *secretKeeper) update(change func(rotation.State) (rotation.State, error)) (rotation.State, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	next, err := change(k.state)
	if err != nil || reflect.DeepEqual(next, k.state) {
		return k.state, err
	}
	inForce, err := next.InForce(k.net.cfg.Cluster.Secret)
	if err != nil {
		return k.state, err
	}
	b, err := json.Marshal(next)
	if err == nil {
		err = k.net.store.dir.Replace(datadir.SecretFile, b)
	}
	if err != nil {
		return k.state, fmt.Errorf("store the cluster's secret: %w", err)
	}
	k.state = next
	if inForce.Equal(k.inForce) {
		return next, nil
	}
	k.inForce = inForce
	k.net.trans.SetSecret(inForce)
	k.net.log.Warn("the cluster's secret was rotated", "generation", next.Generation, "hint", replaceClusterFile)
	return next, k.net.gossip.SetKey(inForce.GossipKey())
}

// rotate stores a new secret on this node. From then on, the members get it from there.
func (k *secretKeeper) rotate(current, next transport.Secret) (rotation.State, error) {
	end := k.end()
	return k.update(func(s rotation.State) (rotation.State, error) {
		return s.Rotate(k.net.cfg.Cluster.Secret, current, next, end)
	})
}

// merge adds another member's state to this node's, and returns the result.
func (k *secretKeeper) merge(theirs rotation.State) (rotation.State, error) {
	return k.update(func(mine rotation.State) (rotation.State, error) { return rotation.Merge(mine, theirs) })
}

// answer serves methodSecret.
func (k *secretKeeper) answer(_ context.Context, theirs rotation.State) (rotation.State, error) {
	mine, err := k.merge(theirs)
	if err == nil && mine.Secret != theirs.Secret && !k.mayShare(mine) {
		return rotation.State{}, errors.New("the node has a newer secret, but must catch up before it passes it on")
	}
	return mine, err
}

// mayShare reports whether this node knows of all removals and rotations of keys that preceded a state.
func (k *secretKeeper) mayShare(s rotation.State) bool {
	if k.end().Before(s.After) {
		return false
	}
	k.net.trans.Recheck() // the node may have applied them a moment ago
	return true
}

// end returns the end of this node's chain.
func (k *secretKeeper) end() rotation.Position {
	v := k.net.store.view()
	return rotation.Position{Epoch: v.Epoch(), Size: v.Head().Size}
}

// sync exchanges states with the other members. It returns those that didn't respond, and whether the rest includes
// a quorum of the voters. If hurry is set, it waits only for that quorum.
func (k *secretKeeper) sync(ctx context.Context, hurry bool) (missing []string, quorum bool) {
	ctx, cancel := context.WithTimeout(ctx, exchangeFor)
	defer cancel()
	k.mu.Lock()
	mine := k.state
	lost := k.lost
	k.mu.Unlock()
	if mine.Secret != "" && !k.mayShare(mine) {
		mine = rotation.State{}
	}
	voters, votes := k.net.members.OtherVoters()
	needed := len(voters)/2 + 1 // among the other voters
	if votes {
		needed = (len(voters) + 1) / 2
	}
	if lost && len(voters) > 0 {
		// A rotation may have counted this node, so one more of the others must answer in its place.
		needed = min(needed+1, len(voters))
	}
	if hurry && needed == 0 {
		return nil, true
	}
	var mu sync.Mutex // guards missing and needed
	var wg sync.WaitGroup
	for _, id := range k.net.members.Others() {
		wg.Go(func() {
			theirs, err := k.exchange(ctx, id, mine)
			if err == nil {
				_, err = k.merge(theirs)
			}
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				missing = append(missing, id)
			} else if slices.Contains(voters, id) {
				needed--
			}
			if hurry && needed <= 0 {
				cancel()
			}
		})
	}
	wg.Wait()
	if lost && needed <= 0 {
		k.mu.Lock()
		k.lost = false
		k.mu.Unlock()
	}
	slices.Sort(missing)
	return missing, needed <= 0
}

// run learns of missed rotations: at the start, and whenever a peer has another secret.
func (k *secretKeeper) run(ctx context.Context) error {
	for {
		_, quorum := k.sync(ctx, false)
		if !wait.For(ctx, time.Second) || quorum && !wait.On(ctx, k.doubt) {
			return nil
		}
	}
}

// noticed takes the outcome of a connection. If the secrets differed, one of the two nodes may have missed a rotation.
func (k *secretKeeper) noticed(err error) {
	if errors.Is(err, transport.ErrWrongSecret) {
		wait.Wake(k.doubt, struct{}{})
	}
}

// guard protects a method for strangers, who have only proven the secret that this node knows. It may have
// missed a rotation, so it asks a quorum first.
func (k *secretKeeper) guard(h transport.Handler) transport.Handler {
	return func(ctx context.Context, from transport.Peer, request []byte) ([]byte, error) {
		if _, member := k.net.members.Member(from.NodeID); !member {
			if _, quorum := k.sync(ctx, true); !quorum {
				return nil, &transport.RemoteError{Code: "unavailable", Message: "the node can't reach a quorum of the voters"}
			}
			if err := k.net.trans.Allowed(from); err != nil {
				return nil, &transport.RemoteError{Code: transport.CodeRefused, Message: err.Error()}
			}
		}
		return h(ctx, from, request)
	}
}
