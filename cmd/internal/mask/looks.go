package mask

import "strings"

func lower(c byte) bool { return 'a' <= c && c <= 'z' }
func upper(c byte) bool { return 'A' <= c && c <= 'Z' }

// scrambled reports whether a text looks generated, whatever its alphabet: it often changes between sorts of
// characters, and little of it is words.
func scrambled(s string) bool {
	if likeBase64(s) {
		return true
	}
	changes := 0
	for i := 1; i < len(s); i++ {
		a, b := s[i-1], s[i]
		switch {
		case lower(a) && upper(b), alnum(a) && alnum(b) && digit(a) != digit(b):
			changes++
		case a != b && among(b, "!#%^&*+?@|~;()"):
			changes++
		}
	}
	words := 0 // counts their letters
	for i := 0; i < len(s); {
		end := max(i+1, skip(s, i, lower), skip(s, i, upper))
		if end-i >= 4 || end-i == 3 && lower(s[i]) {
			words += end - i
		}
		i = end
	}
	// The more of it is words, the more changes it needs.
	return len(s) >= 10 && changes >= 2 && 10*changes >= len(s) && 2*changes >= words-len(s)/8
}

// likeBase64 reports whether a long text has the alphabet of base64, and about as many capitals as small letters.
func likeBase64(s string) bool {
	var capitals, small int
	for _, c := range []byte(s) {
		switch {
		case upper(c):
			capitals++
		case lower(c):
			small++
		case !digit(c) && !among(c, "+/="):
			return false
		}
	}
	return len(s) >= 24 && 3*capitals > small && 3*small > capitals
}

// randomLetters reports whether a word in mixed case has too many capitals for a name in code.
func randomLetters(s string) bool {
	capitals := 0
	for _, c := range []byte(s) {
		if upper(c) {
			capitals++
		}
	}
	return len(s) >= 12 && 5*capitals >= 2*len(s) && s != strings.ToUpper(s) && !strings.Contains(s, "_")
}

// likePassword reports whether a text has what rules for passwords ask for, and words of commands lack.
func likePassword(s string) bool {
	varied := strings.ContainsAny(s, digits) || s != strings.ToLower(s)
	return len(s) >= 8 && varied && strings.ContainsAny(s, "!#%^&*+?@|;()[]{}<>$,=") && !strings.Contains(s, " ")
}

// expands reports whether a text has a variable or a command's output, and not just a dollar sign or a backtick.
func expands(s string) bool {
	inName := func(c byte) bool { return alnum(c) || c == '_' }
	for i := range len(s) {
		rest := s[i:]
		switch {
		case strings.HasPrefix(rest, "${"):
			end := skip(rest, 2, inName)
			named := end > 2 && (end == len(rest) || among(rest[end], "}:.[("))
			if named || strings.HasPrefix(rest, "${{") {
				return true
			}
		case strings.HasPrefix(rest, "$("):
			if beginsCommand(rest[2:]) || beginsAnyProgram(rest[2:]) {
				return true
			}
		case strings.HasPrefix(rest, "<("), strings.HasPrefix(rest, ">("):
			if beginsCommand(rest[2:]) {
				return true
			}
		case rest[0] == '`':
			if strings.Contains(rest[1:], "`") {
				return true
			}
		case rest[0] == '$' && i == 0:
			name := rest[1:skip(rest, 1, inName)]
			if len(name) == len(rest)-1 || len(name) > 3 && name == strings.ToUpper(name) {
				return true
			}
		}
	}
	return false
}

// beginsCommand reports whether a text begins with a word that could be a program or a file.
func beginsCommand(s string) bool {
	s = strings.TrimLeft(s, " ")
	end := skip(s, 0, func(c byte) bool { return lower(c) || among(c, "./~_-") })
	end = skip(s, end, digit)
	return strings.HasPrefix(s, "…") || end >= 2 && (end == len(s) || among(s[end], " )`;|&<>"))
}

// beginsAnyProgram reports whether the text after "$(" begins with a name, a path or a variable in any case, which ends
// at the closing bracket or at a space. An unquoted value has already ended at that space.
func beginsAnyProgram(s string) bool {
	s = strings.TrimLeft(s, " ")
	end := skip(s, 0, func(c byte) bool { return inWord[c] || among(c, `./~$"'\`) })
	if end == len(s) {
		return end > 3
	}
	return end > 0 && among(s[end], " )")
}

// mayBeGenerated reports whether a value could be a generated secret, and isn't a reference, a URL or a file.
func mayBeGenerated(s string) bool {
	for _, start := range []string{"./", "../", "~/", "{{", " "} {
		if strings.HasPrefix(s, start) {
			return false
		}
	}
	return !expands(s) && !strings.Contains(s, "://") && !strings.Contains(s, "/.ssh") && !hasExtension(s)
}

func hasExtension(s string) bool {
	dot := strings.LastIndexByte(s, '.')
	return dot >= 0 && strings.Contains(" pem key json txt env yaml yml token sh ", " "+s[dot+1:]+" ")
}
