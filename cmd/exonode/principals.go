package main

import (
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
)

// founder is one of a chain's first principals.
type founder struct {
	name  string
	roles []gates.Role
}

// defaultFounders returns a principal for every role, and enough of them for the built-in policies:
// another principal must approve an amendment or a veto. Only the responder declares emergencies, which
// skip approval, so that daily work needs no such right. If the branches are not kept apart, the operator
// has every role: `exonode dev` takes requests without a token for the operator's.
func defaultFounders(separation gates.Separation) []founder {
	operator := founder{"operator", []gates.Role{gates.Operator, gates.Approver, gates.Submitter, gates.Reader, gates.Auditor}}
	if separation == gates.NoSeparation {
		operator.roles = gates.Roles()
	}
	return []founder{
		operator,
		{"approver", []gates.Role{gates.Approver, gates.Reader}},
		{"legislator", []gates.Role{gates.Legislator, gates.Reader}},
		{"legislator2", []gates.Role{gates.Legislator, gates.Reader}},
		{"judge", []gates.Role{gates.Judge, gates.Reader}},
		{"judge2", []gates.Role{gates.Judge, gates.Reader}},
		{"responder", []gates.Role{gates.Responder, gates.Submitter, gates.Reader}},
		{"auditor", []gates.Role{gates.Auditor}},
		{"submitter", []gates.Role{gates.Submitter, gates.Reader}},
		{"reader", []gates.Role{gates.Reader}},
	}
}

// parseFounders reads the values of a flag, each NAME=role,role.
func parseFounders(flag string, texts []string) ([]founder, error) {
	var all []founder
	for _, text := range texts {
		name, list, ok := strings.Cut(text, "=")
		if !ok || !gates.ValidPrincipal(name) {
			return nil, usagef("%s %q: want NAME=role,role; a name consists of a-z, 0-9, and . _ - @", flag, text)
		}
		if slices.ContainsFunc(all, func(f founder) bool { return f.name == name }) {
			return nil, usagef("%s %s is given twice", flag, name)
		}
		f := founder{name: name}
		for role := range strings.SplitSeq(list, ",") {
			r, err := gates.ParseRole(strings.TrimSpace(role))
			if err != nil {
				return nil, usagef("%s %s: %w", flag, name, err)
			}
			f.roles = append(f.roles, r)
		}
		all = append(all, f)
	}
	return all, nil
}

// credentials are a founder's secrets, not written yet.
type credentials struct {
	founder
	token newBearer
	key   ed25519.PrivateKey
}

// found puts principals into a genesis document, each with a token and a key.
func found(g *fsm.Genesis, founders []founder) ([]credentials, error) {
	var all []credentials
	add := func(list *[]json.RawMessage, v any) {
		b, _ := json.Marshal(v) // texts and numbers always marshal
		*list = append(*list, b)
	}
	for _, f := range founders {
		_, key, err := ed25519.GenerateKey(nil)
		if err != nil {
			return nil, err
		}
		c := credentials{founder: f, token: newToken(), key: key}
		for _, r := range f.roles {
			add(&g.Grants, gates.FirstGrant{Principal: f.name, Role: r})
		}
		add(&g.Keys, gates.FirstKey{Principal: f.name, PublicKey: publicHex(publicOf(key))})
		add(&g.Tokens, gates.FirstToken{ID: c.token.id, Principal: f.name, Name: "init", Hash: publicHex(c.token.hash())})
		all = append(all, c)
	}
	return all, nil
}

// writeCredentials writes NAME.token and NAME.key for each principal into a new
// directory.
func writeCredentials(dir string, all []credentials) error {
	if err := os.Mkdir(dir, 0o700); err != nil {
		if errors.Is(err, os.ErrExist) {
			return failf(codeFile, "use another directory with --credentials", "the directory %s exists already", dir)
		}
		return misuse(codeFile, "", err)
	}
	for _, c := range all {
		if err := writeSecret(filepath.Join(dir, c.name+".token"), []byte(c.token.text()+"\n")); err != nil {
			return err
		}
		if err := writeKey(filepath.Join(dir, c.name+".key"), c.key); err != nil {
			return err
		}
	}
	return errors.Join(syncDirectory(dir), syncDirectory(filepath.Dir(filepath.Clean(dir))))
}

// rolesOf lists a founder's roles for people.
func rolesOf(f founder) string {
	if len(f.roles) == len(gates.Roles()) {
		return "every role"
	}
	names := make([]string, len(f.roles))
	for i, r := range f.roles {
		names[i] = string(r)
	}
	return strings.Join(names, ", ")
}
