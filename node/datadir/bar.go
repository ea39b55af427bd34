package datadir

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/exonode/exonode/internal/files/atomicfile"
	"github.com/exonode/exonode/internal/files/damage"
)

// This file remembers that a peer has seen more of the directory's node than the directory has. The node is then barred:
// it must not try again with peers that know less. It joins again if it may, and otherwise runs without Raft.

// Bar is the content of olderFile.
type Bar struct {
	// Peer is the name of the first accuser, on the first line.
	Peer string
	// Accusations follow, in the node's own format. Releases before 0.3.0 stored none.
	Accusations string
}

// Err says what the bar means.
func (b Bar) Err() error {
	return fmt.Errorf("%w: %s has seen more of it, so the machine went back to a snapshot, or a copy of it has run meanwhile", ErrOlderDisk, b.Peer)
}

// WriteBar stores a bar, or replaces it.
func (d *Dir) WriteBar(b Bar) error {
	text := strings.ReplaceAll(b.Peer, "\n", " ")
	if b.Accusations != "" {
		text += "\n" + b.Accusations
	}
	if err := d.Replace(olderFile, []byte(text)); err != nil {
		return err
	}
	if p := d.readPeers(); p.alone() { // that is out of date too
		return d.writePeers(lastPeers{NodeID: p.NodeID, Role: p.Role})
	}
	return nil
}

// ReadBar returns the stored bar. If the file can't be read, the bar has no details.
func (d *Dir) ReadBar() (b Bar, barred bool) {
	if !d.Has(olderFile) {
		return b, false
	}
	text, _ := os.ReadFile(d.Path(olderFile))
	b.Peer, b.Accusations, _ = strings.Cut(string(text), "\n")
	return b, true
}

// LiftBar removes the bar. The node may vote from its next start on.
func (d *Dir) LiftBar() error {
	if err := os.Remove(d.Path(olderFile)); err != nil {
		return AccessError(d.DataDir, err)
	}
	return atomicfile.SyncDir(d.Path(RaftDir))
}

// checkOlder finds a bar. It needs the same remedy as a damaged log.
func (d *Dir) checkOlder(e *findings) error {
	if b, barred := d.ReadBar(); barred {
		e.add(&damage.Error{Path: d.Path(RaftDir), Remedy: damage.Rejoin, Err: b.Err(), Intact: true})
	}
	return nil
}

// withoutBar returns the findings about damaged files.
func (e *findings) withoutBar() *findings {
	rest := *e
	rest.found = slices.DeleteFunc(slices.Clone(e.found), func(d *damage.Error) bool { return d.Intact })
	return &rest
}

// onlyBarred reports whether a bar is the only reason to join again.
func (e *findings) onlyBarred() bool {
	return e.needs(damage.Rejoin) && !e.withoutBar().needs(damage.Rejoin)
}

// RejoinRequest returns what a node that has started with a bar must tell the leader. It returns an error if this
// machine can't join again, whatever the leader says.
func (d *Dir) RejoinRequest() (Rejoin, error) {
	if why := d.obstacle(d.barred); why != "" {
		return Rejoin{}, errors.New(why)
	}
	return d.barred.request(), d.checkMovable()
}

// Restart returns the error that makes the process start again, for a reason other than damage.
func Restart(reason error) error { return restartError{reason} }

type restartError struct{ reason error }

func (r restartError) Error() string   { return r.reason.Error() }
func (r restartError) Unwrap() []error { return []error{ErrRestart, r.reason} }
