package gates

import "github.com/exonode/exonode/chain"

// Event is what a gate looks at of an event.
type Event struct {
	Workspace, Source, ID string
	Kind, Subject         string
	// Principal submits it, OnBehalfOf another where not "", by a Credential.
	Principal, OnBehalfOf, Credential string
	// Declared is the effect that the submitter declared, at most Scale each;
	// nil is none.
	Declared *chain.Effect
	// SignedBy is the id of the key that a client says it signed it with, "" for
	// none. It counts where the key is registered for the principal; whoever admits
	// an event has checked the signature then.
	SignedBy string
	// Time is its entry's, in Unix nanoseconds.
	Time int64
}
