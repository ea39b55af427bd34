package hook

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exoguard/internal/guard"
	"github.com/exonode/exonode/internal/files/outfile"
	"github.com/exonode/exonode/internal/files/smallfile"
	"github.com/exonode/exonode/internal/text/period"
)

const installHelp = `Usage: exoguard install HOST [flags]

Add exoguard's hooks to the user's settings of an agent program, and check the cluster. The
rest of the file stays as it is. The hooks get the address, files and time limits that this
command has. HOST is ` + hostNames + `.

On Windows, run the agent and exoguard in WSL.

Example:
  exoguard install claude-code --token-file agent.token

Flags:
`

// installer is one run of install.
type installer struct {
	options
	project, undo  bool
	file           string
	host           *host
	stdout, stderr io.Writer
}

// Install is `exoguard install`. It returns the exit status.
func Install(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	in := &installer{stdout: stdout, stderr: stderr}
	flags := in.flags(0)
	flags.BoolVar(&in.project, "project", false, "change the settings of the project in this directory, and not the user's")
	flags.StringVar(&in.file, "file", "", "change this settings `file`, such as the managed one")
	flags.BoolVar(&in.undo, "undo", false, "remove the hooks")
	if wantsHelp(args) {
		fmt.Fprint(stdout, installHelp, guard.Usage(flags))
		return 0
	}
	var err error
	if in.host, args, err = findHost(args); err == nil {
		err = in.parse(flags, args)
	}
	if err == nil && in.project && in.file != "" {
		err = errors.New("--project and --file both choose the file: give one")
	}
	if err != nil {
		fmt.Fprintf(stderr, "exoguard: %v (see `exoguard install --help`)\n", err)
		return 2
	}
	if err := in.run(ctx, flags); err != nil {
		fmt.Fprintf(stderr, "exoguard: %v\n", err)
		return 1
	}
	return 0
}

func (in *installer) warn(format string, args ...any) {
	fmt.Fprintf(in.stderr, "warning: "+format+"\n", args...)
}

func (in *installer) run(ctx context.Context, flags *flag.FlagSet) (err error) {
	h := in.host
	file := in.file
	if in.project {
		file, err = h.projectFile()
	} else if file == "" {
		file, err = h.userFile()
	}
	if err != nil {
		return err
	}
	in.keepWait(flags, h.hookIn(file))
	e, err := in.entry(flags)
	if err != nil {
		return err
	}
	if in.undo {
		changed, err := in.change(ctx, file, e)
		if changed {
			fmt.Fprintf(in.stdout, "removed exoguard's hooks from %s\n", file)
		} else if err == nil {
			fmt.Fprintf(in.stdout, "%s has no hooks of exoguard\n", file)
		}
		return err
	}
	c, err := in.Connect(ctx, "exoguard:"+h.name, io.Discard) // with a bad credential file, the hook would block every call
	if err != nil {
		return err
	}
	defer c.Close()
	if changed, err := in.change(ctx, file, e); err != nil {
		return err
	} else if changed {
		fmt.Fprintf(in.stdout, "added exoguard's hooks to %s\n", file)
	} else {
		fmt.Fprintf(in.stdout, "%s already has exoguard's hooks\n", file)
	}
	if e.windows {
		in.warn("on Windows, the guard needs WSL: run %s and exoguard there. Outside WSL, the hooks are untested, a broken "+
			"hook may not block a call, and every PowerShell command waits for approval.", h.title)
	}
	in.warnOfOtherHooks(file)
	if config := filepath.Join(filepath.Dir(file), "config.toml"); h == codex && turnsHooksOff(config) {
		in.warn("%s turns hooks off, so nothing is guarded until you change that", config)
	}
	in.check(ctx, c)
	fmt.Fprintf(in.stdout, "next: %s\nrequests for approval appear at %s#inbox\n", h.next, in.Guard(c).Console)
	return nil
}

// keepWait takes the wait from the hook that is installed, unless the command line has one.
func (in *installer) keepWait(flags *flag.FlagSet, hook string) {
	given := false
	flags.Visit(func(f *flag.Flag) { given = given || f.Name == "wait" })
	if given || hook == "" || in.undo {
		return
	}
	in.Wait = hookWait
	if m := regexp.MustCompile(`-wait[\s=",']+([\w.]+)`).FindStringSubmatch(hook); m != nil {
		in.Wait, _ = period.Duration(m[1]) // a hook with a wrong flag has never waited
	}
	if in.Wait > 0 {
		fmt.Fprintf(in.stdout, "the hooks keep their wait of %s for an approval; with --wait 0s, a held call says why at once\n", in.Wait)
	}
}

