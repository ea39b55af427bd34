package client

import (
	"cmp"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/api/exonode/v1/exonodev1connect"
	"github.com/exonode/exonode/internal/network/outbound"
)

// endpoint is one of Config.Addresses: the API of one node, or a host name for several.
type endpoint struct {
	address string // host:port, or unix:PATH
	base    string // its URL without a trailing slash
	// host chooses among the IP addresses of hostPort, which is the URL's host.
	host     *outbound.Host
	hostPort string
	// rpc makes the services on first use. That takes milliseconds, and a guard's hook needs none of them.
	rpc func() *services
	// silent is when the address last left an upgrade unanswered, or nil.
	silent atomic.Pointer[time.Time]
}

// services has the methods of all of a node's services, so that a method expression such as
// (*services).Grant names a call at any node.
type services struct {
	stream *connect.Client[rawRequest, exonodev1.AppendStreamResponse]
	batch  *connect.Client[rawRequest, exonodev1.AppendBatchResponse]
	exonodev1connect.LedgerServiceClient
	exonodev1connect.ClusterServiceClient
	exonodev1connect.ArchiveServiceClient
	exonodev1connect.CatalogServiceClient
	exonodev1connect.AccessServiceClient
	exonodev1connect.GovernanceServiceClient
	exonodev1connect.RedactionServiceClient
	exonodev1connect.PolicyServiceClient
	exonodev1connect.SignInServiceClient
}

func (c *Client) newEndpoint(u *url.URL) *endpoint {
	base := u.String()
	host := outbound.NewHost(u.Host)
	if c.ownHTTP != nil {
		host = cmp.Or(c.ownHTTP.hosts[u.Host], host) // two schemes may share it
		c.ownHTTP.hosts[u.Host] = host
	}
	return &endpoint{
		host:     host,
		hostPort: u.Host,
		address:  shown(u.Host),
		base:     strings.TrimSuffix(base, "/"),
		rpc:      sync.OnceValue(func() *services { return c.newServices(base) }),
	}
}

// isRelay reports whether the address is a relay's socket.
func (ep *endpoint) isRelay() bool {
	_, isSocket := parseSocket(ep.address)
	return isSocket
}

func (c *Client) newServices(base string) *services {
	hc := authorized{c, c.http}
	streams := authorized{c, &http.Client{Transport: coalescer{c.detector}}}
	// Calls use the Connect protocol. gRPC needs trailers, which many proxies drop.
	options := []connect.ClientOption{
		connect.WithCodec(codec{}),
		// Responses are small or don't compress well. Decompressing them would cost more than the
		// network does.
		connect.WithAcceptCompression("gzip", nil, nil),
		connect.WithReadMaxBytes(maxReadBytes),
	}
	return &services{
		LedgerServiceClient:     exonodev1connect.NewLedgerServiceClient(hc, base, options...),
		ClusterServiceClient:    exonodev1connect.NewClusterServiceClient(hc, base, options...),
		ArchiveServiceClient:    exonodev1connect.NewArchiveServiceClient(hc, base, options...),
		CatalogServiceClient:    exonodev1connect.NewCatalogServiceClient(hc, base, options...),
		AccessServiceClient:     exonodev1connect.NewAccessServiceClient(hc, base, options...),
		GovernanceServiceClient: exonodev1connect.NewGovernanceServiceClient(hc, base, options...),
		RedactionServiceClient:  exonodev1connect.NewRedactionServiceClient(hc, base, options...),
		PolicyServiceClient:     exonodev1connect.NewPolicyServiceClient(hc, base, options...),
		SignInServiceClient:     exonodev1connect.NewSignInServiceClient(hc, base, options...),
		stream: connect.NewClient[rawRequest, exonodev1.AppendStreamResponse](streams,
			base+exonodev1connect.LedgerServiceAppendStreamProcedure, connect.WithGRPC(), connect.WithClientOptions(options...)),
		batch: connect.NewClient[rawRequest, exonodev1.AppendBatchResponse](hc,
			base+exonodev1connect.LedgerServiceAppendBatchProcedure, options...),
	}
}
