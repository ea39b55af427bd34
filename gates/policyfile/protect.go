package policyfile

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/facts"
	"github.com/exonode/exonode/gates/operations"
	"github.com/exonode/exonode/internal/text/plural"
)

// This file reads, writes, compares and describes the sections protect, teams and kinds.

var (
	protectFields = []string{"what", "description", "if", "approvals", "by", "ttl", "deny"}
	kindFields    = []string{"risk", "facts"}
)

func (r *reader) protection(document item, p *gates.Policy) {
	r.named(document, "teams", "{sre: [ann, bob]}", func(key, value *yaml.Node, path string) {
		t := gates.Team{Name: key.Value}
		if err := t.Check(); err != nil {
			r.problem(key, path, "%v", err)
			return
		}
		t.Members = sound(r, nil, r.names(gates.CheckMember))(value, path)
		p.Teams = append(p.Teams, t)
	})
	slices.SortFunc(p.Teams, func(a, b gates.Team) int { return strings.Compare(a.Name, b.Name) })
	r.named(document, "kinds", "{payment.send: {risk: medium, facts: [amount]}}", func(key, value *yaml.Node, path string) {
		k := gates.DeclaredKind{Name: key.Value}
		if !catalog.ValidPattern(k.Name) {
			k.Name = sound(r, "", r.name)(key, path)
		} else if kind := catalog.BuiltInUnder(k.Name); kind != "" && !catalog.Reserved(kind) {
			r.problem(key, path, "a pattern can't include built-in kinds, such as %s: list them by name, or run `exonode catalog register '%s'` instead", kind, k.Name)
		}
		if value.Tag != "!!null" {
			m := r.mapping(value, path, kindFields...)
			optional(m, "risk", &k.Risk, oneOf(r, gates.Risks()...))
			optional(m, "facts", &k.Facts, sound(r, nil, r.names(gates.CheckFact)))
		}
		if err := k.Check(); err == nil {
			p.Kinds = append(p.Kinds, k)
		} else if k.Name != "" {
			r.problem(key, path, "%v", err)
		}
	})
	slices.SortFunc(p.Kinds, func(a, b gates.DeclaredKind) int { return strings.Compare(a.Name, b.Name) })
	p.Protect = merge(r, document, "protect", nil, gates.CompareProtections, func(n *yaml.Node, path string) (gates.Protection, bool) {
		return r.protect(n, path, p), false
	})
	operations.Mark(p)
}

// named reads a mapping whose keys are names.
func (r *reader) named(document item, section, example string, read func(key, value *yaml.Node, path string)) {
	n, ok := document.values[section]
	if !ok || n.Tag == "!!null" {
		return
	}
	if n.Kind != yaml.MappingNode {
		r.problem(n, section, "want a mapping, such as %s", example)
		return
	}
	for i := 0; i+1 < len(n.Content); i += 2 {
		key := n.Content[i]
		value := n.Content[i+1]
		path := section + "." + key.Value
		if _, twice := r.places[path]; twice {
			r.problem(key, path, "is set twice")
			continue
		}
		r.places[path] = place{key, path}
		read(key, value, path)
	}
}

// names reads a list of names, or a single one.
func (r *reader) names(check func(string) error) value[[]string] {
	one := func(n *yaml.Node, path string) string {
		switch err := check(n.Value); {
		case n.Kind != yaml.ScalarNode:
			r.problem(n, path, "want a name")
		case err != nil && strings.ContainsAny(n.Value, ", "):
			r.problem(n, path, "%.80q is not one name: write several as a list, such as [a, b]", n.Value)
		case err != nil:
			r.problem(n, path, "%v", err)
		}
		return n.Value
	}
	return func(n *yaml.Node, path string) []string {
		switch {
		case n.Tag == "!!null":
			r.problem(n, path, "want a name, or a list of names")
			return nil
		case n.Kind == yaml.ScalarNode:
			return []string{one(n, path)}
		}
		return set(r, one)(n, path)
	}
}

