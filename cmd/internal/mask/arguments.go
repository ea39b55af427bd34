package mask

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// This file finds the secrets among the exact arguments of a program. In a script, a value's characters must show where it
// ends. Here, its place shows that. So find is asked about a stand-in in that place, and its answer holds for the whole value.

// A Value is the secret args[Arg][Start:End].
type Value struct {
	Arg, Start, End int
	// Prefix is the well-known prefix with which it begins, if any.
	Prefix string
	// ByProgram says that it is a secret only because of the program, as in mysql -pWORD.
	ByProgram bool
}

// The first stand-in is a secret only under a sure name, and the second also under a likely one.
const plainStandIn, randomStandIn = "standin2word", "aB3dE6gH9kL2"

// lazily returns a function that compiles a pattern on its first call.
func lazily(pattern string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile("(?s)" + pattern) })
}

// These patterns match the previous argument, a zero byte, and the argument. Their group is a place for a value.
var (
	wholeArgument = lazily(`\x00(.+)`)
	attachedToP   = lazily(`\x00-p(.+)`)
	afterUser     = lazily(`(?:^(?:-\w*u|--user)\x00|\x00(?:-\w*u|--user=))[^:]*:(.+)`)
	afterScheme   = lazily(`(?:^(?:-H|--header)\x00|\x00(?:-H|--header=))(?i:[\w-]*authorization: *[a-z]+) (.+)`)
	afterHeader   = lazily(`(?:^(?:-H|--header)\x00|\x00(?:-H|--header=))[\w-]+: *(.+)`)
	afterURLsUser = lazily(`\x00(?:[\w.-]+=)*[a-z][\w+.:-]*://[\w.%+@-]*:(.+)`)
)

// These patterns match within an argument.
var (
	afterName     = lazily(`^[\w.:\[\]-]+=(.+)`)
	afterTwoNames = lazily(`^[\w.-]+=[\w.:\[\]-]+=(.+)`)
	inJSON        = lazily(`"[\w.-]+"\s*:\s*"((?:[^"\\]|\\.)+)"`)
	inSQL         = lazily(`(?i)\b(?:password\s*=?|identified\s+(?:with\s+\w+\s+)?by)\s*'((?:[^']|'')+)'`)
	sqlStatement  = lazily(`(?i)\b(?:(?:create|alter)\s+(?:user|role|login)|grant|set\s+password)\s`)

	// These begin the next field of a form, of a connection string, and of Helm's --set.
	nextInForm       = lazily(`&[A-Za-z_][\w.\[\]-]*=`)
	nextInConnection = lazily(`;\s*[A-Za-z][A-Za-z ]{2,}=`)
	nextInList       = lazily(`,[a-z][\w.\[\]-]+=`)
	connection       = lazily(`^[A-Z][a-z][A-Za-z ]*=`)

	likeVariable = lazily(`^[A-Z_][A-Z0-9_]*=`)
	likeFlag     = lazily(`^(?:--?|-[A-Za-z]{1,2}|--[a-z][a-z0-9-]+(?:=.*)?)$`)
	likeLocation = lazily(`^(?:(?:\.\.?|~|/[a-z]+)/[\w./-]*$|[a-z][a-z0-9+]+://)`)
	likeName     = lazily(`^(?:[\w./-]+$|[a-z]{4,}=)`)
	likePorts    = lazily(`^[\d.]+(?::\d+)+(?:/tcp|/udp)?$`)
	portAndPath  = lazily(`^\d{2,5}[/?#,; ][\w ./?#,;:=&%@+~\[\]-]*$`)
	scriptFlag   = lazily(`^(?:-[a-z]?[a-z]?c|--|-m|--(?:command|cmd|eval|exec|run|script|message))$`)
)

var (
	switches     = strings.Fields("yes no on off 0 1 x-oauth-basic")
	searchers    = strings.Fields("grep egrep fgrep rg ag")
	interpreters = strings.Fields("node bun deno perl ruby php lua")
	formFlags    = strings.Fields("-d --data --data-raw --data-binary --post-data --body-data")
)

// Values returns the secrets that their place among a program's arguments gives away, in order. args[0] is the program.
// The caller must check that a value isn't part of a script, and look for the remaining secrets with JSON.
func Values(args []string) (values []Value) {
	before := ""
	for i, arg := range args {
		var found []Value
		if i > 0 {
			found = valuesIn(args[:i+1], before)
		}
		values = append(values, found...)
		if len(found) > 0 || strings.ContainsAny(arg, " \t\n;|&\"'") { // it must not affect the next argument
			arg = "_"
		}
		before = before[max(0, len(before)-reach):] + tail(arg) + " "
	}
	return values
}

// valuesIn returns the secrets in the last argument. before stands for the other arguments.
func valuesIn(args []string, before string) (values []Value) {
	i := len(args) - 1
	arg := args[i]
	done := 0
	for _, at := range places(args) {
		text := arg[at.start:at.end]
		if at.start < done || isSetting(text) {
			continue
		}
		context := before
		if args[i-1] == "--password" && !likeName().MatchString(text) { // even a program that prompts has no such database
			context = "--password "
		}
		context += arg[max(0, at.start-reach):at.start]
		after := arg[at.end:min(len(arg), at.end+reach)]
		name, ok := probe(context, plainStandIn, after)
		if !ok && looksSecret(text) {
			name, ok = probe(context, randomStandIn, after)
		}
		if !ok || name != "" && harmless(name, text) {
			continue
		}
		byProgram := name == "" && at.end == len(arg)
		values = append(values, Value{Arg: i, Start: at.start, End: at.end, Prefix: prefixOf(text), ByProgram: byProgram})
		done = at.end
	}
	return values
}

