package chaos

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/internal/timing/wait"
)

// A lab for manual use runs in its own process, the supervisor. It accepts actions on a socket in
// the lab's directory. Anybody who can write to that directory can inject faults.

const socketName = "control.sock"

// Reachable returns an error if the path of a lab's directory is too long for a socket in it.
func Reachable(dir string) error {
	most := len(syscall.RawSockaddrUnix{}.Path) - 1 - len("/"+socketName)
	if n := len(filepath.Clean(dir)); n > most {
		return fmt.Errorf("the path of the lab's directory has %d bytes; the limit is %d, since it contains a socket", n, most)
	}
	return nil
}

// socket returns the path of a lab's socket. Only an announced lab can have one in a directory with
// a long path.
func socket(dir string) string {
	if Reachable(dir) != nil {
		dir = lab.Link(dir)
	}
	return filepath.Join(dir, socketName)
}

// LabStatus is the state of a lab as reported by its supervisor.
type LabStatus struct {
	Dir    string         `json:"dir"`
	Nodes  []lab.Node     `json:"nodes"`
	Sample history.Sample `json:"sample"`
	// Active lists the current faults in the order in which they were injected.
	Active []string `json:"active"`
	// Faults are the same faults in detail.
	Faults []LabFault `json:"faults"`
	// Ailing lists the nodes that don't answer although no fault explains it.
	Ailing []string `json:"ailing,omitempty"`
	// Damaged lists the nodes with damage that isn't known to be repaired.
	Damaged []string `json:"damaged,omitempty"`
	// Gone lists the nodes that were permanently removed from the cluster.
	Gone []string `json:"gone,omitempty"`
	// Copies lists those of them that ended because another process has their identity.
	Copies []string `json:"copies,omitempty"`
	lab.Access
}

// Members returns the nodes that weren't removed from the cluster.
func (s *LabStatus) Members() []lab.Node {
	return slices.DeleteFunc(slices.Clone(s.Nodes), func(n lab.Node) bool { return slices.Contains(s.Gone, n.Name) })
}

// LabFault is a current fault of a lab.
type LabFault struct {
	// ID names the fault in `heal ID`.
	ID int `json:"id"`
	// Action is the fault in the syntax of ParseAction, and Text describes it for people.
	Action string   `json:"action"`
	Text   string   `json:"text"`
	Nodes  []string `json:"nodes"`
	// Until is when the fault heals by itself, if it does.
	Until time.Time `json:"until,omitzero"`
	// Effect is what the lab has measured. It is nil if the fault needs no measurement, like a kill.
	Effect *history.Effect `json:"effect,omitempty"`
}

// ErrNoLab means that no lab runs in a directory. Start one first.
var ErrNoLab = errors.New("no chaos lab is running here")

// Hooks tell the owner of a supervisor what happens. They are called one at a time.
type Hooks struct {
	// Ready is called once all nodes serve. If it returns an error, the lab stops.
	Ready func() error
	// Ended is called when a node has ended by itself, unless a fault explains it. If a node fails
	// to repair its data, it is only called for the first attempt. It may be nil.
	Ended func(lab.Ended)
	// Deaf is called if the supervisor can't accept actions, and the nodes run anyway. If it is nil,
	// the lab stops instead.
	Deaf func(error)
	// Command returns the start of the shell commands for the lab in a directory, which the console
	// shows. It may be nil, and may be called at any time.
	Command func(dir string) string
}

// Supervise runs a lab until ctx ends or it gets a request to stop, and then closes it. It carries
// out the actions that arrive on the socket, heals faults when their time is over, and restarts
// nodes that end by themselves. The socket is removed last: once it is gone, all nodes have stopped.
func Supervise(ctx context.Context, l *lab.Lab, hooks Hooks) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if err := startMembers(ctx, l); err != nil {
		return errors.Join(err, l.Close())
	}
	defer l.Close() // in case of an error below
	c, err := NewController(l, uint64(time.Now().UnixNano()))
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }() // the process is about to end
	_ = c.identify(ctx)              // each action tries again
	for _, name := range c.Names() {
		if l.Removed(name) {
			c.gone[name] = true // nothing else uses c yet
		}
	}
	defer c.startMeasuring(ctx, false)()
	s := newSession(c, hooks.Command)
	defer s.start(ctx)()
	stop, err := accept(socket(l.Dir()), controlHandler(l, c, s, cancel))
	if err != nil {
		if hooks.Deaf == nil {
			return err
		}
		hooks.Deaf(err)
		stop = func() error { return nil }
	}
	if err = hooks.Ready(); err == nil {
		c.tend(ctx, hooks.Ended)
	}
	c.killHung()
	return errors.Join(err, l.Close(), stop())
}

