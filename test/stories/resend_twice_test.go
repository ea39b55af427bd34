package stories

import (
	"testing"

	"github.com/exonode/exonode/test/sim"
)

// TestEachRestoreMayGoFurtherBack checks that a sender also keeps the events that survived a restore. The next restore
// can lose them.
func TestEachRestoreMayGoFurtherBack(t *testing.T) {
	withSender(t, func(t *sim.T, s *sender) {
		var backups []sim.Disk // each lacks one event, and all later ones
		for _, id := range []string{"a", "b", "c"} {
			backups = append(backups, s.snapshot())
			s.deliver(step(id))
		}
		restored := 0
		for lost := 1; lost <= len(backups); lost++ {
			s.node.Crash()
			s.recoverFrom(backups[len(backups)-lost], uint64(5*lost))
			restored += lost
			s.expect("a b c", restored, 0)
		}
	})
}
