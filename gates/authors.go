package gates

import (
	"fmt"
	"slices"
	"strings"

	"github.com/exonode/exonode/catalog"
)

// IsNode reports whether a principal is a node. Nodes have no grants.
func IsNode(principal string) bool { return strings.HasPrefix(principal, "node:") }

// ownKinds are the kinds that nodes write to workspace system in their own name. If the value
// is true, any node may write them, since they are about the node itself or what it observes.
// Otherwise only the leader may.
var ownKinds = map[string]bool{
	catalog.KindBootInit:         true,
	catalog.KindBootConfig:       true,
	catalog.KindBootServices:     true,
	catalog.KindBootNetwork:      true,
	catalog.KindBootReady:        true,
	catalog.KindBootShutdown:     true,
	catalog.KindDiscoveryFound:   true,
	catalog.KindDiscoveryLost:    true,
	catalog.KindMeshConnect:      true,
	catalog.KindMeshDisconnect:   true,
	catalog.KindAuthAttempt:      true,
	catalog.KindAuthDecision:     true,
	catalog.KindClusterBootstrap: true,
	catalog.KindClusterLeader:    true, // it may arrive after another node has become leader
	catalog.KindClusterPeerKeys:  true, // they contain their own proof
	catalog.KindChainCheckpoint:  true, // a quorum has signed it

	catalog.KindClusterPeerAdd:          false,
	catalog.KindClusterPeerRemove:       false,
	catalog.KindClusterPeerState:        false,
	catalog.KindClusterPromote:          false,
	catalog.KindClusterDemote:           false,
	catalog.KindClusterTransfer:         false,
	catalog.KindGovernanceExpire:        false,
	catalog.KindGovernanceReviewOverdue: false,
}

// Witnesses reports whether a leader accepts events of a kind from any node that writes them to
// workspace system in its own name. A node writes all other kinds for an authenticated caller,
// or while it leads.
func Witnesses(kind string) bool { return ownKinds[kind] }

// acts are the kinds that nodes write to workspace system in the name of a caller. The caller
// needs one of the roles, without a scope. If there are none, a role alone doesn't decide: the
// fold of the kind checks the caller.
var acts = map[string][]Role{
	catalog.KindChainRedact:       {Operator},
	catalog.KindChainHold:         {Operator, Judge},
	catalog.KindChainRelease:      {Judge}, // not Operator: holds must bind those who redact
	catalog.KindChainRotate:       {Operator},
	catalog.KindCatalogRegister:   {Operator},
	catalog.KindCatalogRetire:     {Operator},
	catalog.KindClusterPeerRemove: {Operator},

	catalog.KindChainEmergency:        nil,
	catalog.KindGovernanceAmend:       nil,
	catalog.KindGovernanceSupersede:   nil,
	catalog.KindGovernanceApprove:     nil,
	catalog.KindGovernanceReject:      nil,
	catalog.KindGovernanceWithdraw:    nil,
	catalog.KindGovernanceVeto:        nil,
	catalog.KindGovernancePermit:      nil,
	catalog.KindGovernanceWarn:        nil,
	catalog.KindGovernanceReviewClose: nil,
	catalog.KindAuthGrant:             nil,
	catalog.KindAuthRevoke:            nil,
	catalog.KindAuthTokenIssue:        nil,
	catalog.KindAuthTokenRevoke:       nil,
	catalog.KindAuthKeyRegister:       nil,
	catalog.KindAuthKeyRevoke:         nil,
	catalog.KindAuthSuspend:           nil,
	catalog.KindAuthRestore:           nil,
}

// Written reports whether Writes knows who may write events of a kind to workspace system. It
// doesn't know the kinds that the state machine writes, or that a later version adds.
func Written(kind string) bool {
	_, own := ownKinds[kind]
	_, act := acts[kind]
	return own || act
}

// Writes returns an error that wraps ErrNotAllowed unless a principal may write events of a
// kind to workspace system. In an open chain, everyone may.
func (s State) Writes(principal, kind string) error {
	_, own := ownKinds[kind]
	roles, act := acts[kind]
	node := IsNode(principal)
	switch {
	case s.Open(), node && own, !node && act && roles == nil:
		return nil
	case node, !act:
		return fmt.Errorf("%w: %.80s cannot submit %.140s", ErrNotAllowed, principal, kind)
	case !slices.ContainsFunc(roles, func(r Role) bool { return s.Holds(principal, r, "", "", "") }):
		return fmt.Errorf("%w: %.80s needs an unrestricted role: one of %v", ErrNotAllowed, principal, roles)
	case s.Suspended(principal, catalog.SystemWorkspace, s.Gate(kind)):
		return fmt.Errorf("%w: %.80s is suspended", ErrNotAllowed, principal)
	}
	return nil
}

// KindOf returns the kind of a payload of package catalog.
func KindOf(payload any) string { return catalog.KindOf(payload) }
