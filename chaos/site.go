package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
)

// This file adds a standby, and lets it take over from a lost site.

const (
	verbStandby  = "standby"
	verbLoseSite = "lose-site"
)

// validateSiteLoss returns an error unless the scenario loses its site at most once, after it has added a standby.
func (s *Scenario) validateSiteLoss() error {
	stepsWith := func(verb string) []Step {
		return slices.DeleteFunc(slices.Clone(s.Steps), func(st Step) bool { return strings.TrimSpace(st.Do) != verb })
	}
	losses := stepsWith(verbLoseSite)
	switch {
	case len(losses) == 0:
		return nil
	case len(losses) > 1 || losses[0].Every > 0:
		return errors.New("steps: a run can lose its site only once")
	case !slices.ContainsFunc(stepsWith(verbStandby), func(st Step) bool { return st.At < losses[0].At }):
		return errors.New("steps: lose-site needs an earlier step with do: standby")
	}
	return nil
}

func (c *Controller) addStandby(ctx context.Context) (string, error) {
	n, err := c.add(c.lab.AddStandby)
	if err != nil {
		return "", err
	}
	if err := c.awaitRole(ctx, n); err != nil {
		return "", fmt.Errorf("%s did not become a standby: %w", n.Name, err)
	}
	return n.Name + " joined as a standby", c.lab.WaitReady(ctx, n.Name)
}

// loseSite destroys all nodes but the first standby, and recovers that. The others then join it with empty disks. It
// calls destroyed before the recovery, and returns once the standby serves.
func (c *Controller) loseSite(ctx context.Context, destroyed func()) (string, error) {
	survivor, lost, err := c.killSite()
	if err == nil {
		destroyed()
		err = c.lab.TakeOver(ctx, survivor, lost)
	}
	if err == nil {
		err = c.lab.WaitReady(ctx, survivor)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.takingOver = false
	if err != nil {
		return "", err
	}
	_, err = c.arrange()
	return fmt.Sprintf("%s took over after the loss of %s, which join as new nodes", survivor, strings.Join(lost, ", ")), err
}

// killSite kills all members but the first standby, and sets takingOver.
func (c *Controller) killSite() (survivor string, lost []string, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	nodes := c.lab.Nodes()
	at := slices.IndexFunc(nodes, func(n lab.Node) bool { return n.Standby && !c.gone[n.Name] })
	if at < 0 {
		return "", nil, fmt.Errorf("%w: no node could take over; first add one with the action standby", ErrAction)
	}
	c.takingOver = true
	survivor = nodes[at].Name
	lost = without(c.members(), []string{survivor})
	// All die at once, or else the leader could still pass on what it has acknowledged.
	killed := make(chan error)
	for _, name := range lost {
		go func() { killed <- ignoreDown(c.lab, name, c.lab.Kill(name)) }()
	}
	for range lost {
		err = errors.Join(err, <-killed)
	}
	return survivor, lost, err
}

// loseSite carries out that action in a run. The clients are lost with their site, and new writers follow.
func (r *run) loseSite(ctx context.Context) error {
	r.changes.Wait()
	recovery, cancel := context.WithTimeout(ctx, changeLimit)
	defer cancel()
	var loss history.SiteLoss
	fault := 0
	text, err := r.control.loseSite(recovery, func() {
		loss.At = r.rec.Now()
		fault = r.fault(history.Fault{Kind: "members", Text: "the first site was destroyed"})
		r.load.end()
		r.load.stopWatches()
		r.load.watches.Wait()
		loss.Command = r.rec.Now()
	})
	if err != nil {
		return fmt.Errorf("let the standby take over: %w", err)
	}
	r.rec.LoseSite(loss)
	r.fault(history.Fault{Kind: "heal", Text: text, Mends: fault})
	r.load = r.load.successor(r.control.Members())
	return nil
}

// successor starts streams in place of a load that has ended. They know nothing of the entries that were lost.
func (l *load) successor(names, addrs []string) *load {
	next := &load{
		Workload: l.Workload, names: names, addrs: addrs, rec: l.rec, seed: l.seed, people: l.people, noApprover: true,
		client: l.client, source: l.source + "-after",
	}
	next.Pause = max(l.Pause, 25*time.Millisecond)                     // they only show that writes go on while the new nodes join
	next.writing, next.stop = context.WithCancel(context.Background()) // Run ends every load
	next.watching, next.stopWatches = context.WithCancel(context.Background())
	for i := range max(l.Streams, 2) {
		worker := l.clients + 1 + i // the policy's worker has the number l.clients
		next.writers.Go(func() { next.work(worker, client.Linearizable, next.stream) })
	}
	return next
}
