package chaos

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/zeebo/blake3"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/check"
	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
)

// maxAhead is how far the time of an entry can be ahead of a voter's clock for the voter to cosign
// it.
const maxAhead = 30 * time.Second

// last appends the last event, and waits for a final checkpoint of the first size entries. It
// doesn't wait if the clocks of a quorum were wrong by so much that the voters would have to wait
// until their own clocks catch up.
func (r *run) last(ctx context.Context, admin *client.Client, size uint64) {
	e := r.load.event(0, 1<<30, r.load.rng(0))
	e.Source += "/end"
	var ack client.Ack
	if err := within(ctx, r.patience(healLimit), func(ctx context.Context) (err error) {
		ack, err = admin.Append(ctx, e)
		return err
	}); err != nil {
		r.trouble("append the last event: %v", err)
		return
	}
	if ahead := time.Until(time.Unix(0, ack.Time)); ahead > maxAhead && r.control != nil && r.control.Timeless() {
		r.leave(check.Recovery, "it did not wait for a checkpoint: the clocks of a quorum were wrong at the same time, so the chain's time is ahead by %v", ahead.Round(time.Second))
		return
	}
	if err := within(ctx, r.patience(watchLimit), func(ctx context.Context) error {
		_, err := admin.Checkpoint(ctx, size)
		return err
	}); err != nil {
		r.trouble("get a final checkpoint of the last events: %v", err)
	}
}

// leave records something that a checker can't check.
func (r *run) leave(checker, format string, args ...any) {
	r.unchecked[checker] = append(r.unchecked[checker], fmt.Sprintf(format, args...))
}

// final reads the first size entries of every node, byte for byte, and verifies each node's chain.
// A node that can't be read or has lost its chain is a finding: its replica has a problem.
func (r *run) final(ctx context.Context, admin *client.Client, size uint64) *history.Final {
	for _, other := range r.cfg.Others {
		r.leave(check.Replicas, "%s is a member of the cluster, but was not compared, since its address was not given", other)
	}
	f := &history.Final{Size: size, Members: r.names, Troubles: r.troubles, Unchecked: r.unchecked}
	if r.control != nil {
		r.control.mu.Lock()
		f.Overwritten = r.control.overwritten
		r.control.mu.Unlock()
	}
	var roots map[uint64]chain.Hash
	wanted := r.wantedRoots()
	wanted[size] = true
	for i, addr := range r.addrs {
		replica := history.Replica{Node: r.names[i]}
		if r.lab != nil && !r.lab.Running(r.names[i]) {
			replica.Problems = append(replica.Problems, "it is not running")
			f.Replicas = append(f.Replicas, replica)
			continue
		}
		var entries []history.Entry
		var found map[uint64]chain.Hash
		err := within(ctx, r.patience(readLimit), func(ctx context.Context) (err error) {
			entries, found, err = r.replica(ctx, admin, addr, size, &replica, wanted)
			return err
		})
		if err != nil {
			replica.Problems = append(replica.Problems, err.Error())
		} else if f.Entries == nil {
			f.Entries = entries
			roots = found
		}
		r.verify(ctx, addr, &replica)
		f.Replicas = append(f.Replicas, replica)
	}
	r.dismiss(ctx, f)
	r.purged(ctx, admin, f)
	// Sort complete replicas first, since the others are compared with the first one.
	slices.SortStableFunc(f.Replicas, func(a, b history.Replica) int { return cmp.Compare(b.Size, a.Size) })
	f.RootAt = func(n uint64) (chain.Hash, error) {
		root, ok := roots[n]
		if !ok {
			return chain.Hash{}, fmt.Errorf("the root of the first %d entries was not recorded", n)
		}
		return root, nil
	}
	return f
}

// dismiss drops nodes that are no longer members. A removal that was requested during the faults
// may have been carried out just now, after a checkpoint confirmed the remaining voters. The
// cluster's configuration decides.
func (r *run) dismiss(ctx context.Context, f *history.Final) {
	if r.control == nil || r.control.settle(ctx) != nil {
		return
	}
	members, _ := r.control.Members()
	gone := func(name string) bool { return !slices.Contains(members, name) }
	f.Replicas = slices.DeleteFunc(f.Replicas, func(h history.Replica) bool { return gone(h.Node) })
	f.Members = slices.DeleteFunc(slices.Clone(f.Members), gone)
}

// purged waits until redacted payloads are gone from the disks of all replicas.
func (r *run) purged(ctx context.Context, admin *client.Client, f *history.Final) {
	newest := uint64(0)
	for i := range f.Entries {
		if f.Entries[i].Act() == history.Redact {
			newest = f.Entries[i].Sequence
		}
	}
	if r.lab == nil || newest == 0 || len(r.troubles) > 0 { // a node that is away deletes them when it is back
		return
	}
	ctx, cancel := context.WithTimeout(ctx, watchLimit)
	defer cancel()
	var members []client.Purge
	err := until(ctx, func() (bool, error) {
		found, err := admin.Purged(ctx, newest)
		if err != nil {
			return false, err
		}
		members = found
		return !slices.ContainsFunc(members, func(m client.Purge) bool { return m.Gone.IsZero() }), nil
	})
	if err == nil {
		return
	}
	for i := range f.Replicas {
		p := &f.Replicas[i]
		if !slices.ContainsFunc(members, func(m client.Purge) bool { return m.Name == p.Node && !m.Gone.IsZero() }) {
			p.Problems = append(p.Problems, fmt.Sprintf("redacted payloads are still on its disk: %v", err))
		}
	}
}

