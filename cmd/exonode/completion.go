package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/client"
)

// beginning completes a word from a list.
func beginning(begun string, words []string) ([]string, cobra.ShellCompDirective) {
	return slices.DeleteFunc(words, func(w string) bool { return w == "" || !strings.HasPrefix(w, begun) }), cobra.ShellCompDirectiveNoFileComp
}

// completeFlag completes a flag's value from a list.
func completeFlag(cmd *cobra.Command, flag string, words func() []string) {
	// Fails only for a flag that does not exist.
	_ = cmd.RegisterFlagCompletionFunc(flag, func(_ *cobra.Command, _ []string, begun string) ([]string, cobra.ShellCompDirective) {
		return beginning(begun, words())
	})
}

// kindNames returns the built-in kinds. Completion doesn't ask a cluster for others, so that it is quick.
func kindNames() (names []string) {
	for _, k := range catalog.Kinds() {
		names = append(names, k.Name)
	}
	return names
}

func gateNames() (names []string) {
	for _, g := range catalog.Gates() {
		names = append(names, g.Name)
	}
	return names
}

// completeOnline completes the first argument from the words that a cluster provides within a second.
func (a *app) completeOnline(words func(context.Context, *client.Client) []string) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 || settle(cmd, a.configFile) != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		c, err := a.connect(ctx)
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		defer c.Close()
		return beginning(begun, words(ctx, c))
	}
}

// nodeWords returns the names and IDs of the members, or none after an error.
func nodeWords(ctx context.Context, c *client.Client) (words []string) {
	members, _ := c.Members(ctx)
	for _, m := range members {
		words = append(words, m.Name, m.NodeID)
	}
	return words
}

// requestWords returns the numbers of pending requests with their descriptions, or none after an error.
func requestWords(ctx context.Context, c *client.Client) (words []string) {
	requests, _ := c.At(client.Stale).Requests(ctx)
	for _, r := range requests {
		words = append(words, fmt.Sprintf("%d\t%s %s", r.Sequence, r.Kind, r.Subject))
	}
	return words
}
