// Package operations lists the API's operations that change something, and says how a policy protects each. It also
// finds the items of a policy that promise an approval which nothing enforces. It does no I/O.
//
// Nodes, the commands for policies, the console and the manual all read it. See docs/decisions/0035-operations.md.
package operations

import (
	"slices"

	"github.com/exonode/exonode/catalog"
)

// Way says how a policy protects an operation.
type Way string

// The ways.
const (
	// Act operations are entries that pass a gate. They take effect with their last approval.
	Act Way = "protect"
	// Guarded operations change more than the chain. The node asks for a permit first, and the operator repeats the
	// command once that is approved.
	Guarded Way = "protect-and-repeat"
	// Vital operations are acts that only the policy's section approvals can name, since that is checked for lock-outs.
	Vital Way = "approvals"
	// Events are protected by the kinds that their callers choose.
	Events Way = "events"
	// Immediate operations never wait.
	Immediate Way = "immediate"
)

// Operation is a row of the table.
type Operation struct {
	// Action completes "a caller can …".
	Action string
	// Name is the kind by which a policy protects the operation. For an Immediate one, it is the kind that a policy's
	// author might try, or "".
	Name string
	Way  Way
	// Reason says why an Immediate operation can't be protected.
	Reason string
	// Security is set if the operation changes who can act, what can be trusted, or what is kept.
	Security bool
	// Arguments are what the approvers and conditions of a Guarded operation see.
	Arguments []string
	// Record is the method of the auth.decision that says who has performed a Guarded operation.
	Record string
	// Routes are the keys of the table "needs" in package server.
	Routes []string
}

// The names of the Guarded operations.
const (
	NodeKeys  = catalog.KindClusterPeerKeys
	Promotion = catalog.KindClusterPromote
	Secret    = "cluster.secret.rotate"
)

const (
	access     = "/exonode.v1.AccessService/"
	cluster    = "/exonode.v1.ClusterService/"
	governance = "/exonode.v1.GovernanceService/"
	kinds      = "/exonode.v1.CatalogService/"
	ledger     = "/exonode.v1.LedgerService/"
	redaction  = "/exonode.v1.RedactionService/"
	amend      = "/exonode.v1.PolicyService/Amend"
	lockOut    = access + "LockOut"
)

