package describe

import "testing"

// TestIncludes checks that a token's request can't carry anything but its own principal's role past an approver.
func TestIncludes(t *testing.T) {
	type change func(token, grant *Asked)
	asked := func(c change) bool {
		token := Asked{Sequence: 9, Workspace: "system", Kind: "auth.token.issue", ID: IncludingID([]uint64{7, 5, 12}, "x"), Subject: "token shop", Actor: "ann"}
		grant := Asked{Sequence: 7, Workspace: "system", Kind: "auth.grant", Subject: "submitter shop", Actor: "ann"}
		c(&token, &grant)
		return token.Includes(grant)
	}
	if !asked(func(_, _ *Asked) {}) {
		t.Error("the token's request doesn't include its role")
	}
	for name, c := range map[string]change{
		"a request that it doesn't name":  func(_, g *Asked) { g.Sequence = 6 },
		"a later request":                 func(_, g *Asked) { g.Sequence = 12 },
		"another principal's role":        func(_, g *Asked) { g.Subject = "submitter eve" },
		"a branch's role":                 func(_, g *Asked) { g.Subject = "operator shop" },
		"the role emergency":              func(_, g *Asked) { g.Subject = "emergency shop" },
		"a team":                          func(_, g *Asked) { g.Subject = "team:sre shop" },
		"another requester's grant":       func(_, g *Asked) { g.Actor = "bob" },
		"a revocation":                    func(_, g *Asked) { g.Kind = "auth.revoke" },
		"an application's event":          func(_, g *Asked) { g.Workspace = "default" },
		"a grant, as an application's ID": func(r, _ *Asked) { r.Workspace = "default" },
		"a grant, as another act":         func(r, _ *Asked) { r.Kind = "auth.token.revoke" },
	} {
		if asked(c) {
			t.Errorf("it includes %s", name)
		}
	}
}
