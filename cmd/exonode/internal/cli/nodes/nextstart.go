package nodes

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/files/reread"
	"github.com/exonode/exonode/internal/files/smallfile"
	"github.com/exonode/exonode/internal/network/certfile"
	"github.com/exonode/exonode/node"
)

// nextStart repeats the steps of a start while the node runs. Not safe for concurrent use.
type nextStart struct {
	app *cli.App
	cmd *cobra.Command
	// flags and running are those of the node's own start.
	flags   serveFlags
	running node.Config
	// worked has the names of the extras that have been usable.
	worked map[string]bool
}

func newNextStart(a *cli.App, cmd *cobra.Command, flags *serveFlags, running node.Config) *nextStart {
	return &nextStart{app: a, cmd: cmd, flags: *flags, running: running, worked: make(map[string]bool)}
}

// try implements node.Config.NextStart.
func (n *nextStart) try() node.NextStart {
	result := node.NextStart{Failures: make(map[string]error), Supervised: n.flags.exitWithStdin}
	fail := func(flag string, err error) {
		if err != nil && !errors.Is(err, reread.ErrPipe) && result.Failures[flag] == nil {
			result.Failures[flag] = err
		}
	}
	var f serveFlags
	a, err := n.app.Again(n.cmd, f.register)
	if err == nil {
		_, err = NewLogger(a.Stderr, f.logLevel, f.logFormat)
		err = cmp.Or(err, f.check())
	}
	if err != nil { // the other files are judged by the settings in use
		fail(configFlag, err)
		f = n.flags
	}
	cfg := f.plainConfig(a, slog.New(slog.DiscardHandler))
	cfg.Cluster = n.running.Cluster
	complete := true
	for _, step := range f.steps(a, &cfg, cfg.Files) {
		pipes := cfg.Files.RefusedPipes()
		err := cmp.Or(step.load(), n.sameCluster(&cfg))
		if err != nil && cfg.Files.RefusedPipes() == pipes {
			fail(step.flag, err)
		}
		if n.sameCluster(&cfg) != nil {
			cfg.Cluster = n.running.Cluster
		}
		complete = complete && err == nil
	}
	if complete {
		cfg.Chaos = n.running.Chaos || f.chaos != ""
		fail(configFlag, cfg.Check())
	}
	for _, e := range f.extras(&cfg) {
		if n.worked[e.name] {
			fail(e.flag, e.err)
		}
		n.worked[e.name] = n.worked[e.name] || e.err == nil
	}
	result.Config = cfg
	result.ClusterUnread = cfg.Cluster == n.running.Cluster
	return result
}

// sameCluster returns an error unless a configuration's cluster file could replace the one in use.
func (n *nextStart) sameCluster(cfg *node.Config) error {
	switch {
	case cfg.Cluster == nil:
		return errors.New("there is no cluster file")
	case cfg.Cluster.Hash != n.running.Cluster.Hash:
		return errors.New("the cluster file belongs to another cluster")
	case cfg.Cluster.Authority == nil && n.running.API.Issuer != nil:
		return errors.New("the cluster file has no certificate authority: use the newest one")
	}
	return nil
}

// extra is a file without which a node starts, but loses a feature. It is reported only once it has been usable, since the
// feature is otherwise broken already, or unused.
type extra struct {
	flag, name string
	err        error
}

func (f *serveFlags) extras(cfg *node.Config) (all []extra) {
	for _, d := range cfg.Forward {
		all = append(all, extra{"--forward", "headers of " + d.Name, d.Unready()})
	}
	if f.kubernetesAccount != "" { // a running node keeps the keys that it has fetched with them
		all = append(all, extra{"--kubernetes-account", "account", checkAccount(cfg.Files, f.kubernetesAccount)})
	}
	if wantsTraces(os.Getenv) {
		all = append(all, extra{"OTEL_EXPORTER_OTLP_*", "traces", loadCollectorFiles(certfile.NewClient(), cfg.Files, os.Getenv)})
	}
	return all
}

// checkAccount returns why the directory of --kubernetes-account is unusable, or nil.
func checkAccount(files *reread.Set, dir string) error {
	token := filepath.Join(dir, "token")
	authority := filepath.Join(dir, "ca.crt")
	if err := files.RefusePipes(token, authority); err != nil {
		return err
	}
	text, err := smallfile.Text(token, smallfile.Secret)
	if err != nil {
		return err
	}
	if len(bytes.TrimSpace(text)) == 0 {
		return fmt.Errorf("%s is empty", token)
	}
	if text, err = smallfile.Text(authority, smallfile.Secret); err != nil {
		return err
	}
	if !x509.NewCertPool().AppendCertsFromPEM(text) {
		return fmt.Errorf("%s has no certificate", authority)
	}
	return nil
}
