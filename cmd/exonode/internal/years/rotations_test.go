package years

import (
	"os"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/cmd/exonode/internal/onboarding/credential"
	"github.com/exonode/exonode/gates"
)

// rotations replaces all keys once a year, by the steps in docs/run/rotate-keys.md and docs/run/tokens.md.
type rotations struct {
	idle
	*story
	// date is a week of the current year.
	date int
}

func (r *rotations) week() {
	switch r.weekOfYear() {
	case 1:
		r.date = r.between(30, 51)
	case r.date:
		r.note("all keys rotate")
		r.rotateCluster()
		for _, p := range r.staff.people {
			if p.keyFile != "" && p.token.validAt(r.now()) {
				r.rotatePerson(p)
			}
		}
	}
}

func (r *rotations) rotateCluster() {
	by := r.staff.able(administrator)
	r.run(by, "cluster", "rotate-node-key", "--all")
	r.run(by, "cluster", "rotate-secret", "--cluster", r.in("cluster.json"), "--out", r.in("cluster-new.json"), "--clients-switched")
	must(os.Rename(r.in("cluster-new.json"), r.in("cluster.json")))
	r.certificates.followClusterFile()
	r.run(by, "cluster", "rotate-log-key")
	r.cluster.awaitVoters()
}

func (r *rotations) rotatePerson(p *person) {
	old := p.keyFile
	p.keyFile = r.newFile(p.name)
	r.offline("key", "new", p.keyFile).succeeded()
	r.run(&p.account, "key", "register", p.keyFile, "--voucher", old)
	id := gates.KeyID(credential.PublicKey(sure(cli.ReadKey(old))))
	r.run(&p.account, "key", "revoke", id, "--reason", "the yearly rotation")
}
