package ledger

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/klauspost/compress/zstd"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/segments"
	"github.com/exonode/exonode/test/kit/level"
)

// closeSegment closes the newest segment, and compress does all the work that is due.
func (p *victim) closeSegment() { ok(p.t, p.write("close", p.files.CloseSegment)) }

func (p *victim) compress() error {
	return newCompressor(p.Store, Compression{Now: func() time.Time { return time.Unix(0, 0) }}).pass(p.t.Context())
}

// newCompressed returns a store with compressed segments that end inside a tile, and a plain one.
func newCompressed(t *testing.T, inject errorfs.InjectorFunc) *victim {
	p := newVictim(t, 600, inject)
	for _, n := range []int{1, 500, 100} {
		p.closeSegment()
		p.commit(p.b.NextN(n, 40))
	}
	ok(t, p.compress())
	return p
}

func (p *victim) entryFiles() map[string]string {
	names, err := p.disk.List("ledger/entries")
	ok(p.t, err)
	files := map[string]string{}
	for _, name := range names {
		files[name] = readAll(p.t, p.disk, "ledger/entries/"+name)
	}
	return files
}

// expand returns a file with the content of all zstd frames in it. It knows nothing else of the format.
func expand(t *testing.T, file string) string {
	decoder, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1))
	ok(t, err)
	defer decoder.Close()
	const magic = "\x28\xb5\x2f\xfd"
	out := bytes.NewBufferString(file)
	for i := strings.Index(file, magic); i >= 0; i = strings.Index(file, magic) {
		ok(t, decoder.Reset(strings.NewReader(file[i:])))
		_, _ = io.Copy(out, decoder) // other bytes follow the frame
		file = file[i+1:]
	}
	return out.String()
}

// hasRightEnvelopes checks that files have no envelope that is gone, and the others of a range.
func (p *victim) hasRightEnvelopes(files []string, kept span) {
	p.t.Helper()
	var all strings.Builder
	for _, file := range files {
		all.WriteString(expand(p.t, file))
	}
	for seq, was := range p.unredacted {
		// The builder's second envelopes repeat those of other entries, but for their salts.
		for _, pair := range [][2][]byte{{was.Envelope, p.want[seq].Envelope}, {was.Beside, p.want[seq].Beside}} {
			gone, sampled := pair[1] == nil, kept.contains(uint64(seq)) && seq%37 == 0
			if pair[0] != nil && (gone || sampled) && strings.Contains(all.String(), string(pair[0])) == gone {
				p.t.Fatalf("an envelope of entry %d is gone: %t, but the files disagree", seq, gone)
			}
		}
	}
}

func (p *victim) hasRightFiles() {
	p.t.Helper()
	p.hasRightEnvelopes(slices.Collect(maps.Values(p.entryFiles())), span{p.Usage().Archived.Entries, p.b.Head.Size})
}

// reopened returns the victim on another disk, with the entries that it has there.
func (p *victim) reopened(disk *vfs.MemFS, o Options) *victim {
	p.t.Helper()
	o.FS = disk
	s, err := Open("ledger", o)
	ok(p.t, err)
	p.t.Cleanup(func() { _ = s.Close() })
	size, b := s.Meta().Head.Size, *p.b
	b.Head = s.Meta().Head
	return &victim{Store: s, t: p.t, disk: disk, b: &b, want: slices.Clone(p.want[:size]), unredacted: slices.Clone(p.unredacted[:size])}
}

// expire lets the payloads of a family of kinds expire, below a sequence.
func (p *victim) expire(what string, size uint64) {
	x := p.erasures.Expiry().With(&chain.Sweep{Size: size, Rules: []chain.Cutoff{{What: what, Before: p.b.Head.Time}}})
	p.SetExpiry(x)
	for seq := range p.want {
		if r := &p.want[seq]; r.Beside == nil && x.CoversRecord(r) && !bytes.Contains(r.Header, []byte(escalateKind)) {
			r.Envelope = nil
		}
	}
}

