package checkpoints

import (
	"context"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"iter"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/fsm"
)

// source is a prefix of a member's chain.
type source struct {
	m    *member
	size uint64
}

func (s source) Size() uint64 { return s.size }

func (s source) Records(ctx context.Context, from, to uint64) iter.Seq2[chain.Record, error] {
	return s.m.records(ctx, from, to)
}

func (c *cluster) follow(size uint64, trust *checkpoint.Policy) (*Followed, error) {
	return c.followBeside(size, trust)
}

func (c *cluster) followBeside(size uint64, trust *checkpoint.Policy, beside ...*checkpoint.Note) (*Followed, error) {
	open := func() (chain.Source, func(), error) { return source{c.members["n1"], size}, func() {}, nil }
	return NewHistory(open, beside...).Follow(c.t.Context(), trust, nil)
}

func (c *cluster) policy() *checkpoint.Policy {
	v := c.members["n1"].fsm.View()
	p := Policy(v.Origin(), v.Genesis().LogKey, Voters(v))
	p.Size = v.Head().Size
	return p
}

// same reports whether two policies are equal, apart from their sizes and retired keys.
func same(a, b *checkpoint.Policy) bool {
	x, y := *a, *b
	x.Size, y.Size = 0, 0
	x.Retired, y.Retired = nil, nil
	return x.String() == y.String()
}

func changed(f *Followed) (what []string) {
	for _, c := range f.Changes {
		what = append(what, c.What)
	}
	return what
}

// TestFollow checks that a policy leads through several changes of voters to the current ones,
// and never back to earlier ones. It also rejects other policies and unconfirmed voters.
func TestFollow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		time.Sleep(time.Minute)
		first := c.policy()
		for _, voters := range [][]string{{"n1", "n2", "n3", "n4"}, {"n1", "n2", "n4"}, {"n1", "n2", "n4", "n5"}, {"n1", "n4", "n5"}} {
			for _, id := range voters {
				if c.members[id] == nil {
					c.join(id)
				}
			}
			c.vote(voters...)
			time.Sleep(time.Minute)
		}
		last := c.policy()
		if same(first, last) {
			t.Fatal("nothing has changed")
		}
		size := c.members["n1"].Size()
		f, err := c.follow(size, first)
		if err != nil {
			t.Fatal(err)
		}
		if !same(f.Policy, last) || !slices.Equal(changed(f), []string{"voters", "voters", "voters", "voters"}) || f.Entries != size {
			t.Errorf("%+v leads to\n%s\nwant\n%s", f, f.Policy, last)
		}
		// The newest policy leads to itself.
		if f, err = c.follow(size, last); err != nil || !same(f.Policy, last) || len(f.Changes) > 0 {
			t.Errorf("from the last one: %+v, %v", f, err)
		}
		// No prefix of the chain leads back to an older policy. f.Policy has the last
		// checkpoint's size.
		for n := uint64(1); n <= size; n++ {
			for _, p := range []*checkpoint.Policy{last, f.Policy} {
				if back, err := c.follow(n, p); n < p.Size && !errors.Is(err, ErrOlder) || n >= p.Size && (err != nil || back.Policy.String() != p.String()) {
					t.Errorf("from the policy of %d entries, %d lead to %+v, %v", p.Size, n, back, err)
				}
			}
		}
		nowhere := *first
		nowhere.Size = 0
		if _, err := c.follow(size, &nowhere); !errors.Is(err, ErrPlace) {
			t.Errorf("a policy that says no size: %v", err)
		}
		stranger := *first
		stranger.Logs = []checkpoint.PolicyLog{{Key: checkpoint.Key{Name: first.Logs[0].Key.Name, Type: checkpoint.Log, Public: make([]byte, 32)}}}
		if _, err := c.follow(size, &stranger); err == nil {
			t.Error("a policy with another log key leads somewhere")
		}
		// A leader can't commit a checkpoint with voters that nobody confirmed.
		note := c.recorded()[0]
		v := c.members["n1"].fsm.View()
		forged := &checkpoint.Note{Checkpoint: checkpoint.Checkpoint{Origin: v.Origin(), Size: size}, Signatures: note.Signatures[:1]}
		forged.Checkpoint.Root, _ = c.members["n1"].RootAt(size)
		voter := Voter{NodeID: "n1"}
		b, err := json.Marshal(catalog.ChainCheckpoint{TreeSize: int64(size), RootHash: forged.Checkpoint.Root.String(), Cosigners: []string{voter.cosigner()}, Note: string(forged.Bytes())})
		if err != nil {
			t.Fatal(err)
		}
		p := c.event(catalog.KindChainCheckpoint, "forged", string(b))
		p.Workspace, p.Source, p.Principal = "system", "exonode:node", "node:n1"
		if r := c.try(p); !errors.Is(r.Err, fsm.ErrNotFinal) {
			t.Errorf("a checkpoint that nobody signed: %+v", r)
		}
	})
}

// TestFollowOldNote checks that recording a genuine old note again doesn't bring back old voters.
func TestFollowOldNote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		time.Sleep(time.Minute)
		first := c.policy()
		old := c.await("n1", c.members["n1"].Size()).Note
		c.join("n4")
		c.vote("n1", "n2", "n4")
		time.Sleep(time.Minute)
		last := c.policy()
		c.recordAgain(old)
		if notes := c.recorded(); notes[len(notes)-1].Checkpoint.Size != old.Checkpoint.Size {
			t.Fatal("the old note is not in the chain")
		}
		for _, from := range []*checkpoint.Policy{first, last} {
			if f, err := c.follow(c.members["n1"].Size(), from); err != nil || !same(f.Policy, last) {
				t.Errorf("the policy of %d entries leads to %+v, %v", from.Size, f, err)
			}
		}
	})
}

