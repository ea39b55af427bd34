package nodes

import (
	"errors"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/bridge/relay"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/client/resend"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/files/diskqueue"
	"github.com/exonode/exonode/internal/files/outfile"
	"github.com/exonode/exonode/internal/files/reread"
)

func relayCommand(a *cli.App) *cobra.Command {
	var data, listen, level, format string
	var wait, keep time.Duration
	var maxBytes, keepBytes int64
	cmd := &cobra.Command{
		Use:     "relay",
		Aliases: []string{"agent"},
		Short:   "Run a relay, which accepts events on this host while the cluster is down",
		Long: `Run a relay, which keeps this host's events on disk while the cluster is unreachable.
Programs submit events to the relay's Unix socket, and the relay delivers them to the
cluster at --addr. "exonode agent" is another name for this command.

Programs use the address unix:PATH as they would use a node's address. They can send
CloudEvents over HTTP, or use gRPC, the Go client or "exonode submit". The relay only
accepts events. To read entries, use the address of a node.

If the cluster answers within --wait, the program gets that answer. Otherwise, it gets the
code "queued" (HTTP status 202). The event is then on disk and will be delivered, but it
is not in the chain yet. If the cluster later refuses the event, the relay writes it to
dead.jsonl in --data-dir. To send those events again, pass that file to "exonode submit".

The relay keeps delivered events for --keep, and for as long as an outage lasts. After a
takeover or a restore, it sends those that the ledger has lost, and logs their number.
To discard them, stop the relay, and delete the folder "kept" in --data-dir.

The user and the group that run the relay can use the socket. All events are recorded
under the relay's own principal. You can replace the relay's token or certificate while it
runs, and no queued event is lost. If --token-file is missing or empty at the start, the
relay queues events until the token appears.`,
		Example: `  exonode relay --data-dir /var/lib/exonode-relay --listen unix:/run/exonode.sock
  exonode submit --addr unix:/run/exonode.sock --kind order.placed --data @order.json
  exonode submit --addr unix:/run/exonode.sock --file /var/lib/exonode-relay/dead.jsonl
  curl --unix-socket /run/exonode.sock http://relay/v1/events -d '{"kind":"order.placed","id":"1"}'`,
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			log, err := NewLogger(a.Stderr, level, format)
			if err != nil {
				return err
			}
			if data == "" || !strings.HasPrefix(listen, "unix:") {
				return cli.Usagef("--data-dir and --listen are required: a directory, and a socket such as unix:/run/exonode.sock")
			}
			if wait < 0 || maxBytes <= 0 {
				return cli.Usagef("--wait must not be negative, and --max-bytes must be positive")
			}
			if keep < 0 || keepBytes <= 0 {
				return cli.Usagef("--keep must not be negative, and --keep-bytes must be positive")
			}
			if keep == 0 {
				keep = -1 // agent.Config takes 0 for the default
			}
			a.Files.OnChange(reread.LogTo(log))
			a.AwaitToken(log)
			cfg := client.Config{Addresses: a.Addrs, Source: cli.DefaultSource(), Logger: log}
			if level == "info" {
				// During an outage, the client logs each attempt.
				cfg.Logger, _ = NewLogger(a.Stderr, "warn", format)
			}
			c, err := a.NewClient(cfg)
			if err != nil {
				return err
			}
			defer c.Close()
			if err := outfile.MakeSecretDir(data, "lock", "queue.id*", "*.seg", "dead.jsonl*", "kept", "waiting", "doubts*"); err != nil {
				return cli.Failf(cli.CodeFile, "", "create the queue's directory: %w", err)
			}
			l, err := relay.Listen(listen)
			if err != nil {
				return cli.Misuse(cli.CodeAddressInUse, "", err)
			}
			err = relay.Run(cmd.Context(), relay.Config{
				Client: c, Dir: data, MaxBytes: maxBytes, Keep: keep, KeepBytes: keepBytes, Listener: l, Wait: wait, Log: log,
			})
			if errors.Is(err, diskqueue.ErrLocked) {
				return cli.Failf(cli.CodeDataInUse, "stop the other relay, or use another directory", "%w", err)
			}
			return err
		},
	}
	flags := cmd.Flags()
	cli.DataDirFlag(flags, &data, "", "`directory` of the queue")
	flags.StringVar(&listen, "listen", "", "`socket` for programs, as unix:PATH")
	flags.DurationVar(&wait, "wait", 2*time.Second, "how long programs wait for the cluster's answer")
	flags.Int64Var(&maxBytes, "max-bytes", 256<<20, "maximum `size` of the queue in bytes; when it is full, programs get the code \"queue_full\"")
	flags.DurationVar(&keep, "keep", resend.DefaultKeep, "how long to keep delivered events, to send them again after a takeover or restore; 0 keeps none")
	flags.Int64Var(&keepBytes, "keep-bytes", resend.DefaultKeepBytes, "maximum `size` of the kept events in bytes")
	flags.StringVar(&level, "log-level", "info", "`level`: debug, info, warn or error")
	flags.StringVar(&format, "log-format", "text", "`format` of the log: text or json")
	cli.MarkSettings(flags)
	return cmd
}