// killHung kills the nodes whose disks hang. They can't stop in order, and would take ten seconds to give up.
func (c *Controller) killHung() {
	for _, a := range c.Active() {
		if a.disk().Hang {
			for _, name := range a.Nodes {
				_ = c.lab.Kill(name) // it may have ended already
			}
		}
	}
}

// startMembers starts all nodes, and waits until they serve. In a lab that continues, the nodes that
// were removed from the cluster end again, and don't count. Nor do nodes that can't repair their data,
// as long as the others are a quorum.
func startMembers(ctx context.Context, l *lab.Lab) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	var members []string
	for _, n := range l.Nodes() {
		members = append(members, n.Name)
	}
	err := l.StartAll(ctx)
	for waiting := len(members); err != nil; {
		members = slices.DeleteFunc(members, l.Removed)
		sound := slices.DeleteFunc(slices.Clone(members), l.Damaged)
		if len(sound) == waiting || 2*len(sound) <= len(members) {
			break
		}
		waiting = len(sound)
		err = l.WaitReady(ctx, sound...)
	}
	return err
}

// accept serves a handler on a socket until stop is called.
func accept(path string, handler http.Handler) (stop func() error, err error) {
	_ = os.Remove(path) // left by a supervisor that was killed
	listener, err := net.Listen("unix", path)
	if err != nil {
		return nil, fmt.Errorf("listen for actions: %w", err)
	}
	s := &http.Server{Handler: handler, ReadHeaderTimeout: 10 * time.Second}
	served := make(chan error, 1)
	go func() { served <- s.Serve(listener) }() // joined by stop
	return func() error {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		if s.Shutdown(ctx) != nil {
			_ = s.Close() // an action still waits for nodes that have stopped
		}
		if err := <-served; !errors.Is(err, http.ErrServerClosed) {
			return err
		}
		return nil
	}, nil
}

// The supervisor's intervals for healing faults and for restarting nodes.
const (
	expireEvery = 50 * time.Millisecond
	reviveEvery = time.Second
)

// tend heals faults when their time is over and restarts nodes, until ctx ends. ended may be nil.
func (c *Controller) tend(ctx context.Context, ended func(lab.Ended)) {
	expire := time.NewTicker(expireEvery)
	revive := time.NewTicker(reviveEvery)
	defer expire.Stop()
	defer revive.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case e := <-c.lab.Ended():
			if ended != nil && !c.explains(e.Name) && !c.failedAgain(e.Name) {
				ended(e)
			}
		case now := <-expire.C:
			_, _ = c.Expire(ctx, now) // a node that doesn't answer shows in the status
		case <-revive.C:
			_, _ = c.Revive(ctx) // the next attempt is in a second
		}
	}
}

// explains reports whether an action is the reason why a node has ended.
func (c *Controller) explains(name string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.notice()
	return c.held(name) || c.gone[name]
}

func controlHandler(l *lab.Lab, c *Controller, session *session, stop func()) http.Handler {
	mux := http.NewServeMux()
	session.serve(mux)
	mux.HandleFunc("POST /do", func(w http.ResponseWriter, r *http.Request) {
		text, err := session.obey(r.Context(), r.Body)
		reply(w, []byte(text+"\n"), err)
	})
	mux.HandleFunc("GET /status", func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("measure") {
			c.awaitMeasurements(r.Context())
		}
		s := LabStatus{Dir: l.Dir(), Nodes: l.Nodes(), Sample: c.Sample(r.Context()), Active: []string{}, Faults: []LabFault{}, Damaged: c.Damaged(), Gone: c.Gone(), Access: l.Access()}
		for _, a := range c.Active() {
			s.Active = append(s.Active, a.Text)
			s.Faults = append(s.Faults, LabFault{ID: a.ID, Action: a.String(), Text: a.Text, Nodes: a.Nodes, Until: a.Until, Effect: c.effects.Effect(a.ID)})
		}
		s.Copies = slices.DeleteFunc(c.Gone(), func(name string) bool { return !l.Copied(name) })
		for _, name := range c.ailing(&s.Sample) {
			s.Ailing = append(s.Ailing, c.ailment(name))
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(s) // the client is gone
	})
	mux.HandleFunc("POST /down", func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusNoContent)
		stop()
	})
	return mux
}

// obey carries out the action in a request. After a repair, it waits until the nodes answer.
func (c *Controller) obey(ctx context.Context, request io.Reader) (string, error) {
	words, err := io.ReadAll(io.LimitReader(request, 4096))
	if err != nil {
		return "", fmt.Errorf("%w: %w", ErrAction, err)
	}
	a, err := ParseAction(string(words))
	if err != nil {
		return "", err
	}
	_, text, err := c.Do(ctx, a)
	if err == nil && !a.breaks() {
		err = c.awaitWell(ctx)
	}
	if a.For > 0 {
		text += fmt.Sprintf(" (for %v)", a.For)
	}
	return text + a.imitation(), err
}

