package policyfile

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// Difference is a value that differs between two policies.
type Difference struct {
	// Path is the field, such as "elevate.risk" or "overrides[gate=tool.execute].norm".
	Path string `json:"path"`
	// From and To are its values as in a document, or "" if there is none.
	From string `json:"from,omitempty"`
	To   string `json:"to,omitempty"`
	// FromWords and ToWords are the same values for people, such as "3 months" for "92d". Only retention periods
	// have them, and the removal of erasable_names.
	FromWords string `json:"from_words,omitempty"`
	ToWords   string `json:"to_words,omitempty"`
	// section sorts differences in the order of a document.
	section int
}

// Compare returns the differences between two policies in the order of a document. Within a
// list, changed and removed values come before new ones.
func Compare(from, to *gates.Policy) []Difference {
	was := valuesOf(from)
	is := valuesOf(to)
	var differences []Difference
	for _, v := range was.list {
		if now := is.byPath[v.Path]; now != v.To {
			differences = append(differences, Difference{Path: v.Path, From: v.To, To: now, section: v.section})
		}
	}
	for _, v := range is.list {
		if _, there := was.byPath[v.Path]; !there {
			differences = append(differences, v)
		}
	}
	for i := range differences {
		d := &differences[i]
		d.FromWords = was.words[d.Path]
		d.ToWords = is.words[d.Path]
		if d.Path == "erasable_names" && !to.ErasableNames {
			d.ToWords = "false: the actors and subjects of new events can never be erased"
		}
	}
	slices.SortStableFunc(differences, func(a, b Difference) int { return cmp.Compare(a.section, b.section) })
	return differences
}

// values lists a policy's values with their paths.
type values struct {
	list   []Difference
	byPath map[string]string
	// words has the values that are written differently for people, by path.
	words map[string]string
	// section is the number of the current section.
	section int
}

func (v *values) add(path, value string) {
	if value == "" {
		return
	}
	v.list = append(v.list, Difference{Path: path, To: value, section: v.section})
	v.byPath[path] = value
}

func (v *values) effect(path string, e *chain.Effect) {
	for i, name := range gates.Dimensions() {
		v.add(path+"."+name, gates.FormatDecimal(e[i]))
	}
}

func valuesOf(p *gates.Policy) *values {
	v := &values{byPath: map[string]string{}, words: map[string]string{}}
	v.add("environment", string(p.Environment))
	v.protection(p)
	v.add("unknown_kinds", string(p.UnknownKinds))
	v.add("separation", string(cmp.Or(p.Separation, gates.NoSeparation)))
	v.effect("elevate", &p.Elevate)
	v.add("norm", gates.FormatDecimal(p.Norm))
	v.section++
	v.effect("reject", &p.Reject)
	v.section++
	for i := range p.Overrides {
		v.override(&p.Overrides[i])
	}
	v.section++
	for i := range p.Rules {
		r := &p.Rules[i]
		path := "rules[" + r.ID + "]"
		v.add(path+".branch", string(r.Branch))
		v.add(path+".severity", string(r.Severity))
		v.add(path+".when", r.When)
		if r.Shadow {
			v.add(path+".shadow", "true")
		}
	}
	v.section++
	if p.KindsWait {
		v.add("approvals.kinds_wait", "true")
	}
	for i := range p.Approvals {
		v.approval(&p.Approvals[i])
	}
	v.section++
	v.add("read_logging", strings.Join(p.ReadLogging, ", "))
	v.signIns(p.SignIn)
	v.retain(p.Retain)
	if p.ErasableNames {
		v.add("erasable_names", "true")
	}
	return v
}

func (v *values) override(o *gates.Override) {
	path := overridePath(o)
	if o.Elevate != nil {
		v.effect(path+".elevate", o.Elevate)
	}
	if o.Norm != nil {
		v.add(path+".norm", gates.FormatDecimal(*o.Norm))
	}
	if o.Reject != nil {
		v.effect(path+".reject", o.Reject)
	}
	if o.Signed {
		v.add(path+".signed", "true")
	}
	if o.AtLeast != 0 {
		v.add(path+".at_least", o.AtLeast.String())
	}
}

func (v *values) approval(a *gates.Approval) {
	path := approvalPath(a)
	v.add(path+".count", strconv.Itoa(a.Count))
	v.add(path+".roles", joined(a.Roles))
	v.add(path+".branches", joined(a.Branches))
	v.add(path+".ttl", FormatDuration(a.TTL))
	v.add(path+".wait", FormatDuration(a.Wait))
}

// overridePath and approvalPath name an item by its selector, as in Difference.Path.
func overridePath(o *gates.Override) string { return "overrides[" + selected(o) + "]" }
func approvalPath(a *gates.Approval) string {
	return "approvals[" + selected(new(selectorOf(*a))) + "]"
}

// selected returns a selector as text. "default" selects everything that no other item does.
func selected(o *gates.Override) string {
	switch {
	case o.Gate != "":
		return "gate=" + o.Gate
	case o.Workspace != "":
		return "workspace=" + o.Workspace + " kind=" + o.Kind
	case o.Kind != "":
		return "kind=" + o.Kind
	}
	return "default"
}

func joined[T ~string](names []T) string {
	texts := make([]string, len(names))
	for i, name := range names {
		texts[i] = string(name)
	}
	return strings.Join(texts, ", ")
}
