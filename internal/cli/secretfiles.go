package cli

import (
	"fmt"
	"os"
	"runtime"

	"github.com/spf13/cobra"
)

// secretFlags name files that hold a secret.
var secretFlags = []string{"cluster", "token-file", "key-file", "sign", "client-key", "tls-key", "webhook-secret-file"}

// OpenSecrets returns a warning for each file with a secret that other users of this machine can read or
// replace.
func OpenSecrets(cmd *cobra.Command) (warnings []string) {
	for _, name := range secretFlags {
		if f := cmd.Flags().Lookup(name); f != nil {
			if w := OpenSecret(f.Value.String(), name); w != "" {
				warnings = append(warnings, w)
			}
		}
	}
	return warnings
}

// OpenSecret returns the warning for one file, or "".
func OpenSecret(path, flag string) string {
	info, err := os.Stat(path)
	// The command itself reports a missing file. A pipe has no other readers, and Windows has no such modes.
	if err != nil || !info.Mode().IsRegular() || runtime.GOOS == "windows" {
		return ""
	}
	mode, may := info.Mode().Perm(), ""
	switch {
	case mode&0o022 != 0:
		may = "change"
	case mode&0o004 != 0:
		may = "read"
	default:
		return ""
	}
	return fmt.Sprintf("other users can %s %s (--%s), which holds a secret: its mode is %04o. Run `chmod 600 %s`, and replace the secret if others may have used it",
		may, path, flag, mode, path)
}
