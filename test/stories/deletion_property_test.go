package stories

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/test/sim"
)

var deletionSeeds = flag.Int("deletion-seeds", 4, "the number of histories in TestHoldsKeepAndErasuresErase")

const (
	amendablePolicy = briefPolicy + "approvals: [{kind: governance.amend, roles: [approver], ttl: 1d}]\n"
	briefPeriod     = time.Minute
	stepsPerHistory = 45
)

// ledgerModel is what one history of the ledger has been told. A restore goes back to an earlier one.
type ledgerModel struct {
	// holds has the ID of each person's hold.
	holds map[string]string
	// erased has the visits that an erasure of this history covers.
	erased map[string]bool
	// request is the pending amendment for a longer period, or 0. longer is set once one is in force.
	request uint64
	longer  bool
}

func (m ledgerModel) clone() ledgerModel {
	m.holds = maps.Clone(m.holds)
	m.erased = maps.Clone(m.erased)
	return m
}

// keeps reports whether a person's payloads may not expire.
func (m ledgerModel) keeps(person string) bool {
	return m.holds[person] != "" || m.longer || m.request != 0
}

// modelVisit is an event that the ledger has acknowledged.
type modelVisit struct {
	person string
	time   time.Time
	// state is the last one seen in the current history.
	state string
	// everErased and everExpired say what any history has done to it.
	everErased, everExpired bool
}

// history takes random steps, and compares the ledger with a model after each.
type history struct {
	*clinic
	random *rand.Rand
	ledger ledgerModel
	visits map[string]*modelVisit
	away   bool
	disks  []sim.Disk
	models []ledgerModel // by disk
	acts   int
	steps  []string
}

// TestHoldsKeepAndErasuresErase mixes events, holds, amendments, expiry, erasures, restores and a sender that returns late.
// Nothing that a hold or a waiting longer period covers is ever gone. Nothing that was called erased is ever readable again
// in a history that has the erasure. In the end, the ledger has every event.
func TestHoldsKeepAndErasuresErase(t *testing.T) {
	t.Parallel()
	for seed := range *deletionSeeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			sim.Test(t, func(t *sim.T) {
				h := &history{
					clinic: openClinic(t, amendablePolicy), random: rand.New(rand.NewPCG(uint64(seed), 129)),
					ledger: ledgerModel{holds: map[string]string{}, erased: map[string]bool{}}, visits: map[string]*modelVisit{},
				}
				h.take(h.backUp)
				steps := []func(){h.submit, h.submit, h.submit, h.hold, h.amend, h.erase, h.erase, h.wait, h.wait, h.backUp, h.restore, h.restore, h.comeOrGo, h.resume}
				for range stepsPerHistory {
					h.take(steps[h.random.IntN(len(steps))])
				}
				h.settle()
			})
		})
	}
}

func (h *history) note(format string, args ...any) {
	h.steps = append(h.steps, fmt.Sprintf(format, args...))
}

func (h *history) person() string { return fmt.Sprint("patient/", h.random.IntN(3)) }

func (h *history) newID() string {
	h.acts++
	return fmt.Sprint("n", h.acts)
}

func (h *history) submit() {
	if h.away {
		h.comeOrGo()
		return
	}
	for range 2 {
		id := h.newID()
		v := &modelVisit{person: h.person(), time: time.Now()}
		h.note("submit %s of %s", id, v.person)
		h.deliver(visit(id, v.person))
		h.visits[id] = v
	}
}

func (h *history) hold() {
	person := h.person()
	if id := h.ledger.holds[person]; id != "" {
		h.note("release %s", person)
		h.officer.release(id)
		delete(h.ledger.holds, person)
		return
	}
	id := h.newID()
	if err := h.officer.holdPerson(id, person); api.CodeOf(err) != api.NotFound {
		h.t.Must(err)
		h.note("hold %s", person)
		h.ledger.holds[person] = id
	}
}

func (h *history) amend() {
	switch {
	case h.ledger.longer:
	case h.ledger.request == 0:
		h.note("ask for a longer period")
		policy := parsePolicy(h.t, strings.Replace(amendablePolicy, "1 minute", "10 years", 1))
		amendment := client.Amendment{ID: h.newID(), Document: string(policy.Encode()), From: 1, Reason: "a new law"}
		h.ledger.request = h.cluster.waits(only(h.officer.Amend(h.t.Context(), amendment)))
	default:
		h.decide(h.random.IntN(4) == 0)
	}
}

