package govern

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/exonode/exonode/cmd/internal/mask"
	"github.com/exonode/exonode/cmd/internal/shell"
)

// anyFolder stands for the working directory, which exec doesn't record.
const anyFolder = "/"

// maskedLine returns the command line that exec records: as typed in a shell, but with masks in place of its secrets.
// Each run has a request of its own, so the masks need no key that outlives it.
//
// The masker reads lines as people type them, and takes the quotes for a sign of where a secret ends. But a shell has
// removed the user's quotes, and commandLine sets its own.
func maskedLine(args []string) string {
	m := mask.NewInMemory()
	args = slices.Clone(args)
	for i := 1; i < len(args); i++ {
		arg := strings.ToValidUTF8(args[i], "\uFFFD")
		quotedScript := strings.Contains(arg, "'") && strings.ContainsAny(arg, blanks)
		if quotedScript { // mask it before its own quotes are escaped
			args[i] = maskScript(m, arg, shell.Read(arg, anyFolder))
		}
	}
	typed, names := quoteValues(args)
	line := maskScript(m, typed, shell.ReadArgs(args, anyFolder))
	if line == typed {
		return commandLine(args)
	}
	for _, name := range names { // conditions expect the quotes of commandLine
		line = strings.Replace(line, " "+name+"'", " '"+name, 1)
	}
	return line
}

const blanks = " \t\n"

// quoteValues is like commandLine, but writes --password='a b' instead of '--password=a b'. It also returns the names
// that it has left outside the quotes.
func quoteValues(args []string) (line string, names []string) {
	words := []string{commandLine(args[:1])}
	setsVariables := false
	for i := 1; i < len(args); i++ {
		previous := args[i-1]
		setsVariables = previous == "env" || previous == "sudo" || setsVariables && strings.Contains(previous, "=")
		word := commandLine(args[i : i+1])
		name := nameOfValue(args[i], setsVariables)
		if name != "" && word[0] == '\'' {
			word = name + "'" + strings.TrimPrefix(word, "'"+name)
			names = append(names, name)
		}
		words = append(words, word)
	}
	return strings.Join(words, " "), names
}

var (
	flagName     = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^(--[\w.-]+=|-[a-z][a-z-]{3,}=|-p)`) })
	variableName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Z][A-Z0-9_]{2,}=`) })
)

// nameOfValue returns the start of an argument whose rest is one value, such as --password=, -p or PGPASSWORD=.
// Otherwise, it returns "". setsVariables says that the argument follows env, where it can't be a script.
func nameOfValue(arg string, setsVariables bool) string {
	if name := flagName().FindString(arg); name != "" {
		return name
	}
	if strings.ContainsAny(arg, blanks) && !setsVariables { // as in ssh host 'TOKEN=x ./deploy'
		return ""
	}
	return variableName().FindString(arg)
}

// maskScript masks a script as exoguard does. The masker needs the parsed commands, so that it doesn't hide what runs.
func maskScript(m *mask.Masker, text string, parsed shell.Script) string {
	call := struct {
		Command  string          `json:"command"`
		Commands []shell.Command `json:"commands"`
	}{text, parsed.Commands}
	var object json.RawMessage
	object, _ = json.Marshal(call)    // texts always encode
	_ = m.JSON(&object)               // it fails only without a key
	_ = json.Unmarshal(object, &call) // only texts have changed
	return call.Command
}

// hasMasks reports whether the result of maskedLine differs from the command.
func hasMasks(args []string, line string) bool { return line != commandLine(args) }
