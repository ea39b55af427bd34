package bench

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
)

// maxSamples limits the number of events to read back.
const maxSamples = 2000

// acked records what the cluster acknowledged during a run.
type acked struct {
	source string

	// The mutex of the cell that is running guards these.
	count   uint64
	samples []receipt
}

func newAcked() *acked { return &acked{source: "urn:exonode:bench:" + ulid.Make().String()} }

// Check is the result of the checks after the cells.
type Check struct {
	// Acknowledged is the number of acknowledged events of this run, and InChain how many of them
	// are in the chain.
	Acknowledged uint64 `json:"acknowledged"`
	InChain      uint64 `json:"in_chain"`
	// ReadBack is the number of events that were looked up by id and compared.
	ReadBack int `json:"read_back"`
	// Heads is the number of nodes with the same head and root, for a chain of Size entries.
	Heads int    `json:"same_heads"`
	Size  uint64 `json:"chain_size"`
	// Verified describes the verification of one node's chain, or is "" if there was none.
	Verified string  `json:"verified,omitempty"`
	Seconds  float64 `json:"seconds"`
}

// LostError means that acknowledged events are missing from the cluster, or that its nodes
// disagree.
type LostError struct{ Problem string }

// Error implements error.
func (e *LostError) Error() string {
	return "the cluster lost or changed acknowledged events: " + e.Problem
}

func lost(format string, args ...any) error { return &LostError{fmt.Sprintf(format, args...)} }

// check compares the contents of the cluster with the acknowledgements.
func (b *bench) check(ctx context.Context, admin *client.Client) (*Check, error) {
	started := time.Now()
	c := &Check{Acknowledged: b.acked.count}
	head, err := b.sameHeads(ctx, admin, c)
	if err != nil {
		return c, err
	}
	if err := b.readBack(ctx, admin, c); err != nil {
		return c, err
	}
	if c.InChain, err = b.count(ctx, admin, head); err != nil {
		return c, err
	}
	if c.InChain != c.Acknowledged {
		return c, lost("%d events were acknowledged, but the chain contains %d", c.Acknowledged, c.InChain)
	}
	if b.lab != nil {
		if c.Verified, err = b.verify(ctx); err != nil {
			return c, err
		}
	}
	c.Seconds = time.Since(started).Seconds()
	return c, nil
}

// sameHeads waits until every node has caught up with the leader. Then it compares the hash of the
// leader's last entry, which covers all earlier ones, and the root if the node has no newer
// entries.
func (b *bench) sameHeads(ctx context.Context, admin *client.Client, c *Check) (client.Head, error) {
	want, err := admin.Head(ctx) // linearizable
	if err != nil {
		return want, fmt.Errorf("head: %w", err)
	}
	c.Size = want.Size
	for _, addr := range b.addrs {
		r, err := admin.On(addr)
		if err != nil {
			return want, err
		}
		r = r.At(client.Session) // the node must have everything that this client has seen
		last, err := r.Get(ctx, want.Size-1)
		if err != nil {
			return want, fmt.Errorf("entry %d of %s: %w", want.Size-1, addr, err)
		}
		head, err := r.Head(ctx)
		if err != nil {
			return want, fmt.Errorf("head of %s: %w", addr, err)
		}
		if last.Hash != want.Hash || head.Size == want.Size && head.Root != want.Root {
			return want, lost("%s and %s have a different entry %d or root", addr, b.addrs[0], want.Size-1)
		}
		c.Heads++
	}
	return want, nil
}

// readBack looks up sampled events by id, on all nodes in turn.
func (b *bench) readBack(ctx context.Context, admin *client.Client, c *Check) error {
	samples := b.acked.samples
	step := max(1, len(samples)/maxSamples)
	for i := 0; i < len(samples); i += step {
		s := samples[i]
		r, err := admin.On(b.addrs[c.ReadBack%len(b.addrs)])
		if err != nil {
			return err
		}
		found, err := r.At(client.Session).Lookup(ctx, s.key)
		if err != nil {
			return fmt.Errorf("look up %s: %w", s.key.ID, err)
		}
		if found.State != client.Sealed || found.Entry.Sequence != s.sequence || found.Entry.Hash != s.hash {
			return lost("event %s was acknowledged as entry %d, but is now %v", s.key.ID, s.sequence, found.State)
		}
		c.ReadBack++
	}
	return nil
}

// count counts the events of this run in the chain. In a cluster that this run started, these are
// all entries except the few in workspace system.
func (b *bench) count(ctx context.Context, admin *client.Client, head client.Head) (uint64, error) {
	q := client.ListQuery{To: head.Size, PageSize: 1000}
	if b.lab != nil {
		q.Workspace = "system"
	} else {
		q.Source = b.acked.source
		q.AllWorkspaces = true
	}
	n := uint64(0)
	for _, err := range admin.List(ctx, q) {
		if err != nil {
			return 0, fmt.Errorf("count entries: %w", err)
		}
		n++
	}
	if b.lab != nil {
		n = head.Size - n
	}
	return n, nil
}

// verify stops a node that isn't the leader, and verifies its data directory.
func (b *bench) verify(ctx context.Context) (string, error) {
	name := ""
	for _, p := range b.procs {
		if p.api != "" && (name == "" || p.api != b.addrs[0]) {
			name = p.name
		}
	}
	if err := b.lab.Stop(ctx, name); err != nil {
		return "", err
	}
	return verifyNode(ctx, b.cfg.Binary, name, b.lab.DataDir(name))
}

// verifyNode runs `exonode verify` on a stopped node's directory.
func verifyNode(ctx context.Context, binary, name, dir string) (string, error) {
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, binary, "verify", "--data-dir", dir, "--output", "json")
	cmd.Env = lab.Environment()
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	// Only status 1 is a finding. A command that was interrupted or killed says nothing about the chain.
	if ctx.Err() == nil && cmd.ProcessState.ExitCode() == 1 {
		return "", lost("verify the chain of %s: %v\n%s%s", name, err, out, stderr.Bytes())
	} else if err != nil {
		return "", fmt.Errorf("verify the chain of %s: %w", name, cmp.Or(ctx.Err(), err))
	}
	var v struct {
		Entries  uint64  `json:"entries"`
		Tiles    uint64  `json:"tiles_compared"`
		Verdicts uint64  `json:"verdicts_replayed"`
		Seconds  float64 `json:"seconds"`
	}
	if err := json.Unmarshal(out, &v); err != nil {
		return "", fmt.Errorf("read the output of verify for %s: %w", name, err)
	}
	if v.Entries == 0 {
		return "", lost("verify found no entries in the chain of %s", name)
	}
	return fmt.Sprintf("%s: %d entries and %d tiles, %d verdicts evaluated again, in %.1f s", name, v.Entries, v.Tiles, v.Verdicts, v.Seconds), nil
}