// wantedRoots returns the sizes for which clients received a root.
func (r *run) wantedRoots() map[uint64]bool {
	wanted := make(map[uint64]bool)
	for _, op := range r.rec.Peek() {
		if (op.Kind == history.Head || op.Kind == history.Checkpoint) && !op.Root.IsZero() {
			wanted[op.Size] = true
		}
	}
	return wanted
}

// replica reads the first size entries of a node, and the roots at the wanted sizes.
func (r *run) replica(ctx context.Context, admin *client.Client, addr string, size uint64, out *history.Replica, wanted map[uint64]bool) ([]history.Entry, map[uint64]chain.Hash, error) {
	reader, err := admin.On(addr)
	if err != nil {
		return nil, nil, err
	}
	roots := make(map[uint64]chain.Hash)
	reader = reader.At(client.Session) // the node must have the last acknowledged event
	if len(r.troubles) > 0 {
		reader = reader.At(client.Stale) // whatever the node has
	}
	var entries []history.Entry
	digest := blake3.New()
	tree := new(chain.Tree)
	put := func(b []byte) {
		_, _ = digest.Write(binary.BigEndian.AppendUint64(nil, uint64(len(b)))) // never fails
		_, _ = digest.Write(b)
	}
	for e, err := range reader.List(ctx, client.ListQuery{To: size, AllWorkspaces: true}) {
		if err != nil {
			return nil, nil, err
		}
		if e.Sequence != uint64(len(entries)) {
			return nil, nil, fmt.Errorf("it returned entry %d instead of entry %d", e.Sequence, len(entries))
		}
		put(e.Record.Header)
		put(e.Record.Envelope)
		put(e.Record.Beside)
		tree.Append(e.Record.Header, func(int, uint64, []byte) {})
		if n := tree.Size(); wanted[n] {
			roots[n] = tree.Root()
		}
		var payload []byte
		if e.Envelope != nil {
			payload = e.Envelope.Payload
		}
		entries = append(entries, history.EntryOf(&e.Record, &e.Header, e.Hash, payload))
	}
	if uint64(len(entries)) != size {
		return nil, nil, fmt.Errorf("it has %d entries, want %d", len(entries), size)
	}
	out.Size = size
	out.Root = tree.Root()
	if size > 0 {
		out.Hash = entries[size-1].Hash
	}
	digest.Sum(out.Digest[:0])
	return entries, roots, nil
}

// verify runs `exonode verify` on a node's chain, including the verdicts.
func (r *run) verify(ctx context.Context, addr string, out *history.Replica) {
	var problems []string
	out.Verdicts, problems = r.runVerify(ctx, append([]string{"--addr", addr}, r.cfg.VerifyArgs...)...)
	out.Problems = append(out.Problems, problems...)
}

// inspect stops the nodes that were damaged, and verifies their files. A running node would answer
// from a peer's copy.
func (r *run) inspect(ctx context.Context, f *history.Final) {
	for i := range f.Replicas {
		p := &f.Replicas[i]
		if _, damaged := r.wounds[p.Node]; !damaged {
			continue
		}
		if err := within(ctx, watchLimit, func(ctx context.Context) error { return r.lab.Stop(ctx, p.Node) }); err != nil {
			p.Damage = append(p.Damage, err.Error())
		}
		_, problems := r.runVerify(ctx, "--data-dir", r.lab.DataDir(p.Node))
		p.Inspected = true
		p.Damage = append(p.Damage, problems...)
	}
}

// panics describes the nodes that have panicked. The lab restarts such a node, so no other check would notice.
// A damaged node is excused, since its stores may panic on what they read.
func (r *run) panics() (findings []string) {
	if r.lab == nil {
		return nil
	}
	for _, n := range r.lab.Nodes() {
		_, damaged := r.wounds[n.Name]
		if line := r.lab.Panic(n.Name); line != "" && !damaged {
			findings = append(findings, fmt.Sprintf("%s has crashed with %q; see %s", n.Name, line, r.lab.LogFile(n.Name)))
		}
	}
	return findings
}

// runVerify runs `exonode verify`. It returns the number of verdicts that it evaluated, and its findings.
func (r *run) runVerify(ctx context.Context, source ...string) (verdicts uint64, problems []string) {
	args := append([]string{"verify", "--timeout", r.patience(readLimit).String(), "-o", "json"}, source...)
	cmd := exec.CommandContext(ctx, r.cfg.Binary, args...)
	if r.lab != nil {
		cmd.Env = lab.Environment()
	}
	text, err := cmd.Output()
	var found struct {
		OK       bool   `json:"ok"`
		Verdicts uint64 `json:"verdicts_replayed"`
	}
	if jerr := json.Unmarshal(text, &found); jerr != nil || err != nil || !found.OK {
		problem := strings.TrimSpace(string(text))
		var exit *exec.ExitError
		if errors.As(err, &exit) {
			problem += " " + strings.TrimSpace(string(exit.Stderr))
		}
		problems = []string{fmt.Sprintf("exonode verify: %v: %s", err, problem)}
	}
	return found.Verdicts, problems
}
