package mask

import (
	"slices"
	"strings"
)

// span is the place of a secret in a text. name is what the text calls it, if anything.
type span struct {
	start, end int
	name       string
}

// prefixes begin well-known tokens. Each comes before those with which it begins.
var prefixes = strings.Fields(`exo_ ghp_ gho_ ghu_ ghs_ ghr_ github_pat_ glpat- glrt- gldt- glptt- sk_live_ sk_test_ rk_live_ rk_test_ whsec_
	sk-ant- sk-proj- sk-or- sk- sk_ gsk_ xai- pplx- hf_ r8_ AKIA ASIA AIza GOCSPX- ya29. xoxb- xoxp- xoxa- xoxr- xoxs- xapp- npm_ pypi-
	rubygems_ dckr_pat_ dop_v1_ shpat_ shpss_ sq0atp- sq0csp- sbp_ sb_secret_ lin_api_ ntn_ glsa_ sntrys_ nfp_ tskey- hvs. dp.pt. dp.st.
	SG. ATATT PMAK- AGE-SECRET-KEY-1 eyJ hooks.slack.com/services/ discord.com/api/webhooks/`)

// The ends of names, in lower case and without separators. Any literal is a secret under a sure name. Under a likely one,
// it must look like a secret.
var (
	sureNames = strings.Fields(`password passwd passphrase pwd secret token apikey secretkey accesskey privatekey authkey accountkey
		masterkey signingkey encryptionkey secretkeybase authorization`)
	likelyNames = strings.Fields("pass pw key auth credential credentials cookie bearer")
	// A password follows these flags only after these words.
	passwordFlags = map[string][]string{"-p": {"sshpass", "login", "mongo"}, "-a": {"redis-cli"}, "-u": {"curl"}, "--user": {"curl"}}
	notSecrets    = strings.Fields("true false null none undefined string number boolean required optional bearer basic uint8array uint32 uint64 bytes32")
)

// pairs is a set of pairs of letters, whatever their case. It rules out most words at once.
type pairs [32]uint32

func (p *pairs) add(s string)      { p[s[0]&31] |= 1 << (s[1] & 31) }
func (p *pairs) has(s string) bool { return p[s[0]&31]&(1<<(s[1]&31)) != 0 }

var starts, ends, nearEnds, inWord = func() (starts, ends, nearEnds pairs, inWord [256]bool) {
	for _, prefix := range prefixes {
		starts.add(prefix)
	}
	for _, name := range slices.Concat(sureNames, likelyNames, []string{"value", "by"}) {
		ends.add(name[len(name)-2:])
		nearEnds.add(("_" + name)[len(name)-2:])
	}
	for c := range inWord {
		inWord[c] = alnum(byte(c)) || c == '_' || c == '-'
	}
	return
}()

const letters, digits = "abcdefghijklmnopqrstuvwxyz", "0123456789"

func digit(c byte) bool { return '0' <= c && c <= '9' }
func alnum(c byte) bool { return digit(c) || 'a' <= c|32 && c|32 <= 'z' }

func among(c byte, set string) bool { return strings.IndexByte(set, c) >= 0 }

// maxLength limits a secret, and so how far find looks ahead.
const maxLength = 8 << 10

// skip returns the index of the first byte from i on that isn't ok.
func skip(s string, i int, ok func(byte) bool) int {
	for limit := min(len(s), i+maxLength); i < limit && ok(s[i]); i++ {
	}
	return i
}

