package acts

import "github.com/exonode/exonode/chain"

// RedactedBy implements nodeapi.Redactions.
func (a *Acts) RedactedBy(target uint64) (uint64, error) {
	_, slot, err := a.attempt(sourceRedaction, redactionID(target))
	if slot.State != chain.SlotSealed {
		return 0, err
	}
	return slot.Sequence, err
}
