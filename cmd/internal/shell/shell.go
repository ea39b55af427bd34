// Package shell works out which programs a shell script would run, and which files it would change, so that
// a policy can judge it. It runs nothing and reads no files. exoguard calls it for every shell command of an agent,
// and `exonode exec` to mask its command line.
//
// A word is a plain text. Wildcards stay as they are, and so do variables without a known value, such as $USER.
// The unknown output of a command is written $(…).
package shell

import (
	"encoding/json"
	"os"
	"path"
	"slices"
	"strings"
	"unicode"
)

// Script is what a script would do. Its lists are never nil, and have no duplicates.
type Script struct {
	// Commands has every simple command, whether or not a branch would reach it.
	Commands []Command `json:"commands"`
	// Paths has the files and folders that the script would write, move or remove: absolute, with forward slashes.
	Paths []string `json:"paths"`
	// Unresolved says, in words, what can't be known without running the script.
	Unresolved []string `json:"unresolved"`
}

// Command is one run of a program. Every field is always in its JSON, so that no condition on it is unknown.
// docs/guard/GUARD-POLICY.md has examples.
type Command struct {
	// Program is the name in lower case, without its folder and ".exe".
	Program string `json:"program"`
	// Args has the arguments as the program would get them.
	Args []string `json:"args"`
	// Flags has each flag by itself, without its value, and in its usual spelling.
	Flags []string `json:"flags"`
	// Subcommand is the first argument that is neither a flag nor a flag's value. Programs such as cat have none.
	Subcommand string `json:"subcommand"`
	// Words has the program and all such arguments, separated by spaces. It leaves out those with white space.
	Words string `json:"words"`
	// Files has the arguments that look like names of files, and redirected input, as absolute paths.
	Files []string `json:"files"`
	// Paths has the files that it writes, moves or removes. Those below the script's first folder start with "./".
	// Outside says that one of the others isn't temporary.
	Paths   []string `json:"paths"`
	Outside bool     `json:"outside"`
	// Code has the arguments and known input of an interpreter or a database client.
	Code string `json:"code"`
	// SendsTo has the other machines to which an HTTP client sends more than a GET.
	SendsTo []string `json:"sends_to"`
	// DryRun says that a flag asks only for help, or for a rehearsal.
	DryRun bool `json:"dry_run"`
}

// The limits. Beyond them, the rest of a script is unresolved.
const (
	maxScript = 1 << 20
	// maxOutput limits the JSON of commands and paths, which must fit in a call beside the script.
	maxOutput = 256 << 10
	maxDepth  = 100
	maxDoubts = 16
	// A script may cost baseWork, and workPerByte for each of its bytes. A byte that is parsed or copied costs 1.
	baseWork, workPerByte, workPerStep = 2 << 20, 8, 16
)

