package sim

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chaos/history"
	apiclient "github.com/exonode/exonode/client"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/operations"
	"github.com/exonode/exonode/gates/policyfile"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/cluster/rotation"
)

// TestOperations simulates a policy that protects everything. Beside the clients and seeded faults, an operator rotates
// a node's keys and the secret, and promotes the standby. An election follows each request and each approval, and another
// one may interrupt the act. Each operation must happen once, and only after its permit's start.
func TestOperations(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-full runs it; TestApprovalIsForOneAct in test/stories covers the feature")
	}
	protectedOperations().withBug(t, *bug).test(t)
}

// actRepeated is reached if an approved operation fails, and the operator repeats it.
const actRepeated = "an approved operation was repeated after a failure"

func protectedOperations() simulation {
	s := simulation{target: "sim-operations", usual: 1, enough: 10, wanted: []string{actRepeated}}
	s.run = func(t *testing.T, seed uint64) seedResult {
		op := new(operator)
		o := Run(t, Config{
			Seed: seed, Dir: t.TempDir(), Nodes: 5, Standby: true, People: true, Genesis: protectEverything,
			Length: 30 * time.Second, Pace: 4 * time.Second, Think: 2 * time.Second,
			Kinds: []string{"partition", "oneway", "isolate-leader", "crash", "crash-leader", "crash-point", "restart", "pause"},
			Steps: func(c *cluster) {
				*op = operator{c: c, rng: c.rng(99), keyed: c.all()[0].running().node.NodeID(), standby: c.all()[5].running().node.NodeID()}
				var working sync.WaitGroup
				working.Go(op.work)
				c.sufferSeeded()
				c.heal()
				working.Wait()
			},
		})
		result := seedResult{Problems: o.Problems, Failed: o.failedChecks(), Counts: map[string]int{actRepeated: op.repeats}}
		if o.Final != nil {
			result.Problems = append(result.Problems, op.check(o.Final.Entries)...)
		}
		return result
	}
	return s
}

func protectEverything(g *fsm.Genesis) {
	text := "environment: development\nprotect:\n  - {what: '*'}\n"
	for _, o := range operations.All() {
		if o.Name != "" {
			text += fmt.Sprintf("  - {what: %s}\n", o.Name)
		}
	}
	p, err := policyfile.Parse([]byte(text))
	must(err)
	found(g, &p)
	grant, err := json.Marshal(gates.FirstGrant{Principal: theOperator, Role: gates.Submitter, Scope: "workspace=" + operations.Workspace})
	must(err)
	g.Grants = append(g.Grants, grant)
}

// operator performs the guarded operations through the API of any node.
type operator struct {
	c   *cluster
	rng *rand.Rand
	// keyed is the node whose keys are rotated.
	keyed, standby string
	repeats        int
}

type operation func(context.Context, *apiclient.Client) error

func (op *operator) work() {
	next, err := node.RenewClusterFile(op.c.file.Document)
	must(err)
	all := []operation{
		func(ctx context.Context, c *apiclient.Client) error { return c.RotateNodeKey(ctx, op.keyed) },
		func(ctx context.Context, c *apiclient.Client) error { return c.Promote(ctx, op.standby) },
		func(ctx context.Context, c *apiclient.Client) error {
			_, err := c.RotateSecret(ctx, op.c.file.Secret.Reveal(), next.Secret.Reveal())
			return err
		},
	}
	op.rng.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	for _, do := range all {
		op.perform(do)
	}
}

// perform asks for an operation, has it approved, and repeats it until it is done.
func (op *operator) perform(do operation) {
	asked := op.insist(do)
	if api.CodeOf(asked) != api.Escalated {
		op.c.problem("without an approval, an operation has returned %v", asked)
		return
	}
	op.elect()
	op.approve(api.AsError(asked).Sequence)
	op.elect()

	var interrupting sync.WaitGroup
	defer interrupting.Wait()
	delay := time.Duration(op.rng.IntN(100)) * time.Millisecond
	interrupting.Go(func() {
		op.c.within(delay, func() bool { return false })
		op.c.crashLeader(fault{kind: "crash-leader", nodes: []int{0}, degree: 0.2})
	})
	if op.call(do) == nil {
		return
	}
	op.repeats++
	// If a failed attempt has finished by itself, the next one opens a new request. check tells whether it has.
	if err := op.insist(do); err != nil && api.CodeOf(err) != api.Escalated {
		op.c.problem("an approved operation keeps failing: %v", err)
	}
}

