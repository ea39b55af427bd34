package main

import (
	"fmt"
	"os"
	"runtime"

	"github.com/spf13/cobra"
)

// secretFlags name files that hold a secret.
var secretFlags = []string{"cluster", "token-file", "key-file", "sign", "client-key", "tls-key", "webhook-secret-file"}

// openSecrets returns a warning for each file with a secret that other users of this machine can read or
// replace.
func openSecrets(cmd *cobra.Command) (warnings []string) {
	if runtime.GOOS == "windows" { // it has no such modes
		return nil
	}
	for _, name := range secretFlags {
		f := cmd.Flags().Lookup(name)
		if f == nil || f.Value.String() == "" {
			continue
		}
		path := f.Value.String()
		info, err := os.Stat(path)
		if err != nil || !info.Mode().IsRegular() { // the command itself reports a missing file; a pipe has no other readers
			continue
		}
		mode, may := info.Mode().Perm(), ""
		switch {
		case mode&0o022 != 0:
			may = "change"
		case mode&0o004 != 0:
			may = "read"
		default:
			continue
		}
		warnings = append(warnings, fmt.Sprintf("other users can %s %s (--%s), which holds a secret: its mode is %04o. Run `chmod 600 %s`, and replace the secret if others may have used it",
			may, path, name, mode, path))
	}
	return warnings
}
