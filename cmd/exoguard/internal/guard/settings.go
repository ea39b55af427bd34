package guard

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/client/credentials"
	"github.com/exonode/exonode/cmd/internal/mask"
	"github.com/exonode/exonode/cmd/internal/proxyflag"
	"github.com/exonode/exonode/internal/text/period"
)

// Settings say which cluster to ask, and as whom. They have the names of exonode's. They never come from its
// config file or saved login: those belong to a person, who may be the approver.
type Settings struct {
	Addr, Workspace                         string
	TokenFile, TLSCA, ClientCert, ClientKey string
	Proxy                                   proxyflag.Value
	Timeout, Wait                           time.Duration
	NoMasking                               bool
}

// fromEnvironment lists the flags that EXONODE_NAME can set.
var fromEnvironment = []string{"addr", "workspace", "token-file", "tls-ca", "client-cert", "client-key", "proxy", "timeout"}

// Flags returns a flag set that prints nothing, with the flags of s. wait is the default of --wait.
func (s *Settings) Flags(wait time.Duration) *flag.FlagSet {
	flags := flag.NewFlagSet("exoguard", flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	flags.StringVar(&s.Addr, "addr", "127.0.0.1:7482", "API `addresses` of the cluster's nodes, separated by commas")
	flags.StringVar(&s.Workspace, "workspace", api.DefaultWorkspace, "`workspace` in which calls are recorded")
	flags.StringVar(&s.TokenFile, "token-file", "", "`file` with the agent's API token; without it, EXONODE_TOKEN can hold the token")
	flags.StringVar(&s.TLSCA, "tls-ca", "", "`file` with the CA certificates (PEM) for the API; enables TLS")
	flags.StringVar(&s.ClientCert, "client-cert", "", "client certificate `file` (PEM), used if there is no token; enables TLS")
	flags.StringVar(&s.ClientKey, "client-key", "", "private key `file` (PEM) of --client-cert")
	flags.Var(&s.Proxy, "proxy", proxyflag.Usage)
	s.Timeout = 10 * time.Second
	flags.Var((*period.Flag)(&s.Timeout), "timeout", "`time` limit for the cluster's answer, including retries")
	s.Wait = wait
	flags.Var((*period.Flag)(&s.Wait), "wait", "`time` to wait for approval, before the agent is told to repeat the call later")
	flags.BoolVar(&s.NoMasking, "no-masking", false, "record the secrets in calls as they are")
	return flags
}

// Parse reads the command line into the set that Flags returned, and then the environment for the settings
// that it leaves out. It returns flag.ErrHelp for -h and --help.
func (s *Settings) Parse(flags *flag.FlagSet, args []string) error {
	if err := flags.Parse(args); err != nil {
		return s.Proxy.Conceal(err)
	}
	unset := slices.Clone(fromEnvironment)
	flags.Visit(func(f *flag.Flag) { unset = slices.DeleteFunc(unset, func(name string) bool { return name == f.Name }) })
	for _, name := range unset {
		variable := "EXONODE_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
		value, isSet := os.LookupEnv(variable)
		if value != "" || isSet && name == "workspace" {
			if err := flags.Set(name, value); err != nil {
				return fmt.Errorf("%s is no value for --%s: %w", variable, name, err) // the value may have a password
			}
		}
	}
	switch {
	case len(s.addresses()) == 0:
		return errors.New("--addr is empty: give at least one node's API address, such as 127.0.0.1:7482")
	case strings.TrimSpace(s.Workspace) == "": // a customer's calls would land in the default workspace
		return errors.New("--workspace or EXONODE_WORKSPACE is empty: give it a value, or omit it")
	case s.Timeout <= 0 || s.Wait < 0:
		return errors.New("--timeout must be positive, and --wait must not be negative")
	case (s.ClientCert == "") != (s.ClientKey == ""):
		return errors.New("--client-cert and --client-key go together: set both")
	}
	return nil
}

// Usage describes the flags of a set, as exonode does.
func Usage(flags *flag.FlagSet) string {
	var b strings.Builder
	flags.VisitAll(func(f *flag.Flag) {
		value, text := flag.UnquoteUsage(f)
		if f.DefValue != "" && f.DefValue != "false" {
			text += " (default " + f.DefValue + ")"
		}
		fmt.Fprintf(&b, "  --%-20s %s\n", f.Name+" "+value, text)
	})
	return b.String()
}

func (s *Settings) addresses() []string {
	return strings.FieldsFunc(s.Addr, func(r rune) bool { return r == ',' || r == ' ' })
}

// Connect reads the credentials, and returns a client whose calls have the given source. It sends nothing. The
// client follows replacements of the files until ctx ends. It reports outages to stderr. The caller must close it.
func (s *Settings) Connect(ctx context.Context, source string, stderr io.Writer) (*client.Client, error) {
	cfg := client.Config{Addresses: s.addresses(), Workspace: s.Workspace, Source: source, RetryFor: s.Timeout, Proxy: s.Proxy.Func}
	if files := (credentials.Files{Token: s.TokenFile, Cert: s.ClientCert, Key: s.ClientKey, CA: s.TLSCA}); files != (credentials.Files{}) {
		files.TokenNow = true // a guard has no outbox
		if err := credentials.Follow(ctx, &cfg, files); err != nil {
			return nil, err
		}
	}
	if token := strings.TrimSpace(os.Getenv("EXONODE_TOKEN")); token != "" && s.TokenFile == "" {
		if !strings.HasPrefix(token, "exo_") || len(strings.Fields(token)) != 1 {
			return nil, errors.New("EXONODE_TOKEN must contain a token, which begins with exo_, and nothing else")
		}
		cfg.Token = func(context.Context) (string, error) { return token, nil }
	}
	cfg.OnHistoryChange = func(change client.HistoryChange) { fmt.Fprintln(stderr, "exoguard: warning:", change) }
	cfg.Sender = true
	c, err := client.New(cfg)
	if err != nil {
		return nil, err
	}
	c.Reader = c.OnOutage(func(err error) {
		if err != nil {
			fmt.Fprintln(stderr, "exoguard: warning: no up-to-date node answers; will retry:", Cause(err))
		} else {
			fmt.Fprintln(stderr, "exoguard: connected again")
		}
	})
	return c, nil
}

// Masker returns a masker whose key is below the directory state, or nil if masking is off.
func (s *Settings) Masker(state string) *mask.Masker {
	if s.NoMasking {
		return nil
	}
	return mask.New(state)
}

// Guard returns a guard with the time limits of s. Its links lead to the first node.
func (s *Settings) Guard(c Cluster) *Guard {
	node := strings.TrimRight(s.addresses()[0], "/")
	switch {
	case strings.Contains(node, "://"):
	case s.TLSCA != "" || s.ClientCert != "":
		node = "https://" + node
	default:
		node = "http://" + node
	}
	return &Guard{Cluster: c, Console: node + "/ui/", Timeout: s.Timeout, Wait: s.Wait, proxy: s.Proxy, tokenFile: s.TokenFile}
}
