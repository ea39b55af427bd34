package gates

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"sort"
	"strings"
	"unicode/utf8"

	"github.com/exonode/exonode/catalog"
)

// Grant is a role that a principal has in a scope.
type Grant struct {
	// Sequence is that of the entry that made the grant, or 0 for a grant in the genesis document.
	Sequence  uint64
	Principal string
	Role      Role
	Scope     Scope
	// By is the principal that granted the role, or "" in the genesis document.
	By string
	// Expires is when the leader ends the grant, in Unix nanoseconds. 0 means never.
	Expires int64
}

func (g Grant) temporary() bool { return g.Expires != 0 }

// governs reports whether the holder of the grant can grant everything, permanently.
func (g Grant) governs() bool { return g.Role == Operator && g.Scope == Scope{} && !g.temporary() }

// Key is the public part of an Ed25519 key with which a principal signs decisions.
type Key struct {
	// ID is KeyID of Public.
	ID, Principal string
	Public        [32]byte
	// Sequence is that of the entry that registered the key.
	Sequence uint64
	// Revoked keys are kept, since a key belongs to one principal forever.
	Revoked bool
	// Vouched is set if the key goes back to a judge's word, given under a policy with a protect
	// list. The judge may have it, so it approves no protected events.
	Vouched bool
}

// Token is a credential of a principal. The state has only its hash.
type Token struct {
	ID, Principal string
	// Name describes the token's purpose.
	Name string
	// Hash is what TokenHash or CertificateToken returned.
	Hash [32]byte
	// Expires is when the token expires, in Unix nanoseconds. 0 means never.
	Expires  int64
	Sequence uint64
	By       string
}

// good reports whether the token is still valid at a given time.
func (t *Token) good(at int64) bool { return t.Expires == 0 || t.Expires > at }

// Suspension stops a principal from using its grants in a workspace and at a gate. "" means any.
type Suspension struct {
	Principal, Workspace, Gate string
	// Rule is the rule that fired, or "" if a judge suspended the principal.
	Rule string
	// Until is the end in Unix nanoseconds; 0 means until a judge lifts the suspension.
	Until    int64
	Sequence uint64
}

// stops reports whether the suspension applies to a principal in a workspace and at a gate.
// "" stands for all of them.
func (x *Suspension) stops(principal, workspace, gate string) bool {
	return x.Principal == principal && (x.Workspace == "" || x.Workspace == workspace) && (x.Gate == "" || x.Gate == gate)
}

// people holds grants, keys, tokens and suspensions. Its slices are sorted and never changed in
// place. It is empty in a chain without principals.
type people struct {
	grants      []Grant      // by compareGrants
	keys        []Key        // by ID
	tokens      []Token      // by ID
	suspensions []Suspension // by compareSuspensions
}

// Errors of entries that change principals' rights. Those that Fold returns also wrap ErrFold.
var (
	// ErrOpen: the genesis document has no principals, so nothing can be granted. Create a new
	// cluster with principals.
	ErrOpen = errors.New("this cluster was created without principals")
	// ErrNotAllowed: the principal may not do this, or not to this extent. Ask a principal
	// whose grants cover it.
	ErrNotAllowed = errors.New("not allowed")
	// ErrSeparation: the principal has a role of another branch, and policy
	// keeps the branches apart. Grant it to another principal.
	ErrSeparation = errors.New("the policy separates the branches")
	// ErrLastHolder: no other principal could act in the role. First give another principal the
	// role, a token and a key.
	ErrLastHolder = errors.New("a required role would have no holder")
	// ErrTokenKept: the principal's token was issued by someone who could not grant the role,
	// and who may still have a copy. Revoke the token first.
	ErrTokenKept = errors.New("the principal's token was issued by someone who could not grant this role and may still have a copy")
	// ErrBranch: the branch of the role, or the branch that the token's principal acts
	// for, must approve.
	ErrBranch = errors.New("a required branch has not approved")
	// ErrKeyTaken: a public key belongs to one principal forever. Create a new one.
	ErrKeyTaken = errors.New("the key is already registered")
	// ErrKeyProof: a signature that must come with a key is missing or wrong.
	ErrKeyProof = errors.New("the key's proof is not sufficient")
	// ErrUnknown: there is no such grant, key, token or suspension.
	ErrUnknown = errors.New("not found")
	// ErrExists: the grant or token already exists.
	ErrExists = errors.New("already exists")
	// ErrFull: the chain has reached the limit. Revoke some first.
	ErrFull = errors.New("the limit is reached")
)

