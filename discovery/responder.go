package discovery

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/mdns"
	"github.com/miekg/dns"

	"github.com/exonode/exonode/internal/timing/backoff"
)

const (
	// maxAnnounced is the maximum number of addresses per link, so that an announcement fits one packet.
	maxAnnounced = 16
	// maxAnswers is the maximum number of questions per second that a server answers by unicast.
	maxAnswers = 10
	// cacheFlush marks a record that replaces all earlier ones of its name and type (RFC 6762, section 10.2).
	cacheFlush = 1 << 15
)

// responder makes a node known on a fixed set of links. The library's servers receive the queries, and
// answer by unicast. A firewall drops such answers, so each query also causes an announcement.
type responder struct {
	servers []server
	asked   chan struct{} // has a value if a query waits for an announcement
}

type server struct {
	*mdns.Server
	link    link
	service *mdns.MDNSService
}

// respond starts a server on each link. The error says why none runs; the responder is valid anyway.
func respond(cfg MDNS, links []link) (r *responder, failed error) {
	r = &responder{asked: make(chan struct{}, 1)}
	for _, l := range links {
		s := server{link: l}
		var err error
		if s.service, err = newService(cfg, l); err == nil {
			// The library logs malformed packets in full, and any host can send them.
			s.Server, err = mdns.NewServer(&mdns.Config{
				Zone: &limitedZone{service: s.service, asked: r.asked}, Iface: &l.Interface, Logger: log.New(io.Discard, "", 0),
			})
		}
		if err != nil {
			failed = fmt.Errorf("open UDP port %d on %s: %w", mdnsPort, l.Name, err)
			continue
		}
		filter(s.Server)
		r.servers = append(r.servers, s)
	}
	if len(r.servers) > 0 {
		return r, nil
	}
	return r, failed
}

// newService returns the node's records for a link. Every server receives the queries of all links, and
// queriers keep one address per name. So each link has its own name.
func newService(cfg MDNS, l link) (*mdns.MDNSService, error) {
	addrs := l.addrs
	if len(cfg.Advertise) > 0 {
		addrs = cfg.Advertise
	}
	var ips []net.IP
	for _, a := range addrs[:min(len(addrs), maxAnnounced)] {
		ips = append(ips, a.AsSlice())
	}
	name := fmt.Sprintf("%s-%d", strings.Map(label, cfg.NodeID[:min(len(cfg.NodeID), 40)]), l.Index)
	return mdns.NewMDNSService(name, service, "", "exonode-"+name+".local.", int(cfg.Port), ips, cfg.text())
}

// label replaces characters that aren't allowed in a host name.
func label(r rune) rune {
	if strings.ContainsRune("._:", r) {
		return '-'
	}
	return r
}

// limitedZone tells the responder of questions about the node, and limits the rate of answers. The library
// would answer any number of them.
type limitedZone struct {
	service *mdns.MDNSService
	asked   chan<- struct{}

	mu      sync.Mutex // a server has a goroutine per IP version
	since   time.Time
	answers int // in the second that began at since
}

// Records implements mdns.Zone.
func (z *limitedZone) Records(q dns.Question) []dns.RR {
	records := z.service.Records(q)
	if len(records) == 0 {
		return nil
	}
	select {
	case z.asked <- struct{}{}:
	default:
	}
	z.mu.Lock()
	defer z.mu.Unlock()
	if now := time.Now(); now.Sub(z.since) >= time.Second {
		z.since = now
		z.answers = 0
	}
	z.answers++
	if z.answers > maxAnswers {
		return nil
	}
	return records
}

// pace calls announce three times at the start (RFC 6762, section 8.3), and 20 to 120 ms after a query,
// but at most once per second (section 6). It returns when ctx ends.
func pace(ctx context.Context, asked <-chan struct{}, rand func() float64, announce func()) {
	unasked := time.After(0)
	gaps := []time.Duration{time.Second, 2 * time.Second}
	for {
		select {
		case <-ctx.Done():
			return
		case <-unasked:
			if len(gaps) > 0 {
				unasked = time.After(gaps[0])
				gaps = gaps[1:]
			}
		case <-asked:
			if backoff.Sleep(ctx, 20*time.Millisecond+time.Duration(rand()*float64(100*time.Millisecond))) != nil {
				return
			}
		}
		select {
		case <-asked: // this announcement answers it too
		default:
		}
		announce()
		if backoff.Sleep(ctx, time.Second) != nil {
			return
		}
	}
}

// announcement returns all records of a service. The node's own come last, since the library's client
// looks only at the name in the last record.
func announcement(s *mdns.MDNSService) []dns.RR {
	records := slices.Concat(
		s.Records(dns.Question{Name: "_services._dns-sd._udp.local.", Qtype: dns.TypePTR}),
		s.Records(dns.Question{Name: serviceName, Qtype: dns.TypePTR}),
	)
	for _, rr := range records {
		if h := rr.Header(); h.Rrtype != dns.TypePTR {
			h.Class |= cacheFlush
		}
	}
	return records
}

func (r *responder) announce() error { return r.multicast(announcement) }

// goodbye removes the node from the caches of other programs (RFC 6762, section 10.1).
func (r *responder) goodbye() error {
	return r.multicast(func(s *mdns.MDNSService) []dns.RR {
		pointer := s.Records(dns.Question{Name: serviceName, Qtype: dns.TypePTR})[:1]
		pointer[0].Header().Ttl = 0
		return pointer
	})
}

// multicast sends a response on each link. Its sockets are open only meanwhile, since they take the port's
// unicast packets from the servers.
func (r *responder) multicast(records func(*mdns.MDNSService) []dns.RR) error {
	ss, failed := openSockets(true)
	defer ss.close()
	for _, s := range r.servers {
		message, err := response(records(s.service))
		if err == nil {
			err = ss.send(s.link, message)
		}
		failed = errors.Join(failed, err)
	}
	return failed
}

func response(records []dns.RR) ([]byte, error) {
	return (&dns.Msg{MsgHdr: dns.MsgHdr{Response: true, Authoritative: true}, Compress: true, Answer: records}).Pack()
}

func (r *responder) close() {
	for _, s := range r.servers {
		_ = s.Shutdown() // always nil
	}
}
