package cli

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/cmd/exonode/internal/onboarding/founders"
	"github.com/exonode/exonode/internal/files/outfile"
	"github.com/exonode/exonode/node/cluster/authority"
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
	mode := info.Mode().Perm()
	may := ""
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

// WarnOfGit warns if Git would stage a secret file. A single file can't keep itself out, as a directory does.
func (pr *Printer) WarnOfGit(path string) {
	if !inGitRepository(path) { // on macOS, starting a missing Git opens a dialogue
		return
	}
	git := exec.Command("git", "-c", "core.fsmonitor=", "-C", filepath.Dir(path), "check-ignore", "-q", "--", filepath.Base(path))
	//exonode:exempt it only asks Git a question
	err := git.Run()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == 1 {
		pr.Note("warning: %s holds a secret, and Git doesn't ignore it: add the file or its directory to .gitignore", path)
	}
}

// inGitRepository reports whether a directory above a file contains .git.
func inGitRepository(path string) bool {
	dir, _ := filepath.Abs(filepath.Dir(path))
	for {
		if _, err := os.Stat(filepath.Join(dir, ".git")); err == nil {
			return true
		}
		parent := filepath.Dir(dir)
		if parent == dir {
			return false
		}
		dir = parent
	}
}

// ErrSecretExists returns the error for a file that a new secret would replace.
func ErrSecretExists(path string) error {
	return Failf(CodeFile, "choose another file: exonode never replaces a secret", "%s exists already", path)
}

// keyText returns a private key in PKCS #8 and PEM, which openssl reads.
func keyText(key ed25519.PrivateKey) ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), err
}

// CreateCredentials writes NAME.token and NAME.key for each principal into a new directory. They belong to
// a group, since they are useless until a chain names them. It adds the certificate of ca, unless that is nil.
func CreateCredentials(g *outfile.Group, dir string, all []founders.Credentials, ca *authority.Authority) (err error) {
	files := map[string][]byte{outfile.IgnoreFile: []byte(outfile.IgnoreAll)}
	if ca != nil {
		files[AuthorityFile] = ca.PEM()
	}
	for _, c := range all {
		if c.SignsIn {
			continue
		}
		files[c.Name+".token"] = []byte(c.Token.Text() + "\n")
		if files[c.Name+".key"], err = keyText(c.Key); err != nil {
			return err
		}
	}
	err = g.CreateDir(dir, files)
	if errors.Is(err, fs.ErrExist) {
		return ErrCredentialsExist(dir)
	}
	if failed, ok := errors.AsType[*fs.PathError](err); ok && failed.Op == "mkdir" {
		return Misuse(CodeFile, "", err)
	}
	return err
}