// Read reads a script for sh or bash that starts in the folder cwd. It can't fail: see Script.Unresolved.
// Its only other input is the user's home folder.
func Read(script, cwd string) Script {
	home, _ := os.UserHomeDir()
	r := &reader{
		out:       Script{Commands: []Command{}, Paths: []string{}, Unresolved: []string{}},
		work:      baseWork + workPerByte*len(script),
		room:      maxOutput,
		seen:      map[string]bool{},
		functions: map[string]*function{},
		written:   map[string]string{},
	}
	r.dir = path.Clean(strings.ReplaceAll(cwd, `\`, "/"))
	if !absolute(r.dir) {
		r.dir = path.Join("/", r.dir)
	}
	r.start = r.dir
	r.variables = map[string][]string{"IFS": {blanks}, "TMPDIR": {"/tmp"}, "HOME": {"/$HOME"}}
	r.exported = map[string]bool{"TMPDIR": true, "HOME": true}
	if home != "" {
		r.variables["HOME"] = []string{strings.ReplaceAll(home, `\`, "/")}
	}
	if len(script) > maxScript {
		r.stop()
	}
	r.script(script, stream{})
	// A host may keep the shell, so a later call could use a function that this script only defines.
	for i := 0; i < len(r.declared); i++ {
		if f := r.declared[i]; !f.called {
			r.invoke(f, []string{unknown}, stream{})
		}
	}
	return r.out
}

// ReadArgs is Read for a program and its arguments, which no shell has to split.
func ReadArgs(args []string, cwd string) Script { return Read(quote(args), cwd) }

// ReadPowerShell is Read for PowerShell. It finds the commands that look the same in bash, and always marks the
// result as unresolved.
func ReadPowerShell(script, cwd string) Script {
	s := Read(strings.ReplaceAll(script, `\`, "/"), cwd)
	s.Unresolved = []string{"the guard can't read PowerShell"}
	return s
}

func quote(args []string) string {
	quoted := make([]string, len(args))
	for i, arg := range args {
		quoted[i] = "'" + strings.ReplaceAll(arg, "'", `'\''`) + "'"
	}
	return strings.Join(quoted, " ")
}

// reader follows a script as a shell would, but takes every branch.
type reader struct {
	scope
	out Script
	// start is the script's first folder.
	start string
	// changed has the paths that the current command changes.
	changed []string
	moves   []move
	// work and room are what the limits have left.
	work, room, depth int
	seen              map[string]bool
	functions         map[string]*function
	declared          []*function
	// written has the text that the script has put in a file, which it may go on to run.
	written map[string]string
	// remote is set within a container or on another machine, whose files aren't ours.
	remote bool
	// guessing is set within a text that may not be a script at all.
	guessing bool
}

// spend reports whether the limit allows n more work.
func (r *reader) spend(n int) bool {
	r.work -= n + workPerStep
	if r.work < 0 {
		r.stop()
	}
	return r.work >= 0
}

// enter reports whether the limits allow another level. If so, the caller must call leave.
func (r *reader) enter() bool {
	if r.depth == maxDepth {
		r.stop()
	}
	if !r.spend(0) {
		return false
	}
	r.depth++
	return true
}

func (r *reader) leave() { r.depth-- }

func (r *reader) stop() {
	r.work = -1
	r.guessing = false
	r.doubt("the script is too long or too deeply nested to read it all")
}

func (r *reader) doubt(reason string) {
	const longest = 200
	if len(reason) > longest {
		reason = strings.ToValidUTF8(reason[:longest], "") + "…"
	}
	if u := r.out.Unresolved; !r.guessing && len(u) < maxDoubts && !slices.Contains(u, reason) {
		r.out.Unresolved = append(u, reason)
	}
}

// admit reports whether a command or path is new, and fits in the output.
func (r *reader) admit(v any) bool {
	if r.work < 0 {
		return false
	}
	b, _ := json.Marshal(v) // it holds only texts
	if !r.spend(len(b)) || r.seen[string(b)] {
		return false
	}
	r.room -= len(b) + 1
	if r.room < 0 {
		r.stop()
		return false
	}
	r.seen[string(b)] = true
	return true
}

// change notes that the script writes, moves or removes files.
func (r *reader) change(names ...string) {
	for _, name := range names {
		if name == "" || name == "-" {
			continue
		}
		p := r.resolve(name)
		if isStream(p) {
			continue
		}
		r.changed = append(r.changed, r.relative(p))
		if !r.remote && r.admit(p) {
			r.out.Paths = append(r.out.Paths, p)
		}
	}
}

func (r *reader) relative(p string) string {
	if rest, ok := strings.CutPrefix(p, r.start+"/"); ok {
		return "./" + rest
	}
	return p
}

// outside reports whether a result of relative is neither below the script's first folder nor temporary.
func outside(p string) bool {
	return !slices.ContainsFunc([]string{"./", "/tmp/", "/var/tmp/", "/private/tmp/", "/var/folders/"}, func(dir string) bool {
		return strings.HasPrefix(p, dir)
	})
}

func isStream(p string) bool {
	return strings.HasPrefix(p, "/dev/fd/") || slices.Contains([]string{"/dev/null", "/dev/stdin", "/dev/stdout", "/dev/stderr", "/dev/tty"}, p)
}

// resolve returns the absolute path of a name. On Windows, it reads /c/Users as Git Bash does.
func (r *reader) resolve(name string) string {
	if !r.spend(len(r.dir) + len(name)) {
		return "/"
	}
	if hasDrive(r.dir) {
		name = strings.ReplaceAll(name, `\`, "/")
		if len(name) > 2 && name[0] == '/' && name[2] == '/' && unicode.IsLetter(rune(name[1])) {
			name = strings.ToUpper(name[1:2]) + ":" + name[2:]
		}
	}
	if name != "" && name[0] == '/' || hasDrive(r.dir) && hasDrive(name) {
		return path.Clean(name)
	}
	return path.Join(r.dir, name)
}

func absolute(p string) bool { return path.IsAbs(p) || hasDrive(p) }

func hasDrive(p string) bool {
	return len(p) >= 2 && p[1] == ':' && (len(p) == 2 || p[2] == '/') && unicode.IsLetter(rune(p[0]))
}
