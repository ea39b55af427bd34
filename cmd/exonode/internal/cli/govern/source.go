package govern

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/intake"
	"github.com/exonode/exonode/api/mapping"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/cmd/exonode/internal/cli/hookfile"
	"github.com/exonode/exonode/cmd/exonode/internal/onboarding/enrol"
	"github.com/exonode/exonode/gates"
)

// The values of --via.
const viaHook, viaOTLP, viaFollow = "hook", "otlp", "follow"

// source is a run of source add. Its exported fields are the result.
type source struct {
	Name string `json:"name"`
	Via  string `json:"via"`
	// State is "waiting" or "approved".
	State    string       `json:"state"`
	Steps    []enrol.Step `json:"steps"`
	Requests []uint64     `json:"requests"`
	URL      string       `json:"url,omitempty"`
	// The files are "" if the source needs none.
	HooksFile  string `json:"hooks_file,omitempty"`
	TokenFile  string `json:"token_file,omitempty"`
	SecretFile string `json:"secret_file,omitempty"`
	// Paste is what the sender needs, and Nodes says what is left to do on the nodes.
	Paste string   `json:"paste"`
	Nodes []string `json:"nodes,omitempty"`

	app      *cli.App
	settings hookfile.Settings
	allow    []string
	// signature is the header with a hook's HMAC, or "".
	signature     string
	token, secret string
}

// sourceCommand returns the command source.
func sourceCommand(a *cli.App) *cobra.Command {
	s := &source{app: a}
	cmd := &cobra.Command{
		Use:   "add NAME",
		Short: "Set up a program that sends records, and show its settings",
		Long: `Connect a program that sends records, such as GitHub with its webhooks. NAME becomes the
sender's principal. The command registers the sender's kinds, grants it the role submitter
for those kinds, and issues its token. It then prints the settings to paste into the
sender.

If the policy requires approval of these steps, the command also prints one command line
that approves them all. The exit status is then 6.

For a webhook, the command adds NAME to the hooks file, and writes NAME.token and
NAME.secret beside that file. You don't need to restart the nodes. If the file already has
a hook with that name, the command uses the hook's settings. For other senders, it writes
NAME.token to the current directory.

If a webhook's records have IDs, pass --id-from. Otherwise, the hook recognises a retry by
a header such as Idempotency-Key, or by its signature. It records any other delivery, even
if an earlier one was equal. See docs/connect/webhooks.md.

Repeat the command to see how far the setup is, or to continue after an interruption or a
rejection. It requests only what is still missing, and never replaces a secret.`,
		Example: `  exonode source add github --url https://exonode.example.org:7482
  exonode source add shop --kind-from 'shop.{.type}' --signature webhook-signature
  exonode source add collector --via otlp --allow 'order.*'
  exonode source add vault --via follow`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s.Name = args[0]
			if err := s.checkFlags(); err != nil {
				return err
			}
			if err := s.askZone(cmd); err != nil {
				return err
			}
			return a.WithClient(cmd, s.add)
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&s.Via, "via", viaHook, "how records arrive: hook (as webhooks), otlp (from OpenTelemetry) or follow (from a file, with submit --follow)")
	flags.StringVar(&s.settings.Builtin, "mapping", "", "`name` of a built-in mapping, or a mapping's file (default: NAME, if that is built in)")
	flags.StringVar(&s.settings.Kind, "kind", "", "`kind` of all records")
	flags.StringVar(&s.settings.KindFrom, "kind-from", "", "`template` for each record's kind, such as 'shop.{.type}'")
	flags.StringVar(&s.settings.IDFrom, "id-from", "", "`template` for each record's ID (default for a hook: from the delivery's ID, if it has one)")
	flags.StringVar(&s.settings.SubjectFrom, "subject-from", "", "`template` for each record's subject")
	flags.StringVar(&s.settings.ActorFrom, "actor-from", "", "`template` for each record's actor")
	flags.StringVar(&s.settings.TimeFrom, "time-from", "", "`template` for each record's time")
	flags.StringVar(&s.settings.TimeZone, "time-zone", "", "time `zone` for times that have no offset, such as those of auth.log (default: ask on a terminal, if the mapping may need one)")
	flags.StringVar(&s.settings.Each, "each", "", "`path` of the array with the records, if a message has several")
	flags.StringSliceVar(&s.allow, "allow", nil, "further `kinds` or patterns that the sender may submit, such as 'order.*'")
	flags.StringVar(&s.settings.Workspace, "workspace", "", "`workspace` of the records (default: the workspace \"default\")")
	flags.StringVar(&s.settings.Signature, "signature", "", "HTTP `header` that has a webhook's signature (default: as the mapping says)")
	flags.StringVar(&s.HooksFile, "hooks", "", "hooks `file` to extend (default: the one that a node on this machine uses, or hooks.yaml)")
	flags.StringVar(&s.URL, "url", "", "`URL` at which the sender reaches the API (default: from --addr)")
	cli.MarkSettings(flags, "hooks")
	cli.Exclusive(cmd, "kind", "kind-from")
	cli.CompleteFlag(cmd, "via", func() []string { return []string{viaHook, viaOTLP, viaFollow} })
	return cli.Parent("source", "Connect programs that send records", cmd)
}

func (s *source) checkFlags() error {
	switch u, err := url.Parse(s.URL); {
	case !slices.Contains([]string{viaHook, viaOTLP, viaFollow}, s.Via):
		return cli.Usagef("--via is %q: choose hook, otlp or follow", s.Via)
	case !gates.ValidPrincipal(s.Name) || strings.Contains(s.Name, "@"):
		return cli.Usagef("%q can't be the name of a source: use lower-case letters, digits, dots, hyphens and underscores, and neither cluster nor local", s.Name)
	case s.URL != "" && (err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || strings.ContainsAny(s.URL, "?#")):
		return cli.Usagef("--url is %q: want a URL such as https://exonode.example.org:7482", s.URL)
	case s.settings.Signature != "" && s.Via != viaHook:
		return cli.Usagef("--signature is for hooks, but --via is %s", s.Via)
	case strings.ContainsAny(s.settings.Signature, " :="):
		return cli.Usagef("--signature is %q: want only the header's name, such as X-Signature", s.settings.Signature)
	}
	return nil
}

