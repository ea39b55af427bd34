package gates

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/exonode/exonode/gates/fields"
)

// SignIn is an item of a policy. It accepts some ID tokens of an OpenID Connect provider, and maps
// them to principals and teams.
type SignIn struct {
	// Issuer is the provider's URL. Audience must be in the token's claim "aud". For people, it is
	// the client ID.
	Issuer, Audience string
	// Match lists claims and the values that they must have, sorted by claim.
	Match []Pair
	// An item has either a Domain or a Principal. With Domain, the verified e-mail address
	// NAME@Domain is principal NAME.
	Domain, Principal string
	// Teams maps the provider's groups to teams, sorted by group.
	Teams []Pair
	// GroupsClaim names the claim that has the groups, or is "" for the default.
	GroupsClaim string
	// TTL is how long a session lasts, in whole seconds.
	TTL time.Duration
}

// GroupsIn returns the name of the claim that has the groups.
func (in *SignIn) GroupsIn() string { return cmp.Or(in.GroupsClaim, "groups") }

// Pair is an element of a sorted mapping.
type Pair struct{ Key, Value string }

// Limits on the sign-in items of a policy.
const (
	MaxSignIns    = 256
	MaxSessionTTL = 7 * 24 * time.Hour
	maxPairs      = 64
	maxClaim      = 255 // the limit for subjects in OpenID Connect Core, section 2
)

var (
	issuerForm = regexp.MustCompile(`^(https://[a-zA-Z0-9.:\[\]-]+|http://(localhost|127\.0\.0\.1|\[::1\])(:[0-9]+)?)(/[a-zA-Z0-9._~%/-]*)?$`)
	domainForm = regexp.MustCompile(`^[a-z0-9-]+(\.[a-z0-9-]+)*$`)
)

// validClaim reports whether a text can be a claim's name or value, or a subject.
func validClaim(s string) bool {
	return s != "" && len(s) <= maxClaim && utf8.ValidString(s) && !strings.ContainsFunc(s, func(c rune) bool { return c < ' ' || c == 0x7f })
}

// Check returns an error if in can't be part of a policy.
func (in *SignIn) Check() error {
	identifies := func(p Pair) bool {
		return !slices.Contains([]string{"iss", "aud", "email_verified", "xms_edov"}, p.Key)
	}
	switch {
	case !validClaim(in.Issuer) || !issuerForm.MatchString(in.Issuer):
		return fmt.Errorf("issuer is %.80q: want an https URL without a query; http is only for localhost", in.Issuer)
	case !validClaim(in.Audience):
		return fmt.Errorf("audience is %.80q: want 1 to %d printable bytes", in.Audience, maxClaim)
	case (in.Domain == "") == (in.Principal == ""):
		return errors.New("want either domain, for people with an e-mail address there, or principal")
	case in.Domain != "" && (!validClaim(in.Domain) || !domainForm.MatchString(in.Domain)):
		return fmt.Errorf("domain is %.80q: want the part of an e-mail address after the @, in lower case", in.Domain)
	case in.Principal != "" && !ValidPrincipal(in.Principal):
		return fmt.Errorf("bad principal %.80q", in.Principal)
	case in.Principal != "" && !slices.ContainsFunc(in.Match, identifies):
		return fmt.Errorf("every user of the provider could sign in as %s: add match with a claim that identifies the caller, such as sub", in.Principal)
	case in.GroupsClaim != "" && (!validClaim(in.GroupsClaim) || len(in.Teams) == 0):
		return fmt.Errorf("groups_claim is %.80q: want the name of a claim, and teams that map its values", in.GroupsClaim)
	case in.TTL < time.Second || in.TTL > MaxSessionTTL || in.TTL%time.Second != 0:
		return fmt.Errorf("ttl is %v, want whole seconds from 1 s to 7 days", in.TTL)
	}
	return cmp.Or(checkPairs("match", in.Match), checkPairs("teams", in.Teams))
}

