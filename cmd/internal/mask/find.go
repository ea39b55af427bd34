package mask

import (
	"cmp"
	"slices"
	"strings"
)

// span is the place of a secret in a text. name is what the text calls it, if anything.
type span struct {
	start, end int
	name       string
}

// The ends of names, in lower case and without separators. Any literal is a secret under a sure name. Under a likely one,
// it must look like a secret.
var (
	sureNames = strings.Fields(`password passwd passphrase pwd secret token apikey secretkey accesskey privatekey authkey accountkey
		masterkey signingkey encryptionkey secretkeybase authorization`)
	likelyNames = strings.Fields("pass pw key auth credential credentials cookie bearer")
	// After a name, a stage changes nothing, and a label says that the value is about a secret.
	stages = strings.Fields("prod production dev development staging stage test live local old new value v")
	labels = strings.Fields("id name arn path file")
	// A password follows these flags only after these words.
	passwordFlags = map[string][]string{"-p": {"sshpass", "login", "mongo"}, "-a": {"redis-cli"}, "--user": {"curl"},
		"-P": {"sqlcmd"}, "--body": {"gh secret"}, "-b": {"gh secret"}}
	// These programs prompt for --password, so the next word is something else.
	prompters  = strings.Fields("psql pg_ createdb dropdb createuser dropuser vacuumdb reindexdb clusterdb mysql mariadb")
	notSecrets = strings.Fields("true false null none undefined string number boolean required optional bearer basic uint8array uint32 uint64 bytes32")
)

// pairs is a set of pairs of letters, whatever their case. It rules out most words at once.
type pairs [32]uint32

func (p *pairs) add(s string)      { p[s[0]&31] |= 1 << (s[1] & 31) }
func (p *pairs) has(s string) bool { return p[s[0]&31]&(1<<(s[1]&31)) != 0 }

