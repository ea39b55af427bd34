package main

import (
	"embed"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

//go:embed templates/*.yaml
var templates embed.FS

func templateNames() []string { return []string{"deployments", "payments", "four-eyes", "agents"} }

func (a *app) policyNewCommand() *cobra.Command {
	var name, out string
	names := strings.Join(templateNames(), ", ")
	cmd := &cobra.Command{
		Use:   "new --template NAME",
		Short: "Write a commented policy to start from",
		Example: `  exonode policy new --template payments --out policy.yaml
  exonode dev --policy policy.yaml`,
		Args: noArgs,
		RunE: func(*cobra.Command, []string) error {
			document, err := templates.ReadFile("templates/" + name + ".yaml")
			switch {
			case name == "":
				return usagef("--template is missing: choose one of %s", names)
			case err != nil:
				return usagef("--template is %q: choose one of %s", name, names)
			case out == "" || out == "-":
				return a.say(map[string]string{"template": name, "document": string(document)}, "%s", document)
			}
			if err := createPolicyFile(out, document); err != nil {
				return err
			}
			return a.say(map[string]string{"template": name, "file": out}, "wrote %s. Put in your own names, and try it:\n  %s\n",
				out, quoted([]string{"exonode", "dev", "--policy", out}))
		},
	}
	cmd.Flags().StringVar(&name, "template", "", fmt.Sprintf("`name` of the template: %s", names))
	cmd.Flags().StringVar(&out, "out", "", "new `file` (default: standard output)")
	completeFlag(cmd, "template", templateNames)
	return cmd
}

func createPolicyFile(path string, document []byte) error {
	return createFile(path, document, 0o666, "move it away, or choose another file: policy files are never overwritten")
}
