package mcp

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/exonode/exonode/cmd/exoguard/internal/guard"
)

// The impatient OpenAI Agents SDK gives a call 5 seconds. With these defaults, it still gets the guard's answer.
const (
	defaultWait    = 3 * time.Second
	defaultTimeout = 4 * time.Second
)

const usage = `Usage: exoguard mcp [FLAGS] -- SERVER [ARGUMENT...]

Runs an MCP server on standard input and output, and asks the cluster before each call of its tools. In the
settings of an MCP client, put this command in front of the server's:

  exoguard mcp --name files --token-file agent.token -- npx -y @modelcontextprotocol/server-filesystem /work

Flags:
`

// Main runs `exoguard mcp`, and returns the server's exit status. If a signal ended the server, Main may end this
// process with the same one.
func Main(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	var settings guard.Settings
	c := config{log: log.New(stderr, "exoguard: ", 0)}
	flags := settings.Flags(defaultWait)
	settings.Timeout = defaultTimeout
	flags.Lookup("timeout").DefValue = defaultTimeout.String()
	flags.StringVar(&c.server, "name", "", "the server's `name` in policies and records; by default, it is taken from the command")
	flags.StringVar(&c.state, "state", "", "`directory` of accepted tool definitions (default: exoguard/mcp in the user's configuration directory)")
	err := settings.Parse(flags, args)
	if errors.Is(err, flag.ErrHelp) {
		fmt.Fprint(stdout, usage, guard.Usage(flags))
		return 0
	}
	command := flags.Args()
	if err == nil && len(command) == 0 {
		err = errors.New("the server's command is missing: exoguard mcp [FLAGS] -- SERVER [ARGUMENT...]")
	}
	if err != nil {
		c.log.Print(err)
		return 2
	}

	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	cluster, err := settings.Connect(ctx, "exoguard:mcp", stderr)
	if err != nil {
		c.log.Print(err)
		return 2
	}
	defer cluster.Close()
	c.guard = settings.Guard(cluster)
	c.chainID = func(ctx context.Context) (string, error) {
		me, err := cluster.WhoAmI(ctx)
		return me.ChainID, err
	}
	env, err := withoutSecrets(os.Environ(), command, secrets(&settings))
	if err == nil {
		err = c.complete(command)
	}
	if err != nil {
		c.log.Print(err)
		return 2
	}
	c.guard.Mask = settings.Masker(c.state)
	if c.launch != "" {
		c.launch = c.guard.Mask.Hash(c.launch, []byte(strings.Join(command, " ")))
	}
	return serve(c, command, env, stdin, stdout, stderr)
}

// complete sets what the flags have left open, and creates the directory of definitions.
func (c *config) complete(command []string) (err error) {
	if c.server == "" {
		// An approval for `db-server staging` must not serve `db-server production`. The command may hold a password,
		// so only a short hash is recorded.
		c.server = guessName(command)
		c.launch = digest(encode(command))[:8]
	}
	if c.cwd, err = os.Getwd(); err != nil {
		return err
	}
	c.cwd = filepath.ToSlash(c.cwd)
	if c.state == "" {
		if c.state, err = os.UserConfigDir(); err != nil {
			return fmt.Errorf("%w: pass --state with a directory for the definitions of tools", err)
		}
		c.state = filepath.Join(c.state, "exoguard", "mcp")
	}
	if err := os.MkdirAll(c.state, 0o700); err != nil {
		return fmt.Errorf("%w: pass --state with a directory for the definitions of tools", err)
	}
	return nil
}

var (
	launcher = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)^(npx|npm|pnpm|yarn|bunx?|node|deno|tsx|uvx?|pipx|py|python[\d.]*|docker|podman|java|dotnet|go|env|cmd|sh|bash|/[cds]|run|exec|dlx|tool)(\.exe|\.cmd)?$`)
	})
	// valueFlags are the launchers' flags whose value is a word of its own, and isn't the server.
	valueFlags = strings.Fields("-c -e -p -u -v -w -cp --env --env-file --volume --mount --name --network --user --directory --project --from --with --python --package")
	version    = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(.)(@|==|:\w)[^/\\]*$`) })
	plainName  = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^([A-Za-z]:)?[\pL\pN@/\\._~ -]+$`) })
)

// guessName returns the first word of a command that is no launcher or flag, without its version. What the server
// says about itself can't be used: with another name, it would escape its accepted definitions.
func guessName(command []string) string {
	for i, word := range command {
		base := word[strings.LastIndexAny(word, `/\`)+1:]
		if launcher().MatchString(word) || launcher().MatchString(base) || strings.HasPrefix(word, "-") || i > 0 && slices.Contains(valueFlags, command[i-1]) {
			continue
		}
		if name := version().ReplaceAllString(word, "$1"); plainName().MatchString(name) {
			return name
		}
	}
	return command[0]
}

// secrets returns the guard's token, and the absolute paths of its credentials.
func secrets(s *guard.Settings) (all []string) {
	all = append(all, strings.TrimSpace(os.Getenv("EXONODE_TOKEN")))
	for _, file := range []string{s.TokenFile, s.ClientKey} {
		if path, err := filepath.Abs(file); file != "" && err == nil {
			all = append(all, path)
		}
	}
	if info, err := os.Stat(s.TokenFile); err == nil && info.Mode().IsRegular() {
		token, _ := os.ReadFile(s.TokenFile) // Connect has read it
		// PowerShell saves UTF-16, in which a zero byte goes with each of a token's characters.
		all = append(all, tokenText().FindString(strings.ReplaceAll(string(token), "\x00", "")))
	}
	return slices.DeleteFunc(all, func(secret string) bool { return secret == "" })
}

var tokenText = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`exo_[\w-]+`) })

// withoutSecrets returns the server's environment: without the guard's settings, and without any variable that
// contains a secret. It returns an error if the command contains one.
func withoutSecrets(env, command, secrets []string) ([]string, error) {
	tells := func(word string) bool {
		return slices.ContainsFunc(secrets, func(secret string) bool { return strings.Contains(word, secret) })
	}
	if i := slices.IndexFunc(command, tells); i >= 0 {
		return nil, fmt.Errorf("word %d of the server's command holds the guard's token, or the path of its credentials: give the guard's flags before --, and the server a token of its own", i+1)
	}
	return slices.DeleteFunc(append([]string{}, env...), func(variable string) bool {
		return strings.HasPrefix(strings.ToUpper(variable), "EXONODE_") || tells(variable)
	}), nil
}
