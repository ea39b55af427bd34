package chaos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/exonode/exonode/chaos/corrupt"
	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/client"
)

const (
	verbCorrupt = "corrupt"
	// maxSeed keeps the seeds that the lab picks short enough to type.
	maxSeed = 1_000_000
	// mostDamages limits how often a careful controller damages a node. A node gives up on its disk
	// after five repairs.
	mostDamages = 4
	// setAside is the directory to which a node moves its state before it rejoins.
	setAside = "damaged"
)

// Damages returns the values of Action.Damage.
func Damages() (names []string) {
	for _, kind := range corrupt.Kinds {
		names = append(names, string(kind))
	}
	return names
}

func parseCorrupt(a *Action, w []string) (err error) {
	if err := oneNode(a, w[:min(1, len(w))]); err != nil {
		return err
	}
	w = w[1:]
	if i := len(w) - 2; i >= 0 && w[i] == "seed" {
		if a.Seed, err = strconv.ParseUint(w[i+1], 10, 64); err != nil || a.Seed == 0 {
			return fmt.Errorf("%q is not a seed: use a number from 1 on", w[i+1])
		}
		w = w[:i]
	}
	if i := len(w) - 1; i >= 0 && slices.Contains(Damages(), w[i]) {
		a.Damage = w[i]
		w = w[:i]
	}
	if len(w) == 0 {
		return nil
	}
	a.File = w[0]
	if _, err := path.Match(a.File, ""); err != nil {
		return fmt.Errorf("%s: %w", a.File, err)
	}
	if !filepath.IsLocal(a.File) {
		return fmt.Errorf("%s is outside the node's data directory: use a relative path, such as raft/raft.db", a.File)
	}
	return noWords(a, w[1:])
}

// damages reports whether an action leaves a node with a disk that it has to repair.
func (a *Action) damages() bool { return a.Verb == verbCorrupt || a.revertsNode }

// corrupt damages a file of a node, or rolls the node back. It returns the node's name and what it did.
// It calls begun if it has to wait.
func (c *Controller) corrupt(ctx context.Context, a Action, begun func()) (name, text string, err error) {
	leader, err := c.leaderFor(ctx, &a, begun)
	if err != nil {
		return "", "", err
	}
	c.mu.Lock()
	groups, err := c.resolve(&a, leader)
	if a.Seed == 0 {
		a.Seed = 1 + c.rand.Uint64N(maxSeed)
	}
	c.mu.Unlock()
	if err != nil {
		return "", "", err
	}
	name = groups[0][0]
	if c.careful {
		begun()
		if err := c.awaitSafe(ctx, name); err != nil {
			return "", "", err
		}
		defer c.changing.Unlock()
	}
	if a.revertsNode {
		return name, name + " is rolled back to a snapshot", c.revert(name)
	}
	file, what, err := damageOne(c.lab.DataDir(name), &a)
	if err != nil {
		return "", "", fmt.Errorf("damage a file of %s: %w", name, err)
	}
	c.mu.Lock()
	c.admit(name).hits++
	c.mu.Unlock()
	begun()
	c.scrub(ctx, name)
	return name, fmt.Sprintf("damaged %s of %s: %s (seed %d)", file, name, what, a.Seed), nil
}

// damageOne damages one of the files in dir that an action names.
func damageOne(dir string, a *Action) (file, what string, err error) {
	if dir, err = filepath.EvalSymlinks(dir); err != nil {
		return "", "", err
	}
	all, err := corrupt.Files(corrupt.Disk, dir)
	if err != nil {
		return "", "", err
	}
	all = slices.DeleteFunc(all, func(file string) bool {
		real, err := filepath.EvalSymlinks(filepath.Join(dir, file))
		return err != nil || real != filepath.Join(dir, file) || matches(setAside, file) // a link may lead outside
	})
	pattern := path.Clean(filepath.ToSlash(a.File))
	files := slices.DeleteFunc(slices.Clone(all), func(file string) bool { return !matches(pattern, file) })
	if len(files) == 0 {
		return "", "", fmt.Errorf("no file matches %s; it has %s", pattern, strings.Join(all, ", "))
	}
	rng := rand.New(rand.NewPCG(a.Seed, 3))
	for _, i := range rng.Perm(len(files)) {
		what, err = corrupt.File(corrupt.Disk, filepath.Join(dir, files[i]), cmp.Or(corrupt.Kind(a.Damage), corrupt.Flip), rng)
		if !errors.Is(err, corrupt.ErrNothing) && !errors.Is(err, fs.ErrNotExist) { // a running node deletes files
			return files[i], what, err
		}
	}
	return "", "", err
}

