package auditreport

import "time"

// The checks, as exceptions.csv and report.json name them.
const (
	checkWhole       = "complete"
	checkQueues      = "arrival"
	checkRunning     = "logging"
	checkDecisions   = "decisions"
	checkSecond      = "second-person"
	checkEmergencies = "emergencies"
	checkPermits     = "outcomes"
	checkAccess      = "access"
	checkRefused     = "refused"
	checkRules       = "rules"
	checkKept        = "retention"
)

const (
	day  = 24 * time.Hour
	year = 365 * day

	remedyCheckpoint = "write the report again with a newer checkpoint"
)

// Check is a question that auditors ask, and its answer.
type Check struct {
	Name  string `json:"name"`
	Title string `json:"title"`
	// Supports are the controls for which the answer is evidence.
	Supports string `json:"supports"`
	// Thing is what was looked at, and Number how many of it.
	Thing      string      `json:"thing"`
	Number     uint64      `json:"number"`
	Exceptions uint64      `json:"exceptions"`
	First      []Exception `json:"first_exceptions,omitempty"`
}

var questions = []Check{
	{Name: checkWhole, Title: "Is anything altered or missing?", Thing: "entry", Supports: "SOC 2 CC7.2; ISO 27001 A.8.15; NIST 800-53 AU-9, AU-10; PCI DSS 10.3; EU AI Act Art. 12"},
	{Name: checkQueues, Title: "Did all numbered events of applications arrive?", Thing: "numbered event", Supports: "SOC 2 CC7.2; ISO 27001 A.8.15; NIST 800-53 AU-5, AU-12; EU AI Act Art. 12"},
	{Name: checkRunning, Title: "Did the log work all the time?", Thing: "entry", Supports: "NIST 800-53 AU-5; PCI DSS 10.7"},
	{Name: checkDecisions, Title: "Was each decision right under the rules of its time?", Thing: "decision", Supports: "SOC 2 CC8.1; ISO 27001 A.8.32"},
	{Name: checkSecond, Title: "Did someone else approve what needs approval?", Thing: "approved change", Supports: "SOC 2 CC8.1; ISO 27001 A.5.3, A.8.32"},
	{Name: checkEmergencies, Title: "Were emergencies reviewed in time?", Thing: "emergency", Supports: "SOC 2 CC8.1; ISO 27001 A.8.32"},
	{Name: checkPermits, Title: "Is the outcome of operations known that were allowed in advance?", Thing: "operation", Supports: "NIST 800-53 AU-3"},
	{Name: checkAccess, Title: "Did anyone grant a role to themselves?", Thing: "access change", Supports: "SOC 2 CC6.2, CC6.3; PCI DSS 10.2.1.5"},
	{Name: checkRefused, Title: "Are refused attempts recorded?", Thing: "refused attempt", Supports: "SOC 2 CC6.1; PCI DSS 10.2.1.4"},
	{Name: checkRules, Title: "Is each change of the log's nodes explained?", Thing: "rule change", Supports: "SOC 2 CC8.1; ISO 27001 A.8.32; NIST 800-53 AU-9"},
	{Name: checkKept, Title: "Were contents kept for 12 months?", Thing: "deleted content", Supports: "NIST 800-53 AU-11; PCI DSS 10.5.1; EU AI Act Art. 19, 26(6)"},
}
