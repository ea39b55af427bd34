//go:build linux

package damage

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chaos/corrupt"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/internal/files/damage"
	"github.com/exonode/exonode/node/datadir"
	"github.com/exonode/exonode/test/kit/residue"
)

// promised is the time in which a cluster with two healthy peers must be whole again.
const promised = time.Minute

// scene is a trial in progress.
type scene struct {
	// standby names the node that must not vote, if there is one.
	standby string

	*cluster
	trial
	random *rand.Rand
	// victim is the node with the damage under test.
	victim string
	// files has the fingerprint of each damaged node from before its last start.
	files map[string]map[string][2]int64
	// refused has the nodes that have ended with a remedy.
	refused map[string]bool
	// probed is the start of the victim's run that was last probed.
	probed time.Time
}

// run damages the copy of the template in the job's directory, and checks what follows.
func (tr trial) run(t *testing.T, j job) {
	s := &scene{
		cluster: openCluster(t, j, tr.Template.Family), trial: tr, random: rand.New(rand.NewPCG(tr.Seed, 0)),
		victim: tr.Blows[0].Node, files: make(map[string]map[string][2]int64), refused: make(map[string]bool),
	}
	must(t, readJSON(filepath.Join(j.Dir, truthFile), &s.truth))
	for _, b := range tr.Blows {
		what, err := corrupt.File(vfs.Default, filepath.Join(s.DataDir(b.Node), b.File), b.Kind, s.random)
		must(t, err)
		t.Logf("%s of %s: %s", b.File, b.Node, what)
		s.files[b.Node] = fingerprint(t, s.DataDir(b.Node))
	}
	var res result
	began := time.Now()
	if tr.Setting == healthy {
		s.start(s.names()...)
		s.heal()
		res.Recovery = time.Since(began)
		if res.Recovery > promised {
			t.Errorf("the cluster was whole only after %v", res.Recovery.Round(time.Second))
		}
	} else {
		res.Outcome = s.endure()
	}
	if res.Outcome == "" {
		res.Outcome = s.checkWhole()
	}
	must(t, writeJSON(filepath.Join(j.Dir, resultFile), res))
}

// watch is await, and meanwhile checks the nodes that end, and the victim whenever it starts to serve.
func (s *scene) watch(what string, try func() error) {
	s.t.Helper()
	s.await(what, func() error {
		select {
		case e := <-s.Ended():
			s.checkExit(e)
		default:
		}
		if s.Eager {
			if st, err := s.status(s.victim); err == nil && st.Ready && !st.Started.Equal(s.probed) {
				s.probed = st.Started
				s.probe()
			}
		}
		return try()
	})
}

// heal waits until the cluster is whole, without a command.
func (s *scene) heal() {
	s.watch("the cluster to be whole", func() error {
		for name := range s.refused {
			s.t.Fatalf("%s has ended, although its peers are healthy", name)
		}
		return s.whole()
	})
}

// losesCosigners reports whether each damaged node must draw new cosigning keys. With two of three, no
// quorum is left to confirm them, which RELIABILITY.md states as a limit.
func (s *scene) losesCosigners() bool {
	return !slices.ContainsFunc(s.Blows, func(b blow) bool {
		return !strings.Contains(b.File, "/cosign") && !strings.HasPrefix(b.File, "keys/ml-dsa")
	})
}

// endure runs a cluster that may not be able to repair itself, and checks that it serves nothing wrong. It
// returns the victim's outcome, or "" if the cluster is whole.
func (s *scene) endure() string {
	up := s.names()
	if s.Setting == away {
		up = []string{s.victim, "n3"}
	}
	s.start(up...)
	s.watch("the damaged nodes to settle", s.settled)
	// A whole cluster gets all these checks below.
	if st, _ := s.status(s.victim); s.whole() != nil && (s.probed.IsZero() || !st.Started.Equal(s.probed)) {
		s.probe()
	}
	if s.Setting == away {
		s.start(slices.DeleteFunc(s.names(), func(name string) bool { return slices.Contains(up, name) })...)
		s.watch("the victim to settle", s.settled)
		if s.refused[s.victim] { // a supervisor starts it again
			delete(s.refused, s.victim)
			s.start(s.victim)
		}
		s.heal()
		return ""
	}
	if s.Setting == both && s.losesCosigners() { // nothing becomes final, but events are still committed
		s.add(newEvents)
		for _, name := range s.running() {
			s.await("answers of "+name, func() error { return s.read(name, client.Linearizable, s.random) })
		}
		return contained
	}
	if s.Setting == both && len(s.refused) == 0 {
		s.watch("the cluster to be whole", func() error {
			if len(s.refused) > 0 {
				return s.settled()
			}
			return s.whole()
		})
	}
	if len(s.refused) == 0 && s.whole() == nil {
		return ""
	}
	if len(s.running()) == 2 { // a quorum has every event
		s.add(newEvents)
		for _, name := range s.running() {
			s.await("answers of "+name, func() error { return s.read(name, client.Linearizable, s.random) })
		}
	}
	if s.refused[s.victim] {
		return exited
	}
	if st, err := s.status(s.victim); err == nil && st.Storage.Unrepaired > 0 || len(s.running()) == 1 && s.Setting == both {
		return contained
	}
	if s.Setting == single {
		s.heal()
		return ""
	}
	return s.remedy()
}

