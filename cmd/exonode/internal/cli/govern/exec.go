package govern

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/text/textfile"
)

// Exit statuses of exec that aren't the command's, as in shells and env.
const (
	exitUnreported = 125 // the command succeeded, but was not recorded
	exitNotAllowed = 126 // the command was not run
	exitNoCommand  = 127 // the command was not found
)

// execKind is the kind of the event that reports a command.
const execKind = "shell.exec"

// execFlags are the flags of exec.
type execFlags struct {
	kind, gate, workspace, source, subject, effect, data string
	ttl                                                  time.Duration
	// limited is set if --timeout also limits the wait for approval.
	limited bool
}

func execCommand(a *cli.App) *cobra.Command {
	var f execFlags
	cmd := &cobra.Command{
		Use:   "exec [flags] -- COMMAND [ARG...]",
		Short: "Run a command if the policy allows it, and record the outcome",
		Long: `Ask the cluster for a permit, run COMMAND, and record its outcome as an event. COMMAND
never runs without a permit. If the policy requires approval, exec prints who can give it,
and waits. If you interrupt the wait, exec withdraws the request. It does the same if you
set --timeout, and that time passes.

The event's kind is ` + execKind + ` by default. Choose another with --kind, or pass --gate to
choose the kind that uses that gate. If the kind requires further fields, give them in
--data.

The event also contains the command line, the exit status, the duration and two SHA-256
hashes. output_hash is the hash of standard output. It is omitted if the output went to a
terminal, or was not read to its end. args_hash is the hash of the arguments, followed by
--data. For this hash, the arguments are written as netstrings: "deploy web" becomes
"6:deploy,3:web,".

A condition in the policy can read the command line from the field "command". It can also
read the fields of --data. The cluster records both, even if it denies the command, and
keeps them until they are redacted.

In the command line, exec masks the passwords and tokens that it recognises, as exoguard
does. Conditions and approvers see the masks, and COMMAND gets the real values. The masked
line then counts as the only argument in args_hash, and output_hash is omitted, so that
neither hash confirms a guess. --data and --subject are recorded as you type them.

One second after COMMAND ends, exec closes its output. If COMMAND starts a background
process, redirect the output of that process:

  sh -c './serve > log 2>&1 &'

The exit status is that of COMMAND, except in these cases:
- 125: COMMAND succeeded, but its outcome could not be recorded.
- 126: COMMAND was not run, because it got no permit or the cluster was unreachable.
- 127: COMMAND was not found.

See docs/govern/guard-command.md.`,
		Example: `  exonode exec --subject 'web 7.1' --effect risk=0.6 -- ./deploy.sh web 7.1
  exonode exec --kind app.remove --data '{"app_name":"web","version":"7.0"}' -- ./remove.sh web`,
		Args:                  cli.NeedCommand("exonode exec -- COMMAND [ARG...]"),
		DisableFlagsInUseLine: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			f.limited = cmd.Flags().Changed("timeout")
			return runExec(cmd.Context(), a, &f, args)
		},
	}
	flags := cmd.Flags()
	flags.SetInterspersed(false) // flags after the command belong to it
	flags.StringVar(&f.kind, "kind", "", "`kind` of the event (default: "+execKind+")")
	flags.StringVar(&f.gate, "gate", "", "choose the kind that uses this `gate`; there must be only one")
	flags.StringVar(&f.workspace, "workspace", api.DefaultWorkspace, "`workspace` of the events")
	flags.StringVar(&f.source, "source", "", "`source` of the events (default: exonode-cli:HOST)")
	flags.StringVar(&f.subject, "subject", "", "description for approvers (default: the command's name)"+cli.Permanent)
	flags.StringVar(&f.effect, "effect", "", "`effect` of the command, if it is higher than the gate assumes, as in risk=0.6,security=0.2")
	flags.StringVar(&f.data, "data", "", "further fields of the event, as a `JSON` object")
	flags.DurationVar(&f.ttl, "ttl", 24*time.Hour, "the command must start within this time after its approval")
	cli.MarkSettings(flags, "workspace", "source")
	cli.CompleteFlag(cmd, "kind", cli.KindNames)
	cli.CompleteFlag(cmd, "gate", cli.GateNames)
	return cmd
}

// notRun marks an error as the reason why the command was not run. Usage errors stay as they are.
func notRun(err error) error {
	if cli.ExitStatus(err) == cli.ExitUsage {
		return err
	}
	return cli.WithStatus(exitNotAllowed, err)
}

