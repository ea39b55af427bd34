package audit

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/cmd/exonode/audit/gocode"
	"github.com/exonode/exonode/cmd/exonode/audit/reconcile"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/auditrun"
	"github.com/exonode/exonode/internal/files/outfile"
	"github.com/exonode/exonode/internal/text/plural"
	"github.com/exonode/exonode/node/embedded"
)

func auditRunCommand(a *cli.App) *cobra.Command {
	var f findingFlags
	var refuse, away bool
	cmd := &cobra.Command{
		Use:   "run [flags] -- COMMAND [ARG...]",
		Short: "Find state changes that left no entry while tests ran",
		Long: `Run the tests of the Go module in this directory, and find state changes that left no
entry. For each change, the audit compares how often it ran, how often it was recorded,
and how many entries arrived. The counts come from Go's coverage, so your code isn't
modified.

COMMAND gets a private, empty ledger, which accepts events of any kind. A client that has
no address of its own finds the ledger through EXONODE_ADDR. If a test starts its own
ledger with package clienttest, those entries are counted too.

Two flags test what your code does when it can't record a change. With --refuse, the
ledger denies every event that has a gate. With --away, no node answers, and each call of
the client fails after 0.1 s. A change that happens anyway is a finding. Your tests are
expected to fail under these flags.

"exonode audit code --help" explains what counts as a change or a record, and how to
exempt a change.

Exit status:
- 0: There are no findings.
- 1: There are findings.
- 5: There are no findings, but the audit is incomplete. Either the tests failed, or
  --refuse denied nothing because no event had a gate.`,
		Example: `  exonode audit run -- go test ./...
  exonode audit run --refuse --sarif audit.sarif -- make test`,
		Args:                  cli.NeedCommand("exonode audit run -- go test ./..."),
		DisableFlagsInUseLine: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			mode := auditrun.Accept
			if refuse {
				mode = auditrun.Refuse
			} else if away {
				mode = auditrun.Away
			}
			if f.json {
				a.Output = "json"
			}
			return auditRun(cmd.Context(), a, &f, mode, args)
		},
	}
	flags := cmd.Flags()
	flags.SetInterspersed(false) // flags after the command belong to it
	flags.BoolVar(&refuse, "refuse", false, "deny every event that has a gate, and list the changes that happen anyway")
	flags.BoolVar(&away, "away", false, "make the ledger unreachable, and list the changes that happen anyway")
	cli.Exclusive(cmd, "refuse", "away")
	f.register(cmd)
	return cmd
}

func auditRun(ctx context.Context, a *cli.App, f *findingFlags, mode auditrun.Mode, args []string) error {
	if _, err := f.fresh(nil); err != nil { // before the tests run
		return err
	}
	code, err := analyse(ctx, &a.Printer)
	if err != nil {
		return err
	}
	r, err := newAuditedRun(ctx, mode, code)
	if err != nil {
		return err
	}
	defer r.close()
	failed, err := r.run(ctx, a, args)
	if err != nil {
		return err
	}
	profile, err := r.profile(ctx)
	if err != nil {
		return err
	}
	ledger, err := r.ledger(ctx)
	if err != nil {
		return err
	}
	res := reconcile.Compare(code, profile, ledger)
	out := &assessment{
		auditor: "exonode audit run", scope: strings.Join(append([]string{code.Module, string(mode)}, args...), " "), root: code.Root,
		changes: len(res.Changes), result: res, findings: &res.Findings, summary: func(p *cli.Page) string { return summariseRun(p, res) },
	}
	switch {
	case mode == auditrun.Accept && failed != nil:
		out.incomplete = cli.Failf(cli.CodeFailed, "correct the tests, then run the audit again", "the audit is incomplete: code that didn't run wasn't compared")
	case mode == auditrun.Refuse && !res.Denied:
		out.incomplete = cli.Failf(cli.CodeFailed, "call clienttest.Refused in a test: it can deny any kind", "the audit is incomplete: no event was denied, since --refuse only denies kinds with a gate")
	}
	if err := f.publish(ctx, a, out); err != nil {
		return err
	}
	if failed != nil {
		a.Note("The command failed (%v).", failed)
	}
	return out.status()
}

func summariseRun(p *cli.Page, res *reconcile.Result) string {
	var unsure []string
	for _, k := range res.Kinds {
		if k.Unknown && k.Records > 0 {
			unsure = append(unsure, k.Kind)
		}
	}
	if len(unsure) > 0 {
		p.Printf("Not compared one by one, since the code determines the kind while it runs: %s\n", cli.Visible(some(unsure, 10)))
	}
	return fmt.Sprintf("%s ran; %s", plural.Of(len(res.Changes), "change"), plural.Of(len(res.Findings), "finding"))
}

// auditedRun is a command with its private ledger. All of its files are in dir.
type auditedRun struct {
	mode   auditrun.Mode
	module string
	dir    string
	temp   *outfile.TempDir
	node   *embedded.Node
}

