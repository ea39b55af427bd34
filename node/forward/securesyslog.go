package forward

import (
	"cmp"
	"context"
	"crypto/tls"

	"github.com/exonode/exonode/internal/network/certfile"
)

// secureSyslog is syslog over TLS, with certificates that other programs renew. If the receiver refuses a
// replacement, the batch is sent again with the old one.
type secureSyslog struct {
	address, cluster string
	framing          framing
	files            *certfile.Client
	// sink has the configuration of the last attempt, cfg. It is nil before the first.
	sink *syslog
	cfg  *tls.Config
}

func (s *secureSyslog) send(ctx context.Context, batch []message) error {
	return s.files.Try(func(cfg *tls.Config) error {
		if s.sink == nil || cfg != s.cfg {
			s.sink = newSyslog(s.address, cmp.Or(cfg, &tls.Config{MinVersion: tls.VersionTLS12}), s.cluster, s.framing)
			s.cfg = cfg
		}
		return withTrustAdvice(s.sink.send(ctx, batch))
	})
}