func runExec(ctx context.Context, a *cli.App, f *execFlags, args []string) error {
	path, err := exec.LookPath(args[0])
	if errors.Is(err, fs.ErrPermission) {
		return cli.WithStatus(exitNotAllowed, cli.Failf(cli.CodeFile, "no permit was requested", "run the command: %w", err))
	} else if err != nil {
		return cli.WithStatus(exitNoCommand, cli.Failf(cli.CodeFile, "no permit was requested", "run the command: %w", err))
	}
	line := maskedLine(args)
	action, err := f.action(args, line)
	if err != nil {
		return err
	}
	action.Waits = a.TellWaiting
	ctx, stop := signal.NotifyContext(ctx, endings()...)
	defer stop()
	// Without this, SIGPIPE would end exec once its reader is gone.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	c, err := a.ConnectTo(ctx, a.Addrs, client.Config{Sender: true})
	if err != nil {
		return notRun(err)
	}
	defer c.Close()
	// Refuse now if the outcome could not be reported later.
	sample := execution{Command: line, OutputHash: catalog.ArgsHash(nil, "")}
	event, err := action.Event(client.Permit{}, sample.outcome())
	if err != nil {
		return cli.Misuse("", "", err)
	}
	if action.Kind, err = reportKind(ctx, c, f, event.Payload); err != nil {
		return notRun(err)
	}
	waiting := ctx
	cancel := func() {}
	if f.limited {
		waiting, cancel = context.WithTimeout(ctx, a.Timeout)
	}
	defer cancel()
	c.Reader = a.WarnOfOutages(c.Reader)
	permit, err := c.AwaitPermit(waiting, action)
	if errors.Is(err, context.Canceled) {
		err = &cli.Failure{Code: cli.CodeInterrupted, Hint: "nothing was run", Err: err}
	} else if err != nil && waiting.Err() != nil {
		err = &cli.Failure{Code: cli.CodeTimeout, Hint: "nothing was run; without --timeout, exec waits until the request is decided", Err: err}
	}
	if permit.Sequence == 0 {
		return notRun(err)
	}
	// From here on there is a permit. Report its outcome even if nothing was run.
	done := execution{Command: line}
	if err == nil {
		err = runCommand(ctx, a, path, args, &done)
	}
	if hasMasks(args, line) {
		done.OutputHash = "" // the output may repeat a secret
	}
	if err != nil {
		done.ExitCode = exitNotAllowed
		done.Problem, _ = a.Describe(err)
		fmt.Fprintln(a.Stderr, a.Explain(err))
		// If the permit can't be given back, the event says that nothing ran.
		if back, err := c.Tell(context.WithoutCancel(ctx), permit.Sequence, api.CallReport{Outcome: api.NotRun}); err == nil {
			printReported(&a.Printer, permit, client.Ack{Sequence: back.Sequence}, &done)
			return cli.WithStatus(exitNotAllowed, cli.ErrSilent)
		}
	}
	ack, err := c.Append(context.WithoutCancel(ctx), reportOf(&action, permit, done.outcome()))
	if err != nil {
		err = fmt.Errorf("%s ran under permit %d, but its outcome is not reported: %w", action.Kind, permit.Sequence, err)
		if _, waits := escalated(err); !waits { // otherwise, the permit has ended, and the report waits for approval
			err = &cli.Failure{Hint: "report it once the cluster is reachable:\n  " + reportLater(&action, permit, done.outcome()), Err: err}
		}
		fmt.Fprintln(a.Stderr, a.Explain(err))
		if done.ExitCode == 0 {
			return cli.WithStatus(exitUnreported, cli.ErrSilent)
		}
	} else {
		printReported(&a.Printer, permit, ack, &done)
	}
	if done.ExitCode != 0 {
		return cli.WithStatus(done.ExitCode, cli.ErrSilent)
	}
	return nil
}

// reportLater returns the command that reports the outcome later.
func reportLater(of *client.Action, p client.Permit, o client.Outcome) string {
	event := reportOf(of, p, o)
	words := []string{
		"exonode", "submit", "--workspace", of.Workspace, "--source", of.Source, "--id", of.ID, "--kind", of.Kind, "--subject", of.Subject,
		"--cause", fmt.Sprint(p.Sequence), "--data", string(event.Payload),
	}
	if of.Effect != nil {
		words = append(words, "--effect", api.FormatEffect(*of.Effect))
	}
	return cli.Quoted(words)
}

// printReported prints the entries that record the command, to standard error: standard output belongs
// to the command.
func printReported(pr *cli.Printer, p client.Permit, ack client.Ack, done *execution) {
	if pr.Output != "json" {
		pr.Note("exonode: allowed by entry %d, reported by entry %d", p.Sequence, ack.Sequence)
		return
	}
	e := json.NewEncoder(pr.Stderr)
	// Ignore the error: if nobody reads standard error, nothing is lost.
	_ = e.Encode(map[string]any{"permit": p.Sequence, "sequence": ack.Sequence, "exit_code": done.ExitCode})
}