func newAuditedRun(ctx context.Context, mode auditrun.Mode, code *gocode.Result) (_ *auditedRun, err error) {
	r := &auditedRun{mode: mode, module: code.Module}
	if r.temp, err = outfile.NewTempDir("", "audit"); err != nil {
		return nil, cli.Failf(cli.CodeFile, "", "create a directory for the audit: %w", err)
	}
	r.dir = r.temp.Path
	defer func() {
		if err != nil {
			r.close()
		}
	}()
	if err := os.Mkdir(r.coverage(), 0o700); err != nil {
		return nil, err
	}
	if r.node, err = embedded.New(filepath.Join(r.dir, "node"), nil); err != nil {
		return nil, err
	}
	if mode == auditrun.Away {
		return r, nil
	}
	if err := r.node.Start(ctx); err != nil {
		return nil, err
	}
	if err := r.node.Register(ctx, permitted(code)...); err != nil {
		return nil, err
	}
	if mode == auditrun.Refuse {
		return r, r.node.RefuseGated(ctx)
	}
	return r, nil
}

// permitted returns the kinds for which the code asks for permission, or should.
func permitted(code *gocode.Result) (kinds []string) {
	for _, c := range code.Changes {
		if c.Permit && c.Kind != "" {
			kinds = append(kinds, c.Kind)
		}
		for _, r := range c.Records {
			if r.Permit && r.Kind != "" {
				kinds = append(kinds, r.Kind)
			}
		}
	}
	slices.Sort(kinds)
	return slices.Compact(kinds)
}

func (r *auditedRun) coverage() string { return filepath.Join(r.dir, "coverage") }
func (r *auditedRun) notes() string    { return filepath.Join(r.dir, "notes") }

func (r *auditedRun) close() {
	if r.node != nil {
		_ = r.node.Close() // its data is deleted
	}
	_ = r.temp.Remove()
}

// environment returns the environment of the command.
func (r *auditedRun) environment() ([]string, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	// Settings for other clusters would lead elsewhere.
	env := slices.DeleteFunc(os.Environ(), func(v string) bool {
		return strings.HasPrefix(v, "EXONODE_TOKEN") || strings.HasPrefix(v, "EXONODE_CLIENT_") || strings.HasPrefix(v, "EXONODE_CA")
	})
	// Each test binary is started by `audit test-binary`, since go test otherwise deletes the counters.
	// A cached result has none at all, hence -count.
	flags := fmt.Sprintf(`%s -cover -covermode=atomic -coverpkg=%s/... -count=1 '-exec="%s" audit test-binary'`, os.Getenv("GOFLAGS"), r.module, self)
	return append(env,
		"EXONODE_ADDR="+r.node.Addr(), auditrun.Env+"="+auditrun.Value(r.mode, r.notes()),
		coverageEnv+"="+r.coverage(), "GOCOVERDIR="+r.coverage(), "GOFLAGS="+strings.TrimSpace(flags)), nil
}

// run runs the command. Failed says how it failed, if it ran.
func (r *auditedRun) run(ctx context.Context, a *cli.App, args []string) (failed, err error) {
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Stdin = a.Stdin
	cmd.Stdout = cli.Unguarded(a.Stdout)
	cmd.Stderr = cli.Unguarded(a.Stderr)
	if a.Output == "json" {
		cmd.Stdout = cmd.Stderr
	}
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = 10 * time.Second
	if cmd.Env, err = r.environment(); err != nil {
		return nil, err
	}
	err = cmd.Run()
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if _, ended := errors.AsType[*exec.ExitError](err); ended {
		return err, nil
	} else if err != nil {
		return nil, cli.Failf(cli.CodeFile, "", "run the tests: %w", err)
	}
	return nil, nil
}

// profile returns the counters of all processes.
func (r *auditedRun) profile(ctx context.Context) (*reconcile.Profile, error) {
	var dirs []string
	for _, pattern := range []string{"covmeta.*", "*/covmeta.*"} {
		files, _ := fs.Glob(os.DirFS(r.coverage()), pattern) // the patterns are valid
		for _, file := range files {
			dirs = append(dirs, filepath.Join(r.coverage(), filepath.Dir(file)))
		}
	}
	if len(dirs) == 0 {
		return nil, cli.Failf(cli.CodeSource, "use `go test`, without its flags -exec and -cover=false; a process that is killed leaves no counts", "the command ran no Go code of module %s with coverage", r.module)
	}
	text := filepath.Join(r.dir, "profile")
	convert := exec.CommandContext(ctx, "go", "tool", "covdata", "textfmt", "-i="+strings.Join(slices.Compact(dirs), ","), "-o="+text)
	if out, err := convert.CombinedOutput(); err != nil {
		return nil, cli.Failf(cli.CodeSource, "", "read the coverage: %w: %s", err, strings.TrimSpace(string(out)))
	}
	file, err := os.Open(text)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return reconcile.ReadProfile(file)
}

// ledger returns what the private ledger and those of the tests received.
func (r *auditedRun) ledger(ctx context.Context) (l reconcile.Ledger, err error) {
	l = reconcile.Ledger{Mode: r.mode, Entries: map[string]int{}}
	if r.mode != auditrun.Away {
		if l.Entries, err = r.node.Kinds(ctx); err != nil {
			return l, err
		}
		if l.Gated, err = r.node.Gated(ctx); err != nil {
			return l, err
		}
	}
	if l.Notes, err = auditrun.Read(r.notes()); err != nil {
		return l, err
	}
	for _, n := range l.Notes {
		if n.Entries > 0 {
			l.Entries[n.Kind] += n.Entries
		}
	}
	return l, nil
}
