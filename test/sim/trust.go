package sim

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/exonode/exonode/chain/checkpoint"
)

// This file checks that steps lead from a run's first trust file to its last keys.

// trustFile returns the trust file that a node would export now.
func (l *life) trustFile(ctx context.Context) (*checkpoint.Policy, error) {
	text, err := l.node.TrustPolicy(ctx)
	if err != nil {
		return nil, err
	}
	return checkpoint.ParsePolicy([]byte(text))
}

// keepTrust keeps a trust file that has the keys of all founders, unless the run has one. Clients start before those keys are in
// the chain. So each fault tries, and no fault has to wait.
func (c *cluster) keepTrust() {
	for _, m := range c.all() {
		l := m.running()
		if l == nil || c.firstTrust.Load() != nil {
			continue
		}
		p, err := l.trustFile(context.Background())
		if err == nil && len(p.Groups) > c.cfg.Nodes { // each voter is a group, and so are all together
			c.firstTrust.CompareAndSwap(nil, p)
		}
	}
}

// checkSteps follows the first trust file at each node. The keys may still be changing, so it repeats a mismatch.
func (c *cluster) checkSteps() {
	first := c.firstTrust.Load()
	if first == nil {
		return
	}
	var followed *checkpoint.Policy
	for _, m := range c.all() {
		l := m.running()
		if l == nil {
			continue
		}
		var err error
		c.within(time.Minute, func() bool {
			followed, err = l.follow(first)
			return !errors.Is(err, errOtherKeys)
		})
		if err != nil {
			c.problem("the first trust file doesn't follow the steps of %s: %v", m.name, err)
			return
		}
	}
	if followed != nil && len(followed.Retired) > 0 {
		c.seen.add("trust files followed to other keys")
	}
}

var errOtherKeys = errors.New("they lead to other keys than the current ones")

// follow takes a node's steps from a trust file, and returns an error unless they lead to the node's keys.
func (l *life) follow(trust *checkpoint.Policy) (*checkpoint.Policy, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	steps, err := l.node.KeySteps(ctx)
	if err != nil {
		return nil, err
	}
	for _, step := range steps {
		if trust, err = trust.Follow(step); err != nil {
			return nil, err
		}
	}
	current, err := l.trustFile(ctx)
	if err != nil {
		return nil, err
	}
	if !slices.Equal(keysOf(trust), keysOf(current)) {
		return nil, errOtherKeys
	}
	return trust, nil
}

// keysOf returns a trust file's current keys, sorted.
func keysOf(p *checkpoint.Policy) (keys []string) {
	for _, l := range p.Logs {
		keys = append(keys, l.Key.String())
	}
	for _, k := range p.VoterKeys() {
		keys = append(keys, k.String())
	}
	slices.Sort(keys)
	return keys
}
