package segments

import (
	"container/list"
	"maps"
	"sync"
)

// cacheBytes bounds the memory for each sort of cached value, so that a scan displaces no tables. The cache isn't on
// disk, where redactions would have to reach it.
var cacheBytes = [cachedSorts]int{
	cachedList:     2 << 20,
	cachedTable:    1 << 20,
	cachedStub:     3 << 20,
	cachedBlock:    2 << 20,
	cachedAhead:    6 << 20,
	cachedDownload: 8 << 20,
	cachedHeader:   4 << 20,
}

// itemBytes is roughly the memory that the cache itself needs for a value.
const itemBytes = 384

// minCached values of each sort stay whatever their size. A scan would otherwise decode a large block for each entry.
const minCached = 2

// cacheKey identifies a cached value. A pack whose content changes gets a new pointer.
type cacheKey struct {
	pack *pack
	half half
	what byte
	// excerpt is set for a block of which only a few entries are decoded.
	excerpt bool
	// ownList is set for an object whose stub doesn't count as a source of its list.
	ownList bool
	// block is zero for a list or a table. After an object was rewritten, other bytes may have the same entries.
	block blockInfo
}

// These are the sorts of cached values.
const (
	cachedList = iota
	cachedTable
	cachedStub
	cachedBlock
	cachedAhead
	cachedDownload
	cachedHeader
	cachedSorts
)

type cacheItem struct {
	key   cacheKey
	value any
	size  int
}

// cache keeps the most recently used values, which are immutable. The zero value is empty.
type cache struct {
	mu    sync.Mutex
	items map[cacheKey]*list.Element
	order [cachedSorts]list.List // of *cacheItem, newest first
	size  [cachedSorts]int
	// loads has the calls of cached that are loading a value.
	loads map[cacheKey]*sharedLoad
}

// sharedLoad is the result of a load, once done is closed.
type sharedLoad struct {
	done  chan struct{}
	value any
	err   error
}

// cached returns the value of a key. If it is absent, load supplies it with its size. Concurrent callers wait for one call of load.
func cached[T any](c *cache, key cacheKey, load func() (T, int, error)) (T, error) {
	c.mu.Lock()
	value, found := c.use(key).(T)
	l, joined := c.loads[key]
	if !found && !joined {
		if c.loads == nil {
			c.loads = make(map[cacheKey]*sharedLoad)
		}
		l = &sharedLoad{done: make(chan struct{})}
		c.loads[key] = l
	}
	c.mu.Unlock()
	switch {
	case found:
		return value, nil
	case joined:
		<-l.done
		return l.value.(T), l.err
	}
	value, size, err := load()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.loads[key] == l { // otherwise it was dropped, and may be out of date
		delete(c.loads, key)
		if err == nil {
			c.add(&cacheItem{key, value, size})
		}
	}
	l.value = value
	l.err = err
	close(l.done)
	return value, err
}

func (c *cache) get(key cacheKey) any {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.use(key)
}

// use and add are like get and put, for callers that hold mu.
func (c *cache) use(key cacheKey) any {
	e := c.items[key]
	if e == nil {
		return nil
	}
	c.order[key.what].MoveToFront(e)
	return e.Value.(*cacheItem).value
}

// take removes a value and returns it, or returns nil.
func (c *cache) take(key cacheKey) any {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.items[key]
	if e == nil {
		return nil
	}
	c.remove(e)
	return e.Value.(*cacheItem).value
}

// put adds a value, or replaces the one of its key.
func (c *cache) put(item *cacheItem) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.add(item)
}

func (c *cache) add(item *cacheItem) {
	if c.items == nil {
		c.items = make(map[cacheKey]*list.Element)
	}
	if old := c.items[item.key]; old != nil {
		c.remove(old)
	}
	sort := item.key.what
	c.items[item.key] = c.order[sort].PushFront(item)
	c.size[sort] += item.size
	for c.size[sort] > cacheBytes[sort] && c.order[sort].Len() > minCached {
		c.remove(c.order[sort].Back())
	}
}

func (c *cache) remove(e *list.Element) {
	item := e.Value.(*cacheItem)
	c.order[item.key.what].Remove(e)
	delete(c.items, item.key)
	c.size[item.key.what] -= item.size
}

// drop removes the values whose keys match.
func (c *cache) drop(match func(cacheKey) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.loads, func(key cacheKey, _ *sharedLoad) bool { return match(key) })
	for key, e := range c.items {
		if match(key) {
			c.remove(e)
		}
	}
}
