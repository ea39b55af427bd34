package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chaos"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/gates"
)

// against configures a run for the cluster at --addr. Before anything is written there, it checks
// that each address responds and that the caller has the necessary roles. It counts each node once.
func (a *app) against(ctx context.Context, cfg *chaos.RunConfig) error {
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	if err := a.authenticate(&cfg.Client); err != nil {
		return err
	}
	cfg.VerifyArgs = a.callerArgs()
	at := make(map[string]string) // by node id
	var who client.Identity
	var members []client.Member
	for _, addr := range a.addrs {
		c, s, err := a.connectNode(ctx, addr)
		if err == nil {
			who, err = c.WhoAmI(ctx)
			err = errors.Join(err, c.Close())
		}
		if is[*failure](err) || errors.Is(err, context.Canceled) {
			return err
		}
		if err != nil {
			hint := "nothing was run"
			if api.CodeOf(err) == "" {
				hint += ": set --addr to addresses of a running cluster, or omit --against to start one"
			}
			return misuse("", hint, fmt.Errorf("%s: %w", addr, err))
		}
		if before, known := at[s.NodeID]; known {
			fmt.Fprintf(a.stderr, "%s and %s are the same node, which counts once\n", before, addr)
			continue
		}
		if len(members) > 0 && !slices.ContainsFunc(members, func(m client.Member) bool { return m.NodeID == s.NodeID }) {
			return misuse("", "nothing was run: use addresses of a single cluster", fmt.Errorf("%s and %s belong to different clusters", cfg.Addrs[0], addr))
		}
		at[s.NodeID], members = addr, s.Members
		cfg.Addrs = append(cfg.Addrs, addr)
	}
	for _, m := range members {
		if m.Suffrage != "none" && at[m.NodeID] == "" {
			cfg.Others = append(cfg.Others, title(m))
			fmt.Fprintf(a.stderr, "%s has no address in --addr, so it is not compared\n", title(m))
		}
	}
	if who.Open {
		return nil
	}
	cfg.NoApprover = true
	fmt.Fprintf(a.stderr, "running as %s, without events that need approval: requesters cannot approve their own\n", who.Name)
	return mayRun(who)
}

// callerArgs returns the flags with the caller's credentials and TLS settings.
func (a *app) callerArgs() (args []string) {
	for _, f := range [][]string{{"--tls-ca", a.tlsCA}, {"--token-file", a.tokenFile}, {"--client-cert", a.clientCert}, {"--client-key", a.clientKey}} {
		if f[1] != "" {
			args = append(args, f...)
		}
	}
	return args
}

// mayRun returns an error if the caller lacks a role that a run requires.
func mayRun(who client.Identity) error {
	var lacks []string
	for _, need := range []struct {
		role   gates.Role
		scopes []string // any of them
	}{{gates.Submitter, []string{"", "workspace=chaos"}}, {gates.Auditor, []string{""}}} {
		if !slices.ContainsFunc(who.Grants, func(g client.Grant) bool { return g.Role == string(need.role) && slices.Contains(need.scopes, g.Scope) }) {
			lacks = append(lacks, string(need.role))
		}
	}
	if len(lacks) == 0 {
		return nil
	}
	return misuse("", "nothing was run: use another principal's token with --token-file, or grant the roles with `exonode grant add`",
		fmt.Errorf("a run requires the roles submitter (in workspace chaos) and auditor (without a scope): %s lacks %s", who.Name, strings.Join(lacks, " and ")))
}

// secondWord returns a context that outlives the signal that ends ctx, and ends with the next one.
func secondWord(ctx context.Context) (context.Context, func()) {
	on, cancel := context.WithCancel(context.WithoutCancel(ctx))
	again := make(chan os.Signal, 1)
	unwatch := context.AfterFunc(ctx, func() {
		signal.Notify(again, os.Interrupt, syscall.SIGTERM)
		select {
		case <-again:
			cancel()
		case <-on.Done():
		}
	})
	return on, func() {
		unwatch()
		signal.Stop(again)
		cancel()
	}
}