// Limits on the principals of a chain. All of them are part of the folded state.
const (
	MaxPrincipal   = 64
	MaxGrants      = 10_000
	MaxKeys        = 10_000
	MaxTokens      = 10_000
	MaxSuspensions = 10_000
	// MaxKeysAlone is the number of keys, including revoked ones, up to which principals can
	// register keys without a judge. The rest is reserved. So an operator who creates
	// principals and tokens can't use up all keys.
	MaxKeysAlone = MaxKeys - 1000
	// MaxKeysEach limits the number of keys per principal, since principals register their own.
	MaxKeysEach = 128
	// MaxScoped limits the grants, and the tokens, that a restricted operator can create.
	MaxScoped = 1000
	maxLabel  = 128
	maxSource = 512 // the limit of the chain's format
	maxScope  = maxSource + 256
)

// ValidPrincipal reports whether a name can have grants. It consists of 1 to 64 of the characters
// a-z, 0-9, ".", "_", "-" and "@", and begins with a letter or a digit. The names that the cluster
// itself uses are excluded: "cluster", "local", and those of nodes, which contain a colon.
func ValidPrincipal(name string) bool {
	if len(name) < 1 || len(name) > MaxPrincipal || name == "cluster" || name == "local" {
		return false
	}
	for i := range len(name) {
		switch c := name[i]; {
		case c >= 'a' && c <= 'z', c >= '0' && c <= '9':
		case i > 0 && strings.IndexByte("._-@", c) >= 0:
		default:
			return false
		}
	}
	return true
}

// validLabel reports whether a text is printable UTF-8 of at most 128 bytes.
func validLabel(s string) bool {
	return len(s) <= maxLabel && utf8.ValidString(s) && !strings.ContainsFunc(s, func(c rune) bool { return c < ' ' || c == 0x7f })
}

// KeyID returns the ID of a public key: the first 16 hexadecimal digits of its hash.
func KeyID(public [32]byte) string {
	sum := sha256.Sum256(append([]byte("exonode/key-id/1\n"), public[:]...))
	return hex.EncodeToString(sum[:8])
}

// TokenHash hashes the secret part of a token. The secret is 256 random bits, so
// one hash is enough.
func TokenHash(id, secret string) [32]byte {
	return sha256.Sum256([]byte("exonode/token/1\n" + id + "\n" + secret))
}

// CertificateToken returns the ID and hash of the token that a client certificate stands for.
// They depend only on its public key, a SubjectPublicKeyInfo in DER. So a renewed certificate
// with the same key is the same token. TokenHash never hashes the same input, so neither
// credential can be used as the other.
func CertificateToken(publicKey []byte) (id string, hash [32]byte) {
	hash = sha256.Sum256(publicKey)
	return "cert" + hex.EncodeToString(hash[:8]), hash
}

// Open reports whether the genesis document has no grants. Then callers are not authenticated:
// each is "local" and may do everything.
func (p people) Open() bool { return len(p.grants) == 0 }

// Holds reports whether a principal has a role for a workspace, kind and source. "" stands for all
// of them. It returns false while the principal is suspended there, and true in an open chain.
func (s State) Holds(principal string, role Role, workspace, kind, source string) bool {
	if s.Open() {
		return true
	}
	covered := false
	want := Scope{Workspace: workspace, Kind: kind, Source: source}
	for _, g := range s.grantsOf(principal) {
		if g.Role == role && g.Scope.Covers(want) {
			covered = true
			break
		}
	}
	return covered && (len(s.people.suspensions) == 0 || !s.Suspended(principal, workspace, s.GateIn(workspace, kind)))
}

