package nodes

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/exonode/exonode/chaos"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/gates"
)

// labFlags are the flags that `dev` and `chaos up` share. They are no settings: EXONODE_POLICY and
// EXONODE_PRINCIPALS may be meant for init.
type labFlags struct {
	policy                   string
	principals, tls, archive bool
	port                     int
}

func (f *labFlags) register(flags *pflag.FlagSet) {
	flags.StringVar(&f.policy, "policy", "", "policy `file` (YAML) instead of a built-in policy")
	flags.BoolVar(&f.principals, "principals", false, "require a principal's token for every request")
	flags.BoolVar(&f.tls, "tls", false, "serve the API with TLS; the command creates its own certificate authority")
	flags.BoolVar(&f.archive, "with-archive", false, "archive entries in the cluster's directory every two seconds, for exonode chaos archive")
	flags.IntVar(&f.port, "port", 0, "API `port` of the first node; the other nodes take the next ones")
}

// configureLab adds the flags to a lab's configuration. It returns the policy, or nil without --policy.
func configureLab(a *cli.App, cfg *lab.Config, f *labFlags) (*gates.Policy, error) {
	if most := 65536 - cfg.Nodes; f.port < 0 || f.port > most {
		return nil, cli.Usagef("--port is %d: want 1 to %d", f.port, most)
	}
	cfg.Chaos = true
	cfg.Port = f.port
	cfg.TLS = f.tls
	cfg.Tokens = f.principals
	cfg.Principals = cfg.Principals || f.principals || f.policy != ""
	cfg.Archive = cfg.Archive || f.archive
	return devPolicy(a, cfg, f.policy)
}

// supervisorArgs returns the flags for the supervisor of `chaos up`, which reads the policy from
// standard input.
func (f *labFlags) supervisorArgs() []string {
	args := []string{"--port", strconv.Itoa(f.port), "--tls=" + strconv.FormatBool(f.tls), "--principals=" + strconv.FormatBool(f.principals)}
	if f.archive {
		args = append(args, "--with-archive")
	}
	if f.policy != "" {
		args = append(args, "--policy", "-")
	}
	return args
}

// consoleURL returns the URL of a node's web console. It signs in as the operator if that takes a token.
func consoleURL(access lab.Access, addr string) (string, error) {
	url := access.URL(addr) + "/ui/"
	token, err := access.Token()
	if token != "" {
		url += "#token=" + token
	}
	return url, err
}

// labEnv returns the variables that connect commands to a lab. Those that must not be set are "".
func labEnv(access lab.Access, addrs []string) [][2]string {
	if access.CA != "" {
		addrs = slices.Clone(addrs)
		for i, addr := range addrs {
			addrs[i] = access.URL(addr)
		}
	}
	return [][2]string{
		{cli.EnvName("addr"), strings.Join(addrs, ",")}, {cli.EnvName("tls-ca"), access.CA}, {cli.EnvName("token-file"), access.TokenFile},
		{cli.EnvName("token"), ""}, {cli.EnvName("client-cert"), ""}, {cli.EnvName("client-key"), ""},
	}
}

// exports returns the shell commands that set variables, and the names of those that are "".
func exports(env [][2]string) (commands, unset []string) {
	for _, v := range env {
		if v[1] == "" {
			unset = append(unset, v[0])
		} else {
			commands = append(commands, "export "+v[0]+"="+cli.Quoted(v[1:]))
		}
	}
	return commands, unset
}

func chaosEnvCommand(a *cli.App, dir *string) *cobra.Command {
	return &cobra.Command{
		Use:   "env",
		Short: "Print the shell commands that connect to the lab",
		Long: `Print commands that connect a POSIX shell to the lab. They set the lab's addresses, its
certificate authority and the operator's token file. They also unset any credentials for
other clusters.`,
		Example: `  eval "$(exonode chaos env)"`,
		Args:    cobra.NoArgs,
		RunE: onLab(a, dir, func(ctx context.Context, r *chaos.Remote, _ []string) error {
			s, err := r.Status(ctx)
			if err != nil {
				return err
			}
			var addrs []string
			for _, n := range s.Members() {
				addrs = append(addrs, n.API)
			}
			env := labEnv(s.Access, addrs)
			if a.Output != "text" {
				values := make(map[string]string)
				for _, v := range env {
					values[v[0]] = v[1]
				}
				return a.Say(values, "")
			}
			// A page would escape unusual characters in the paths.
			commands, unset := exports(env)
			_, err = fmt.Fprintf(a.Stdout, "%s\nunset %s\n", strings.Join(commands, "\n"), strings.Join(unset, " "))
			return err
		}),
	}
}
