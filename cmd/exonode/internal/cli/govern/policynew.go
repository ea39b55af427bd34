package govern

import (
	"embed"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

//go:embed templates/*.yaml
var templates embed.FS

func templateNames() []string {
	return []string{"deployments", "payments", "four-eyes", "agents", "coding-agent"}
}

func policyNewCommand(a *cli.App) *cobra.Command {
	var name, out string
	names := strings.Join(templateNames(), ", ")
	cmd := &cobra.Command{
		Use:   "new --template NAME",
		Short: "Write a commented policy to start from",
		Example: `  exonode policy new --template payments --out policy.yaml
  exonode dev --policy policy.yaml`,
		Args: cli.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			document, err := templates.ReadFile("templates/" + name + ".yaml")
			switch {
			case name == "":
				return cli.Usagef("--template is missing: choose one of %s", names)
			case err != nil:
				return cli.Usagef("--template is %q: choose one of %s", name, names)
			case out == "" || out == "-":
				return a.Say(map[string]string{"template": name, "document": string(document)}, "%s", document)
			}
			if err := cli.CreatePolicyFile(out, document); err != nil {
				return err
			}
			return a.Say(map[string]string{"template": name, "file": out}, "wrote %s. Put in your own names, and try it:\n  %s\n",
				out, cli.Quoted([]string{"exonode", "dev", "--policy", out}))
		},
	}
	cmd.Flags().StringVar(&name, "template", "", fmt.Sprintf("`name` of the template: %s", names))
	cmd.Flags().StringVar(&out, "out", "", "new `file` (default: standard output)")
	cli.CompleteFlag(cmd, "template", templateNames)
	return cmd
}
