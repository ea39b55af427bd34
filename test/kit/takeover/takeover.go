//go:build unix

// Package takeover destroys a site under load, and checks that a durable sender loses no event. The tests of the
// senders use it.
package takeover

import (
	"bufio"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/test/kit/kills"
	"github.com/exonode/exonode/test/kit/sites"
)

var trials = flag.Int("trials", 2, "how often to destroy the site with a standby, and with a backup")

const (
	// lag is the least number of entries that only the lost site has.
	lag = 150
	// pace is the time between two events.
	pace = 3 * time.Millisecond
)

// Sender returns the process of an application with a durable sender, which has its default settings. The process
// reads numbers from its input. For each, it adds an event of kills.Kind with the payload {"n":NUMBER}, and then
// prints the number. A process with the same task continues with the same queue.
type Sender func(kills.Task) *exec.Cmd

// Accept is the loop of such a process.
func Accept(add func(chain.Event) error) error {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		if err := add(chain.Event{Kind: kills.Kind, Payload: fmt.Appendf(nil, `{"n":%s}`, lines.Text())}); err != nil {
			return err
		}
		fmt.Println(lines.Text())
	}
	return nil
}

// Trials runs all trials, each with a new sender. In every second one, the sender is killed with the site.
func Trials(t *testing.T, newSender func(*testing.T) Sender) {
	for name, protect := range map[string]protection{"standby": withStandby, "backup": withBackup} {
		for n := range *trials {
			t.Run(fmt.Sprintf("%s-%d", name, n), func(t *testing.T) {
				t.Parallel()
				trial(t, protect, newSender(t), n%2 == 1)
			})
		}
	}
}

// A protection copies the first site's entries. freeze stops that, and takeOver makes the second site from the copy.
type protection func(s *sites.Sites, first, second sites.Place) (freeze, takeOver func())

func withStandby(s *sites.Sites, first, second sites.Place) (freeze, takeOver func()) {
	standby := s.Serve(second, "--standby", "--seeds", first.Peer)
	freeze = func() {
		s.AwaitSize(s.Client(second), s.Size(s.Client(first)))
		s.Must(standby.Process.Signal(syscall.SIGSTOP))
	}
	return freeze, func() {
		sites.Kill(standby)
		s.Run("cluster", "recover", "--data-dir", second.Name, "--reason", "first site lost", "--yes")
	}
}

func withBackup(s *sites.Sites, first, second sites.Place) (freeze, takeOver func()) {
	location := filepath.Join(s.Dir, "backup")
	follower := s.Start("backup", s.Command("backup", "follow", location, "--addr", first.API))
	s.Await(func() error { return s.Command("backup", "verify", location).Run() })
	freeze = func() {
		s.Must(follower.Process.Signal(syscall.SIGTERM)) // it adds a last part
		s.Must(follower.Wait())
	}
	return freeze, func() { s.Run("restore", location, "--data-dir", second.Name, "--cluster", "cluster.json") }
}

func trial(t *testing.T, protect protection, sender Sender, restart bool) {
	s := sites.New(t)
	first := s.NewPlace("first")
	second := s.NewPlace("second")
	s.Run("init", "--environment", "development")
	voter := s.Serve(first, "--bootstrap-expect", "1")
	freeze, takeOver := protect(s, first, second)

	old := s.Client(first)
	app := &application{Sites: s, t: t, sender: sender, task: kills.Task{Dir: t.TempDir()}}
	stop := app.run(first.API, second.API)
	s.AwaitSize(old, s.Size(old)+lag)
	freeze()
	s.AwaitSize(old, s.Size(old)+lag)
	acknowledged := s.Size(old)
	sites.Kill(voter)
	if restart {
		stop()
	}

	takeOver()
	s.Serve(second)
	survivor := s.Client(second)
	if restart {
		app.run(second.API)
	}
	shared := app.sharedSize(survivor)
	if shared+lag/2 > acknowledged {
		t.Fatalf("the trial shows nothing: the second site has %d of %d entries", shared, acknowledged)
	}
	s.AwaitSize(survivor, acknowledged+lag)
	accepted := app.accepted()
	s.Await(func() error { return app.check(survivor, accepted) })
	t.Logf("the site was lost with at least %d entries; all %d accepted events are in the chain once, in order", acknowledged-shared, len(accepted))
}

// application keeps a sender under load.
type application struct {
	*sites.Sites
	t      *testing.T
	sender Sender
	task   kills.Task
	next   int // the load's goroutine owns it

	mu      sync.Mutex
	numbers []int
}

// run starts the process, and returns a function that kills it.
func (a *application) run(addresses ...string) (stop func()) {
	a.task.Addresses = addresses
	cmd := a.sender(a.task)
	in, err := cmd.StdinPipe()
	a.Must(err)
	out, err := cmd.StdoutPipe()
	a.Must(err)
	a.Start("sender", cmd)
	var load sync.WaitGroup
	load.Go(func() { a.load(in, bufio.NewScanner(out)) })
	stop = func() {
		_ = cmd.Process.Kill() // it may have ended
		load.Wait()
		_ = cmd.Wait() // for its locks
	}
	a.t.Cleanup(stop)
	return stop
}

func (a *application) load(in io.Writer, out *bufio.Scanner) {
	tick := time.NewTicker(pace)
	defer tick.Stop()
	for range tick.C {
		a.next++
		if _, err := fmt.Fprintln(in, a.next); err != nil || !out.Scan() || out.Text() != strconv.Itoa(a.next) {
			return
		}
		a.mu.Lock()
		a.numbers = append(a.numbers, a.next)
		a.mu.Unlock()
	}
}

func (a *application) accepted() []int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.numbers)
}

// sharedSize returns the number of entries that a new epoch has taken over.
func (a *application) sharedSize(c *client.Client) uint64 {
	for e, err := range c.List(a.t.Context(), client.ListQuery{}) {
		a.Must(err)
		if e.Header.Kind == catalog.KindChainRecover {
			return e.Sequence
		}
	}
	a.t.Fatal("the chain has no new epoch")
	return 0
}

// check returns an error while an accepted event is missing. It fails the test if one is doubled or overtaken, or has an outbox.skip.
func (a *application) check(c *client.Client, accepted []int) error {
	var recorded []int
	for e, err := range c.List(a.t.Context(), client.ListQuery{}) {
		a.Must(err)
		if e.Header.Kind == catalog.KindOutboxSkip {
			a.t.Fatalf("entry %d is an outbox.skip: %s", e.Sequence, e.Envelope.Payload)
		}
		if e.Header.Kind != kills.Kind {
			continue
		}
		var payload struct{ N int }
		a.Must(json.Unmarshal(e.Envelope.Payload, &payload))
		if len(recorded) > 0 && payload.N <= recorded[len(recorded)-1] {
			a.t.Fatalf("entry %d has event %d, after event %d", e.Sequence, payload.N, recorded[len(recorded)-1])
		}
		recorded = append(recorded, payload.N)
	}
	for _, n := range accepted {
		if _, found := slices.BinarySearch(recorded, n); !found {
			return fmt.Errorf("event %d was accepted, and is not in the chain", n)
		}
	}
	return nil
}
