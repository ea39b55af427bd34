package gates

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
)

// This file has the parts of a policy besides thresholds: rules, approvals, and the
// separation of branches.

// Separation says how strictly the branches are kept apart.
type Separation string

// The separations.
const (
	// StaticSeparation: no principal has roles of two branches.
	StaticSeparation Separation = "static"
	// DynamicSeparation: a principal acts for one branch per request, and never approves
	// its own requests.
	DynamicSeparation Separation = "dynamic"
	// NoSeparation: requesters may approve their own requests, which are marked as self-approved.
	NoSeparation Separation = "none"
)

// Severity says what happens if a rule fires.
type Severity string

// The severities, the mildest first.
const (
	Advisory Severity = "advisory" // only recorded
	Warning  Severity = "warning"  // warns
	Blocking Severity = "blocking" // denies
	Critical Severity = "critical" // denies, and suspends the principal
)

// Severities returns all severities, the mildest first.
func Severities() []Severity { return []Severity{Advisory, Warning, Blocking, Critical} }

// Rule is a condition on events that pass a gate.
type Rule struct {
	// ID is the rule's name. It has the form of a kind's name.
	ID string
	// Branch is the branch that owns the rule.
	Branch   Branch
	Severity Severity
	// When is the condition, in the profile of package celexpr. It has at most MaxCondition
	// bytes, and no control characters.
	When string
	// Shadow is set if the rule is evaluated and recorded, but decides nothing.
	Shadow bool
}

// Approval says what some requests need: those of a gate, those of a kind, or all others.
type Approval struct {
	// Gate, Workspace and Kind select requests as in an Override. If all are empty, the
	// approval applies to requests that no other approval selects.
	Gate, Workspace, Kind string
	Needs
}

// Needs says what a request needs to be granted.
type Needs struct {
	// Count is how many principals must approve: 1 to MaxApprovals.
	Count int
	// Roles are the roles that allow an approval, sorted. There is at least one.
	Roles []Role
	// Branches are the branches that must each approve, sorted.
	Branches []Branch
	// TTL is how long a request may wait for its approvals, and Wait how long it waits after
	// the last one. Both are whole seconds.
	TTL, Wait time.Duration
	// Teams is what the protect list requires in addition. Only State.NeedsOf sets it, and Count
	// may then be 0, without Roles.
	Teams []TeamNeed
}

// Limits on the parts of a policy.
const (
	MaxRules     = 256
	MaxCondition = 2048
	MaxApprovals = 16
	// MaxWait limits TTL and Wait: 90 days.
	MaxWait = 90 * 24 * time.Hour
)

// builtInApprovals returns the approvals of a built-in policy. wait is how long an approved
// amendment waits.
func builtInApprovals(wait time.Duration) []Approval {
	const day = 24 * time.Hour
	return []Approval{
		{Needs: Needs{Count: 1, Roles: []Role{Approver}, TTL: day}},
		{Kind: catalog.KindGovernanceSupersede, Needs: Needs{
			Count: 3, Roles: []Role{Approver, Judge, Legislator, Operator},
			Branches: []Branch{Executive, Judicial, Legislative}, TTL: 7 * day, Wait: wait,
		}},
		{Gate: catalog.GateGovernanceAmend, Needs: Needs{Count: 1, Roles: []Role{Legislator}, TTL: 7 * day, Wait: wait}},
		{Gate: catalog.GateGovernanceVeto, Needs: Needs{Count: 1, Roles: []Role{Judge}, TTL: 7 * day}},
	}
}

// NeedsOf returns what a request for a gate, workspace and kind needs. If no approval selects
// it, it needs one approver within a day.
func (p *Policy) NeedsOf(gate, workspace, kind string) Needs {
	if a := p.approvalOf(gate, workspace, kind); a != nil {
		return a.Needs
	}
	return builtInApprovals(0)[0].Needs
}

// approvalOf returns the most specific approval for a request, or nil. An approval for the kind
// in the workspace comes first, then one for the kind, then one for the gate.
func (p *Policy) approvalOf(gate, workspace, kind string) *Approval {
	for _, selector := range [...]Approval{{Workspace: workspace, Kind: kind}, {Kind: kind}, {Gate: gate}, {}} {
		if i, ok := slices.BinarySearchFunc(p.Approvals, selector, compareApprovals); ok {
			return &p.Approvals[i]
		}
	}
	return nil
}

// waits reports whether events of a kind wait for approval in a workspace, whatever
// their gate decides.
func (p *Policy) waits(workspace, kind string) bool {
	if !p.KindsWait || kind == "" {
		return false
	}
	for _, selector := range [...]Approval{{Kind: kind}, {Workspace: workspace, Kind: kind}} {
		if _, named := slices.BinarySearchFunc(p.Approvals, selector, compareApprovals); named {
			return true
		}
	}
	return false
}

// gates reports whether clients' events of a kind pass a gate in a workspace, even if the kind has none.
func (p *Policy) gates(workspace, kind string) bool {
	return p.waits(workspace, kind) || p.covers(workspace, kind)
}

func compareApprovals(a, b Approval) int {
	return CompareOverrides(Override{Gate: a.Gate, Workspace: a.Workspace, Kind: a.Kind}, Override{Gate: b.Gate, Workspace: b.Workspace, Kind: b.Kind})
}

