package shell

import (
	"slices"
	"strings"
	"sync"
)

// runners are wrappers that get a second reading, which only finds their command. Unlike an entry in usages, one here
// doesn't change the program's own flags and words, on which people's policies rely.
var runners = sync.OnceValue(func() map[string]usage {
	m := map[string]usage{}
	for names, u := range map[string]usage{
		// Credentials
		"sshpass":                        {valued: "-p -f -d -P"},
		"doppler run":                    {valued: "-p --project -c --config -t --token --scope --fallback --passphrase --mount --only-secrets --command", script: "--command"},
		"infisical run":                  {valued: "-e --env --path --projectId --domain --token -c --command", script: "-c --command"},
		"op run":                         {valued: "--env-file --account"},
		"bws run,teller run,phase run":   {is: joins, valued: "--project-id --shell --env --app"},
		"sops exec-env,sops exec-file":   {is: joins, valued: "--config --user --filename --input-type --output-type", skip: 1},
		"dotenvx run":                    {valued: "-f --env-file -e --env"},
		"dotenv,dotenv-cli":              {valued: "-e -f -v"},
		"aws-vault exec":                 {valued: "-d --duration -t --mfa-token --region --backend --prompt", skip: 1},
		"saml2aws exec":                  {valued: "-a --idp-account -p --profile --exec-profile"},
		"cross-env-shell":                {is: joins},
		"env-cmd,summon":                 {valued: "-f --file -e --environments -p --provider"},
		"railway run":                    {valued: "-s --service -e --environment"},
		"envchain,envdir,esc run":        {skip: 1},
		"envconsul":                      {is: longFlags, valued: "-config -prefix -secret"},
		"ssh-agent,with-env,varlock run": {valued: "-a -t"},

		// Versions of tools
		"poetry run,pixi run": {valued: "-C --directory -P --project -e --environment --manifest-path"},
		"devcontainer exec":   {valued: "--workspace-folder --config --remote-env"},
		"asdf exec,pyenv exec,rbenv exec,nodenv exec,fnm exec,volta run,devbox run,devenv shell,rye run,pkgx,xcrun": {valued: "--using --node --sdk"},
		"nvm exec,rustup run": {skip: 1},

		// Networks, users and limits
		"torsocks,tsocks,firejail,unshare,setpriv,prlimit,eatmydata,winpty,rlwrap,rtk": {},
		"caffeinate":                         {valued: "-t -w"},
		"entr,watchexec,cargo watch":         {valued: "-e --exts -w --watch -i --ignore -x"},
		"proxychains":                        {valued: "-f"},
		"arch":                               {is: longFlags, valued: "-arch"},
		"nsenter":                            {valued: "-t --target"},
		"systemd-run,run0":                   {valued: "-u --unit -p --property -E --setenv"},
		"gosu,su-exec,faketime":              {skip: 1},
		"autossh,mosh,tsh ssh,tailscale ssh": {is: joins | remote, valued: "-M -i -p -l -o -F -J -L -R -D", skip: 1},
		"vagrant ssh":                        {is: joins | remote, valued: "-c --command", script: "-c --command", skip: 1},
	} {
		u.is |= wrapper
		for name := range strings.SplitSeq(names, ",") {
			m[name] = u
			if program, _, ok := strings.Cut(name, " "); ok { // flags may precede the subcommand
				m[program] = usage{valued: u.valued}
			}
		}
	}
	// These take their command only in a flag, or after "--".
	for name, flags := range map[string]string{
		"mise x": "-c --command", "mise exec": "-c --command", "sg": "-c", "nodemon": "-x --exec", "assume": "--exec",
	} {
		m[name] = usage{valued: flags, script: flags}
	}
	return m
})