func (h *history) decide(approve bool) {
	h.note("decide the amendment: %t", approve)
	h.t.Must(h.cluster.decide(anna, h.ledger.request, approve))
	h.ledger.request = 0
	h.ledger.longer = approve
}

func (h *history) erase() {
	person := h.person()
	_, err := h.officer.erase(selecting("workspace", "north", "person", person))
	h.note("erase %s: %v", person, err)
	if code := api.CodeOf(err); code != api.NotFound && code != api.Held {
		h.t.Must(err)
	}
	if err != nil || h.ledger.holds[person] != "" {
		return
	}
	for id, v := range h.visits {
		if v.person == person {
			h.ledger.erased[id] = true
			v.everErased = true
		}
	}
}

func (h *history) wait() {
	d := time.Duration(10+h.random.IntN(50)) * time.Second
	h.note("wait %v", d)
	time.Sleep(d)
}

func (h *history) backUp() {
	h.note("backup %d", len(h.disks))
	h.disks = append(h.disks, h.snapshot())
	h.models = append(h.models, h.ledger.clone())
}

// restore goes back to any backup of the current history. The sender is away meanwhile.
func (h *history) restore() {
	at := h.random.IntN(len(h.disks))
	h.note("restore %d", at)
	h.lose(h.disks[at])
	h.away = true
	h.ledger = h.models[at].clone()
	h.disks = h.disks[:at+1]
	h.models = h.models[:at+1]
	states := visits(h.t, h.officer.Client)
	for id, v := range h.visits {
		v.state = states[id]
	}
}

func (h *history) comeOrGo() {
	h.away = !h.away
	h.note("the sender is away: %t", h.away)
	if h.away {
		h.t.Must(h.Close())
	} else {
		h.comeBack()
	}
}

func (h *history) resume() {
	if _, paused := h.cluster.state().Jump(); paused {
		h.note("resume expiry")
		h.t.Must(only(h.officer.ResumeExpiry(h.t.Context(), "checked")))
	}
}

// take takes a step, and checks each visit's change. A hold or an amendment counts if it was there both before and after.
func (h *history) take(step func()) {
	before := h.ledger.clone()
	epoch := h.cluster.view().Epoch()
	step()
	if h.cluster.view().Epoch() != epoch {
		before = h.ledger
	}
	states := visits(h.t, h.officer.Client)
	for id, v := range h.visits {
		if problem := h.judge(id, v, states[id], before); problem != "" {
			h.t.Fatalf("%s of %s, which was %q and is %q, %s. The steps were:\n%s", id, v.person, v.state, states[id], problem, strings.Join(h.steps, "\n"))
		}
		v.everExpired = v.everExpired || states[id] == bare && !v.everErased
		v.state = states[id]
	}
}

// judge returns what is wrong with a visit's new state, or "".
func (h *history) judge(id string, v *modelVisit, state string, before ledgerModel) string {
	after := h.ledger
	arrives := v.state == "" && state != ""
	goes := v.state != bare && state == bare
	// A sender resends what it has stripped as it is, even to a history that would have kept it.
	strippedBySender := arrives && (v.everErased || v.everExpired)
	kept := before.keeps(v.person) && after.keeps(v.person)
	switch {
	case v.state != "" && state == "":
		return "has left the chain"
	case state == whole && (after.erased[id] || v.state == bare):
		return "is readable after its deletion"
	case state == whole && arrives && v.everExpired && !before.keeps(v.person) && !after.keeps(v.person):
		return "begins a new period"
	case !goes || after.erased[id] || strippedBySender:
		return ""
	case kept:
		return "is gone despite a hold or a longer period"
	case time.Since(v.time) < briefPeriod:
		return "is gone before its time"
	}
	return ""
}

// settle removes every reason for an event to wait, and checks that all have arrived.
func (h *history) settle() {
	if h.ledger.request != 0 {
		h.take(func() { h.decide(false) })
	}
	h.take(h.resume)
	if h.away {
		h.take(h.comeOrGo)
	}
	h.take(h.wait)
	for id, v := range h.visits {
		if v.state == "" {
			h.t.Errorf("%s of %s never returned; the sender gave up %v. The steps were:\n%s", id, v.person, h.refused, strings.Join(h.steps, "\n"))
			return
		}
	}
}
