// Package guard has what the commands of exoguard share: their settings, the arguments that they record for an
// agent's tool call, and the words with which they refuse one. It decides nothing: the cluster's policy does.
// A hook starts once per tool call, so this package must not import one that is slow to initialise.
package guard

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/cmd/internal/mask"
	"github.com/exonode/exonode/cmd/internal/proxyflag"
)

// The kinds of events that exoguard asks for.
const (
	Kind       = "agent.tool"
	KindDefine = "agent.tool.define"
)

// Cluster is the part of client.Client that a Guard needs. It is safe for concurrent use, and its methods
// return when their context ends.
type Cluster interface {
	Ask(ctx context.Context, call api.Call, wait time.Duration) (api.CallPermit, error)
	Tell(ctx context.Context, permit uint64, report api.CallReport) (api.CallReported, error)
}

// Guard asks a cluster about tool calls, within time limits. It is safe for concurrent use.
type Guard struct {
	Cluster Cluster
	// Console is the URL of the web console, such as "http://127.0.0.1:7482/ui/".
	Console string
	// Timeout is how long the cluster may take to answer. Wait is how long approvers may take.
	Timeout, Wait time.Duration
	// Mask masks the secrets in calls. It is nil if they are recorded as they are.
	Mask *mask.Masker

	proxy     proxyflag.Value
	tokenFile string
}

// Ask returns a permit if the call may run now. It takes at most Timeout if the cluster is down from the start, and
// Wait + 2×Timeout in all. Reason explains its error to the agent.
func (g *Guard) Ask(ctx context.Context, call api.Call) (api.CallPermit, error) {
	if call.Attempt == "" {
		call.Attempt = rand.Text()
	}
	ask := func(wait time.Duration) (api.CallPermit, error) {
		ctx, cancel := context.WithTimeout(ctx, wait+g.Timeout)
		defer cancel()
		return g.Cluster.Ask(ctx, call, wait)
	}
	permit, err := ask(0)
	if api.CodeOf(err) == api.Escalated && g.Wait > 0 {
		return ask(g.Wait)
	}
	return permit, err
}

// Tell reports what became of a permitted call, within Timeout. It may be repeated.
func (g *Guard) Tell(ctx context.Context, permit uint64, report api.CallReport) error {
	ctx, cancel := context.WithTimeout(ctx, g.Timeout)
	defer cancel()
	_, err := g.Cluster.Tell(ctx, permit, report)
	return err
}

// noDetour ends each refusal. Without it, models try the same thing with another tool.
const noDetour = "Don't try to get the same effect in another way."

// Reason tells an agent why Ask didn't permit its call, and what to do next.
func (g *Guard) Reason(err error) string {
	e, answered := errors.AsType[*api.Error](err)
	if !answered {
		e = new(api.Error)
	}
	switch e.Code {
	case api.Escalated:
		return fmt.Sprintf("Exonode: this call has not run, because it waits for approval as request %d (%s). "+
			"Give the user this link: %s#inbox/%d . Once the request is approved, repeat exactly this call. %s",
			e.Sequence, strings.TrimSuffix(e.Message, fmt.Sprintf(": request %d", e.Sequence)), g.Console, e.Sequence, noDetour)
	case api.GateDenied:
		return fmt.Sprintf("Exonode denied this call, and it has not run (%s). Don't repeat it: tell the user. %s", e.Message, noDetour)
	case api.Taken:
		return fmt.Sprintf("Exonode: another attempt has the permit for this call, so this one has not run (%s). "+
			"Check whether the work is done before you repeat the call.", e.Message)
	case api.UnknownKind:
		return Broken(fmt.Errorf("%w; `exonode policy new --template coding-agent` writes a policy for agents", err))
	case api.Precondition: // such as the limit on pending requests
		return fmt.Sprintf("Exonode can't take this call now, so it has not run (%s). Show the user this advice: %s. "+
			"They can approve or reject pending requests at %s#inbox . Then repeat the call. %s", e.Message, e.Hint, g.Console, noDetour)
	case api.QueueFull:
		return fmt.Sprintf("Exonode can't take this call now, so it has not run (%v). Tell the user, and repeat the call later. %s", e, noDetour)
	}
	if hint := g.proxy.Hint(err); hint != "" {
		err = fmt.Errorf("%w; %s", err, hint)
	}
	if !Refused(err) {
		return fmt.Sprintf("Exonode: this call has not run, because the cluster that must permit it didn't answer (%s). "+
			"Show this message to the user, and repeat the call once the cluster runs. %s %s", Cause(err), noDetour, g.revive())
	}
	if command := g.restart(); command != "" && e.Code == api.Unauthorized {
		return Broken(err) + " If another cluster has taken the trial's address, the user can stop that one, and run " + command + "."
	}
	return Broken(err)
}

// Broken tells an agent that the guard couldn't check its call.
func Broken(err error) string {
	return fmt.Sprintf("Exonode: this call has not run, because exoguard couldn't check it (%v). Show this message to the user. %s", err, noDetour)
}

// Refused reports that the cluster has answered, so that repeating the request at once won't help.
func Refused(err error) bool {
	switch api.CodeOf(err) {
	case "", api.NoLeader, api.NotReady, api.NotFinal, api.UnknownOutcome, api.DeadlineExceeded, api.Canceled, api.QueueFull, api.Internal:
		return false
	}
	return true
}