// Remote is a client for the supervisor of the lab in a directory.
type Remote struct {
	dir  string
	http *http.Client
}

// Attach returns a Remote. It doesn't check whether a lab is running.
func Attach(dir string) *Remote {
	var d net.Dialer
	return &Remote{dir: dir, http: &http.Client{Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return d.DialContext(ctx, "unix", socket(dir))
		},
		DisableKeepAlives: true,
	}}}
}

// Running reports whether the lab's supervisor accepts connections.
func (r *Remote) Running() bool {
	conn, err := net.DialTimeout("unix", socket(r.dir), time.Second)
	return err == nil && conn.Close() == nil
}

// Do carries out an action and returns a description of what it did. If the supervisor considers
// the action invalid, the error wraps ErrAction.
func (r *Remote) Do(ctx context.Context, a Action) (string, error) {
	text, err := r.call(ctx, http.MethodPost, "/do", a.String())
	return strings.TrimSpace(string(text)), err
}

// Status returns the state of the lab.
func (r *Remote) Status(ctx context.Context) (LabStatus, error) { return r.status(ctx, "/status") }

// Measure is Status after fresh measurements of the links and faults, which take up to two seconds.
func (r *Remote) Measure(ctx context.Context) (LabStatus, error) {
	return r.status(ctx, "/status?measure")
}

func (r *Remote) status(ctx context.Context, path string) (s LabStatus, err error) {
	text, err := r.call(ctx, http.MethodGet, path, "")
	if err != nil {
		return s, err
	}
	if err := json.Unmarshal(text, &s); err != nil {
		return s, fmt.Errorf("read the supervisor's answer: %w", err)
	}
	return s, nil
}

// Leads waits until one of the given nodes leads and the others that run follow it. It returns the
// leader's name.
func (r *Remote) Leads(ctx context.Context, names []string) (string, error) {
	for {
		s, err := r.Status(ctx)
		if err != nil {
			return "", err
		}
		leader := ""
		agree := true
		known := slices.Contains(names, All)
		for _, n := range s.Sample.Nodes {
			if !slices.Contains(names, n.Name) && !slices.Contains(names, All) {
				continue
			}
			known = true
			switch {
			case !n.Up:
			case n.Leader == "" || leader != "" && n.Leader != leader:
				agree = false
			default:
				leader = n.Leader
			}
		}
		if !known {
			return "", fmt.Errorf("%w: the lab has no node %s", ErrAction, strings.Join(names, ", "))
		}
		// Nodes that haven't noticed a change yet name a leader that is dead.
		agree = agree && slices.ContainsFunc(s.Sample.Nodes, func(n history.NodeSample) bool { return n.Up && n.Name == leader })
		if agree && (slices.Contains(names, leader) || leader != "" && slices.Contains(names, All)) {
			return leader, nil
		}
		if !wait.For(ctx, 100*time.Millisecond) {
			return "", fmt.Errorf("none of %s is the leader: %w", strings.Join(names, ", "), ctx.Err())
		}
	}
}

// Down stops the lab and waits until its processes have ended. The directory can then be used
// again.
func (r *Remote) Down(ctx context.Context) error {
	if _, err := r.call(ctx, http.MethodPost, "/down", ""); err != nil {
		return err
	}
	for {
		_, err := r.call(ctx, http.MethodGet, "/status", "")
		if errors.Is(err, ErrNoLab) && !lab.Claimed(r.dir) {
			return nil
		}
		if !wait.For(ctx, 50*time.Millisecond) {
			return fmt.Errorf("the lab has not stopped: %w", ctx.Err())
		}
	}
}

func (r *Remote) call(ctx context.Context, method, path, body string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, method, "http://lab"+path, bytes.NewReader([]byte(body)))
	if err != nil {
		return nil, err
	}
	resp, err := r.http.Do(req)
	if err != nil {
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		return nil, fmt.Errorf("%w: %s", ErrNoLab, r.dir)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	switch {
	case err != nil:
		return nil, fmt.Errorf("read the supervisor's answer: %w", err)
	case resp.StatusCode == http.StatusBadRequest:
		return nil, fmt.Errorf("%w: %s", ErrAction, strings.TrimPrefix(strings.TrimSpace(string(text)), ErrAction.Error()+": "))
	case resp.StatusCode >= 300:
		return nil, errors.New(strings.TrimSpace(string(text)))
	}
	return text, nil
}
