package cluster

import (
	"context"
	"fmt"
	"net/http"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/network/certfile"
	"github.com/exonode/exonode/node"
)

// checkServedAuthority returns an error if a node issues its certificate from an authority that a cluster file doesn't know.
// The nodes would refuse a successor of that file. It passes over addresses that give no certificate.
func checkServedAuthority(ctx context.Context, a *cli.App, c *client.Client, file *node.ClusterFile, path string) error {
	if a.Caller.TLS == nil {
		return nil
	}
	transports := certfile.Transports{Proxy: a.Proxy.Func}
	transport := transports.For(a.Caller.TLS)
	defer transport.Retire()
	ctx, cancel := context.WithTimeout(ctx, cli.AskTimeout)
	defer cancel()
	for _, addr := range c.Addresses() {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+addr+"/livez", nil)
		if err != nil {
			continue
		}
		response, err := transport.RoundTrip(request)
		if err != nil {
			continue
		}
		_ = response.Body.Close() // only the handshake matters
		if file.Authority.Misses(response.TLS.PeerCertificates[0]) {
			return cli.Misuse(cli.CodeClusterFile, "set --cluster to a copy of the file that the hosts have",
				fmt.Errorf("%s is out of date: the node at %s has a newer certificate authority", path, addr))
		}
	}
	return nil
}
