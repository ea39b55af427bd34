package membership

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/timing/backoff"
)

// JoinConfig configures Join.
type JoinConfig struct {
	Self    Member
	Genesis chain.Hash
	// Candidates returns addresses where members may be, best first.
	Candidates func() []string
	Call       Call
	// Pin makes the transport accept raft calls from these members.
	Pin func([]Member)
	// Prefetch fetches the chain up to about the given head, from any of the members. It
	// resumes where an earlier call stopped.
	Prefetch func(ctx context.Context, from []Member, head chain.Head) error
	// Failed, if not nil, is told why a round failed before Join tries again.
	Failed func(error)
	// Rand returns jitter in [0,1).
	Rand func() float64
	Log  *slog.Logger
}

// Timing of a join. commitLimit is long enough for a change of leader.
const (
	joinFirst   = 250 * time.Millisecond
	joinMax     = 5 * time.Second
	commitLimit = 30 * time.Second
	// insist is the number of consecutive rounds in which all peers that answer must refuse
	// before Join gives up. They take about four seconds. The first peers that answer may not
	// be members at all: any host on the network can announce itself by multicast.
	insist = 5
)

// Join adds a node without raft state to an existing cluster. It returns the configuration
// once it includes this node. Its members are pinned, and the caller must start raft
// without bootstrapping.
//
// Join tries until ctx ends. It gives up early on ErrRemoved, and if all peers that answer
// return ErrForeignCluster, ErrWrongSecret or ErrRefused in several consecutive rounds.
func Join(ctx context.Context, cfg JoinConfig) ([]Member, error) {
	j := &joiner{cfg: cfg}
	delays := backoff.Delays{First: joinFirst, Max: joinMax, Rand: cfg.Rand}
	refusals := 0 // consecutive rounds
	for {
		members, err := j.round(ctx)
		if err == nil {
			return members, nil
		}
		if ctx.Err() != nil {
			return nil, fmt.Errorf("membership: join: %w (last: %w)", ctx.Err(), err)
		}
		if !final(err) {
			refusals = 0
		} else {
			refusals++
			if refusals == insist || errors.Is(err, ErrRemoved) {
				return nil, fmt.Errorf("membership: join: %w", err)
			}
		}
		if cfg.Failed != nil {
			cfg.Failed(err)
		}
		if text := err.Error(); text != j.logged {
			cfg.Log.Info("failed to join the cluster; will retry", "error", err)
			j.logged = text
		}
		if perr := delays.Wait(ctx); perr != nil {
			return nil, fmt.Errorf("membership: join: %w (last: %w)", perr, err)
		}
	}
}

// joiner is one call of Join.
type joiner struct {
	cfg    JoinConfig
	known  []string // addresses of members, from begin
	logged string
}

// final reports whether it is useless to ask again if the peer's answer is true. ErrRemoved
// always is: only a member that has proved that it knows the secret is believed.
func final(err error) bool {
	return errors.Is(err, ErrRemoved) || errors.Is(err, ErrForeignCluster) ||
		errors.Is(err, ErrWrongSecret) || errors.Is(err, ErrRefused)
}

// round asks one address after the other until a member admits this node. Its error is final
// only if all peers that answered refused, or if this node was removed.
func (j *joiner) round(ctx context.Context) ([]Member, error) {
	addrs := except(append(j.cfg.Candidates(), j.known...), j.cfg.Self.PeerAddr)
	if len(addrs) == 0 {
		return nil, fmt.Errorf("%w: no candidate addresses", ErrUnavailable)
	}
	var worst error
	for i, addr := range addrs {
		if slices.Contains(addrs[:i], addr) {
			continue
		}
		members, err := j.via(ctx, addr)
		if err == nil {
			return members, nil
		}
		if errors.Is(err, ErrRemoved) {
			return nil, err
		}
		if worst == nil || final(worst) && !final(err) {
			worst = err
		}
		if ctx.Err() != nil {
			break
		}
	}
	return nil, worst
}

// via joins through the member at one address.
func (j *joiner) via(ctx context.Context, addr string) ([]Member, error) {
	begin, err := j.begin(ctx, addr)
	if err != nil {
		return nil, err
	}
	if begin.In {
		return begin.Members, nil
	}
	if err := j.cfg.Prefetch(ctx, begin.Members, begin.Head); err != nil {
		return nil, fmt.Errorf("prefetch: %w", err)
	}
	request := JoinRequest{Genesis: j.cfg.Genesis, Self: j.cfg.Self}
	if _, _, err := ask[Done](ctx, j.cfg.Call, addr, MethodJoinCommit, request); err != nil {
		return nil, err
	}
	begin, err = j.begin(ctx, addr)
	if err != nil {
		return nil, err
	}
	if !begin.In {
		return nil, fmt.Errorf("%w: %s has not seen the new configuration yet", ErrUnavailable, addr)
	}
	return begin.Members, nil
}

// begin asks a member for the configuration, and pins its servers.
func (j *joiner) begin(ctx context.Context, addr string) (JoinBeginReply, error) {
	request := JoinRequest{Genesis: j.cfg.Genesis, Self: j.cfg.Self}
	reply, _, err := ask[JoinBeginReply](ctx, j.cfg.Call, addr, MethodJoinBegin, request)
	if err != nil {
		return JoinBeginReply{}, err
	}
	for _, m := range reply.Members {
		j.known = AddAddr(j.known, m.PeerAddr, maxAsked)
	}
	j.cfg.Pin(reply.Members)
	return reply, nil
}
