package erasurereport

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates/about"
	"github.com/exonode/exonode/node/erasure/spelling"
)

// LongSubject returns a CloudEvent's subject that didn't fit its field, or "".
func LongSubject(h *chain.Header) string {
	for _, x := range h.Extensions {
		if text, ok := x.Value.(string); ok && x.Name == "subject" {
			return text
		}
	}
	return ""
}

// Subject returns whom or what an entry is about. For a permit or a call, that is the subject of its operation.
func Subject(h *chain.Header) string {
	subject := h.OperationSubject()
	if h.Kind == catalog.KindGovernanceCall {
		_, subject = about.Called(h.Subject)
	}
	return cmp.Or(LongSubject(h), subject)
}

// AboutOther reports whether an entry has a subject, and that isn't the person.
func AboutOther(person *spelling.Person, h *chain.Header) bool {
	subject := Subject(h)
	return subject != "" && person.In([]byte(subject)) != spelling.Whole
}

// ActedBy reports whether the person is an entry's actor. Another subject is then unlikely to be the person's own ID: the
// subjects of a nurse's entries are her patients.
func ActedBy(person *spelling.Person, h *chain.Header) bool {
	return person.In([]byte(h.Actor())) == spelling.Whole
}

var quoted = regexp.MustCompile(`"([^"]*)"|'([^']*)'`)

// QuotedTexts returns the texts in a condition.
func QuotedTexts(where string) (found []string) {
	for _, m := range quoted.FindAllStringSubmatch(where, -1) {
		found = append(found, m[1]+m[2])
	}
	return found
}

// SearchedNames returns the values of a selection that may name a person.
func SearchedNames(selection map[string]string) []string {
	names := strings.Split(selection["person"], "\n")
	names = append(names, selection["subject"], selection["actor"], selection["text"])
	names = append(names, QuotedTexts(selection["where"])...)
	return slices.DeleteFunc(names, func(name string) bool { return name == "" })
}

// NameWarning returns a warning if a hold's ID or a reason has a part of a searched name, and otherwise "".
func NameWarning(selection map[string]string, id, reason string) string {
	parts := spelling.NewParts(SearchedNames(selection))
	var fields []string
	if parts.In(id) {
		fields = append(fields, "the hold's name")
	}
	if parts.In(reason) {
		fields = append(fields, "the reason")
	}
	if len(fields) == 0 {
		return ""
	}
	return "a part of the searched name is in " + strings.Join(fields, " and ") + ", which the chain keeps for ever; use a ticket's number instead"
}

// InHeader names the fields of an entry that stay, and that have a part of a name. It leaves out the actor and the subject.
// decisions are other entries whose verdicts have read the payload.
func InHeader(parts spelling.Parts, h *chain.Header, decisions []*chain.Header) (fields []string) {
	check := func(field, text string) {
		if text != "" && !slices.Contains(fields, field) && parts.In(text) {
			fields = append(fields, field)
		}
	}
	check("ID", h.ID)
	check("source", h.Source)
	check("workspace", h.Workspace)
	check("kind", h.Kind)
	check("sender's account", h.Principal)
	check("signing key", h.ClientKeyID)
	check("content type", h.Envelope.ContentType)
	check("data schema", h.Envelope.DataSchema)
	for _, x := range h.Permanent().Extensions {
		if x.Name != chain.ActorExtension {
			check("extensions", x.Name+" "+fmt.Sprint(x.Value))
		}
	}
	for _, h := range append([]*chain.Header{h}, decisions...) {
		if h.Verdict == nil {
			continue
		}
		for _, c := range h.Verdict.Counts {
			_, value, _ := c.Fact()
			check("recorded facts", value)
		}
	}
	return fields
}

// FieldList joins the results of InHeader, as in "ID, kind or source".
func FieldList(fields map[string]bool) string {
	names := slices.Sorted(maps.Keys(fields))
	if len(names) < 2 {
		return strings.Join(names, "")
	}
	last := len(names) - 1
	return strings.Join(names[:last], ", ") + " or " + names[last]
}
