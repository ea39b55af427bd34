package preflight

import (
	"maps"
	"slices"
	"strings"

	"github.com/exonode/exonode/api/intake"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node"
)

// Hooks names the hooks whose IDs show a hash of their record, if the cluster file's policy has erasable names. The finding passes,
// since some senders have no other ID.
func Hooks(cfg node.Config) []Finding {
	policy, err := gates.DecodePolicy(cfg.Cluster.Genesis.Policy)
	if err != nil || !policy.ErasableNames || cfg.API.HookFile == nil {
		return nil
	}
	hooks := cfg.API.HookFile.Hooks()
	names := slices.Sorted(maps.Keys(hooks))
	names = slices.DeleteFunc(names, func(name string) bool { return !hooks[name].Mapping.ShowsDigests() })
	if len(names) == 0 {
		return nil
	}
	return []Finding{Passed("hooks", "note for %s: %s; %s", strings.Join(names, ", "), intake.HashedIDs, intake.HashedIDsRemedy)}
}
