package fsm_test

import (
	"context"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"testing"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/ledger/ledgertest"
)

// sweeping is a leader whose payloads expire after a minute, unless their source is "held".
type sweeping struct {
	*replica
	h       *history
	signers []*checkpoint.Signer
	voter   string
}

func newSweeping(t *testing.T) *sweeping {
	h := newHistory(t)
	h.version, h.retain = gates.ExpiryRules, []gates.Retention{{What: "*", For: time.Minute}}
	s := &sweeping{replica: h.begin(gates.Development), h: h}
	how := h.recovery("for a log key that can sign")
	how.LogKey = [32]byte(seeded(9).Public().(ed25519.PublicKey))
	s.recover(how)
	node := chain.NodeID(seeded(1).Public().(ed25519.PublicKey))
	keys := named(t, testID, node, 3, seeded(1))
	s.act(catalog.KindClusterPeerKeys, fsm.NodePrincipal(node), keys)
	s.apply(h.servers(node))
	log, errLog := checkpoint.NewLogSigner(s.View().Origin(), seeded(9))
	cosigner, err := checkpoint.NewCosigner(fsm.CosignerName(node), seeded(3))
	if err := errors.Join(errLog, err); err != nil {
		t.Fatal(err)
	}
	s.signers, s.voter = []*checkpoint.Signer{log, cosigner}, node+" "+keys.CosignKey
	jump, _ := s.View().Gates().Jump()
	s.act(catalog.KindChainExpireResume, "local", catalog.ChainExpireResume{JumpSeq: int64(jump.Sequence)})
	s.act(catalog.KindChainHold, "local", catalog.ChainHold{HoldID: "case", Source: "held"})

	held := h.event("held", "{}")
	held.Source = "held"
	s.results(h.batch(s.View().Revision(), held))
	for i := range 20 {
		s.results(h.batch(s.View().Revision(), h.event(fmt.Sprint(i), "{}")))
	}
	s.results(h.batch(s.View().Revision(), h.gated(s.View(), "asked", 9_900)))
	request := s.View().Gates().Requests()[0].Sequence
	s.act(catalog.KindGovernanceWithdraw, "local", catalog.GovernanceWithdraw{RequestSeq: int64(request)})
	return s
}

func (s *sweeping) act(kind, principal string, payload any) {
	s.t.Helper()
	text, _ := json.Marshal(payload)
	p := s.h.system(s.View(), fmt.Sprint("act-", s.View().Head().Size), kind, string(text))
	p.Principal, p.Subject = principal, s.View().Gates().Subject(kind, text)
	if got := s.results(s.h.batch(s.View().Revision(), p))[0]; got.Status != fsm.Appended {
		s.t.Fatalf("%s: %+v", kind, got)
	}
}

// sweep lets an hour pass, and sweeps.
func (s *sweeping) sweep() {
	s.h.stamp += int64(time.Hour)
	for range 2 {
		m := s.store.Meta()
		note := checkpoint.Note{Checkpoint: checkpoint.Checkpoint{Origin: s.View().Origin(), Size: m.Head.Size, Root: m.Root}}
		for i, signer := range s.signers {
			signature, _ := signer.Sign(&note.Checkpoint, uint64(i))
			note.Add(signature)
		}
		s.act(catalog.KindChainCheckpoint, "n1", catalog.ChainCheckpoint{
			TreeSize: int64(m.Head.Size), RootHash: m.Root.String(), Cosigners: []string{s.voter}, Note: string(note.Bytes()),
		})
	}
	s.act(catalog.KindChainExpire, "n1", json.RawMessage(s.View().Gates().NextSweep().Encode()))
}

// erasing is a peer that has erased what an Expiry covers. It is also a source for Import.
type erasing struct {
	*peerFetcher
	expiry *chain.Expiry
}

func (s *sweeping) peer(x *chain.Expiry) erasing {
	return erasing{&peerFetcher{peer: s.store, change: func(r *chain.Record) {
		if e, ok, _ := chain.ErasableOf(r); ok && x.Covers(e) {
			r.Beside = nil
			if !e.Beside {
				r.Envelope = nil
			}
		}
	}}, x}
}

func (e erasing) Size() uint64 { return e.peer.Meta().Head.Size }

func (e erasing) Records(ctx context.Context, from, to uint64) iter.Seq2[chain.Record, error] {
	return e.Fetch(ctx, from, to)
}

