package client

import (
	"sync"
	"time"
)

// maxProxyRest limits a proxy's Retry-After. A maintenance page may ask for hours, although the nodes return sooner.
const maxProxyRest = time.Minute

// proxyRests has the hosts whose proxy has answered with Retry-After. Until that time is over, every call gets the
// same answer without a request, and so continues at other addresses. It is safe for concurrent use.
type proxyRests struct {
	hosts sync.Map // of proxyRest, by host and port
}

type proxyRest struct {
	answer ProxyError
	until  time.Time
}

// begin starts a host's rest, if its proxy asks for one and the request is worth repeating.
func (r *proxyRests) begin(host string, answer *ProxyError, wait time.Duration) {
	if answer == nil || answer.final() || wait <= 0 {
		return
	}
	r.hosts.Store(host, proxyRest{*answer, time.Now().Add(min(wait, maxProxyRest))})
}

// check returns the proxy's last answer while a host rests.
func (r *proxyRests) check(host string) error {
	value, _ := r.hosts.Load(host)
	rest, ok := value.(proxyRest)
	if !ok || !time.Now().Before(rest.until) {
		return nil
	}
	rest.answer.withheld = true
	return &rest.answer
}
