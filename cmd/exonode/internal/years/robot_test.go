package years

import (
	"crypto/ed25519"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/cmd/exonode/internal/onboarding/credential"
)

// robot is a program that issues tokens through the API, as the platform's operator. The approver confirms each.
type robot struct {
	*story
	issuer, decider *client.Client
	key             ed25519.PrivateKey
}

// newRobot returns a robot for one week. The caller closes it.
func (s *story) newRobot() *robot {
	leader := s.cluster.leader()
	decider := s.staff.able(approver)
	return &robot{
		story:   s,
		issuer:  s.cluster.connect(leader, s.staff.able(platform)),
		decider: s.cluster.connect(leader, decider),
		key:     sure(cli.ReadKey(s.staff.named(decider.name).keyFile)),
	}
}

func (r *robot) close() {
	r.issuer.Close()
	r.decider.Close()
}

func (r *robot) issue(to *account, life time.Duration) {
	t := credential.NewToken()
	_, err := r.issuer.IssueToken(r.ctx, client.NewToken{ID: t.ID, Principal: to.name, Hash: t.Hash(), TTL: life})
	if api.CodeOf(err) != api.Escalated {
		failf("issue a token to %s: want a request, got %w", to.name, err)
	}
	request := sure(r.decider.Request(r.ctx, api.AsError(err).Sequence))
	sure(r.decider.Decide(r.ctx, request, client.Decision{Approve: true, Key: r.key}))
	r.handOver(to, token{id: t.ID, text: t.Text()})
}
