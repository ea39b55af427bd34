package govern

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/cmd/exonode/internal/onboarding/enrol"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/server/describe"
)

// tokenRoles are the roles that token issue grants along with a token.
type tokenRoles struct {
	names     []string
	scopeText string

	roles []gates.Role
	scope gates.Scope
	// plan is nil until the roles have been requested.
	plan *enrol.Plan
}

func (r *tokenRoles) addFlags(cmd *cobra.Command) {
	cmd.Flags().StringSliceVar(&r.names, "role", nil, "also grant these `roles`: submitter, reader or auditor")
	cmd.Flags().StringVar(&r.scopeText, "scope", "", "limit --role to `workspace=W kind=K source=S`; each part is optional, and kind=app includes app.* (default: no limit)")
	cli.CompleteFlag(cmd, "role", func() (names []string) {
		for _, role := range describe.ServiceRoles() {
			names = append(names, string(role))
		}
		return names
	})
}

// parse checks the flags.
func (r *tokenRoles) parse(cmd *cobra.Command) (err error) {
	if cmd.Flags().Changed("role") && len(r.names) == 0 {
		return cli.Usagef("--role is empty: choose submitter, reader or auditor")
	}
	if r.scopeText != "" && len(r.names) == 0 {
		return cli.Usagef("--scope limits a role, and not the token: add --role")
	}
	for _, name := range r.names {
		role := gates.Role(strings.TrimSpace(name))
		if !slices.Contains(describe.ServiceRoles(), role) {
			return cli.Usagef("--role is %q: choose submitter, reader or auditor; for another role or a team, first run `exonode grant add`", name)
		}
		if !slices.Contains(r.roles, role) {
			r.roles = append(r.roles, role)
		}
	}
	if r.scope, err = gates.ParseScope(r.scopeText); err != nil {
		return cli.Usagef("--scope: %w", err)
	}
	return nil
}

// requests returns the requests for the roles that wait for approval.
func (r *tokenRoles) requests() []uint64 {
	if r.plan == nil {
		return nil
	}
	return r.plan.Requests()
}

// grant asks for the roles that the principal lacks, and that no request would give it.
func (i *issuing) grant(ctx context.Context) error {
	r := i.roles
	if len(r.roles) == 0 || r.plan != nil {
		return nil
	}
	plan, err := enrol.PrepareRoles(ctx, i.client, i.want.Principal, r.roles, r.scope)
	if err != nil {
		return err
	}
	for _, note := range plan.Notes {
		i.app.Note("%s", note)
	}
	err = plan.Run(ctx)
	r.plan = plan
	return err
}

// tellRoles says where each role stands, and how to approve what waits.
func (i *issuing) tellRoles(ctx context.Context) {
	if i.roles.plan == nil {
		return
	}
	for _, step := range i.roles.plan.Steps {
		if step.Request == 0 {
			i.app.Note("%s has the %s", i.want.Principal, step.What)
		} else {
			i.app.Note("%s gets the %s once it is approved", i.want.Principal, step.What)
		}
	}
	requests := i.requests()
	if len(requests) == 0 {
		return
	}
	commands, _ := approveCommands(ctx, i.client, withoutIncluded(ctx, i.client, requests))
	i.app.Note("to approve it all, an approver runs:\n  %s", strings.Join(commands, "\n  "))
}

// requests returns all requests that wait for approval. The token's is the last.
func (i *issuing) requests() []uint64 {
	if i.request == 0 {
		return i.roles.requests()
	}
	return append(i.roles.requests(), i.request)
}