// Has reports whether a principal has a role in any scope, or the chain is open.
func (p people) Has(principal string, role Role) bool {
	return p.Open() || slices.ContainsFunc(p.grantsOf(principal), func(g Grant) bool { return g.Role == role })
}

// judges reports whether a principal is an active judge for everything in workspace system.
func (s State) judges(principal, kind string) bool {
	return s.Holds(principal, Judge, catalog.SystemWorkspace, kind, "")
}

// Submits reports whether a principal may submit an event. For a permit request, it reports
// whether the principal may perform the operation.
func (s State) Submits(principal string, e Event) bool {
	e = e.Operation()
	return s.Holds(principal, Submitter, e.Workspace, e.Kind, e.Source)
}

// Acts reports whether a principal has a role of a branch.
func (p people) Acts(principal string, b Branch) bool {
	return slices.ContainsFunc(p.grantsOf(principal), func(g Grant) bool { return g.Role.Branch() == b })
}

// holders returns the principals that have a grant for which want returns true, sorted.
func (p people) holders(want func(Grant) bool) []string {
	var names []string
	for _, g := range p.grants { // sorted by principal
		if want(g) && (len(names) == 0 || names[len(names)-1] != g.Principal) {
			names = append(names, g.Principal)
		}
	}
	return names
}

// Grants returns all grants, sorted by principal, role and scope. Callers must not change the
// result, or that of Keys, Tokens and Suspensions.
func (p people) Grants() []Grant { return p.grants }

// Keys returns all keys, including revoked ones, sorted by ID.
func (p people) Keys() []Key { return p.keys }

// Tokens returns the tokens that aren't revoked, sorted by ID.
func (p people) Tokens() []Token { return p.tokens }

// past reports whether deadlines have passed up to a time. 0 means never.
func (d docket) past(t int64) bool { return t != 0 && t <= d.covered }

// Suspensions returns the suspensions that have not ended, sorted by principal, workspace
// and gate.
func (s State) Suspensions() []Suspension {
	s.dropEnded()
	return s.people.suspensions
}

// Key returns a key by its ID, even if it is revoked.
func (p people) Key(id string) (Key, bool) {
	return find(p.keys, id, compareKey)
}

// Token returns a token by its ID. The caller must compare the hash of the shown secret, and
// check Expires.
func (p people) Token(id string) (Token, bool) {
	return find(p.tokens, id, compareToken)
}

// Suspended reports whether a principal is suspended in a workspace and at a gate. "" stands
// for all of them. A suspension ends when deadlines pass; see State.Covered.
func (s State) Suspended(principal, workspace, gate string) bool {
	return slices.ContainsFunc(s.people.suspensions, func(x Suspension) bool {
		return !s.past(x.Until) && x.stops(principal, workspace, gate)
	})
}

// grantsOf returns the grants of a principal.
func (p people) grantsOf(principal string) []Grant {
	all := p.grants
	from := sort.Search(len(all), func(i int) bool { return all[i].Principal >= principal }) // copies no grant
	to := from
	for to < len(all) && all[to].Principal == principal {
		to++
	}
	return all[from:to]
}

// NextLapse returns when the next of a principal's temporary grants ends after a time, or 0. Both are in Unix nanoseconds.
func (p people) NextLapse(principal string, after int64) (next int64) {
	for _, g := range p.grantsOf(principal) {
		if g.Expires > after && (next == 0 || g.Expires < next) {
			next = g.Expires
		}
	}
	return next
}

