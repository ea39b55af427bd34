package servertest

import (
	"context"
	"crypto/x509"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/ledger/seek"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/upkeep/runout"
	"github.com/exonode/exonode/node/upkeep/undelivered"
)

// This file has the parts of server.Node that the ledger in memory lacks. Each method fails with api.Unimplemented, or
// finds nothing if other routes depend on it. A test that needs more embeds Node, and overrides the method.

func errUnimplemented() error {
	return &api.Error{Code: api.Unimplemented, Message: "the ledger in memory can't do this"}
}

// Ask implements nodeapi.Calls.
func (*Node) Ask(context.Context, nodeapi.Caller, nodeapi.Call) (api.CallPermit, error) {
	return api.CallPermit{}, errUnimplemented()
}

// Tell implements nodeapi.Calls.
func (*Node) Tell(context.Context, nodeapi.Caller, uint64, api.CallReport) (nodeapi.Ack, error) {
	return nodeapi.Ack{}, errUnimplemented()
}

// SignIn implements nodeapi.UserInfoSignIn.
func (*Node) SignIn(_ context.Context, _, _ nodeapi.Secret) (nodeapi.SignedIn, error) {
	return nodeapi.SignedIn{}, errUnimplemented()
}

// Prefetch implements nodeapi.Prefetcher. No entry is archived.
func (*Node) Prefetch(context.Context, []uint64) ([]chain.Header, error) { return nil, nil }

// WorkspaceNames implements nodeapi.NameIndex.
func (*Node) WorkspaceNames(context.Context, string) ([]string, error) {
	return nil, errUnimplemented()
}

// KindNames implements nodeapi.NameIndex.
func (*Node) KindNames(context.Context, string) ([]string, error) { return nil, errUnimplemented() }

// Outlines implements nodeapi.Outliner.
func (*Node) Outlines(_ context.Context, _, _ uint64, _ func(*seek.Outline)) error {
	return errUnimplemented()
}

// TalliesAround implements nodeapi.Tallies.
func (*Node) TalliesAround(_ context.Context, q nodeapi.TallyQuery) (nodeapi.Bounds, error) {
	if q.Optional {
		return nodeapi.Bounds{}, nil
	}
	return nodeapi.Bounds{}, errUnimplemented()
}

// ProveExpiry implements nodeapi.Tallies. No sweep has a root.
func (*Node) ProveExpiry(context.Context, string, time.Duration) (nodeapi.ExpiryProof, error) {
	return nodeapi.ExpiryProof{}, nil
}

// KeySteps implements nodeapi.KeySteps. The keys never change.
func (*Node) KeySteps(context.Context) ([]*checkpoint.Step, error) { return nil, nil }

// ErasedOf implements nodeapi.Erasures.
func (*Node) ErasedOf(context.Context, string, uint64, uint64) ([]uint64, uint64, error) {
	return nil, 0, errUnimplemented()
}

// PreviewErasure implements nodeapi.Erasures.
func (*Node) PreviewErasure(context.Context, nodeapi.Caller, nodeapi.Targets, string) (api.Erasure, error) {
	return api.Erasure{}, errUnimplemented()
}

// Erase implements nodeapi.Erasures.
func (*Node) Erase(context.Context, nodeapi.Caller, nodeapi.Targets, string) (api.Erasure, error) {
	return api.Erasure{}, errUnimplemented()
}

// Erasure implements nodeapi.Erasures.
func (*Node) Erasure(context.Context, uint64) (api.Erasure, error) {
	return api.Erasure{}, errUnimplemented()
}

// Erasures implements nodeapi.ErasureHistory.
func (*Node) Erasures(context.Context, uint64, int) (api.ErasureList, error) {
	return api.ErasureList{}, errUnimplemented()
}

// RestOf implements nodeapi.ErasureHistory.
func (*Node) RestOf(context.Context, uint64) (nodeapi.Targets, error) {
	return nodeapi.Targets{}, errUnimplemented()
}

// BlockedErasures implements nodeapi.ErasureHistory.
func (*Node) BlockedErasures(context.Context, func(*chain.Entry) bool) ([]nodeapi.BlockedErasure, error) {
	return nil, errUnimplemented()
}

// ConfirmErasure implements nodeapi.ErasureConfirmer.
func (*Node) ConfirmErasure(_ context.Context, _, _ uint64, _ []string) (nodeapi.Confirmation, error) {
	return nodeapi.Confirmation{}, errUnimplemented()
}

// RedactedBy implements nodeapi.Redactions. The ledger doesn't record redactions.
func (*Node) RedactedBy(uint64) (uint64, error) { return 0, nil }

// HoldEntries implements nodeapi.ListedHolds.
func (*Node) HoldEntries(context.Context, nodeapi.Caller, nodeapi.ListedHold) (nodeapi.HeldEntries, error) {
	return nodeapi.HeldEntries{}, errUnimplemented()
}

// RecordLoss implements nodeapi.Losses.
func (*Node) RecordLoss(context.Context, nodeapi.Caller, chain.Losses, string) (uint64, error) {
	return 0, errUnimplemented()
}

// LostBy implements nodeapi.Losses. No entry is lost.
func (*Node) LostBy(*chain.Record) uint64 { return 0 }

// Promote implements nodeapi.Promoter.
func (*Node) Promote(context.Context, nodeapi.Caller, string) error { return errUnimplemented() }

// RefillArchive implements nodeapi.Refiller.
func (*Node) RefillArchive(context.Context, nodeapi.Caller, api.Refill) (api.Refilled, error) {
	return api.Refilled{}, errUnimplemented()
}

// AdviseBackup implements nodeapi.BackupAdviser. It forgets the report.
func (*Node) AdviseBackup(context.Context, api.BackupReport) (string, error) { return "", nil }

// AdviseVerification implements nodeapi.BackupAdviser. It forgets the result.
func (*Node) AdviseVerification(context.Context, api.BackupVerification) (time.Time, error) {
	return time.Time{}, nil
}

// NoteUndelivered implements nodeapi.Upkeeper. It forgets the refusal.
func (*Node) NoteUndelivered(undelivered.Refusal) {}

// NoteCertificate implements nodeapi.Upkeeper. It forgets the certificate.
func (*Node) NoteCertificate(*x509.Certificate) {}

// Consequences implements nodeapi.Upkeeper. No duty is in danger.
func (*Node) Consequences(_ context.Context, _, _ gates.State) []runout.Item { return nil }

// Roster implements nodeapi.Upkeeper.
func (*Node) Roster(gates.State) runout.Roster { return runout.Roster{} }

// RevokeExpired implements nodeapi.Upkeeper. It knows no expired token.
func (*Node) RevokeExpired(context.Context, nodeapi.Caller, string) (uint64, error) { return 0, nil }

// HookSecret implements nodeapi.HookSecrets.
func (*Node) HookSecret() []byte { return []byte("the secret of every test's hooks") }

// LaterHeld implements nodeapi.LaterHolds. No hold has a selector.
func (*Node) LaterHeld(_ context.Context, state gates.State, size uint64) (nodeapi.LaterHeld, error) {
	return nodeapi.LaterHeld{State: state, Through: size}, nil
}

// HoldingLater implements nodeapi.LaterHolds.
func (*Node) HoldingLater(context.Context, *chain.Entry) ([]string, error) { return nil, nil }

// HoldGaps implements nodeapi.LaterHolds.
func (*Node) HoldGaps(context.Context) (map[string]nodeapi.HoldGap, error) { return nil, nil }
