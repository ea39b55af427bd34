package chaos

import (
	"context"
	"time"

	"github.com/exonode/exonode/chaos/effects"
	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/internal/faults"
)

// This file says what each fault claims to do, and records what became of a run's faults.

// claims returns the claims of the faults in effect, by their IDs. The caller holds c.mu.
func (c *Controller) claims() map[int]effects.Claim {
	ends := append(c.Names(), App)
	claims := make(map[int]effects.Claim)
	for _, a := range c.active {
		claim := effects.Claim{Link: a.link(), Nodes: a.Nodes, Hit: a.hit(), Clock: a.Offset, NoFiles: a.Disk == "emfile", HangsConnects: a.Verb == hangConnects}
		for _, from := range ends {
			for _, to := range ends {
				if from != to && a.concerns(from, to) {
					claim.Pairs = append(claim.Pairs, effects.Pair{From: from, To: to})
				}
			}
		}
		if a.namesApp() {
			claim.Nodes = appPeers(claim.Pairs)
		}
		claims[a.ID] = claim
	}
	return claims
}

// appPeers returns the nodes whose links to the application are among some pairs.
func appPeers(pairs []effects.Pair) (nodes []string) {
	for _, p := range pairs {
		if p.From == App {
			nodes = append(nodes, p.To)
		} else if p.To == App {
			nodes = append(nodes, p.From)
		}
	}
	return nodes
}

// hit returns what a node notes when the action's fault meets something, or "".
func (a *Action) hit() faults.Hit {
	switch l := a.link(); {
	case a.Verb == "disk" && a.Disk != "emfile":
		return faults.HitDisk
	case a.Verb == loseAnswers:
		return faults.HitLostAnswer
	case a.Verb == verbRefuse:
		return faults.HitRefusal
	case a.Verb == verbArchive:
		return map[string]faults.Hit{archiveDown: faults.HitArchiveDown, archiveSlow: faults.HitArchiveSlow, archiveFull: faults.HitArchiveFull}[a.Archive]
	case !a.namesApp():
		return ""
	case l.Cut:
		return faults.HitCut
	case l.Reset:
		return faults.HitReset
	case l.Rate > 0:
		return faults.HitRate
	case l.Drop > 0:
		return faults.HitLoss
	}
	return faults.HitDelay
}

// injected is a fault of a run, with its IDs in the history and in the controller.
type injected struct {
	recorded, active int
	text             string
}

// measure records the effects of a run's faults, and the expectations about them. Call it once all are healed.
func (r *run) measure(ctx context.Context) {
	r.control.awaitMeasurements(ctx)
	// A link that is still silent either comes back, or contradicts its repair.
	for began := time.Now(); r.control.effects.Healing() && time.Since(began) < watchLimit && ctx.Err() == nil; {
		r.control.awaitMeasurements(ctx)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, f := range r.injected {
		if e := r.control.effects.Effect(f.active); e != nil {
			r.rec.Measured(f.recorded, *e)
			if e.State == history.Contradicted {
				r.say("contradicted: %s: %s", f.text, e.Text)
			}
		}
	}
	for _, a := range r.awaited {
		if from, until := r.control.effects.Window(a.active); !from.IsZero() {
			a.From = r.rec.At(from)
			a.Until = r.rec.At(until)
		}
		r.rec.Expect(a.Expectation)
	}
}
