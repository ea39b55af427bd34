package guarded

import (
	"context"

	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/visibility"
)

// visibilityKey is the context key of a visibility that several reads share.
type visibilityKey struct{}

// Visibility returns the visibility that ctx carries, or else the caller's current one.
func (g *Reader) Visibility(ctx context.Context) visibility.Visibility {
	if v, ok := ctx.Value(visibilityKey{}).(visibility.Visibility); ok {
		return v
	}
	return visibility.New(g.Caller(ctx).Principal, g.access.Rights())
}

// Fix returns the caller's visibility, and a context whose reads use it even if the caller's rights change meanwhile.
func (g *Reader) Fix(ctx context.Context) (context.Context, visibility.Visibility) {
	v := g.Visibility(ctx)
	return context.WithValue(ctx, visibilityKey{}, v), v
}

// Recheck returns an error if a caller's token is no longer valid.
func (g *Reader) Recheck(caller nodeapi.Caller) (err error) {
	if caller.Token != "" {
		_, err = g.access.Identify(caller.Token)
	}
	return err
}

// Limited reports whether all of the caller's roles have a scope.
func (g *Reader) Limited(ctx context.Context) bool {
	return g.Visibility(ctx).Limited(g.View().Gates())
}

// Unlimited returns an error if the caller is limited. what names the thing that it has asked for.
func (g *Reader) Unlimited(ctx context.Context, what string) error {
	return g.Visibility(ctx).Unlimited(g.View().Gates(), what)
}

// MayReadPolicy returns an error unless the caller may read the policy, and earlier ones.
func (g *Reader) MayReadPolicy(ctx context.Context) error {
	return g.Visibility(ctx).MayReadPolicy(g.View().Gates())
}

// MayQuotePolicy reports whether the caller may see the conditions behind the verdict on an item.
func (g *Reader) MayQuotePolicy(ctx context.Context, of visibility.Item) bool {
	return g.Visibility(ctx).MayQuotePolicy(g.View().Gates(), of)
}
