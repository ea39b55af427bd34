package cli

import (
	"os"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/cmd/exonode/internal/nodeuser"
)

// WritesBeside notes places of a node in which the command may write. The files that it adds go to the node's user when it
// ends, even if it fails. The places of --data-dir are noted for every command.
func (a *App) WritesBeside(places []nodeuser.Place) {
	for _, place := range places {
		place.Watch()
		a.beside = append(a.beside, place)
	}
}

// noteDataDir notes the directory in a command's --data-dir. Even a command that only reads may create a lock.
func (a *App) noteDataDir(cmd *cobra.Command) {
	if dir, err := cmd.Flags().GetString("data-dir"); err == nil && dir != "" {
		a.WritesBeside(nodeuser.DataDir(dir))
	}
}

// settleBeside gives the command's files to the node's user.
func (a *App) settleBeside() {
	for _, place := range a.beside {
		settled, err := place.Settle()
		path := Visible(place.Path)
		switch {
		case err != nil:
			a.Note("warning: the node may be unable to use %s, since this command ran as user %d: %v", path, os.Geteuid(), err)
			a.Note("  as root, run `chown -R %d:%d %s`", place.UID, place.GID, path)
		case len(settled.Kept) > 0:
			a.Note("warning: left files in %s that belonged to root before this command, such as %s", path, Visible(settled.Kept[0]))
			a.Note("  if the node needs them, run `chown -R %d:%d %s`", place.UID, place.GID, path)
		case settled.Given > 0:
			a.Note("made this command's files in %s accessible to user %d, who runs the node", path, place.UID)
		}
	}
}
