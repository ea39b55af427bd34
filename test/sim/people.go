package sim

import (
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/nodeapi"
)

// The principals who act in a workload with Config.People. A policy with conditions needs a chain with principals.
const (
	theSubmitter  = "sven"
	theApprover   = "anna"
	theOperator   = "olga"
	theLegislator = "lena"
	theJudge      = "jane"
)

func tokenOf(name string) (id, secret string) { return name + "0000", strings.Repeat(name, 8) }

func keyOf(name string) ed25519.PrivateKey {
	seed := sha256.Sum256([]byte(name))
	return ed25519.NewKeyFromSeed(seed[:])
}

func publicOf(name string) [32]byte { return [32]byte(keyOf(name).Public().(ed25519.PublicKey)) }

// as returns a caller with the principal's token, which the leader checks again.
func as(name string) nodeapi.Caller {
	id, secret := tokenOf(name)
	return nodeapi.Caller{Principal: name, Credential: "token:" + id, Token: nodeapi.Secret("exo_" + id + "_" + secret)}
}

func (cfg *Config) hasPeople() bool { return cfg.People || cfg.Names }

// caller returns the caller for a principal's task. In an open chain, one caller does everything.
func (c *cluster) caller(name string) nodeapi.Caller {
	if !c.cfg.hasPeople() {
		return caller
	}
	return as(name)
}

// decide approves or rejects a request. In a chain with principals, the approver signs the decision.
func (l *life) decide(ctx context.Context, request uint64, approve bool) error {
	d := nodeapi.Decision{Request: request, Approve: approve, Reason: "no"}
	if l.m.c.cfg.hasPeople() {
		if err := l.sign(ctx, &d); err != nil {
			return err
		}
	}
	_, _, err := l.node.Decide(ctx, l.m.c.caller(theApprover), d)
	return err
}

func (l *life) sign(ctx context.Context, d *nodeapi.Decision) error {
	if _, err := l.node.Await(ctx, nodeapi.Consistency{Level: nodeapi.Linearizable}); err != nil {
		return err
	}
	view := l.node.View()
	r, waits := view.Gates().Request(d.Request)
	if !waits {
		return &api.Error{Code: api.NotFound, Message: "the request has ended"}
	}
	message := view.DecisionMessage(&r, gates.Reject)
	if d.Approve {
		message = view.DecisionMessage(&r, gates.Approve)
	}
	branch, err := view.Gates().BranchFor(&r, theApprover)
	if err != nil {
		return err
	}
	d.Branch = string(branch)
	d.KeyID = gates.KeyID(publicOf(theApprover))
	d.Signature = ed25519.Sign(keyOf(theApprover), message)
	return nil
}
