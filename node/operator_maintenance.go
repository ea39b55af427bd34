package node

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/node/nodeapi"
)

// Calls between members on behalf of an operator.
const (
	methodDebug    = "debug"
	methodLogLevel = "log-level"
	methodScrub    = "scrub"
)

// maintenance implements server.Maintenance. It relays requests to other members, whose
// APIs may listen on loopback only.
type maintenance struct {
	*operator
	metrics  prometheus.Gatherer
	debug    memberCall[time.Duration, map[string][]byte]
	logLevel memberCall[slog.Level, struct{}]
	nodeKey  memberCall[int, keyProgress]
	scrub    memberCall[struct{}, *api.StorageStatus]
}

func newMaintenance(o *operator, metrics prometheus.Gatherer) *maintenance {
	m := &maintenance{operator: o, metrics: metrics}
	m.debug = serve(o.net.trans, o.id, methodDebug, m.diagnostics)
	m.logLevel = serve(o.net.trans, o.id, methodLogLevel, m.setLogLevel)
	m.nodeKey = serve(o.net.trans, o.id, methodNodeKey, m.rotateOwnKeys)
	m.scrub = serve(o.net.trans, o.id, methodScrub, m.requestScrub)
	return m
}

// Debug implements server.Maintenance.
func (m *maintenance) Debug(ctx context.Context, caller nodeapi.Caller, nodeID string, cpu time.Duration) (map[string][]byte, error) {
	return relay(ctx, m, caller, methodDebug, nodeID, m.debug, cpu)
}

// SetLogLevel implements server.Maintenance.
func (m *maintenance) SetLogLevel(ctx context.Context, caller nodeapi.Caller, nodeID string, level slog.Level) error {
	_, err := relay(ctx, m, caller, methodLogLevel+" "+level.String(), nodeID, m.logLevel, level)
	return err
}

// Scrub implements server.Maintenance.
func (m *maintenance) Scrub(ctx context.Context, caller nodeapi.Caller, nodeID string) (*api.StorageStatus, error) {
	return relay(ctx, m, caller, methodScrub, nodeID, m.scrub, struct{}{})
}

// RequestScrub asks the node to check all its files, and doesn't wait. Its status shows the progress.
func (n *Node) RequestScrub() { n.board.RequestScrub() }

// requestScrub serves methodScrub. A fenced node's files are evidence, so it starts no scrub.
func (m *maintenance) requestScrub(context.Context, struct{}) (*api.StorageStatus, error) {
	before := m.condition.status()
	if !m.board.State().Fenced() {
		m.board.RequestScrub()
	}
	return before, nil
}

// relay calls a member for an operator, and records that it did.
func relay[Q, A any](ctx context.Context, m *maintenance, caller nodeapi.Caller, what, nodeID string, call memberCall[Q, A], request Q) (none A, err error) {
	nodeID = cmp.Or(nodeID, m.id)
	if err := m.checkMember(nodeID); err != nil {
		return none, err
	}
	answer, err := call(ctx, nodeID, request)
	if err != nil {
		return none, &api.Error{Code: api.Precondition, Message: fmt.Sprintf("%s got no answer from it: %v", m.cfg.Name, err), Hint: "run `exonode status`"}
	}
	m.access.RecordOperation(caller, what, nodeID)
	return answer, nil
}

// checkMember returns an error unless an ID names this node or another member.
func (m *maintenance) checkMember(nodeID string) error {
	if _, member := m.members.Member(nodeID); !member && nodeID != m.id {
		return &api.Error{Code: api.NotFound, Field: "node_id", Message: "no member has this node id", Hint: "`exonode cluster members` lists the nodes"}
	}
	return nil
}

func (m *maintenance) setLogLevel(ctx context.Context, level slog.Level) (struct{}, error) {
	m.cfg.LogTail.SetLevel(level)
	m.log.Log(ctx, max(level, slog.LevelInfo), "log level changed", "now", level)
	return struct{}{}, nil
}
