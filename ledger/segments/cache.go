package segments

import (
	"container/list"
	"sync"
)

// cacheBytes bounds the memory for decoded blocks, tables and pieces of archived objects. The cache isn't on
// disk, where redactions would have to reach it.
const cacheBytes = 24 << 20

// cacheKey identifies a cached value. A pack whose content changes gets a new pointer.
type cacheKey struct {
	pack *pack
	half half
	what byte
	n    int64
}

// These are the sorts of cached values.
const (
	cachedTable = iota
	cachedStub
	cachedBlock
	cachedChunk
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
	order list.List // of *cacheItem, newest first
	size  int
}

// cached returns the value of a key. If it is absent, load supplies it with its size.
func cached[T any](c *cache, key cacheKey, load func() (T, int, error)) (T, error) {
	if value, ok := c.get(key).(T); ok {
		return value, nil
	}
	value, size, err := load()
	if err == nil {
		c.put(&cacheItem{key, value, size})
	}
	return value, err
}

func (c *cache) get(key cacheKey) any {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.items[key]
	if e == nil {
		return nil
	}
	c.order.MoveToFront(e)
	return e.Value.(*cacheItem).value
}

func (c *cache) put(item *cacheItem) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.items == nil {
		c.items = make(map[cacheKey]*list.Element)
	}
	if c.items[item.key] != nil {
		return
	}
	c.items[item.key] = c.order.PushFront(item)
	for c.size += item.size; c.size > cacheBytes; {
		c.remove(c.order.Back())
	}
}

func (c *cache) remove(e *list.Element) {
	item := c.order.Remove(e).(*cacheItem)
	delete(c.items, item.key)
	c.size -= item.size
}

// drop removes the values of the packs that match.
func (c *cache) drop(match func(*pack) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for key, e := range c.items {
		if match(key.pack) {
			c.remove(e)
		}
	}
}