// possibleCommands reads the commands that a runner starts, and those that any other program may start after "--".
func (r *reader) possibleCommands(c *call, words []string) {
	runner := parseBy(runners(), words, c.in)
	known := runner.usage.is&wrapper != 0 || runner.usage.script != ""
	for _, script := range runner.all(runner.usage.script) {
		r.child(script, nil, c.in)
	}
	if c.name == "concurrently" {
		for _, operand := range c.operands {
			r.possibleScript(operand)
		}
	}
	if listed("pnpm yarn bun", c.name) && listed("dotenv dotenvx env-cmd cross-env", c.task()) {
		r.unwrap(&call{inner: c.args[slices.Index(c.args, c.task()):], in: c.in})
		return
	}
	rest := afterDashes(c.args)
	if inner := runner.inner; len(inner) > 0 {
		previous := words[len(words)-len(inner)-1]
		afterFlag := previous != "--" && strings.HasPrefix(previous, "-")
		mayBeValue := len(rest) > 0 && len(rest) < len(inner) && (afterFlag || !likeProgram(inner[0]))
		if !mayBeValue || likeProgram(inner[0]) {
			r.runnersCommand(runner, c)
		}
		if !mayBeValue && len(rest) <= len(inner) { // a later "--" belongs to that command
			return
		}
	}
	if len(rest) == 0 || !known && !c.mayRunRest() {
		return
	}
	saysRun := known || c.usage == usage{} && listed("run exec", c.operand(0))
	program := slices.IndexFunc(rest, func(word string) bool { return !strings.Contains(word, "=") })
	switch {
	case len(rest) == 1 && strings.Contains(rest[0], " "):
		r.possibleScript(rest[0])
	case program < 0:
	case likeProgram(rest[program]), saysRun && strings.HasPrefix(rest[program], "$"):
		r.unwrap(&call{inner: rest, in: c.in})
	}
}

// runnersCommand reads the command of a runner. first is the first reading of the same words.
func (r *reader) runnersCommand(runner, first *call) {
	inner := runner.inner
	switch {
	case runner.name == "rtk" && inner[0] == "proxy", runner.name == "dotenv" && inner[0] == "run":
		r.unwrap(parseBy(map[string]usage{inner[0]: {is: wrapper}}, inner, runner.in))
	case len(inner) == 1 && prose(inner[0]) && runner.usage.is&joins == 0:
		r.child(inner[0], nil, runner.in)
	case len(inner) != len(first.inner):
		r.unwrap(runner)
	}
}

// possibleScript reads an argument that may be a command line.
func (r *reader) possibleScript(text string) {
	if strings.Contains(text, " ") {
		defer func(was bool) { r.guessing = was }(r.guessing)
		r.guessing = true
		r.child(text, nil, stream{})
	}
}

// afterDashes returns the arguments after the first "--" that isn't followed by a flag.
func afterDashes(args []string) []string {
	for i := 1; i < len(args); i++ {
		if args[i-1] == "--" && !strings.HasPrefix(args[i], "-") {
			return args[i:]
		}
	}
	return nil
}

// mayRunRest reports whether the arguments after "--" may be a command, and aren't known to be files or names of tests.
func (c *call) mayRunRest() bool {
	takesNames := listed("git hg jj svn tig cargo go set tox playwright biome shfmt ugrep zgrep shasum sha256sum md5sum", c.program)
	if takesNames || c.usage.is&(plain|wrapper) != 0 || len(c.inner) > 0 {
		return false
	}
	if !listed("npm pnpm yarn bun turbo nx deno dotnet make", c.program) {
		return true
	}
	task := c.task()
	suppliesSecrets := strings.Contains(task, "env") || strings.Contains(task, "secret")
	kind, _, _ := strings.Cut(strings.ReplaceAll(task, "-", ":"), ":")
	return suppliesSecrets || !listed("t test tests e2e vitest jest playwright lint eslint biome check typecheck format fmt prettier build dev", kind)
}

// task returns the script that a package manager runs, as in npm run build and yarn workspace api build.
func (c *call) task() string {
	i := 0
	if c.operand(0) == "workspace" {
		i = 2
	}
	if listed("run run-script task", c.operand(i)) {
		i++
	}
	return c.operand(i)
}

// likeProgram reports whether a word may name a program. A program's name is never masked, so a token or a URL must
// not be taken for one.
func likeProgram(word string) bool {
	name := programName(word)
	if name == "" || strings.ContainsAny(name, "$*?[:") || strings.Contains(word, "://") {
		return false
	}
	hasFolder := strings.Contains(word, "/") && strings.ContainsAny(word[:1], "/.$") || strings.Contains(word, "bin/")
	onlyWords := strings.Trim(word, "abcdefghijklmnopqrstuvwxyz-_./@") == ""
	return len(word) < 20 || hasFolder || onlyWords && len(word) < 32
}
