package nodeapi

// Redactions is a node that finds the redaction of an entry.
type Redactions interface {
	// RedactedBy returns the entry that redacts another, or 0. This node's reads may not have reached that entry yet.
	RedactedBy(target uint64) (uint64, error)
}
