package checkpoint

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/exonode/exonode/internal/text/plural"
)

// Limits of a policy. They are higher than those that c2sp.org/tlog-policy recommends.
const (
	MaxPolicy      = 1 << 20 // bytes
	maxPolicyNames = 1024    // for each of logs, witnesses, groups and members of a group
)

// NoQuorum is the name of the quorum that requires no cosignatures.
const NoQuorum = "none"

// ErrQuorum is wrapped if a note lacks signatures that the policy requires.
var ErrQuorum = errors.New("not enough signatures")

// Policy defines which logs are trusted, and which cosignatures are required
// (c2sp.org/tlog-policy).
type Policy struct {
	Logs      []PolicyLog
	Witnesses []PolicyWitness
	// Groups may contain witnesses and earlier groups.
	Groups []PolicyGroup
	// Quorum is the name of a witness or group, or NoQuorum.
	Quorum string
	// Size is the size of the tree whose entries define the witnesses, or 0 if it is unknown. A
	// client that follows changes of the witnesses never accepts an older policy. The file contains
	// Size in a comment, which other programs ignore.
	Size uint64
	// Retired lists the keys that came before these, oldest first. Only VerifyPast accepts them. The file has them in
	// comments too.
	Retired []Retired
}

// sizeComment starts the line with Size.
const sizeComment = "# exonode size "

// PolicyLog is a trusted log. Its key has the type Log or MLDSACosigner, which tlog-checkpoint
// recommends for new logs. The key's name is the log's origin. URL may be empty.
type PolicyLog struct {
	Key Key
	URL string
}

// PolicyWitness is a cosigner. Its key has the type Cosigner or MLDSACosigner. Name is only used
// within the policy. URL may be empty.
type PolicyWitness struct {
	Name string
	Key  Key
	URL  string
}

// PolicyGroup counts as a cosigner if at least Threshold of its members do.
type PolicyGroup struct {
	Name      string
	Threshold int
	Members   []string
}

// ParsePolicy parses a policy file. The error wraps ErrFormat and contains the line number.
func ParsePolicy(b []byte) (*Policy, error) {
	if len(b) > MaxPolicy {
		return nil, formatError("the trust file is too large; the limit is %d bytes", MaxPolicy)
	}
	p := new(policyReader)
	if len(b) > 0 && b[len(b)-1] != '\n' {
		return nil, formatError("the trust file's last line has no newline")
	}
	for i, line := range bytes.Split(b, []byte("\n")) {
		if bytes.ContainsFunc(line, func(r rune) bool { return r < ' ' && r != '\t' || r == 0x7f }) {
			return nil, formatError("trust file, line %d: it contains a control character", i+1)
		}
		fields := strings.FieldsFunc(string(line), func(r rune) bool { return r == ' ' || r == '\t' })
		if text, ok := strings.CutPrefix(string(line), sizeComment); ok {
			if size, err := parseDecimal(text); err == nil {
				p.Size = max(p.Size, size)
			}
		}
		var err error
		switch {
		case bytes.HasPrefix(line, []byte(retiredComment)):
			err = p.retired(fields[len(strings.Fields(retiredComment)):])
		case len(fields) > 0 && fields[0][0] != '#':
			err = p.line(fields)
		}
		if err != nil {
			return nil, fmt.Errorf("checkpoint: trust file, line %d: %w", i+1, err)
		}
	}
	if p.Quorum == "" {
		return nil, formatError("the trust file has no quorum line")
	}
	return &p.Policy, nil
}

// policyReader parses a policy line by line.
type policyReader struct {
	Policy
	// member reports whether a name is already a member of a group.
	member map[string]bool
}

func (p *policyReader) line(f []string) error {
	switch {
	case f[0] == "log" && (len(f) == 2 || len(f) == 3):
		return p.log(f[1:])
	case f[0] == "witness" && (len(f) == 3 || len(f) == 4):
		return p.witness(f[1:])
	case f[0] == "group" && len(f) >= 4:
		return p.group(f[1], f[2], f[3:])
	case f[0] == "quorum" && len(f) == 2:
		if p.Quorum != "" {
			return formatError("there is a second quorum line")
		}
		p.Quorum = f[1]
		if p.Quorum != NoQuorum && !p.defined(p.Quorum) {
			return formatError("quorum %q is not defined above this line", p.Quorum)
		}
		return nil
	}
	return formatError("%q: want log, witness, group or quorum, with its arguments", f[0])
}

func (p *policyReader) retired(f []string) error {
	r, err := parseRetired(f)
	p.Retired = append(p.Retired, r)
	return err
}

func (p *policyReader) log(f []string) error {
	k, err := ParseKey(f[0])
	switch {
	case err != nil:
		return err
	case k.Type == Cosigner:
		return formatError("key %q has type 0x04, a log's has 0x01 or 0x06", k.Name)
	case slices.ContainsFunc(p.Logs, func(o PolicyLog) bool { return bytes.Equal(o.Key.Public, k.Public) }):
		return formatError("log %q: another log has the same key", k.Name)
	case len(p.Logs) == maxPolicyNames:
		return formatError("more than %d logs", maxPolicyNames)
	}
	p.Logs = append(p.Logs, PolicyLog{Key: k, URL: strings.Join(f[1:], "")})
	return nil
}