// action returns the action to request a permit for. line is the masked command line.
func (f *execFlags) action(args []string, line string) (client.Action, error) {
	action := client.Action{
		ID: strings.ToLower(rand.Text()), Workspace: f.workspace, Source: cmp.Or(f.source, cli.DefaultSource()),
		Subject: cmp.Or(f.subject, filepath.Base(args[0])), TTL: f.ttl, Command: args, Payload: []byte(f.data),
	}
	if hasMasks(args, line) { // the node gets these, and records their hash
		action.Command = []string{line}
	}
	if f.ttl < time.Second {
		return action, cli.Usagef("--ttl is %v: want at least 1s", f.ttl)
	}
	if err := gates.CheckGate(f.gate); err != nil {
		return action, cli.Misuse("", "", err)
	}
	var err error
	if action.Effect, err = cli.ParseEffect(f.effect); err != nil {
		return action, err
	}
	var data map[string]json.RawMessage
	if err := json.Unmarshal([]byte(cmp.Or(f.data, "{}")), &data); err != nil {
		return action, cli.Usagef("--data is not a JSON object: %w", textfile.JSONError(err, []byte(f.data)))
	}
	for _, own := range []string{"command", "exit_code", "execution_time_ms", "args_hash", "output_hash", "problem"} {
		if _, ok := data[own]; ok {
			return action, cli.Usagef("--data has %s, which exec sets itself", own)
		}
	}
	arguments := map[string]any{"command": line}
	for name, value := range data {
		arguments[name] = value
	}
	text, err := json.Marshal(arguments)
	action.Arguments = unescapeHTML(text)
	return action, err
}

// unescapeHTML restores the <, > and & that json.Marshal writes with six bytes each.
func unescapeHTML(text []byte) []byte {
	return []byte(strings.NewReplacer(`\\`, `\\`, `\u003c`, "<", `\u003e`, ">", `\u0026`, "&").Replace(string(text)))
}

// reportOf returns the event that reports the command.
func reportOf(of *client.Action, p client.Permit, o client.Outcome) chain.Event {
	event, _ := of.Event(p, o) // can't fail: it succeeded for the sample
	event.Payload = unescapeHTML(event.Payload)
	return event
}

// reportKind returns the kind of the event that reports the command. If several kinds use the gate,
// it returns an error instead of guessing from the fields: an agent.kill that lacks some of its
// fields would be recorded as an agent.suspend.
func reportKind(ctx context.Context, c *client.Client, f *execFlags, payload []byte) (string, error) {
	name := f.kind
	if name == "" && f.gate == "" {
		name = execKind
	}
	kinds, err := c.Kinds(ctx, name)
	if err != nil {
		return "", err
	}
	kinds = slices.DeleteFunc(kinds, func(k client.Kind) bool {
		return name != "" && k.Name != name || f.gate != "" && k.Gate != f.gate || name == "" && catalog.Reserved(k.Name)
	})
	if i := slices.IndexFunc(kinds, func(k client.Kind) bool { return k.Name == execKind }); i >= 0 {
		kinds = kinds[i : i+1]
	}
	switch {
	case len(kinds) == 1 && !catalog.ValidPattern(kinds[0].Name):
		if err := takes(&kinds[0], payload); err != nil {
			return "", cli.Misuse(cli.CodeUsage, "set the missing fields with --data; `exonode catalog show "+kinds[0].Name+"` lists them", err)
		}
		return kinds[0].Name, nil
	case name != "" && f.gate != "":
		return "", cli.Usagef("kind %s does not use gate %s", name, f.gate)
	case name != "":
		return "", cli.Usagef("there is no kind %s: run `exonode catalog list --all` to list all kinds", name)
	case len(kinds) == 0:
		return "", cli.Usagef("no kind uses gate %s: register one with `exonode catalog register NAME --gate %[1]s`", f.gate)
	}

	return "", cli.Usagef("several kinds use gate %s: set --kind to one of %s", f.gate, strings.Join(cli.NamesOfKinds(kinds), ", "))
}

// takes returns nil if the payload is valid for the kind.
func takes(k *client.Kind, payload []byte) error {
	if k.BuiltIn {
		built, ok := catalog.Lookup(k.Name)
		if !ok {
			return nil // the cluster is newer, and will validate it
		}
		return built.Validate("application/json", payload)
	}
	set, err := catalog.Set{}.Register(k.Name, k.Gate, []byte(k.Schema))
	if err != nil {
		return err
	}
	return set.Validate(k.Name, "application/json", payload)
}

// commandLine returns a command as typed in a shell.
func commandLine(args []string) string { return strings.ToValidUTF8(cli.Quoted(args), "\uFFFD") }

