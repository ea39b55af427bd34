//go:build unix

package outfile_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/exonode/exonode/internal/files/outfile"
)

func TestShare(t *testing.T) {
	for _, c := range []struct{ settings, secret, want fs.FileMode }{
		{0o640, 0o600, 0o640}, {0o660, 0o600, 0o640}, {0o644, 0o600, 0o600}, {0o600, 0o600, 0o600}, {0o644, 0o440, 0o440},
	} {
		settings, secret := filepath.Join(t.TempDir(), "settings"), filepath.Join(t.TempDir(), "secret")
		err := errors.Join(os.WriteFile(settings, nil, 0o600), os.Chmod(settings, c.settings), os.WriteFile(secret, nil, 0o600), os.Chmod(secret, c.secret))
		info, failed := os.Stat(settings)
		if err := errors.Join(err, failed, outfile.Share(secret, info)); err != nil {
			t.Fatal(err)
		}
		if info, err := os.Stat(secret); err != nil || info.Mode() != c.want {
			t.Errorf("%+v: got %v, %v", c, info, err)
		}
	}
}
