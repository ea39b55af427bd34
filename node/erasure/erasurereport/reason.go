package erasurereport

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/erasure/spelling"
)

// The chain never records whom an erasure searched for. But until it runs, its entries still have the name.

// maxPhrases limits the names that are taken from one reason.
const maxPhrases = 100

var (
	wordForm  = regexp.MustCompile(`\pL[\pL\pM]*(?:[-'’]\p{Lu}[\pL\pM]*)*`)
	emailForm = regexp.MustCompile(`[\pL\d._%+-]+@[\pL\d-]+(?:\.[\pL\d-]+)+`)
	// idForm matches an ID that no sentence has by chance, such as patient/71.
	idForm = regexp.MustCompile(`\pL.*[\d/:@]|[\d/:@].*\pL`)
	// ticketForm matches the kind of ID that a reason should have.
	ticketForm = regexp.MustCompile(`(?i)^(ticket|case|request|gdpr|dsr|dsar|sar)\W*\d`)
	// fullNameForm matches a whole text such as "Anna van der Berg" or "Berg, Anna".
	fullNameForm = regexp.MustCompile(`^\p{Lu}[\pL\pM'’.-]*,?(?: [\pL\pM'’.-]+){0,2} \p{Lu}[\pL\pM'’-]*$`)
	// nameField matches the fields with people's names, and not hostname or event_name.
	nameField = regexp.MustCompile(`(?i)^(first|middle|last|given|family|fore|sur|maiden|full|legal|display|` +
		`user|patient|customer|client|contact|employee|member|person|recipient)?[-_. ]?name$`)
	// surnameField matches those that have a surname, however it is written.
	surnameField = regexp.MustCompile(`(?i)^(last|family|sur|maiden|full|legal|patient|person|employee)[-_. ]?name$`)
)

// ordinaryWords are those of everyday reasons. Entries have them too, as in "name": "Support Ticket".
var ordinaryWords = strings.Fields(`access account approval approve approved art article as asked by card case ccpa check checked
	client closed complete completed compliance confirmed consent customer data delete deleted deletion department desk done dpo dsar dsr
	email erase erased erasure for forgotten form from gdpr granted help id identity is legal letter no not of office officer ok on passport
	patient per personal please policy privacy protection received rejected request requested retention review reviewed right rights sar
	see service subject support team test the ticket to user valid verification verified via with withdrawn yes`)

func isOrdinary(word string) bool { return slices.Contains(ordinaryWords, strings.ToLower(word)) }

// Reason is a text that the chain will keep, prepared for a comparison with entries that are to be erased.
type Reason struct {
	text string
	// unusual is the text without its ordinary words. capitals has those of its words that don't begin with a small letter.
	unusual, capitals string
	// phrases finds the text's email addresses and pairs of capitalised words. It is nil if there are none.
	phrases *spelling.Person
}

// NewReason prepares a text.
func NewReason(text string) *Reason {
	r := &Reason{text: text}
	r.unusual = wordForm.ReplaceAllStringFunc(text, func(word string) string {
		if isOrdinary(word) {
			return " "
		}
		return word
	})
	phrases := emailForm.FindAllString(text, maxPhrases)
	var previous string
	var end int
	for _, at := range wordForm.FindAllStringIndex(text, -1) {
		word := text[at[0]:at[1]]
		if beginsSmall(word) {
			continue
		}
		adjacent := previous != "" && strings.Trim(text[end:at[0]], " ,") == ""
		ordinary := isOrdinary(previous) && isOrdinary(word)
		if adjacent && !ordinary && len(phrases) < maxPhrases {
			phrases = append(phrases, previous+" "+word, word+" "+previous, word+", "+previous, previous+", "+word)
		}
		if !isOrdinary(word) {
			r.capitals += word + "; "
		}
		previous = word
		end = at[1]
	}
	if len(phrases) > 0 {
		r.phrases, _ = spelling.NewPerson(phrases) // each has a letter or a digit
	}
	return r
}

func beginsSmall(word string) bool { return strings.IndexFunc(word, unicode.IsLower) == 0 }

// HasSearched reports whether the reason has a part of a name in a selection. Unlike NameWarning, it ignores ordinary words.
func (r *Reason) HasSearched(selection map[string]string) bool {
	return spelling.NewParts(SearchedNames(selection)).In(r.unusual)
}

// Repeats reports whether the reason has a name that erasing an entry would delete.
func (r *Reason) Repeats(e *chain.Entry) bool {
	if e.Header.ErasableNames && slices.ContainsFunc([]string{e.Header.Subject, e.Header.Actor()}, r.hasName) {
		return true
	}
	envelope := e.Envelope
	if e.Beside != nil { // a request's own payload stays
		envelope = e.Beside
	}
	if envelope == nil {
		return false
	}
	if r.phrases != nil && r.phrases.In(envelope.Payload) == spelling.Whole {
		return true
	}
	var data any
	return json.Unmarshal(envelope.Payload, &data) == nil && r.hasValue("", data)
}

// hasValue reports whether the reason has a name from a field of some JSON, at any depth.
func (r *Reason) hasValue(field string, value any) bool {
	switch value := value.(type) {
	case string:
		if surnameField.MatchString(field) && r.hasSurname(value) {
			return true
		}
		return nameField.MatchString(field) && r.hasName(value) || r.hasFullName(value)
	case []any:
		return slices.ContainsFunc(value, func(element any) bool { return r.hasValue(field, element) })
	case map[string]any:
		for inner, member := range value {
			if r.hasValue(inner, member) {
				return true
			}
		}
	}
	return false
}

// hasName reports whether the reason has an ID or a full name, or a capitalised word of a capitalised name.
func (r *Reason) hasName(name string) bool {
	words := wordForm.FindAllString(name, -1)
	isID := idForm.MatchString(name)
	if len(words) == 0 || ticketForm.MatchString(name) || !isID && allOrdinary(words) {
		return false
	}
	capitalised := !isID && !beginsSmall(words[0]) && !beginsSmall(words[len(words)-1])
	if capitalised && hasPart(r.capitals, name) {
		return true
	}
	whole, err := spelling.NewPerson([]string{name})
	return err == nil && (isID || len(words) > 1) && whole.In([]byte(r.text)) == spelling.Whole
}

// hasSurname reports whether the reason has a long word of a name, in any case. A short one may be a verb, such as "will".
func (r *Reason) hasSurname(name string) bool {
	return slices.ContainsFunc(wordForm.FindAllString(name, -1), func(word string) bool {
		return utf8.RuneCountInString(word) > 4 && hasPart(r.unusual, word)
	})
}

// hasFullName reports whether a text looks like a full name, and the reason has its first and last word, in any case and order.
func (r *Reason) hasFullName(text string) bool {
	if !fullNameForm.MatchString(text) {
		return false
	}
	words := wordForm.FindAllString(text, -1)
	return !allOrdinary(words) && hasPart(r.text, words[0]) && hasPart(r.text, words[len(words)-1])
}

func allOrdinary(words []string) bool {
	return !slices.ContainsFunc(words, func(word string) bool { return !isOrdinary(word) })
}

func hasPart(text, name string) bool { return spelling.NewParts([]string{name}).In(text) }