// find returns the secrets that their shape or their surroundings give away. They may overlap.
func find(s string) (found []span) {
	// The ends of the last sure name, and of the last value and token that were read. Nothing is read twice.
	named, valued, shaped := -maxLength, 0, 0
	for i, end := 0, 0; end < len(s); {
		for i = end; i < len(s) && !inWord[s[i]]; i++ {
		}
		if i > 0 && i < len(s) && s[i-1] == '\\' && among(s[i], "nrt") {
			i++
		}
		for end = i; end < len(s) && inWord[s[end]]; end++ {
		}
		word := s[i:end]
		if len(word) < 2 {
			continue
		}
		var at span
		switch {
		case strings.HasPrefix(s[end:], "://"):
			at = inURL(s, end+3)
		case word == "-----BEGIN":
			found, end = privateKey(s, end, found)
		case i >= valued && ends.has(word[len(word)-2:]) && (len(word) == 2 || nearEnds.has(word[len(word)-3:])):
			name := word
			// As in "name: DB_PASSWORD, value: x", and SQL's IDENTIFIED BY 'x'.
			if strings.EqualFold(word, "value") && i-named < 32 || strings.EqualFold(s[max(0, i-11):end], "identified by") {
				name = "password"
			}
			if sure, likely := secretName(name); likely {
				if at, valued = assigned(s, i, end, name, sure); sure && at.end == 0 {
					named = end
				}
			}
		}
		if word[0] == '-' && at.end == 0 && end >= valued {
			at = afterFlag(s, i, end)
		}
		if at.end > 0 {
			found, valued = append(found, at), at.end
		}
		if word[0] == '-' { // a line of a patch, or ${TOKEN:-x}
			i++
		}
		if i >= shaped && i+16 < len(s) && starts.has(s[i:]) {
			n, ok := token(s[i:])
			if shaped = i + n; ok {
				found, end = append(found, span{start: i, end: shaped}), max(end, shaped)
			}
		}
	}
	return found
}

func prefixOf(s string) string {
	for _, prefix := range prefixes {
		if len(s) >= len(prefix)+16 && s[0] == prefix[0] && strings.HasPrefix(s, prefix) {
			return prefix
		}
	}
	return ""
}

// token returns the length of the word after a well-known prefix, with that prefix, and whether it is a token.
func token(s string) (n int, ok bool) {
	prefix := prefixOf(s)
	if prefix == "" {
		return 0, false
	}
	last, dotted := prefix[len(prefix)-1], prefix == "eyJ" || strings.HasSuffix(prefix, ".")
	end := skip(s, len(prefix), func(c byte) bool { return inWord[c] || c == '.' && dotted || c == '/' && last == '/' })
	body := strings.TrimRight(s[len(prefix):end], ".")
	ok = len(body) >= 16 && (opaque(body) || skip(body, 0, alnum) >= 16) && (prefix != "eyJ" || strings.Contains(body, "."))
	return len(prefix) + len(body), ok
}

// opaque reports whether a text can hardly be a word or a name that means something to a program or a person.
func opaque(s string) bool {
	if strings.Contains(s, " ") {
		return false
	}
	for run := range strings.FieldsFuncSeq(s, func(r rune) bool { return r < 128 && among(byte(r), "-_./:") }) {
		changes := 0
		for i := 1; i < len(run); i++ {
			if digit(run[i]) != digit(run[i-1]) {
				changes++
			}
		}
		mixed := run != strings.ToLower(run) && run != strings.ToUpper(run)
		if len(run) >= 8 && (changes > 2 || changes > 0 && mixed || strings.ContainsAny(run, "!#%^")) || len(run) >= 32 {
			return true
		}
	}
	return false
}

// secretName reports whether a name surely, or at least likely, is that of a secret.
func secretName(name string) (sure, likely bool) {
	lower := strings.ToLower(strings.TrimLeft(name, "-"))
	joined := strings.ReplaceAll(strings.ReplaceAll(lower, "_", ""), "-", "")
	has := func(end string) bool { return strings.HasSuffix(joined, end) }
	variable := name == strings.ToUpper(name)
	switch {
	case has("publickey"), has("bypass"), lower == "key" && !variable, strings.HasPrefix(lower, "no-"):
		return false, false
	case (lower == "token" || lower == "secret") && !variable: // often a parser's token, or the name of a stored secret
		return false, true
	}
	sure = slices.ContainsFunc(sureNames, has) || has("pass") && variable
	return sure, sure || slices.ContainsFunc(likelyNames, has)
}