// warnOfOtherHooks warns if the user's or this project's settings have the hooks, besides file.
func (in *installer) warnOfOtherHooks(file string) {
	h := in.host
	warn := func(other, flags string) {
		if !sameFile(other, file) && h.hookIn(other) != "" {
			in.warn("%s has exoguard's hooks too, so a call may need two approvals. `exoguard install %s %s` removes those.", other, h.name, flags)
		}
	}
	user, _ := h.userFile() // a file without a path has no hooks
	warn(user, "--undo")
	if project, _ := h.projectFile(); !sameFile(project, user) {
		warn(project, "--project --undo")
	}
}

// projectFile returns the path of the settings of the project in the current directory.
func (h *host) projectFile() (string, error) { return filepath.Abs(filepath.Join(h.dir, h.file)) }

// userFile returns the path of the user's settings.
func (h *host) userFile() (string, error) {
	if dir := os.Getenv(h.dirVariable); dir != "" {
		return filepath.Join(dir, h.file), nil
	}
	if home := os.Getenv(h.homeVariable); home != "" {
		return filepath.Join(home, h.dir, h.file), nil
	}
	home, err := os.UserHomeDir()
	return filepath.Join(home, h.dir, h.file), err
}

const bom = "\ufeff"

// installedForUser reports whether the user's settings run exoguard before each call.
func installedForUser(h *host) bool {
	file, _ := h.userFile()
	return h.hookIn(file) != ""
}

// hookIn returns the JSON with which a file runs exoguard before each call, or "".
func (h *host) hookIn(file string) string {
	b, _ := smallfile.Read(file, smallfile.Settings)
	d, err := parseDocument(strings.TrimPrefix(string(b), bom))
	if err != nil {
		return ""
	}
	list := d.root.get("hooks").get(h.before)
	e := entry{host: h, program: filepath.Base(os.Args[0])}
	for _, item := range cmp.Or(list, new(value)).parts {
		group := item.get("hooks")
		if item.get("matcher") == nil && (e.owns(d, item) || group != nil && len(group.parts) == 1 && e.owns(d, group.parts[0])) {
			return d.json(item)
		}
	}
	return ""
}

// turnsHooksOff reports whether Codex's configuration has the line with which people turn off all hooks.
func turnsHooksOff(config string) bool {
	b, _ := smallfile.Read(config, smallfile.Settings) // it is optional
	return regexp.MustCompile(`(?m)^\s*(features\.)?hooks\s*=\s*false\b`).Match(b)
}

// entry puts every setting on the hook's command line. A host that a desktop starts has no variables of the
// user's shell, and a project's variables must not lead the hook to another cluster.
func (in *installer) entry(flags *flag.FlagSet) (entry, error) {
	e := entry{host: in.host, limit: in.limit(), windows: runtime.GOOS == "windows"}
	if in.Wait > 0 {
		e.notice = "Exonode checks this call. If it waits, approve it at " + in.Guard(nil).Console + "#inbox"
	}
	program, err := os.Executable()
	if err != nil {
		return e, err
	}
	if link, err := exec.LookPath(os.Args[0]); err == nil && sameFile(link, program) {
		program = link // a package manager's link outlives the version that it leads to
	}
	abs := func(name string) string {
		full, failed := filepath.Abs(name)
		err = errors.Join(err, failed)
		return filepath.ToSlash(full)
	}
	e.program = abs(program)
	for _, name := range []string{"addr", "workspace", "timeout", "wait"} {
		e.flags = append(e.flags, "--"+name, flags.Lookup(name).Value.String())
	}
	if in.NoMasking {
		e.flags = append(e.flags, "--no-masking")
	}
	if proxy := flags.Lookup("proxy").Value.String(); proxy != "" {
		if u, _ := url.Parse(proxy); u.User != nil && !in.undo { // the flag has checked it
			return e, errors.New("the proxy's URL has a login, which would be visible in the settings file and on the hook's " +
				"command line: pass --proxy env, and set HTTPS_PROXY or HTTP_PROXY where the agent runs")
		}
		e.flags = append(e.flags, "--proxy", proxy)
	}
	for _, name := range []string{"token-file", "tls-ca", "client-cert", "client-key", "state"} {
		if file := flags.Lookup(name).Value.String(); file != "" {
			e.flags = append(e.flags, "--"+name, abs(file))
		}
	}
	return e, err
}

func sameFile(a, b string) bool {
	x, _ := os.Stat(a)
	y, _ := os.Stat(b)
	return x != nil && y != nil && os.SameFile(x, y)
}

