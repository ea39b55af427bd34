package gates

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Identity is what a policy makes of an ID token.
type Identity struct {
	// Item is the first item that accepts the token.
	Item               *SignIn
	Subject, Principal string
	// Teams are sorted.
	Teams []string
}

// Trusts reports whether a sign-in item names an issuer.
func (p *Policy) Trusts(issuer string) bool {
	return slices.ContainsFunc(p.SignIn, func(in SignIn) bool { return in.Issuer == issuer })
}

// Identify maps the verified claims of an issuer's ID token to a principal and its teams. If no item
// accepts them, the error gives each item's reason. It quotes no values of the policy, since the
// caller may not read it. Only the leader calls Identify: entries don't record claims.
func (p *Policy) Identify(issuer string, claims map[string][]string) (Identity, error) {
	if len(claims["sub"]) != 1 || !validClaim(claims["sub"][0]) {
		return Identity{}, errors.New("the ID token has no valid subject")
	}
	var reasons []string
	audiences := claims["aud"]
	for i := range p.SignIn {
		in := &p.SignIn[i]
		if in.Issuer != issuer || !slices.Contains(audiences, in.Audience) {
			continue
		}
		principal, err := p.principalOf(in, claims)
		if err == nil {
			return Identity{in, claims["sub"][0], principal, in.teamsOf(claims[in.GroupsIn()])}, nil
		}
		if !slices.Contains(reasons, err.Error()) {
			reasons = append(reasons, err.Error())
		}
	}
	if reasons == nil {
		reasons = []string{fmt.Sprintf("its audience is %.200q", strings.Join(audiences, ", "))}
	}
	return Identity{}, fmt.Errorf("the policy does not accept the ID token of %q: %.600s", claims["sub"][0], strings.Join(reasons, "; "))
}

func (p *Policy) principalOf(in *SignIn, claims map[string][]string) (string, error) {
	for _, want := range in.Match {
		if !slices.Contains(claims[want.Key], want.Value) {
			return "", fmt.Errorf("its claim %s is %.200q", want.Key, strings.Join(claims[want.Key], ", "))
		}
	}
	byEmail := in.Domain != "" || slices.ContainsFunc(in.Match, func(m Pair) bool { return m.Key == "email" })
	if byEmail && (len(claims["email"]) != 1 || !emailVerified(claims)) {
		return "", errors.New("it has no verified e-mail address")
	}
	if in.Domain == "" {
		return in.Principal, nil
	}
	email := claims["email"][0]
	name, domain, _ := strings.Cut(strings.Map(lowerASCII, email), "@")
	switch {
	case domain != in.Domain:
		return "", fmt.Errorf("its e-mail address %.200q is in another domain", email)
	case !ValidPrincipal(name) || p.reserves(name):
		return "", fmt.Errorf("the name in its e-mail address %.200q is reserved, or not valid for a principal", email)
	}
	return name, nil
}

// emailVerified reports whether the provider vouches for the claim "email". Microsoft Entra sends xms_edov
// instead of the standard claim.
func emailVerified(claims map[string][]string) bool {
	if verified := claims["email_verified"]; len(verified) > 0 {
		return slices.Equal(verified, []string{"true"})
	}
	return slices.Equal(claims["xms_edov"], []string{"true"}) || slices.Equal(claims["xms_edov"], []string{"1"})
}

// SignsIn reports whether a principal can sign in with an e-mail address.
func (p *Policy) SignsIn(principal string) bool {
	return slices.ContainsFunc(p.SignIn, func(in SignIn) bool { return in.Domain != "" }) &&
		!strings.Contains(principal, "@") && !p.reserves(principal)
}

// lowerASCII leaves other letters alone. Unicode would map the Kelvin sign to k, and so two addresses
// to one principal.
func lowerASCII(c rune) rune {
	if c >= 'A' && c <= 'Z' {
		return c + 'a' - 'A'
	}
	return c
}

// reserves reports whether a name is kept from e-mail addresses. A mailbox such as ci@ or operator@
// must not become another item's principal, or one that `exonode init` names after its role, with
// or without a number.
func (p *Policy) reserves(name string) bool {
	role := strings.TrimRight(name, "0123456789")
	return role == "responder" || slices.Contains(Roles(), Role(role)) ||
		slices.ContainsFunc(p.SignIn, func(in SignIn) bool { return in.Principal == name })
}

func (in *SignIn) teamsOf(groups []string) (teams []string) {
	for _, t := range in.Teams {
		if slices.Contains(groups, t.Key) {
			teams = append(teams, t.Value)
		}
	}
	slices.Sort(teams)
	return slices.Compact(teams)
}
