package client_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/api/exonode/v1/exonodev1connect"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/test/kit/level"
)

// docket has at most one request, and grants one permit.
type docket struct {
	exonodev1connect.UnimplementedGovernanceServiceHandler

	mu      sync.Mutex // guards the fields below
	waits   *exonodev1.Request
	refusal error // returned by Authorize once no request is pending
	expires time.Time
	asked   []*exonodev1.AuthorizeRequest
	onAsk   func() // called by Authorize; may be nil
	decided []*exonodev1.DecideRequest
	ended   []string // the reasons of withdrawals
	granted bool     // the request was granted just before its withdrawal
	lose    int      // how many answers to Authorize get lost
	// approve and reject are the messages to sign.
	approve, reject string
}

func (d *docket) set(change func(*docket)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	change(d)
}

const theRequest, thePermit = 41, 42

func (d *docket) Authorize(_ context.Context, req *exonodev1.AuthorizeRequest) (*exonodev1.AuthorizeResponse, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.asked = append(d.asked, req)
	if d.onAsk != nil {
		d.onAsk()
	}
	switch {
	case d.waits != nil:
		return nil, api.ToConnect(&api.Error{Code: api.Escalated, Message: "it waits", Sequence: theRequest, HasSequence: true})
	case d.refusal != nil:
		return nil, api.ToConnect(d.refusal)
	case d.lose > 0:
		d.lose--
		return nil, api.ToConnect(&api.Error{Code: api.UnknownOutcome, Message: "lost"})
	case req.GetCall() != d.asked[0].GetCall():
		return nil, api.ToConnect(&api.Error{Code: api.Taken, Message: "another call has it", Sequence: thePermit, HasSequence: true})
	}
	return &exonodev1.AuthorizeResponse{Sequence: thePermit, ExpiresUnixNano: d.expires.UnixNano()}, nil
}

func (d *docket) GetRequest(_ context.Context, req *exonodev1.GetRequestRequest) (*exonodev1.GetRequestResponse, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.waits == nil {
		return nil, api.ToConnect(&api.Error{Code: api.NotFound, Message: "nothing waits"})
	}
	return &exonodev1.GetRequestResponse{Request: d.waits, ApproveMessage: d.approve, RejectMessage: d.reject, Branch: "executive"}, nil
}

func (d *docket) Decide(_ context.Context, req *exonodev1.DecideRequest) (*exonodev1.DecideResponse, error) {
	d.set(func(d *docket) { d.decided = append(d.decided, req) })
	return &exonodev1.DecideResponse{Sequence: 50, Decided: true}, nil
}

func (d *docket) Withdraw(_ context.Context, req *exonodev1.WithdrawRequest) (*exonodev1.WithdrawResponse, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.waits = nil
	if d.granted {
		return nil, api.ToConnect(&api.Error{Code: api.NotFound, Message: "nothing waits"})
	}
	d.ended = append(d.ended, req.GetReason())
	return &exonodev1.WithdrawResponse{Sequence: 51}, nil
}

// approvalTime returns how long approvers take. The client polls about once per second until then.
func approvalTime() time.Duration {
	if testing.Short() {
		return time.Minute // still longer than RetryFor
	}
	return time.Hour
}

