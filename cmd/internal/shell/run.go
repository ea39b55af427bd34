package shell

import (
	"cmp"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// run records a command and those that it starts. It returns the command's output, if that is known.
func (r *reader) run(words []string, in stream) (output string) {
	size := len(in.text)
	for _, word := range words {
		size += len(word) + workPerStep
	}
	if len(words) == 0 || words[0] == ellipsis || !r.spend(size) || !r.enter() {
		return ""
	}
	defer r.leave()
	c := parse(words, in)
	if c.name == "find" || c.name == "fd" {
		return r.find(c)
	}
	switch {
	case c.program != "[" && strings.ContainsAny(c.program, "$*?["):
		r.doubt("the program " + words[0] + " is only known when the command runs")
	case c.name == "powershell" || c.name == "cmd":
		r.doubt("the guard can't read commands for " + c.program)
	case c.usage.valued != "" && c.usage.is&^longFlags == 0 && strings.HasPrefix(c.operand(0), "$"):
		r.doubt("the subcommand of " + c.program + " is only known when the command runs")
	case c.program == "git" && slices.ContainsFunc(c.all("-c --config-env"), func(v string) bool { return strings.HasPrefix(strings.ToLower(v), "alias.") }):
		r.doubt("git runs an alias that the command defines")
	}
	r.builtin(c)
	if dirs := c.all(c.directoryFlags()); len(dirs) > 0 {
		defer func(dir string) { r.dir = dir }(r.dir)
		for _, dir := range dirs {
			r.dir = r.resolve(dir)
		}
	}
	r.changed = []string{}
	r.changes(c)
	r.record(c)
	for _, script := range c.all(c.usage.script) {
		r.child(script, nil, in)
	}
	r.possibleCommands(c, words)
	switch {
	case c.usage.is&wrapper != 0 || len(c.inner) > 0:
		return r.unwrap(c)
	case c.usage.is&shell != 0:
		r.shell(c)
	case c.usage.is&interpreter != 0:
		r.interpret(c)
	case c.program == "eval":
		r.script(strings.Join(c.args, " "), in)
	case c.program == "source" || c.program == ".":
		r.script(r.contents(c, c.operand(0)), stream{})
	case c.program == "trap" && len(c.operands) > 1:
		r.subshell(func() { r.script(c.operands[0], stream{}) })
	case c.program == "alias":
		for _, definition := range c.operands {
			_, script, _ := strings.Cut(definition, "=")
			r.child(script, nil, stream{})
		}
	case listed("at batch su", c.program) && c.in != stream{} && !c.has("-c"):
		r.child(r.contents(c, "-"), nil, stream{})
	case strings.Contains(words[0], "/"):
		text := r.contents(c, words[0])
		if first, _, _ := strings.Cut(text, "\n"); text != "" && (!strings.HasPrefix(first, "#!") || strings.Contains(first, "sh")) {
			r.child(text, words, in)
		}
	}
	return r.output(c)
}

// directoryFlags returns the flags that set the working folder. git takes its own before the subcommand.
func (c *call) directoryFlags() string {
	if c.program == "git" && !listed("commit switch", c.operand(0)) {
		return usages()["git"].dir
	}
	return c.usage.dir
}

// record lists a command, with the paths in r.changed.
func (r *reader) record(c *call) {
	command := Command{
		Program: c.program, Args: c.args, Flags: c.flags, Files: []string{},
		Paths: r.changed, Outside: slices.ContainsFunc(r.changed, outside),
		Code: r.code(c), SendsTo: sendsTo(c), DryRun: c.dryRun(),
	}
	words := []string{c.program}
	for _, operand := range c.operands {
		if operand != "" && !strings.ContainsAny(operand, blanks) && (len(words) > 1 || operand[0] != '+') { // cargo +nightly
			words = append(words, operand)
		}
	}
	command.Words = strings.Join(words, " ")
	if len(words) > 1 && c.usage.is&plain == 0 {
		command.Subcommand = words[1]
	}
	if c.usage.is&plain != 0 {
		command.Words = c.program
	}
	names := slices.Clone(c.operands)
	if listed("grep egrep fgrep rg ag jq yq sed awk", c.name) && len(names) > 0 && !absolute(names[0]) {
		names = names[1:] // a pattern, as in jq .token
	}
	for _, flag := range slices.Sorted(maps.Keys(c.values)) {
		names = append(names, c.values[flag]...)
	}
	for _, name := range append(names, c.in.file) {
		name = name[strings.LastIndexByte(name, '=')+1:] // if=FILE, name=@FILE
		if strings.ContainsAny(name, "./*") && !strings.ContainsAny(name, "\n(") && !strings.Contains(name, "://") && !prose(name) {
			command.Files = append(command.Files, r.resolve(strings.TrimPrefix(name, "@")))
		}
	}
	if r.admit(command) {
		r.out.Commands = append(r.out.Commands, command)
	}
}

// prose reports whether a text has a space before its first slash, as messages do and paths seldom do.
func prose(text string) bool {
	first, _, _ := strings.Cut(text, "/")
	return strings.Contains(first, " ")
}

// unwrap runs the command of a wrapper.
func (r *reader) unwrap(c *call) (output string) {
	inner := c.inner
	in := c.in
	switch c.name {
	case "command", "builtin": // they run in this shell
		if c.has("-v -V") {
			return strings.Join(inner, "\n")
		}
		return r.run(inner, in)
	case "env":
		if c.has("-S") {
			r.child("env "+c.last("-S")+" "+quote(inner), nil, in)
			return ""
		}
	case "sudo":
		if len(inner) == 0 && c.has("-s -i") {
			inner = []string{"sh"}
		}
	case "xargs", "parallel":
		inner = r.feed(c)
		in = stream{}
	}
	defer func(was bool) { r.remote = was }(r.remote)
	r.remote = r.remote || c.usage.is&remote != 0
	r.subshell(func() {
		for len(inner) > 0 && (inner[0] == "-" || strings.Contains(inner[0], "=") && c.usage.is&joins == 0) {
			name, value, _ := strings.Cut(inner[0], "=")
			r.export(name, value)
			inner = inner[1:]
		}
		if c.usage.is&joins != 0 {
			r.child(strings.Join(inner, " "), nil, in)
		} else {
			output = r.run(inner, in)
		}
	})
	return output
}

// feed returns the command of xargs or parallel, with the arguments that they add.
func (r *reader) feed(c *call) []string {
	inner := c.inner
	items := strings.Fields(c.in.text)
	if i := slices.Index(inner, ":::"); i >= 0 {
		inner, items = inner[:i], inner[i+1:]
	}
	if len(items) == 0 || c.has("-a -d") {
		items = []string{unknown}
	}
	if len(inner) == 0 && c.name == "xargs" {
		return nil
	}
	if mark := cmp.Or(c.last("-I -J -i"), "{}"); c.has("-I -J -i") || c.name == "parallel" && strings.Contains(strings.Join(inner, " "), mark) {
		return r.replace(inner, mark, items)
	}
	return slices.Concat(inner, items)
}

// replace puts items in the place of mark. Within a longer word, several items are unknown.
func (r *reader) replace(words []string, mark string, items []string) (replaced []string) {
	item := unknown
	if len(items) == 1 {
		item = items[0]
	}
	for _, word := range words {
		switch {
		case word == mark && r.spend(workPerStep*len(items)):
			replaced = append(replaced, items...)
		case r.spend(len(item) * strings.Count(word, mark)):
			replaced = append(replaced, strings.ReplaceAll(word, mark, item))
		}
	}
	return replaced
}

// find reads find and fd. What they find is written FOLDER/**/NAME.
func (r *reader) find(c *call) (output string) {
	own := []string{c.program}
	var inner [][]string
	for rest := c.args; len(rest) > 0; rest = rest[1:] {
		own = append(own, rest[0])
		if listed("-exec -execdir -ok -okdir", rest[0]) || c.name == "fd" && listed("-x -X --exec --exec-batch", rest[0]) {
			end := 1
			for end < len(rest) && rest[end] != ";" && (rest[end] != "+" || rest[end-1] != "{}") {
				end++
			}
			inner = append(inner, rest[1:end])
			rest = rest[min(end, len(rest)-1):]
		}
	}
	args := c.args
	c = parse(own, c.in)
	c.args = args
	name := "*"
	roots := c.from(1)
	if c.name == "find" {
		if names := c.all("-name -iname"); len(names) == 1 && !c.has("-not -o") && !slices.Contains(c.operands, "!") {
			name = names[0]
		}
		roots = args[min(len(args), max(0, slices.IndexFunc(args, func(arg string) bool { return !listed("-H -L -P", arg) }))):]
		if i := slices.IndexFunc(roots, func(arg string) bool { return strings.HasPrefix(arg, "-") || listed("( !", arg) }); i >= 0 {
			roots = roots[:i]
		}
	}
	if len(roots) == 0 {
		roots = []string{"."}
	}
	var found []string
	for _, root := range roots {
		if r.spend(len(root) + len(name)) {
			found = append(found, path.Join(root, "**", name))
		}
	}
	r.changed = []string{}
	r.change(c.all(c.usage.output)...)
	if c.has("-delete") {
		r.remove(found)
	}
	r.record(c)
	for _, words := range inner {
		if c.name == "fd" && !slices.Contains(words, "{}") {
			words = append(slices.Clip(words), "{}")
		}
		r.subshell(func() { r.run(r.replace(words, "{}", found), stream{}) })
	}
	if len(inner) > 0 || c.has("-printf") {
		return ""
	}
	return strings.Join(found, "\n")
}

// shell reads the script of sh and its like.
func (r *reader) shell(c *call) {
	operands := c.operands
	for len(operands) > 1 && strings.HasPrefix(operands[0], "+") {
		operands = operands[1:]
	}
	switch {
	case c.has("-n --version --help"):
	case c.has("-c") && len(operands) > 0:
		r.child(operands[0], operands[1:], c.in)
	case c.has("-c"):
		r.doubt(c.program + " runs a script that is only known when the command runs")
	case c.has("-s") || len(operands) == 0:
		r.child(r.contents(c, "-"), slices.Concat([]string{c.program}, operands), stream{})
	default:
		r.child(r.contents(c, operands[0]), operands, c.in)
	}
}

// contents returns what is known of a file that c runs, where "-" is its input. A file that the script doesn't
// write is like any other program: it has no known contents, and isn't unresolved.
func (r *reader) contents(c *call, name string) string {
	in := c.in
	if !listed("- /dev/stdin /dev/fd/0 /proc/self/fd/0", name) {
		in = r.open(name)
	}
	switch {
	case in.piped && (c.usage.is&interpreter == 0 || in.text == "" || strings.Contains(in.text, unknown)):
		r.doubt(c.program + " runs the output of another command")
	case strings.Contains(in.text, downloaded):
		r.doubt(c.program + " runs a download")
		return ""
	case in == stream{} && c.usage.is&shell != 0: // some hosts let the agent type into it, without a hook
		r.doubt(c.program + " runs whatever it is given later")
	}
	return in.text
}

// code returns the arguments and known input of an interpreter or a database client.
func (r *reader) code(c *call) string {
	if c.usage.is&(interpreter|database) == 0 || len(c.inner) > 0 {
		return ""
	}
	texts := slices.Clone(c.args)
	for _, operand := range c.operands {
		if text := r.open(operand).text; text != "" && r.spend(len(text)) {
			texts = append(texts, text)
		}
	}
	return strings.TrimSpace(strings.Join(append(texts, c.in.text), "\n"))
}

// starts finds calls such as os.system("ls -l") and spawnSync('ls', ['-l']), and literal the texts in them.
var (
	starts = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?:\bsystem|\b[pP]open|subprocess\.\w+|\bexec(?:File)?(?:Sync)?|\bspawn(?:Sync)?|shell_exec)[ (]+((?:[\s\[\],f]*(?:"[^"\n]*"|'[^'\n]*'))+)`)
	})
	literal = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`"[^"\n]*"|'[^'\n]*'`) })
)

// interpret looks for the commands that a program in another language plainly starts.
func (r *reader) interpret(c *call) {
	inline := c.all("-c -e -r")
	if slices.ContainsFunc(inline, func(code string) bool { return code == unknown || code == downloaded }) {
		r.doubt(c.program + " runs the output of another command")
	}
	if len(inline) == 0 && c.name != "awk" && !c.has("-v -V --version") {
		r.contents(c, cmp.Or(c.operand(0), "-"))
	}
	code := r.code(c)
	if !r.spend(len(code)) || !slices.ContainsFunc([]string{"system", "open", "subprocess", "exec", "spawn"}, func(s string) bool { return strings.Contains(code, s) }) {
		return
	}
	defer func(was bool) { r.guessing = was }(r.guessing)
	for _, match := range starts().FindAllStringSubmatch(code, -1) {
		words := literal().FindAllString(match[1], -1)
		for i, word := range words {
			words[i] = word[1 : len(word)-1]
		}
		r.guessing = true
		if len(words) == 1 {
			r.child(words[0], nil, stream{})
		} else {
			r.child(quote(words), nil, stream{})
		}
	}
}
