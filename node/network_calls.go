package node

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"math"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/ordered"
	"github.com/exonode/exonode/internal/timing/stall"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/pipeline"
	"github.com/exonode/exonode/transport"
)

// methodRange reads a range of entries, over connections of the fetch class. The request
// contains from and to, each as a u64. The answer contains as many records of [from, to) as fit
// into rangeBytes, and at least one if from is below the head. It ends before a damaged entry.
const (
	methodRange = "range"
	rangeBytes  = 2 << 20
)

// codeNotLeading is the remote error for a forwarded call to a node that doesn't lead.
const codeNotLeading = "not_leading"

// peerCaller implements pipeline.Peer over the transport.
type peerCaller struct{ trans *transport.Transport }

// call calls a method of a member.
func (p peerCaller) call(ctx context.Context, nodeID, method string, request []byte) ([]byte, error) {
	reply, _, err := p.trans.Call(ctx, transport.ClassCall, transport.PeerRef{NodeID: nodeID}, method, request)
	return reply, err
}

// Call implements pipeline.Peer.
func (p peerCaller) Call(ctx context.Context, nodeID, method string, request []byte) ([]byte, error) {
	reply, err := p.call(ctx, nodeID, method, request)
	if err == nil {
		return reply, nil
	}
	notSent := errors.Is(err, transport.ErrUnreachable)
	if remote, ok := errors.AsType[*transport.RemoteError](err); ok {
		switch remote.Code {
		case codeNotLeading, transport.CodeUnknownMethod, transport.CodeBusy, transport.CodeRefused:
			notSent = true
		}
	}
	if notSent {
		return nil, fmt.Errorf("%w: %w", pipeline.ErrNotSent, err)
	}
	return nil, err
}

// servePipeline registers the pipeline's methods for peers.
func servePipeline(t *transport.Transport, p *pipeline.Pipeline) {
	answer := func(b []byte, err error) ([]byte, error) {
		if errors.Is(err, pipeline.ErrNotLeading) {
			return nil, &transport.RemoteError{Code: codeNotLeading, Message: err.Error()}
		}
		return b, err
	}
	t.Handle(transport.ClassCall, pipeline.MethodAppend, func(ctx context.Context, from transport.Peer, request []byte) ([]byte, error) {
		return answer(p.ServeAppend(ctx, from.NodeID, request))
	})
	t.Handle(transport.ClassCall, pipeline.MethodAppendAs, func(ctx context.Context, from transport.Peer, request []byte) ([]byte, error) {
		return answer(p.ServeAppendAs(ctx, from.NodeID, request))
	})
	t.Handle(transport.ClassCall, pipeline.MethodRead, func(ctx context.Context, _ transport.Peer, _ []byte) ([]byte, error) {
		return answer(p.ServeRead(ctx))
	})
}

// ranges returns the handler of methodRange.
func ranges(store *ledger.Store) transport.Handler {
	return func(ctx context.Context, _ transport.Peer, request []byte) ([]byte, error) {
		if len(request) != 16 {
			return nil, fmt.Errorf("range request has %d bytes, want 16", len(request))
		}
		from := binary.BigEndian.Uint64(request)
		to := binary.BigEndian.Uint64(request[8:])
		var reply []byte
		// No other peer is asked, so that two damaged nodes never wait for each other.
		for r, err := range store.Reader(ctx, ledger.ReachArchive).Stored().Scan(chain.Filter{}, from, to, false) {
			if len(reply) > 0 && ledger.IsEntryDamage(err) {
				break
			}
			if err != nil {
				return nil, err
			}
			if len(reply) > 0 && len(reply)+recordSize(&r) > rangeBytes {
				break
			}
			reply = appendRecord(reply, &r)
		}
		return reply, nil
	}
}

// A record is sent as three parts: header, envelope and beside. Each part is a u32 length
// followed by its bytes. noPart is the length of a missing part.
const noPart = 1<<32 - 1

func recordSize(r *chain.Record) int { return 12 + len(r.Header) + len(r.Envelope) + len(r.Beside) }

func appendRecord(b []byte, r *chain.Record) []byte {
	for _, part := range [][]byte{r.Header, r.Envelope, r.Beside} {
		if part == nil {
			b = binary.BigEndian.AppendUint32(b, noPart)
			continue
		}
		b = binary.BigEndian.AppendUint32(b, uint32(len(part)))
		b = append(b, part...)
	}
	return b
}

var errShortRange = errors.New("range response is truncated")

// readRecord reads one record, and returns the remaining bytes.
func readRecord(b []byte, seq uint64) (chain.Record, []byte, error) {
	r := chain.Record{Sequence: seq}
	for _, part := range []*[]byte{&r.Header, &r.Envelope, &r.Beside} {
		if len(b) < 4 {
			return chain.Record{}, nil, errShortRange
		}
		n := binary.BigEndian.Uint32(b)
		b = b[4:]
		if n == noPart {
			continue
		}
		if uint64(n) > uint64(len(b)) {
			return chain.Record{}, nil, errShortRange
		}
		*part = b[:n:n]
		b = b[n:]
	}
	return r, b, nil
}

// fetcher implements fsm.Fetcher. It reads ranges from one peer at a time. Only one goroutine
// may use it.
type fetcher struct {
	trans *transport.Transport
	// peers returns the peers to ask, best first.
	peers func() []transport.PeerRef
	// turn selects the peer. It advances if a peer fails, or the caller rejects its entries.
	turn int
	// patience, if not 0, limits how long each call may make no progress.
	patience time.Duration
}

