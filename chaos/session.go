package chaos

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/exonode/exonode/internal/timing/wait"
)

const (
	// watchedEvery and unwatchedEvery are the intervals between two samples of the nodes.
	watchedEvery   = 100 * time.Millisecond
	unwatchedEvery = time.Second
	// watchedFor is how long a lab counts as watched after a request for its state.
	watchedFor = 5 * time.Second
	// maxAnswers is the number of requests that can be retried by their IDs.
	maxAnswers = 64
)

// session observes a supervised lab for the console's Lab view. It learns of faults from the
// controller, so it also sees those that come from a shell, and those that heal by themselves.
type session struct {
	control *Controller
	probes  *probes
	// commandFor is Hooks.Command, and never nil.
	commandFor func(dir string) string

	mu       sync.Mutex // guards the fields below
	timeline timeline
	script   script
	watched  time.Time // the last request for the state
	command  string    // from commandFor, when watching began
	answers  []*answer // oldest first
}

// answer is the result of a request for an action.
type answer struct {
	id, action string
	get        func() (string, error) // the first call carries out the action
}

func newSession(c *Controller, command func(dir string) string) *session {
	if command == nil {
		command = func(string) string { return "exonode chaos" }
	}
	s := &session{control: c, commandFor: command, script: script{nodes: len(c.Names())}}
	s.probes = newProbes(func(at time.Time, text string) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.timeline.resumed(at, text)
	})
	return s
}

// start samples the nodes, and writes and checks probes, until stop is called.
func (s *session) start(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	t := newLabTarget(s.control)
	var running sync.WaitGroup
	running.Go(func() { s.observe(ctx) })
	running.Go(func() { s.probes.run(ctx, t) })
	return func() {
		cancel()
		running.Wait()
		t.http.CloseIdleConnections()
	}
}

// watch notes that somebody watches the lab. The caller holds s.mu.
func (s *session) watch() {
	if time.Since(s.watched) >= watchedFor { // other labs may have started or stopped meanwhile
		s.command = s.commandFor(s.control.lab.Dir())
	}
	s.watched = time.Now()
	s.control.measureFor(watchedFor)
}

// attended reports whether somebody watches the lab. If not, it switches the probes off.
func (s *session) attended(now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now.Sub(s.watched) < watchedFor {
		return true
	}
	s.probes.rest()
	return false
}

// observe samples the nodes until ctx ends.
func (s *session) observe(ctx context.Context) {
	for sampled := (time.Time{}); wait.For(ctx, watchedEvery); {
		s.notice()
		if s.attended(time.Now()) || time.Since(sampled) >= unwatchedEvery {
			sample := s.control.Sample(ctx)
			sampled = time.Now()
			s.mu.Lock()
			s.timeline.observe(sampled, sample)
			s.mu.Unlock()
			for _, r := range s.control.examine(ctx) {
				s.mu.Lock()
				s.timeline.add(Moment{At: time.Now(), Kind: momentHeal, Text: r.text})
				s.mu.Unlock()
			}
		}
	}
}

// notice records the faults that have begun or ended since its last call.
func (s *session) notice() {
	s.mu.Lock()
	now := time.Now()
	moments := s.script.follow(now, s.control.Active(), s.control.Names())
	s.timeline.add(moments...)
	s.mu.Unlock()
	if len(moments) > 0 {
		s.probes.recount(now)
	}
}

// obey is Controller.obey, and records the action.
func (s *session) obey(ctx context.Context, request io.Reader) (string, error) {
	var words strings.Builder
	leader := s.control.currentLeader(ctx)
	began := time.Now()
	text, err := s.control.obey(ctx, io.TeeReader(request, &words))
	s.notice()
	a, invalid := ParseAction(words.String())
	switch {
	case err != nil || invalid != nil:
	case a.breaks() && !a.lasts(): // the controller doesn't list them as active
		s.mu.Lock()
		s.script.add(step{action: byRole(a, leader), leader: leader, at: began, until: began})
		s.timeline.add(Moment{At: began, Kind: momentFault, Text: text, Action: a.String()})
		s.mu.Unlock()
	case a.breaks():
		s.probes.recount(time.Now()) // only now do all nodes have the fault
	}
	return text, err
}

// newScenario is the action that restarts the script. It changes nothing in the cluster.
const newScenario = "new scenario"

// act carries out an action of the API.
func (s *session) act(ctx context.Context, action string) (string, error) {
	if action != newScenario {
		return s.obey(ctx, strings.NewReader(action))
	}
	s.notice()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.script.restart(time.Now())
	return "began a new scenario", nil
}

// once carries out an action, unless a recent request had the same ID. "" is no ID. It completes
// the action even if ctx ends: the caller may be the node that the action kills.
func (s *session) once(ctx context.Context, id, action string) (string, error) {
	ctx = context.WithoutCancel(ctx)
	mine := &answer{id, action, sync.OnceValues(func() (string, error) { return s.act(ctx, action) })}
	s.mu.Lock()
	if i := slices.IndexFunc(s.answers, func(a *answer) bool { return a.id == id }); i >= 0 {
		mine = s.answers[i]
	} else if id != "" {
		s.answers = newest(append(s.answers, mine), maxAnswers)
	}
	s.mu.Unlock()
	if mine.action != action {
		return "", errors.New("another action has this ID; use a new one")
	}
	return mine.get()
}

// newest drops all but the last n elements of a list.
func newest[T any](list []T, n int) []T { return slices.Delete(list, 0, max(0, len(list)-n)) }

// serve adds the routes that forward.go calls.
func (s *session) serve(mux *http.ServeMux) {
	mux.HandleFunc("GET /live", func(w http.ResponseWriter, _ *http.Request) {
		body, err := json.Marshal(s.live())
		reply(w, body, err)
	})
	mux.HandleFunc("GET /scenario", func(w http.ResponseWriter, _ *http.Request) {
		s.mu.Lock()
		body, err := s.script.file(time.Now())
		s.mu.Unlock()
		reply(w, body, err)
	})
	mux.HandleFunc("POST /act", func(w http.ResponseWriter, r *http.Request) {
		action, err := io.ReadAll(r.Body) // the node limits its size
		text := ""
		if err == nil {
			text, err = s.once(r.Context(), r.URL.Query().Get("id"), string(action))
		}
		reply(w, []byte(text), err)
	})
	mux.HandleFunc("POST /probes", func(_ http.ResponseWriter, r *http.Request) {
		s.mu.Lock()
		s.watch()
		s.mu.Unlock()
		s.probes.turn(r.URL.Query().Get("on") == "true")
	})
}

// reply answers a request to the supervisor, in the way that Remote.call expects.
func reply(w http.ResponseWriter, body []byte, err error) {
	switch {
	case errors.Is(err, ErrAction):
		http.Error(w, err.Error(), http.StatusBadRequest)
	case err != nil:
		http.Error(w, err.Error(), http.StatusConflict)
	default:
		_, _ = w.Write(body) // fails only if the client is gone
	}
}
