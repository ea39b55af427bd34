package policyfile

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// The fields of a document's parts. A test compares the schema with them.
var (
	policyFields = []string{
		"version", "environment", "protect", "teams", "kinds", "elevate", "norm", "reject", "unknown_kinds", "separation",
		"overrides", "rules", "approvals", "read_logging", "kinds_wait", "sign_in", "retain", "erasable_names",
	}
	overrideValues = []string{"elevate", "norm", "reject", "at_least", "signed"}
	overrideFields = slices.Concat([]string{"gate", "workspace", "kind"}, overrideValues, []string{"remove"})
	ruleFields     = []string{"id", "branch", "severity", "when", "shadow", "remove"}
	approvalFields = []string{"gate", "workspace", "kind", "count", "roles", "branches", "ttl", "wait", "remove"}
)

func (r *reader) policy(root *yaml.Node) gates.Policy {
	m := r.mapping(root, "", policyFields...)
	if n, ok := m.values["version"]; ok && n.Value != strconv.Itoa(gates.PolicyVersion) {
		r.problem(n, "version", "want %d", gates.PolicyVersion)
	}
	var p gates.Policy
	for _, name := range []string{"environment", "separation"} {
		if n, ok := m.values[name]; ok {
			r.places[name] = place{n, name}
		}
	}
	if n, ok := m.values["environment"]; !ok && protects(m) {
		p, _ = base(gates.Production, true) // it exists
	} else if !ok {
		r.problem(root, "environment", "missing: want development, staging or production")
	} else {
		var err error
		if p, err = base(gates.Environment(r.text(n, "environment")), protects(m)); err != nil {
			r.problem(n, "environment", "want development, staging or production")
		}
	}
	r.builtIn = p.Environment != ""
	r.protection(m, &p)
	optional(m, "elevate", &p.Elevate, r.effect)
	optional(m, "norm", &p.Norm, r.norm)
	if n, ok := m.values["reject"]; ok {
		before := len(r.problems)
		e := r.effect(n, "reject")
		if len(r.problems) == before { // else all would seem to be denied
			p.Reject = e
			r.places["reject"] = place{n, "reject"}
		}
	}
	optional(m, "unknown_kinds", &p.UnknownKinds, sound(r, p.UnknownKinds, oneOf(r, gates.AcceptUnknown, gates.RefuseUnknown)))
	if n, ok := m.values["separation"]; ok && n.Tag != "!!null" {
		p.Separation = oneOf(r, separations...)(n, "separation")
	}
	p.Overrides = merge(r, m, "overrides", p.Overrides, gates.CompareOverrides,
		func(n *yaml.Node, path string) (gates.Override, bool) { return r.override(n, path, p.Overrides) })
	p.Rules = merge(r, m, "rules", p.Rules, compareRules, r.rule)
	p.Approvals = merge(r, m, "approvals", p.Approvals, compareApprovals, r.approval)
	if n, ok := m.values["read_logging"]; ok && n.Tag != "!!null" {
		p.ReadLogging = sound(r, nil, set(r, r.workspace))(n, "read_logging")
	}
	if n, ok := m.values["kinds_wait"]; ok && !r.flag(n, "kinds_wait") {
		r.problem(n, "kinds_wait", "want true: events of a kind that approvals name wait")
	}
	r.signIns(m, &p)
	r.retain(m, &p)
	optional(m, "erasable_names", &p.ErasableNames, r.flag)
	if r.builtIn {
		r.together(&p)
	}
	return p
}

// base returns the values that a document changes. Without a protect list, they are those of version
// 0.1, so that its documents keep their meaning. Production didn't hold redactions for approval then.
func base(env gates.Environment, protects bool) (gates.Policy, error) {
	p, err := gates.BuiltIn(env)
	if !protects {
		p.Overrides = slices.DeleteFunc(p.Overrides, redacts)
	}
	return p, err
}

func redacts(o gates.Override) bool { return gates.ActOf(catalog.SystemWorkspace, o.Kind).Redacts }

func protects(document item) bool {
	n := document.values["protect"]
	return n != nil && len(n.Content) > 0
}

// doubtRedactions warns if a document for production lets an operator redact alone, unlike the
// built-in policy.
func (r *reader) doubtRedactions(p *gates.Policy) {
	if redactsAsInFirstVersion(p) {
		r.doubtOf("environment", fmt.Sprintf("the file lets an operator redact without approval, so `exonode init` and `exonode policy amend` add the override {kind: %s, at_least: escalate}", chain.RedactKind))
	}
}