func checkPairs(name string, pairs []Pair) error {
	if len(pairs) > maxPairs {
		return fmt.Errorf("%s has %d elements, at most %d", name, len(pairs), maxPairs)
	}
	for i, p := range pairs {
		if !validClaim(p.Key) || !validClaim(p.Value) {
			return fmt.Errorf("%s has %.80q: %.80q, want 1 to %d printable bytes each", name, p.Key, p.Value, maxClaim)
		}
		if i > 0 && pairs[i-1].Key >= p.Key {
			return fmt.Errorf("%s is not sorted, or %q appears twice", name, p.Key)
		}
	}
	return nil
}

// CheckSignIn returns an error if an item can't follow the policy's first n sign-in items.
func (p *Policy) CheckSignIn(in *SignIn, n int) error {
	if err := in.Check(); err != nil {
		return err
	}
	for _, t := range in.Teams {
		if err := CheckTeam(p.Teams, t.Value); err != nil {
			return err
		}
	}
	for _, earlier := range p.SignIn[:n] {
		if in.Domain != "" && earlier.Domain != "" && in.Domain != earlier.Domain {
			return fmt.Errorf("ann@%s and ann@%s would be the same principal: use one domain, and match and principal for other people", earlier.Domain, in.Domain)
		}
		if in.Issuer == earlier.Issuer && in.Audience == earlier.Audience && in.Domain == earlier.Domain && slices.Equal(in.Match, earlier.Match) {
			return errors.New("an earlier item accepts the same tokens")
		}
	}
	return nil
}

func (p *Policy) checkSignIns() error {
	if len(p.SignIn) > MaxSignIns {
		return fmt.Errorf("sign_in has %d items, at most %d", len(p.SignIn), MaxSignIns)
	}
	for i := range p.SignIn {
		if err := p.CheckSignIn(&p.SignIn[i], i); err != nil {
			return fmt.Errorf("sign_in %d: %w", i, err)
		}
	}
	return nil
}

// Hash identifies the item in entries: it is the SHA-256 of its canonical form.
func (in *SignIn) Hash() [32]byte {
	w := &policyWriter{b: []byte{'{'}}
	in.write(w)
	return sha256.Sum256(append(w.b, '}'))
}

// writeSignIns writes the member "sign_in", unless the list is empty. The items keep their order, and
// texts are escaped like conditions:
//
//	{"issuer":URL,"audience":TEXT,["match":{CLAIM:TEXT...},] "domain":NAME|"principal":NAME,
//	 ["teams":{GROUP:TEAM...},] ["groups_claim":TEXT,] "ttl":SECONDS}
func writeSignIns(w *policyWriter, list []SignIn) {
	if len(list) > 0 {
		writeObjects(w, "sign_in", list, (*SignIn).write)
	}
}

func (in *SignIn) write(w *policyWriter) {
	w.text("issuer", in.Issuer)
	w.text("audience", escapeCondition.Replace(in.Audience))
	writePairs(w, "match", in.Match)
	w.text("domain", in.Domain)
	w.text("principal", in.Principal)
	writePairs(w, "teams", in.Teams)
	w.text("groups_claim", escapeCondition.Replace(in.GroupsClaim))
	w.integer("ttl", int64(in.TTL/time.Second))
}

func writePairs(w *policyWriter, name string, pairs []Pair) {
	if len(pairs) == 0 {
		return
	}
	w.member(name, "{")
	for _, p := range pairs {
		w.text(escapeCondition.Replace(p.Key), escapeCondition.Replace(p.Value))
	}
	w.b = append(w.b, '}')
}

func readSignIn(r *fields.Reader) SignIn {
	return SignIn{
		Issuer: r.Text("issuer"), Audience: r.Text("audience"), Domain: r.Text("domain"), Principal: r.Text("principal"),
		Match: fields.Value(r, "match", readPairs), Teams: fields.Value(r, "teams", readPairs), GroupsClaim: r.Text("groups_claim"),
		TTL: time.Duration(r.Integer("ttl", int64(MaxSessionTTL/time.Second))) * time.Second,
	}
}

func readPairs(text []byte) (pairs []Pair, _ error) {
	r := fields.Read(text)
	for _, key := range slices.Sorted(maps.Keys(r.Members)) {
		pairs = append(pairs, Pair{key, r.Text(key)})
	}
	return pairs, r.Err
}
