package govern

import (
	"context"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/cmd/exonode/internal/onboarding/founders"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/policyfile"
)

// amended returns the policy that an amendment with a file would put in force. It notes what it adds to the file.
func amended(ctx context.Context, pr *cli.Printer, c *client.Client, now, next *gates.Policy, document []byte) (*gates.Policy, error) {
	next = founders.Successor(now, next, document)
	if len(policyfile.UnguardedIn(next)) == 0 {
		return next, nil
	}
	principals, err := c.Principals(ctx, nil)
	if err != nil {
		return nil, err
	}
	var people []founders.Founder
	for _, p := range principals {
		person := founders.Founder{Name: p.Name}
		for _, g := range p.Grants {
			if g.Scope == "" {
				person.Roles = append(person.Roles, gates.Role(g.Role))
			}
		}
		people = append(people, person)
	}
	next, note, err := founders.WithSecondPerson(next, people)
	if err != nil {
		return nil, cli.Usagef("%w", err)
	}
	if note != "" {
		pr.Note("note: %s", note)
	}
	return next, nil
}