// TestDo checks that an operation never runs without a permit, and that it is always reported,
// however it ends and even if the caller has given up.
func TestDo(t *testing.T) {
	level.RaceNightly(t)
	open := &exonodev1.Request{Sequence: theRequest, State: "open", Missing: 1}
	failed := errors.New("it failed")
	for _, test := range []struct {
		name string
		// begin sets the state when Do starts, and later after approvalTime.
		begin, later func(*docket)
		// asking cancels the call while Do requests the permit, and within while the operation
		// runs. Otherwise it is cancelled after twice approvalTime.
		asking, within bool
		err            error // returned by the operation
		runs           bool
		want           error
		code           api.Code
		told           int
	}{
		{name: "permitted", runs: true},
		{name: "failed", runs: true, err: failed, want: failed},
		{name: "interrupted", runs: true, within: true, err: context.Canceled, want: context.Canceled},
		{name: "denied", begin: func(d *docket) { d.refusal = &api.Error{Code: api.GateDenied, Message: "no"} }, code: api.GateDenied},
		{
			name: "approved", begin: func(d *docket) { d.waits = open }, later: func(d *docket) { d.waits = nil },
			runs: true, told: 1,
		},
		{
			name: "rejected", begin: func(d *docket) { d.waits = open }, told: 1, code: api.GateDenied,
			later: func(d *docket) {
				d.waits, d.refusal = nil, &api.Error{Code: api.GateDenied, Message: "no", Sequence: 50, HasSequence: true}
			},
		},
		{name: "given up", begin: func(d *docket) { d.waits = open }, told: 1, want: context.Canceled},
		{name: "given up while asking", begin: func(d *docket) { d.waits = open }, asking: true, want: context.Canceled},
		{name: "too late to give up", asking: true, want: context.Canceled},
		{
			name: "late", begin: func(d *docket) { d.waits = open }, told: 1, code: api.Precondition,
			later: func(d *docket) { d.waits, d.expires = nil, time.Now() },
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cl := three(t)
				cl.docket.expires = time.Now().Add(24 * time.Hour)
				if test.begin != nil {
					cl.docket.set(test.begin)
				}
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				if test.later != nil {
					time.AfterFunc(approvalTime(), func() { cl.docket.set(test.later) })
				}
				time.AfterFunc(2*approvalTime(), cancel)
				if test.asking {
					cl.docket.set(func(d *docket) { d.onAsk = cancel })
				}
				runs, told := 0, 0
				a := client.Action{Kind: "test.act", ArgsHash: "c0ffee", Waits: func(r client.Request) {
					told++
					if r.Sequence != theRequest {
						t.Errorf("request %d", r.Sequence)
					}
				}}
				err := cl.client(nil).Do(ctx, a, func(context.Context) (client.Outcome, error) {
					runs++
					if test.within {
						cancel()
					}
					return client.Outcome{Payload: []byte(`{"n":1}`), Causes: []uint64{7}}, test.err
				})
				if test.want != nil && !errors.Is(err, test.want) || test.want == nil && api.CodeOf(err) != test.code {
					t.Errorf("error %v", err)
				}
				if runs != 0 != test.runs || runs > 1 || told != test.told {
					t.Errorf("ran %d times, told %d times", runs, told)
				}
				checkReport(t, cl, test.runs)
				if withdrawn := len(cl.docket.ended) == 1; withdrawn != strings.HasPrefix(test.name, "given up") {
					t.Errorf("withdrawn: %v", cl.docket.ended)
				}
			})
		})
	}
}

// TestDoOnce checks that only one caller runs the operation of an ID, even if answers get lost. Any
// other call gets the sequence of the permit, even by the same client or after a restart.
func TestDoOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := three(t)
		cl.docket.expires, cl.docket.lose = time.Now().Add(time.Hour), 2
		first, runs := cl.client(nil), 0
		a := client.Action{ID: "pay", Kind: "test.act", ArgsHash: "c0ffee"}
		do := func(c *client.Client, within func()) error {
			return c.Do(t.Context(), a, func(context.Context) (client.Outcome, error) {
				runs++
				within()
				return client.Outcome{Payload: []byte(`{"n":1}`), Causes: []uint64{7}}, nil
			})
		}
		taken := func(c *client.Client) {
			t.Helper()
			err := do(c, func() {})
			if e, ok := errors.AsType[*api.Error](err); !ok || e.Code != api.Taken || e.Sequence != thePermit {
				t.Errorf("a second one is told %v", err)
			}
		}
		err := do(first, func() {
			taken(first)
			taken(cl.client(nil))
		})
		taken(cl.client(nil))
		if err != nil || runs != 1 {
			t.Errorf("ran %d times; %v", runs, err)
		}
		checkReport(t, cl, true)
	})
}

// TestPermitAgain checks that a client gets its own permit again, and that another client doesn't.
func TestPermitAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := three(t)
		cl.docket.expires = time.Now().Add(time.Hour)
		c, a := cl.client(nil), client.Action{ID: "pay", Kind: "test.act"}
		for range 2 {
			if p, err := c.Authorize(t.Context(), a); p.Sequence != thePermit || err != nil {
				t.Errorf("permit %d, %v", p.Sequence, err)
			}
		}
		if p, err := c.AwaitPermit(t.Context(), a); p.Sequence != thePermit || err != nil {
			t.Errorf("permit %d, %v", p.Sequence, err)
		}
		if _, err := cl.client(nil).Authorize(t.Context(), a); api.CodeOf(err) != api.Taken {
			t.Errorf("another client is told %v", err)
		}
	})
}

