package gates

import "github.com/exonode/exonode/catalog"

func init() {
	// Package fsm folds the acts that change the members and their keys.
	define(Act{Kind: catalog.KindChainGenesis, By: Machine, Source: SourceGenesis})
	define(Act{Kind: catalog.KindClusterConfig, By: Machine, Source: SourceCluster})
	define(Act{Kind: catalog.KindClusterPeerAdd, Gate: catalog.GateMeshConnect, By: Leader, subject: field("node_id")})
	define(Act{Kind: catalog.KindClusterPromote, Gate: catalog.GateMeshConnect, By: Leader, subject: field("node_id")})
	define(Act{Kind: catalog.KindClusterDemote, Gate: catalog.GateMeshDisconnect, By: Leader, subject: field("node_id")})
	define(Act{
		Kind: catalog.KindClusterPeerRemove, Gate: catalog.GateMeshDisconnect, By: Leader | Caller, Roles: []Role{Operator},
		Guarded: true, subject: field("node_id"),
	})
	define(Act{Kind: catalog.KindClusterPeerState, By: Leader, subject: field("node_id")})
	define(Act{Kind: catalog.KindClusterTransfer, By: Leader, subject: field("to_node")})
	define(Act{Kind: catalog.KindChainRotate, Gate: catalog.GateConfigMutate, By: Caller, Roles: []Role{Operator}})
	// Any node may record a checkpoint, since a quorum has signed it.
	define(Act{Kind: catalog.KindChainCheckpoint, By: AnyNode, fold: foldCheckpoint})
	define(Act{Kind: catalog.KindClusterRepair, By: AnyNode, subject: field("node_id")})
	define(Act{Kind: catalog.KindClusterCopy, By: AnyNode, subject: field("node_id")})

	// Nodes report on themselves and on what they observe. A leader's report of its election may
	// arrive after the next election.
	for _, kind := range []string{
		catalog.KindBootInit, catalog.KindBootConfig, catalog.KindBootServices, catalog.KindBootNetwork, catalog.KindBootReady,
		catalog.KindBootShutdown, catalog.KindDiscoveryFound, catalog.KindDiscoveryLost, catalog.KindAuthAttempt, catalog.KindAuthDecision,
		catalog.KindClusterBootstrap, catalog.KindClusterLeader, catalog.KindClusterPeerKeys, catalog.KindMeshConnect, catalog.KindMeshDisconnect,
	} {
		define(Act{Kind: kind, By: AnyNode})
	}
}

// foldCheckpoint lets deadlines pass. The caller has already checked that the checkpoint is
// final, since that takes keys that this package doesn't have.
func foldCheckpoint(s *State, f *Fact) error {
	size := f.Number("tree_size")
	if f.Err != nil {
		return f.Err
	}
	if m := s.docket.mark; m.time > 0 && m.sequence < size {
		s.docket.covered = max(s.docket.covered, m.time)
	}
	s.docket.mark = mark{f.Sequence, f.Time}
	return nil
}

// ChangesVoters reports whether an event of a kind adds or removes a voter. If a leader makes
// such a change by itself, it requires no approval: it replaces a dead node with a new one,
// which a cluster needs most when operators can't reach it.
func ChangesVoters(kind string) bool {
	return kind == catalog.KindClusterPeerRemove || kind == catalog.KindClusterPromote || kind == catalog.KindClusterDemote
}
