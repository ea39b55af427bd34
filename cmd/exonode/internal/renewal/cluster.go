package renewal

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/internal/network/idtoken"
)

// askFor limits the calls that must not delay a sign-in or its token.
const askFor = 5 * time.Second

// Remote implements Cluster. The client's Config.Token must be Token.
type Remote struct{ Client *client.Client }

type tokenKey struct{}

// Token returns the token for a call of Remote. With it, one client serves all sessions, and stays at a node that works.
func Token(ctx context.Context) (string, error) {
	token, _ := ctx.Value(tokenKey{}).(string)
	return token, nil
}

// ask returns the context for a short call with a token.
func ask(ctx context.Context, token string) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithValue(ctx, tokenKey{}, token), askFor)
}

// SignIn implements Cluster. The client's Config.RetryFor limits it.
func (r Remote) SignIn(ctx context.Context, tokens idtoken.Tokens) (client.SignedIn, error) {
	return r.Client.SignInWithAccessToken(ctx, tokens.ID, tokens.Access)
}

// Time implements Cluster. It returns the time of the newest entry, which is the sign-in or a later one.
func (r Remote) Time(ctx context.Context, token string) (time.Time, error) {
	ctx, cancel := ask(ctx, token)
	defer cancel()
	head, err := r.Client.At(client.Linearizable).Head(ctx)
	return time.Unix(0, head.Time), err
}

// Ended implements Cluster.
func (r Remote) Ended(ctx context.Context, token string) bool {
	ctx, cancel := ask(ctx, token)
	defer cancel()
	_, err := r.Client.WhoAmI(ctx)
	reason := api.ReasonOf(err)
	return reason == api.CredentialUnknown || reason == api.CredentialExpired
}

// passing lists the codes after which the same sign-in may soon succeed.
var passing = []api.Code{
	api.NotReady, api.NoLeader, api.QueueFull, api.BehindSession, api.UnknownOutcome, api.DeadlineExceeded, api.Canceled, api.Internal,
}

// refuses reports whether an error is the cluster's verdict on a sign-in, and not an outage.
func refuses(err error) bool {
	if _, unreachable := errors.AsType[*client.UnreachableError](err); unreachable {
		return false
	}
	said, ok := errors.AsType[*api.Error](err)
	return ok && !slices.Contains(passing, said.Code)
}