// settled returns nil once each damaged node has ended, or has checked all its files.
func (s *scene) settled() error {
	for _, b := range s.Blows {
		if s.refused[b.Node] {
			continue
		}
		st, err := s.status(b.Node)
		if err != nil {
			return err
		}
		// A node without a quorum may wait for one before it checks its files.
		if alone := len(s.refused) > 0 && len(s.running()) == 1; !alone && (st.Storage == nil || st.Storage.ScrubEnded.IsZero()) {
			return fmt.Errorf("%s hasn't checked all its files: %s %+v", b.Node, st.NotReady, st.Storage)
		}
	}
	return nil
}

// newEvents is the number of events that a check adds. It includes one that is forwarded.
const newEvents = kinds

// probe uses the cluster as a client would, with the victim as the leader if possible. Calls may fail, but
// no answer may be wrong.
func (s *scene) probe() {
	for _, name := range s.running() {
		if s.files[name] != nil {
			_ = s.read(name, client.Stale, s.random)
		}
	}
	if 2*len(s.running()) < len(s.names()) {
		return
	}
	_ = s.lead(s.victim)
	count := len(s.truth.Sequences)
	_ = s.retry(count)
	if s.Running(s.victim) {
		_ = s.fatalIfWrong(s.find(s.on(s.victim), s.truth.acknowledged(), count-1))
	}
}

// retry submits a random run of the first count events again, and the newest of them with some new ones.
// A full list shows that no other event is missing, and exonode verify checks the whole index of IDs.
func (s *scene) retry(count int) error {
	const run = 200
	from := s.random.IntN(count)
	return errors.Join(s.submit(from, min(from+run, count)), s.submit(max(0, count-run), count+newEvents))
}

// whole returns nil if all nodes serve, all but the standby are voters, and the damaged ones have nothing left to repair.
func (s *scene) whole() error {
	if err := s.settled(); err != nil {
		return err
	}
	for _, name := range s.names() {
		st, err := s.status(name)
		if err != nil {
			return err
		}
		if files := st.Storage; !st.Ready || files == nil || files.Unrepaired > 0 || files.Rejoining || files.Forked != "" {
			return fmt.Errorf("%s: %s %+v", name, st.NotReady, files)
		}
		suffrage := "voter"
		if name == s.standby {
			suffrage = "nonvoter"
		}
		inPlace := func(m client.Member) bool { return m.NodeID == st.NodeID && m.Suffrage == suffrage }
		if len(st.Members) != len(s.names()) || !slices.ContainsFunc(st.Members, inPlace) {
			return fmt.Errorf("%s has the ID %s, and the members are %+v", name, st.NodeID, st.Members)
		}
		if _, err := os.Stat(filepath.Join(s.DataDir(name), "damaged")); err == nil {
			return fmt.Errorf("%s still has its old files", name)
		}
	}
	return s.final()
}

// checkWhole checks that a repaired cluster does everything that it did before, with the victim as its
// leader. It returns the victim's outcome.
func (s *scene) checkWhole() string {
	s.await(s.victim+" to lead", func() error { return s.lead(s.victim) })
	count := len(s.truth.Sequences)
	s.await("answers to retries", func() error { return s.retry(count) })
	s.notify("next-release")
	s.await("forwarding", s.forwarded)
	s.await("every voter to cosign", func() error {
		s.await("a final checkpoint", s.final)
		st, err := s.status(s.victim)
		if err == nil && len(st.Checkpoint.Refusals) > 0 {
			s.add(1) // the refusals are those of the last round
			err = fmt.Errorf("voters refuse: %v", st.Checkpoint.Refusals)
		}
		return err
	})
	for _, name := range s.names() {
		s.await("answers of "+name, func() error {
			if s.files[name] != nil {
				return s.read(name, client.Linearizable, s.random)
			}
			// The hash of the newest event covers all entries before it.
			return s.fatalIfWrong(s.find(s.on(name), s.truth.acknowledged(), len(s.truth.Sequences)-1))
		})
	}
	outcome := s.remedy()
	for n := range s.truth.Redactions {
		s.await("redacted bytes to be gone", func() error {
			file, err := residue.Find(s.DataDir(s.victim), marker(n))
			if file == "" && err == nil && s.Template.Family.Archive {
				file, err = residue.Find(filepath.Join(s.Dir(), archiveDir), marker(n))
			}
			if file != "" {
				err = fmt.Errorf("%s has the payload of event %d", file, n)
			}
			return err
		})
	}
	select {
	case e := <-s.Ended():
		s.t.Fatalf("%s has ended in a whole cluster: %v", e.Name, e.Err)
	default:
	}
	for _, b := range s.Blows {
		must(s.t, s.Stop(s.t.Context(), b.Node))
		verify := exec.Command(s.Binary(), "verify", "--data-dir", s.DataDir(b.Node))
		verify.Env = lab.Environment()
		if out, err := verify.CombinedOutput(); err != nil {
			s.t.Errorf("verify the directory of %s: %v\n%s", b.Node, err, out)
		}
		if names, err := datadir.Unlisted(s.DataDir(b.Node)); len(names) > 0 || err != nil {
			s.t.Errorf("add rows for %q to node/datadir/layout.go (%v)", names, err)
		}
	}
	return outcome
}

