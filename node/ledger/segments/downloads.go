package segments

import (
	"bytes"
	"errors"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// planBytes and planRequests are the room that all plans share. Reads don't need any.
	planBytes    = 16 << 20
	planRequests = 256
	// One request has blocks that are at most maxGap apart. It grows up to maxRequest, which is about 10,000 typical entries.
	maxGap     = 32 << 10
	maxRequest = 1 << 20
	// abandonedAfter is how long a planned block keeps its room against other plans, unless a plan asks for it again.
	abandonedAfter = 2 * time.Second
)

// room is an amount of memory and of requests under way.
type room struct {
	bytes    int64
	requests int
}

// admits is the rule by which plans share their room: a plan may start a request while it holds less than is still
// free. So a single plan gets half of the room, n plans tend to 1/(n+1) each, and as much stays free for the next one.
func (free room) admits(held room, size int64) bool {
	return held.bytes < free.bytes && held.requests < free.requests && size <= free.bytes
}

// downloads has the blocks that plans have asked for. A block moves to the cache when it is first read, so that no scan
// can displace it before.
type downloads struct {
	cache *cache
	// running counts the requests of plans.
	running sync.WaitGroup

	// mu guards the fields below, and changes of the cache's downloads. It is never held while a file or an object is read.
	mu      sync.Mutex
	planned map[cacheKey]*download
	// listing has the lists that plans are downloading.
	listing map[cacheKey]bool
	// free is what neither the requests under way take, nor the planned blocks that have arrived.
	free   room
	closed bool
}

func newDownloads(c *cache) *downloads {
	return &downloads{
		cache:   c,
		planned: make(map[cacheKey]*download),
		listing: make(map[cacheKey]bool),
		free:    room{planBytes, planRequests},
	}
}

// download is a block as the archive has it. stored and err are valid once done is closed.
type download struct {
	objectBlock
	done   chan struct{}
	stored []byte
	err    error
	// merged is set if its request has other blocks too.
	merged bool
	// needed is that of its request.
	needed *atomic.Bool

	// These are guarded by downloads.mu. wanted is when the block arrived, or when a plan last asked for it.
	arrived bool
	wanted  time.Time
}

// request downloads some blocks of one object, and the gaps between them.
type request struct {
	object   *object
	from, to int64
	blocks   []*download
	done     chan struct{}
	// needed is set once a reader waits for one of the blocks. It has its own memory, so that no block pins the others.
	needed *atomic.Bool
}

func newRequest(b objectBlock) *request {
	r := &request{object: b.object, from: b.offset, to: b.end(), done: make(chan struct{}), needed: new(atomic.Bool)}
	r.blocks = []*download{{objectBlock: b, done: r.done, needed: r.needed}}
	return r
}

// extend adds a block at either end of the request, if it is close enough and fits.
func (r *request) extend(b objectBlock) bool {
	gap := max(b.offset-r.to, r.from-b.end())
	from := min(r.from, b.offset)
	to := max(r.to, b.end())
	near := b.object == r.object && gap >= 0 && gap <= maxGap
	if !near || to-from > maxRequest {
		return false
	}
	r.from = from
	r.to = to
	r.blocks = append(r.blocks, &download{objectBlock: b, done: r.done, needed: r.needed})
	return true
}

// memory is at least that of the request's blocks.
func (r *request) memory() int64 { return r.to - r.from + int64(len(r.blocks))*itemBytes }

// ReadAt implements io.ReaderAt for the request's object.
func (r *request) ReadAt(b []byte, at int64) (int, error) {
	archive, ok := r.object.files.archive.(readsAhead)
	if !ok {
		return objectReader{r.object, nil, r.to}.ReadAt(b, at)
	}
	if err := archive.ReadAhead(r.object.name, b, at, r.needed.Load); err != nil {
		return 0, err
	}
	return len(b), nil
}

// send runs the request, and gives each block its bytes or the error.
func (r *request) send() {
	b := make([]byte, r.to-r.from)
	err := readFull(r, b, r.from)
	for _, d := range r.blocks {
		d.err = err
		d.merged = len(r.blocks) > 1
		if err != nil {
			continue
		}
		d.stored = b[d.offset-r.from:][:d.size]
		if d.merged {
			d.stored = bytes.Clone(d.stored) // it must not pin the others
		}
	}
}

// read returns the bytes of a block. It joins a download of the block, or else sends its own request.
func (ds *downloads) read(b objectBlock) ([]byte, error) {
	d, own := ds.claim(b)
	d.needed.Store(true)
	if own != nil {
		own.send()
		ds.finish(own, room{})
	}
	<-d.done
	if d.merged && errors.Is(d.err, errMalformed) { // the object is too short, but perhaps only for another block
		alone := newRequest(b)
		alone.needed.Store(true)
		alone.send()
		d = alone.blocks[0]
	}
	return d.stored, d.err
}

// claim returns the download of a block, and puts it into the cache. If it is new, the caller must send the request.
func (ds *downloads) claim(b objectBlock) (d *download, own *request) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	if d, ok := ds.cache.get(b.key()).(*download); ok {
		return d, nil
	}
	d = ds.planned[b.key()]
	if d != nil {
		ds.unplan(d)
	} else {
		own = newRequest(b)
		d = own.blocks[0]
	}
	ds.cache.put(&cacheItem{b.key(), d, int(b.memory())})
	return d, own
}

