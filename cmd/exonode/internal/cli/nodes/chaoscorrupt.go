package nodes

import (
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/chaos"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// damageFlags are the flags of `chaos corrupt`. In a scenario, they are words of the action.
type damageFlags struct {
	kind string
	seed uint64
}

func (f *damageFlags) register(cmd *cobra.Command) {
	cmd.Use = "corrupt NODE [FILE]"
	cmd.Long = `Damage one file of a running or killed node: flip a bit, zero a page, cut the file short,
or remove it. The command then asks a running node to check its files, so the node finds
the damage at once. A killed node finds it after "exonode chaos start".

FILE is a file, a directory or a pattern, relative to the node's data directory. The
command picks one matching file, and a place in it, at random. Without FILE, it picks from
all files. To repeat a choice, use the same --seed.

The command doesn't check whether the other nodes can repair the damage. If you damage
most nodes at once, you can destroy the cluster.`
	cmd.Flags().StringVar(&f.kind, "kind", "", "`kind` of damage: "+strings.Join(chaos.Damages(), ", ")+" (default flip)")
	cmd.Flags().Uint64Var(&f.seed, "seed", 0, "seed for the file and the place (default: a random one)")
	_ = cmd.RegisterFlagCompletionFunc("kind", cobra.FixedCompletions(chaos.Damages(), cobra.ShellCompDirectiveNoFileComp)) // the flag exists
}

// appendTo appends the flags that are set to the words of an action.
func (f *damageFlags) appendTo(words []string) ([]string, error) {
	if f.kind != "" {
		if !slices.Contains(chaos.Damages(), f.kind) {
			return nil, cli.Usagef("--kind is %q: want one of %s", f.kind, strings.Join(chaos.Damages(), ", "))
		}
		words = append(words, f.kind)
	}
	if f.seed != 0 {
		words = append(words, "seed", strconv.FormatUint(f.seed, 10))
	}
	return words, nil
}