// redactsAsInFirstVersion reports whether a policy for production says nothing about redactions. See base.
func redactsAsInFirstVersion(p *gates.Policy) bool {
	named := slices.ContainsFunc(p.Overrides, redacts) || p.Approves("", chain.RedactKind)
	return p.Environment == gates.Production && len(p.Protect) == 0 && !named
}

// together reports problems of the policy as a whole. Items with problems of their own aren't in p.
func (r *reader) together(p *gates.Policy) {
	if err := p.Check(); err != nil {
		r.problems = append(r.problems, Problem{Text: err.Error()})
	}
	for _, bad := range p.CheckRules() {
		r.problemOf("rules["+bad.ID+"]", bad.Err)
	}
	for i := range p.Overrides {
		o := &p.Overrides[i]
		name := overridePath(o)
		if err := p.CheckOverride(o); err != nil {
			r.problemOf(name, err)
			continue
		}
		if gate, known := r.registered(o.Kind); known {
			if err := p.CheckRegistered(o, gate); err != nil {
				r.problemOf(name, err)
				continue
			}
		}
		if o.AtLeast == chain.Escalate && r.doubtSelector(p, name, o) {
			continue
		}
		r.doubtKind(p, name, o)
		r.doubtClients(name, o)
	}
	for i := range p.Approvals {
		a := &p.Approvals[i]
		o := selectorOf(*a)
		name := approvalPath(a)
		if err := p.CheckApproval(a); err != nil {
			r.problemOf(name, err)
			continue
		}
		if r.doubtSelector(p, name, &o) {
			continue
		}
		r.doubtGate(p, a)
		r.doubtKind(p, name, &o)
		r.doubtClients(name, &o)
	}
	r.doubtOwn(p)
	r.doubtRedactions(p)
	r.doubtProtection(p)
	r.doubtRetain(p)
	for _, lock := range p.CheckAmendable() {
		_, ok := r.places["reject"]
		switch {
		case lock.Override != nil:
			r.problemOf(overridePath(lock.Override), lock)
		case lock.Approval != nil:
			r.problemOf(approvalPath(lock.Approval), lock)
		case ok:
			r.problemOf("reject", lock)
		default: // the document removes the override that permits it
			r.problemOf(overridePath(&gates.Override{Gate: lock.Gate}), lock)
		}
	}
}

var separations = []gates.Separation{gates.StaticSeparation, gates.DynamicSeparation, gates.NoSeparation}

func compareRules(a, b gates.Rule) int { return strings.Compare(a.ID, b.ID) }

func compareApprovals(a, b gates.Approval) int {
	return gates.CompareOverrides(selectorOf(a), selectorOf(b))
}

func selectorOf(a gates.Approval) gates.Override {
	return gates.Override{Gate: a.Gate, Workspace: a.Workspace, Kind: a.Kind}
}

// merge reads a list and merges it into the built-in items, which are sorted by compare. read
// returns an item, and whether to remove the built-in one instead.
func merge[T any](
	r *reader, document item, name string, builtIn []T,
	compare func(a, b T) int, read func(n *yaml.Node, path string) (_ T, remove bool),
) []T {
	n, ok := document.values[name]
	if !ok || n.Tag == "!!null" {
		return builtIn
	}
	if n.Kind != yaml.SequenceNode {
		r.problem(n, name, "want a list")
		return builtIn
	}
	merged := slices.Clone(builtIn)
	for i, node := range n.Content {
		path := fmt.Sprintf("%s[%d]", name, i)
		before := len(r.problems)
		item, remove := read(node, path)
		if len(r.problems) > before {
			continue
		}
		at, found := slices.BinarySearchFunc(merged, item, compare)
		switch {
		case remove && found:
			merged = slices.Delete(merged, at, at+1)
		case remove && r.builtIn:
			r.problem(node, path, "there is no built-in item to remove")
		case remove:
		case found:
			merged[at] = item
		default:
			merged = slices.Insert(merged, at, item)
		}
	}
	if len(merged) == 0 {
		return nil
	}
	return merged
}

// removal reads "remove: true", and reports fields other than the selector, which
// have no effect then.
func (r *reader) removal(m item, fields []string, selector ...string) bool {
	n, ok := m.values["remove"]
	if !ok || !r.flag(n, m.pathOf("remove")) {
		return false
	}
	for _, name := range fields {
		if value, ok := m.values[name]; ok && name != "remove" && !slices.Contains(selector, name) {
			r.problem(value, m.pathOf(name), "can't be combined with remove")
		}
	}
	return true
}

