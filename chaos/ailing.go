package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/internal/timing/wait"
)

// This file finds the nodes that should answer but don't, and waits for them.

// wellLimit is how long nodes may take to answer after they were started.
const wellLimit = 10 * time.Second

// ailing returns the names of the nodes that don't answer although no action explains it.
func (c *Controller) ailing(s *history.Sample) (names []string) {
	active := c.Active()
	for i := range s.Nodes {
		n := &s.Nodes[i]
		c.mu.Lock()
		explained := c.removed(n.Name) || n.Up && c.damaged(n.Name) // it answers after its repair
		c.mu.Unlock()
		if n.Answered || n.Paused || explained || slices.ContainsFunc(active, func(a Active) bool { return slices.Contains(a.Nodes, n.Name) }) {
			continue
		}
		names = append(names, n.Name)
	}
	return names
}

// ailment describes an ailing node.
func (c *Controller) ailment(name string) string {
	return fmt.Sprintf("%s does not answer; see its log, %s", name, c.lab.LogFile(name))
}

// awaitWell waits for the ailing nodes. Its error names those that haven't answered in time.
func (c *Controller) awaitWell(ctx context.Context) error {
	ailing := func() []string {
		s := c.Sample(ctx)
		return c.ailing(&s)
	}
	var ailments []string
	for _, name := range awaitAnswers(ctx, ailing) {
		ailments = append(ailments, c.ailment(name))
	}
	if len(ailments) == 0 {
		return nil
	}
	return errors.New(strings.Join(ailments, "; "))
}

// awaitAnswers waits until each ailing node has answered once, and returns those that haven't. On a busy machine,
// the nodes may never all answer the same sample.
func awaitAnswers(ctx context.Context, ailing func() []string) (silent []string) {
	began := time.Now()
	silent = ailing()
	for len(silent) > 0 {
		if time.Since(began) >= wellLimit || !wait.For(ctx, 100*time.Millisecond) {
			break
		}
		still := ailing()
		silent = slices.DeleteFunc(silent, func(name string) bool { return !slices.Contains(still, name) })
	}
	return silent
}