// starts has the first two letters of each prefix. ends has the last two of each secret's name, and nearEnds the two before its
// last. inWord has the bytes of which words consist.
var starts, ends, nearEnds, inWord = func() (starts, ends, nearEnds pairs, inWord [256]bool) {
	for _, prefix := range prefixes {
		starts.add(prefix)
	}
	for _, name := range slices.Concat(sureNames, likelyNames, []string{"pat"}) {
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

func blank(c byte) bool { return c == ' ' || c == '\t' }

// skip returns the index of the first byte from i on that isn't ok.
func skip(s string, i int, ok func(byte) bool) int {
	limit := min(len(s), i+maxLength)
	for i < limit && ok(s[i]) {
		i++
	}
	return i
}

// find returns the secrets that their shape or their surroundings give away. They may overlap. env says that s is
// written to an env file, where a value may have any punctuation.
func find(s string, env bool) (found []span) {
	// Nothing is read twice.
	nameEnd := -maxLength // of the last sure name that had no value
	valueEnd := 0         // of the last value that was read
	tokenEnd := 0         // of the last word with a well-known prefix
	for end := 0; end < len(s); {
		i := end
		for i < len(s) && !inWord[s[i]] {
			i++
		}
		if i > 0 && i < len(s) && s[i-1] == '\\' && among(s[i], "nrt") {
			i++
		}
		end = i
		for end < len(s) && inWord[s[end]] {
			end++
		}
		word := s[i:end]
		if word == "" || len(word) == 1 && !strings.HasPrefix(s[i:], "1//0") {
			continue
		}
		identifiedBy := len(word) == 2 && strings.EqualFold(word, "by") && followsIdentified(s, i)
		var at, whole span // if the whole can't be masked, its first part still can
		switch {
		case strings.HasPrefix(s[end:], "://"):
			at = inURL(s, end+3)
			whole = rawPassword(s, end+3)
		case word == "-----BEGIN":
			found, end = privateKey(s, end, found)
		case i >= valueEnd, identifiedBy: // BY isn't the value of caching_sha2_password
			name := word
			switch {
			case i-nameEnd < 32 && strings.EqualFold(word, "value"): // as in "name: DB_PASSWORD, value: x"
				name = "password"
			case identifiedBy:
				name = "password"
			case word == "key" && i > 0 && among(s[i-1], "?&"):
				name = "?key"
			}
			sure, likely := suffixedName(name)
			if likely && launches(name) {
				sure, likely = false, false
			}
			if likely {
				at, whole, valueEnd = assigned(s, i, end, name, sure)
			}
			if likely && env {
				at = cmp.Or(inEnv(s, i, end, sure), at)
			}
			if sure && at.end == 0 {
				nameEnd = end
			}
		}
		if word[0] == '-' && at.end == 0 && end >= valueEnd {
			at = afterFlag(s, i, end)
		}
		if at.end > 0 {
			found = append(found, at)
			valueEnd = at.end
		}
		if whole.end > at.end {
			found = append(found, whole)
		}
		if word[0] == '-' { // a line of a patch, or ${TOKEN:-x}
			i++
		}
		if i >= tokenEnd && i+16 < len(s) && starts.has(s[i:]) {
			var ok bool
			tokenEnd, ok = token(s, i)
			if ok {
				found = append(found, span{start: i, end: tokenEnd})
				end = max(end, tokenEnd)
			}
		}
	}
	return found
}

// followsIdentified reports whether SQL's IDENTIFIED, or IDENTIFIED WITH and a plugin, precedes i.
func followsIdentified(s string, i int) bool {
	words := strings.Fields(strings.ToLower(s[max(0, i-64):i]))
	n := len(words)
	if n >= 3 && words[n-2] == "with" {
		n -= 2
	}
	return n > 0 && strings.HasSuffix(words[n-1], "identified")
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
		random := changes > 2 || changes > 0 && mixed || strings.ContainsAny(run, "!#%^")
		if len(run) >= 32 || len(run) >= 8 && random {
			return true
		}
	}
	return len(s) >= 16 && s != strings.ToLower(s) && scrambled(s)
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
	return sure, sure || slices.ContainsFunc(likelyNames, has) || strings.HasSuffix(lower, "_pat")
}

// suffixedName is secretName for a name with up to two more parts, such as API_KEY_PROD_2.
func suffixedName(name string) (sure, likely bool) {
	n := len(name)
	for range 3 {
		if n < 2 {
			break
		}
		mayEndName := ends.has(name[n-2:]) && (n == 2 || nearEnds.has(name[n-3:]))
		if mayEndName {
			sure, likely := secretName(name[:n])
			suffix := strings.ToLower(strings.Trim(name[n:], "_"+digits))
			if likely && (suffix == "" || slices.Contains(stages, suffix)) {
				return sure, true
			}
			if sure && name == strings.ToUpper(name) {
				lastPart := suffix[strings.LastIndexByte(suffix, '_')+1:]
				return false, !slices.Contains(labels, lastPart)
			}
		}
		n = strings.LastIndexByte(name[:n], '_')
	}
	return false, false
}

// inEnv returns the secret of the variable s[i:end] in an env file. Such files get sourced, so $(…) and pipes stay.
func inEnv(s string, i, end int, sure bool) span {
	name := s[i:end]
	beginsLine := i == 0 || among(s[i-1], "\n +\"n"+valueQuote)
	if !strings.HasPrefix(s[end:], "=") || name != strings.ToUpper(name) || !beginsLine {
		return span{}
	}
	s = s[:min(len(s), end+256)] // what isn't a secret is read again
	at, quoted := value(s, skip(s, end+1, blank))
	if !quoted {
		at.end = skip(s, at.start, func(c byte) bool { return c > ' ' && !among(c, ";|<>") })
	}
	text := s[at.start:at.end]
	if !literal(strings.TrimLeft(strings.ReplaceAll(text, "/", ""), "@-%*+")) {
		return span{}
	}
	isLocation := text[0] == '/' || strings.Contains(text, "://")
	isComment := blank(s[end+1]) && text[0] == '#'
	tooLong := at.end == end+256
	if isLocation || isComment || tooLong || harmless(name, text) {
		return span{}
	}
	if !sure && !opaque(text) {
		return span{}
	}
	return at
}

// harmless reports whether a value only repeats its name, or is a number of tokens.
func harmless(name, text string) bool {
	if strings.EqualFold(text, name) {
		return true
	}
	return len(text) < 8 && strings.Trim(text, digits) == "" && strings.Contains(strings.ToLower(name), "token")
}

// commandBefore returns the part of a command that precedes i.
func commandBefore(s string, i int) string {
	line := strings.ReplaceAll(s[max(0, i-256):i], "\\\n", " ")
	return line[strings.LastIndexAny(line, ";|&\n")+1:]
}

// follows reports whether one of the programs precedes i in its command.
func follows(s string, i int, programs []string) bool {
	line := commandBefore(s, i)
	return slices.ContainsFunc(programs, func(program string) bool { return strings.Contains(line, program) })
}

// prompts reports whether the flag at i belongs to a program whose --password takes no separate value. In az mysql and
// -u mysqlbot, the word is no program.
func prompts(s string, i int) bool {
	words := strings.Fields(commandBefore(s, i))
	for n, word := range words {
		word = word[strings.LastIndexAny(word, `/"'(`+valueQuote)+1:]
		if word == "az" || word == "gcloud" || word == "aws" {
			return false
		}
		flagValue := n > 0 && words[n-1][0] == '-'
		if !flagValue && slices.ContainsFunc(prompters, func(p string) bool { return strings.HasPrefix(word, p) }) {
			return true
		}
	}
	return false
}

// valueQuote is a quotation mark that no text closes. It precedes a text that is a value by itself.
const valueQuote = "\x00"

// value returns the word or quoted text at i.
func value(s string, i int) (at span, quoted bool) {
	start := skip(s, i, func(c byte) bool { return c == '\\' })
	if start == len(s) || !among(s[start], `"'`+valueQuote) {
		end := skip(s, i, func(c byte) bool { return c > ' ' && !among(c, "\"'`\\;&|<>()[]{},") })
		return span{start: i, end: end}, false
	}
	end := closingQuote(s, start, start > i)
	return span{start: start + 1, end: start + 1 + len(strings.TrimRight(s[start+1:end], `\`))}, true
}

// literal reports whether a value could be a secret, and isn't a reference to one, a flag, a path or a command.
func literal(s string) bool {
	if len(s) >= 16 && scrambled(s) && mayBeGenerated(s) && s != strings.ToLower(s) {
		return true
	}
	if len(s) < 4 || among(s[0], " $<{[*,;)") || slices.Contains(notSecrets, strings.ToLower(s)) {
		return false
	}
	if slices.ContainsFunc([]string{"$(", "${", "`", "://", "<(", "\t"}, func(part string) bool { return strings.Contains(s, part) }) {
		return false
	}
	if among(s[0], "/.~-+%@") || strings.Contains(s, "/") { // it looks like a path or a flag
		random := opaque(s) || alnum(s[0]) && s != strings.ToLower(s) && strings.ContainsAny(s, digits)
		isBase64 := len(s) >= 20 && random && !strings.Contains(s, ".")
		likePassword := !among(s[0], "/.~-+") && strings.ContainsAny(s, "!#^+")
		return isBase64 || likePassword
	}
	return !hasExtension(s)
}

// quotedLiteral is literal for a value in quotes, which may have any punctuation.
func quotedLiteral(s string) bool {
	if literal(s) {
		return true
	}
	likePath := strings.HasPrefix(s, "/") || s == strings.ToLower(s) && (strings.Contains(s, ".") || strings.Count(s, "/") > 1)
	likeWordAndNumber := len(s) >= 8 && strings.ContainsAny(s, digits) && !likePath
	return (scrambled(s) || likePassword(s) || likeWordAndNumber) && mayBeGenerated(s) && !isPlaceholder(s)
}

// afterFlag returns the password after a short flag, as in mysql -pWORD, sshpass -p WORD and curl -u USER:WORD.
func afterFlag(s string, i, end int) span {
	programs := passwordFlags[s[i:end]]
	start := end + 1
	attached := end > i+2 || end < len(s) && s[end] != ' '
	if s[i+1] == 'p' && attached {
		programs = []string{"mysql", "mariadb", "sshpass"}
		start = i + 2
	} else if rest := strings.TrimLeft(s[i+1:end], "sSfLkiIvg"); strings.HasPrefix(rest, "u") { // as in -u, -sSu and -uUSER
		programs = []string{"curl"}
		start = skip(s, end-len(rest)+1, blank)
	}
	if programs == nil || start >= len(s) || !follows(s, i, programs) {
		return span{}
	}
	at, quoted := value(s, start)
	if programs[0] == "curl" {
		user, password, _ := strings.Cut(s[at.start:at.end], ":")
		passwordStart := at.start + len(user) + 1
		at.start = min(at.end, passwordStart)
		at.end = min(at.end, passwordStart+len(password))
		if !quoted && password == "" && s[at.end-1] == ':' { // as in ann:'x'
			at, quoted = value(s, at.end)
		}
	}
	text := s[at.start:at.end]
	isPort := strings.Trim(text, digits+":") == ""
	isLiteral := literal(text) || quoted && quotedLiteral(text)
	if !isLiteral || strings.Contains(text, " ") || isPort {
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
			found = append(found, line)
			end = line.end
			last = span{}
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