// announcing is a peer that tells its sweeps in advance.
type announcing struct{ erasing }

func (f announcing) Foresee(context.Context) (*chain.Expiry, error) { return f.expiry, nil }

// TestCatchUpOverSweeps checks that catch-up and imports accept exactly the absent payloads that the chain's own
// sweeps cover, whatever the peer says in advance.
func TestCatchUpOverSweeps(t *testing.T) {
	for _, when := range []string{"before the manifest", "after the manifest"} {
		for _, test := range []struct{ announces, lies bool }{{false, false}, {false, true}, {true, false}, {true, true}} {
			t.Run(fmt.Sprintf("%s %+v", when, test), func(t *testing.T) {
				leader := newSweeping(t)
				if when == "before the manifest" {
					leader.sweep()
				}
				manifest, index := leader.snapshot(), leader.h.index
				if when == "after the manifest" {
					leader.sweep()
				}
				x := leader.View().Expiry()
				if test.lies {
					forged := *x.Sweeps()[0]
					forged.Holds = nil
					x = x.With(&forged)
				}
				erased := leader.peer(x)
				var peer interface {
					fsm.Fetcher
					chain.Source
				} = erased
				if test.announces {
					peer = announcing{erased}
				}

				r := newReplica(t, ledgertest.NewMemory())
				erased.dieAfter = 20
				for attempt := range 2 { // with a restart in between
					r = r.crash(0)
					r.catchup, _ = fsm.NewCatchup(r.FSM, peer)
					_, _ = install(r, manifest, index)
					if err := r.catchup.Attempt(testContext); (err != nil) != (attempt == 0 || test.lies) {
						t.Fatalf("attempt %d: %v", attempt, err)
					}
				}
				if err := r.Restore(receive(manifest)); (err != nil) != test.lies {
					t.Errorf("restore: %v", err)
				}
				if rereads := len(erased.calls) - 2; test.announces && !test.lies && when == "before the manifest" && rereads > 0 {
					t.Errorf("it read entries again: %v", erased.calls)
				}
				err := newReplica(t, ledgertest.NewMemory()).Import(testContext, peer, leader.View().Head(), func(uint64) {})
				if test.lies != errors.Is(err, fsm.ErrDiverged) || !test.lies && err != nil {
					t.Errorf("import: %v", err)
				}
			})
		}
	}
}

// TestCatchUpOverLosses checks that catch-up and imports accept exactly the absent payloads that a loss covers.
func TestCatchUpOverLosses(t *testing.T) {
	for _, test := range []struct{ late, lies bool }{{false, false}, {false, true}, {true, false}, {true, true}} {
		t.Run(fmt.Sprintf("%+v", test), func(t *testing.T) {
			leader := newSweeping(t)
			last := leader.View().Head().Size - 5
			leader.act(catalog.KindClusterRules, fsm.NodePrincipal("n1"), catalog.ClusterRules{Version: gates.LossRules})
			leader.h.version = gates.LossRules
			record := func() {
				ranges := chain.Losses{{First: last - 3, Last: last}}.Encode()
				leader.act(catalog.KindChainLoss, "local", json.RawMessage(fmt.Sprintf(`{"ranges":%s,"reason":"r"}`, ranges)))
			}
			if !test.late {
				record()
			}
			manifest, index := leader.snapshot(), leader.h.index
			if test.late {
				record()
			}
			peer := erasing{peerFetcher: &peerFetcher{peer: leader.store, change: func(r *chain.Record) {
				if r.Sequence == last || test.lies && r.Sequence == last+1 {
					r.Envelope = nil
				}
			}}}
			r := newReplica(t, ledgertest.NewMemory())
			r.catchup, _ = fsm.NewCatchup(r.FSM, peer)
			_, _ = install(r, manifest, index)
			if err := r.catchup.Attempt(testContext); (err != nil) != test.lies {
				t.Errorf("catch-up: %v", err)
			}
			if err := r.Restore(receive(manifest)); (err != nil) != test.lies {
				t.Errorf("restore: %v", err)
			}
			if err := newReplica(t, ledgertest.NewMemory()).Import(testContext, peer, leader.View().Head(), func(uint64) {}); (err != nil) != test.lies {
				t.Errorf("import: %v", err)
			}
		})
	}
}