// add changes the cluster first, and the hooks file last. So nodes never see a hook whose files are missing.
func (s *source) add(ctx context.Context, c *client.Client) error {
	files, err := s.openFiles(ctx, c)
	if err != nil {
		return err
	}
	defer files.close()
	sender, err := s.sender(files)
	if err != nil {
		return err
	}
	plan, err := enrol.Prepare(ctx, c, sender)
	switch {
	case errors.Is(err, enrol.ErrTaken):
		return cli.Misuse(cli.CodeUsage, "give the source a name of its own", err)
	case errors.Is(err, enrol.ErrSpent):
		hint := "to request a new token, remove that file and repeat the command"
		if own := s.Name + ".token"; filepath.Base(s.TokenFile) != own { // it may be another principal's only copy
			hint = fmt.Sprintf("to give the source a token of its own, set the hook's token-file to %s, and repeat the command", own)
		}
		return cli.Failf(cli.CodeFile, hint, "%s: %w", s.TokenFile, err)
	case err != nil:
		return err
	}
	if plan.Open {
		s.TokenFile = ""
		s.token = ""
	}
	if err := s.prepareHook(files, plan.Open); err != nil {
		return err
	}
	for _, note := range plan.Notes {
		s.app.Note("%s", note)
	}
	if missing := plan.Missing(); sender.Keep == nil && len(missing) > 0 {
		s.app.Note("%s exists, so earlier requests may have been rejected or have expired; asking for: %s", s.TokenFile, strings.Join(missing, "; "))
	}
	if err = plan.Run(ctx); err == nil {
		err = s.writeHook(ctx, files)
	}
	s.Steps = plan.Steps
	s.Requests = plan.Requests()
	s.State = "approved"
	if len(s.Requests) > 0 {
		s.State = "waiting"
	}
	if err != nil {
		if len(s.Requests) > 0 || ctx.Err() != nil {
			s.app.Note("the source is incomplete: repeat the command to continue, if necessary after approval of what `exonode request list` shows")
		}
		return err
	}
	if s.hashesIDs(files) && cli.ErasesNames(ctx, c.Reader) {
		defer s.app.Note("warning: %s: %s", intake.HashedIDs, intake.HashedIDsRemedy)
	}
	defer s.warnOfZone(files)
	return cli.WaitingIf(len(s.Requests) > 0, s.show(ctx, c, files))
}

// hashesIDs reports whether the source's IDs show a hash of their record.
func (s *source) hashesIDs(files *localFiles) bool {
	hook, _, err := s.settings.Hook(s.Name, files.dir)
	if err != nil {
		return false
	}
	return s.Via != viaHook && hook.Mapping.IDReadsDigest() // a hook keys its hashes
}

// sender returns what the source needs from the cluster.
func (s *source) sender(files *localFiles) (enrol.Sender, error) {
	settings := s.settings
	kinds := slices.Clone(s.allow)
	if s.Via == viaOTLP && settings.Spec == (mapping.Spec{}) {
		settings.KindFrom = "otel.{digest}" // stands for otel.log and otel.unreadable
	}
	hook, signature, err := settings.Hook(s.Name, files.dir)
	if err != nil {
		return enrol.Sender{}, cli.Usagef("source %s: %w", s.Name, err)
	}
	// A built-in mapping has a family of its own. A single kind of the user's may share one with others.
	builtIn := settings.Kind == "" && cli.MappingFile(settings.Spec, files.dir) == ""
	unreadable := hook.Mapping.Family() + ".unreadable"
	family := hook.Mapping.Family()
	all := hook.Mapping.File()
	switch {
	case all.Kind != "" && !builtIn:
		kinds = append(kinds, all.Kind, unreadable)
	case family != "event" || strings.HasPrefix(all.KindFrom, "event."):
		kinds = append(kinds, family+".*")
	case len(kinds) == 0:
		return enrol.Sender{}, cli.Usagef("the records' kinds have no common beginning: add one, as in --kind-from '%s.{.type}', or list them with --allow", s.Name)
	default:
		kinds = append(kinds, unreadable)
	}
	for _, kind := range kinds {
		if !catalog.ValidName(kind) && !catalog.ValidPattern(kind) {
			return enrol.Sender{}, cli.Usagef("%q is neither a kind nor a pattern: want lower-case words joined by dots, such as order.paid or order.*", kind)
		}
	}
	sender := enrol.Sender{Name: s.Name, Kinds: kinds, Unreadable: unreadable, Workspace: cmp.Or(settings.Workspace, api.DefaultWorkspace)}
	switch s.Via { // with OTLP, each service is a source of its own
	case viaHook:
		sender.Source = hook.Source
		s.signature = signature
	case viaFollow:
		sender.Source = s.Name
		if hook.Mapping.ReadsHeaders() {
			return sender, cli.Usagef("the mapping reads HTTP headers, which only hooks have")
		}
	}
	if err := (gates.Scope{Workspace: sender.Workspace, Source: sender.Source}).Check(); err != nil || sender.Workspace == catalog.SystemWorkspace {
		return sender, cli.Usagef("source %s: %w", s.Name, cmp.Or(err, fmt.Errorf("workspace %s is reserved for the cluster", sender.Workspace)))
	}
	return sender, s.readToken(files, &sender)
}
