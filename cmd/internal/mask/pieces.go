package mask

import (
	"path"
	"slices"
	"strings"
)

// pieceSize is the length from which a part of a secret is recognised.
const pieceSize = 6

// In these fields, the shell parser cuts and changes arguments: it cleans paths, and puts hosts in lower case. In the other
// fields of a command, it only removes quoting and replaces variables.
var alteredFields = strings.Fields(".commands.files .commands.sends_to .commands.flags .unresolved")

// pieces is a set of parts of secrets, in lower case.
type pieces map[string]bool

// addPieces adds what the shell parser has made of a command's secrets to the field found of its texts. Anything that
// the masked command or its folder still shows also stays in these texts.
func addPieces(all []text) {
	i := slices.IndexFunc(all, func(t text) bool { return t.field == ".command" })
	if i < 0 || len(all[i].found) == 0 {
		return
	}
	command := all[i]
	ofAll := pieces{}
	ofQuoted := pieces{}
	for _, at := range command.found {
		secret := command.value[at.start:at.end]
		secret = secret[len(prefixOf(secret)):]
		unescaped := strings.NewReplacer(`'\''`, "'", `\\`, `\`, `\`, "").Replace(secret)
		ofAll.set(true, secret, path.Clean(unescaped))
		if strings.ContainsAny(secret, `\$'"`) {
			ofQuoted.set(true, secret, unescaped)
		}
	}
	for _, t := range all {
		if t.field == ".command" || t.field == ".cwd" {
			ofAll.set(false, t.shown())
			ofQuoted.set(false, t.shown())
		}
	}
	for i := range all {
		t := &all[i]
		if slices.Contains(alteredFields, t.field) {
			t.found = append(t.found, ofAll.in(t.shown())...)
		} else if strings.HasPrefix(t.field, ".commands.") && t.field != ".commands.paths" {
			t.found = append(t.found, ofQuoted.in(t.value)...)
		}
	}
}

// shown returns the value with zero bytes in place of its secrets.
func (t *text) shown() string {
	b := []byte(t.value)
	for _, at := range t.found {
		clear(b[at.start:at.end])
	}
	return string(b)
}

// set adds or removes all pieces of the texts.
func (p pieces) set(present bool, texts ...string) {
	for _, s := range texts {
		s = foldCase(s)
		for i := 0; i+pieceSize <= len(s); i++ {
			if present {
				p[s[i:i+pieceSize]] = true
			} else {
				delete(p, s[i:i+pieceSize])
			}
		}
	}
}

// in returns the parts of a text that consist of pieces.
func (p pieces) in(s string) (found []span) {
	s = foldCase(s)
	for i := 0; i+pieceSize <= len(s); i++ {
		switch n := len(found); {
		case !p[s[i:i+pieceSize]]:
		case n > 0 && found[n-1].end >= i:
			found[n-1].end = i + pieceSize
		default:
			found = append(found, span{start: i, end: i + pieceSize})
		}
	}
	return found
}

// foldCase puts ASCII letters in lower case. Unlike strings.ToLower, it keeps every byte's position.
func foldCase(s string) string {
	b := []byte(s)
	for i, c := range b {
		if upper(c) {
			b[i] = c | 32
		}
	}
	return string(b)
}

// spelledFlags returns the flags that are only letters of a secret, by their index in all, with that secret. The parser
// splits -pWORD into such flags if it doesn't know the program.
func spelledFlags(all []text) map[int]string {
	flags := map[int]string{}
	var secrets [256]string // by their letters
	var shown [256]bool
	for i, t := range all {
		switch {
		case t.field == ".commands.program":
			clear(secrets[:])
			clear(shown[:])
		case t.field == ".commands.args" && strings.HasPrefix(t.value, "-"):
			for k, c := range []byte(t.shown()) {
				shown[c] = true
				if c == 0 && t.value[1] != '-' {
					secrets[t.value[k]] = t.value
				}
			}
		case t.field == ".commands.flags" && len(t.value) == 2 && secrets[t.value[1]] != "" && !shown[t.value[1]]:
			flags[i] = secrets[t.value[1]]
		}
	}
	return flags
}