var table = []Operation{
	{Action: "submit an event", Way: Events, Routes: []string{
		ledger + "Append", ledger + "AppendBatch", ledger + "AppendStream", "POST /v1/events", "POST /v1/append",
		"POST /v1/hooks/{name}", "POST /v1/logs", "/opentelemetry.proto.collector.logs.v1.LogsService/Export",
	}},
	{Action: "ask for a permit", Way: Events, Routes: []string{governance + "Authorize", "POST /v1/permits"}},

	{
		Action: "rotate a node's keys", Name: NodeKeys, Way: Guarded, Security: true, Routes: []string{"POST /v1/node-key"},
		Arguments: []string{"action", "cosign_key", "name", "node_id", "rotation"}, Record: "rotate-node-key",
	},
	{
		Action: "rotate the cluster's secret", Name: Secret, Way: Guarded, Security: true, Routes: []string{"POST /v1/secret"},
		Arguments: []string{"action", "members", "retires"}, Record: "rotate-secret",
	},
	{
		Action: "promote a standby", Name: Promotion, Way: Guarded, Security: true, Routes: []string{cluster + "Promote"},
		Arguments: []string{"action", "name", "node_id", "peer_addr", "server_id"}, Record: Promotion,
	},

	{Action: "rotate the log's key", Name: catalog.KindChainRotate, Way: Act, Security: true, Routes: []string{cluster + "RotateLogKey"}},
	{Action: "remove a node", Name: catalog.KindClusterPeerRemove, Way: Act, Security: true, Routes: []string{cluster + "Remove", cluster + "Leave"}},
	{Action: "grant a role", Name: catalog.KindAuthGrant, Way: Act, Security: true, Routes: []string{access + "Grant"}},
	{Action: "revoke a role", Name: catalog.KindAuthRevoke, Way: Act, Security: true, Routes: []string{access + "Revoke", lockOut}},
	{Action: "issue a token", Name: catalog.KindAuthTokenIssue, Way: Act, Security: true, Routes: []string{access + "IssueToken"}},
	{Action: "revoke a token", Name: catalog.KindAuthTokenRevoke, Way: Act, Security: true, Routes: []string{access + "RevokeToken", lockOut}},
	{Action: "erase payloads or record their loss", Name: catalog.KindChainRedact, Way: Act, Security: true, Routes: []string{
		redaction + "Redact", "POST /v1/erasures", redaction + "RecordLoss",
	}},
	{Action: "place a legal hold", Name: catalog.KindChainHold, Way: Act, Routes: []string{redaction + "AddHold", redaction + "PlaceHold"}},
	{Action: "release a legal hold", Name: catalog.KindChainRelease, Way: Act, Security: true, Routes: []string{redaction + "ReleaseHold"}},
	{Action: "resume expiry", Name: catalog.KindChainExpireResume, Way: Act, Security: true, Routes: []string{redaction + "ResumeExpiry"}},
	{Action: "register a kind", Name: catalog.KindCatalogRegister, Way: Act, Routes: []string{kinds + "RegisterKind"}},
	{Action: "retire a kind", Name: catalog.KindCatalogRetire, Way: Act, Routes: []string{kinds + "RetireKind"}},

	{Action: "amend the policy", Name: catalog.KindGovernanceAmend, Way: Vital, Security: true, Routes: []string{amend}},
	{Action: "supersede the policy", Name: catalog.KindGovernanceSupersede, Way: Vital, Security: true, Routes: []string{amend}},
	{Action: "veto a request", Name: catalog.KindGovernanceVeto, Way: Vital, Routes: []string{governance + "Veto", lockOut}},

	{
		Action: "suspend a principal", Name: catalog.KindAuthSuspend, Way: Immediate, Security: true, Routes: []string{access + "Suspend", lockOut},
		Reason: "it must stop an attacker at once",
	},
	{
		Action: "lift a suspension", Name: catalog.KindAuthRestore, Way: Immediate, Security: true, Routes: []string{access + "Restore"},
		Reason: "the suspended people may be the approvers",
	},
	{
		Action: "register a signing key", Name: catalog.KindAuthKeyRegister, Way: Immediate, Security: true, Routes: []string{access + "RegisterKey"},
		Reason: "approvers need a key before they can approve",
	},
	{
		Action: "revoke a signing key", Name: catalog.KindAuthKeyRevoke, Way: Immediate, Security: true, Routes: []string{access + "RevokeKey", lockOut},
		Reason: "a stolen key must stop counting at once",
	},
	{
		Action: "transfer leadership", Name: catalog.KindClusterTransfer, Way: Immediate, Security: true, Routes: []string{cluster + "Transfer"},
		Reason: "any election does the same",
	},
	{
		Action: "declare an emergency", Name: catalog.KindChainEmergency, Way: Immediate, Security: true, Routes: []string{governance + "DeclareEmergency"},
		Reason: "a judge reviews it afterwards",
	},
	{
		Action: "close a review", Name: catalog.KindGovernanceReviewClose, Way: Immediate, Routes: []string{governance + "CloseReview"},
		Reason: "the judge is already the second person",
	},
	{
		Action: "approve or reject a request", Name: catalog.KindGovernanceApprove, Way: Immediate, Routes: []string{governance + "Decide"},
		Reason: "the approver is already the second person",
	},
	{
		Action: "withdraw a request", Name: catalog.KindGovernanceWithdraw, Way: Immediate, Routes: []string{governance + "Withdraw", lockOut},
		Reason: "it permits nothing",
	},
	{
		Action: "sign in", Name: catalog.KindGovernanceSignIn, Way: Immediate, Routes: []string{"/exonode.v1.SignInService/SignIn"},
		Reason: "the policy's sign_in says who may",
	},
	{Action: "report a call's outcome", Way: Immediate, Routes: []string{"POST /v1/permits/{sequence}/outcome"}, Reason: "its permit has passed the gate"},
	{
		Action: "scrub a node's files, or refill the archive", Way: Immediate, Routes: []string{cluster + "Scrub", "/exonode.v1.ArchiveService/RefillArchive"},
		Reason: "it repairs copies of the chain",
	},
	{Action: "profile a node, or set its log level", Way: Immediate, Routes: []string{"POST /v1/debug", "POST /v1/log-level"}, Reason: "it must work without a quorum"},
	{Action: "report a backup", Way: Immediate, Routes: []string{"POST /v1/backup", "POST /v1/backup/verification"}, Reason: "it changes only the status"},
	{Action: "have another log's checkpoint cosigned", Way: Immediate, Routes: []string{"POST /witness/add-checkpoint"}, Reason: "the node's settings name the logs"},
	{Action: "inject faults", Way: Immediate, Routes: []string{"POST /v1/lab/actions", "POST /v1/lab/probes"}, Reason: "only the chaos lab serves it"},
}

// All returns the table. Callers must not change it.
func All() []Operation { return table }

// Named returns the operation with a name. It returns the zero Operation if there is none.
func Named(name string) Operation {
	i := slices.IndexFunc(table, func(o Operation) bool { return o.Name == name })
	if i < 0 || name == "" {
		return Operation{}
	}
	return table[i]
}

// RecordedAs returns the operation whose Record is method. It returns the zero Operation if there is none.
func RecordedAs(method string) Operation {
	i := slices.IndexFunc(table, func(o Operation) bool { return o.Record == method })
	if i < 0 || method == "" {
		return Operation{}
	}
	return table[i]
}