// unplan removes a planned block. Callers hold mu.
func (ds *downloads) unplan(d *download) {
	delete(ds.planned, d.key())
	if d.arrived {
		ds.free.bytes += d.memory()
	}
}

// finish returns the room that a request has taken, and wakes its readers. It forgets blocks that have failed.
func (ds *downloads) finish(r *request, taken room) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	defer close(r.done)
	ds.free.bytes += taken.bytes
	ds.free.requests += taken.requests
	for _, d := range r.blocks {
		// The block may have been dropped, and its key may have a newer download.
		planned := ds.planned[d.key()] == d
		switch {
		case planned && d.err == nil:
			d.arrived = true
			d.wanted = time.Now()
			ds.free.bytes -= d.memory()
		case planned:
			ds.unplan(d)
		case d.err != nil && ds.cache.get(d.key()) == d:
			ds.cache.take(d.key())
		}
	}
}

// start sends the requests of a plan in order, as far as its share allows.
func (ds *downloads) start(pl *plan) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	if ds.closed {
		return
	}
	requests, held := ds.missing(pl.blocks)
	for _, source := range pl.unlisted {
		if ds.listing[source.key] {
			held.requests++
		} else if ds.take(&held, tailBytes) {
			ds.listing[source.key] = true
			ds.running.Go(func() { ds.list(source) })
		}
	}
	for _, r := range requests {
		// The next plan makes a larger request of it. Until then, the reader has enough blocks.
		cutShort := pl.full() && r.blocks[len(r.blocks)-1].objectBlock == pl.blocks[len(pl.blocks)-1]
		canWait := len(pl.blocks) > 1 && r.memory() < 2*held.bytes
		if cutShort && canWait {
			continue
		}
		if !ds.take(&held, r.memory()) {
			return
		}
		for _, d := range r.blocks {
			ds.planned[d.key()] = d
		}
		ds.running.Go(func() { ds.fetch(r) })
	}
}

// missing returns requests for the blocks that are neither cached nor planned, and the room that the planned ones hold.
// Callers hold mu.
func (ds *downloads) missing(blocks []objectBlock) (requests []*request, held room) {
	now := time.Now()
	underWay := make(map[chan struct{}]bool)
	var growing [halves]*request
	for _, b := range blocks {
		h := b.object.half
		d := ds.planned[b.key()]
		switch {
		case d != nil:
			d.wanted = now
			held.bytes += d.memory()
			if !d.arrived {
				underWay[d.done] = true
			}
			growing[h] = nil
		case b.wasRead():
			growing[h] = nil
		case growing[h] == nil || !growing[h].extend(b):
			growing[h] = newRequest(b)
			requests = append(requests, growing[h])
		}
	}
	held.requests = len(underWay)
	return requests, held
}

// take gives a plan the room for one request, if its share allows that. Callers hold mu.
func (ds *downloads) take(held *room, size int64) bool {
	if !ds.free.admits(*held, size) {
		ds.removeAbandoned()
	}
	if !ds.free.admits(*held, size) {
		return false
	}
	ds.free.bytes -= size
	ds.free.requests--
	held.bytes += size
	held.requests++
	return true
}

func (ds *downloads) removeAbandoned() {
	now := time.Now()
	for _, d := range ds.planned {
		if d.arrived && now.Sub(d.wanted) >= abandonedAfter {
			ds.unplan(d)
		}
	}
}

// fetch runs a plan's request for blocks.
func (ds *downloads) fetch(r *request) {
	r.send()
	if r.blocks[0].err != nil {
		r.object.pack.noteFailure(r.object.half)
	}
	ds.finish(r, room{r.memory(), 1})
}

// list downloads an object's list for a plan.
func (ds *downloads) list(source objectSource) {
	if _, err := source.open(); err != nil {
		source.key.pack.noteFailure(source.key.half)
	}
	ds.mu.Lock()
	defer ds.mu.Unlock()
	delete(ds.listing, source.key)
	ds.free.bytes += tailBytes
	ds.free.requests++
}

// drop removes all that is planned or cached of the packs that match. Their requests go on, for the readers that wait.
func (ds *downloads) drop(match func(*pack) bool) {
	ds.dropKeys(func(key cacheKey) bool { return match(key.pack) })
}

// dropBlocks is like drop, but keeps single headers, which are the same in every version of an object.
func (ds *downloads) dropBlocks(match func(*pack) bool) {
	ds.dropKeys(func(key cacheKey) bool { return key.what != cachedHeader && match(key.pack) })
}

func (ds *downloads) dropKeys(match func(cacheKey) bool) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	for key, d := range ds.planned {
		if match(key) {
			ds.unplan(d)
		}
	}
	ds.cache.drop(match)
}

// AwaitPlans waits for the requests of plans, which can outlive the read that made them. No read may run meanwhile.
func (f *Files) AwaitPlans() { f.downloads.running.Wait() }

// close waits for the requests of plans, and admits no further ones.
func (ds *downloads) close() {
	ds.mu.Lock()
	ds.closed = true
	ds.mu.Unlock()
	ds.running.Wait()
}