// assigned returns the secret after the name s[i:end], if there is one, and how far it has read.
func assigned(s string, i, end int, name string, sure bool) (_ span, read int) {
	from := skip(s, end, func(c byte) bool { return among(c, `\"']`) })
	from = skip(s, from, func(c byte) bool { return c == ' ' || c == '\t' })
	to := skip(s, from, func(c byte) bool { return among(c, ":=>") })
	sign, flag, variable := s[from:to], s[i] == '-', name == strings.ToUpper(name)
	start := skip(s, to, func(c byte) bool { return c == ' ' || c == '\t' })
	tight := start == end+1
	switch {
	case sign == ":" && tight && i > 0 && s[i-1] == '{' && strings.HasPrefix(s[start:], "-"): // ${PASSWORD:-x}
		start, sign = start+1, "="
	case sign == ">" && i > 0 && s[i-1] == '<':
		sign = "="
	case sign == "" && !tight, sign == ">", sign == "::", sign == "=" && from == end && !tight: // PASSWORD= runs the next word
		return span{}, end
	}
	at, quoted := value(s, start)
	if scheme, _, ok := strings.Cut(s[at.start:min(len(s), at.start+7)], " "); ok && slices.Contains([]string{"bearer", "basic", "token"}, strings.ToLower(scheme)) {
		at, _ = value(s, at.start+len(scheme)+1)
		quoted = true
	}
	text, rest := s[at.start:at.end], s[at.end:]
	sure = sure || len(text) >= 12 && (sign != "" || flag) && strings.EqualFold(strings.TrimLeft(name, "-"), "token") ||
		len(text) >= 16 && sign != "" && name == "secret"
	switch at.name = name; {
	case strings.Contains(text, " "):
		// A passphrase has only words. Its own name among them makes it a label or a message.
		if lower := strings.ToLower(text); sign == "" && !flag || !strings.Contains(strings.ToLower(name), "pass") || len(text) > 64 ||
			strings.Contains(lower, "password") || strings.Trim(lower, letters+digits+" ") != "" || !sure || !literal(text) {
			return span{}, end
		}
	case !literal(text), strings.EqualFold(text, name), !quoted && rest != "" && among(rest[0], "(["):
		return span{}, at.end
	case !sure, !quoted && (sign == "" && !flag || sign == ":" && tight): // as in git push origin fix-token:release-2
		if !opaque(text) || sign == "" && !flag && !sure && !strings.EqualFold(name, "bearer") {
			return span{}, at.end
		}
	case quoted, tight && (flag || variable && sign == "="):
	default: // it may be a program's variable or type
		endsLine := sign != ":=" && (sign == ":" || tight) && (rest == "" || among(rest[0], "\r\n\\&\"'<"))
		plain := len(text) >= 8 && strings.Trim(text, letters+"-") == "" || len(text) >= 16 && strings.HasSuffix(name, "password")
		numbered := strings.ContainsAny(text, digits) && (endsLine || !strings.Contains(text, "_"))
		if !opaque(text) && (strings.Contains(text, ".") || !numbered && !(endsLine && plain)) {
			return span{}, at.end
		}
	}
	return at, at.end
}

// whole is a quotation mark that no text closes. It precedes a text that is a value by itself.
const whole = "\x00"