func (s *scene) fatalIfWrong(err error) error {
	if errors.Is(err, errWrong) {
		s.t.Fatal(err)
	}
	return err
}

// remedy checks that the chain records the repairs of the damaged nodes, and no others. It returns the
// victim's strongest remedy.
func (s *scene) remedy() (outcome string) {
	s.await("the record of the repair", func() error {
		outcome = harmless
		repairs := make(map[string][]catalog.ClusterRepair)
		for _, e := range s.acts(catalog.KindClusterRepair) {
			var r catalog.ClusterRepair
			must(s.t, json.Unmarshal(e.Envelope.Payload, &r))
			if r.NodeID != e.Header.Subject || r.Found == "" || (r.PreviousNodeID != "") != (r.Remedy == string(damage.Rejoin)) {
				s.t.Fatalf("a malformed repair with the subject %q: %+v", e.Header.Subject, r)
			}
			repairs[r.NodeID] = append(repairs[r.NodeID], r)
		}
		for _, name := range s.running() {
			st, err := s.status(name)
			if err != nil {
				return err
			}
			list, i := repairs[st.NodeID], slices.IndexFunc(s.Blows, func(b blow) bool { return b.Node == name })
			switch {
			case i < 0 && len(list) > 0:
				s.t.Fatalf("%s had no damage, but records %+v", name, list)
			case len(list) == 0 && (st.Storage.Repairs > 0 || st.NodeID != s.truth.IDs[name]):
				return fmt.Errorf("%s has repaired itself, but no entry says so: %+v", name, st.Storage)
			case len(list) > 0 && !slices.ContainsFunc(list, func(r catalog.ClusterRepair) bool { return names(r, s.Blows[i].File) }):
				s.t.Fatalf("%s had damage in %s, but records %+v", name, s.Blows[i].File, list)
			}
			for _, r := range list {
				if name == s.victim && slices.Index(outcomes, r.Remedy) > slices.Index(outcomes, outcome) {
					outcome = r.Remedy
				}
			}
		}
		return nil
	})
	return outcome
}

// names reports whether a repair names a file. If two files of one store disagree, it may name either.
func names(r catalog.ClusterRepair, file string) bool {
	store := func(path string) string { first, _, _ := strings.Cut(path, "/"); return first }
	return store(r.File) == store(file) || strings.Contains(r.Found, filepath.Base(file))
}

var (
	// advice matches a message that tells the operator what to do.
	advice = regexp.MustCompile(`(?i)\b(start|restore|recover|replace|move|remove|join)\b`)
	// ran matches the log of a node that has passed the checks of its start, and so may write.
	ran = regexp.MustCompile(`(?i)phase.* name=network`)
)

// checkExit checks a node that has ended by itself. It may only refuse damage that it can't repair.
func (s *scene) checkExit(e lab.Ended) {
	log := s.log(e.Name)
	message := log[strings.LastIndex(log, "\nexonode:")+1:]
	exit, _ := errors.AsType[*exec.ExitError](e.Err)
	if s.files[e.Name] == nil || exit == nil || exit.ExitCode() != 3 || !strings.HasPrefix(message, "exonode:") || !advice.MatchString(message) {
		s.t.Fatalf("%s has ended with %v, want status 3 and a remedy from a damaged node: %s", e.Name, e.Err, message[max(0, len(message)-1000):])
	}
	before, after := s.files[e.Name], fingerprint(s.t, s.DataDir(e.Name))
	if maps.Equal(before, after) {
		s.refused[e.Name] = true
		return
	}
	if !ran.MatchString(log) {
		both := maps.Clone(before)
		maps.Copy(both, after)
		maps.DeleteFunc(both, func(file string, _ [2]int64) bool { return before[file] == after[file] })
		s.t.Fatalf("%s has refused to start, but changed %q: %s", e.Name, slices.Sorted(maps.Keys(both)), message)
	}
	// The node found the damage while it ran. Its next start must change nothing.
	must(s.t, os.Rename(s.LogFile(e.Name), fmt.Sprint(s.LogFile(e.Name), ".", time.Now().Unix())))
	if strings.Contains(log, "\npanic: ") {
		s.t.Fatalf("%s panicked: %s", e.Name, log)
	}
	s.files[e.Name] = after
	s.start(e.Name)
}
