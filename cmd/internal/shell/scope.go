package shell

import (
	"maps"
	"slices"
	"strings"
)

// scope is the state of one shell.
type scope struct {
	dir string
	// stack has the earlier folders, for popd and "cd -". Its elements are never overwritten.
	stack *folder
	// variables has the known values. "@" has the script's arguments.
	variables map[string][]string
	exported  map[string]bool
	// undo has the earlier value for each assignment.
	undo []assignment
}

type folder struct {
	dir   string
	below *folder
}

type assignment struct {
	name  string
	value []string
}

// set assigns a variable. nil makes it unknown.
func (r *reader) set(name string, value []string) {
	r.spend(len(name))
	r.undo = append(r.undo, assignment{name, r.variables[name]})
	r.variables[name] = value
}

// subshell runs f, and undoes its assignments and its changes of folder.
func (r *reader) subshell(f func()) {
	dir := r.dir
	stack := r.stack
	mark := len(r.undo)
	f()
	for _, a := range slices.Backward(r.undo[mark:]) {
		r.variables[a.name] = a.value
	}
	r.dir = dir
	r.stack = stack
	r.undo = r.undo[:mark]
}

// branch runs f, which the shell might skip, so whatever it assigns is unknown afterwards.
func (r *reader) branch(f func()) {
	mark := len(r.undo)
	f()
	r.forget(mark)
}

// forget makes the variables unknown that were assigned since undo had the length mark.
func (r *reader) forget(mark int) {
	if r.spend(len(r.undo) - mark) {
		for _, a := range r.undo[mark:] {
			r.variables[a.name] = nil
		}
	}
}

// loop runs a body that the shell may repeat. If it assigns variables, a second round runs without their values.
func (r *reader) loop(body func()) {
	mark := len(r.undo)
	r.branch(body)
	if r.work >= 0 && slices.ContainsFunc(r.undo[mark:], func(a assignment) bool { return a.value != nil }) {
		r.branch(body)
	}
}

// child runs a script in a new shell, which inherits only the exported variables. args starts with $0.
func (r *reader) child(script string, args []string, in stream) {
	if !r.spend(workPerStep * len(r.exported)) {
		return
	}
	parent := r.scope
	r.scope = scope{dir: r.dir, variables: map[string][]string{"IFS": {blanks}}, exported: maps.Clone(r.exported)}
	for name := range r.exported {
		r.variables[name] = parent.variables[name]
	}
	if len(args) > 0 {
		r.variables["0"] = args[:1]
		r.variables["@"] = args[1:]
	}
	r.script(script, in)
	r.scope = parent
}

// export sets a variable for the programs that follow.
func (r *reader) export(name, value string) {
	r.set(name, []string{value})
	r.exported[name] = true
}

func (r *reader) cd(name string) {
	dir := r.resolve(name)
	r.stack = &folder{r.dir, r.stack}
	r.dir = dir
}

// builtin applies a command that changes the shell's own state.
func (r *reader) builtin(c *call) {
	switch c.program {
	case "cd", "pushd", "popd":
		switch {
		case c.program == "popd" || c.operand(0) == "-":
			if r.stack != nil {
				r.dir = r.stack.dir
				r.stack = r.stack.below
			}
		case len(c.operands) == 0:
			r.cd(r.lookup("HOME")[0])
		default:
			r.cd(c.operands[0])
		}
	case "read", "mapfile", "readarray", "getopts", "unset":
		for _, name := range c.operands {
			r.set(name, nil)
		}
		if c.program == "read" && len(c.operands) == 1 && c.in.text != "" && !strings.Contains(strings.TrimSpace(c.in.text), "\n") {
			r.set(c.operands[0], []string{strings.TrimSpace(c.in.text)})
		}
	case "printf":
		for _, name := range c.values["-v"] {
			r.set(name, nil)
		}
	case "shift":
		if args := r.variables["@"]; len(args) > 0 && len(c.args) == 0 && args[0] != unknown {
			r.set("@", args[1:])
		} else {
			r.set("@", nil)
		}
	case "set":
		if c.has("--") || len(c.operands) > 0 && len(c.flags) == 0 && !strings.HasPrefix(c.args[0], "+") {
			r.set("@", append([]string{}, c.operands...))
		}
	}
}