// selects records the place of an item by its selector, and reports duplicates.
func (r *reader) selects(n *yaml.Node, path, selected string) {
	section, _, _ := strings.Cut(path, "[")
	name := section + "[" + selected + "]"
	if _, twice := r.places[name]; twice {
		r.problem(n, path, "selects the same as an earlier item")
		return
	}
	r.places[name] = place{n, path}
}

// selector reads the selector of an override or an approval. It returns none if the selector
// has problems, or if the item has no gate and an unknown field, which may be a misspelt selector.
func (r *reader) selector(m item, unknown bool) (o gates.Override) {
	n := m.node
	path := m.path
	before := len(r.problems)
	if n, ok := m.values["gate"]; ok {
		o.Gate = r.name(n, path+".gate")
		if err := gates.CheckGate(o.Gate); err != nil && catalog.ValidName(o.Gate) {
			r.problem(n, path+".gate", "%v", err)
		}
	}
	optional(m, "workspace", &o.Workspace, r.workspace)
	if n, ok := m.values["kind"]; ok && catalog.ValidPattern(n.Value) {
		r.problem(n, path+".kind", "only protect and kinds take patterns: for an approval, add {what: %s} to protect; otherwise, select one kind or a gate", n.Value)
	} else {
		optional(m, "kind", &o.Kind, r.name)
	}
	if len(r.problems) > before || unknown && o.Gate == "" {
		return gates.Override{}
	}
	by := o
	by.AtLeast = chain.Warn // without a value, Check would say that it changes nothing
	if err := by.Check(); err != nil && (o != gates.Override{} || strings.HasPrefix(path, "overrides")) {
		r.problem(n, path, "%v", err)
		return gates.Override{}
	}
	r.selects(n, path, selected(&o))
	return o
}

// doubtKind warns about an item for a kind that may be misspelt, or that must still be registered.
func (r *reader) doubtKind(p *gates.Policy, name string, o *gates.Override) {
	if r.exists(p, o.Kind) || slices.Contains(p.Declared(), o.Kind) || o.Kind == "" {
		return
	}
	text := o.Kind + " is not a built-in kind"
	switch {
	case p.NeedsGate(o):
		text += ": its events are refused until it is registered with a gate. To make them wait for approval, replace this override with an approval for the kind"
	case p.UnknownKinds != gates.AcceptUnknown:
		text += ": this item applies once it is registered"
	}
	var all []string
	for _, k := range catalog.Kinds() {
		all = append(all, k.Name)
	}
	if meant := gates.Similar(o.Kind, all); meant != "" {
		text += ". Did you mean " + meant + "?"
	} else if p.UnknownKinds == gates.AcceptUnknown && !p.NeedsGate(o) {
		return
	}
	r.doubtOf(name, text)
}

// doubtOf warns about an item of the document.
func (r *reader) doubtOf(name, text string) {
	if at, written := r.places[name]; written {
		r.doubts = append(r.doubts, Problem{at.node.Line, at.path, text})
	}
}

// doubtClients warns about an item that selects only events of clients, but may be meant for
// the cluster's own events.
func (r *reader) doubtClients(name string, o *gates.Override) {
	if gates.OnlyClients(o.Workspace, o.Kind) {
		r.doubtOf(name, fmt.Sprintf("this applies only to %s events that clients submit to workspace %s. The cluster's own ones are in workspace %s: leave workspace out to include them",
			o.Kind, o.Workspace, catalog.SystemWorkspace))
	}
}

// doubtGate warns about an approval for a gate that usually permits its events. The
// approval applies only to events with a higher effect, or that a rule or an override for
// their kind escalates. Built-in approvals, which `exonode policy show` prints, are as intended.
func (r *reader) doubtGate(p *gates.Policy, a *gates.Approval) {
	gate, known := catalog.LookupGate(a.Gate)
	if !known || p.BuiltInApproval(a) || gates.Evaluate(gates.Input{Policy: p, Gate: gate}).Decision >= chain.Escalate {
		return
	}
	r.doubtOf(approvalPath(a), fmt.Sprintf(
		"gate %s holds an event for approval only if the event declares a higher effect, or if a rule or an override requires it. To hold all its events, add an override for the gate with at_least: escalate", a.Gate))
}

// doubtOwn warns about the first approval of the document if requesters could give it themselves.
func (r *reader) doubtOwn(p *gates.Policy) {
	i := slices.IndexFunc(p.Approvals, func(a gates.Approval) bool { return !p.BuiltInApproval(&a) })
	if i < 0 || p.Separation != gates.NoSeparation {
		return
	}
	r.doubtOf(approvalPath(&p.Approvals[i]), "requesters can approve their own requests, because separation is none: set separation: dynamic to require another person")
}

