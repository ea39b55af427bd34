package mask

import (
	"slices"
	"strings"
)

// assignment is a name that may be a secret's, with the value that follows it.
type assignment struct {
	name, lowerName string
	sure            bool // as in secretName
	flag            bool // the name begins with a dash
	variable        bool // the name has no lower-case letters
	password        bool // the name contains "pass"

	sign  string // between the name and the value, such as "=" or ":"
	tight bool   // only one byte is between them
	bare  bool   // there is no sign, and the name isn't a flag

	text           string // the value
	quoted         bool   // it is in quotes, or follows a scheme such as Bearer
	inQuotes       bool   // the quotes are its own
	schemeInQuotes bool   // it shares its quotes only with a scheme
	before, rest   string // the last few bytes before the name, and everything after the value
}

// assigned returns the secret after the name s[i:end], if there is one, and how far it has read. whole is as in wholeValue.
func assigned(s string, i, end int, name string, sure bool) (_, whole span, read int) {
	a := assignment{name: name, lowerName: strings.ToLower(name), sure: sure, flag: s[i] == '-', variable: name == strings.ToUpper(name)}
	a.password = strings.Contains(a.lowerName, "pass")
	from := skip(s, end, func(c byte) bool { return among(c, `\"']`) })
	from = skip(s, from, blank)
	start, ok := a.readSign(s, i, end, from)
	if !ok {
		return span{}, span{}, end
	}
	at := a.readValue(s, i, start)
	at.name = name
	if strings.HasPrefix(s[from:], ",") { // it may be a list of names
		a.sure = a.sure && a.variable && a.text != strings.ToUpper(a.text)
	}
	a.sure = a.sure || a.longEnough()
	whole = a.wholeValue(s, i, at)
	if strings.Contains(a.text, " ") {
		if !a.isPassphrase() {
			return span{}, span{}, end
		}
	} else if !a.isSecret() {
		return span{}, whole, at.end
	}
	return at, whole, at.end
}

// readSign reads the sign after the name s[i:end], which begins at from. It returns where the value begins, if there is one.
func (a *assignment) readSign(s string, i, end, from int) (start int, ok bool) {
	to := skip(s, from, func(c byte) bool { return among(c, ":=>") })
	start = skip(s, to, blank)
	a.sign = s[from:to]
	a.tight = start == end+1
	a.bare = a.sign == "" && !a.flag
	switch code := inCode(s, i, from); {
	case code > 0:
		start = code
		a.sign = "="
		a.tight = false
		a.bare = false
	case a.sign == "" && a.name == "--password" && prompts(s, i):
		return 0, false
	case a.sign == ":" && a.tight && i > 0 && s[i-1] == '{' && strings.HasPrefix(s[start:], "-"): // ${PASSWORD:-x}
		start++
		a.sign = "="
	case a.sign == ">" && i > 0 && s[i-1] == '<': // <password>x
		a.sign = "="
	case a.sign == "" && !a.tight, a.sign == ">", a.sign == "::":
		return 0, false
	case a.sign == "=" && from == end && !a.tight: // PASSWORD= runs the next word
		return 0, false
	}
	return start, true
}

// readValue reads the value at start, without a scheme such as Bearer. The name begins at i.
func (a *assignment) readValue(s string, i, start int) span {
	at, quoted := value(s, start)
	a.inQuotes = quoted
	scheme, _, ok := strings.Cut(strings.ToLower(s[at.start:min(len(s), at.start+16)]), " ")
	if ok && strings.Trim(scheme, letters+"-") == "" {
		known := slices.Contains([]string{"bearer", "basic", "token"}, scheme)
		authorization := !a.bare && strings.HasSuffix(a.lowerName, "authorization")
		if known || authorization {
			next, _ := value(s, min(len(s), at.start+len(scheme)+1))
			if text := s[next.start:next.end]; known || opaque(text) || strings.ContainsAny(text, digits) {
				at = next
				quoted = true
				a.schemeInQuotes = a.inQuotes
				a.inQuotes = false
			}
		}
	}
	if !quoted {
		if n := strings.IndexByte(s[at.start:at.end], delimiter(s, i)); n >= 0 {
			at.end = at.start + n
		}
	}
	a.text = s[at.start:at.end]
	a.quoted = quoted || onlyData(s, i)
	a.before = s[max(0, i-6):i]
	a.rest = s[at.end:]
	return at
}

// longEnough reports whether the value's length makes a sure name of a plain "token" or "secret".
func (a *assignment) longEnough() bool {
	if a.name == "secret" {
		return len(a.text) >= 16 && a.sign != ""
	}
	long := len(a.text) >= 12 || len(a.text) >= 8 && a.flag && a.quoted
	return long && (a.sign != "" || a.flag) && strings.EqualFold(strings.TrimLeft(a.name, "-"), "token")
}

// isPassphrase reports whether a value with spaces is a secret. Its own name among its words makes it a label or a
// message.
func (a *assignment) isPassphrase() bool {
	if !a.bare && a.variable && len(a.text) >= 16*strings.Count(a.text, " ") && scrambled(a.text) { // such as WordPress's keys
		return mayBeGenerated(a.text)
	}
	if a.bare || !a.password || !a.sure || len(a.text) > 64 {
		return false
	}
	lower := strings.ToLower(a.text)
	onlyWords := strings.Trim(lower, letters+digits+" ") == ""
	isSetting := a.variable || a.flag || strings.ContainsAny(a.text, digits)
	punctuated := isSetting && !strings.ContainsAny(a.text, ";|&<>$")
	return (onlyWords || punctuated) && !strings.Contains(lower, "password") && literal(a.text)
}

