package shell

import (
	"path"
	"slices"
	"strings"
)

// call is a command, with its arguments sorted as its program would sort them.
type call struct {
	program string
	// name is the key of usage, such as "python" for python3.13, or "git push".
	name  string
	usage usage
	args  []string
	flags []string
	// values has the values of flags.
	values map[string][]string
	// operands has the other arguments, up to the command that a wrapper runs. That command is inner.
	operands, inner []string
	in              stream
}

func programName(word string) string {
	name := strings.ToLower(word[strings.LastIndexAny(strings.TrimRight(word, "/"), `/\`)+1:])
	if i := strings.IndexByte(name, '@'); i > 0 { // npx vercel@latest
		name = name[:i]
	}
	if ext := path.Ext(name); ext == ".exe" || ext == ".cmd" {
		return strings.TrimSuffix(name, ext)
	}
	return name
}

func parse(words []string, in stream) *call { return parseBy(usages(), words, in) }

// parseBy is parse with a given table of usages.
func parseBy(usages map[string]usage, words []string, in stream) *call {
	c := &call{program: programName(words[0]), args: words[1:], flags: []string{}, values: map[string][]string{}, in: in}
	c.name = strings.TrimRight(c.program, "0123456789.")
	if _, ok := usages[c.name]; !ok {
		c.name = c.program
	}
	if other, ok := sameProgram[c.name]; ok {
		c.name = other
	}
	c.usage = usages[c.name]
	named := 0 // counts the operands that are part of the name
	ended := false
	for i := 0; i < len(c.args); i++ {
		switch arg := c.args[i]; {
		case !ended && arg == "--":
			ended = true
			c.flags = append(c.flags, arg)
		case c.name == "nix" && listed("-c --command", arg):
			c.inner = c.args[i+1:]
			return c
		case !ended && len(arg) > 1 && arg[0] == '-':
			if c.flag(arg, c.args[i+1:]) {
				i++
			}
			if c.name == "python" && c.has("-m") {
				c.inner = slices.Concat(c.values["-m"], c.args[i+1:])
				return c
			}
		case c.name == "make" && i > 0 && c.args[i-1] == "-j" && strings.IndexAny(arg, "$0123456789") == 0: // its value is optional
		case c.usage.is&wrapper != 0 && len(c.operands)-named == c.usage.skip, listed("yarn pnpm", c.name) && len(c.operands) == 0 && arg == "rimraf":
			c.inner = c.args[i:]
			return c
		default:
			c.operands = append(c.operands, arg)
			if len(c.operands) == named+1 {
				if u, ok := usages[c.name+" "+arg]; ok {
					c.name += " " + arg
					c.usage = u
					named++
				}
			}
			ended = ended || c.usage.is&shell != 0 && arg[0:min(1, len(arg))] != "+"
		}
	}
	return c
}

// flag adds the flags in arg, and reports whether the next argument is a value.
func (c *call) flag(arg string, rest []string) (tookNext bool) {
	add := func(name, value string, attached bool) {
		name = c.usage.spell(name)
		if len(c.flags) >= maxDepth || !slices.Contains(c.flags, name) {
			c.flags = append(c.flags, name)
		}
		if !attached && len(rest) > 0 && listed(c.usage.valued, name) {
			value = rest[0]
			attached = true
			tookNext = true
		}
		if attached {
			c.values[name] = append(c.values[name], value)
		}
	}
	if arg[1] == '-' || c.usage.is&longFlags != 0 {
		add(strings.Cut(arg, "="))
		return tookNext
	}
	for i := 1; i < len(arg); i++ {
		letter := arg[i]
		if letter < '0' || letter > 'z' || letter == '=' {
			break
		}
		name := "-" + string(rune(letter))
		if i+1 < len(arg) && (listed(c.usage.valued, name) || listed(c.usage.optional, name)) {
			add(name, strings.TrimPrefix(arg[i+1:], "="), true)
			break
		}
		add(name, "", false)
	}
	return tookNext
}

// spell returns the usual spelling of a flag. Like getopt, it accepts the start of a long one.
func (u usage) spell(flag string) string {
	for pair := range strings.FieldsSeq(u.same) {
		from, to, _ := strings.Cut(pair, "=")
		if from == flag || u.is&abbreviates != 0 && len(flag) > 2 && strings.HasPrefix(from, flag) {
			return to
		}
	}
	return flag
}

// listed reports whether a list, separated by spaces, has a word.
func listed(list, word string) bool {
	for item := range strings.SplitSeq(list, " ") {
		if item == word && word != "" {
			return true
		}
	}
	return false
}

// has reports whether the call has one of the flags, which are separated by spaces.
func (c *call) has(flags string) bool {
	return slices.ContainsFunc(c.flags, func(flag string) bool { return listed(flags, flag) })
}

// all returns the values of the flags, which are separated by spaces.
func (c *call) all(flags string) (values []string) {
	for flag := range strings.FieldsSeq(flags) {
		values = append(values, c.values[flag]...)
	}
	return values
}

// last returns the last of those values, or "".
func (c *call) last(flags string) string {
	if values := c.all(flags); len(values) > 0 {
		return values[len(values)-1]
	}
	return ""
}

func (c *call) operand(i int) string {
	if i < len(c.operands) {
		return c.operands[i]
	}
	return ""
}

// from returns the operands from the one at i on.
func (c *call) from(i int) []string { return c.operands[min(i, len(c.operands)):] }

func (c *call) dryRun() bool {
	if c.has("--no-dry-run") || slices.ContainsFunc(c.values["--dry-run"], func(v string) bool { return !listed("client server true", v) }) {
		return false
	}
	return c.has("--help -help --dry-run --dryrun")
}