// probe reports whether a stand-in is a secret between two texts, and under which name.
func probe(before, standIn, after string) (name string, ok bool) {
	for _, at := range find(before+standIn+after, false) {
		if at.start == len(before) && at.end >= at.start+len(standIn) {
			return at.name, true
		}
	}
	return "", false
}

// isSetting reports whether a value is plainly a switch, a file, a URL or a mapping of ports.
func isSetting(text string) bool {
	isSwitch := slices.Contains(notSecrets, strings.ToLower(text)) || slices.Contains(switches, text)
	isFile := hasExtension(text) && likeName().MatchString(text)
	return isSwitch || isFile || likeLocation().MatchString(text) || likePorts().MatchString(text)
}

// looksSecret reports whether a value under a likely name is a secret. A list of cookies is several values.
func looksSecret(text string) bool {
	if strings.Contains(text, "; ") || !mayBeGenerated(text) || strings.Contains(text, "/") && !quotedLiteral(text) {
		return false
	}
	return slices.ContainsFunc(strings.Fields(text), opaque) || likePassword(text) && text != strings.ToLower(text)
}

// places returns the parts of the last argument that may be one value. Of two that overlap, the better comes first.
func places(args []string) (all []span) {
	previous, arg := args[len(args)-2], args[len(args)-1]
	pair := previous + "\x00" + arg
	offset := -len(previous) - 1
	if !likeFlag().MatchString(arg) {
		all = groups(wholeArgument(), pair, offset)
	}
	all = append(all, groups(attachedToP(), pair, offset)...)
	all = append(all, groups(afterUser(), pair, offset)...)
	all = append(all, groups(afterScheme(), pair, offset)...)
	all = append(all, groups(afterHeader(), pair, offset)...)
	if !mayBeScript(args) {
		for _, field := range fields(previous, arg) {
			text := arg[field.start:field.end]
			all = append(all, groups(afterName(), text, field.start)...)
			all = append(all, groups(afterTwoNames(), text, field.start)...)
		}
	}
	for _, at := range groups(afterURLsUser(), pair, offset) {
		at.end = at.start + hostSign(arg[at.start:])
		if at.end > at.start && !portAndPath().MatchString(arg[at.start:at.end]) {
			all = append(all, at)
		}
	}
	if strings.HasPrefix(arg, `{`) {
		all = append(all, groups(inJSON(), arg, 0)...)
	}
	if sqlStatement().MatchString(arg) {
		all = append(all, groups(inSQL(), arg, 0)...)
	}
	return all
}

// groups returns the place of the pattern's group in each match, moved by offset.
func groups(pattern *regexp.Regexp, s string, offset int) (all []span) {
	for _, match := range pattern.FindAllStringSubmatchIndex(s, -1) {
		all = append(all, span{start: match[2] + offset, end: match[3] + offset})
	}
	return all
}

// fields returns the assignments in an argument. Most arguments have at most one.
func fields(previous, arg string) (all []span) {
	var next [][]int
	switch {
	case slices.Contains(formFlags, previous):
		next = nextInForm().FindAllStringIndex(arg, -1)
	case strings.HasPrefix(previous, "--set"):
		next = nextInList().FindAllStringIndex(arg, -1)
	case connection().MatchString(arg):
		next = nextInConnection().FindAllStringIndex(arg, -1)
	}
	start := 0
	for _, match := range next {
		all = append(all, span{start: start, end: match[0]})
		start = skip(arg, match[0]+1, blank)
	}
	return append(all, span{start: start, end: len(arg)})
}

// mayBeScript reports whether the last argument may be a script, a message or a pattern, even if it begins like an assignment.
func mayBeScript(args []string) bool {
	earlier, arg := args[:len(args)-1], args[len(args)-1]
	previous := earlier[len(earlier)-1]
	runs := func(programs ...string) bool {
		return slices.ContainsFunc(earlier, func(word string) bool { return slices.Contains(programs, path.Base(word)) })
	}
	switch {
	case !afterName().MatchString(arg) || arg[0] == '-':
		return false
	case slices.Contains(searchers, path.Base(args[0])):
		return true
	case previous == "-e" || previous == "-r" || previous == "--env":
		return runs(interpreters...) && !runs("docker", "podman")
	case setsVariables(earlier):
		return false
	case scriptFlag().MatchString(previous):
		return previous != "-c" || !runs("git")
	case !likeVariable().MatchString(arg) || !strings.ContainsAny(arg, " \t\n"):
		return false
	case strings.HasPrefix(previous, "-"):
		return strings.Contains(arg, " ./")
	}
	return !runs("make", "gmake") // as in ./remotely 'TOKEN=x deploy'
}

// setsVariables reports whether the words end with env, sudo or a command such as config:set, and its flags and assignments.
func setsVariables(words []string) bool {
	for i := len(words) - 1; i >= 0; i-- {
		name := words[i][strings.LastIndexAny(words[i], "/:-")+1:]
		switch {
		case words[i] == "-S" || words[i] == "-c":
			return false
		case strings.HasPrefix(words[i], "-") || strings.Contains(words[i], "="):
		case name == "env" || name == "sudo" || name == "set":
			return true
		case i == 0 || !strings.HasPrefix(words[i-1], "-"):
			return false
		}
	}
	return false
}
