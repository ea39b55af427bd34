package transport

import (
	"sync"
	"time"
)

// activity records what one end of a connection has heard, and what is outstanding. It is safe for concurrent use.
type activity struct {
	mu sync.Mutex // guards the fields below
	// open is the number of requests without an answer. An acceptor only counts raft's RPCs.
	open int
	// asked is when the dialer began to wait. lastByte is when bytes last arrived, and lastAnswer when a whole answer did.
	asked, lastByte, lastAnswer time.Time
	// unheard is set if no byte has arrived since a request began. The request's caller may have given up.
	unheard bool
	// unacknowledged is set if bytes have arrived since the last write.
	unacknowledged bool
	// retired is set once the connection takes no more requests.
	retired bool
}

// begin notes a request, which end must follow. It returns false instead if the connection takes no more requests.
func (a *activity) begin() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.retired {
		return false
	}
	if !a.waiting() {
		a.asked = time.Now()
	}
	a.open++
	a.unheard = true
	return true
}

// end notes that a request has been answered or given up.
func (a *activity) end() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.open--
}

// waiting reports whether the dialer expects bytes. The caller holds mu.
func (a *activity) waiting() bool { return a.open > 0 || a.unheard }

func (a *activity) received() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.lastByte = time.Now()
	a.unheard = false
	a.unacknowledged = true
}

func (a *activity) answered() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.lastAnswer = a.lastByte
}

// writing notes that a write is about to begin.
func (a *activity) writing() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.unacknowledged = false
}

// owesSign reports whether the dialer may be waiting to hear from this acceptor.
func (a *activity) owesSign() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.open > 0 || a.unacknowledged
}

// heard returns when bytes last arrived.
func (a *activity) heard() time.Time {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.lastByte
}

// silence describes a dialer's wait for the next byte.
type silence struct {
	// since is when the silence began.
	since time.Time
	// progress is how long the awaited answer had been under way by then, with signs of life or parts of it arriving.
	progress time.Duration
}

// silence returns the dialer's current wait, or false if it expects nothing.
func (a *activity) silence() (silence, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	since := later(a.asked, a.lastByte)
	return silence{since: since, progress: since.Sub(later(a.asked, a.lastAnswer))}, a.waiting()
}

// retireIfIdle refuses all further requests, unless one is open. It reports whether it does.
func (a *activity) retireIfIdle() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.open == 0 {
		a.retired = true
	}
	return a.retired
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
