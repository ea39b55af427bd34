package mask

import (
	"slices"
	"strings"
)

// This file finds the programs that a call names in settings, as in GIT_ASKPASS=x and --password-command x. Another
// program starts them, so the shell parser doesn't list them.

// launchers are the last words of such settings' names.
var launchers = strings.Fields(`askpass gitaskpass sshaskpass sudoaskpass command passcommand proxycommand cmd passcmd helper program prog
	process script exec executable wrapper passwordeval goauth rsh preload`)

// tools are like launchers, as in GIT_SSH. But after a secret's name, they describe it, as in PASSWORD_SSH and SECRET_BINARY.
var tools = strings.Fields("pager editor visual browser shell ssh bin binary eval")

// launcherEnds has the last two letters of each.
var launcherEnds = func() (ends pairs) {
	for _, word := range slices.Concat(launchers, tools) {
		ends.add(word[len(word)-2:])
	}
	return ends
}()

// wordsOf returns the words of a name in lower case: ask and pass for ASK_PASS, --ask-pass and askPass.
func wordsOf(name string) []string {
	var b strings.Builder
	for i := range len(name) {
		if i > 0 && lower(name[i-1]) && upper(name[i]) {
			b.WriteByte('_')
		}
		b.WriteByte(name[i])
	}
	return strings.FieldsFunc(strings.ToLower(b.String()), func(r rune) bool { return r == '_' || r == '-' })
}

// launches reports whether a setting's value is a program or a command line, whatever else its name says.
func launches(name string) bool {
	words := wordsOf(name)
	for len(words) > 1 {
		last := strings.TrimRight(words[len(words)-1], digits)
		if last != "" && !slices.Contains(stages, last) {
			break
		}
		words = words[:len(words)-1]
	}
	n := len(words)
	if n == 0 {
		return false
	}
	last := words[n-1]
	if slices.Contains(tools, last) {
		return !slices.ContainsFunc(words, func(w string) bool { return slices.Contains(sureNames, w) || slices.Contains(likelyNames, w) })
	}
	asks := n > 1 && words[n-2] == "ask" && last == "pass"
	return asks || slices.Contains(launchers, last)
}

// launched returns the programs in a text's settings. A variable stands as $NAME.
func launched(s string) (programs []string) {
	for end := 0; end < len(s); {
		i := skip(s, end, func(c byte) bool { return !inWord[c] })
		end = skip(s, i, func(c byte) bool { return inWord[c] })
		if end-i < 3 || !launcherEnds.has(s[end-2:]) || !launches(s[i:end]) {
			continue
		}
		start := skip(s, end, func(c byte) bool { return among(c, `\"' `) })
		rest := s[start:min(len(s), start+reach)]
		rest = strings.TrimPrefix(rest, ",value") // see precedingText
		// Without a sign, only a flag or a key of git config takes a value.
		hasSign := rest != "" && among(rest[0], "=:")
		if hasSign || s[i] == '-' || i > 0 && s[i-1] == '.' {
			programs = append(programs, firstProgram(strings.TrimLeft(rest, "=:")))
		}
	}
	return programs
}

// firstProgram returns the first word of a command line, or "" if that is an assignment. Git's helpers begin with "!".
func firstProgram(line string) string {
	line, _, _ = strings.Cut(line, "\n")
	for word := range strings.FieldsSeq(line) {
		word = strings.TrimLeft(word, `\"'[!`+valueQuote)
		if n := strings.IndexAny(word, `\"';&|,)]`); n >= 0 {
			word = word[:n]
		}
		if strings.Contains(word, "=") { // what follows may be the rest of its value
			return ""
		}
		if word != "" {
			return word
		}
	}
	return ""
}
