package node

import (
	"fmt"

	"github.com/exonode/exonode/node/server"
)

// Exposed reports whether other machines can reach the API of a cluster without principals.
// Anyone on these machines can then do everything.
func (c *Config) Exposed() bool {
	return len(c.Cluster.Genesis.Grants) == 0 && server.CheckListen(c.API.Listen, false, false) != nil
}

// checkExposure refuses to serve a cluster without principals beyond loopback, unless the
// operator accepts the risk.
func (c *Config) checkExposure() error {
	if !c.Exposed() || c.API.Open || c.API.Insecure {
		return nil
	}
	return fmt.Errorf("%w: this cluster has no principals, and the API would listen on %s, where anyone could do everything: create a new cluster with `exonode init --people ann,bob,cho`, listen on 127.0.0.1, or pass --api-open to accept the risk",
		ErrConfig, c.API.Listen)
}