// execution is the outcome of a command, as the event records it.
type execution struct {
	Command    string `json:"command"`
	ExitCode   int    `json:"exit_code"`
	Millis     int64  `json:"execution_time_ms"`
	OutputHash string `json:"output_hash,omitempty"`
	// Problem is why the command was not started.
	Problem string `json:"problem,omitempty"`
}

func (r *execution) outcome() client.Outcome {
	payload, _ := json.Marshal(r) // strings and numbers always encode
	return client.Outcome{Payload: payload}
}

// endings returns the signals that end a command, except ignored ones (nohup).
func endings() []os.Signal {
	return slices.DeleteFunc([]os.Signal{os.Interrupt, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT}, signal.Ignored)
}

// lingering is how long runCommand waits for remaining output after the command has ended.
const lingering = time.Second

// hashedOutput forwards a command's output and hashes it.
type hashedOutput struct {
	to  io.Writer
	sum hash.Hash
	cut bool // some output could not be forwarded
}

func (w *hashedOutput) Write(b []byte) (int, error) {
	w.sum.Write(b)
	n, err := w.to.Write(b)
	w.cut = w.cut || err != nil
	return n, err
}

// follow forwards what it reads from a pipe until EOF or the pipe's read deadline.
func (w *hashedOutput) follow(pipe *os.File) {
	defer pipe.Close() // so that writers get an error instead of blocking
	if _, err := io.Copy(w, pipe); !errors.Is(err, os.ErrDeadlineExceeded) {
		return
	}
	// If our own reader is slow, such as a pager, the command's last output may still be in the
	// pipe. A pipe holds at most a megabyte.
	_ = pipe.SetReadDeadline(time.Now().Add(lingering / 10))
	rest, _ := io.ReadAll(io.LimitReader(pipe, 1<<20))
	_, _ = w.Write(rest)
}

// runCommand runs a command with exec's own standard streams. It returns once the command has
// ended, even if processes remain in the background. The error says why the command could not be
// started.
func runCommand(ctx context.Context, a *cli.App, path string, args []string, done *execution) error {
	cmd := &exec.Cmd{Path: path, Args: args, Stdin: a.Stdin, Stdout: cli.Unguarded(a.Stdout), Stderr: cli.Unguarded(a.Stderr)}
	output := &hashedOutput{to: a.Stdout, sum: sha256.New()}
	var from, to *os.File
	if !cli.IsTerminal(a.Stdout) { // otherwise, the command should see the terminal
		var err error
		// Use our own pipe: that of os/exec loses output that a slow reader hasn't taken yet.
		if from, to, err = os.Pipe(); err != nil {
			return err
		}
		defer from.Close()
		defer to.Close()
		cmd.Stdout = to
	}
	// Signals that would stop exec are meant for the command. exec stays to report the outcome.
	signals := make(chan os.Signal, 4)
	signal.Notify(signals, endings()...)
	defer signal.Stop(signals)
	began := time.Now()
	if err := ctx.Err(); err != nil { // interrupted since the permit was granted
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	followed := make(chan struct{})
	go func() { // joined below, unless nobody reads its output
		defer close(followed)
		if from != nil {
			to.Close() // the command has its own copy
			output.follow(from)
		}
	}()
	ended := make(chan struct{})
	go func() { // joined below
		defer close(ended)
		_ = cmd.Wait() // ProcessState has the result
	}()
	told := false // whether exec received SIGTERM
	for running := true; running; {
		select {
		case <-ended:
			running = false
		case s := <-signals:
			told = told || s == syscall.SIGTERM // the command may survive other signals
			// A terminal sends Ctrl-C and Ctrl-\ to the command directly.
			if s != os.Interrupt && s != syscall.SIGQUIT || !cli.IsTerminal(a.Stdin) {
				_ = cmd.Process.Signal(s) // it may have ended
			}
		}
	}
	done.Millis = time.Since(began).Milliseconds()
	done.ExitCode = cmd.ProcessState.ExitCode()
	if s, ok := cmd.ProcessState.Sys().(syscall.WaitStatus); ok && s.Signaled() {
		done.ExitCode = 128 + int(s.Signal())
	}
	if from != nil {
		_ = from.SetReadDeadline(time.Now().Add(lingering)) // fails if everything was read
	}
	for read := told; !read; {
		select {
		case <-followed:
			read = true
		case s := <-signals:
			// Ctrl-C may be meant for the reader, such as a pager.
			read = s == syscall.SIGTERM || s == syscall.SIGHUP
		}
	}
	select {
	case <-followed:
		if from != nil && !output.cut {
			done.OutputHash = hex.EncodeToString(output.sum.Sum(nil))
		}
	case <-time.After(2 * lingering): // the report matters more than output that nobody reads
	}
	return nil
}
