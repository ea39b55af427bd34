package chaos

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/internal/text/plural"
	"github.com/exonode/exonode/internal/timing/wait"
)

// RunConfig configures a run.
type RunConfig struct {
	Scenario *Scenario
	Seed     uint64
	// Binary is the exonode program; "" means the running program. Dir is the directory for the
	// cluster; "" means a temporary one.
	Binary, Dir string
	// Addrs are the API addresses of a running cluster. If they are set, Run only runs the workload
	// and the checks, without faults.
	Addrs []string
	// Enough can be closed to end the workload against that cluster early.
	Enough <-chan struct{}
	// Others are members of that cluster without an address in Addrs. They aren't compared.
	Others []string
	// Client contains the TLS configuration and Token for that cluster. VerifyArgs are the
	// equivalent arguments for `exonode verify`.
	Client     client.Config
	VerifyArgs []string
	// NoApprover means that nobody can approve the clients' requests. They then avoid operations
	// that are known to need approval.
	NoApprover bool
	// Environment is the cluster's built-in policy.
	Environment string
	// Version is the version of the program, for the report.
	Version string
	// Progress is called with a line for each event of the run, one call at a time. It may be nil.
	Progress func(at time.Duration, text string)
}

// Time limits for the parts of a run.
const (
	healLimit  = time.Minute
	watchLimit = 30 * time.Second
	// readLimit is the time limit for reading a node's chain. lameLimit replaces it, and healLimit,
	// if the cluster is in trouble.
	readLimit   = time.Minute
	lameLimit   = 10 * time.Second
	sampleEvery = 500 * time.Millisecond
	// settle is how long the workload runs before the faults begin and after they end.
	settle = 3 * time.Second
)

// run is the state of a run.
type run struct {
	cfg   RunConfig
	names []string
	addrs []string
	rec   *history.Recorder
	// lab and control are nil if the cluster isn't the lab's.
	lab     *lab.Lab
	control *Controller
	load    *load
	// changes counts the membership changes in progress.
	changes  sync.WaitGroup
	saying   sync.Mutex // held during a call of Progress
	sampling sync.Mutex // keeps the recorded samples in order

	// killApp carries out a step that kills the application. If it is nil, such steps are skipped.
	killApp func(ctx context.Context, p Planned)

	mu sync.Mutex // guards the four fields below
	// injected are the faults that last, and awaited the expectations about them.
	injected []injected
	awaited  []awaited
	// armed are the crashes whose nodes may still reach their crash point.
	armed []*armed
	// wounds are the recorded faults of damaged nodes, by node. It has a key for each node that was
	// ever damaged.
	wounds map[string][]int
	// troubles are problems after everything was healed. They are findings and don't end the run.
	troubles []string
	// unchecked becomes history.Final.Unchecked.
	unchecked map[string][]string
}

// Run plays a scenario. It returns the recorded history, and the final state of the nodes as far as
// it could be read. The caller evaluates them. Run only returns an error if the run itself failed:
// the lab didn't start, or ctx ended.
func Run(ctx context.Context, cfg RunConfig) (result *history.Result, err error) {
	if cfg.Progress == nil {
		cfg.Progress = func(time.Duration, string) {}
	}
	if cfg.Binary == "" {
		if cfg.Binary, err = os.Executable(); err != nil {
			return nil, fmt.Errorf("find the exonode binary: %w", err)
		}
	}
	r := &run{cfg: cfg, unchecked: make(map[string][]string)}
	began := time.Now()
	plan, err := cfg.Scenario.Schedule(cfg.Seed)
	if err != nil {
		return nil, err
	}
	var by people
	if len(cfg.Addrs) > 0 {
		r.addrs = cfg.Addrs
		for i := range r.addrs {
			r.names = append(r.names, fmt.Sprint("n", i+1))
		}
		r.rec = history.NewRecorder()
	} else {
		defer func() {
			if r.lab != nil {
				err = errors.Join(err, r.close())
			}
		}()
		if err := r.start(ctx); err != nil {
			return nil, err
		}
		if by, err = readPeople(r.lab.Credentials()); err != nil {
			return nil, err
		}
		r.cfg.VerifyArgs = []string{"--token-file", filepath.Join(r.lab.Credentials(), "auditor.token")}
	}
	started := len(r.names)
	if r.load, err = startLoad(ctx, r.names, r.addrs, r.rec, &cfg, by); err != nil {
		return nil, err
	}
	if idle := r.load.idle(); len(idle) > 0 {
		r.rec.Idle(idle)
		r.say("the workload does little or nothing for the checks %s", strings.Join(idle, ", "))
	}
	if r.lab != nil { // don't change the policy of a cluster that isn't ours
		r.load.writers.Go(func() { r.load.work(r.load.clients, client.Linearizable, r.load.govern) })
	}
	if err := r.suffer(ctx, plan); err != nil {
		r.load.end()
		r.load.stopWatches()
		r.load.watches.Wait()
		return nil, err
	}
	h, final, err := r.finish(ctx)
	if err != nil {
		return nil, err
	}
	if r.control != nil {
		r.names = r.control.Names() // include removed nodes, since the history refers to them
	}
	return &history.Result{
		Title: cfg.Scenario.Title, Seed: cfg.Seed, Version: cfg.Version, Began: began,
		Nodes: r.names, Joined: len(r.names) - started, History: h, Final: final,
	}, nil
}

