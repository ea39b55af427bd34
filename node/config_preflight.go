package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/exonode/exonode/node/datadir"
	"github.com/exonode/exonode/transport"
)

// This file has what `exonode check` needs to know about a node that hasn't started.

// Check returns the error that New would return for an invalid configuration.
func (c Config) Check() error {
	c.setDefaults()
	return c.validate()
}

// DataState describes a data directory.
type DataState struct {
	// Used is set if a node has applied entries there, or a restore has prepared a founder. Applied is when a node
	// last applied one, by the file system's clock.
	Used    bool
	Applied time.Time
	// Secret is the secret in force: the cluster file's, or a newer one from the directory.
	Secret transport.Secret
	// Identity is the node's key. It is nil if the directory has none, or a node runs on it.
	Identity *transport.Identity
}

// CheckData returns an error if New would refuse the data directory. It opens no store, and so finds no
// damage within one. It changes nothing.
func (c Config) CheckData() (state DataState, err error) {
	state.Secret = c.Cluster.Secret
	d, err := datadir.Peek(c.DataDir, c.Cluster.Hash.String())
	if d == nil {
		return state, err
	}
	if info, err := os.Stat(d.Path(datadir.AppliedFile)); err == nil && info.Size() > 0 {
		state.Used = true
		state.Applied = info.ModTime()
	}
	_, secret, _, err := readSecret(d, c.Cluster.Secret, d.IntactFiles())
	if err != nil {
		return state, err
	}
	state.Secret = secret
	if err := checkAuthority(c.API.Issuer, d, d.IntactFiles(), c.Files.Time()); err != nil {
		return state, err
	}
	if restored, _ := judgeSecret(d, c.Cluster.Secret); restored != nil && restored.Founder { // readSecret had any error
		state.Used = true
	}
	if err := d.CheckUnlocked(); err != nil {
		return state, err
	}
	if err := d.CheckUsable(); err != nil {
		return state, err
	}
	if state.Identity, err = transport.LoadIdentity(d.Path(datadir.IdentityDir)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return state, datadir.AccessError(d.DataDir, err)
	}
	return state, c.checkBackend(d)
}

func (c Config) checkBackend(d *datadir.Dir) error {
	backend, err := d.RaftBackend()
	if want := c.Storage.LogBackend; want != "" && backend != "" && want != backend {
		return fmt.Errorf("%w: %s was created with --raft-log %s: omit the flag", ErrConfig, d.DataDir, backend)
	}
	return err
}

// methodAbout returns an About. It uses connections of the join class.
const methodAbout = "about"

// About is what a node tells anyone who has the cluster file.
type About struct {
	Name    string `json:"name"`
	Version string `json:"version"`
	// Rules is the rules version in force.
	Rules uint64 `json:"rules"`
	// Clock is the time on the node's clock.
	Clock time.Time `json:"clock"`
	// Member is set if the node has Raft's state. Founding is nil unless it is trying to form a cluster. Nodes of
	// version 0.5.0 send neither.
	Member   bool      `json:"member,omitempty"`
	Founding *Founding `json:"founding,omitempty"`

	// Sent and Received are when AskSeed sent its request and received the answer.
	Sent, Received time.Time `json:"-"`
}

func (n *network) about(context.Context, transport.Peer, []byte) ([]byte, error) {
	about := About{
		Name: n.cfg.Name, Version: n.cfg.Version, Rules: n.store.view().Rules(), Clock: n.faults.Now(),
		Member: clusterView{network: n}.HasState(), Founding: n.founding.state(),
	}
	if about.Founding != nil {
		about.Founding.Peers = n.candidates()
	}
	return json.Marshal(about)
}

// AskSeed is CheckSeed, and also returns the node's version and clock. If self is not nil, it proves that key, so
// the error may wrap membership.ErrRemoved or transport.ErrRetiredKey.
func AskSeed(ctx context.Context, cluster *ClusterFile, self *transport.Identity, seed string) (about About, err error) {
	err = visitSeed(cluster, self, seed, func(t *transport.Transport, addr string) error {
		about.Sent = time.Now()
		reply, _, err := callAt(ctx, t, addr, methodAbout, nil)
		about.Received = time.Now()
		if err != nil {
			return err
		}
		return json.Unmarshal(reply, &about)
	})
	return about, err
}
