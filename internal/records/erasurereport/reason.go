package erasurereport

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/search/spelling"
)

// The chain never records whom an erasure searched for. But until it runs, its entries still have the name.

// maxPhrases limits the names that are taken from one reason.
const maxPhrases = 100

var (
	wordForm  = regexp.MustCompile(`\pL[\pL\pM]*(?:[-'’]\p{Lu}[\pL\pM]*)*`)
	emailForm = regexp.MustCompile(`[\pL\d._%+-]+@[\pL\d-]+(?:\.[\pL\d-]+)+`)
	// idForm matches an ID that no sentence has by chance, such as patient/71.
	idForm = regexp.MustCompile(`\pL.*[\d/:@]|[\d/:@].*\pL`)
	// nameField matches the fields with people's names, and not hostname or event_name.
	nameField = regexp.MustCompile(`(?i)^(first|middle|last|given|family|fore|sur|maiden|full|legal|display|` +
		`user|patient|customer|client|contact|employee|member|person|recipient)?[-_. ]?name$`)
)

// Reason is a text that the chain will keep, prepared for a comparison with entries that are to be erased.
type Reason struct {
	text string
	// capitals has the words that don't begin with a small letter.
	capitals string
	// phrases finds the text's email addresses and pairs of such words. It is nil if there are none.
	phrases *spelling.Person
}

// NewReason prepares a text.
func NewReason(text string) *Reason {
	r := &Reason{text: text}
	phrases := emailForm.FindAllString(text, maxPhrases)
	var previous string
	var end int
	for _, at := range wordForm.FindAllStringIndex(text, -1) {
		word := text[at[0]:at[1]]
		if beginsSmall(word) {
			continue
		}
		adjacent := previous != "" && strings.Trim(text[end:at[0]], " ,") == ""
		if adjacent && len(phrases) < maxPhrases {
			phrases = append(phrases, previous+" "+word, word+" "+previous, word+", "+previous, previous+", "+word)
		}
		r.capitals += word + "; "
		previous = word
		end = at[1]
	}
	if len(phrases) > 0 {
		r.phrases, _ = spelling.NewPerson(phrases) // each has a letter or a digit
	}
	return r
}

func beginsSmall(word string) bool { return strings.IndexFunc(word, unicode.IsLower) == 0 }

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
	return json.Unmarshal(envelope.Payload, &data) == nil && r.hasFieldOf(data)
}

// hasFieldOf reports whether the reason has a name from a field of some JSON, at any depth.
func (r *Reason) hasFieldOf(data any) bool {
	switch data := data.(type) {
	case []any:
		return slices.ContainsFunc(data, r.hasFieldOf)
	case map[string]any:
		for field, value := range data {
			name, isText := value.(string)
			if isText && nameField.MatchString(field) && r.hasName(name) || r.hasFieldOf(value) {
				return true
			}
		}
	}
	return false
}

// hasName reports whether the reason has an ID or a full name, or a capitalised word of a capitalised name.
func (r *Reason) hasName(name string) bool {
	words := wordForm.FindAllString(name, -1)
	if len(words) == 0 {
		return false
	}
	isID := idForm.MatchString(name)
	capitalised := !isID && !beginsSmall(words[0]) && !beginsSmall(words[len(words)-1])
	if capitalised && spelling.NewParts([]string{name}).In(r.capitals) {
		return true
	}
	whole, err := spelling.NewPerson([]string{name})
	return err == nil && (isID || len(words) > 1) && whole.In([]byte(r.text)) == spelling.Whole
}