func (p *policyReader) witness(f []string) error {
	k, err := ParseKey(f[1])
	switch {
	case err != nil:
		return err
	case k.Type == Log:
		return formatError("key %q has type 0x01, a witness's has 0x04 or 0x06", k.Name)
	case slices.ContainsFunc(p.Witnesses, func(o PolicyWitness) bool { return bytes.Equal(o.Key.Public, k.Public) }):
		return formatError("witness %q: another witness has the same key", f[0])
	case len(p.Witnesses) == maxPolicyNames:
		return formatError("more than %d witnesses", maxPolicyNames)
	}
	if err := p.define(f[0]); err != nil {
		return err
	}
	p.Witnesses = append(p.Witnesses, PolicyWitness{Name: f[0], Key: k, URL: strings.Join(f[2:], "")})
	return nil
}

func (p *policyReader) group(name, threshold string, members []string) error {
	if len(members) > maxPolicyNames || len(p.Groups) == maxPolicyNames {
		return formatError("more than %d groups, or members in a group", maxPolicyNames)
	}
	g := PolicyGroup{Name: name, Members: members}
	switch threshold {
	case "any":
		g.Threshold = 1
	case "all":
		g.Threshold = len(members)
	default:
		n, err := parseDecimal(threshold)
		if err != nil || n < 1 || n > uint64(len(members)) {
			return formatError("group %q: threshold %q, want all, any, or 1 to %d", name, threshold, len(members))
		}
		g.Threshold = int(n)
	}
	for _, m := range members {
		if !p.defined(m) {
			return formatError("group %q: member %q is not defined above this line", name, m)
		}
		if p.member[m] {
			return formatError("group %q: %q is already a member of a group", name, m)
		}
		if p.member == nil {
			p.member = map[string]bool{}
		}
		p.member[m] = true
	}
	if err := p.define(name); err != nil {
		return err
	}
	p.Groups = append(p.Groups, g)
	return nil
}

func (p *policyReader) define(name string) error {
	if name == NoQuorum || p.defined(name) {
		return formatError("the name %q is already taken", name)
	}
	return nil
}

func (p *policyReader) defined(name string) bool {
	return slices.ContainsFunc(p.Witnesses, func(w PolicyWitness) bool { return w.Name == name }) ||
		slices.ContainsFunc(p.Groups, func(g PolicyGroup) bool { return g.Name == name })
}

// String returns the policy in its file format, which ParsePolicy can read.
func (p *Policy) String() string {
	var b strings.Builder
	if p.Size > 0 {
		fmt.Fprintf(&b, "%s%d\n", sizeComment, p.Size)
	}
	for i := range p.Logs {
		fmt.Fprintln(&b, strings.TrimRight("log "+p.Logs[i].Key.String()+" "+p.Logs[i].URL, " "))
	}
	for i := range p.Witnesses {
		w := &p.Witnesses[i]
		fmt.Fprintln(&b, strings.TrimRight("witness "+w.Name+" "+w.Key.String()+" "+w.URL, " "))
	}
	for _, g := range p.Groups {
		fmt.Fprintln(&b, "group", g.Name, strconv.Itoa(g.Threshold), strings.Join(g.Members, " "))
	}
	fmt.Fprintln(&b, "quorum", p.Quorum)
	for i := range p.Retired {
		b.WriteString(p.Retired[i].line())
	}
	return b.String()
}

// Judgement lists the valid signatures that a policy found in a note.
type Judgement struct {
	// Log is the log's signature.
	Log Verified
	// Cosigned lists the valid cosignatures in the order of the policy.
	Cosigned []Cosigned
	// Retired is set if only retired keys have signed. Verdicts must say so.
	Retired *Retired
}

// Signed reports whether a log in the policy signed the note. This commits the log to the
// checkpoint, even if other signatures are missing or invalid.
func (j *Judgement) Signed() bool { return len(j.Log.Key.Public) > 0 }

// Cosigned is a valid cosignature by a witness in a policy.
type Cosigned struct {
	Witness string
	Verified
}

// Verify verifies a note against the policy. One of the policy's logs must have signed it, with the
// checkpoint's origin as its name, and so must a quorum of the witnesses. The error wraps
// ErrSignature or ErrQuorum. Verify returns the valid signatures in either case.
func (p *Policy) Verify(n *Note) (Judgement, error) {
	return p.judge(n.Checkpoint.Origin, "checkpoint", n.Verify)
}

// judge is Verify for a checkpoint or a step, as what says. verify is its method.
func (p *Policy) judge(origin, what string, verify func(...Key) ([]Verified, error)) (Judgement, error) {
	var j Judgement
	signed, forged := verify(p.logKeys(origin)...)
	if len(signed) > 0 {
		j.Log = signed[0]
	}
	counts := map[string]bool{NoQuorum: true}
	for _, w := range p.Witnesses {
		by, err := verify(w.Key)
		forged = cmp.Or(forged, err)
		if len(by) > 0 {
			counts[w.Name] = true
			j.Cosigned = append(j.Cosigned, Cosigned{w.Name, by[0]})
		}
	}
	switch {
	case forged != nil:
		return j, forged
	case !j.Signed():
		return j, fmt.Errorf("checkpoint: %w: no log in the trust file signed this %s of %q", ErrQuorum, what, origin)
	}
	for _, g := range p.Groups {
		have := 0
		for _, m := range g.Members {
			if counts[m] {
				have++
			}
		}
		counts[g.Name] = have >= g.Threshold
	}
	if !counts[p.Quorum] {
		return j, fmt.Errorf("checkpoint: %w: quorum %q needs more than %s", ErrQuorum, p.Quorum, plural.Of(len(j.Cosigned), "valid cosignature"))
	}
	return j, nil
}
