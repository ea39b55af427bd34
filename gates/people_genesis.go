package gates

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/exonode/exonode/gates/fields"
)

// FirstGrant, FirstKey and FirstToken are elements of the lists in the genesis document.
type (
	FirstGrant struct {
		Principal string `json:"principal"`
		Role      Role   `json:"role"`
		Scope     string `json:"scope,omitempty"`
	}
	FirstKey struct {
		Principal string `json:"principal"`
		PublicKey string `json:"public_key"` // hexadecimal
	}
	FirstToken struct {
		ID        string `json:"id"`
		Principal string `json:"principal"`
		Name      string `json:"name,omitempty"`
		Hash      string `json:"hash"`              // TokenHash, hexadecimal
		Expires   int64  `json:"expires,omitempty"` // Unix nanoseconds
	}
)

// Found returns s with the first principals of a chain. grants, keys and tokens are the elements
// of these lists in the genesis document. Without grants the chain is open, and s is unchanged.
// p is the document's policy, and the principals must be able to meet its requirements.
func (s State) Found(p *Policy, grants, keys, tokens [][]byte) (State, error) {
	if len(grants) == 0 {
		if len(keys)+len(tokens) > 0 {
			return s, fmt.Errorf("gates: keys or tokens without grants: %w", ErrOpen)
		}
		if err := cmp.Or(s.signable(p), s.staffs(p)); err != nil {
			return s, fmt.Errorf("gates: policy: %w", err)
		}
		return s, nil
	}
	next := s
	next.people = people{}
	for _, part := range []struct {
		name string
		list [][]byte
		add  func(*people, *fields.Reader) error
		want []string
	}{
		{"grants", grants, (*people).firstGrant, []string{"principal", "role", "scope"}},
		{"keys", keys, (*people).firstKey, []string{"principal", "public_key"}},
		{"tokens", tokens, (*people).firstToken, []string{"id", "principal", "name", "hash", "expires"}},
	} {
		for i, text := range part.list {
			r := fields.Read(text)
			err := cmp.Or(r.Err, only(r.Members, part.want))
			if err == nil {
				err = part.add(&next.people, r)
			}
			if err != nil {
				return s, fmt.Errorf("gates: %s[%d]: %w", part.name, i, err)
			}
		}
	}
	err := next.people.governed()
	if err == nil {
		err = cmp.Or(next.livesBy(p, ""), next.staffs(p))
	}
	if err != nil {
		return s, fmt.Errorf("gates: grants: %w", err)
	}
	return next, nil
}

// only returns an error if members has a member that isn't in want.
func only(members map[string][]byte, want []string) error {
	unknown := ""
	for name := range members {
		if !slices.Contains(want, name) && (unknown == "" || name < unknown) {
			unknown = name
		}
	}
	if unknown != "" {
		return fmt.Errorf("unknown member %.80q", unknown)
	}
	return nil
}

func (p *people) firstGrant(r *fields.Reader) error {
	g := Grant{Principal: r.Text("principal"), Role: Role(r.Text("role"))}
	scope := r.Text("scope")
	if r.Err != nil {
		return r.Err
	}
	if err := g.read(scope); err != nil {
		return err
	}
	return p.addGrant(g)
}

func (p *people) firstKey(r *fields.Reader) error {
	k := Key{Principal: r.Text("principal"), Public: r.Hex32("public_key")}
	if r.Err != nil {
		return r.Err
	}
	k.ID = KeyID(k.Public)
	return p.addKey(k)
}

func (p *people) firstToken(r *fields.Reader) error {
	t := Token{
		ID: r.Text("id"), Principal: r.Text("principal"), Name: r.Text("name"),
		Hash: r.Hex32("hash"), Expires: r.Integer("expires", math.MaxInt64),
	}
	if r.Err != nil {
		return r.Err
	}
	return p.addToken(t)
}
