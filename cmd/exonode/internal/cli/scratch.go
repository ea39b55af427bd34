package cli

import (
	"strings"

	"github.com/exonode/exonode/internal/files/outfile"
	"github.com/exonode/exonode/internal/host/hostinfo"
)

// PipeCopy creates the file for a copy of a pipe, in outfile.DiskDir. It warns if that is in memory, since a process
// that is killed for lack of memory can't say why.
func (a *App) PipeCopy(spare ...string) (*outfile.ScratchFile, error) {
	dir := outfile.DiskDir(spare...)
	if strings.HasPrefix(hostinfo.Ephemeral(dir), "in memory") {
		a.Note("copying the input to %s, which is in memory; if it is large, name a regular file, or set TMPDIR to a disk", dir)
	}
	return outfile.Scratch(dir)
}