func TestCompress(t *testing.T) {
	level.RaceNightly(t)
	p := newVictim(t, 600, nil)
	n := segments.Length // completes a tile of level 1
	if testing.Short() {
		n = 1000
	}
	p.commit(p.b.NextN(n, 40))
	p.closeSegment()
	p.commit(p.b.NextN(3, 300<<10)) // each fills a block
	p.closeSegment()
	p.commit(p.b.NextN(10, 40))
	before := p.Usage()
	ok(t, p.compress())
	after := p.Usage()
	if after.Plain.Entries != 10 || after.Compressed.Entries != before.Plain.Entries-10 || after.Compressed.Bytes > before.Plain.Bytes/4 {
		t.Errorf("usage went from %+v to %+v", before, after)
	}
	ok(t, p.Close())
	p = p.reopened(p.disk, small(nil))
	p.readsAll()
	ok(t, p.scrub())
	next := p.b.Head.Size
	for r, err := range p.Scan(chain.Filter{}, 0, next, true) {
		if next--; err != nil || !bytes.Equal(r.Header, p.want[next].Header) {
			t.Fatalf("in reverse, entry %d is %v, %v", next, r, err)
		}
	}
}

func TestCompressedErasure(t *testing.T) {
	p := newCompressed(t, nil)
	before := p.Usage().Compressed.Bytes
	for _, seq := range []uint64{10, 301, 700, 1150} { // 301 has a second envelope, and 1150 is plain
		p.redact(seq)
	}
	p.readsAll()
	if pending, obstacle := p.Erasing(); !pending || obstacle != nil {
		t.Errorf("before the rewrite, Erasing() = %t, %v", pending, obstacle)
	}
	// The rows survive a restart.
	ok(t, p.Close())
	p = p.reopened(p.disk, small(nil))
	p.commit(p.b.NextN(1, 40))
	p.readsAll()
	p.expire("agent.*", p.b.Head.Size-20)
	ok(t, p.compress())
	if pending, obstacle := p.Erasing(); pending || p.Unerased() != 0 {
		t.Errorf("after the rewrite, Erasing() = %t, %v", pending, obstacle)
	}
	p.readsAll()
	p.hasRightFiles()
	if after := p.Usage(); after.Plain.Entries != 0 || float64(after.Compressed.Bytes)/float64(after.Compressed.Entries) >= float64(before)/1108 {
		t.Errorf("compressed segments had %d bytes, and now %+v", before, after)
	}
}

// TestRedactionDuringScan redacts an entry whose block the scan has decoded in advance.
func TestRedactionDuringScan(t *testing.T) {
	for _, rewrite := range []bool{false, true} {
		p := newVictim(t, 1500, nil)
		p.closeSegment()
		ok(t, p.compress())
		for r, err := range p.Scan(chain.Filter{}, 0, 1500, false) {
			if want := p.want[r.Sequence]; err != nil || !bytes.Equal(r.Header, want.Header) || !bytes.Equal(r.Envelope, want.Envelope) {
				t.Fatalf("entry %d is %v, %v; want %v", r.Sequence, r, err, want)
			}
			if r.Sequence == 200 {
				p.redact(700)
				if rewrite {
					ok(t, p.compress())
				}
			}
		}
	}
}

// TestRedactionDuringDraft redacts an entry that the draft has copied already.
func TestRedactionDuringDraft(t *testing.T) {
	p := newVictim(t, 600, nil)
	p.closeSegment()
	ok(t, p.withDraft(segments.Range{To: p.b.Head.Size}, p.files.Source(), func(d *segments.Draft) error {
		p.redact(20)
		return p.replace(d)
	}))
	p.readsAll()
	ok(t, p.compress())
	p.hasRightFiles()
}

// TestCompressorKeepsNoPayload checks that the buffer for reads ends with its draft, since no erasure would reach it.
func TestCompressorKeepsNoPayload(t *testing.T) {
	p := newVictim(t, 600, nil)
	p.closeSegment()
	k := newCompressor(p.Store, Compression{})
	var envelopes []weak.Pointer[byte]
	compress := func(read segments.Source) error {
		return p.withDraft(segments.Range{To: p.b.Head.Size}, func(from, to uint64, yield func(uint64, *segments.Entry)) error {
			return read(from, to, func(seq uint64, e *segments.Entry) {
				if envelope := e[segments.Envelope]; envelope != nil {
					envelopes = append(envelopes, weak.Make(&envelope[0]))
				}
				yield(seq, e)
			})
		}, p.replace)
	}
	ok(t, compress(k.pacer.Source(t.Context())))
	runtime.GC() // a sync.Pool would survive this
	for i, envelope := range envelopes {
		if envelope.Value() != nil {
			t.Fatalf("envelope %d is still in memory", i)
		}
	}
	if len(envelopes) < 500 {
		t.Errorf("only %d envelopes were read", len(envelopes))
	}
	runtime.KeepAlive(k)
}