// value returns the word or quoted text at i.
func value(s string, i int) (at span, quoted bool) {
	start := skip(s, i, func(c byte) bool { return c == '\\' })
	if start == len(s) || !among(s[start], `"'`+whole) {
		return span{start: i, end: skip(s, i, func(c byte) bool { return c > ' ' && !among(c, "\"'`\\;&|<>()[]{},") })}, false
	}
	end := skip(s, start+1, func(c byte) bool { return c != s[start] && c != '\n' })
	return span{start: start + 1, end: start + 1 + len(strings.TrimRight(s[start+1:end], `\`))}, true
}

// literal reports whether a value could be a secret, and isn't a reference to one, a flag, a path or a command.
func literal(s string) bool {
	if len(s) < 4 || among(s[0], " $<{[*,;)") || slices.Contains(notSecrets, strings.ToLower(s)) ||
		slices.ContainsFunc([]string{"$(", "${", "`", "://", "<(", "\t"}, func(part string) bool { return strings.Contains(s, part) }) {
		return false
	}
	if among(s[0], "/.~-+%@") || strings.Contains(s, "/") { // unless it is base64
		random := opaque(s) || alnum(s[0]) && s != strings.ToLower(s) && strings.ContainsAny(s, digits)
		return len(s) >= 20 && random && !strings.Contains(s, ".") || !among(s[0], "/.~-+") && strings.ContainsAny(s, "!#^+")
	}
	extension := s[strings.LastIndexByte(s, '.')+1:]
	return extension == s || !strings.Contains(" pem key json txt env yaml yml token sh ", " "+extension+" ")
}

// afterFlag returns the password after a short flag, as in mysql -pWORD, sshpass -p WORD and curl -u USER:WORD.
func afterFlag(s string, i, end int) span {
	programs, start := passwordFlags[s[i:end]], end+1
	if s[i+1] == 'p' && (end > i+2 || end < len(s) && s[end] != ' ') {
		programs, start = []string{"mysql", "mariadb", "sshpass"}, i+2
	}
	if programs == nil || start >= len(s) {
		return span{}
	}
	line := strings.ReplaceAll(s[max(0, i-256):i], "\\\n", " ")
	line = line[strings.LastIndexAny(line, ";|&\n")+1:]
	if !slices.ContainsFunc(programs, func(program string) bool { return strings.Contains(line, program) }) {
		return span{}
	}
	at, _ := value(s, start)
	if programs[0] == "curl" {
		user, password, _ := strings.Cut(s[at.start:at.end], ":")
		at.start, at.end = min(at.end, at.start+len(user)+1), min(at.end, at.start+len(user)+1+len(password))
	}
	if text := s[at.start:at.end]; !literal(text) || strings.Contains(text, " ") || strings.Trim(text, digits+":") == "" { // a port
		return span{}
	}
	return at
}

// inURL returns the password or token before the host of a URL, whose authority begins at i.
func inURL(s string, i int) span {
	end := skip(s, i, func(c byte) bool { return c > ' ' && !among(c, "/?#\\\"'`;|<>()") })
	login := s[i : i+max(0, strings.LastIndexByte(s[i:end], '@'))]
	user, password, ok := strings.Cut(login, ":")
	switch {
	case ok && password != "" && !among(password[0], "${*") && !strings.Contains(password, "${") && password != "x-oauth-basic":
		return span{start: i + len(user) + 1, end: i + len(login)}
	case len(user) >= 20 && opaque(user) && literal(user):
		return span{start: i, end: i + len(user)}
	}
	return span{}
}

// privateKey adds the lines of a private key, whose header continues at i, and returns their end. Each line is a
// secret of its own, so that whatever is between them stays visible.
func privateKey(s string, i int, found []span) (_ []span, end int) {
	label, _, ok := strings.Cut(s[i:min(len(s), i+48)], "-----")
	if !ok || !strings.Contains(label, "PRIVATE KEY") {
		return found, i
	}
	base64 := func(c byte) bool { return alnum(c) || among(c, "+/=") }
	end = i + len(label)
	var last span // the last line may be short
	for i = end; i < min(len(s), end+128) && !strings.HasPrefix(s[i:], "-----END"); i++ {
		if !base64(s[i]) || s[i-1] == '\\' {
			continue
		}
		line := span{start: i, end: skip(s, i, base64)}
		if text := s[i:line.end]; len(text) >= 16 && opaque(text) {
			found, end, last = append(found, line), line.end, span{}
		} else if len(text) > 1 {
			last = line
		}
		i = line.end - 1
	}
	if last.end > 0 && last.start-end < 24 && strings.HasPrefix(s[i:], "-----END") {
		return append(found, last), last.end
	}
	return found, end
}