// change edits the settings file, and reports whether that was needed.
func (in *installer) change(ctx context.Context, file string, e entry) (bool, error) {
	b, err := smallfile.Read(file, smallfile.Settings)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	if !utf8.Valid(b) {
		return false, fmt.Errorf("%s isn't in UTF-8: save it in that encoding", file)
	}
	old, marked := strings.CutPrefix(string(b), bom)
	if strings.Trim(old, space) == "" {
		old = "{}\n"
	}
	text, err := e.edit(old, in.undo)
	if err != nil {
		return false, fmt.Errorf("%s is unchanged: %w", file, err)
	}
	if d, _ := parseDocument(text); !in.undo && (d.json(d.root.get("disableAllHooks")) == "true" ||
		d.json(d.root.get("hooksConfig").get("enabled")) == "false" || strings.Contains(d.json(d.root.get("hooksConfig").get("disabled")), "exoguard")) {
		in.warn("disableAllHooks or hooksConfig in %s turns the hooks off, so nothing is guarded until you change that", file)
	}
	if marked && !in.undo && !in.host.bom {
		in.warn("removing the byte order mark from %s, since %s may not read the file with it", file, in.host.title)
	} else if text == old {
		return false, nil
	} else if marked {
		text = bom + text
	}
	if err = os.MkdirAll(filepath.Dir(file), 0o755); err == nil {
		err = outfile.WriteBytes(ctx, file, 0o644, []byte(text))
	}
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrExist) {
		err = cmp.Or(brokenLink(file), err)
	}
	return err == nil, err
}

// brokenLink returns an error if a file, or a folder above it, is a symbolic link whose target doesn't exist.
func brokenLink(file string) error {
	for name := file; name != filepath.Dir(name); name = filepath.Dir(name) {
		target, err := os.Readlink(name)
		if _, missing := os.Stat(name); err == nil && missing != nil {
			return fmt.Errorf("%s is a symbolic link to %s, which doesn't exist: create that, or remove the link", name, target)
		}
	}
	return nil
}

// check says what would keep the hook from working. The hooks stay, so a machine can be set up before its cluster.
func (in *installer) check(ctx context.Context, c *client.Client) {
	if in.TokenFile == "" && os.Getenv("EXONODE_TOKEN") != "" {
		in.warn("the hooks work only if %s has EXONODE_TOKEN in its environment: use --token-file instead", in.host.title)
	}
	ctx, cancel := context.WithTimeout(ctx, in.Timeout)
	defer cancel()
	who, err := c.WhoAmI(ctx)
	var kinds []client.Kind
	if err == nil {
		kinds, err = c.Kinds(ctx, guard.Kind)
	}
	switch {
	case api.CodeOf(err) == api.Unauthorized:
		in.warn("every tool call is blocked until you run this command again with the agent's --token-file: %v", err)
	case err != nil:
		in.warn("every tool call is blocked until the cluster answers: %s", guard.Cause(err))
	case !slices.ContainsFunc(kinds, func(k client.Kind) bool { return k.Name == guard.Kind }):
		in.warn("the cluster's policy doesn't know the kind %s, so every tool call is blocked. `exonode policy new --template coding-agent` "+
			"writes a policy that does, for `exonode dev --policy` or `exonode policy amend`.", guard.Kind)
	default:
		fmt.Fprintf(in.stdout, "the cluster at %s answers, knows the kind %s, and identifies the agent as %s\n", in.Addr, guard.Kind, cmp.Or(who.Name, "anybody"))
	}
	switch {
	case err == nil && in.TokenFile == "" && in.ClientCert == "" && os.Getenv("EXONODE_TOKEN") == "":
		in.warn("the agent has no token of its own, and this cluster serves callers without one: that is only fit for a trial")
	case who.Name != "" && !who.Open:
		in.checkRights(who.Principal)
	}
}

// checkRights warns if the agent's principal can't ask about calls, or can do more than an agent should.
func (in *installer) checkRights(p client.Principal) {
	source := "exoguard:" + in.host.name
	if !slices.ContainsFunc(p.Grants, func(g client.Grant) bool { return g.Role == "submitter" && covers(g.Scope, in.Workspace, source) }) {
		in.warn("every tool call is blocked until %s has the role submitter for the kind %s, the workspace %s and the source %s: see `exonode grant add --help`",
			p.Name, guard.Kind, in.Workspace, source)
	}
	governs := func(g client.Grant) bool { return !slices.Contains([]string{"submitter", "reader", "auditor"}, g.Role) }
	if len(p.Teams) > 0 {
		in.warn("%s is in the team %s, so the agent may have an approver's rights: give it a principal of its own", p.Name, p.Teams[0])
	} else if i := slices.IndexFunc(p.Grants, governs); i >= 0 {
		in.warn("%s has the role %s, which an agent shouldn't have: give it a principal of its own", p.Name, p.Grants[i].Role)
	}
}

// covers reports whether a grant's scope, such as "workspace=prod kind=agent", includes the hook's calls.
func covers(scope, workspace, source string) bool {
	wanted := []string{"workspace=" + workspace, "source=" + source, "kind=agent", "kind=" + guard.Kind}
	return !slices.ContainsFunc(strings.Fields(scope), func(part string) bool { return !slices.Contains(wanted, part) })
}
