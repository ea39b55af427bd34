package cli

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// DataDirFlag adds --data-dir to a command.
func DataDirFlag(flags *pflag.FlagSet, dir *string, value, usage string) {
	flags.StringVar(dir, "data-dir", value, usage)
}

// TrustFlag adds --trust to a command.
func TrustFlag(cmd *cobra.Command, file *string) {
	cmd.Flags().StringVar(file, "trust", "", "trust `file` with the keys to check signatures against, from exonode trust export")
	suggestFor(cmd.Flags(), "trust", "policy") // other tools for transparency logs call this file a policy
}

// AcceptPolicyForTrust makes --policy another name of --trust, which help doesn't show. It is for the commands that audit
// reports print with --policy. A stored report is verified byte for byte, so its text can't change.
func AcceptPolicyForTrust(cmd *cobra.Command) {
	cmd.Flags().SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		if name == "policy" {
			return "trust"
		}
		return pflag.NormalizedName(name)
	})
}
