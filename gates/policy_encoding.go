package gates

import (
	"bytes"
	"fmt"
	"strconv"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
)

// PolicyVersion is the version of the policy's encoding.
const PolicyVersion = 1

// Encode returns the policy's canonical form, which is hashed, and which governance.genesis and
// governance.amend contain. It is frozen: JSON without white space, with exactly these keys in
// this order (here on four lines):
//
//	{"version":1,"environment":ENV,"elevate":EFFECT,"norm":DECIMAL,"reject":EFFECT,
//	 "unknown_kinds":"accept"|"refuse","overrides":[OVERRIDE...]
//	 [,"separation":"static"|"dynamic"|"none"] [,"rules":[RULE...]] [,"approvals":[APPROVAL...]]
//	 [,"read_logging":[WORKSPACE...]] [,"kinds_wait":true]}
//
// EFFECT is an object of all five dimensions in order, DECIMAL is the shortest decimal of at
// most four places, and OVERRIDE is
//
//	{"gate":NAME | ["workspace":NAME,] "kind":NAME,
//	 ["elevate":EFFECT,] ["norm":DECIMAL,] ["reject":EFFECT,] ["at_least":DECISION,] ["signed":true]}
//
// Overrides are sorted by (gate, workspace, kind), and an absent member counts as empty. RULE is
//
//	{"id":NAME,"branch":BRANCH,"severity":SEVERITY,"when":CONDITION [,"shadow":true]}
//
// Rules are sorted by ID. APPROVAL is
//
//	{["gate":NAME,|["workspace":NAME,]"kind":NAME,]"count":N,"roles":[ROLE...],
//	 "branches":[BRANCH...],"ttl":SECONDS,"wait":SECONDS}
//
// Approvals are sorted like overrides. Roles, branches and workspaces are sorted as well. In a
// condition, quotation marks and backslashes are escaped by a backslash, and <, >, &, U+2028
// and U+2029 as \u003c and so on. No other string needs an escape. Members that later versions
// add are absent if they are empty.
func (p *Policy) Encode() []byte {
	b := make([]byte, 0, 512)
	b = append(b, `{"version":`...)
	b = strconv.AppendUint(b, PolicyVersion, 10)
	b = appendString(b, `,"environment":`, string(p.Environment))
	b = append(b, `,"elevate":`...)
	b = AppendEffect(b, p.Elevate, true)
	b = append(b, `,"norm":`...)
	b = appendDecimal(b, p.Norm)
	b = append(b, `,"reject":`...)
	b = AppendEffect(b, p.Reject, true)
	b = appendString(b, `,"unknown_kinds":`, string(p.UnknownKinds))
	b = append(b, `,"overrides":[`...)
	for i := range p.Overrides {
		if i > 0 {
			b = append(b, ',')
		}
		b = p.Overrides[i].append(b)
	}
	b = append(b, ']')
	b = p.appendGovernment(b)
	return append(b, '}')
}

func (o *Override) append(b []byte) []byte {
	switch {
	case o.Gate != "":
		b = appendString(b, `{"gate":`, o.Gate)
	case o.Workspace != "":
		b = appendString(b, `{"workspace":`, o.Workspace)
		b = appendString(b, `,"kind":`, o.Kind)
	default:
		b = appendString(b, `{"kind":`, o.Kind)
	}
	if o.Elevate != nil {
		b = append(b, `,"elevate":`...)
		b = AppendEffect(b, *o.Elevate, true)
	}
	if o.Norm != nil {
		b = append(b, `,"norm":`...)
		b = appendDecimal(b, *o.Norm)
	}
	if o.Reject != nil {
		b = append(b, `,"reject":`...)
		b = AppendEffect(b, *o.Reject, true)
	}
	if o.AtLeast != 0 {
		b = appendString(b, `,"at_least":`, o.AtLeast.String())
	}
	if o.Signed {
		b = append(b, `,"signed":true`...)
	}
	return append(b, '}')
}

// appendString appends a key with its colon, and a string that needs no escape.
func appendString(b []byte, key, value string) []byte {
	b = append(b, key...)
	b = append(b, '"')
	b = append(b, value...)
	return append(b, '"')
}

