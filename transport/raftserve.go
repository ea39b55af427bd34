package transport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// answerQueue is the maximum number of RPCs of one connection that raft may be working on. The
// reader passes the next one to raft before the last one is answered.
const answerQueue = 16

// raftServer serves an accepted raft connection. One goroutine reads requests and passes them to
// raft in order. Another one runs writeAnswers, which writes the responses in that order.
type raftServer struct {
	t       *Transport
	r       *RaftTransport
	c       *conn
	answers chan answer
	groups  commitGroups
}

// answer is a response that is expected from raft.
type answer struct {
	kind    kind
	resp    <-chan raft.RPCResponse
	timeout time.Duration
}

// serveRaft serves c until it ends, and returns the reason.
func (t *Transport) serveRaft(c *conn) error {
	r := t.attached()
	if r == nil {
		return ErrNotReady
	}
	s := &raftServer{t: t, r: r, c: c, answers: make(chan answer, answerQueue)}
	s.groups.quiet = time.NewTimer(commitPause)
	var running sync.WaitGroup
	running.Go(func() { c.fail(s.writeAnswers()) })
	running.Go(s.releaseCommits)
	c.fail(s.read())
	r.election.ended(c)
	close(s.answers)
	running.Wait()
	return c.err
}

func (s *raftServer) read() error {
	for {
		frame, err := s.c.readRequest(s.t.cfg.Limits.RaftFrame, s.t.cfg.Limits.Idle)
		if err != nil {
			return err
		}
		req, err := decodeRequest(frame)
		if err != nil {
			return fmt.Errorf("%w: raft RPC: %w", ErrProtocol, err)
		}
		s.c.activity.begin() // only outgoing connections refuse requests
		if err := s.handle(kind(frame[0]), req); err != nil {
			return err
		}
	}
}

// handle checks an RPC and passes it to raft.
func (s *raftServer) handle(k kind, req raft.WithRPCHeader) error {
	if err := s.authorize(req); err != nil {
		s.t.reportRefusal(s.c.peer, err)
		return err
	}
	s.r.election.note(s.c, req)
	resp := make(chan raft.RPCResponse, 1)
	rpc := raft.RPC{Command: req, RespChan: resp}
	a := answer{kind: k, resp: resp, timeout: s.t.cfg.Limits.RPC}
	switch req := req.(type) {
	case *raft.InstallSnapshotRequest:
		return s.install(req, rpc, a, resp)
	case *raft.RequestPreVoteRequest:
		if vote := s.r.election.answerPreVote(req); vote != nil {
			resp <- raft.RPCResponse{Response: vote}
			return s.queueAnswer(a)
		}
	case *raft.RequestVoteRequest:
		if s.r.election.lost() {
			req.LeadershipTransfer = true // this only skips raft's refusal while it names a leader
		}
	case *raft.TimeoutNowRequest:
		if err := s.checkTimeoutNow(); err != nil {
			s.t.reportRefusal(s.c.peer, err)
			resp <- raft.RPCResponse{Error: err}
			return s.queueAnswer(a)
		}
	case *raft.AppendEntriesRequest:
		if beat := s.r.answerHeartbeat(req); beat != nil {
			resp <- raft.RPCResponse{Response: beat}
			return s.queueAnswer(a)
		}
		limitCommitIndex(req)
		s.groups.hide(req, s.t.cfg.Awaited)
	}
	if err := s.dispatch(rpc); err != nil {
		return err
	}
	return s.queueAnswer(a)
}

// limitCommitIndex limits the commit index to entries that the leader has compared. Raft 1.7.3 lets
// a follower commit to the end of its own log (raft.go:1567). That log may contain entries from
// another leader that were never committed. The next append commits the rest.
func limitCommitIndex(req *raft.AppendEntriesRequest) {
	compared := req.PrevLogEntry
	if n := len(req.Entries); n > 0 {
		compared = req.Entries[n-1].Index
	}
	req.LeaderCommitIndex = min(req.LeaderCommitIndex, compared)
}

// authorize checks that the peer is a member and doesn't claim another identity. An error ends the
// connection.
func (s *raftServer) authorize(req raft.WithRPCHeader) error {
	peer := s.c.peer
	if err := s.t.checkConn(s.c); err != nil {
		return err
	}
	h := req.GetRPCHeader()
	legacy := []byte(nil)
	switch req := req.(type) {
	case *raft.AppendEntriesRequest:
		legacy = req.Leader
	case *raft.RequestVoteRequest:
		legacy = req.Candidate
	case *raft.InstallSnapshotRequest:
		legacy = req.Leader
	}
	if raft.ServerID(h.ID) != peer.ServerID || string(h.Addr) != peer.NodeID ||
		(legacy != nil && string(legacy) != peer.NodeID) {
		return fmt.Errorf("%w: %s claims to be %q at %q", ErrProtocol, peer.ServerID, h.ID, h.Addr)
	}
	return nil
}

// checkTimeoutNow returns an error unless the peer may tell this node to stand for election.
func (s *raftServer) checkTimeoutNow() error {
	if leader := s.t.cfg.Members.Leader(); leader != s.c.peer.NodeID {
		return fmt.Errorf("transport: timeout-now from %s, which is not the leader", s.c.peer.NodeID)
	}
	if !s.t.cfg.Members.Voter(s.t.NodeID()) {
		return errors.New("transport: timeout-now to a node that is not a voter")
	}
	return nil
}

