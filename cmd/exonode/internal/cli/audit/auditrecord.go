package audit

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/cmd/exonode/audit/gocode"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// recordedFinding is the payload of assess.finding, with the whole finding as --json prints it.
type recordedFinding struct {
	catalog.AssessFinding
	Finding *gocode.Finding `json:"finding"`
}

// record submits an assessment to the cluster: its start, each finding, and its end. The
// subject of a finding is its ID, which later audits repeat. So a finding is closed if the last assessment
// of its scope lacks it. An incomplete assessment has no end.
func (r *assessment) record(ctx context.Context, a *cli.App, findings []gocode.Finding) error {
	c, err := a.Connect(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	c.Reader = a.WarnOfOutages(c.Reader)
	id := rand.Text()
	report, err := json.Marshal(findings)
	if err != nil {
		return err
	}
	var last uint64
	add := func(kind, subject string, payload any) error {
		data, err := json.Marshal(payload)
		if err != nil {
			return err
		}
		event := chain.Event{Source: cli.DefaultSource(), Kind: kind, Subject: subject, Payload: data}
		ack, err := c.AppendDecided(ctx, event, a.TellWaiting)
		last = ack.Sequence
		if err != nil {
			return fmt.Errorf("record the result: %w", err)
		}
		return nil
	}
	if err := add(catalog.KindAssessStart, "", catalog.AssessStart{AssessmentID: id, Scope: r.scope, Trigger: r.auditor}); err != nil {
		return err
	}
	for _, one := range findings {
		about := catalog.AssessFinding{AssessmentID: id, Auditor: r.auditor, Severity: "high", Subject: one.ID, Detail: one.What + ": " + one.Why}
		if err := add(catalog.KindAssessFinding, one.ID, recordedFinding{about, &one}); err != nil {
			return err
		}
	}
	failed := int64(len(findings))
	hash := sha256.Sum256(report)
	end := catalog.AssessComplete{AssessmentID: id, Passed: max(int64(r.changes)-failed, 0), Failed: failed, ReportHash: hex.EncodeToString(hash[:])}
	if r.incomplete == nil {
		if err := add(catalog.KindAssessComplete, "", end); err != nil {
			return err
		}
	}
	a.Note("The result is recorded, up to entry %d.", last)
	return nil
}