// SortGovernment sorts rules and approvals as Check requires.
func (p *Policy) SortGovernment() {
	slices.SortStableFunc(p.Rules, func(a, b Rule) int { return strings.Compare(a.ID, b.ID) })
	for i := range p.Approvals {
		slices.Sort(p.Approvals[i].Roles)
		slices.Sort(p.Approvals[i].Branches)
	}
	slices.SortStableFunc(p.Approvals, compareApprovals)
}

// checkGovernment checks only the form. It doesn't compile conditions, since the result depends
// on the version of the program.
func (p *Policy) checkGovernment() error {
	switch p.Separation {
	case "", StaticSeparation, DynamicSeparation, NoSeparation:
	default:
		return fmt.Errorf("separation is %.20q, want static, dynamic or none", p.Separation)
	}
	if len(p.Rules) > MaxRules {
		return fmt.Errorf("%d rules, at most %d", len(p.Rules), MaxRules)
	}
	for i := range p.Rules {
		r := &p.Rules[i]
		if err := r.Check(); err != nil {
			return fmt.Errorf("rule %d: %w", i, err)
		}
		if i > 0 && p.Rules[i-1].ID >= r.ID {
			return fmt.Errorf("rule %d: not sorted, or id %s appears twice", i, r.ID)
		}
	}
	if len(p.Approvals) > MaxOverrides {
		return fmt.Errorf("%d approvals, at most %d", len(p.Approvals), MaxOverrides)
	}
	for i := range p.Approvals {
		if err := p.Approvals[i].Check(); err != nil {
			return fmt.Errorf("approval %d: %w", i, err)
		}
		if i > 0 && compareApprovals(p.Approvals[i-1], p.Approvals[i]) >= 0 {
			return fmt.Errorf("approval %d: not sorted, or its selector appears twice", i)
		}
	}
	return nil
}

// Check returns an error if r can't be part of a policy. It doesn't compile the condition.
func (r *Rule) Check() error {
	switch {
	case !catalog.ValidName(r.ID):
		return fmt.Errorf("bad id %.140q", r.ID)
	case !slices.Contains(Branches(), r.Branch):
		return fmt.Errorf("branch is %.20q, want one of %v", r.Branch, Branches())
	case !slices.Contains(Severities(), r.Severity):
		return fmt.Errorf("severity is %.20q, want one of %v", r.Severity, Severities())
	case r.When == "" || len(r.When) > MaxCondition:
		return fmt.Errorf("when has %d bytes, want 1 to %d", len(r.When), MaxCondition)
	case !utf8.ValidString(r.When) || strings.ContainsFunc(r.When, func(c rune) bool { return c < ' ' || c == 0x7f }):
		return errors.New("when has a control character, or is not UTF-8")
	}
	return nil
}

// Check returns an error if a can't be part of a policy.
func (a *Approval) Check() error {
	o := Override{Gate: a.Gate, Workspace: a.Workspace, Kind: a.Kind, AtLeast: chain.Warn}
	if a.Gate != "" || a.Workspace != "" || a.Kind != "" {
		if err := o.Check(); err != nil {
			return err
		}
	}
	return a.Needs.Check()
}

// Check returns an error if n isn't valid.
func (n *Needs) Check() error {
	if n.Count < 1 || n.Count > MaxApprovals {
		return fmt.Errorf("count is %d, want 1 to %d", n.Count, MaxApprovals)
	}
	if len(n.Roles) == 0 {
		return errors.New("no roles")
	}
	branches := map[Branch]bool{}
	for i, r := range n.Roles {
		if _, err := ParseRole(string(r)); err != nil {
			return err
		}
		if i > 0 && n.Roles[i-1] >= r {
			return errors.New("roles are not sorted, or one appears twice")
		}
		branches[r.Branch()] = true
	}
	for i, b := range n.Branches {
		if !slices.Contains(Branches(), b) {
			return fmt.Errorf("branch is %.20q, want one of %v", b, Branches())
		}
		if i > 0 && n.Branches[i-1] >= b {
			return errors.New("branches are not sorted, or one appears twice")
		}
		if !branches[b] {
			return fmt.Errorf("branch %s must approve, but none of the roles belongs to it", b)
		}
	}
	if len(n.Branches) > n.Count {
		return fmt.Errorf("%d branches must approve, but the count is %d", len(n.Branches), n.Count)
	}
	if n.TTL < time.Second || n.TTL > MaxWait || n.TTL%time.Second != 0 {
		return fmt.Errorf("ttl is %v, want whole seconds from 1 s to %v", n.TTL, MaxWait)
	}
	if n.Wait < 0 || n.Wait > MaxWait || n.Wait%time.Second != 0 {
		return fmt.Errorf("wait is %v, want whole seconds up to %v", n.Wait, MaxWait)
	}
	return nil
}

// NeedsText returns the requirements as governance.escalate has them: codes such as
// "approvals=1", "role=approver", "branch=judicial", "wait=86400", "from=finance:2".
func (n *Needs) NeedsText() []string {
	var codes []string
	if n.Count > 0 {
		codes = append(codes, fmt.Sprintf("approvals=%d", n.Count))
	}
	for _, r := range n.Roles {
		codes = append(codes, "role="+string(r))
	}
	for _, b := range n.Branches {
		codes = append(codes, "branch="+string(b))
	}
	if n.Wait > 0 {
		codes = append(codes, fmt.Sprintf("wait=%d", int64(n.Wait.Seconds())))
	}
	for _, t := range n.Teams {
		codes = append(codes, t.String())
	}
	return codes
}
