// Package submit has `exonode submit`, which sends one event, or the lines of files and logs. Package intake turns
// other programs' records into events, and package logfollow follows rotated logs. The group events lists the command.
package submit

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// submitFlags are the flags of submit.
type submitFlags struct {
	workspace, source string
	ownSource         bool // the source isn't the default

	// For one event.
	kind, id, subject, data, contentType string
	actor, effect                        string
	causes                               []uint
	priority                             uint
	extensions                           []string
	emergency                            string // the reason, "" if it isn't one

	// For many events. paths are those of --file. With several files, or a directory, file is the one that is being read.
	paths             []string
	files             []*listedFile
	file, run, resume string
	acks, payloads    bool
	check, follow     bool
	preview           bool
	raw               rawFlags
	command           string // the command line, without --file, --run and --resume

	sign string // the key file, "" to sign nothing
	wait string // one of waits
	// limited: --timeout also limits how long the command waits for people.
	limited bool
}

// Command returns `exonode submit`.
func Command(a *cli.App) *cobra.Command {
	var f submitFlags
	var files []string
	cmd := &cobra.Command{
		Use:   "submit",
		Short: "Submit one event, or many from JSON lines, CSV, a log or an export",
		Long: `Submit one event, which the flags describe. Or submit many, as JSON lines from --file or
standard input. Each line is either a CloudEvents 1.0 event (with "specversion"), or a
plain event:

  {"kind":"agent.spawn","source":"urn:x","id":"1","subject":"a1","actor":"u7",
   "data":{…},"time":"2026-01-31T12:00:00Z","effect":{"risk":0.2},"causes":[12],
   "extensions":{"region":"eu"}}

The command also reads JSON arrays, objects that span several lines, gzip and UTF-16. If a
line is refused, the command prints its number, submits the others, and exits with status
1.

--file takes several files and directories, as in --file auth.log*. Each file has its own
compression, encoding and header. Rotated files are read oldest first.

If your events have IDs, you can safely submit them again: each is recorded only once.
Events without an ID are recorded again by every run. To prevent that, give each run the
same name with --run. The command derives their IDs from that name, the line's number and
the line's text. If an event's payload was erased or has expired, a repeat doesn't bring
it back: the command counts such events apart, and succeeds.

If a run is interrupted, repeat the command. It continues that run if the files of --file
are unchanged, and so records each line once. For standard input, pass --run or --resume.

With --resume, the command saves its progress in a file. Run it again to continue after an
interruption, or to submit the lines that were added since. A half-written last line waits
for the next run. With --follow, the command keeps reading new lines, even if the log is
rotated.

The input may also be a file from "exonode export", such as the other history of a fork.
The command checks its hashes first, and then submits each event with its own ID, fields
and exact payload. The chain names you as the submitter, and the policy applies again.
Signatures, approvals and causes that the chain lacks don't carry over. The command says
which entries it left out: events that were erased, expired, denied or never approved, and
the workspace system. Repeat acts such as grants, holds, erasures and amendments by hand.

The input may also be the file dead.jsonl of a relay or a durable queue, which has the
events that the cluster refused. If a denial or another event has taken an event's ID, it
gets a new one, such as 7.again-1. You can repeat the command: each is recorded only once.

With --raw, the input isn't events, but another program's records. Each JSON object, CSV
row or line of text becomes the payload of an event. Flags such as --id-from say where a
record has the event's other fields. They take a path (.request.id), or a text with paths
in braces ('{.type}:{.id}'). An entry can't be corrected, so try them with --preview
first. See docs/connect/import.md.

If another chain or epoch begins to acknowledge the events, as after a restore, the command
warns and continues. At its end, it says which events each one has acknowledged. With
--resume, it stops if the chain lacks events that it counts as done.

The answer "sealed as entry 7" means that the event is committed, as entry 7 of the chain.
If an event needs approval, the command prints the number of the request. The exit status
is then 6, unless another line is refused. Don't submit the event again: it is committed
once that request is approved. To wait for the decision, pass --wait decided.`,
		Example: `  exonode submit --kind document.share --actor u7 --subject doc/12 --data '{"with":"u9"}'
  exonode submit --kind agent.spawn --effect risk=0.3,privacy=0.1 --data @spawn.json
  exonode submit --kind agent.kill --wait decided --data @kill.json
  exonode submit --file events.jsonl --resume events.state
  exonode submit --file saved.jsonl
  exonode submit --raw --file orders.csv --kind order.placed --id-from .order --preview
  exonode submit --raw --file orders.csv --kind order.placed --id-from .order --check
  exonode submit --raw --file app.log --kind app.log --follow --resume app.state
  producer | exonode submit --file - --kind agent.exit`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 && len(files) == 0 {
				return cli.NoArgs(cmd, args)
			}
			if len(args) > 0 && len(files) == 0 {
				return cli.Misuse(cli.CodeUsage, "describe an event with --kind and --data; for files, put --file before the first",
					errors.New("exonode submit takes no arguments"))
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := f.setFiles(append(files, args...)); err != nil {
				return err
			}
			return f.execute(cmd, a)
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&f.workspace, "workspace", api.DefaultWorkspace, "`workspace` of events that don't have their own")
	flags.StringVar(&f.source, "source", "", "`source` of events that don't have their own (default: exonode-cli:HOST, or exonode-cli:/import for records of --raw that have an ID)")
	flags.StringVar(&f.kind, "kind", "", "`kind` of the event, or of plain events in --file that have none")
	flags.StringVar(&f.id, "id", "", "`id` of the event, unique within its workspace and source (default: a new one)"+cli.Permanent)
	flags.StringVar(&f.subject, "subject", "", "what the event is about; it is permanent unless the policy has erasable_names")
	flags.StringVar(&f.actor, "actor", "", "`ID` of the user who did it; like the subject, it is permanent unless the policy has erasable_names")
	flags.StringVar(&f.data, "data", "", "payload: `JSON` text, @file, or - for standard input")
	flags.StringVar(&f.contentType, "content-type", "", "media `type` of the payload (default application/json)")
	flags.StringVar(&f.effect, "effect", "", "declared `effect`, as in risk=0.3,fairness=0,privacy=0.1,novelty=0,security=0.2")
	flags.UintSliceVar(&f.causes, "cause", nil, "`sequences` of the entries that caused this event")
	flags.UintVar(&f.priority, "priority", 0, "0 for normal, or 1 to overtake queued events that have 0")
	flags.StringArrayVar(&f.extensions, "extension", nil, "CloudEvents extension `name=text`; repeatable"+cli.Permanent)
	flags.StringArrayVar(&files, "file", nil, "`file` or directory to read, or - for standard input; further ones may follow")
	flags.BoolVar(&f.payloads, "data-lines", false, "submit each JSON object as the payload of an event of kind --kind")
	f.raw.register(cmd)
	flags.BoolVar(&f.check, "check", false, "read all lines first, and submit none if one is malformed")
	flags.BoolVar(&f.preview, "preview", false, "show the kind, ID, subject, actor and time of the first records, and submit nothing; needs no cluster")
	flags.BoolVar(&f.follow, "follow", false, "keep submitting the lines that are added to --file, even if it is rotated; needs --resume")
	flags.StringVar(&f.run, "run", "", "`name` of the run; repeat it to skip lines that were already submitted (default: that of the interrupted run, or a new one)"+cli.Permanent)
	flags.StringVar(&f.resume, "resume", "", "`file` that records the progress; if it exists, the command continues from there")
	flags.BoolVar(&f.acks, "acks", false, "print each acknowledged line with the sequence of its entry")
	flags.StringVar(&f.wait, "wait", cli.WaitCommitted, "`state` to wait for: committed; decided (approved or rejected; there is no time limit unless you set --timeout); final (in a checkpoint that a quorum cosigned); or witnessed (also cosigned by outside witnesses)")
	flags.StringVar(&f.emergency, "emergency", "", "skip approval for this `reason`; a judge reviews the event later (requires the emergency role)"+cli.Permanent)
	flags.StringVar(&f.sign, "sign", "", "private key `file` that signs each event; register the key first")
	cli.MarkSettings(flags, "workspace", "source")
	_ = cmd.RegisterFlagCompletionFunc("wait", cobra.FixedCompletions(waits, cobra.ShellCompDirectiveNoFileComp))
	cli.CompleteFlag(cmd, "kind", cli.KindNames)
	return cmd
}

// execute checks the flags, and submits one event or many.
func (f *submitFlags) execute(cmd *cobra.Command, a *cli.App) error {
	if !slices.Contains(waits, f.wait) {
		return cli.Usagef("--wait is %q: want %s", f.wait, strings.Join(waits, ", "))
	}
	f.ownSource = f.source != ""
	f.source = cmp.Or(f.source, cli.DefaultSource())
	lines, err := f.manyLines(cmd, a)
	if err != nil {
		return err
	}
	switch {
	case lines && f.wait == cli.WaitDecided:
		return cli.Usagef("--wait %s is for one event: with many, the command only reports those that require approval", cli.WaitDecided)
	case f.preview:
		return preview(cmd.Context(), a, *f)
	case lines:
		f.command = commandLine(cmd, "file", "run", "resume", "follow")
		return submitLines(cmd.Context(), a, f)
	}
	if f.workspace == cli.EmptyWorkspace {
		return emptyWorkspaceError("the event")
	}
	if cmd.Flags().Changed("id") && f.id == "" {
		// Probably an unset variable. With a fresh id, each retry would be another event.
		return cli.Usagef("--id is empty: set an id, or omit the flag to get a new one")
	}
	if cmd.Flags().Changed("actor") && f.actor == "" {
		return cli.Usagef("--actor is empty: name the actor, or omit the flag")
	}
	if cmd.Flags().Changed("data") && f.data == "" {
		a.Note("--data is empty, so the event has no payload") // perhaps an unset variable
	}
	ev, err := f.event(a.Stdin)
	if err != nil {
		return err
	}
	f.limited = onCommandLine(cmd, "timeout")
	return submitOne(a, cmd.Context(), f, ev)
}

// commandLine returns a command line as a shell reads it, without some of the flags. It leaves out what the
// environment or the config file sets.
func commandLine(cmd *cobra.Command, without ...string) string {
	words := strings.Fields(cmd.CommandPath())
	cmd.Flags().Visit(func(f *pflag.Flag) {
		value := f.Value.String()
		if list, ok := f.Value.(pflag.SliceValue); ok {
			value = strings.Join(list.GetSlice(), ",")
		}
		switch {
		case slices.Contains(without, f.Name):
		case f.Value.Type() == "bool" && value == "true":
			words = append(words, "--"+f.Name)
		default:
			words = append(words, "--"+f.Name, value)
		}
	})
	return cli.Quoted(words)
}

// onCommandLine reports whether the command line sets a flag, rather than the environment or the config file.
func onCommandLine(cmd *cobra.Command, name string) (set bool) {
	cmd.Flags().Visit(func(f *pflag.Flag) { set = set || f.Name == name })
	return set
}

// ofOneEvent lists the flags that describe a single event.
var ofOneEvent = []string{"id", "subject", "actor", "data", "content-type", "effect", "cause", "priority", "extension", "emergency"}

// manyLines reports whether to submit lines rather than one event.
func (f *submitFlags) manyLines(cmd *cobra.Command, a *cli.App) (bool, error) {
	var single []string
	for _, name := range ofOneEvent {
		if cmd.Flags().Changed(name) {
			single = append(single, "--"+name)
		}
	}
	if cmd.Flags().Changed("emergency") && f.emergency == "" {
		return false, cli.Usagef("--emergency is empty: say why the event can't wait")
	}
	many := f.file != "" || f.run != "" || f.resume != "" || f.acks || f.payloads ||
		f.raw != rawFlags{} || f.check || f.follow || f.preview
	switch {
	case many && len(single) > 0:
		return false, cli.Usagef("%s describes one event, but --file, --raw, --data-lines, --run, --resume and --acks are for many: use one or the other", strings.Join(single, ", "))
	case f.payloads && f.kind == "":
		return false, cli.Usagef("--data-lines needs --kind, the kind of the events")
	case f.follow && (f.file == "" || f.file == "-" || f.resume == ""):
		return false, cli.Usagef("--follow needs --file, and --resume to keep its position; standard input is read until it ends anyway")
	case f.follow && (f.check || f.wait != cli.WaitCommitted):
		return false, cli.Usagef("--check and --wait need the end of the input, which --follow never reaches")
	case many:
		return true, nil
	case len(single) > 0 && f.kind == "":
		return false, cli.Usagef("--kind is missing; `exonode catalog list --all` shows the kinds")
	case len(single) > 0:
		return false, nil // standard input may be a loop's or a script's
	case f.kind != "":
		return stdinHasLines(a.Stdin)
	case cli.IsTerminal(a.Stdin):
		return false, cli.Usagef("nothing to submit: describe an event with --kind and --data, or give JSON lines with --file or on standard input")
	}
	return true, nil
}

// newSigner returns a function that signs events with the key in a file. Without a file, it does nothing.
func newSigner(ctx context.Context, a *cli.App, c *client.Client, file string) (func(*chain.Event), error) {
	if file == "" {
		return func(*chain.Event) {}, nil
	}
	key, err := cli.ReadKey(file)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	return c.Signer(ctx, key)
}
