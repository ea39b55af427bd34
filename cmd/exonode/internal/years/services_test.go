package years

import (
	"fmt"
	"slices"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
)

const (
	serviceCount     = 30
	serviceTokenLife = 90 * day
	// A diligent service renews a credential once this share of its life has passed, which is before the last quarter.
	diligentPercent = 60
)

// services each submit an event per week. They begin in different weeks, so that their credentials don't all end together.
type services struct {
	idle
	*story
	all []*service
}

type service struct {
	account
	firstWeek int
	route     route
	// diligent services renew their credentials in good time, and must never show in the status. The others depend on the
	// operator. If tidy is set, a diligent service also finishes the replacement, which revokes its old token.
	diligent, tidy bool
	// certified services use certificate in place of a token.
	certified   bool
	certificate *certificate
	// temporary is set if the service's grant expires, at grantEnds.
	temporary bool
	grantEnds time.Time
}

func (s *services) begin() {
	for i := range serviceCount {
		v := &service{account: account{name: fmt.Sprintf("service%02d", i)}, firstWeek: s.between(1, 12), route: overHTTP}
		v.diligent = i%2 == 0
		v.tidy = i%4 == 0
		v.certified = i < 4
		v.temporary = i == 5
		if i < 8 {
			v.route = withClient
		}
		s.all = append(s.all, v)
	}
}

func (s *services) named(name string) *service {
	if i := slices.IndexFunc(s.all, func(v *service) bool { return v.name == name }); i >= 0 {
		return s.all[i]
	}
	return nil
}

func (s *services) week() {
	var running []*service
	for _, v := range s.all {
		if s.weeks == v.firstWeek {
			s.enrol(v)
		}
		if s.weeks >= v.firstWeek {
			running = append(running, v)
		}
	}
	s.finishReplacements()
	s.renewDiligently(running)
	s.cluster.settle()
	var orders []order
	for _, v := range running {
		orders = append(orders, order{v, s.events.next(v.name, "app.order")})
	}
	for i, err := range s.send(orders) {
		if err != nil {
			s.refused(orders[i], err)
		}
	}
	for _, v := range running {
		v.noteUse(s.weeks)
	}
}

// finishReplacements has the old tokens of the services and the staff revoked, once their successors are in use.
func (s *services) finishReplacements() {
	for _, v := range s.all {
		s.finishReplacement(&v.account)
	}
	for _, p := range s.staff.people {
		s.finishReplacement(&p.account)
	}
}

// order is an event with its sender.
type order struct {
	from  *service
	event chain.Event
}

// enrol gives a service its first credential and its role.
func (s *services) enrol(v *service) {
	by := s.staff.able(platform)
	grant := []string{"grant", "add", v.name, "submitter", "--scope", appsScope}
	if v.temporary {
		grant = append(grant, "--for", inDays(s.days(120, 200)))
	}
	if !v.temporary && !v.certified {
		s.issue(by, &v.account, serviceTokenLife, "--role", "submitter", "--scope", appsScope)
		return
	}
	s.run(by, grant...)
	s.noteGrant(v)
	if !v.certified {
		s.issue(by, &v.account, serviceTokenLife)
		return
	}
	v.certificate = s.certificates.newClient(v.name, newKey())
	file := s.newFile(v.name)
	write(file, v.certificate.pem())
	s.run(by, "token", "register", v.name, file)
}

// noteGrant reads when a service's role ends.
func (s *services) noteGrant(v *service) {
	v.grantEnds = time.Time{}
	for _, g := range s.cluster.view().Gates().Grants() {
		if g.Principal == v.name && g.Expires != 0 {
			v.grantEnds = time.Unix(0, g.Expires)
		}
	}
}

// renewCertificate keeps the key, so the cluster needn't be told.
func (s *services) renewCertificate(v *service) {
	v.certificate = s.certificates.newClient(v.name, v.certificate.key)
}

func (s *services) renewDiligently(running []*service) {
	for _, v := range running {
		switch {
		case !v.diligent:
		case v.certified:
			if s.due(v.certificate.NotBefore, v.certificate.NotAfter) {
				s.renewCertificate(v)
			}
		case s.due(v.token.expires.Add(-serviceTokenLife), v.token.expires):
			s.replace(&v.account, []string{"token", "replace", v.token.id, "--ttl", inDays(serviceTokenLife), "--out", "FILE"})
			if !v.tidy {
				v.replacing = nil
			}
		}
	}
}

func (s *services) due(from, until time.Time) bool {
	return s.now().After(from.Add(until.Sub(from) / 100 * diligentPercent))
}

// refused reports an event that the cluster didn't take, and sends it again after the repair.
func (s *services) refused(o order, cause error) {
	v := o.from
	var what string
	var at time.Time
	switch now := s.now(); {
	case v.certified && v.certificate.NotAfter.Before(now):
		what = "client_certificate"
		at = v.certificate.NotAfter
	case !v.certified && v.token.expires.Before(now):
		what = "token"
		at = v.token.expires
		if api.ReasonOf(cause) != api.CredentialExpired {
			failf("the expired token of %s doesn't identify it: %w", v.name, cause)
		}
	case !v.grantEnds.IsZero() && v.grantEnds.Before(now):
		what = "grant"
		at = v.grantEnds
	default:
		failf("%s can't submit: %w", v.name, cause)
	}
	s.operator.suffer(harm{
		sort: refusedEvent + " " + what, cause: fmt.Errorf("%s: %w", v.name, cause), at: at, sender: v.name,
		foretold: func(it item) bool { return it.What == what && it.Principal == v.name && it.endsAt(at) },
	})
	s.cluster.settle()
	err := s.send([]order{o})[0]
	grantEndedToo := what == "token" && v.token.validAt(s.now()) && api.ReasonOf(err) == ""
	switch {
	case err == nil:
	case grantEndedToo:
		s.refused(o, err)
	default:
		failf("after the repair, %s still can't submit: %w", v.name, err)
	}
}
