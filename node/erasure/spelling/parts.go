package spelling

import (
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// commonWords are parts of names that identify no one.
var commonWords = strings.Fields("al and bin da de del den der di dr du el for in jr la le mr mrs ms of sr the to user van von")

// wordStart matches where a word begins without a separator, as in caseLee or lee2024.
var wordStart = regexp.MustCompile(`(\p{Ll})(\p{Lu})|(\pL)(\d)|(\d)(\pL)`)

var (
	// serialForm matches an ID such as user-4217, whose letters are everybody's.
	serialForm = regexp.MustCompile(`[-_.]\d`)
	yearForm   = regexp.MustCompile(`^(19|20)\d\d$`)
	longWord   = regexp.MustCompile(`^\pL{5,}$`)
)

// Parts finds any part of some names or IDs, such as a surname. It errs towards finding one, so use it only for warnings.
type Parts struct{ forms []string }

// NewParts prepares the search for the parts of some values.
func NewParts(values []string) Parts {
	var p Parts
	for _, value := range values {
		for _, part := range partsOf(strings.TrimSpace(value)) {
			form := spaced(part)
			if first, _ := utf8.DecodeRuneInString(part); unspacedScript(first) >= 0 || isLongWord(part) {
				form = strings.TrimSpace(form)
			}
			if strings.TrimSpace(form) != "" {
				p.forms = append(p.forms, form)
			}
		}
	}
	return p
}

// partsOf returns a value, and those of its parts that may identify a person.
func partsOf(value string) []string {
	parts := []string{value}
	own := value[1+strings.LastIndexAny(value, `/\:|#=`):] // "patient" in patient/71 is everybody's
	own, _, _ = strings.Cut(own, "@")
	own, _, _ = strings.Cut(own, "+")
	if uuidForm.MatchString(own) {
		return append(parts, own)
	}
	all := words(own)
	parts = append(parts, strings.Join(all, ""))
	isSerial := serialForm.MatchString(own) && !strings.ContainsAny(value, "@ ")
	if !isSerial && !randomWord.MatchString(own) {
		all = append(all, words(splitWords(own))...)
	}
	if strings.Contains(value, "@") && isLongWord(own) { // as is jsmith
		_, initial := utf8.DecodeRuneInString(own)
		all = append(all, own[initial:])
	}
	for _, word := range all {
		if !isSerial || strings.ContainsFunc(word, unicode.IsDigit) {
			parts = append(parts, word)
		}
		if letters := []rune(word); len(letters) > 2 && unspacedScript(letters[0]) >= 0 {
			parts = append(parts, string(letters[:2]), string(letters[len(letters)-2:]))
		}
	}
	return slices.DeleteFunc(parts, identifiesNoOne)
}

// isLongWord reports whether a part is so long that it also counts within another word, as in Müllers or OBrien.
func isLongWord(part string) bool { return longWord.MatchString(part) }

// splitWords puts a space at each wordStart.
func splitWords(text string) string { return wordStart.ReplaceAllString(text, "$1$3$5 $2$4$6") }

func identifiesNoOne(part string) bool {
	shortest := 2
	if strings.ContainsFunc(part, unicode.IsDigit) {
		shortest = 4
	}
	return utf8.RuneCountInString(part) < shortest || yearForm.MatchString(part) || slices.Contains(commonWords, strings.ToLower(part))
}

// spaced returns the loose words of a text, each between spaces.
func spaced(text string) string { return " " + strings.Join(words(looseText(text)), " ") + " " }

// randomWord matches digests and generated IDs, which contain short words by chance.
var randomWord = regexp.MustCompile(`[[:xdigit:]-]{16,}|[0-9A-Z]{26}`)

// In reports whether a text has one of the parts.
func (p Parts) In(text string) bool {
	for _, reading := range readings([]byte(text)) {
		whole := spaced(string(reading))
		if !slices.ContainsFunc(p.forms, func(form string) bool { return strings.Contains(whole, strings.TrimSpace(form)) }) {
			continue
		}
		meant := randomWord.ReplaceAllString(string(reading), " ")
		both := whole + spaced(splitWords(meant))
		if slices.ContainsFunc(p.forms, func(form string) bool { return strings.Contains(both, form) }) {
			return true
		}
	}
	return false
}