// protect reads an item of the protect list. p has the teams and kinds.
func (r *reader) protect(n *yaml.Node, path string, p *gates.Policy) gates.Protection {
	before := len(r.problems)
	m := r.mapping(n, path, protectFields...)
	x := gates.Protection{Approvals: 1}
	required(r, m, "what", &x.What, r.checked(gates.CheckWhat))
	optional(m, "description", &x.Description, r.description)
	optional(m, "if", &x.If, r.checked(checkCondition))
	optional(m, "deny", &x.Deny, r.message)
	if x.Deny != "" {
		x.Approvals = 0
	}
	optional(m, "approvals", &x.Approvals, r.count)
	optional(m, "by", &x.By, r.names(func(team string) error { return gates.CheckTeam(p.Teams, team) }))
	optional(m, "ttl", &x.TTL, r.duration)
	if len(r.problems) > before {
		return x
	}
	if err := x.Check(p.Teams); err != nil {
		r.problem(n, path, "%v", err)
	} else if m.values["ttl"] != nil && x.TTL == 0 {
		r.problem(n, path+".ttl", "want at least 1s")
	} else if workspace, kind := x.Selects(); x.Deny != "" && selectsAct(workspace, kind) {
		r.problem(n, path+".deny", "can't deny the cluster's own changes: write `overrides: [{kind: %s, at_least: deny}]`", kind)
	} else if m.values["by"] != nil && x.By == nil {
		r.problem(n, path+".by", "want a team; without by, every approver and team member may approve")
	}
	r.selects(n, path, Selected(&x))
	return x
}

// selectsAct reports whether an item is for entries of workspace system. Guarded operations have their calls elsewhere.
func selectsAct(workspace, kind string) bool {
	if workspace == catalog.SystemWorkspace {
		return true
	}
	return gates.ActOf(catalog.SystemWorkspace, kind).Proposed() && operations.Named(kind).Way != operations.Guarded
}

// checked reads a text that check accepts, and joins its lines.
func (r *reader) checked(check func(string) error) value[string] {
	return func(n *yaml.Node, path string) string {
		if strings.HasPrefix(n.Tag, "!") && !strings.HasPrefix(n.Tag, "!!") {
			r.problem(n, path, "starts with !, so it needs quotes")
			return ""
		}
		before := len(r.problems)
		text := strings.ReplaceAll(strings.TrimSpace(r.text(n, path)), "\n", " ")
		if err := check(text); err != nil && len(r.problems) == before {
			r.problem(n, path, "%v", err)
		}
		return text
	}
}

// message reads the message of an item that denies.
func (r *reader) message(n *yaml.Node, path string) string {
	if n.Tag != "!!str" || strings.TrimSpace(n.Value) == "" || slices.Contains([]string{"yes", "no", "on", "off"}, strings.ToLower(n.Value)) {
		r.problem(n, path, `want the message for the caller, as in deny: "deploy through the pipeline instead"`)
		return ""
	}
	return strings.Join(strings.Fields(n.Value), " ")
}

// description reads the description of an item, and joins its lines.
func (r *reader) description(n *yaml.Node, path string) string {
	if n.Kind != yaml.ScalarNode || n.Tag == "!!null" || !strings.HasPrefix(n.Tag, "!!") {
		r.problem(n, path, `want a text for approvers, as in description: "Payments above 1,000 euros"`)
		return ""
	}
	return strings.Join(strings.Fields(n.Value), " ")
}

// checkCondition returns an error if a condition can't be evaluated.
func checkCondition(text string) error {
	c, err := facts.Parse(text)
	if err != nil {
		return err
	}
	return c.CheckPatterns()
}

// Selected returns what an item of the protect list selects, and whom it asks.
func Selected(x *gates.Protection) string {
	text := x.What
	if x.If != "" {
		text += " if " + x.If
	}
	if x.By != nil {
		text += " by " + joined(x.By)
	}
	return text
}

// Named is Selected for readers. It has the item's description, if there is one, in place of the condition.
func Named(x *gates.Protection) string {
	if x.Description == "" {
		return Selected(x)
	}
	return Selected(&gates.Protection{What: x.What + " (" + x.Description + ")", By: x.By})
}

func protectPath(x *gates.Protection) string { return "protect[" + Selected(x) + "]" }

func (v *values) protection(p *gates.Policy) {
	for i := range p.Protect {
		x := &p.Protect[i]
		if x.Deny != "" {
			v.add(protectPath(x), x.Describe())
		} else {
			v.add(protectPath(x), plural.Of(x.Approvals, "approval"))
		}
		v.add(protectPath(x)+".description", x.Description)
		if x.TTL != 0 {
			v.add(protectPath(x)+".ttl", FormatDuration(x.TTL))
		}
		if operations.Named(x.What).Way == operations.Guarded && !operations.Guards(p, x.What) {
			v.add(protectPath(x)+".dormant", "until the next amendment")
		}
	}
	v.section++
	for _, t := range p.Teams {
		v.add("teams."+t.Name, "["+joined(t.Members)+"]")
	}
	v.section++
	for _, k := range ownKinds(p) {
		text, _ := yaml.Marshal(writeKind(k)) // scalars always encode
		v.add("kinds."+k.Name, strings.TrimSpace(string(text)))
	}
	v.section++
}

