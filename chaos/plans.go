package chaos

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/exonode/exonode/internal/faults"
	"github.com/exonode/exonode/internal/timing/wait"
)

// write writes each node's faults to disk, where a node finds them when it starts or wakes. Call it after each
// change of the faults, before c.mu is released.
func (c *Controller) write() error {
	c.effects.Update(time.Now(), c.claims())
	var errs []error
	for _, n := range c.lab.Nodes() {
		errs = append(errs, c.lab.WritePlan(n.Name, c.planOf(n.Name)))
	}
	return errors.Join(errs...)
}

// tell sends each running node its current faults. Nodes that have just started read them from
// disk. The caller must not hold c.mu, since a node may be slow to answer.
func (c *Controller) tell(ctx context.Context, started []string) error {
	c.mu.Lock()
	c.untold = false
	c.mu.Unlock()
	nodes := c.lab.Nodes()
	errs := make([]error, len(nodes))
	var telling sync.WaitGroup
	for i, n := range nodes {
		if slices.Contains(started, n.Name) {
			continue
		}
		telling.Go(func() {
			lock := c.tellingOf(n.Name)
			lock.Lock()
			defer lock.Unlock()
			// Get the current plan, which may include later actions.
			plan := func(retry bool) (p faults.Plan, wanted bool) {
				c.mu.Lock()
				defer c.mu.Unlock()
				if retry && c.damaged(n.Name) { // it only listens after its repair
					c.untold = true
					return p, false
				}
				return c.planOf(n.Name), c.lab.Running(n.Name) && !c.paused(n.Name)
			}
			if err := putPlan(ctx, n.Chaos, plan); err != nil {
				errs[i] = fmt.Errorf("send the faults to %s: %w", n.Name, err)
			}
		})
	}
	telling.Wait()
	return errors.Join(errs...)
}

func (c *Controller) tellingOf(name string) *sync.Mutex {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.telling[name] == nil {
		c.telling[name] = new(sync.Mutex)
	}
	return c.telling[name]
}

func (c *Controller) paused(name string) bool {
	return slices.ContainsFunc(c.active, func(a *Active) bool { return a.Verb == "pause" && slices.Contains(a.Nodes, name) })
}

// planOf returns all faults of a node: the sum of all actions.
func (c *Controller) planOf(name string) faults.Plan {
	p := faults.Plan{Links: make(map[string]faults.Link), Archive: c.archiveFaults()}
	for _, other := range append(c.Names(), App) {
		l := c.linkOf(name, other)
		l.Deaf = c.linkOf(other, name).Cut
		if l != (faults.Link{}) {
			p.Links[other] = l
		}
	}
	for _, a := range c.active {
		if !slices.Contains(a.Nodes, name) {
			continue
		}
		switch a.Verb {
		case "disk":
			p.Disk = a.disk()
		case loseAnswers:
			p.LoseAnswers = true
		case verbRefuse:
			p.Refuse = a.Status
		case hangConnects:
			p.HangConnects = true
		case "clock":
			p.Clock.Offset = faults.Duration(a.Offset)
		case "crash":
			p.Crash = faults.Crash{Point: a.Point, After: a.After}
		}
	}
	return p
}

// linkOf returns the faults of what one node sends to another.
func (c *Controller) linkOf(from, to string) (l faults.Link) {
	for _, a := range c.active {
		if from != to && a.concerns(from, to) {
			l = l.Plus(a.link())
		}
	}
	return l
}

// concerns reports whether an action affects what one node sends to another.
func (a *Active) concerns(from, to string) bool {
	in := func(i int, name string) bool { return slices.Contains(a.groups[i], name) }
	if (from == App || to == App) && !slices.Contains(a.Nodes, App) {
		return false
	}
	switch a.Verb {
	case "partition":
		// A node outside all groups isn't cut from any other.
		at := func(name string) int {
			return slices.IndexFunc(a.groups, func(g []string) bool { return slices.Contains(g, name) })
		}
		return at(from) >= 0 && at(to) >= 0 && at(from) != at(to)
	case "oneway":
		return in(0, from) && in(1, to)
	case "isolate", "slow", "drop", "reorder", "throttle", "reset":
		if len(a.groups) == 2 {
			return in(0, from) && in(1, to) || in(1, from) && in(0, to)
		}
		return in(0, from) || in(0, to)
	}
	return false
}

// tellLimit is the time limit for sending a plan. A node that was just started on a busy machine
// may not be listening yet.
const tellLimit = 15 * time.Second

// planClient keeps its connections open. A node that can't open more files doesn't accept new ones,
// so it couldn't be healed.
var planClient = &http.Client{Transport: new(http.Transport)}

// putPlan replaces a node's plan by the current one. It retries as long as the node is supposed to
// have a plan.
func putPlan(ctx context.Context, addr string, plan func(retry bool) (p faults.Plan, wanted bool)) error {
	ctx, cancel := context.WithTimeout(ctx, tellLimit)
	defer cancel()
	var last error
	for {
		p, wanted := plan(last != nil)
		if !wanted {
			return nil
		}
		if last != nil && ctx.Err() != nil {
			return last
		}
		b, err := json.Marshal(p)
		if err != nil {
			return err
		}
		req, err := http.NewRequestWithContext(ctx, http.MethodPut, "http://"+addr+"/plan", bytes.NewReader(b))
		if err != nil {
			return err
		}
		resp, err := planClient.Do(req)
		if err == nil {
			text, rerr := io.ReadAll(io.LimitReader(resp.Body, 4096))
			resp.Body.Close()
			if resp.StatusCode == http.StatusNoContent {
				return nil
			}
			return errors.Join(rerr, fmt.Errorf("%s: %s", resp.Status, strings.TrimSpace(string(text))))
		}
		last = err
		wait.For(ctx, 50*time.Millisecond) // the node may be about to listen
	}
}
