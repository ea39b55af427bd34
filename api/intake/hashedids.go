package intake

// These texts warn of a source whose IDs derive from content, if the policy has erasable names.
const (
	HashedIDs       = "IDs that are hashes of records outlast an erasure, and can confirm a guess of an erased record"
	HashedIDsRemedy = "set id-from to a unique field without personal data, if the records have one"
)