func writeProtection(root *mapping, p *gates.Policy) {
	list := &yaml.Node{Kind: yaml.SequenceNode}
	teams := fields()
	kinds := fields()
	for _, x := range p.Protect {
		m := fields()
		m.Style = yaml.FlowStyle
		m.name("what", x.What)
		m.name("description", x.Description)
		m.name("if", x.If)
		m.name("deny", x.Deny)
		if x.Deny == "" {
			m.add("approvals", scalar("!!int", strconv.Itoa(x.Approvals)))
		}
		if len(x.By) == 1 {
			m.name("by", x.By[0])
		} else if x.By != nil {
			m.add("by", flow(x.By))
		}
		if x.TTL != 0 {
			m.name("ttl", FormatDuration(x.TTL))
		}
		list.Content = append(list.Content, (*yaml.Node)(m))
	}
	for _, t := range p.Teams {
		teams.add(t.Name, flow(t.Members))
	}
	for _, k := range ownKinds(p) {
		kinds.add(k.Name, writeKind(k))
	}
	for i, n := range []*yaml.Node{list, (*yaml.Node)(teams), (*yaml.Node)(kinds)} {
		if n.Content != nil {
			root.add([]string{"protect", "teams", "kinds"}[i], n)
		}
	}
}

// ownKinds returns the kinds that a policy's author has written.
func ownKinds(p *gates.Policy) []gates.DeclaredKind {
	return slices.DeleteFunc(slices.Clone(p.Kinds), func(k gates.DeclaredKind) bool { return k.Name == operations.MarkKind })
}

func writeKind(k gates.DeclaredKind) *yaml.Node {
	m := fields()
	m.Style = yaml.FlowStyle
	m.name("risk", string(k.Risk))
	if k.Facts != nil {
		m.add("facts", flow(k.Facts))
	}
	return (*yaml.Node)(m)
}

func protectionSchemas() object {
	names := func(text string, most int) object {
		return object{"description": text, "type": []string{"array", "string", "number"}, "uniqueItems": true, "maxItems": most}
	}
	byName := func(text string, most int, value object) object {
		return object{"description": text, "type": []string{"object", "null"}, "maxProperties": most, "additionalProperties": value}
	}
	item := described("The selected events wait for approval by other people, or are denied.", protectFields, object{
		"what":        object{"description": "A kind (app.deploy), a family (payment.*) or *. A workspace may come first (prod/*).", "type": "string"},
		"description": object{"description": "Says in words which events the item is about. Approvers see it in place of the condition.", "type": "string"},
		"if":          object{"description": "A condition on the payload's fields, such as amount > 1000.", "type": "string"},
		"approvals":   object{"description": "How many people must approve.", "type": "integer", "minimum": 1, "maximum": gates.MaxApprovals, "default": 1},
		"by":          names("The teams that may approve. By default, every approver and team member may.", gates.MaxTeams),
		"ttl":         durationSchema("How long a request waits for its approvals."),
		"deny":        object{"description": "Denies the events instead, with this message for the caller.", "type": "string", "minLength": 1},
	})
	item["required"] = []string{"what"}
	kind := described("A kind of event.", kindFields, object{
		"risk":  enum("In production, a high risk requires approval.", gates.Risks()),
		"facts": names("The payload's fields that verdicts hold permanently.", facts.Max),
	})
	return object{
		"protect": list("What needs approval. If several items match an event, each must be met.", gates.MaxProtections, item),
		"teams":   byName("The people who approve, by team.", gates.MaxTeams, names("The team's members.", gates.MaxMembers)),
		"kinds":   byName("Kinds of events. They need no registration.", gates.MaxKinds, nullable(kind)),
	}
}

// registered returns the gate of a kind or a pattern, and whether the cluster's catalog covers it.
func (r *reader) registered(kind string) (gate string, known bool) {
	for name := range catalog.Covering(kind) {
		gate, known = r.gates[name]
		if known {
			break
		}
	}
	return gate, known
}

// exists reports whether the cluster's catalog or the kinds of p cover a kind or a pattern.
func (r *reader) exists(p *gates.Policy, kind string) bool {
	_, known := r.registered(kind)
	_, described := p.Kind(kind)
	return known || described
}

// knownKinds returns the names of the kinds that the cluster has, or that p describes.
func (r *reader) knownKinds(p *gates.Policy) []string {
	names := slices.Sorted(maps.Keys(r.gates))
	for _, k := range p.Kinds {
		names = append(names, k.Name)
	}
	return names
}