// TestFollowStrict checks that a policy keeps the reader's additional requirements.
func TestFollowStrict(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		time.Sleep(time.Minute)
		first := c.policy().String()
		c.join("n4")
		c.vote("n1", "n2", "n3", "n4")
		time.Sleep(time.Minute)
		last := c.policy().String()
		witness, err := checkpoint.NewCosigner("witness.example", ed25519.NewKeyFromSeed(make([]byte, 32)))
		c.must(err)
		key := witness.Key()
		edit := func(policy, threshold string) string {
			policy = strings.Replace(policy, "group cluster "+threshold, "group cluster all", 1)
			return strings.Replace(policy, "quorum cluster", "witness w "+key.String()+"\ngroup both all cluster w\nquorum both", 1)
		}
		trust, err := checkpoint.ParsePolicy([]byte(edit(first, "2")))
		c.must(err)
		want, err := checkpoint.ParsePolicy([]byte(strings.Replace(edit(last, "3"), "cluster all", "cluster 4", 1)))
		c.must(err)
		f, err := c.follow(c.members["n1"].Size(), trust)
		if err != nil {
			t.Fatal(err)
		}
		got, err := checkpoint.ParsePolicy([]byte(f.Policy.String()))
		if err != nil || !same(got, want) {
			t.Errorf("it leads to\n%s\nwant\n%s", got, want)
		}
	})
}

// TestFollowAnotherCluster checks that Follow rejects the chain of another cluster that was
// created from the same genesis document. Only the names of the two logs are equal.
func TestFollowAnotherCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		genuine, other := newCluster(t, 3, nil), newCluster(t, 3, nil)
		time.Sleep(time.Minute)
		trust := genuine.policy()
		if _, err := genuine.follow(trust.Size, trust); err != nil {
			t.Fatal(err)
		}
		other.grow(5)
		size := other.members["n1"].Size()
		if f, err := other.follow(size, trust); !errors.Is(err, ErrNoAnchor) {
			t.Errorf("another cluster's chain: %+v, %v", f, err)
		}
		// Keys are public, so a forged chain may contain the genuine log key.
		voters := *trust
		voters.Logs = other.policy().Logs
		if f, err := other.follow(size, &voters); !errors.Is(err, ErrNoAnchor) {
			t.Errorf("other voters: %+v, %v", f, err)
		}
	})
}

// TestFollowSigned checks that Follow requires a checkpoint signed with the trusted keys: anyone
// can write those keys into a chain.
func TestFollowSigned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		time.Sleep(time.Minute)
		trust := c.policy()
		covered := c.recorded()[len(c.recorded())-1].Checkpoint.Size
		c.grow(5)
		time.Sleep(time.Minute)
		n1 := c.members["n1"]
		if f, err := c.follow(n1.Size(), trust); err != nil || f.Signed != covered {
			t.Errorf("%+v, %v, want %d entries signed", f, err, covered)
		}
		newest := c.await("n1", n1.Size()).Note
		if f, err := c.followBeside(n1.Size(), trust, newest); err != nil || f.Signed != n1.Size() || !same(f.Policy, trust) {
			t.Errorf("with the newest checkpoint: %+v, %v", f, err)
		}
		if f, err := c.followBeside(n1.Size()-1, trust, newest); !errors.Is(err, ErrOlder) {
			t.Errorf("with one that is newer than the chain: %+v, %v", f, err)
		}
		alone := *newest
		alone.Signatures = alone.Signatures[:1]
		if f, err := c.followBeside(n1.Size(), trust, &alone); !errors.Is(err, ErrUnsigned) {
			t.Errorf("with one that nobody cosigned: %+v, %v", f, err)
		}
		// This is the chain before it had a checkpoint.
		early := *trust
		early.Size = covered
		if f, err := c.follow(covered, &early); !errors.Is(err, ErrUnsigned) {
			t.Errorf("without a checkpoint: %+v, %v", f, err)
		}
		// n1's last entry differs from that of the voters that sign.
		c.seal(c.event("agent.exit", "fork", `{}`), "n1")
		c.leading.Store("n2")
		c.grow(1, "n2", "n3")
		newest = c.await("n2", n1.Size()).Note
		if f, err := c.followBeside(n1.Size(), trust, newest); !errors.Is(err, ErrBroken) {
			t.Errorf("a chain that was altered after its last checkpoint: %+v, %v", f, err)
		}
	})
}

// TestFollowBeside checks that a given checkpoint is verified with the keys in force at its size,
// even if they were replaced later or not confirmed yet.
func TestFollowBeside(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		time.Sleep(time.Minute)
		trust := c.policy()
		var notes []*checkpoint.Note
		for _, change := range []func(){
			func() { c.grow(1) },
			c.rotate,
			func() { c.join("n2"); c.vote("n1", "n2") },
			c.rotate,
		} {
			change()
			notes = append(notes, c.await("n1", c.members["n1"].Size()).Note)
			time.Sleep(time.Minute)
			notes = append(notes, c.await("n1", c.members["n1"].Size()).Note)
		}
		last := c.policy()
		for _, n := range notes {
			f, err := c.followBeside(c.members["n1"].Size(), trust, n)
			if err != nil || !same(f.Policy, last) || len(f.Changes) != 3 || f.Signed < n.Checkpoint.Size {
				t.Errorf("with the checkpoint of %d entries: %+v, %v", n.Checkpoint.Size, f, err)
			}
		}
		newest := notes[len(notes)-1].Checkpoint.Size
		if f, err := c.followBeside(c.members["n1"].Size(), trust, notes...); err != nil || !same(f.Policy, last) || f.Signed < newest {
			t.Errorf("with all of them: %+v, %v", f, err)
		}
	})
}