// override reads an override. Values that it doesn't set come from the built-in override with
// the same selector.
func (r *reader) override(n *yaml.Node, path string, builtIn []gates.Override) (gates.Override, bool) {
	before := len(r.problems)
	m := r.mapping(n, path, overrideFields...)
	unknown := len(r.problems) > before
	o := r.selector(m, unknown)
	if r.removal(m, overrideFields, "gate", "workspace", "kind") {
		return o, true
	}
	before = len(r.problems)
	at, found := slices.BinarySearchFunc(builtIn, o, gates.CompareOverrides)
	if found && slices.ContainsFunc(overrideValues, func(name string) bool { return m.values[name] != nil }) {
		o = builtIn[at]
	}
	optional(m, "elevate", &o.Elevate, own(o.Elevate, r.effect))
	optional(m, "norm", &o.Norm, own(o.Norm, r.norm))
	optional(m, "reject", &o.Reject, own(o.Reject, r.effect))
	optional(m, "signed", &o.Signed, r.flag)
	if n, ok := m.values["at_least"]; ok && n.Tag == "!!null" && o.AtLeast != 0 {
		o.AtLeast = 0
	} else if ok {
		var err error
		if o.AtLeast, err = gates.ParseAtLeast(r.text(n, path+".at_least")); err != nil {
			r.problem(n, path+".at_least", "want warn, escalate or deny")
		}
	}
	values := o
	if o.Gate == "" && o.Kind == "" {
		values.Kind = "a.kind" // problems of the selector are already reported
	}
	if unknown || len(r.problems) > before {
		values.AtLeast = chain.Warn // an unreadable value doesn't mean that the item changes nothing
	}
	if err := values.Check(); err != nil {
		r.problem(n, path, "%v", err)
	}
	return o, false
}

// own reads a value of an override. Null removes the built-in value.
func own[T any](builtIn *T, read value[T]) value[*T] {
	return func(n *yaml.Node, path string) *T {
		if n.Tag == "!!null" && builtIn != nil {
			return nil
		}
		return new(read(n, path))
	}
}

func (r *reader) rule(n *yaml.Node, path string) (gates.Rule, bool) {
	m := r.mapping(n, path, ruleFields...)
	var rule gates.Rule
	required(r, m, "id", &rule.ID, r.name)
	if rule.ID != "" {
		r.selects(n, path, rule.ID)
	}
	if r.removal(m, ruleFields, "id") {
		return rule, true
	}
	required(r, m, "branch", &rule.Branch, oneOf(r, gates.Branches()...))
	required(r, m, "severity", &rule.Severity, oneOf(r, gates.Severities()...))
	required(r, m, "when", &rule.When, r.condition)
	optional(m, "shadow", &rule.Shadow, r.flag)
	return rule, false
}

func (r *reader) approval(n *yaml.Node, path string) (gates.Approval, bool) {
	before := len(r.problems)
	m := r.mapping(n, path, approvalFields...)
	o := r.selector(m, len(r.problems) > before)
	a := gates.Approval{Gate: o.Gate, Workspace: o.Workspace, Kind: o.Kind}
	if r.removal(m, approvalFields, "gate", "workspace", "kind") {
		return a, true
	}
	// Check each part together with valid values of the others, so that it reports only
	// its own problems.
	good := gates.Needs{Count: gates.MaxApprovals, Roles: slices.Sorted(slices.Values(gates.Roles())), TTL: time.Hour}
	a.Needs = good
	a.Count = 1
	optional(m, "count", &a.Count, sound(r, good.Count, r.count))
	required(r, m, "roles", &a.Roles, sound(r, good.Roles, set(r, oneOf(r, gates.Roles()...))))
	optional(m, "branches", &a.Branches, sound(r, nil, set(r, oneOf(r, gates.Branches()...))))
	required(r, m, "ttl", &a.TTL, sound(r, good.TTL, r.duration))
	optional(m, "wait", &a.Wait, sound(r, 0, r.duration))
	for _, part := range []gates.Needs{
		{Count: good.Count, Roles: a.Roles, Branches: a.Branches, TTL: good.TTL},
		{Count: a.Count, Roles: good.Roles, Branches: a.Branches, TTL: good.TTL},
		{Count: good.Count, Roles: good.Roles, TTL: a.TTL},
		{Count: good.Count, Roles: good.Roles, TTL: good.TTL, Wait: a.Wait},
	} {
		if err := part.Check(); err != nil {
			r.problem(n, path, "%v", err)
		}
	}
	return a, false
}