// TestCompressCrash crashes at every write while segments are compressed and rewritten.
func TestCompressCrash(t *testing.T) {
	crashes := &crasher{rng: rand.New(rand.NewPCG(1, 1))}
	p := newCompressed(t, crashes.inject)
	p.closeSegment()
	p.redact(700)
	p.redact(1150)
	ok(t, p.Flush())
	disks := crashes.during(p.disk, func() { ok(t, p.compress()) })
	if len(disks) < 6 {
		t.Fatalf("only %d crashes", len(disks))
	}
	for i, disk := range disks {
		if !inSample(i, 2) {
			continue
		}
		q := p.reopened(disk, small(nil))
		q.readsAll()
		q.commit(q.b.NextN(1, 40))
		ok(t, q.compress(), q.scrub())
		q.readsAll()
		q.hasRightFiles()
		for name := range q.entryFiles() {
			if strings.HasSuffix(name, ".tmp") {
				t.Errorf("%s is left", name)
			}
		}
		ok(t, q.Close())
	}
}

// crasher clones a disk at each write to the segments. It keeps the clones that differ in more than their drafts.
type crasher struct {
	mu    sync.Mutex
	rng   *rand.Rand
	disk  *vfs.MemFS
	disks []*vfs.MemFS
	// bucket, if not nil, is cloned too.
	bucket  *memoryBucket
	buckets []*memoryBucket
	seen    map[string]bool
}

func (c *crasher) inject(op errorfs.Op) error {
	if op.Kind.ReadOrWrite() == errorfs.OpIsWrite && strings.Contains(op.Path, entriesDir) {
		c.crash()
	}
	return nil
}

func (c *crasher) crash() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.disk == nil {
		return
	}
	for _, percent := range []int{0, 100, 50} {
		c.keep(c.disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: percent, RNG: c.rng}))
	}
}

func (c *crasher) keep(disk *vfs.MemFS) {
	state, b := map[string]int64{}, c.bucket
	names, _ := disk.List("ledger/entries")
	for _, name := range names {
		info, err := disk.Stat("ledger/entries/" + name)
		if strings.HasSuffix(name, ".tmp") {
			state["draft"] = 0
		} else if err == nil {
			state[name] = info.Size()
		}
	}
	if b != nil {
		b = b.clone()
		for name, versions := range b.objects {
			state[name] = int64(len(versions)<<32 + len(versions[0]))
		}
	}
	if key := fmt.Sprint(state); !c.seen[key] {
		c.seen[key], c.disks, c.buckets = true, append(c.disks, disk), append(c.buckets, b)
	}
}

func (c *crasher) during(disk *vfs.MemFS, work func()) []*vfs.MemFS {
	c.mu.Lock()
	c.disk, c.seen = disk, map[string]bool{}
	c.mu.Unlock()
	work()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.disk = nil
	return c.disks
}

// TestCompressedDamage damages each compressed file in several ways. A peer supplies what is lost.
func TestCompressedDamage(t *testing.T) {
	whole := newCompressed(t, nil)
	whole.expire("git.*", 1000)
	ok(t, whole.compress(), whole.Close())
	for name, content := range whole.entryFiles() {
		if !strings.Contains(name, "-") || testing.Short() && !strings.HasPrefix(name, "0000000000000000-") {
			continue
		}
		flip := func(at int) string { return content[:at] + string([]byte{content[at] ^ 4}) + content[at+1:] }
		for how, damaged := range map[string]string{
			"head": flip(1), "block": flip(20), "table": flip(len(content) - 10), "cut": content[:len(content)/2], "removed": "",
		} {
			if testing.Short() && how != "block" && how != "table" {
				continue
			}
			t.Run(name+"/"+how, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					disk := whole.disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(1, 1))})
					base := victim{t: t, b: whole.b, want: whole.want, unredacted: whole.unredacted}
					p := base.reopened(disk, small(nil))
					p.SetExpiry(whole.erasures.Expiry())
					ok(t, disk.Remove("ledger/entries/"+name))
					if how != "removed" {
						ok(t, replaceFile(disk, "ledger/entries", name, []byte(damaged)))
					}
					var peers []Peer
					if how != "table" { // a table follows from the entries
						peers = p.unreliable()
					}
					p.heal(true, peers...)
					ok(t, p.scrub())
					synctest.Wait()
					if len(p.repairs) != 1 || !strings.HasSuffix(p.repairs[0].damage.Path, name) {
						t.Errorf("repairs: %v", p.repairs)
					}
					p.SetHealer(Healer{})
					ok(t, p.scrub())
					p.readsAll()
					p.hasRightFiles()
					if n, _ := p.Unrepaired(); n != 0 {
						t.Errorf("%d entries are unrepaired", n)
					}
				})
			})
		}
	}
}