// matches reports whether a pattern matches a file, or a directory above it.
func matches(pattern, file string) bool {
	ok, _ := path.Match(pattern, file) // an invalid pattern matches nothing
	return ok || file != "." && matches(pattern, path.Dir(file))
}

// errRisky means that a careful controller skipped damage.
var errRisky = errors.New("the cluster might not be able to repair it")

// awaitSafe waits until the cluster could repair any damage to a node. If it returns nil, the caller
// holds c.changing.
func (c *Controller) awaitSafe(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, leaderLimit)
	defer cancel()
	var why error
	err := until(ctx, func() (bool, error) {
		sample := c.Sample(ctx)
		members, err := c.configuration(ctx)
		if err != nil {
			why = cmp.Or(why, err)
		} else if !c.changing.TryLock() {
			why = errChanging
		} else {
			why = c.risk(name, sample, members)
			if why != nil {
				c.changing.Unlock()
			}
		}
		return why == nil, nil
	})
	if err != nil {
		return fmt.Errorf("%w: %w", errRisky, why)
	}
	return nil
}

// risk says why the cluster might not be able to repair damage to a node, or returns nil.
func (c *Controller) risk(name string, s history.Sample, members []client.Member) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if damaged := c.damagedNodes(); len(damaged) > 0 {
		return fmt.Errorf("%s is still damaged", damaged[0])
	}
	if p := c.patients[name]; p != nil && p.hits >= mostDamages {
		return fmt.Errorf("%s was damaged %d times already", name, p.hits)
	}
	if suffrageOf(members, c.ids[name]) != "voter" {
		return fmt.Errorf("%s is no voter", name)
	}
	voters := 0
	healthy := 0
	for _, m := range members {
		if m.Suffrage == "voter" {
			voters++
		}
	}
	for _, n := range s.Nodes {
		faulty := slices.ContainsFunc(c.active, func(a *Active) bool { return slices.Contains(a.Nodes, n.Name) })
		if n.Name != name && n.Leader != "" && !faulty && suffrageOf(members, c.ids[n.Name]) == "voter" {
			healthy++
		}
	}
	if 2*healthy <= voters {
		return fmt.Errorf("only %d of the %d voters would be healthy", healthy, voters)
	}
	return nil
}

// corrupt carries out an action that damages a node, and records it. The fault lasts until the node is whole.
func (r *run) corrupt(ctx context.Context, a Action, begun func()) {
	name, text, err := r.control.corrupt(ctx, a, begun)
	begun()
	if err != nil {
		r.say("not done: %s: %v", a, err)
		r.miss(a, err)
		return
	}
	id := r.fault(history.Fault{Kind: a.Verb, Text: text, Nodes: []string{name}})
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.wounds == nil {
		r.wounds = make(map[string][]int)
	}
	r.wounds[name] = append(r.wounds[name], id)
}

// repairs records the nodes that have become whole.
func (r *run) repairs(ctx context.Context) {
	for _, done := range r.control.examine(ctx) {
		r.mu.Lock()
		ids := r.wounds[done.name]
		if len(ids) > 0 {
			r.wounds[done.name] = nil
		}
		r.mu.Unlock()
		r.say("%s", done.text)
		for _, id := range ids {
			r.rec.Fault(history.Fault{Kind: "heal", Text: done.text, Nodes: []string{done.name}, Mends: id})
		}
	}
}
