package cli

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/client"
)

// CompleteFrom completes a word from a list.
func CompleteFrom(begun string, words []string) ([]string, cobra.ShellCompDirective) {
	return slices.DeleteFunc(words, func(w string) bool { return w == "" || !strings.HasPrefix(w, begun) }), cobra.ShellCompDirectiveNoFileComp
}

// CompleteFlag completes a flag's value from a list.
func CompleteFlag(cmd *cobra.Command, flag string, words func() []string) {
	// Fails only for a flag that does not exist.
	_ = cmd.RegisterFlagCompletionFunc(flag, func(_ *cobra.Command, _ []string, begun string) ([]string, cobra.ShellCompDirective) {
		return CompleteFrom(begun, words())
	})
}

// KindNames returns the built-in kinds. Completion doesn't ask a cluster for others, so that it is quick.
func KindNames() (names []string) {
	for _, k := range catalog.Kinds() {
		names = append(names, k.Name)
	}
	return names
}

// GateNames returns the built-in gates.
func GateNames() (names []string) {
	for _, g := range catalog.Gates() {
		names = append(names, g.Name)
	}
	return names
}

// CompleteOnline completes the first argument from the words that a cluster provides within a second.
func (a *App) CompleteOnline(words func(context.Context, *client.Client) []string) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 || settle(cmd, a.ConfigFile) != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		c, err := a.Connect(ctx)
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		defer c.Close()
		return CompleteFrom(begun, words(ctx, c))
	}
}

// NodeWords returns the names and IDs of the members, or none after an error.
func NodeWords(ctx context.Context, c *client.Client) (words []string) {
	members, _ := c.Members(ctx)
	for _, m := range members {
		words = append(words, m.Name, m.NodeID)
	}
	return words
}
