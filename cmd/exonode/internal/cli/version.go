package cli

import (
	"fmt"
	"runtime"

	"github.com/spf13/cobra"
)

// versionText returns the version for people.
func (a *App) versionText() string {
	return fmt.Sprintf("exonode %s (%s, %s, %s/%s)", a.Version, a.Build, runtime.Version(), runtime.GOOS, runtime.GOARCH)
}

func (a *App) versionCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  NoArgs,
		RunE: func(*cobra.Command, []string) error {
			v := struct {
				Version  string `json:"version"`
				Build    string `json:"build"`
				Go       string `json:"go"`
				Platform string `json:"platform"`
			}{a.Version, a.Build, runtime.Version(), runtime.GOOS + "/" + runtime.GOARCH}
			return a.Say(v, "%s\n", a.versionText())
		},
	}
}
