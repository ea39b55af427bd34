package sim

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/internal/faults"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/ledger/archive"
	"github.com/exonode/exonode/node/ledger/segments"
)

// outage is the kind of fault that makes the archive unavailable or full.
const outage = "archive"

// tiers returns how the nodes store their entries. With seeded faults, three of four seeds close a segment every few
// seconds, and two of those have an archive. These nodes evict nothing: TestMistakes covers that.
func (c *cluster) tiers() (t node.Tiers) {
	if c.cfg.Steps != nil || c.cfg.Seed%4 == 0 {
		return t
	}
	t.SegmentAge = max(2*time.Second, c.cfg.Length/20)
	if c.cfg.Seed%2 == 1 {
		t.Archive = filepath.Join(c.dir, "archive")
	}
	return t
}

// outages draws the archive's faults. Like damages, they leave the other faults of a seed as they are.
func (c *cluster) outages() (all []fault) {
	rng := rand.New(rand.NewPCG(c.cfg.Seed, 4))
	for at := time.Duration(0); c.wants(outage) && c.tiers().Archive != ""; {
		f := c.drawFault(rng, 6*c.cfg.Pace)
		f.kind = outage
		at += f.after
		if at > c.cfg.Length {
			break
		}
		all = append(all, f)
	}
	return all
}

// outage makes the archive down or full for all running nodes. A node that restarts reaches it again.
func (c *cluster) outage(f fault) {
	set := func(a faults.Archive) {
		for _, m := range c.all() {
			if l := m.running(); l != nil {
				l.change(func(p *faults.Plan) { p.Archive = a })
			}
		}
	}
	a := faults.Archive{Down: f.degree < 0.7, Full: true}
	c.tell(f, nil, "the archive is %s", map[bool]string{true: "down", false: "full"}[a.Down])
	set(a)
	time.Sleep(f.length)
	set(faults.Archive{})
}

// checkArchive waits until the archive has the first size entries as the chain has them now, without redacted payloads.
func (c *cluster) checkArchive(size uint64) {
	dir := c.tiers().Archive
	if dir == "" {
		return
	}
	for end := time.Now().Add(3*time.Minute + 2*c.tiers().SegmentAge); ; time.Sleep(time.Second) {
		err := c.compareArchive(dir, size)
		if err == nil {
			c.seen.add("archives compared")
			return
		} else if time.Now().After(end) {
			c.problem("minutes after everything was mended, the archive is not right: %v", err)
			return
		}
	}
}

func (c *cluster) compareArchive(dir string, size uint64) error {
	ctx := context.Background()
	var witness *life
	for _, m := range c.all() {
		if l := m.running(); l != nil {
			witness = l
		}
	}
	b, err := bucket.Open(dir)
	must(err)
	listing, err := archive.Bucket{Bucket: b, ChainID: c.file.Genesis.ChainID.String()}.Read(ctx)
	if err != nil {
		return err
	}
	for seq := uint64(0); seq < size; seq = listing.With(seq).To {
		if listing.With(seq) == nil {
			return fmt.Errorf("it lacks entry %d", seq)
		}
	}
	files := segments.OpenWith(vfs.NewMem(), "", objects(dir), nil)
	defer files.Close() // nothing was written
	for _, p := range listing.Packs {
		if p.Payloads.Name == "" {
			continue // an interrupted upload
		}
		var differs error
		err := files.Unchecked(segments.Copy{Name: p.Name}, p.Range, p.Range, func(have chain.Record) bool {
			want, err := witness.node.Record(ctx, have.Sequence)
			differs = err
			if err == nil && !(bytes.Equal(have.Header, want.Header) && bytes.Equal(have.Envelope, want.Envelope) && bytes.Equal(have.Beside, want.Beside)) {
				differs = fmt.Errorf("entry %d in %s differs from that of %s", have.Sequence, p.Name, witness.m.name)
			}
			return differs == nil
		})
		if err != nil || differs != nil {
			return cmp.Or(err, differs)
		}
	}
	return nil
}

// objects is a segments.Archive in a directory.
type objects string

func (dir objects) Size(name string) (int64, error) {
	b, err := os.ReadFile(filepath.Join(string(dir), name))
	return int64(len(b)), err
}

func (dir objects) ReadAt(name string, into []byte, at int64) error {
	b, err := os.ReadFile(filepath.Join(string(dir), name))
	if err == nil {
		_, err = io.ReadFull(io.NewSectionReader(bytes.NewReader(b), at, int64(len(into))), into)
	}
	return err
}
