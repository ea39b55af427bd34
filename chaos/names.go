package chaos

import (
	"context"
	"fmt"
	"regexp"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/client"
)

// This file contains what Workload.ErasableNames adds to a run.

// namesPolicy decides by the subject, and lets the events with a gate expire.
const namesPolicy = `version: 1
environment: development
erasable_names: true
retain:
  - {what: agent.spawn, for: 60s}
protect:
  - {what: agent.spawn, if: "event.subject.matches('/asked$')", approvals: 1}
  - {what: agent.spawn, if: "event.subject.matches('/denied$')", deny: The lab says so.}
rules:
  - {id: lab.warned, branch: executive, severity: warning, when: "gate == 'agent.spawn' && subject.endsWith('/warned')"}
  - {id: lab.blocked, branch: executive, severity: blocking, when: "gate == 'agent.spawn' && subject.endsWith('/blocked')"}
`

// policy returns the first policy of the lab's cluster, or nil for the built-in one.
func (c *RunConfig) policy() ([]byte, error) {
	if !c.Scenario.Workload.ErasableNames {
		return nil, nil
	}
	if c.Environment != "" && c.Environment != "development" { // elsewhere, endExpiry would need approval
		return nil, fmt.Errorf("%w: workload: erasable_names needs the environment development", ErrScenario)
	}
	return []byte(namesPolicy), nil
}

// subjectEndings are the endings of a worker's subjects, in turn.
var subjectEndings = [50]string{10: "/warned", 20: "/denied", 30: "/asked", 40: "/blocked"}

// setNames gives names to event number k of a worker. An actor has every tenth of 500 events, which span several segments.
func setNames(e *chain.Event, worker, k int) {
	e.SetActor(fmt.Sprintf("%suser/%d/%d/%d", history.NameMark, worker, k/500, k%10))
	e.Subject = fmt.Sprintf("%schart/%d/%d%s", history.NameMark, worker, k, subjectEndings[k%len(subjectEndings)])
}

// eraseActors erases one actor after another. It picks them from all that it has seen, so that some events are archived.
func (l *load) eraseActors(cl *connection) {
	rng := l.rng(cl.worker)
	var actors []string
	for l.pause(rng, dutyEvery) {
		l.renew(cl, 0)
		e, ok := l.sealed(cl, rng)
		if !ok || e.Header.Actor() == "" {
			continue
		}
		actors = append(actors, e.Header.Actor())
		l.erase(cl, actors[rng.IntN(len(actors))])
	}
}

// erase erases the events of an actor, and waits for the result.
func (l *load) erase(cl *connection, actor string) {
	l.change(cl, history.Op{Kind: history.Erase, Names: history.Names{Actor: actor}}, func(ctx context.Context, op *history.Op) error {
		selection := map[string]string{"actor": actor, "others": "include"}
		e, err := cl.Erase(ctx, api.ErasureRequest{Selection: selection, AllWorkspaces: true, Reason: reason})
		if api.CodeOf(err) == api.NotFound { // this too claims that nothing is left
			return nil
		}
		for err == nil && e.State == api.ErasureRunning {
			e, err = cl.Erasure(ctx, e.Sequence)
		}
		op.Sequence = e.Sequence
		op.Partial = e.State != api.ErasureDone || len(e.Left) > 0
		return err
	})
}

// sweepLimit is how long the first sweep may take after everything is healed.
const sweepLimit = 2 * time.Minute

// endExpiry waits for a sweep, and then prevents further ones: the nodes are compared one after another.
func (r *run) endExpiry(ctx context.Context) {
	cl, err := r.load.connect(0, client.Linearizable)
	if err != nil {
		r.trouble("end expiry: %v", err)
		return
	}
	defer func() { _ = cl.Close() }() // nothing is in flight
	ctx, cancel := context.WithTimeout(ctx, r.patience(sweepLimit))
	defer cancel()
	r.say("waiting until payloads have expired")
	if err := until(ctx, func() (bool, error) { return hasSwept(ctx, cl) }); err != nil {
		r.trouble("wait for a sweep: %v", err)
		return
	}
	if err := until(ctx, func() (bool, error) { return r.load.retainForEver(ctx, cl) }); err != nil {
		r.trouble("end expiry: %v", err)
	}
}

func hasSwept(ctx context.Context, cl *connection) (bool, error) {
	sweeps := chain.Filter{Workspace: catalog.SystemWorkspace, Kind: catalog.KindChainExpire}
	for _, err := range cl.List(ctx, client.ListQuery{Filter: sweeps}) {
		return err == nil, err
	}
	return false, nil
}

// retainList matches that list in the canonical form of a policy.
var retainList = regexp.MustCompile(`,"retain":\[[^]]*]`)

// retainForEver reports whether the policy lets nothing expire. Otherwise, it amends the policy.
func (l *load) retainForEver(ctx context.Context, cl *connection) (bool, error) {
	inForce, err := cl.Policy(ctx)
	if err != nil {
		return false, err
	}
	document := retainList.ReplaceAllString(inForce.Document, "")
	if document == inForce.Document {
		return true, nil
	}
	id := fmt.Sprintf("%s/end/%d", l.source, inForce.Revision)
	_, err = cl.Amend(ctx, client.Amendment{ID: id, Document: document, From: inForce.Revision, Reason: reason})
	return false, err
}
