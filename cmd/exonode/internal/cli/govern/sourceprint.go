package govern

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/files/outfile"
	"github.com/exonode/exonode/internal/text/wording"
	"github.com/exonode/exonode/internal/timing/wait"
)

// show prints the state of the source, and what is left to do.
func (s *source) show(ctx context.Context, c *client.Client, f *localFiles) error {
	base := strings.TrimSuffix(cmp.Or(s.URL, s.apiURL(c)), "/")
	local := s.URL == "" && s.Via != viaFollow && !remote(c.Addresses()[0])
	var lead string
	switch s.Via {
	case viaHook:
		s.URL = strings.TrimSuffix(base, "/v1/hooks/"+s.Name) + "/v1/hooks/" + s.Name
		lead, s.Paste = s.forHook()
	case viaOTLP:
		s.URL = strings.TrimSuffix(base, "/v1/logs") // senders append it
		lead = "Give the sender these variables, or the same endpoint and headers in its own settings"
		s.Paste = s.forOTLP()
	case viaFollow:
		s.URL = ""
		lead = "Run this where the log is, with the log's name for FILE"
		s.Paste = s.forFollow()
	}
	if s.HooksFile != "" {
		s.Nodes = s.nodeStates(ctx, c, f)
	}
	approve, several := approveCommands(ctx, c, s.Requests)
	return s.app.Show(s, func(p *cli.Page) {
		rows := [][]string{{"SOURCE " + s.Name, "STATE"}}
		for _, step := range s.Steps {
			state := "in force"
			if step.Request != 0 {
				state = fmt.Sprintf("request %d waits", step.Request) + several[step.Request]
			}
			rows = append(rows, []string{step.What, state})
		}
		p.Table(rows)
		if len(approve) > 0 {
			p.Printf("\nThe cluster refuses the sender's records until the requests are approved:\n\n  %s\n", strings.Join(approve, "\n  "))
		}
		if s.HooksFile != "" {
			p.Printf("\nThe hook is in %s.\n", cli.Visible(s.HooksFile))
		}
		for _, line := range s.Nodes {
			p.Printf("%s\n", cli.Visible(line))
		}
		p.Printf("\n%s:\n\n", lead)
		p.Indent(s.Paste)
		if local {
			p.Printf("\nThat address works only on this machine. For another one, repeat the command with --url.\n")
		}
	})
}

func (s *source) apiURL(c *client.Client) string {
	if first := s.app.Addrs[0]; strings.Contains(first, "://") {
		return first
	}
	if s.app.Caller.TLS != nil {
		return "https://" + c.Addresses()[0]
	}
	return "http://" + c.Addresses()[0]
}

// approveCommands returns the commands that approve some requests: one for all that the same person can approve.
// several says what a request lacks, if one person isn't enough.
func approveCommands(ctx context.Context, c *client.Client, requests []uint64) (commands []string, several map[uint64]string) {
	const start = "exonode request approve"
	byFlags := make(map[string]string)
	several = make(map[uint64]string)
	for _, seq := range requests {
		r, _ := c.Request(ctx, seq) // without it, the command has no flags
		r.Sequence = seq
		number := fmt.Sprint(" ", seq)
		byFlags[strings.TrimPrefix(cli.ApproveCommandLine(&r), start+number)] += number
		if r.Missing > 1 || len(r.Teams) > 1 || len(r.Teams) == 1 && r.Teams[0].Missing > 1 {
			several[seq] = ": it " + cli.Visible(cli.RequestState(&r))
		}
	}
	for _, flags := range slices.Sorted(maps.Keys(byFlags)) {
		commands = append(commands, start+byFlags[flags]+flags)
	}
	return commands, several
}

// forHook returns where the sender of a hook has its settings, and their values.
func (s *source) forHook() (lead, text string) {
	field := func(name, value string) string { return fmt.Sprintf("%-22s %s\n", name, value) }
	switch sender := s.settings.Builtin; {
	case sender == "github":
		return "In GitHub, open Settings, Webhooks, Add webhook, and enter", field("Payload URL", s.URL) + field("Secret", s.secret)
	case sender == "stripe" || sender == "slack":
		return fmt.Sprintf("The sender chooses the signing secret: put it into %s on every node. Give the sender", s.SecretFile), field("URL", s.URL)
	case s.signature != "":
		return fmt.Sprintf("If the sender chooses its own secret, put that into %s on every node. Give the sender", s.SecretFile),
			field("URL", s.URL) + field("Secret", s.secret)
	case s.token == "":
		return "Give the sender", field("URL", s.URL)
	case sender == "okta":
		return "In Okta, open Workflow, Event Hooks, Create Event Hook, and enter",
			field("URL", s.URL) + field("Authentication field", "Authorization") + field("Authentication secret", "Bearer "+s.token)
	case sender == "kubernetes":
		return "Save this for kube-apiserver's --audit-webhook-config-file, which sends the token only over https", fmt.Sprintf(`apiVersion: v1
kind: Config
clusters: [{name: exonode, cluster: {server: %q%s}}]
users: [{name: apiserver, user: {token: %s}}]
contexts: [{name: audit, context: {cluster: exonode, user: apiserver}}]
current-context: audit
`, s.URL, s.withAuthority(", certificate-authority: %q"), s.token)
	case sender == "falco":
		return "Add this to falco.yaml", fmt.Sprintf("json_output: true\nhttp_output:\n  enabled: true\n  url: %s\n%s",
			strings.Replace(s.URL, "://", "://"+s.Name+":"+s.token+"@", 1), s.withAuthority("  ca_cert: %q\n"))
	}
	return "Give the sender", field("URL", s.URL) + field("Header", "Authorization: Bearer "+s.token)
}

