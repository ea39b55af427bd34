package cli

import (
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
)

// This file applies the setting workspace. In the commands that select entries, --workspace isn't marked as a setting,
// since they decide by their command line alone what to do: a bare export must not become an extract. Nor does the setting
// enter a client's Config, so no other command is narrowed.

// configuredWorkspace is the setting workspace.
type configuredWorkspace struct {
	// name may be blank. from is the variable, or the place in the config file.
	name, from string
}

// noteWorkspace keeps the setting workspace beside the filter --workspace, if the command has that.
func (c *configFile) noteWorkspace(flags *pflag.FlagSet) {
	flag := flags.Lookup("workspace")
	if flag == nil {
		return
	}
	filter, ok := flag.Value.(*filterValue)
	if !ok {
		return
	}
	filter.configured = c.workspace()
}

// workspace returns the setting workspace, or nil if there is none.
func (c *configFile) workspace() *configuredWorkspace {
	variable := EnvName("workspace")
	if name, ok := os.LookupEnv(variable); ok {
		return &configuredWorkspace{name, variable}
	}
	if s, ok := c.settings["workspace"]; ok {
		return &configuredWorkspace{strings.Join(s.values, ","), c.place(s.line)}
	}
	return nil
}

// EmptyWorkspace is the value of submit's --workspace if the setting is blank. No workspace can have this name.
const EmptyWorkspace = "(empty)"

// applyWorkspace is apply for the --workspace of a command that writes. It refuses a blank setting, since a customer's events
// would land in the default workspace. It leaves that to submit, whose records may name their own.
func (c *configFile) applyWorkspace(cmd *cobra.Command, f *pflag.Flag) error {
	configured := c.workspace()
	if configured == nil || !isBlank(configured.name) {
		return c.apply(f)
	}
	if cmd.CommandPath() == "exonode submit" {
		return f.Value.Set(EmptyWorkspace)
	}
	return Misuse(CodeUsage, "give it a value, or add --workspace NAME", fmt.Errorf("%s: the workspace is empty", configured.from))
}

// unchosen returns the configured workspace, unless there is none or the command line has made its own choice. A blank
// one is an error, since an unset variable in a script must not select everything.
func (f *FilterFlags) unchosen() (*configuredWorkspace, error) {
	configured := f.values["workspace"].configured
	if configured == nil || f.allWorkspaces || f.flags.Changed("workspace") {
		return nil, nil
	}
	if isBlank(configured.name) {
		return nil, Misuse(CodeUsage, "give it a value, or add --workspace NAME or --all-workspaces",
			fmt.Errorf("%s: the workspace is empty", configured.from))
	}
	return configured, nil
}

// Narrow adds the configured workspace to a result of Filter, unless the command line has made its own choice. The flags
// then read as if they had --workspace, so call it after the checks of the arguments.
func (f *FilterFlags) Narrow(filter *chain.Filter) error {
	configured, err := f.unchosen()
	if configured == nil {
		return err
	}
	if configured.name != catalog.SystemWorkspace && api.SelectsSystem(filter) {
		return Misuse(CodeUsage, "add --workspace system or --all-workspaces",
			fmt.Errorf("the filters select entries of the workspace system, but %s names the workspace %q", configured.from, configured.name))
	}
	filter.Workspace = configured.name
	f.narrowed = true
	return f.flags.Set("workspace", configured.name)
}

// RequireChoice replaces Narrow for something that must not shrink in silence. what names that, as in "a hold".
func (f *FilterFlags) RequireChoice(what string) error {
	configured, err := f.unchosen()
	if configured == nil {
		return err
	}
	own := strings.TrimSpace(Quoted([]string{"--workspace", configured.name}))
	return Misuse(CodeUsage, fmt.Sprintf("add %s or --all-workspaces", Visible(own)),
		fmt.Errorf("%s names the workspace %q, so say which workspaces %s covers", configured.from, configured.name, what))
}

// Narrowed reports whether Narrow has added the configured workspace.
func (f *FilterFlags) Narrowed() bool { return f.narrowed }

// Confined reports whether the command keeps to one workspace because one is configured, or has chosen another in its place.
// Its notes must then show nothing of the remaining workspaces.
func (f *FilterFlags) Confined() bool {
	return f.values["workspace"].configured != nil && f.flags.Changed("workspace")
}

// NoteWorkspace tells the user if Narrow has added the configured workspace.
func (f *FilterFlags) NoteWorkspace(pr *Printer) {
	if f.narrowed {
		configured := f.values["workspace"].configured
		pr.Note("only the workspace %s is selected (%s); for all, add --all-workspaces", Visible(configured.name), configured.from)
	}
}