// insist repeats a call until it succeeds or waits for approval.
func (op *operator) insist(do operation) (err error) {
	for range 300 {
		if err = op.call(do); err == nil || api.CodeOf(err) == api.Escalated {
			break
		}
		op.c.within(time.Second, func() bool { return false })
	}
	return err
}

func (op *operator) call(do operation) error {
	machines := op.c.all()
	dial := func(ctx context.Context, _, addr string) (net.Conn, error) {
		return op.c.net.conns.Dialer("10.0.1.1:1")(ctx, addr)
	}
	transport := &http.Transport{DialContext: dial, Protocols: new(http.Protocols)}
	transport.Protocols.SetUnencryptedHTTP2(true)
	defer transport.CloseIdleConnections()
	c, err := apiclient.New(apiclient.Config{
		Addresses: []string{net.JoinHostPort(machines[op.rng.IntN(len(machines))].host, apiPort)}, Transport: transport, RetryFor: time.Second,
		Token: func(context.Context) (string, error) { return string(as(theOperator).Token), nil },
	})
	must(err)
	defer c.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	return do(ctx, c)
}

func (op *operator) approve(request uint64) {
	machines := op.c.all()
	ended := op.c.within(5*time.Minute, func() bool {
		l := machines[op.rng.IntN(len(machines))].running()
		if l == nil {
			return false
		}
		err := l.call(attemptLimit, func(ctx context.Context) error { return l.decide(ctx, request, true) })
		return err == nil || api.CodeOf(err) == api.NotFound
	})
	if !ended {
		op.c.problem("request %d can't be approved", request)
	}
}

// elect crashes the leader, and waits for the next one.
func (op *operator) elect() {
	var leader *machine
	leads := func() bool {
		leader = op.c.leading()
		return leader != nil
	}
	if op.c.within(2*time.Minute, leads) {
		op.c.crashFor(fault{kind: "crash-leader"}, []*machine{leader}, time.Second)
	}
	if !op.c.within(2*time.Minute, leads) {
		op.c.problem("no leader is elected")
	}
}

// check compares the nodes' own records of the operations with the permits.
func (op *operator) check(entries []history.Entry) (problems []string) {
	permits := make(map[uint64]string)
	started := make(map[string]int)
	states := map[string][]string{operations.NodeKeys: nil, operations.Promotion: nil, operations.Secret: nil}
	firstKey := ""
	reach := func(e *history.Entry, name, state string) {
		if started[name] == 0 {
			problems = append(problems, fmt.Sprintf("entry %d shows %s without a permit", e.Sequence, name))
		}
		if !slices.Contains(states[name], state) {
			states[name] = append(states[name], state)
		}
	}
	for _, e := range entries {
		var p struct {
			Kind, Method, Resource string
			PermitSeq              uint64 `json:"permit_seq"`
			NodeID                 string `json:"node_id"`
			TLSKey                 string `json:"tls_key"`
		}
		if e.Key.Workspace != catalog.SystemWorkspace || json.Unmarshal(e.Payload, &p) != nil {
			continue
		}
		switch {
		case e.Kind == catalog.KindGovernancePermit:
			permits[e.Sequence] = p.Kind
		case e.Kind == catalog.KindGovernanceStart:
			started[permits[p.PermitSeq]]++
		case e.Kind == catalog.KindClusterPeerKeys && p.NodeID == op.keyed && firstKey == "":
			firstKey = p.TLSKey
		case e.Kind == catalog.KindClusterPeerKeys && p.NodeID == op.keyed && p.TLSKey != firstKey:
			reach(&e, operations.NodeKeys, p.TLSKey)
		case e.Kind == catalog.KindClusterPromote && p.NodeID == op.standby:
			reach(&e, operations.Promotion, "voter")
		case e.Kind == catalog.KindAuthDecision && p.Method == rotation.MethodRecord:
			reach(&e, operations.Secret, p.Resource)
		}
	}
	for name, reached := range states {
		if len(reached) != 1 || started[name] != 1 {
			problems = append(problems, fmt.Sprintf("%s has %d started permits, and has led to [%s]: want one of each", name, started[name], strings.Join(reached, ", ")))
		}
	}
	return problems
}