// DecodePolicy decodes what Encode returns, and rejects everything else. The error wraps ErrPolicy.
func DecodePolicy(text []byte) (Policy, error) {
	p, err := decodePolicy(text)
	if err != nil {
		return Policy{}, fmt.Errorf("gates: %w: %w", ErrPolicy, err)
	}
	if err := p.Check(); err != nil {
		return Policy{}, err
	}
	// This rejects everything that was read without checking it: another order, white space,
	// escapes, other forms of a decimal, and unknown or absent members.
	if !bytes.Equal(p.Encode(), text) {
		return Policy{}, fmt.Errorf("gates: %w: not in canonical form", ErrPolicy)
	}
	return p, nil
}

func decodePolicy(text []byte) (Policy, error) {
	m, err := catalog.ReadObject(text)
	if err != nil {
		return Policy{}, err
	}
	r := memberReader{members: m}
	if v := string(m["version"]); v != strconv.Itoa(PolicyVersion) {
		return Policy{}, fmt.Errorf("version is %.20q, want %d", v, PolicyVersion)
	}
	p := Policy{
		Environment:  Environment(r.text("environment")),
		UnknownKinds: UnknownKinds(r.text("unknown_kinds")),
	}
	if e := r.effect("elevate"); e != nil {
		p.Elevate = *e
	}
	if e := r.effect("reject"); e != nil {
		p.Reject = *e
	}
	if n := r.decimal("norm"); n != nil {
		p.Norm = *n
	}
	if r.err != nil {
		return Policy{}, r.err
	}
	list, err := catalog.ReadArray(m["overrides"])
	if err != nil {
		return Policy{}, fmt.Errorf("overrides: %w", err)
	}
	for i, text := range list {
		o, err := decodeOverride(text)
		if err != nil {
			return Policy{}, fmt.Errorf("overrides[%d]: %w", i, err)
		}
		p.Overrides = append(p.Overrides, o)
	}
	return p, p.readGovernment(m)
}

func decodeOverride(text []byte) (Override, error) {
	m, err := catalog.ReadObject(text)
	if err != nil {
		return Override{}, err
	}
	r := memberReader{members: m}
	o := Override{
		Gate:      r.text("gate"),
		Workspace: r.text("workspace"),
		Kind:      r.text("kind"),
		Elevate:   r.effect("elevate"),
		Norm:      r.decimal("norm"),
		Reject:    r.effect("reject"),
	}
	o.Signed = string(m["signed"]) == "true"
	if name := r.text("at_least"); name != "" {
		o.AtLeast, err = ParseAtLeast(name)
	}
	if r.err != nil {
		return Override{}, r.err
	}
	return o, err
}

// ParseAtLeast returns the decision that an override's at_least names.
func ParseAtLeast(name string) (chain.Decision, error) {
	for d := chain.Warn; d <= chain.Deny; d++ {
		if d.String() == name {
			return d, nil
		}
	}
	return 0, fmt.Errorf("at_least is %.20q, want warn, escalate or deny", name)
}

// A memberReader reads the members of an object. Absent ones are zero. It keeps the first error.
type memberReader struct {
	members map[string][]byte
	err     error
}

// fail keeps the first error.
func (r *memberReader) fail(name string, err error) {
	if r.err == nil && err != nil {
		r.err = fmt.Errorf("%s: %w", name, err)
	}
}

func (r *memberReader) text(name string) string {
	value, ok := r.members[name]
	if !ok {
		return ""
	}
	s, err := catalog.ReadString(value)
	r.fail(name, err)
	return s
}

func (r *memberReader) effect(name string) *chain.Effect {
	value, ok := r.members[name]
	if !ok {
		return nil
	}
	e, err := ParseEffect(value)
	r.fail(name, err)
	return &e
}

func (r *memberReader) decimal(name string) *uint16 {
	value, ok := r.members[name]
	if !ok {
		return nil
	}
	n, err := ParseDecimal(string(value), MaxNorm)
	r.fail(name, err)
	return &n
}