// TestCutCompressed drops staged entries that share a compressed segment with the chain.
func TestCutCompressed(t *testing.T) {
	p := newVictim(t, 600, nil)
	other := *p.b
	ok(t, p.Stage(other.NextN(500, 77)))
	p.closeSegment()
	staged := other.NextN(300, 77)
	ok(t, p.Stage(staged))
	p.closeSegment()
	ok(t, p.compress())
	if u := p.Usage(); u.Compressed.Entries != other.Head.Size {
		t.Fatalf("usage is %+v", u)
	}
	p.commit(p.b.NextN(900, 40))
	p.readsAll()
	ok(t, p.Close())
	p = p.reopened(p.disk, small(nil))
	p.readsAll()
	for name, content := range p.entryFiles() {
		if strings.Contains(expand(t, content), string(staged.Entries[0].Envelope)) {
			t.Errorf("%s has a dropped envelope", name)
		}
	}
}

// TestCompressInBackground closes a segment by its age, while the disk is full at first.
func TestCompressInBackground(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		p := newVictim(t, 100, func(op errorfs.Op) error {
			if op.Kind == errorfs.OpFileWrite && strings.Contains(op.Path, ".headers") && time.Since(began) < 2*time.Hour {
				return syscall.ENOSPC
			}
			return nil
		})
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		now := func() time.Time { return time.Unix(0, p.b.Head.Time).Add(time.Since(began)) }
		go func() { done <- p.Compress(ctx, Compression{Age: time.Hour, Now: now}) }()
		for _, want := range []struct {
			after      time.Duration
			full, done bool
		}{{59 * time.Minute, false, false}, {10 * time.Minute, true, false}, {time.Hour, false, true}} {
			<-time.After(want.after)
			synctest.Wait()
			if u := p.Usage(); strings.Contains(u.Problem, "no space") != want.full || (u.Plain.Entries == 0) != want.done {
				t.Errorf("after %v, usage is %+v", time.Since(began), u)
			}
		}
		cancel()
		ok(t, <-done)
		p.readsAll()
	})
}

// TestReadsDuringRewrites reads while segments are replaced. No read may see damage, or a redacted envelope.
func TestReadsDuringRewrites(t *testing.T) {
	p := newVictim(t, 600, nil)
	ctx, cancel := context.WithCancel(t.Context())
	var readers sync.WaitGroup
	for range 2 {
		readers.Go(func() {
			for ctx.Err() == nil {
				size, redacted := p.Meta().Head.Size, 0
				for r, err := range p.Scan(chain.Filter{}, 0, 600, false) {
					if err != nil {
						t.Error(err)
						return
					}
					if r.Envelope == nil {
						redacted++
					}
				}
				if want := 4 + int(size-607); redacted < want {
					t.Errorf("with %d entries, %d are redacted, want %d", size, redacted, want)
				}
			}
		})
	}
	p.closeSegment()
	rewrites := uint64(20)
	if testing.Short() {
		rewrites = 5
	}
	for seq := range rewrites {
		ok(t, p.compress())
		p.redact(400 + seq)
	}
	cancel()
	readers.Wait()
	if n, _ := p.Unrepaired(); n != 0 {
		t.Errorf("%d entries seem damaged", n)
	}
}

// TestAwaitRoom has a backlog of plain segments, as after an upgrade. Only a long catch-up waits for it.
func TestAwaitRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newVictim(t, 20, nil)
		p.compressing.Store(true)
		for range 3 {
			p.commit(p.b.NextN(1, 40))
			p.closeSegment()
		}
		for staged, want := range []time.Duration{0, 0, 0, time.Minute} {
			began := time.Now()
			p.AwaitRoom(t.Context())
			if time.Since(began) != want {
				t.Errorf("with %d staged segments, it waited for %v", staged, time.Since(began))
			}
			ok(t, p.Stage(p.b.NextN(1, 40)))
			p.closeSegment()
		}
	})
}