// start starts the lab.
func (r *run) start(ctx context.Context) (err error) {
	policy, err := r.cfg.policy()
	if err != nil {
		return err
	}
	r.lab, err = lab.New(ctx, lab.Config{
		Binary: r.cfg.Binary, Nodes: r.cfg.Scenario.Nodes, Dir: r.cfg.Dir, Environment: r.cfg.Environment, Policy: policy,
		Args: r.cfg.Scenario.Args, Archive: r.cfg.Scenario.Archives(), Chaos: true, Principals: true,
	})
	if err != nil {
		return err
	}
	if err := r.lab.StartAll(ctx); err != nil {
		return err
	}
	if r.control, err = NewController(r.lab, r.cfg.Seed); err != nil {
		return err
	}
	r.control.careful = r.cfg.Scenario.Random != nil
	r.names = r.control.Names()
	r.addrs = r.lab.Addrs()
	r.rec = history.NewRecorder()
	r.say("started %s in %s", plural.Of(len(r.names), "node"), r.lab.Dir())
	return nil
}

func (r *run) close() error {
	var err error
	if r.control != nil {
		err = r.control.Close()
	}
	return errors.Join(err, r.lab.Close())
}

func (r *run) say(format string, args ...any) {
	r.saying.Lock()
	defer r.saying.Unlock()
	r.cfg.Progress(r.rec.Now(), fmt.Sprintf(format, args...))
}

// suffer plays the schedule, and heals everything at the end.
func (r *run) suffer(ctx context.Context, plan []Planned) error {
	ctx, cancel := context.WithCancel(ctx)
	var sampling sync.WaitGroup
	defer sampling.Wait()
	defer cancel()
	sampling.Go(func() { r.sample(ctx) })
	if r.control == nil {
		r.calm(ctx)
		return context.Cause(ctx)
	}
	defer r.control.startMeasuring(ctx, true)()
	if !wait.For(ctx, settle) {
		return ctx.Err()
	}
	defer r.changes.Wait()
	if err := r.play(ctx, plan); err != nil {
		return err
	}
	r.healAll(ctx)
	r.changes.Wait()
	r.await(ctx)
	if r.cfg.Scenario.Workload.ErasableNames {
		r.endExpiry(ctx)
	}
	if !wait.For(ctx, settle) {
		return ctx.Err()
	}
	r.measure(ctx)
	return nil
}

func (r *run) healAll(ctx context.Context) {
	if _, _, err := r.control.Do(ctx, Action{Verb: "heal"}); err != nil {
		r.trouble("failed to heal everything: %v", err)
	}
	r.disarmAll()
	r.fault(history.Fault{Kind: "heal", Text: "healed everything"})
}

// calm runs the workload against a cluster that isn't the lab's.
func (r *run) calm(ctx context.Context) {
	select {
	case <-time.After(settle + r.cfg.Scenario.Length):
	case <-r.cfg.Enough:
		r.say("the workload ends early")
	case <-ctx.Done():
	}
}

func (r *run) fault(f history.Fault) int {
	r.say("%s", f.Text)
	return r.rec.Fault(f)
}

// trouble records a problem at the end of the run. The run continues.
func (r *run) trouble(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	r.say("trouble: %s", text)
	r.troubles = append(r.troubles, text)
}

// patience returns the time limit for something that a healthy cluster does at once.
func (r *run) patience(well time.Duration) time.Duration {
	if len(r.troubles) > 0 {
		return min(well, lameLimit)
	}
	return well
}

