package ledger

import (
	"strings"
	"testing"

	"github.com/exonode/exonode/node/ledger/archive"
)

// loseClaims removes the owners' objects, as a lifecycle rule may.
func (m *member) loseClaims() {
	for _, name := range m.bucket.names("") {
		if strings.Contains(name, "/owners/") {
			delete(m.bucket.objects, name)
		}
	}
}

// TestLostClaim checks that a restore drill doesn't get the original's archive just because the claim has vanished.
func TestLostClaim(t *testing.T) {
	for name, sawClaim := range map[string]bool{"before the drill": false, "during the drill": true} {
		t.Run(name, func(t *testing.T) {
			original := newMember(t, nil, nil)
			original.expect("", 1500, false)
			drill := newMember(t, original.bucket, nil)
			drill.epoch = 7
			drill.redact(10)
			if sawClaim { // from then on, its listings skip the checkpoints
				drill.expect("owner: memory belongs to epoch 0", 0, true)
			}

			original.loseClaims()
			drill.unchanged(func() {
				drill.expect("owner: memory belongs to epoch 0", 0, true)
				_, err := drill.archiver.Refill(t.Context(), archive.Refill{Current: drill.archiver.Leads})
				if err == nil || !strings.Contains(err.Error(), "belongs to epoch 0") {
					t.Errorf("the drill's refill returns %v", err)
				}
			})
			original.expect("", 1500, false)
			original.readsAll()
			if claims := original.bucket.names("/owners/000001-0"); len(claims) != 1 {
				t.Errorf("the original hasn't renewed its claim: %q", original.bucket.names(""))
			}
		})
	}
}

// TestLostClaimAfterHandover checks that the new owner's larger checkpoint keeps out an epoch that has missed the handover.
func TestLostClaimAfterHandover(t *testing.T) {
	old := newMember(t, nil, nil)
	old.expect("", 1500, false)
	restored := newMember(t, old.bucket, nil)
	restored.epoch = 7
	restored.take()
	restored.hold()
	restored.expect("", 1500, false)

	restored.loseClaims()
	old.redact(10)
	old.unchanged(func() { old.expect("owner: memory belongs to epoch 7", 1500, true) })
	restored.redact(11)
	restored.expect("", 1500, false)
	restored.hasRightObjects()
}

// TestLostClaimOfShorterHistory lets the previous epoch have the largest checkpoint. Neither epoch may then claim the archive.
func TestLostClaimOfShorterHistory(t *testing.T) {
	old := newMember(t, nil, nil)
	old.hold()
	old.expect("", 1500, false)
	restored := newMember(t, old.bucket, nil)
	restored.epoch = 7
	restored.take()
	restored.expect("", 1500, false)
	old.redact(10)
	old.expect("owner: memory belongs to epoch 7", 1500, true)

	restored.loseClaims()
	old.unchanged(func() {
		old.expect("owner: memory belongs to epoch 7", 1500, true)
		restored.expect("owner: memory belongs to epoch 0", 1500, false)
	})
	restored.take()
	restored.expect("", 1500, false)
	restored.readsAll()
}