// withAuthority formats the file of --tls-ca, if there is one.
func (s *source) withAuthority(format string) string {
	if s.app.TLSCA == "" {
		return ""
	}
	return fmt.Sprintf(format, s.app.TLSCA)
}

func (s *source) forOTLP() string {
	var headers []string
	header := func(name, prefix, value string) {
		if value != "" {
			headers = append(headers, name+"="+url.PathEscape(prefix+value))
		}
	}
	header("authorization", "Bearer ", s.token)
	header("x-exonode-workspace", "", s.settings.Workspace)
	if s.HooksFile != "" {
		header("x-exonode-mapping", "", s.Name)
	} else {
		header("x-exonode-mapping", "", s.settings.Builtin)
		header("x-exonode-kind", "", s.settings.Kind)
	}
	text := "OTEL_EXPORTER_OTLP_ENDPOINT=" + s.URL + "\n"
	if headers != nil {
		text += "OTEL_EXPORTER_OTLP_HEADERS=" + strings.Join(headers, ",") + "\n"
	}
	return text + s.withAuthority("OTEL_EXPORTER_OTLP_CERTIFICATE=%s\n")
}

func (s *source) forFollow() string {
	args := []string{"exonode", "submit", "--raw", "--follow", "--file", "FILE", "--resume", s.Name + ".state", "--source", s.Name}
	for _, pair := range append(s.settings.Pairs(), [2]string{"addr", strings.Join(s.app.Addrs, ",")}, [2]string{"tls-ca", s.app.TLSCA}, [2]string{"token-file", s.TokenFile}) {
		if pair[1] != "" {
			args = append(args, "--"+pair[0], pair[1])
		}
	}
	return cli.Quoted(args) + "\n"
}

// nodeStates says whether the nodes of --addr have the hook, and what the others need.
func (s *source) nodeStates(ctx context.Context, c *client.Client, f *localFiles) (lines []string) {
	copies := false
	for _, address := range s.app.Addrs {
		list, err := s.loadedAt(ctx, address)
		switch {
		case err != nil:
			lines = append(lines, fmt.Sprintf("The node at %s did not list its hooks: %s", address, cli.PlainText(err)))
			copies = true
		case list.File == "":
			lines = append(lines, fmt.Sprintf("The node at %s runs without --hooks. Restart it once with that flag; later changes need no restart.", address))
			copies = copies || remote(address)
		case list.Problem != "":
			lines = append(lines, fmt.Sprintf("The node at %s can't use %s: %s", address, list.File, list.Problem))
		case slices.Contains(list.Hooks, s.Name) && (remote(address) || !outfile.SameFile(s.HooksFile, list.File)):
			lines = append(lines, fmt.Sprintf("The node at %s has a hook of that name in its own %s, whose settings and secrets may differ.", address, list.File))
			copies = true
		case slices.Contains(list.Hooks, s.Name):
			lines = append(lines, fmt.Sprintf("The node at %s has it.", address))
		default:
			lines = append(lines, fmt.Sprintf("The node at %s doesn't have it yet: it reads %s.", address, list.File))
			copies = true
		}
	}
	members, err := c.Members(ctx)
	if copies || err != nil || len(members) > 1 && slices.ContainsFunc(members, func(m client.Member) bool { return remote(m.PeerAddr) }) {
		files := append(s.nodeSecrets(), s.HooksFile)
		if file := cli.MappingFile(s.settings.Spec, f.dir); file != "" {
			files = append(files, file)
		}
		lines = append(lines, fmt.Sprintf("Copy these to every node, which loads them within seconds: %s", wording.Names(files)))
	}
	return lines
}

// loadedAt returns the hooks of a node. If it reads the file that this command wrote, loadedAt gives it time for that.
func (s *source) loadedAt(ctx context.Context, address string) (api.HookList, error) {
	const patience, pause = 3 * time.Second, 100 * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, 2*patience)
	defer cancel()
	c, err := s.app.ConnectTo(ctx, []string{address}, client.Config{})
	if err != nil {
		return api.HookList{}, err
	}
	defer c.Close()
	start := time.Now()
	for {
		list, err := c.Hooks(ctx)
		if err != nil {
			return list, err
		}
		loaded := slices.Contains(list.Hooks, s.Name) && list.Problem == ""
		if loaded || !outfile.SameFile(s.HooksFile, list.File) {
			return list, nil
		}
		if time.Since(start) > patience || !wait.For(ctx, pause) {
			return list, nil
		}
	}
}
