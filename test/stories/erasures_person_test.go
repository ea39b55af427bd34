package stories

import (
	"crypto/rand"
	"strings"
	"testing"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/test/sim"
)

// This file tests that erasing a person takes nobody else's entries unasked, and owns up to all that it leaves.

// event returns an event in workspace shop.
func event(kind, actor, subject, payload string) chain.Event {
	e := chain.Event{Workspace: "shop", Source: "till", ID: rand.Text(), Kind: kind, Subject: subject, Payload: []byte(payload)}
	e.SetActor(actor)
	return e
}

func (s erasing) addAll(events ...chain.Event) (all []uint64) {
	s.t.Helper()
	for _, e := range events {
		ack, err := s.Append(s.t.Context(), e)
		s.t.Must(err)
		all = append(all, ack.Sequence)
	}
	return all
}

func selecting(pairs ...string) api.ErasureRequest {
	r := api.ErasureRequest{Selection: map[string]string{}}
	for i := 0; i < len(pairs); i += 2 {
		r.Selection[pairs[i]] = pairs[i+1]
	}
	return r
}

func remainder(e api.Erasure, code string) api.ErasureRemainder {
	for _, r := range e.Remainders {
		if r.Code == code {
			return r
		}
	}
	return api.ErasureRemainder{}
}

func TestNumberErasesNoStranger(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		s := erasing{clientOf(t, t.StartCluster(1)[0]), t}
		all := s.addAll(
			event("app.login", "17", "", `{}`),
			event("app.ban", "5", "17", `{}`),
			event("app.order", "5", "", `{"amount":17}`),
			event("app.order", "5", "invoice/17", `{}`),
			event("app.order", "5", "", `{"street":"17 High St"}`),
			event("app.order", "17", "invoice/17", `{}`),
		)
		if _, err := s.erase(selecting("person", "17")); api.CodeOf(err) != api.BadField {
			t.Errorf("the person's entry about an invoice needs no choice: %v", err)
		}
		e, err := s.erase(selecting("person", "17", "others", "include"))
		t.Must(err)
		s.keeps(all, all[2:5]...)
		if r := remainder(e, "undecided"); r.Count != 3 {
			t.Errorf("the remainders are %+v", e.Remainders)
		}
	})
}

func TestOthersNeedAChoice(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		s := erasing{clientOf(t, t.StartCluster(1)[0]), t}
		all := s.addAll(event("app.login", "staff/3", "", `{}`), event("app.chart", "staff/3", "patient/1", `{}`))
		for _, filter := range []string{"person", "actor"} {
			if _, err := s.erase(selecting(filter, "staff/3")); api.CodeOf(err) != api.BadField || api.AsError(err).Field != "others" {
				t.Errorf("by %s: %v", filter, err)
			}
		}
		s.hold("charts", "app.chart") // the rest of the erasure would take the chart after the release
		if _, err := s.erase(selecting("person", "staff/3")); api.CodeOf(err) != api.BadField {
			t.Errorf("with a held chart: %v", err)
		}
		s.release("charts")
		s.keeps(all, all...)
		t.Must(only(s.erase(selecting("person", "staff/3", "others", "omit"))))
		s.keeps(all, all[1])
		t.Must(only(s.erase(selecting("actor", "staff/3", "others", "include"))))
		s.keeps(all)
	})
}

func TestErasureCountsAllThatRemainsOfThePerson(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		s := erasing{clientOf(t, t.StartCluster(1)[0]), t}
		named := event("app.login", "Ann Lee", "", `{}`)
		named.DataSchema = "https://example.com/ann-lee"
		elsewhere := event("app.order", "Ann Lee", "", `{}`)
		elsewhere.Workspace = "other"
		all := s.addAll(
			named,
			event("app.order", "Ann Lee", "", `{}`),
			event("app.order", "Ann Lee", "", `{}`),
			event("app.login", "Ann Lee", "desk/1", `{}`),
			event("app.order", "clerk", "", `{"for":"Lee, Ann"}`),
			elsewhere,
		)
		t.Must(only(s.erase(api.ErasureRequest{Sequences: all[1:2]})))
		narrow := selecting("workspace", "shop", "person", "Ann Lee", "kind", "app.login", "others", "omit")
		preview, err := s.PreviewErasure(t.Context(), narrow)
		t.Must(err)
		done, err := s.erase(narrow)
		t.Must(err)
		for _, e := range []api.Erasure{preview, done} {
			counted := remainder(e, "omitted").Count == 2 && remainder(e, "near_misses").Count == 1
			if !counted || !strings.Contains(remainder(e, "in_headers").Text, "in the data schema of 1 entry") {
				t.Errorf("in the state %s, the remainders are %+v", e.State, e.Remainders)
			}
		}
	})
}

func TestMisplacedActorIsRefused(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		c := startProtected(t, 1, parsePolicy(t, briefPolicy)).as(olga)
		for x, refused := range map[chain.Extension]bool{
			{Name: "actor", Value: "zoe"}:                            true,
			{Name: chain.OtherAttributes, Value: `{"authId":"zoe"}`}: true,
			{Name: chain.OtherAttributes, Value: `{"a_b":"actor"}`}:  false,
			{Name: "factor", Value: "zoe"}:                           false,
			{Name: chain.ActorExtension, Value: "zoe"}:               false,
		} {
			e := chain.Event{Source: "till", Kind: "app.login", Extensions: []chain.Extension{x}}
			if _, err := c.Append(t.Context(), e); (api.CodeOf(err) == api.BadField) != refused {
				t.Errorf("with %v: %v", x, err)
			}
		}
	})
}
