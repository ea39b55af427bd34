package erasurereport

import (
	"regexp"
	"strings"
)

// IDForm says what an ID's form shows about its origin.
type IDForm int

const (
	// Chosen is an ID without a digest.
	Chosen IDForm = iota
	// Ambiguous is a random UUID without hyphens, as the Python client writes it. One digest in 64 looks the same.
	Ambiguous
	// Derived is an ID with a digest, as imports, hooks and OTLP compute it from a record.
	Derived
)

var (
	digestForm = regexp.MustCompile(`[0-9a-f]{32,}|[0-9a-f]{16}/`) // the short one is that of a hook's whole delivery
	randomForm = regexp.MustCompile(`^.{12}4.{3}[89ab].{15}$`)
)

// FormOf judges the ID of an event.
func FormOf(source, id string) IDForm {
	digest := digestForm.FindString(id)
	switch {
	case digest == "":
		return Chosen
	case randomForm.MatchString(digest) && !strings.HasPrefix(source, "hook:"):
		return Ambiguous
	}
	return Derived
}