// dispatch waits until raft accepts an RPC, for as long as the peer will wait.
func (s *raftServer) dispatch(rpc raft.RPC) error {
	wait := s.t.cfg.Limits.Beat
	switch req := rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		if !isHeartbeat(req) {
			wait = s.t.cfg.Limits.RPC
		}
	case *raft.InstallSnapshotRequest:
		wait = s.t.cfg.Limits.RPC
	}
	timer := time.NewTimer(wait)
	defer timer.Stop()
	return s.r.deliver(rpc, timer.C, s.c.done)
}

// deliver hands raft an RPC, unless the time is up, or its connection or the session ends.
func (r *RaftTransport) deliver(rpc raft.RPC, timeout <-chan time.Time, closed <-chan struct{}) error {
	door := r.door
	var consumer chan raft.RPC
	defer func() {
		if door == nil {
			<-r.door
		}
	}()
	for {
		select {
		case door <- struct{}{}:
			door = nil
			consumer = r.consumer
		case consumer <- rpc:
			return nil
		case <-timeout:
			return errors.New("transport: raft does not accept RPCs")
		case <-closed:
			return ErrClosed
		case <-r.ctx.Done():
			return ErrClosed
		}
	}
}

// queueAnswer queues an expected answer for the writer.
func (s *raftServer) queueAnswer(a answer) error {
	select {
	case s.answers <- a:
		s.c.stats.served.Add(1)
		return nil
	case <-s.c.done:
		return s.c.err
	}
}

// install serves an InstallSnapshot. The snapshot's data follows the frame, so nothing else is read
// before raft has answered.
func (s *raftServer) install(req *raft.InstallSnapshotRequest, rpc raft.RPC, a answer, resp chan raft.RPCResponse) error {
	a.timeout = installTimeout(s.t.cfg.Limits.RPC, req.Size)
	deadline := time.Now().Add(a.timeout)
	_ = s.c.SetReadDeadline(deadline)
	data := &snapshotData{r: s.c.br, left: req.Size}
	rpc.Reader = data
	if guard := s.t.cfg.InstallGuard; guard != nil {
		ctx, cancel := context.WithTimeout(s.r.ctx, a.timeout*3/4)
		handled, replay, answer, err := guard(ctx, req, data)
		cancel()
		if err == nil && ((handled && answer == nil) || (!handled && replay == nil)) {
			err = errors.New("transport: install guard returned neither a response nor a replay")
		}
		if err != nil || handled {
			if err != nil {
				resp <- raft.RPCResponse{Error: err}
			} else {
				resp <- raft.RPCResponse{Response: answer}
			}
			return errors.Join(drain(data), s.queueAnswer(a))
		}
		rpc.Reader = replay
	}
	if err := s.dispatch(rpc); err != nil {
		return err
	}
	timer := time.NewTimer(time.Until(deadline))
	defer timer.Stop()
	select {
	case answered := <-resp:
		resp <- answered // put it back for the writer
		return errors.Join(drain(data), s.queueAnswer(a))
	case <-timer.C:
		return errors.New("transport: snapshot installation timed out")
	case <-s.c.done:
		return s.c.err
	case <-s.r.ctx.Done():
		return ErrClosed
	}
}

// snapshotData reads a snapshot from the connection. Unlike an io.LimitedReader, it returns an
// error if the data ends early.
type snapshotData struct {
	r    io.Reader
	left int64
}

func (d *snapshotData) Read(p []byte) (int, error) {
	if d.left == 0 {
		return 0, io.EOF
	}
	n, err := d.r.Read(p[:min(int64(len(p)), d.left)])
	d.left -= int64(n)
	if err == io.EOF && d.left > 0 {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

// drain reads the rest of a snapshot, so that the next frame can be read.
func drain(data *snapshotData) error {
	_, err := io.Copy(io.Discard, data)
	return err
}

// writeAnswers writes responses in the order of their requests. It buffers a response only while
// the next one is ready too.
func (s *raftServer) writeAnswers() error {
	var buf []byte
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	flush := func() error {
		err := s.c.write(buf)
		buf = buf[:0]
		if cap(buf) > keepBuffer {
			buf = nil
		}
		return err
	}
	for a := range s.answers {
		var resp raft.RPCResponse
		select {
		case resp = <-a.resp:
		default:
			if err := flush(); err != nil {
				return err
			}
			timer.Reset(a.timeout)
			select {
			case resp = <-a.resp:
			case <-timer.C:
				return errors.New("transport: raft does not respond")
			case <-s.c.done:
				return s.c.err
			case <-s.r.ctx.Done():
				return ErrClosed
			}
		}
		s.c.activity.end()
		start := len(buf)
		b, err := appendResponse(beginFrame(buf), a.kind, resp.Response, resp.Error)
		if err != nil {
			return err
		}
		buf = endFrame(b, start)
		if len(s.answers) == 0 {
			if err := flush(); err != nil {
				return err
			}
		}
	}
	return nil
}