// await waits until all members serve again. The limit is healLimit, or lameLimit if a node has
// ended permanently. The cluster's configuration decides who is a member.
func (r *run) await(ctx context.Context) {
	began := r.rec.Now()
	said := ""
	ctx, cancel := context.WithTimeout(ctx, healLimit)
	defer cancel()
	var why error
	for {
		err := r.back(ctx)
		if err == nil {
			r.say("all nodes serve again")
			return
		}
		why = obstacle(ctx, why, err)
		took := r.rec.Now() - began
		if ctx.Err() != nil || took > lameLimit && slices.ContainsFunc(r.names, r.lab.Removed) {
			r.trouble("the cluster did not recover within %v: %v", took.Round(time.Second), why)
			return
		}
		if text := err.Error(); text != said {
			r.say("not recovered yet: %s", text)
			said = text
		}
		wait.For(ctx, changeEvery)
	}
}

// back waits until all current members serve. It fails while one of them is damaged.
func (r *run) back(ctx context.Context) error {
	err := r.control.settle(ctx)
	r.names, r.addrs = r.control.Members()
	if err != nil {
		return fmt.Errorf("get the cluster's members: %w", err)
	}
	if _, err := r.control.Revive(ctx); err != nil {
		return err
	}
	r.repairs(ctx)
	if damaged := r.control.Damaged(); len(damaged) > 0 {
		return fmt.Errorf("the repair of %s is not complete", strings.Join(damaged, ", "))
	}
	if err := r.control.sharedIdentity(); err != nil {
		return err
	}
	if err := r.lab.WaitReady(ctx, r.names...); err != nil {
		return err
	}
	return r.refill(ctx)
}

// refill returns nil unless a node says that the archive disagrees with the chain. In that case, it refills the archive
// from the nodes' disks, and returns an error, so that the caller checks again.
func (r *run) refill(ctx context.Context) error {
	for _, s := range statuses(ctx, r.control.client(), r.addrs) {
		if s.Storage == nil || s.Storage.Usage == nil {
			continue
		}
		if problem := s.Storage.Usage.Archive.Disagreement(); problem != nil {
			cmd := exec.CommandContext(ctx, r.cfg.Binary, "cluster", "refill-archive", "--addr", strings.Join(r.addrs, ","))
			cmd.Env = lab.Environment()
			out, _ := cmd.CombinedOutput() // the next status shows whether it has worked
			return fmt.Errorf("the archive disagrees with the chain: %s; cluster refill-archive says: %s", problem.Text, bytes.TrimSpace(out))
		}
	}
	return nil
}

// finish ends the workload and reads the data of all nodes. It records anything unreadable as a
// trouble. It only returns an error if ctx ends.
func (r *run) finish(ctx context.Context) (*history.History, *history.Final, error) {
	r.load.end()
	own := r.cfg.Client
	own.Addresses = r.addrs
	own.Workspace = "chaos"
	own.RetryFor = healLimit
	admin, err := client.New(own)
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = admin.Close() }() // nothing is in flight
	size := r.size(ctx, admin)
	// There is one more event after the compared entries, so that the watches see all of those.
	r.load.until.Store(size)
	r.last(ctx, admin, size)
	ended := r.rec.Now() // the clients have ended; watches may still catch up
	seen, cancel := context.WithTimeout(ctx, r.patience(watchLimit))
	defer cancel()
	r.load.endWatches(seen)
	h := r.rec.End()
	h.Length = ended
	size = covers(size, h.Deliveries)
	r.say("reading the data of all nodes")
	final := r.final(ctx, admin, size)
	r.inspect(ctx, final)
	final.Troubles = append(final.Troubles, r.panics()...)
	return h, final, context.Cause(ctx)
}

// covers returns a size that includes everything that was delivered. Nodes may write entries of
// their own, and watches may deliver them, after the size was read and before the watches know it.
func covers(size uint64, delivered []history.Delivery) uint64 {
	for _, d := range delivered {
		size = max(size, d.Sequence+1)
	}
	return size
}

// size returns the final length of the chain, as reported by the cluster. If the cluster doesn't
// answer, it is that of the longest chain of any node.
func (r *run) size(ctx context.Context, admin *client.Client) (size uint64) {
	err := within(ctx, r.patience(watchLimit), func(ctx context.Context) error {
		for size == 0 {
			h, err := admin.Head(ctx)
			if err != nil {
				return err
			}
			size = h.Size
		}
		return nil
	})
	if err == nil {
		return size
	}
	r.trouble("read the head: %v", err)
	for _, addr := range r.addrs {
		node, err := admin.On(addr)
		if err != nil {
			continue
		}
		_ = within(ctx, time.Second, func(ctx context.Context) error { // nodes that don't answer are found below
			h, err := node.At(client.Stale).Head(ctx)
			size = max(size, h.Size)
			return err
		})
	}
	return size
}

// within calls call with a time limit.
func within(ctx context.Context, limit time.Duration, call func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return call(ctx)
}
