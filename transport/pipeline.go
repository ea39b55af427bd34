package transport

import (
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// maxInFlight is the maximum number of unanswered appends per pipeline. With commands of 128 KiB, a
// higher limit gains nothing (BenchmarkPipeline). With small commands, it only queues appends at
// the follower that would otherwise be merged into fewer, larger ones (hashicorp/raft pull request
// 541).
const maxInFlight = 4

// pipeline implements raft.AppendPipeline over a connection of its own.
type pipeline struct {
	r     *RaftTransport
	c     *raftConn
	slots chan struct{} // one for each append in flight
	ready chan raft.AppendFuture

	closed chan struct{}
	once   sync.Once
}

// AppendEntriesPipeline implements raft.Transport.
func (r *RaftTransport) AppendEntriesPipeline(id raft.ServerID, target raft.ServerAddress) (raft.AppendPipeline, error) {
	c, err := r.dial(id, target)
	if err != nil {
		return nil, err
	}
	return &pipeline{
		r: r, c: c,
		slots:  make(chan struct{}, maxInFlight),
		ready:  make(chan raft.AppendFuture, maxInFlight),
		closed: make(chan struct{}),
	}, nil
}

// AppendEntries implements raft.AppendPipeline. It blocks while maxInFlight appends are in flight.
func (p *pipeline) AppendEntries(req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	if err := p.r.checkTerm(req); err != nil {
		return nil, err
	}
	if err := p.takeSlot(); err != nil {
		return nil, err
	}
	f := &appendFuture{start: time.Now(), req: req, resp: resp, done: make(chan struct{})}
	err := p.c.send(req, &rpcWait{
		kind:     kindAppend,
		resp:     resp,
		sent:     f.start,
		deadline: f.start.Add(p.r.t.cfg.Limits.RPC),
		patience: p.r.t.cfg.Limits.RPC,
		finish:   func(err error) { p.finish(f, err) },
	})
	if err != nil {
		<-p.slots
		return nil, err
	}
	return f, nil
}

// takeSlot waits until another append may be in flight. An append that makes no progress ends the connection.
func (p *pipeline) takeSlot() error {
	for {
		select {
		case p.slots <- struct{}{}:
			return nil
		case <-p.c.done:
			return p.c.err
		case <-p.closed:
			return raft.ErrPipelineShutdown
		case <-time.After(2 * p.r.t.cfg.Limits.RPC):
		}
		// After a rejected append, raft reads no more answers, but may go on sending (replication.go, pipelineDecode).
		if len(p.ready) == cap(p.ready) {
			return errors.New("transport: no append of the pipeline has finished in time")
		}
	}
}

// finish runs in the connection's receiving goroutine, in the order of the
// appends.
func (p *pipeline) finish(f *appendFuture, err error) {
	if err != nil {
		// Raft only checks the response, and ends the pipeline unless it reports success.
		*f.resp = raft.AppendEntriesResponse{}
	}
	f.err = err
	close(f.done)
	<-p.slots
	if len(p.ready) == cap(p.ready) {
		// This goroutine can't hear the peer while it waits for raft.
		p.c.patient.Store(true)
		defer p.c.patient.Store(false)
	}
	select {
	case p.ready <- f:
	case <-p.closed:
	case <-p.r.ctx.Done():
	}
}

// Consumer implements raft.AppendPipeline.
func (p *pipeline) Consumer() <-chan raft.AppendFuture { return p.ready }

// Close implements raft.AppendPipeline.
func (p *pipeline) Close() error {
	p.once.Do(func() {
		close(p.closed)
		p.c.fail(raft.ErrPipelineShutdown)
	})
	return nil
}

// appendFuture implements raft.AppendFuture.
type appendFuture struct {
	start time.Time
	req   *raft.AppendEntriesRequest
	resp  *raft.AppendEntriesResponse
	err   error // written before done is closed
	done  chan struct{}
}

func (f *appendFuture) Error() error {
	<-f.done
	return f.err
}

func (f *appendFuture) Start() time.Time                      { return f.start }
func (f *appendFuture) Request() *raft.AppendEntriesRequest   { return f.req }
func (f *appendFuture) Response() *raft.AppendEntriesResponse { return f.resp }