// isSecret reports whether a value without spaces is a secret.
func (a *assignment) isSecret() bool {
	callOrIndex := !a.quoted && a.rest != "" && among(a.rest[0], "([")
	capitalised := a.password && a.text != "" && upper(a.text[0]) // unlike most paths
	anyPunctuation := a.quoted || a.variable && a.tight || capitalised || isHeader(a.before, a.lowerName)
	isLiteral := literal(a.text) || anyPunctuation && quotedLiteral(a.text)
	if !isLiteral || harmless(a.name, a.text) || callOrIndex || a.namesThing() || a.namesIdentifier() {
		return false
	}
	weakSign := a.bare || a.sign == ":" && a.tight
	shellForm := a.tight && (a.flag || a.variable && a.sign == "=") // --password x, or PASSWORD=x
	switch {
	case !a.sure && a.bare && a.lowerName != "bearer":
		return false
	case !a.sure && a.inQuotes && shellForm && likePassword(a.text) && a.text != strings.ToLower(a.text) && !strings.Contains(a.text, "$"):
		return true
	case !a.sure, !a.quoted && weakSign:
		return opaque(a.text)
	case a.quoted, shellForm:
		return true
	}
	return opaque(a.text) || !a.mayBeCode()
}

// namesThing reports whether the value is the name of something, as in docker rm db-password ID, redis-cli del reset_token:ID
// and --secret NAME.
func (a *assignment) namesThing() bool {
	oftenAName := a.name == "--secret" || a.name == "?key"
	if oftenAName && len(a.text) < 20 {
		return true
	}
	if a.bare {
		introducesSecret := a.variable || strings.Contains(a.name, "_") || a.lowerName == "bearer" || a.quoted && a.lowerName == "password"
		return !introducesSecret && (len(a.text) < 20 || a.text == strings.ToLower(a.text))
	}
	likeDatabaseKey := a.sign == ":" && a.tight && !a.quoted && a.name[0] == a.lowerName[0]
	return likeDatabaseKey && a.name != "pass" && !isHeader(a.before, a.name)
}

// namesIdentifier reports whether the value is a name in code, as in const password = hash2, and apiKey: base64Key.
func (a *assignment) namesIdentifier() bool {
	if a.quoted || a.tight {
		return false
	}
	if slices.ContainsFunc([]string{"const ", "let ", "var "}, func(w string) bool { return strings.HasSuffix(a.before, w) }) {
		return true
	}
	return !a.password && (strings.HasSuffix(a.text, "Key") || strings.HasSuffix(a.text, "Token"))
}

// mayBeCode reports whether a value without quotes may be a program's variable or type.
func (a *assignment) mayBeCode() bool {
	text := a.text
	likeSetting := a.sign != ":=" && (a.sign == ":" || a.tight)
	endsLine := likeSetting && (a.rest == "" || among(a.rest[0], "\r\n\\&\"'<"))
	hasUnderscore := strings.Contains(text, "_")
	hasDigit := strings.ContainsAny(text, digits) && (endsLine || !hasUnderscore)
	if strings.Contains(text, ".") { // a member, unless it looks like a password with a dot
		likePassword := a.password && endsLine && hasDigit
		return !likePassword || hasUnderscore || strings.Contains(strings.ToLower(text), "pass")
	}
	if hasDigit || randomLetters(text) {
		return false
	}
	longWord := len(text) >= 8 && strings.Trim(text, letters+"-") == ""
	longPassword := len(text) >= 16 && strings.HasSuffix(a.name, "password")
	return !endsLine || !longWord && !longPassword
}

// isHeader reports whether a lower-case name before a colon is that of an HTTP header, and not part of a key in a database.
func isHeader(before, name string) bool {
	return strings.Contains(before, "-H ") || strings.HasPrefix(name, "x-") || strings.HasSuffix(name, "api-key") || name == "authorization"
}

// inCode returns the start of the quoted text that code gives to the name at i, which ends at from, or else 0. The forms
// are name: type = "x", name || "x", name ?? "x" and f("name", "x").
func inCode(s string, i, from int) (start int) {
	switch rest := s[from:min(len(s), from+40)]; {
	case strings.HasPrefix(rest, "||"), strings.HasPrefix(rest, "??"):
		start = from + 2
	case strings.HasPrefix(rest, ",") && strings.HasSuffix(strings.TrimRight(s[max(0, i-16):i], "\\\"' \t\r\n"), "(") && among(s[i-1], `"'`):
		start = from + 1
	case strings.HasPrefix(rest, ": "):
		n := skip(rest, 1, func(c byte) bool { return alnum(c) || among(c, " []|&?") })
		if !strings.HasPrefix(rest[n-1:], " = ") {
			return 0
		}
		start = from + n + 1
	default:
		return 0
	}
	start = skip(s, start, blank)
	if start == len(s) || !among(s[start], `\"'`) {
		return 0
	}
	return start
}

// delimiter returns that of the sed expression in which i is, as in s/A=.*/A=x/, or else a line break.
func delimiter(s string, i int) byte {
	for j := i - 1; j >= max(2, i-128) && s[j] != '\n'; j-- {
		if s[j-1] != 's' || !among(s[j], "/|#@") {
			continue
		}
		beginsScript := among(s[j-2], `;"'`+valueQuote)
		if beginsScript || s[j-2] == ' ' && follows(s, j, []string{"sed ", "perl "}) {
			return s[j]
		}
	}
	return '\n'
}
