package nodes

import (
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"time"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/cmd/exonode/internal/preflight"
	"github.com/exonode/exonode/internal/files/reread"
	"github.com/exonode/exonode/internal/network/certfile"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/cluster/authority"
	"github.com/exonode/exonode/node/server"
)

// secureAPI chooses the API's certificate: the user's, one from the cluster's authority, or none. cfg must have the
// cluster file.
func (f *serveFlags) secureAPI(a *cli.App, cfg *node.Config) error {
	brought := f.tlsCert != "" || f.tlsKey != ""
	named := len(f.tlsNames) > 0
	needsTLS := server.CheckListen(f.api, false, f.insecure) != nil
	switch {
	case named && (brought || f.insecure):
		return cli.Usagef("--tls-names is for the certificate that the node issues itself: omit it, or omit --tls-cert, --tls-key and --api-insecure")
	case brought:
		return f.useCertificateFiles(a, cfg)
	case named, needsTLS && cfg.Cluster.Authority != nil:
		return f.useAuthority(cfg)
	}
	return nil
}

func serverTLS(certificate func(*tls.ClientHelloInfo) (*tls.Certificate, error)) *tls.Config {
	return &tls.Config{GetCertificate: certificate, MinVersion: tls.VersionTLS12}
}

func (f *serveFlags) useCertificateFiles(a *cli.App, cfg *node.Config) (err error) {
	if f.tlsCert == "" || f.tlsKey == "" {
		return cli.Usagef("--tls-cert and --tls-key go together: set both")
	}
	if f.pair, err = certfile.Load(&a.Files, f.tlsCert, f.tlsKey, a.TLSCA); err != nil {
		return cli.Misuse(cli.CodeTLS, "", fmt.Errorf("load the API's certificate: %w", err))
	}
	cfg.API.TLS = serverTLS(func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return f.pair.Certificate(), nil })
	return nil
}

func (f *serveFlags) useAuthority(cfg *node.Config) error {
	names, err := authority.CleanNames(f.tlsNames)
	if err != nil {
		return cli.Usagef("--tls-names: %w", err)
	}
	if cfg.Cluster.Authority == nil {
		return cli.ErrNoAuthority(f.cluster)
	}
	for _, name := range names {
		if !cfg.Cluster.Authority.Covers(name) {
			add := cli.Quoted([]string{"exonode", "cluster", "rotate-authority", "--hosts", name})
			return cli.Misuse(cli.CodeTLS, "allow that name with `"+add+"`, and copy the new cluster file to every host",
				fmt.Errorf("--tls-names: the cluster's authority can't vouch for %s", name))
		}
	}
	current, err := followAuthority(cfg.Files, f.cluster, cfg.Cluster)
	if err != nil {
		return err
	}
	// The issuer leaves out those of these names that the authority doesn't cover.
	hostname, _ := os.Hostname()
	listening, _, _ := net.SplitHostPort(f.api)
	names = append(names, hostname, hostname+".local", f.name, f.advertise, listening)
	cfg.API.Issuer = authority.NewIssuer(current, names, cfg.Files.Time)
	cfg.API.TLS = serverTLS(cfg.API.Issuer.Certificate)
	return nil
}

// checkIssuer says by which names clients can reach a node that issues its own certificate.
func checkIssuer(issuer *authority.Issuer, advertise string) preflight.Finding {
	hostname, _ := os.Hostname() // or else the finding doesn't mention it
	return preflight.Authority(issuer.Authority(), hostname, advertise, time.Now())
}

// followAuthority returns a function for the newest usable authority in a cluster file. first is what the file had at the start.
func followAuthority(set *reread.Set, path string, first *node.ClusterFile) (func() *authority.Authority, error) {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() { // a pipe can be read only once
		return func() *authority.Authority { return first.Authority }, nil
	}
	served := first.Authority // without a trial, each authority that passes Check takes over
	file, err := reread.Load(set, reread.Source[*authority.Authority]{
		What: "authority in " + path, Paths: []string{path}, Read: node.ReadClusterFile,
		Parse: func(b [][]byte) (*authority.Authority, error) {
			c, err := node.ParseClusterFile(b[0])
			switch {
			case err != nil:
				return nil, err
			case c.Hash != first.Hash:
				return nil, errors.New("it belongs to another cluster")
			case c.Authority == nil:
				return nil, errors.New("it has no certificate authority: use the newest cluster file")
			}
			return c.Authority, nil
		},
		Check: func(next *authority.Authority) error {
			if !next.Succeeds(served.Certificate(), set.Time()) {
				return errors.New("its authority doesn't follow the one in use, so clients would be locked out: use the newest cluster file")
			}
			served = next
			return nil
		},
		Describe: func(a *authority.Authority, _ [][]byte) []reread.Setting {
			c := a.Certificate()
			name := fmt.Sprintf("authority %x in %s, valid until %s", sha256.Sum256(c.Raw), path, c.NotAfter.Format(time.RFC3339))
			return []reread.Setting{{Name: name, Details: fmt.Sprintf(", for the hosts %q", a.Hosts())}}
		},
	})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	set.NameFlag(clusterFlag, path)
	return file.Value, nil
}

func logFinding(logger *slog.Logger, f preflight.Finding) {
	if f.Result == preflight.ResultOK {
		logger.Info(f.Message)
	} else {
		logger.Warn(f.Message, "hint", f.Remedy)
	}
}
