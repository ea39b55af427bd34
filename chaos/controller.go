package chaos

import (
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/exonode/exonode/chaos/effects"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
)

// Controller carries out actions on a lab. Its methods are safe for concurrent use. If an action
// has to wait, for example for a leader, it doesn't delay the others.
type Controller struct {
	lab  *lab.Lab
	rand *rand.Rand // guarded by mu
	// effects knows what the faults have done, from the measurements of meter.
	effects effects.Tracker
	meter   *meter

	// mu guards the fields below. It is held while affected nodes are determined, and while
	// processes are started or ended. It is never held during a request to a node.
	mu    sync.Mutex
	admin *client.Client
	// replaced are earlier values of admin. They may still be in use.
	replaced []*client.Client
	// ids are the node ids of all nodes that have answered so far, by their names in the lab. A node
	// gets a new one if it rejoins.
	ids map[string]string
	// active are the actions that were carried out and not undone, in order. The elements are only
	// replaced, never changed.
	active []*Active
	// last is the ID of the newest fault.
	last int
	// crashed are the nodes that have reached the crash point of an action, by the action's ID.
	crashed map[int][]string
	// leader is the node that led at the last sample, or "".
	leader string
	// minority is the last minority that was selected.
	minority []string
	// timeless reports whether the clocks of a quorum were wrong at the same time.
	timeless bool
	// gone are the nodes that were or are being removed from the cluster. After settle, they are
	// those outside the cluster's configuration.
	gone map[string]bool
	// takingOver keeps all nodes from being started, while a standby is recovered.
	takingOver bool
	// telling has a lock per node. It is held while the node gets its plan, so that the newest plan
	// arrives last.
	telling map[string]*sync.Mutex
	// untold reports that some node may lack its current plan. Revive sends the plans again.
	untold bool
	// patients has the nodes that were ever damaged.
	patients map[string]*patient
	// spoiled has the faults whose objects in the archive haven't been restored.
	spoiled []*Active
	// snapshots are those that run, or haven't run yet. overwritten has the objects that they shouldn't have written.
	snapshots   []*snapshot
	overwritten []string

	// careful prevents damage that the cluster can't repair, for runs with random faults. It is set
	// before the first action.
	careful bool

	// changing is held during a membership change, since there can only be one at a time.
	changing sync.Mutex
}

// NewController returns a controller for a lab whose nodes were started for chaos. The caller must
// close it.
func NewController(l *lab.Lab, seed uint64) (*Controller, error) {
	c := &Controller{
		lab:      l,
		meter:    newMeter(),
		rand:     rand.New(rand.NewPCG(seed, 1)),
		ids:      make(map[string]string),
		gone:     make(map[string]bool),
		crashed:  make(map[int][]string),
		telling:  make(map[string]*sync.Mutex),
		patients: make(map[string]*patient),
	}
	return c, c.connect()
}

// connect creates a client for all nodes of the lab.
func (c *Controller) connect() error {
	admin, err := client.New(c.config())
	if err != nil {
		return err
	}
	if c.admin != nil {
		c.replaced = append(c.replaced, c.admin)
	}
	c.admin = admin
	return nil
}

// config returns the configuration of the controller's clients.
func (c *Controller) config() client.Config {
	cfg := c.lab.OwnConfig()
	cfg.Stall = time.Second
	cfg.RetryFor = 10 * time.Second
	return cfg
}

// client returns the current client for all nodes.
func (c *Controller) client() *client.Client {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.admin
}

// Close closes the controller and its snapshots. It leaves the lab as it is.
func (c *Controller) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	err := c.admin.Close()
	for _, old := range c.replaced {
		err = errors.Join(err, old.Close())
	}
	for _, s := range c.snapshots {
		err = errors.Join(err, s.Close())
	}
	c.replaced = nil
	c.snapshots = nil
	return err
}