// TestTooLateToWithdraw checks that a caller gets the permit if the request is granted just as the
// caller stops waiting.
func TestTooLateToWithdraw(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := three(t)
		cl.docket.waits, cl.docket.granted = &exonodev1.Request{Sequence: theRequest, State: "open", Missing: 1}, true
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		cl.docket.expires = time.Now().Add(time.Hour)
		p, err := cl.client(nil).AwaitPermit(ctx, client.Action{ID: "a", Kind: "test.act"})
		if p.Sequence != thePermit || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("permit %d, %v", p.Sequence, err)
		}
	})
}

// checkReport checks that the chain contains the operation with its permit if it was done, and
// nothing otherwise.
func checkReport(t *testing.T, cl *cluster, done bool) {
	t.Helper()
	if !done {
		if cl.size() != 0 {
			t.Error("what was not done is reported")
		}
		return
	}
	if cl.size() != 1 {
		t.Fatalf("the chain has %d entries", cl.size())
	}
	id, payload := cl.event(0)
	h, err := chain.DecodeHeader(cl.records[0].Header)
	if err != nil {
		t.Fatal(err)
	}
	if payload != `{"args_hash":"c0ffee","n":1}` || !slices.Equal(h.Causes, []uint64{7, thePermit}) {
		t.Errorf("payload %s, causes %v", payload, h.Causes)
	}
	for _, asked := range cl.docket.asked {
		if asked.GetId() != id {
			t.Errorf("asked as %s, reported as %s", asked.GetId(), id)
		}
	}
}

// TestDoAsApproved checks that approvers see the command and the known part of the report. The
// permit must be bound to both, and the report must contain them as approved.
func TestDoAsApproved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := three(t)
		cl.docket.expires = time.Now().Add(time.Hour)
		a := client.Action{Kind: "test.act", Command: []string{"deploy", "web"}, Payload: []byte(`{"version": "7.1"}`)}
		err := cl.client(nil).Do(t.Context(), a, func(context.Context) (client.Outcome, error) {
			return client.Outcome{Payload: []byte(`{"ok":true,"version":"7.2"}`)}, nil
		})
		if err != nil {
			t.Fatal(err)
		}
		asked := cl.docket.asked[0]
		hash := catalog.ArgsHash(a.Command, string(a.Payload))
		if !slices.Equal(asked.GetCommand(), a.Command) || asked.GetData() != string(a.Payload) || asked.GetArgsHash() != hash {
			t.Errorf("asked for %v", asked)
		}
		if _, payload := cl.event(0); payload != `{"args_hash":"`+hash+`","ok":true,"version":"7.1"}` {
			t.Errorf("reported %s", payload)
		}

		// Do doesn't request a permit for something that it couldn't report.
		a.Payload = []byte(`[]`)
		err = cl.client(nil).Do(t.Context(), a, func(context.Context) (client.Outcome, error) {
			t.Error("it ran")
			return client.Outcome{}, nil
		})
		if err == nil || len(cl.docket.asked) != 1 {
			t.Errorf("%v, asked %d times", err, len(cl.docket.asked))
		}
	})
}

// TestAppendDecided checks that AppendDecided waits for an event that others must approve.
func TestAppendDecided(t *testing.T) {
	level.RaceNightly(t)
	for _, approved := range []bool{true, false} {
		t.Run(fmt.Sprint("approved ", approved), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cl := three(t)
				cl.docket.waits = &exonodev1.Request{Sequence: theRequest, State: "open"}
				for _, n := range cl.nodes {
					n.onMessage = func(int, []*exonodev1.Event) fault {
						cl.docket.mu.Lock()
						defer cl.docket.mu.Unlock()
						switch {
						case cl.docket.waits != nil:
							return fault{code: api.Escalated, sequence: theRequest}
						case !approved:
							return fault{code: api.NotComparable, sequence: 50}
						}
						return fault{}
					}
				}
				time.AfterFunc(approvalTime(), func() { cl.docket.set(func(d *docket) { d.waits = nil }) })
				told := 0
				ack, err := cl.client(nil).AppendDecided(t.Context(), testEvent(1), func(client.Request) { told++ })
				if approved && (err != nil || ack.Duplicate) || !approved && api.CodeOf(err) != api.GateDenied || told != 1 {
					t.Errorf("%+v, %v, told %d times", ack, err, told)
				}
			})
		})
	}
}
