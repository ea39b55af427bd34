package node

import (
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/exonode/exonode/chain"
)

const (
	// headerPatience is how long callers of oldHeaders wait for a read.
	headerPatience = 500 * time.Millisecond
	// maxHeaderReads limits the reads in progress, and maxOldHeaders the headers in memory.
	maxHeaderReads, maxOldHeaders = 16, 4096
)

// errHeaderLate means that a header is still being read. Do without it, and ask again later.
var errHeaderLate = errors.New("the entry is slow to read")

// oldHeaders reads headers for duties that can do without them: a start, the status and metrics. Any entry but the
// newest may be in an archive that hangs. So a slow read continues in the background, and a later call gets its result.
type oldHeaders struct {
	read func(seq uint64) ([]byte, error)

	mu      sync.Mutex // guards the fields below
	headers map[uint64][]byte
	reading map[uint64]*headerRead
}

type headerRead struct {
	due  time.Time
	done chan struct{} // closed once header and err are set

	header []byte
	err    error
}

func newOldHeaders(read func(seq uint64) ([]byte, error)) *oldHeaders {
	return &oldHeaders{read: read, headers: make(map[uint64][]byte), reading: make(map[uint64]*headerRead)}
}

// encoded returns an encoded header. It waits only until the oldest read in progress is overdue, so that many calls in
// a row take no longer than one.
func (o *oldHeaders) encoded(seq uint64) ([]byte, error) {
	o.mu.Lock()
	header, known := o.headers[seq]
	if !known && o.reading[seq] == nil && len(o.reading) < maxHeaderReads {
		o.reading[seq] = &headerRead{due: time.Now().Add(headerPatience), done: make(chan struct{})}
		go o.fetch(seq, o.reading[seq])
	}
	r, patience := o.reading[seq], headerPatience
	for other := range maps.Values(o.reading) {
		patience = min(patience, time.Until(other.due))
	}
	o.mu.Unlock()
	if known {
		return header, nil
	}
	if r != nil {
		select {
		case <-r.done:
			return r.header, r.err
		case <-time.After(max(patience, time.Millisecond)): // enough for an entry on this disk
		}
	}
	return nil, fmt.Errorf("entry %d: %w", seq, errHeaderLate)
}

func (o *oldHeaders) fetch(seq uint64, r *headerRead) {
	r.header, r.err = o.read(seq)
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.headers) == maxOldHeaders {
		clear(o.headers)
	}
	if r.err == nil {
		o.headers[seq] = r.header
	}
	delete(o.reading, seq)
	close(r.done)
}

// decoded is like encoded, and decodes the header.
func (o *oldHeaders) decoded(seq uint64) (chain.Header, error) {
	b, err := o.encoded(seq)
	if err != nil {
		return chain.Header{}, err
	}
	return chain.DecodeHeader(b)
}
