package chaos

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
)

// labTarget is the target of a lab's probes. It writes over plain HTTP, since package client
// would hide a node's refusal by retrying.
type labTarget struct {
	control *Controller
	http    *http.Client
}

func newLabTarget(c *Controller) labTarget {
	return labTarget{c, c.lab.HTTP()}
}

func (t labTarget) nodes() []string {
	names, _ := t.control.Members()
	return names
}

func (t labTarget) write(ctx context.Context, node string) (a ack, err error) {
	n, err := t.control.lab.Node(node)
	if err != nil {
		return a, fmt.Errorf("%w: %w", errNotSent, err)
	}
	// The kind is built in and has no gate, so a policy only holds it back if it names it.
	event := fmt.Appendf(nil, `{"specversion":"1.0","type":"impulse.emit","workspace":%q,"source":"lab","id":%[2]q,`+
		`"data":{"impulse_id":%[2]q,"impulse_type":"probe","source":"lab","target":%q}}`, probeWorkspace, rand.Text(), node)
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, t.control.lab.Access().URL(n.API)+"/v1/events", bytes.NewReader(event))
	if err != nil {
		return a, fmt.Errorf("%w: %w", errNotSent, err)
	}
	req.Header.Set("Content-Type", "application/cloudevents+json")
	res, err := t.http.Do(req)
	if failed, ok := errors.AsType[*net.OpError](err); ok && failed.Op == "dial" {
		return a, fmt.Errorf("%w: %w", errNotSent, err)
	} else if err != nil {
		return a, err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(io.LimitReader(res.Body, 64<<10))
	if err != nil {
		return a, err
	}
	if res.StatusCode == http.StatusCreated {
		err = json.Unmarshal(body, &a)
		return a, err
	}
	var refusal api.ErrorJSON
	if err := json.Unmarshal(body, &refusal); err != nil || refusal.Code == "" {
		return a, fmt.Errorf("write through %s: %s", node, res.Status)
	}
	return a, &api.Error{Code: refusal.Code, Message: refusal.Message}
}

// read asks the current leader. Other nodes may be cut off, and would keep it waiting.
func (t labTarget) read(ctx context.Context) (uint64, func(uint64) (chain.Hash, error), error) {
	leader, err := t.control.lab.Node(leaderOf(t.control.sample(ctx)))
	if err != nil {
		return 0, nil, errNoLeader
	}
	r, err := t.control.client().On(leader.API)
	if err != nil {
		return 0, nil, err
	}
	head, err := r.At(client.Linearizable).Head(ctx)
	return head.Size, func(sequence uint64) (chain.Hash, error) {
		e, err := r.At(client.Stale).Get(ctx, sequence)
		return e.Hash, err
	}, err
}
