package founders

import (
	"slices"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// GuardReleases makes the release of a legal hold wait for approval under a built-in policy. The built-in policies
// can't do that themselves: existing policy files start from them, and must keep their meaning.
func GuardReleases(builtIn *gates.Policy) {
	builtIn.Overrides = append(builtIn.Overrides, gates.Override{Kind: catalog.KindChainRelease, AtLeast: chain.Escalate})
	slices.SortFunc(builtIn.Overrides, gates.CompareOverrides)
}
