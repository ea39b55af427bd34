package govern

import (
	"crypto/rand"
	"encoding/json"
	"slices"
	"strings"

	"github.com/exonode/exonode/cmd/internal/mask"
	"github.com/exonode/exonode/cmd/internal/shell"
)

// anyFolder stands for the working directory, which exec doesn't record.
const anyFolder = "/"

// maskedLine returns the command line that exec records: as typed in a shell, but with masks in place of its secrets.
// Each run has a request of its own, so the masks need no key that outlives it.
//
// Secret values are first replaced by a plain word, so that their characters don't matter. The masker then reads the
// line for the other secrets, such as those in scripts.
func maskedLine(args []string) string {
	m := mask.NewInMemory()
	word := strings.ToLower(rand.Text())
	plain := replaceValues(args, word)
	var calls []scriptCall
	if !slices.Equal(plain, args) { // another argument may repeat a replaced value
		calls = append(calls, callOf(args))
	}
	for i := 1; i < len(plain); i++ {
		arg := strings.ToValidUTF8(plain[i], "\uFFFD")
		quotedScript := strings.Contains(arg, "'") && strings.ContainsAny(arg, " \t\n")
		if quotedScript { // mask it before its own quotes are escaped
			plain[i] = maskLast(m, scriptCall{arg, shell.Read(arg, anyFolder).Commands})
		}
	}
	line := maskLast(m, append(calls, callOf(plain))...)
	return strings.ReplaceAll(line, word, m.Text(word))
}

// replaceValues returns a copy of the arguments with a word in place of each secret value. A token keeps its prefix.
func replaceValues(args []string, word string) []string {
	values := mask.Values(args)
	args = slices.Clone(args)
	for _, v := range slices.Backward(values) {
		arg := args[v.Arg]
		replaced := slices.Clone(args)
		replaced[v.Arg] = arg[:v.Start] + v.Prefix + word + arg[v.End:]
		commands := shell.ReadArgs(replaced, anyFolder).Commands
		samePrograms := slices.EqualFunc(commands, shell.ReadArgs(args, anyFolder).Commands, func(a, b shell.Command) bool {
			return a.Program == b.Program
		})
		if samePrograms && (!v.ByProgram || takesPassword(args, v)) {
			args = replaced
		}
	}
	return args
}

// takesPassword reports whether the command that gets a value takes it as a password. In sshpass -f FILE ssh -p 22, it doesn't.
func takesPassword(args []string, v mask.Value) bool {
	const marker = "the-value-in-question"
	marked := slices.Clone(args)
	marked[v.Arg] = args[v.Arg][:v.Start] + marker
	for _, c := range slices.Backward(shell.ReadArgs(marked, anyFolder).Commands) {
		if slices.Contains(c.Args, marked[v.Arg]) {
			own := append(strings.Fields(c.Words), args[v.Arg-1], args[v.Arg])
			return slices.ContainsFunc(mask.Values(own), func(found mask.Value) bool { return found.Arg == len(own)-1 })
		}
	}
	return true
}

// scriptCall is a script as exoguard gives it to the masker, which needs the parsed commands so that it doesn't hide what runs.
type scriptCall struct {
	Command  string          `json:"command"`
	Commands []shell.Command `json:"commands"`
}

func callOf(args []string) scriptCall {
	return scriptCall{commandLine(args), shell.ReadArgs(args, anyFolder).Commands}
}

// maskLast returns the last script, with masks in place of the secrets of all.
func maskLast(m *mask.Masker, calls ...scriptCall) string {
	objects := make([]*json.RawMessage, len(calls))
	for i, call := range calls {
		objects[i] = new(json.RawMessage)
		*objects[i], _ = json.Marshal(call) // texts always encode
	}
	_ = m.JSON(objects...) // it fails only without a key
	var last scriptCall
	_ = json.Unmarshal(*objects[len(objects)-1], &last) // only texts have changed
	return last.Command
}

// hasMasks reports whether the result of maskedLine differs from the command.
func hasMasks(args []string, line string) bool { return line != commandLine(args) }
