package submit

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"time"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// stdinHasLines reports whether `submit --kind KIND` submits the lines on standard input: those of a file that
// was opened for it. Otherwise, the command submits an event without a payload, and reads nothing: standard
// input may be that of a loop or a script. Data in a pipe may be meant for either, so that is an error.
func stdinHasLines(stdin io.Reader) (bool, error) {
	f, ok := stdin.(*os.File)
	if !ok {
		return false, nil
	}
	info, err := f.Stat()
	if err != nil {
		return false, nil // closed
	}
	if info.Mode().IsRegular() {
		at, err := f.Seek(0, io.SeekCurrent)
		return err == nil && at == 0 && info.Size() > 0, nil
	}
	if info.Mode()&(fs.ModeNamedPipe|fs.ModeSocket) != 0 && hasData(f, time.Second) {
		return false, cli.Misuse(cli.CodeUsage, "add --file - to submit its lines, or < /dev/null if it isn't meant for this command",
			errors.New("standard input has data"))
	}
	return false, nil
}