var errNoPeers = errors.New("no known member to fetch entries from")

// Fetch implements fsm.Fetcher.
func (f *fetcher) Fetch(ctx context.Context, from, to uint64) iter.Seq2[chain.Record, error] {
	return func(yield func(chain.Record, error) bool) {
		peers := f.peers()
		if len(peers) == 0 {
			yield(chain.Record{}, errNoPeers)
			return
		}
		peer := peers[f.turn%len(peers)]
		from = f.stream(ctx, peer, from, to, yield)
		if from < to {
			f.turn++
		}
	}
}

// stream yields entries from one peer. It returns the first sequence that the caller hasn't
// accepted.
func (f *fetcher) stream(ctx context.Context, peer transport.PeerRef, from, to uint64, yield func(chain.Record, error) bool) uint64 {
	var calls ordered.Queue[rangeAnswer]
	ctx, cancel := context.WithCancel(ctx)
	defer calls.Next() // the last call ends before the stream does
	defer cancel()
	ask := func(from uint64) {
		calls.Go(0, func() rangeAnswer {
			request := binary.BigEndian.AppendUint64(nil, from)
			request = binary.BigEndian.AppendUint64(request, to)
			reply, err := f.call(ctx, peer, request)
			return rangeAnswer{reply, err}
		})
	}
	if from < to {
		ask(from)
	}
	var records []chain.Record
	for from < to {
		answer, _ := calls.Next()
		var err error
		records, err = answer.appendRecords(records[:0], from, to)
		next := from + uint64(len(records))
		if err == nil && next < to {
			ask(next) // the peer reads on while the caller works
		}
		for _, r := range records {
			if !yield(r, nil) {
				return from
			}
			from++
		}
		if err != nil {
			yield(chain.Record{}, fmt.Errorf("fetch entry %d from %s: %w", from, peer.NodeID, err))
			return from
		}
	}
	return from
}

// rangeAnswer is the outcome of a call of methodRange.
type rangeAnswer struct {
	reply []byte
	err   error
}

// appendRecords appends the answer's records among [from, to). After an error, the result has the records before it.
func (a rangeAnswer) appendRecords(records []chain.Record, from, to uint64) ([]chain.Record, error) {
	if a.err != nil {
		return records, a.err
	}
	if len(a.reply) == 0 {
		return records, errors.New("it does not have this entry")
	}
	unread := a.reply
	for seq := from; seq < to && len(unread) > 0; seq++ {
		r, rest, err := readRecord(unread, seq)
		if err != nil {
			return records, err
		}
		records = append(records, r)
		unread = rest
	}
	return records, nil
}

func (f *fetcher) call(ctx context.Context, peer transport.PeerRef, request []byte) ([]byte, error) {
	if f.patience > 0 {
		var cancel context.CancelFunc
		ctx, cancel = stall.WithLimit(ctx, f.patience)
		defer cancel()
	}
	reply, _, err := f.trans.Call(ctx, transport.ClassFetch, peer, methodRange, request)
	return reply, err
}

// methodSweeps asks a peer what has expired, over connections of the fetch class. The answer is
// chain.Expiry.Sweeps as JSON.
const methodSweeps = "sweeps"

// sweeps returns the handler of methodSweeps.
func sweeps(view func() *fsm.View) transport.Handler {
	return func(context.Context, transport.Peer, []byte) ([]byte, error) {
		return json.Marshal(view().Expiry().Sweeps())
	}
}

// Foresee tells catch-up what has expired at the peer whose turn it is.
func (f *fetcher) Foresee(ctx context.Context) (*chain.Expiry, error) {
	peers := f.peers()
	if len(peers) == 0 {
		return nil, errNoPeers
	}
	ctx, cancel := context.WithTimeout(ctx, askFor)
	defer cancel()
	reply, _, err := f.trans.Call(ctx, transport.ClassFetch, peers[f.turn%len(peers)], methodSweeps, nil)
	if err != nil {
		return nil, err
	}
	var sent []chain.Sweep
	if err := json.Unmarshal(reply, &sent); err != nil {
		return nil, err
	}
	list := make([]*chain.Sweep, len(sent))
	for i := range sent {
		// Catch-up stores them, and must be able to read them again.
		if list[i], err = chain.ParseSweep(sent[i].Encode(), math.MaxUint64); err != nil {
			return nil, err
		}
	}
	return chain.NewExpiry(list), nil
}

// memberCall calls a method of a member, which may be this node. Request and answer travel as JSON.
type memberCall[Q, A any] func(ctx context.Context, nodeID string, request Q) (A, error)

// serve answers a method for other members, and returns the function that calls it.
func serve[Q, A any](t *transport.Transport, self, method string, do func(context.Context, Q) (A, error)) memberCall[Q, A] {
	t.Handle(transport.ClassCall, method, func(ctx context.Context, _ transport.Peer, b []byte) ([]byte, error) {
		var request Q
		if err := json.Unmarshal(b, &request); err != nil {
			return nil, err
		}
		answer, err := do(ctx, request)
		if err != nil {
			return nil, err
		}
		return json.Marshal(answer)
	})
	return func(ctx context.Context, nodeID string, request Q) (answer A, err error) {
		if nodeID == self {
			return do(ctx, request)
		}
		b, err := json.Marshal(request)
		if err == nil {
			b, err = peerCaller{t}.call(ctx, nodeID, method, b)
		}
		if err == nil {
			err = json.Unmarshal(b, &answer)
		}
		return answer, err
	}
}