// Separated returns an error that wraps ErrSeparation if a principal has roles in two branches.
// A policy with static separation can't take effect then.
func (p people) Separated() error {
	for i, g := range p.grants {
		b := g.Role.Branch()
		for _, other := range p.grants[:i] {
			if o := other.Role.Branch(); other.Principal == g.Principal && b != "" && o != "" && o != b {
				return fmt.Errorf("%w: %s cannot be both %s and %s", ErrSeparation, g.Principal, other.Role, g.Role)
			}
		}
	}
	return nil
}

// satisfies returns an error if the principals that count could never give an approval.
func (p people) satisfies(a *Approval, counts func(principal string) bool) error {
	n := &a.Needs
	where := Scope{Workspace: a.Workspace, Kind: a.Kind}
	may := func(g Grant) bool {
		return slices.Contains(n.Roles, g.Role) && g.Scope.meets(where) && counts(g.Principal)
	}
	can := p.holders(may)
	if len(can) < n.Count {
		return fmt.Errorf("%d must approve, but only %d eligible principals have one of the roles %v", n.Count, len(can), n.Roles)
	}
	// Each approver acts for one branch. So any number of branches needs at least as many holders.
	for set := 1; set < 1<<len(n.Branches); set++ {
		var branches []Branch
		for i, b := range n.Branches {
			if set>>i&1 == 1 {
				branches = append(branches, b)
			}
		}
		can := p.holders(func(g Grant) bool { return slices.Contains(branches, g.Role.Branch()) && may(g) })
		if len(can) < len(branches) {
			return fmt.Errorf("branches %v must approve, but only %d eligible principals have one of the roles %v", branches, len(can), n.Roles)
		}
	}
	return nil
}

func find[E any](list []E, id string, compare func(E, string) int) (e E, ok bool) {
	i, ok := slices.BinarySearchFunc(list, id, compare)
	if ok {
		e = list[i]
	}
	return e, ok
}

func compareKey(k Key, id string) int { return cmp.Compare(k.ID, id) }

func compareToken(t Token, id string) int { return cmp.Compare(t.ID, id) }

func compareGrants(a, b Grant) int {
	return cmp.Or(cmp.Compare(a.Principal, b.Principal), cmp.Compare(a.Role, b.Role), a.Scope.compare(b.Scope))
}

func compareSuspensions(a, b Suspension) int {
	return cmp.Or(cmp.Compare(a.Principal, b.Principal), cmp.Compare(a.Workspace, b.Workspace), cmp.Compare(a.Gate, b.Gate))
}

// operates returns an error unless a principal is an operator for a scope and isn't
// suspended at the gate.
func (s *State) operates(by string, gate string, scope Scope) error {
	if s.Suspended(by, catalog.SystemWorkspace, gate) {
		return fmt.Errorf("%w: %.80s is suspended", ErrNotAllowed, by)
	}
	if !s.gives(by, scope) {
		return fmt.Errorf("%w: %.80s is not an operator for scope %q", ErrNotAllowed, by, scope)
	}
	return nil
}

// gives reports whether a principal is an operator for everything that a scope covers.
func (p *people) gives(by string, scope Scope) bool {
	return slices.ContainsFunc(p.grantsOf(by), func(g Grant) bool { return g.Role == Operator && g.Scope.Covers(scope) })
}

// givesAll reports whether a principal is an operator for everything that another
// one's grants cover.
func (p *people) givesAll(by, principal string) bool {
	return p.Has(by, Operator) && !slices.ContainsFunc(p.grantsOf(principal), func(g Grant) bool { return !p.gives(by, g.Scope) })
}

// leavesRoom returns an error if a restricted operator has reached its own limit of grants or
// tokens. It must not use up the room of all operators.
func (p *people) leavesRoom(by string, given int) error {
	if given >= MaxScoped && !p.gives(by, Scope{}) {
		return fmt.Errorf("%w: %d were created by %s", ErrFull, given, by)
	}
	return nil
}

// Signs reports whether a key is registered for a principal, and not revoked.
func (p people) Signs(principal, keyID string) bool {
	key, ok := p.Key(keyID)
	return ok && !key.Revoked && key.Principal == principal
}
