package client

import (
	"context"

	"github.com/exonode/exonode/api"
)

// ReportBackup tells a node that a backup is complete. The node shows the time as the metric
// exonode_backup_time_seconds. It requires the auditor role, without a scope.
func (c *Client) ReportBackup(ctx context.Context) error {
	_, err := post[struct{}](ctx, c, "/v1/backup", struct{}{})
	return err
}

// DescribeBackup is ReportBackup with details for the cluster's status.
func (c *Client) DescribeBackup(ctx context.Context, report api.BackupReport) error {
	_, err := post[struct{}](ctx, c, "/v1/backup", report)
	return err
}

// ReportVerification tells the cluster's status whether a backup is sound, or confirms a piped one. The cluster ignores
// the result for a backup that it doesn't know. It requires the auditor role, without a scope.
func (c *Client) ReportVerification(ctx context.Context, result api.BackupVerification) error {
	_, err := post[struct{}](ctx, c, "/v1/backup/verification", result)
	return err
}
